"""Works with the event loop of the caller, asyncio or trio, without importing the other one."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final

__all__ = ["TaskStarter", "ask_if_loaded", "checkpoint", "running_trio", "simulated_process"]


class _SimulatedProcess(threading.local):
    spawn: Callable[[Callable[[], object]], bool] | None = None
    """In the thread of a simulated event loop, a function that starts a thread in virtual time. None elsewhere."""


simulated_process: Final = _SimulatedProcess()


def running_trio() -> Any:
    """The trio module if the caller runs in a trio task, otherwise None.

    Call this function before looking for asyncio, because trio can run inside an asyncio loop.
    ``trio.lowlevel.in_trio_task`` would be simpler, but needs trio 0.29.
    """
    trio = sys.modules.get("trio")
    if trio is None:
        return None
    try:
        trio.lowlevel.current_task()
    except AttributeError, RuntimeError:  # trio is still being imported, or the caller is not in a trio task
        return None
    return trio


async def checkpoint() -> None:
    """Let other tasks run. If this task was cancelled, the exception is raised here."""
    trio = running_trio()
    if trio is not None:
        await trio.lowlevel.checkpoint()
    else:
        import asyncio

        await asyncio.sleep(0)


def ask_if_loaded(module: str, function: str, *arguments: object) -> Any:
    """Call a function of a module if the program has imported it. Otherwise return None, also while another thread is
    still importing it."""
    found = getattr(sys.modules.get(module), function, None)
    return None if found is None else found(*arguments)


class TaskStarter:
    """Lets any thread start tasks in the event loop in which this object was created."""

    def __init__(self) -> None:
        self._trio = running_trio()
        if self._trio is not None:
            self._call_soon = self._trio.lowlevel.current_trio_token().run_sync_soon
        else:
            self._call_soon = ask_if_loaded("asyncio", "get_running_loop").call_soon_threadsafe
        self._tasks: set[object] = set()
        """Strong references to the running asyncio tasks. The event loop keeps only weak ones, so a task could
        otherwise be garbage collected.
        """

    def start(self, function: Callable[[], Coroutine[Any, Any, None]], name: str) -> bool:
        """Start ``function()`` as a task in the event loop. The coroutine must not raise any exception except
        cancellation. Returns False if the event loop has already ended.
        """
        try:
            self._call_soon(self._create_task, function, name)
        except RuntimeError:
            return False
        return True

    def _create_task(self, function: Callable[[], Coroutine[Any, Any, None]], name: str) -> None:
        if self._trio is not None:
            with suppress(RuntimeError):  # the event loop is shutting down
                self._trio.lowlevel.spawn_system_task(function, name=name)
        else:
            task = ask_if_loaded("asyncio", "get_running_loop").create_task(function(), name=name)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
