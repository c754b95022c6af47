"""The event loop (reactor) of real nodes: one background thread waits for the sockets and timers of all nodes of a
process.

The loop runs a callback when a socket has data or a timer expires; it knows nothing about nodes. libzmq's descriptors
are edge-triggered: they signal new data only once. So a callback that has left data unread returns True, and the loop
calls it again without waiting.

The thread runs as long as the loop has users, such as nodes. It is a daemon thread, so a program may exit without
stopping its nodes.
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

#: Maximum time, in seconds, that the loop blocks in ``select``. This bounds the delay if a wake-up is ever lost.
_MAX_SELECT_TIMEOUT = 60.0
#: Seconds until a callback that has raised an exception is retried. The cause, such as a lack of file descriptors, may
#: be gone by then.
_RETRY_DELAY = 1.0
#: With many nodes, one iteration of the loop can take seconds. The descriptor in ``Engine.urgent``, which answers
#: authentication requests, can't wait that long, so its callback also runs during an iteration, at this interval in
#: seconds.
_URGENT_POLL_INTERVAL = 0.2

_log = logging.getLogger("zyre")


class EngineAlarm:
    """A one-shot timer that runs ``callback`` in the engine's background thread. It must first be registered with
    ``Engine.acquire``.
    """

    __slots__ = ("deadline", "engine", "scheduled_at", "callback")

    def __init__(self, callback: Callable[[], object]) -> None:
        self.engine: Engine | None = None
        self.callback = callback
        self.deadline = NEVER
        self.scheduled_at = NEVER
        """The time under which this timer is stored in the engine's heap. Postponing the timer doesn't touch the heap:
        the engine notices the later deadline when the old entry comes to the top.
        """

    def set(self, deadline: float) -> None:
        """Set the time at which the timer expires, or NEVER. Any thread may call this."""
        if deadline == self.deadline:
            return
        self.deadline = deadline
        if (engine := self.engine) is not None and deadline < self.scheduled_at:
            engine.rescheduled.append(self)
            if deadline < engine.sleeping_until:
                engine.wake()


class Engine:
    """The event loop of real nodes. Only the background thread adds and removes watched descriptors, so they never
    change while it is blocked in ``select``.
    """

    def __init__(self) -> None:
        self.sleeping_until = -NEVER
        """The time at which the current wait ends. A thread that sets an earlier timer must wake the background thread.
        Minus infinity while the background thread is awake.
        """
        self.working, self.opening = Turns(), Turns()
        self.urgent: int | None = None
        """A watched descriptor that is also served in the middle of a loop iteration. With many overloaded nodes, one
        iteration can take seconds, which is too long for this descriptor.
        """
        self._urgent_at = NEVER
        self._selector = selectors.DefaultSelector()
        self._wake_out, self._wake_in = socket.socketpair()
        # ``suspend`` changes the watched descriptors from other threads. Python's selector isn't thread-safe, so
        # ``suspend`` uses the epoll object inside it, which is.
        inner = getattr(self._selector, "_selector", None)
        self._epoll = inner if hasattr(select, "epoll") and isinstance(inner, select.epoll) else None
        self.can_suspend = self._epoll is not None
        """Whether ``suspend`` works. It needs epoll, so this is true only on Linux."""
        self._wake_out.setblocking(False)
        self._wake_in.setblocking(False)
        tune(self._wake_in, TCP_NODELAY=1)  # on Windows, the pair is a TCP connection
        self._selector.register(self._wake_out, selectors.EVENT_READ, self._on_wake)
        self._calls: deque[Callable[[], object]] = deque()
        self._retry = EngineAlarm(self._poke_failed)
        self._failed: set[int] = set()
        """File descriptors for which the latest callback has raised an exception."""
        self._retry.engine = self
        self.rescheduled: deque[EngineAlarm] = deque()
        """Timers that must be put into the heap again, usually because their deadline is earlier now. Any thread may
        append one.
        """
        self._timer_heap: list[tuple[float, int]] = []
        """A heap of (deadline, ``id`` of the timer). Scanning all timers instead would be slow: a process with a
        hundred nodes has a thousand of them.
        """
        self._by_id = {id(self._retry): self._retry}
        self._ready: dict[int, Callback] = {}
        self._users = 0
        self._guard = threading.Lock()
        self._thread: threading.Thread | None = None

    # -- called from any thread ----------------------------------------------------------------------------------

    # ``call_soon`` must not take ``_guard``. The garbage collector can finalize a node in any thread, including one
    # that holds ``_guard``. The finalizer calls ``call_soon`` to stop the node, and would deadlock.

    def acquire(self, *alarms: EngineAlarm) -> None:
        """Add a user, such as a node, and its timers. The first user starts the background thread.

        Raises UsageError if gevent or eventlet has replaced modules that the thread needs.
        """
        require_unpatched()
        with self._guard:
            # Start the thread before counting the new user. If Ctrl-C interrupts us in between, the thread finds that
            # it has no users and ends by itself.
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name="zyre-engine", daemon=True)
                self._thread.start()
            for alarm in alarms:
                alarm.engine, alarm.scheduled_at = self, NEVER
                self._by_id[id(alarm)] = alarm
            self.rescheduled.extend(alarms)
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
        """Close the selector in a forked child process."""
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
        """Keep a watched descriptor from waking the background thread until ``resume`` is called.

        Any thread may call this directly, whereas ``unwatch`` has to run in the background thread, and so has to wake
        it. This does nothing unless ``can_suspend`` is true.
        """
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
        # The background thread needn't wake itself: it checks ``_calls`` before it blocks.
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

        # Hold ``_guard`` while we check that the background thread runs and queue the call. The thread needs this lock
        # to exit, so it can't exit between these two steps and leave the call unprocessed.
        with self._guard:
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
        self._ready[descriptor] = callback

    def unwatch(self, descriptor: int) -> None:
        """Stop calling back for a file descriptor. If the descriptor is not watched, do nothing."""
        self._ready.pop(descriptor, None)
        if descriptor == self.urgent:
            self.urgent = None
        try:
            self._selector.unregister(descriptor)
        except KeyError, ValueError:
            pass

    def poke(self, descriptor: int) -> None:
        """Run the callback of a watched descriptor in the next iteration, even if the descriptor isn't readable."""
        try:
            key = self._selector.get_key(descriptor)
        except KeyError, ValueError:
            return
        self._ready[descriptor] = key.data

    # -- the background thread ---------------------------------------------------------------------------------------

    def _run(self) -> None:
        # A log handler or a finalizer may send a message from this thread. Mark the thread, so that the call doesn't
        # wait for work that only this thread can do.
        handling.is_active, handling.can_block = True, False
        while self._run_iteration():
            pass

    def _run_iteration(self) -> bool:
        try:
            for key, _ in self._selector.select(self._compute_timeout()):
                self._ready[key.fd] = key.data
        except OSError:  # on Windows, the wait fails if a descriptor was closed before ``unwatch`` was called
            self._unwatch_closed()
        self.sleeping_until = -NEVER
        self._run_calls()
        ready, self._ready = self._ready, {}
        self._urgent_at = NEVER
        for descriptor, callback in ready.items():
            try:
                if callback():
                    self._ready[descriptor] = callback
            except BaseException:
                self._on_failure(descriptor, callback)
            if self.urgent is not None:
                self._serve_urgent(self.urgent)
        self._run_due_alarms()
        with self._guard:
            if self._users or self._calls:
                return True
            self._thread = None
            self.rescheduled.clear()  # the timers refer to their nodes, and would keep them alive
            return False

    def _on_failure(self, descriptor: int, callback: Callback) -> None:
        _log.exception("a callback of descriptor %d failed: %r", descriptor, callback)
        self._failed.add(descriptor)
        self._retry.set(clock.now() + _RETRY_DELAY)

    def _serve_urgent(self, descriptor: int) -> None:
        now = clock.now()
        if now < self._urgent_at:
            self._urgent_at = min(self._urgent_at, now + _URGENT_POLL_INTERVAL)
            return
        self._urgent_at, callback = NEVER, self._selector.get_key(descriptor).data
        try:
            if callback():
                self._ready[descriptor] = callback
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
            # Outside Windows, ``select`` rejects descriptors above 1023.
            except ValueError:
                pass

    def _compute_timeout(self) -> float:
        """Return the number of seconds for which the thread may wait, and store the end of the wait in
        ``sleeping_until``.
        """
        if self._ready or self._calls:
            return 0.0
        self.sleeping_until = NEVER
        deadline = self._next_deadline()
        self.sleeping_until = deadline
        if self._calls:
            return 0.0
        return max(0.0, min(deadline - clock.now(), _MAX_SELECT_TIMEOUT))

    def _run_due_alarms(self) -> None:
        now, due = clock.now(), []
        while not now < self._next_deadline():
            if (alarm := self._by_id.get(heappop(self._timer_heap)[1])) is not None:
                alarm.scheduled_at = NEVER
                due.append(alarm)
        for alarm in due:
            if not now < alarm.deadline and id(alarm) in self._by_id:
                alarm.deadline = NEVER
                try:
                    alarm.callback()
                except BaseException:
                    _log.exception("an alarm failed: %r", alarm.callback)
                    alarm.deadline = min(alarm.deadline, now + _RETRY_DELAY)
            self.rescheduled.append(alarm)
            # After each timer, run the calls that other threads have queued. Starting a node takes such a call, which
            # would otherwise wait until the timers of all other nodes have run.
            self._run_calls()
            if self.urgent is not None:
                self._serve_urgent(self.urgent)

    def _next_deadline(self) -> float:
        """Update the heap, and return the earliest deadline of all timers."""
        heap = self._timer_heap
        while True:
            while self.rescheduled:
                alarm = self.rescheduled.popleft()
                if (deadline := alarm.deadline) < alarm.scheduled_at:
                    alarm.scheduled_at = deadline
                    heappush(heap, (deadline, id(alarm)))
            if not heap:
                return NEVER
            at, first = heap[0][0], self._by_id.get(heap[0][1])
            if first is not None and first.scheduled_at == at:
                if not at < first.deadline:
                    return at
                first.scheduled_at = NEVER  # the timer was postponed, so insert it again with its new deadline
                self.rescheduled.append(first)
            heappop(heap)

    def _poke_failed(self) -> None:
        """Retry the callbacks that have raised an exception. They may have left data unread, and libzmq won't signal
        that data again.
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
