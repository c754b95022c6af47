"""Tells whether the calling thread must not wait, because it runs an event loop, a handler of events or the engine."""

from __future__ import annotations

import sys
import threading
from typing import Final

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = ["handling", "is_in_haste"]


class _Handling(threading.local):
    is_active = False


#: Has ``is_active`` while this thread calls a program's functions for events, and always in the engine's thread.
handling: Final = _Handling()


def is_in_haste() -> bool:
    """Whether a wait would hold up other events or tasks."""
    if handling.is_active or running_trio() is not None:
        return True
    # Jupyter runs each cell in a task of its main thread, where every call blocks the loop anyway.
    is_cell = "ipykernel" in sys.modules and threading.current_thread() is threading.main_thread()
    return not is_cell and ask_if_loaded("asyncio", "_get_running_loop") is not None
