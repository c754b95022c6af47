"""The event loop of real nodes: one background thread waits for the sockets and timers of all nodes of a process.

The loop calls a function when a socket has data or a timer expires, and knows nothing about nodes. libzmq reports new
data only once. So if a function has not read everything, it returns True, and is called again without waiting. The
thread runs as long as the loop has users, such as nodes. It is a daemon thread, so a program may end without stopping
its nodes.
"""

from __future__ import annotations

import logging
import select
import selectors
import socket
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from heapq import heappop, heappush
from typing import TYPE_CHECKING, TypeAlias

from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.gevent_check import require_unpatched
from zyre.engine.transport.descriptor_budget import explained
from zyre.engine.turns import Turns
from zyre.process.forks import on_fork, watch_forks
from zyre.support.haste import handling
from zyre.support.signals import interruptible
from zyre.support.system.socket_options import tune

if TYPE_CHECKING:
    from zyre.engine.wakeups import Wakeups

__all__ = ["Engine", "EngineAlarm", "shared_engine"]

#: A function that is called when a file descriptor is readable. If it returns True, there is more to read, and it is
#: called again.
Callback: TypeAlias = Callable[[], int]

#: Longest wait in seconds. If a wake-up is ever lost, this limits the delay.
_LONGEST_SLEEP = 60.0
#: Seconds until a function that has raised an exception is called again. By then, the cause may be gone, such as a lack
#: of file descriptors.
_RETRY_DELAY = 1.0
#: Seconds after which a long turn of the loop is interrupted for the urgent descriptor.
_URGENT_DELAY = 0.2

_log = logging.getLogger("zyre")


class EngineAlarm:
    """A timer that calls ``ring`` once, in the engine's background thread. It works only after it was passed to
    ``Engine.acquire``.
    """

    __slots__ = ("deadline", "engine", "planned", "ring")

    def __init__(self, ring: Callable[[], object]) -> None:
        self.engine: Engine | None = None
        self.ring = ring
        self.deadline = NEVER
        self.planned = NEVER
        """The time at which the engine looks at this timer again. A later deadline is planned only then."""

    def set(self, deadline: float) -> None:
        """Set the time at which the timer expires, or NEVER. Any thread may call this."""
        if deadline == self.deadline:
            return
        self.deadline = deadline
        if (engine := self.engine) is not None and deadline < self.planned:
            engine.advanced.append(self)
            if deadline < engine.sleeping_until:
                engine.wake()


