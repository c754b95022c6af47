"""Finds the line at which a thread or a task stands, for the warning about a user's function that does not return.

The innermost frame is rarely of use: it is in ``socket`` or ``threading``. So the text begins with the user's own line,
and then adds the innermost one: ``fetch (crawl.py, line 12), inside readinto (socket.py, line 706)``. It has no
folders, because peers may see it.
"""

from __future__ import annotations

import os
import sys
import threading
from itertools import dropwhile, takewhile
from types import FrameType
from typing import Final

__all__ = ["STUCK_AFTER", "frames_of_task", "frames_of_thread", "is_of_program", "place_of_task", "place_of_thread"]

STUCK_AFTER: Final = 5.0
"""A function counts as stuck if it still runs this many seconds after its cancellation."""

_UNKNOWN: Final = "an unknown line"
#: Most coroutines of one task that are followed, each of which awaits the next one.
_MAX_DEPTH: Final = 1000


def place_of_thread(thread: int) -> str:
    """Describe where a thread stands. ``thread`` is its ``threading.get_ident()``."""
    return _describe(frames_of_thread(thread))


def frames_of_thread(thread: int) -> list[FrameType]:
    """The stack of a thread, which begins with its innermost frame."""
    frames = []
    # Leave out this call: its frame and the list would form a cycle, which keeps the variables of all callers alive.
    frame = sys._getframe(1) if thread == threading.get_ident() else sys._current_frames().get(thread)
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


def place_of_task(task: object, thread: int | None = None) -> str:
    """Describe where a task of asyncio or trio, or a coroutine, stands. ``thread`` runs its event loop: if the task
    blocks that loop, only the thread's stack has the line."""
    return _describe(frames_of_task(task, thread))


def frames_of_task(task: object, thread: int | None = None) -> list[FrameType]:
    """Like ``frames_of_thread``, with the arguments of ``place_of_task``."""
    get_coro = getattr(task, "get_coro", None)
    awaited = get_coro() if get_coro is not None else getattr(task, "coro", task)
    if thread is not None and getattr(awaited, "cr_running", False):
        return frames_of_thread(thread)
    frames: list[FrameType] = []
    while len(frames) < _MAX_DEPTH:
        frame = getattr(awaited, "cr_frame", None) or getattr(awaited, "gi_frame", None)
        if frame is None:
            break
        frames.append(frame)
        awaited = getattr(awaited, "cr_await", None) or getattr(awaited, "gi_yieldfrom", None)
    return frames[::-1]


def is_of_program(frame: FrameType) -> bool:
    """Whether a frame belongs neither to zyre nor to the standard library."""
    return not _is_of_zyre(frame) and not _is_of_python(frame)


def _describe(frames: list[FrameType]) -> str:
    """Describe a stack, which begins with its innermost frame."""
    if not frames:
        return _UNKNOWN
    # The user's function may wait in a call of zyre. Further out, the next frame of zyre has called that function.
    outer = dropwhile(lambda frame: not is_of_program(frame), frames)
    called = list(takewhile(lambda frame: not _is_of_zyre(frame), outer))
    foreign = [frame for frame in called if not _is_of_python(frame)]
    own = [frame for frame in foreign if not _is_installed(frame)]
    # If the whole program is installed, its function is the outermost of these frames.
    chosen = own[0] if own else foreign[-1] if foreign else frames[0]
    if chosen is frames[0]:
        return _line_of(chosen)
    return f"{_line_of(chosen)}, inside {_line_of(frames[0])}"


def _line_of(frame: FrameType) -> str:
    return f"{frame.f_code.co_name} ({os.path.basename(frame.f_code.co_filename)}, line {frame.f_lineno})"


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", "")).partition(".")[0]


def _is_of_zyre(frame: FrameType) -> bool:
    return _package_of(frame) == "zyre"


def _is_of_python(frame: FrameType) -> bool:
    return _package_of(frame) in sys.stdlib_module_names


def _is_installed(frame: FrameType) -> bool:
    return "site-packages" in frame.f_code.co_filename or "dist-packages" in frame.f_code.co_filename
