"""Lets the event loop of asyncio or trio watch the node's socket, instead of the engine's background thread.

This saves one thread wake-up for each message. The loop watches the socket only while its tasks are reading events,
because a blocked loop would delay the peers' heartbeats.

The loop gets a duplicate of the file descriptor. It may keep watching for a moment after the node has closed the
original, and by then the system may have reused the original's number for another file.
"""

from __future__ import annotations

import os
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any, Final, Protocol

from zyre.support.event_loop import ask_if_loaded, running_trio

__all__ = ["READING", "AsyncParker", "LoopReader", "is_loop_running", "watch_in_running_loop"]

#: The threads in which an event loop is reading a node's socket right now, by thread id. If the read wakes a task, the
#: callback that resumes the task is appended to the thread's list, and runs after the read. That is cheaper than a
#: thread-safe call into the loop. Note that other code, such as a signal handler, can also run in the thread during the
#: read.
READING: Final[dict[int, list[Callable[[], object]]]] = {}


class AsyncParker(Protocol):
    """Lets one task wait until it is woken."""

    def wake(self) -> None:
        """Wake the task. This is called once, from any thread."""

    def proceed(self) -> None:
        """Continue the task because a message may have arrived; see ``LoopReader``."""

    async def park(self, timeout: float | None, reader: LoopReader | None = None) -> bool:
        """Wait until ``wake`` is called. Returns False if that doesn't happen within ``timeout`` seconds.

        If ``reader`` is given, the wait also ends when its descriptor becomes readable, so that the task can read the
        socket itself.
        """


class LoopReader(ABC):
    """Calls ``read`` in an event loop whenever a message may have arrived. ``read`` returns True if there is more to
    read.

    A task that waits for an event can *borrow* the descriptor. When a message arrives, the loop then resumes that
    task instead of calling ``read``, and the task reads the socket itself. This saves one loop iteration, and lets
    most messages bypass the event queue.

    The duplicate file descriptor is closed when the loop has dropped the last reference to this object.
    """

    def __init__(self, descriptor: int, read: Callable[[], bool], soon: Callable[..., object]) -> None:
        self._read = read
        self.soon = soon
        """Schedules a function for the next iteration of the event loop."""
        self.thread = threading.get_ident()
        """The thread that runs the event loop."""
        self.borrower: Callable[[], object] | None = None
        """The callback that resumes the task that has borrowed the descriptor, or None if no task has."""
        self.is_readable = True
        """Whether the descriptor may have become readable since a task last read the socket."""
        self.descriptor = os.dup(descriptor)

    @property
    @abstractmethod
    def is_here(self) -> bool:
        """Whether the caller runs in this event loop. A thread can run several loops one after another."""

    @property
    def is_free(self) -> bool:
        """Whether a task can borrow the descriptor."""
        return self.borrower is None

    def read_now(self) -> None:
        """Read once in the running event loop, without waiting for a message."""
        for resume in self.take(self._read):
            self.soon(resume)

    def take(self, read: Callable[[], bool]) -> list[Callable[[], object]]:
        """Call ``read`` once, and schedule another read if messages are left. Returns the callbacks that resume the
        tasks that the read has woken; the caller must run them.
        """
        woken: list[Callable[[], object]] = []
        READING[self.thread] = woken
        try:
            if read():
                self.soon(self.read_now)
        finally:
            del READING[self.thread]
        return woken

    def watch(self) -> None:  # noqa: B027  (asyncio always watches)
        """Read even while no task has borrowed the descriptor."""

    @abstractmethod
    def end(self) -> None:
        """Stop watching the file descriptor. Any thread may call this."""

    def __del__(self) -> None:
        if hasattr(self, "descriptor"):  # the attribute is missing if Ctrl-C has interrupted the constructor
            os.close(self.descriptor)


class _AsyncioReader(LoopReader):
    def __init__(self, loop: Any, descriptor: int, read: Callable[[], bool]) -> None:
        super().__init__(descriptor, read, loop.call_soon)
        self._loop = loop
        self._running_loop = sys.modules["asyncio"]._get_running_loop
        loop.add_reader(self.descriptor, self._on_readable)
        loop.call_soon(self.read_now)  # a message that arrived before ``add_reader`` would not be noticed

    @property
    def is_here(self) -> bool:
        return self._running_loop() is self._loop

    def _on_readable(self) -> None:
        if self.borrower is not None:
            self.is_readable = True
            self.borrower()
        elif woken := self.take(self._read):
            # Resume the tasks right here. Scheduling them would cost another loop iteration, and a callback for each.
            remaining = iter(woken)
            try:
                for resume in remaining:
                    resume()
            finally:
                # If a task has raised KeyboardInterrupt or SystemExit, some tasks haven't been resumed yet. Schedule
                # them, because the program may catch the exception and run the event loop again.
                for resume in remaining:
                    self.soon(resume)

    def end(self) -> None:
        try:
            self._loop.call_soon_threadsafe(self._loop.remove_reader, self.descriptor)
        except RuntimeError:  # the loop is closed
            pass


class _TrioReader(LoopReader):
    """The reader for trio. Watching a descriptor needs a system task there, which costs an extra loop iteration for
    each message. So that task is started only when ``watch`` is called.
    """

    def __init__(self, trio: Any, descriptor: int, read: Callable[[], bool]) -> None:
        self._trio = trio
        self._token = trio.lowlevel.current_trio_token()
        super().__init__(descriptor, read, self._token.run_sync_soon)
        self._scope: Any = None

    @property
    def is_here(self) -> bool:
        return running_trio() is not None and self._trio.lowlevel.current_trio_token() is self._token

    @property
    def is_free(self) -> bool:
        return self.borrower is None and self._scope is None

    def watch(self) -> None:
        if self._scope is None:
            self._scope = self._trio.CancelScope()
            self._trio.lowlevel.spawn_system_task(self._watch, name="zyre-inbox")

    async def _watch(self) -> None:
        with self._scope:
            # trio lets only one task at a time wait for a descriptor. If a task of the program is waiting for this one,
            # end its wait first.
            self._trio.lowlevel.notify_closing(self.descriptor)
            while True:
                self.read_now()
                await self._trio.lowlevel.wait_readable(self.descriptor)

    def end(self) -> None:
        try:
            self._token.run_sync_soon(self._end)
        except self._trio.RunFinishedError:  # trio has ended
            pass

    def _end(self) -> None:
        if self._scope is not None:
            self._scope.cancel()
        self._trio.lowlevel.notify_closing(self.descriptor)


def is_loop_running() -> bool:
    """Whether the calling thread runs an event loop of asyncio or trio."""
    return ask_if_loaded("asyncio", "_get_running_loop") is not None or running_trio() is not None


def watch_in_running_loop(descriptor: int, read: Callable[[], bool]) -> LoopReader | None:
    """Let the event loop of the calling thread watch a file descriptor. Returns None if the thread runs no event loop,
    or if the loop cannot watch descriptors.
    """
    # On Windows, no event loop can watch libzmq's descriptors, and ``os.dup`` doesn't accept sockets.
    if sys.platform == "win32":
        return None
    trio = running_trio()
    if trio is not None:
        return _TrioReader(trio, descriptor, read)
    loop = ask_if_loaded("asyncio", "_get_running_loop")
    if loop is None:
        return None
    try:
        return _AsyncioReader(loop, descriptor, read)
    except RuntimeError, NotImplementedError:  # a closed loop, or the default loop of Windows
        return None
