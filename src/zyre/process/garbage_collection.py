"""Pauses Python's garbage collector. Only the ``zyre`` command may do that, because the process is its own."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

__all__ = ["without_collections"]


@contextmanager
def without_collections(is_needed: bool = True) -> Iterator[None]:
    """Turn off the garbage collector while a ``with`` block creates many objects that stay. Otherwise it would search
    all of them again and again, which can take longer than the work itself."""
    if not is_needed or not gc.isenabled():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
