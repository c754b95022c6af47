"""Detects whether the calling thread must not block, because it runs an event loop, an event handler or
zyre's engine.
"""

from __future__ import annotations

import sys
import threading
from typing import Final

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = ["handling", "is_in_haste"]


class _Handling(threading.local):
    is_active = False
    can_block = True
    """False if a wait could never end: in the engine's thread, and in a signal handler that has interrupted a wait."""


#: Thread-local state. ``is_active`` is true while the thread runs one of the program's event handlers, and is always
#: true in the engine's thread.
handling: Final = _Handling()


def is_in_haste() -> bool:
    """Whether a wait would hold up other events or tasks."""
    if handling.is_active or running_trio() is not None:
        return True
    # Jupyter runs each cell as an asyncio task in its main thread. Any call in a cell blocks that event loop anyway, so
    # blocking is allowed there.
    is_cell = "ipykernel" in sys.modules and threading.current_thread() is threading.main_thread()
    return not is_cell and ask_if_loaded("asyncio", "_get_running_loop") is not None
