"""Tells apart the threads and tasks that share an object, such as a lock or the reader of a log."""

from __future__ import annotations

import sys
import threading
from types import FrameType
from typing import Any, TypeAlias

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = [
    "Caller",
    "current_caller",
    "current_task",
    "describe",
    "has_ended",
    "task_behind_wait_for",
    "work_of_thread",
]

#: A ``threading.Thread``, a task of asyncio or trio, or the future of a call in a pool of threads. A thread's number
#: would not do, because it is used again.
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
    """The running thread; in a ``ThreadPoolExecutor``, the future of its present call. A pool uses one thread for the
    calls of many tasks, as with ``asyncio.to_thread``, and they must not count as one caller."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code.co_qualname != "_WorkItem.run":
        frame = frame.f_back
    future = None if frame is None else getattr(frame.f_locals.get("self"), "future", None)
    return future or threading.current_thread()


def task_behind_wait_for(task: Caller) -> Caller:
    """Return the task that waits for ``task`` in ``asyncio.wait_for``, or else ``task`` itself. Python 3.11 runs the
    awaited call in a task of its own, whereas later versions run it in the caller's."""
    if sys.version_info >= (3, 12) or not hasattr(task, "get_loop"):
        return task
    import asyncio

    for other in asyncio.all_tasks(task.get_loop()):
        awaited: Any = other.get_coro()
        while (frame := getattr(awaited, "cr_frame", None)) is not None:
            if frame.f_code is asyncio.wait_for.__code__ and frame.f_locals.get("fut") is task:
                return other
            awaited = awaited.cr_await
    return task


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
