"""Identifies the calling thread or task, for objects that several of them may share, such as a lock or the reader of an
event log.
"""

from __future__ import annotations

import sys
import threading
from opcode import opname
from types import FrameType
from typing import Any, TypeAlias

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = [
    "Caller",
    "Work",
    "current_caller",
    "current_task",
    "current_worker",
    "describe",
    "has_ended",
    "work_of_thread",
]

#: Identifies a caller: a ``threading.Thread``, an asyncio or trio task, or the future of a call in a thread pool. We
#: use these objects rather than thread ids, because the system reuses the id of a thread that has ended.
Caller: TypeAlias = Any


def current_task() -> Caller:
    """The running task of asyncio or trio; None outside of tasks."""
    if (trio := running_trio()) is not None:
        return trio.lowlevel.current_task()
    loop = ask_if_loaded("asyncio", "_get_running_loop")
    return None if loop is None else ask_if_loaded("asyncio", "current_task", loop)


def current_caller() -> Caller:
    """The running task; outside of tasks, the running thread."""
    return current_task() or threading.current_thread()


def work_of_thread() -> Caller:
    """Return the current thread or, inside a ``ThreadPoolExecutor``, the future of the call that is running.

    A pool runs the calls of many tasks on the same thread, for example with ``asyncio.to_thread``, and these calls must
    count as different callers.
    """
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code.co_qualname != "_WorkItem.run":
        frame = frame.f_back
    future = None if frame is None else getattr(frame.f_locals.get("self"), "future", None)
    return future or threading.current_thread()


def has_ended(caller: Caller) -> bool:
    """Whether a thread or task has run to its end."""
    if isinstance(caller, threading.Thread):
        return not caller.is_alive()
    is_future = hasattr(caller, "done")  # as the tasks of asyncio are
    return bool(caller.done()) if is_future else caller.coro.cr_frame is None


def describe(caller: Caller) -> str:
    """Name a thread or task in a message."""
    kind = "thread" if isinstance(caller, threading.Thread) else "task"
    name = caller.get_name() if hasattr(caller, "get_name") else getattr(caller, "name", None)
    text = "a call in a pool of threads" if name is None else f"the {kind} {name!r}"
    return f"{text} (which has ended)" if has_ended(caller) else text


class Work:
    """What the current thread, task or call in a pool is doing. Others can ask whether it has ended, and how."""

    __slots__ = ("_frame", "caller")

    def __init__(self) -> None:
        self.caller = current_worker()
        self._frame = _outermost_frame(self.caller)

    @property
    def has_ended(self) -> bool:
        return has_ended(self.caller)

    @property
    def has_failed(self) -> bool:
        """Whether the work was cancelled or has raised an exception. Call this only after its end."""
        if self._frame is None:
            return hasattr(self.caller, "running") and self.caller.exception() is not None  # the future of a pool
        # A thread keeps no trace of its exception, and asking a task for it would suppress asyncio's log entry. But a
        # finished frame still knows its last instruction.
        return not opname[self._frame.f_code.co_code[self._frame.f_lasti]].startswith("RETURN")


def current_worker() -> Caller:
    """The running task; outside of tasks, the result of ``work_of_thread``."""
    return current_task() or work_of_thread()


def _outermost_frame(caller: Caller) -> FrameType | None:
    """The frame with which the running thread or task has begun. None for the main thread and for calls in a pool."""
    if not isinstance(caller, threading.Thread):
        coroutine = caller.get_coro() if hasattr(caller, "get_coro") else getattr(caller, "coro", None)
        return getattr(coroutine, "cr_frame", None)
    frame = sys._getframe()
    while (outer := frame.f_back) is not None:
        if outer.f_code.co_qualname == "Thread._bootstrap_inner":
            return frame
        frame = outer
    return None
