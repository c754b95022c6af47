"""Keeps one rule: an optimisation that cannot start leaves the plain way working.

Any exception counts, because a build of Python may lack a module or a name, and a sandbox may refuse any call.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from zyre.engine.background_thread import shared_engine
from zyre.errors import DecodeError

__all__ = ["log_failure", "optional"]

_warned: Final[set[tuple[str, type]]] = set()
_log = logging.getLogger("zyre")


@contextmanager
def optional(feature: str, fall_back: Callable[[], object] = lambda: None) -> Iterator[None]:
    """Run a step of the start of a feature. After an exception, call ``fall_back`` and continue below the block."""
    try:
        yield
    except Exception as error:
        log_failure(feature, error)
        fall_back()


def log_failure(feature: str, error: Exception) -> None:
    """Warn once of each kind of failure, except for the everyday ones of networks and peers."""
    level, kind = logging.DEBUG, (feature, type(error))
    if not isinstance(error, OSError | DecodeError) and kind not in _warned:
        _warned.add(kind)
        level = logging.WARNING
    if _log.isEnabledFor(level):  # later, because the caller may hold a node's lock, and a log handler may send
        shared_engine().call_soon(partial(_log.log, level, "continuing without %s: %s", feature, repr(error)))
