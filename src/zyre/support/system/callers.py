"""Tells apart the threads and tasks that share an object, such as a lock or the reader of a log."""

from __future__ import annotations

import threading
from typing import Any, TypeAlias

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = ["Caller", "current_caller", "current_task", "describe", "has_ended"]

#: A ``threading.Thread``, or a task of asyncio or trio. A thread's number would not do, because it is used again.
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


def has_ended(caller: Caller) -> bool:
    """Whether a thread or task has run to its end."""
    if isinstance(caller, threading.Thread):
        return not caller.is_alive()
    is_asyncio = hasattr(caller, "done")
    return bool(caller.done()) if is_asyncio else caller.coro.cr_frame is None


def describe(caller: Caller) -> str:
    """Name a thread or task in a message."""
    kind = "thread" if isinstance(caller, threading.Thread) else "task"
    name = caller.get_name() if hasattr(caller, "get_name") else caller.name
    return f"the {kind} {name!r}{' (which has ended)' if has_ended(caller) else ''}"
