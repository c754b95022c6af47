"""Tells that a user's function does not return, and finds the line that its thread or task is executing.

The innermost frame alone is rarely useful, because it is usually in ``socket`` or ``threading``. The description
therefore names the user's own line first, and then the innermost one: ``fetch (crawl.py, line 12), inside readinto
(socket.py, line 706)``. File names are given without their folders, because peers may see the text.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Hashable, Iterable
from itertools import dropwhile, takewhile
from types import FrameType
from typing import Final

__all__ = ["STUCK_AFTER", "Stopwatches", "place_of_task", "place_of_thread"]


STUCK_AFTER: Final = 5.0
"""A function counts as stuck if it still runs this many seconds after its cancellation."""

_UNKNOWN: Final = "an unknown line"
#: Maximum length of the chain of awaiting coroutines that ``_frames_of_task`` follows.
_MAX_DEPTH: Final = 1000


class Stopwatches[K: Hashable]:
    """Measures how long calls have been running, from the periodic checks of a watchdog. This spares the calls from
    reading the clock."""

    def __init__(self) -> None:
        self._seconds: dict[K, float] = {}

    def advance(self, running: Iterable[K], elapsed: float) -> list[K]:
        """Add ``elapsed`` seconds to the ``running`` calls that the last check has seen too, and forget the calls that
        have ended. Returns the calls that have just exceeded ``STUCK_AFTER``."""
        before = self._seconds
        self._seconds = {call: before[call] + elapsed if call in before else 0.0 for call in running}
        return [call for call, seconds in self._seconds.items() if before.get(call, 0.0) <= STUCK_AFTER < seconds]


def place_of_thread(thread: int) -> str:
    """Describe where a thread stands. ``thread`` is its ``threading.get_ident()``."""
    return _describe(_frames_of_thread(thread))


def _frames_of_thread(thread: int) -> list[FrameType]:
    """The stack of a thread, which begins with its innermost frame."""
    frames = []
    # For the current thread, skip this function's own frame. It refers to the list, so the two would form a reference
    # cycle that keeps the local variables of all callers alive.
    frame = sys._getframe(1) if thread == threading.get_ident() else sys._current_frames().get(thread)
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


def place_of_task(task: object, thread: int | None = None) -> str:
    """Describe the line at which an asyncio task, a trio task or a coroutine currently is. ``thread`` is the id of the
    thread that runs its event loop. It is needed if the task is blocking the loop, because then only the thread's stack
    shows the line.
    """
    return _describe(_frames_of_task(task, thread))


def _frames_of_task(task: object, thread: int | None = None) -> list[FrameType]:
    """Like ``_frames_of_thread``, with the arguments of ``place_of_task``."""
    get_coro = getattr(task, "get_coro", None)
    awaited = get_coro() if get_coro is not None else getattr(task, "coro", task)
    if thread is not None and getattr(awaited, "cr_running", False):
        return _frames_of_thread(thread)
    frames: list[FrameType] = []
    while len(frames) < _MAX_DEPTH:
        frame = getattr(awaited, "cr_frame", None) or getattr(awaited, "gi_frame", None)
        if frame is None:
            break
        frames.append(frame)
        awaited = getattr(awaited, "cr_await", None) or getattr(awaited, "gi_yieldfrom", None)
    return frames[::-1]


def _is_of_program(frame: FrameType) -> bool:
    """Whether a frame belongs neither to zyre nor to the standard library."""
    return not _is_of_zyre(frame) and not _is_of_python(frame)


def _describe(frames: list[FrameType]) -> str:
    """Describe a stack, which begins with its innermost frame."""
    if not frames:
        return _UNKNOWN
    # Isolate the frames of the user's function. Going outwards, skip the frames of zyre and the standard library in
    # which the function may be waiting, and stop at the next frame of zyre, which is the function's caller.
    outer = dropwhile(lambda frame: not _is_of_program(frame), frames)
    called = list(takewhile(lambda frame: not _is_of_zyre(frame), outer))
    foreign = [frame for frame in called if not _is_of_python(frame)]
    own = [frame for frame in foreign if not _is_installed(frame)]
    # Prefer the innermost frame outside site-packages. If the user's program is itself installed there, take the
    # outermost frame, which is the function that zyre called.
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
