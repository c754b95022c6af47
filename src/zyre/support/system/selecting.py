"""Waits with a selector that may be empty. On Windows, ``select`` fails without a socket."""

from __future__ import annotations

import time
from selectors import BaseSelector, SelectorKey

__all__ = ["ready_keys"]


def ready_keys(selector: BaseSelector, seconds: float) -> list[SelectorKey]:
    """Wait for at most ``seconds``, and return the keys of the sockets that are ready."""
    if not selector.get_map():
        time.sleep(max(0.0, seconds))
        return []
    return [key for key, _ in selector.select(seconds)]