class Engine:
    """The event loop of real nodes. Only its background thread changes the list of watched descriptors, so the list
    never changes during a wait.
    """

    def __init__(self) -> None:
        self.sleeping_until = -NEVER
        """The time at which the current wait ends. A thread that sets an earlier timer must wake the background thread.
        Minus infinity while the background thread is awake.
        """
        self.working, self.opening = Turns(), Turns()
        self.urgent: int | None = None
        """A watched descriptor that cannot wait for the next turn, which takes seconds with many overloaded nodes."""
        self._urgent_at = NEVER
        self._selector = selectors.DefaultSelector()
        self._wake_out, self._wake_in = socket.socketpair()
        # Unlike the selector itself, its epoll object may be changed by any thread; see ``suspend``.
        inner = getattr(self._selector, "_selector", None)
        self._epoll = inner if hasattr(select, "epoll") and isinstance(inner, select.epoll) else None
        self.can_suspend = self._epoll is not None
        """True only on Linux."""
        self._wake_out.setblocking(False)
        self._wake_in.setblocking(False)
        tune(self._wake_in, TCP_NODELAY=1)  # on Windows, the pair is a TCP connection
        self._selector.register(self._wake_out, selectors.EVENT_READ, self._on_wake)
        self._calls: deque[Callable[[], object]] = deque()
        self._retry = EngineAlarm(self._poke_failed)
        self._failed: set[int] = set()
        """File descriptors for which the latest callback has raised an exception."""
        self._retry.engine = self
        self.advanced: deque[EngineAlarm] = deque()
        """Timers that were set to an earlier time. Any thread may add one."""
        self._planned: list[tuple[float, int]] = []
        """A heap of times, each with the ``id`` of a timer. A process with a hundred nodes has a thousand timers."""
        self._by_id = {id(self._retry): self._retry}
        self._busy: dict[int, Callback] = {}
        self._users = 0
        self._guard = threading.Lock()
        self._thread: threading.Thread | None = None

    # -- called from any thread ----------------------------------------------------------------------------------

    # When the program has dropped its last reference to a node, Python interrupts some thread to stop the node. This
    # thread may already hold ``_guard``. So ``call_soon``, by which the node is stopped in the background, must not
    # take this lock.

    def acquire(self, *alarms: EngineAlarm) -> None:
        """Add a user, such as a node, and its timers. The first user starts the background thread.

        Raises UsageError if gevent or eventlet has replaced modules that the thread needs.
        """
        require_unpatched()
        with self._guard:
            # If Ctrl-C interrupts the start, the thread ends by itself, because it has no users.
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name="zyre-engine", daemon=True)
                self._thread.start()
            for alarm in alarms:
                alarm.engine, alarm.planned = self, NEVER
                self._by_id[id(alarm)] = alarm
            self.advanced.extend(alarms)
            self._users += 1
        self.wake()

    def release(self, *alarms: EngineAlarm) -> None:
        """Remove a user, such as a node, and its timers. The background thread ends with its last user."""
        with self._guard:
            for alarm in alarms:
                self._by_id.pop(id(alarm), None)
            self._users -= 1
        self.wake()

    def abandon(self) -> None:
        """In a forked child process, give up the selector. The child inherits no kqueue, so its number is free for
        other files. Python 3.11 would close such a file when it collects the selector."""
        with suppress(OSError):
            self._selector.close()

    @property
    def watched(self) -> int:
        """Number of watched file descriptors."""
        return len(self._selector.get_map())

    @property
    def users(self) -> int:
        return self._users

    @cached_property
    def wakeups(self) -> Wakeups:
        from zyre.engine.wakeups import Wakeups  # most processes have few nodes

        return Wakeups()

    def wake(self) -> None:
        """Interrupt the wait of the background thread."""
        try:
            self._wake_in.send(b"\0")
        except BlockingIOError:  # the buffer is full of earlier wake-ups
            pass
        except OSError:  # the interpreter is shutting down
            pass

    def suspend(self, descriptor: int) -> None:
        """Let a watched descriptor not wake the background thread until ``resume`` is called. Unlike ``unwatch``, this
        itself wakes no thread. It needs ``can_suspend``."""
        self._set_watched(descriptor, False)

    def resume(self, descriptor: int) -> None:
        """Undo ``suspend``. If the descriptor is readable, the background thread wakes up."""
        self._set_watched(descriptor, True)

    def _set_watched(self, descriptor: int, is_watched: bool) -> None:
        if self._epoll is not None:
            try:
                self._epoll.modify(descriptor, select.EPOLLIN if is_watched else 0)
            except FileNotFoundError:  # the background thread does not watch the descriptor at the moment
                pass

    def call_soon(self, action: Callable[[], object]) -> None:
        """Run ``action`` in the background thread, as soon as the thread has finished its current work."""
        self._calls.append(action)
        # the background thread itself checks ``_calls`` before it waits
        if self._thread is not threading.current_thread():
            self.wake()

    def run_soon(self, action: Callable[[], object]) -> None:
        """Run ``action`` in the background thread: at once if the caller runs in this thread, otherwise as soon as the
        thread has finished its current work.
        """
        if self._thread is threading.current_thread():
            action()
        else:
            self.call_soon(action)

    def call(self, action: Callable[[], object], timeout: float = 5.0) -> None:
        """Run ``action`` in the background thread, and wait up to ``timeout`` seconds until it has finished.

        Never call this while holding the lock of a node, because the background thread may be waiting for that lock.
        """
        done = threading.Event()

        def run() -> None:
            try:
                action()
            finally:
                done.set()

        with self._guard:  # the background thread ends only while it holds this lock, and only if no calls are waiting
            elsewhere = self._thread is not None and self._thread is not threading.current_thread()
            if elsewhere:
                self._calls.append(run)
        if not elsewhere:
            action()
            return
        self.wake()
        interruptible(done.wait, timeout)

    # -- called in the background thread, or by way of call() --------------------------------------------------------

    def watch(self, descriptor: int, callback: Callback, event: int = selectors.EVENT_READ) -> None:
        """Call ``callback`` when a file descriptor is readable or, with ``selectors.EVENT_WRITE``, writable.

        The first call comes at once, because libzmq may have reported data before, and does not report it again.
        """
        self._selector.register(descriptor, event, callback)
        self._busy[descriptor] = callback

    def unwatch(self, descriptor: int) -> None:
        """Stop calling back for a file descriptor. If the descriptor is not watched, do nothing."""
        self._busy.pop(descriptor, None)
        if descriptor == self.urgent:
            self.urgent = None
        try:
            self._selector.unregister(descriptor)
        except (KeyError, ValueError):
            pass

    def poke(self, descriptor: int) -> None:
        """Soon call the function that watches a file descriptor, even if the descriptor is not readable."""
        try:
            key = self._selector.get_key(descriptor)
        except (KeyError, ValueError):
            return
        self._busy[descriptor] = key.data

    # -- the background thread ---------------------------------------------------------------------------------------

    def _run(self) -> None:
        handling.is_active = True  # a log handler or a finalizer that sends here must not wait for this very thread
        while self._turn():
            pass

    def _turn(self) -> bool:
        try:
            for key, _ in self._selector.select(self._sleep()):
                self._busy[key.fd] = key.data
        except OSError:  # on Windows, the wait fails if a descriptor was closed before ``unwatch`` was called
            self._unwatch_closed()
        self.sleeping_until = -NEVER
        self._run_calls()
        busy, self._busy = self._busy, {}
        self._urgent_at = NEVER
        for descriptor, callback in busy.items():
            try:
                if callback():
                    self._busy[descriptor] = callback
            except BaseException:
                self._on_failure(descriptor, callback)
            if self.urgent is not None:
                self._serve_urgent(self.urgent)
        self._ring_alarms()
        with self._guard:
            if self._users or self._calls:
                return True
            self._thread = None
            self.advanced.clear()  # the timers would keep their nodes alive
            return False

    def _on_failure(self, descriptor: int, callback: Callback) -> None:
        _log.exception("a callback of descriptor %d failed: %r", descriptor, callback)
        self._failed.add(descriptor)
        self._retry.set(clock.now() + _RETRY_DELAY)

    def _serve_urgent(self, descriptor: int) -> None:
        now = clock.now()
        if now < self._urgent_at:
            self._urgent_at = min(self._urgent_at, now + _URGENT_DELAY)
            return
        self._urgent_at, callback = NEVER, self._selector.get_key(descriptor).data
        try:
            if callback():
                self._busy[descriptor] = callback
        except BaseException:
            self._on_failure(descriptor, callback)

    def _run_calls(self) -> None:
        while self._calls:
            action = self._calls.popleft()
            try:
                action()
            except BaseException:  # even SystemExit, because the thread serves all nodes of the process
                _log.exception("a call in the engine thread failed: %r", action)

    def _unwatch_closed(self) -> None:
        for descriptor in [key.fd for key in self._selector.get_map().values()]:
            try:
                select.select([descriptor], [], [], 0)
            except OSError:
                self.unwatch(descriptor)
            except ValueError:  # on other systems, ``select`` accepts no number above 1023
                pass

    def _sleep(self) -> float:
        """Return the number of seconds for which the thread may wait, and store the end of the wait in
        ``sleeping_until``.
        """
        if self._busy or self._calls:
            return 0.0
        self.sleeping_until = NEVER
        deadline = self._next_deadline()
        self.sleeping_until = deadline
        if self._calls:
            return 0.0
        return max(0.0, min(deadline - clock.now(), _LONGEST_SLEEP))

    def _ring_alarms(self) -> None:
        now, due = clock.now(), []
        while not now < self._next_deadline():
            if (alarm := self._by_id.get(heappop(self._planned)[1])) is not None:
                alarm.planned = NEVER
                due.append(alarm)
        for alarm in due:
            if not now < alarm.deadline and id(alarm) in self._by_id:
                alarm.deadline = NEVER
                try:
                    alarm.ring()
                except BaseException:
                    _log.exception("an alarm failed: %r", alarm.ring)
                    alarm.deadline = min(alarm.deadline, now + _RETRY_DELAY)
            self.advanced.append(alarm)
            self._run_calls()  # otherwise a node that starts would wait for the timers of all others
            if self.urgent is not None:
                self._serve_urgent(self.urgent)

    def _next_deadline(self) -> float:
        """Update the heap, and return the earliest deadline of all timers."""
        planned = self._planned
        while True:
            while self.advanced:
                alarm = self.advanced.popleft()
                if (deadline := alarm.deadline) < alarm.planned:
                    alarm.planned = deadline
                    heappush(planned, (deadline, id(alarm)))
            if not planned:
                return NEVER
            at, first = planned[0][0], self._by_id.get(planned[0][1])
            if first is not None and first.planned == at:
                if not at < first.deadline:
                    return at
                first.planned = NEVER  # it was postponed
                self.advanced.append(first)
            heappop(planned)

    def _poke_failed(self) -> None:
        """Call those functions again that have raised an exception. They may have left data unread, which libzmq does
        not report again.
        """
        failed, self._failed = self._failed, set()
        for descriptor in failed:
            self.poke(descriptor)

    def _on_wake(self) -> bool:
        try:
            self._wake_out.recv(4096)  # if more bytes are left, they end the next wait
        except BlockingIOError:
            pass
        return False


_shared: Engine | None = None
_shared_guard = threading.Lock()


def shared_engine() -> Engine:
    """The event loop that all nodes of this process share. Raises NetworkError if the first call finds too few file
    descriptors.
    """
    global _shared
    watch_forks()
    with _shared_guard, explained():
        if _shared is None:
            _shared = Engine()
        return _shared


def _forget_after_fork() -> None:
    """In a forked child process, forget the event loop, so that the child creates its own. The parent's threads do not
    exist there, and its file descriptors must not be touched.
    """
    global _shared, _shared_guard
    if _shared is not None and sys.platform == "darwin":
        _shared.abandon()
    _shared = None
    _shared_guard = threading.Lock()


on_fork(in_child=_forget_after_fork)
