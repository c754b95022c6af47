"""Pauses Python's garbage collector. This affects the whole process, so only the ``zyre`` command may use it, never the
library inside a user's program.
"""

from __future__ import annotations

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager

__all__ = ["skip_last_collections", "without_collections"]


@contextmanager
def without_collections(is_needed: bool = True) -> Iterator[None]:
    """Disable the garbage collector for a ``with`` block that creates many long-lived objects. The collector would
    otherwise scan these objects again and again, which can take longer than creating them.
    """
    if not is_needed or not gc.isenabled():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def skip_last_collections() -> None:
    """Let the interpreter end without searching for cycles, which takes a sixth of a short command's time. Objects in
    cycles are then not finalized, so all files must be closed explicitly."""
    atexit.register(gc.freeze)
