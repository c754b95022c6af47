"""Holds back the first messages of a new node until it has discovered the running peers, so that they all get these
messages, once and in order. This avoids the "slow joiner" problem of ZeroMQ's publishers.

``FirstPeers`` decides how long the wait lasts. Each kind of caller has a method:

    a thread that may wait          with first.turn(group): send()
    a task                          await first.wait_in_task(group); send()
    a call that must not wait       first.keep(send, size, group)

``keep`` queues the message, and a background thread sends the queue when the wait is over. Later calls wait for the
queue, or are queued too. The result of a queued shout counts only the members that are known so far, but its ``wait()``
covers all of them. The wait also ends at the first large frame for a known member that wants only the newest message.
If the node stops, queued messages get half of the timeout of ``stop`` to find their receivers.

A request has a ``TimeLimit``, which can end its own wait early. Other messages then still wait for the missing peers.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

from zyre.core.host import PEER_POLL_INTERVAL, Host, Lifecycle, Waker, is_name, wait_for_discovery
from zyre.errors import NodeStopped, ZyreError
from zyre.requests.time_limit import TimeLimit
from zyre.roster import Peer, Roster, preferred
from zyre.services.ending import End, Rest, Steps
from zyre.services.meeting.search import STALL_TIMEOUT, FirstPeers, poll_interval
from zyre.support.haste import is_in_haste
from zyre.support.signals import ShieldedLock

__all__ = ["FirstMessages"]

#: Limits of the queue. They are large enough for one second of data from a fast sensor or a camera. When the queue is
#: full, sends block or raise WouldBlock, and shouts to a group without any known member are dropped with a warning.
_MAX_QUEUED_MESSAGES: Final = 10_000
_MAX_QUEUED_BYTES: Final = 64 << 20
#: Once discovery is over, later tasks and a stopping node wait at most this many seconds for the held-back messages to
#: be sent.
_FLUSH_TIMEOUT: Final = 0.25

_log = logging.getLogger("zyre")


class _Queued(NamedTuple):
    send: Callable[[], object]
    size: int
    group: str
    name: str
    limit: TimeLimit | None


class _Task:
    """A task that is waiting for its turn to send."""

    wake: Waker | None = None


class FirstMessages:
    """Holds back the messages of a new node. In all methods, the receivers are given as a ``group``, or as the ``name``
    of a peer."""

    def __init__(self, host: Host) -> None:
        self.peers = FirstPeers(host)
        self._host = host
        self._mutex = ShieldedLock()
        self._queue: deque[_Queued] = deque()
        self._bytes = 0
        self._added = self._removed = 0
        self._has_thread = False
        self._sender: int | None = None
        """The thread that sends the queue."""
        self._callers: list[int] = []
        """The threads that are inside ``turn``."""
        self._tasks: deque[_Task] = deque()
        self._tasks_until: float | None = None
        self._has_warned = False
        self._failure = ""
        self._checked_names: set[str] = set()
        self._cut_short: set[tuple[str, str]] = set()
        """The receivers for which a request has stopped waiting. Later requests to them do not wait again."""

    @property
    def is_over(self) -> bool:
        """Whether messages can be sent directly."""
        if not self.peers.is_done or self._has_thread:
            return False
        # A task that sends now has to queue behind the tasks that are still waiting, to keep the order of messages.
        # This applies only for a short time, or else two tasks that send constantly would keep the queue from ever
        # becoming empty.
        self._tasks_until = self._tasks_until or self._host.now() + _FLUSH_TIMEOUT
        return not self._tasks or self._host.now() > self._tasks_until

    @property
    def has_queued(self) -> bool:
        """Whether messages are still queued. If so, a new message must not be sent directly, or it would overtake
        them."""
        return self._has_thread

    def has_capacity(self) -> bool:
        """Whether the queue has space for another call of ``keep``."""
        return len(self._queue) < _MAX_QUEUED_MESSAGES and self._bytes < _MAX_QUEUED_BYTES

    @contextmanager
    def turn(self, group: str = "", name: str = "", limit: TimeLimit | None = None) -> Iterator[None]:
        """Wait until the peers are discovered and earlier messages are sent, and then run the ``with`` block. If
        another thread stops the node during this time, the stop waits for the block. Raises RequestTimeout if
        ``limit`` ends before the earlier messages are sent."""
        thread = threading.get_ident()
        # Wait for the messages that were queued earlier, unless this is the background thread that sends them. That
        # thread can get here through a log handler that sends, and would wait for itself forever.
        earlier = 0 if thread == self._sender else self._added
        self._callers.append(thread)
        try:
            self._wait_for_peers(group, name, limit)
            while self._holds(earlier, limit):
                self._host.new_parker().park(PEER_POLL_INTERVAL)
            yield
        finally:
            self._callers.remove(thread)

    async def wait_in_task(self, group: str = "", name: str = "", limit: TimeLimit | None = None) -> None:
        """Like ``turn``, for a task of asyncio or trio. Tasks resume in the order of their calls."""
        from zyre.waiting.waits import new_async_parker  # only programs with an event loop need it

        earlier = self._added
        self._tasks.append(task := _Task())
        try:
            while (
                (self._tasks[0] is not task and not self._is_cut_short(group, name, limit))
                or self._expects_more(group, name, limit)
                or self._holds(earlier, limit)
            ):
                parker = new_async_parker()
                task.wake = parker.wake
                self._host.attend()
                # Only the first task and those with a time limit poll, and each task wakes the next. The others still
                # need a timeout, in case the first task belongs to an event loop that has ended.
                polls = self._tasks[0] is task or limit is not None
                is_woken = await parker.park(PEER_POLL_INTERVAL if polls else STALL_TIMEOUT)
                if not is_woken and not polls and self.peers.is_done:
                    break
        finally:
            self._tasks.remove(task)
            following = next(iter(self._tasks), None)
            if following is not None and following.wake is not None:
                following.wake()

    def keep(
        self, send: Callable[[], object], size: int, group: str = "", name: str = "", limit: TimeLimit | None = None
    ) -> None:
        """Queue a message: a background thread calls ``send`` when the peers are discovered. If that fails, the end of
        the node reports the loss. ``size`` is the number of bytes in the message."""
        # Turn off the fast path for repeated whispers. It bypasses this queue, so the next whisper would overtake this
        # message.
        self._host.driver.flooded = None
        with self._mutex:
            self._queue.append(_Queued(send, size, group, name, limit))
            self._bytes += size
            self._added += 1
            needs_thread, self._has_thread = not self._has_thread, True
        if needs_thread and not self._host.spawn(self._send_all):
            # No thread can be started because the program is ending, so send in this thread.
            self._send_all()

    def drop_oldest(self, group: str) -> bool:
        """Free space in the queue by dropping its oldest message to a group. Returns False if there is none."""
        with self._mutex:
            oldest = next((one for one in self._queue if one.group == group), None)
            if oldest is not None:
                self._queue.remove(oldest)
                self._bytes -= oldest.size
                self._removed += 1
        return oldest is not None

    def warn_of_loss(self, cause: object) -> None:
        """Log that a message was not sent. Only the first loss is logged."""
        if not self._has_warned:
            self._has_warned = True
            _log.warning("a message that %r sent right after its start is lost: %s", self._host.machine.name, cause)

    def rest(self, end: End) -> Steps:
        """Make the program fail if a queued message has raised an error, which its caller could not get."""
        while self._failure:
            yield Rest(self._failure, None, 0.0)

    def early_roster(self, peers: Roster, on_wait: Callable[[], None]) -> Roster:
        """Wrap the peers of a node that has just started, so that looking one up by name first waits for discovery. A
        second peer with that name may still appear."""
        return _EarlyRoster(peers, self._host, self, on_wait)

    def check_name_later(self, name: str) -> None:
        """Warn later if a second peer turns up with a name that the program has looked up without waiting for
        discovery."""
        if not self.is_over and name not in self._checked_names and self.has_capacity():
            self._checked_names.add(name)
            self.keep(lambda: self._warn_of_namesakes(name), 0, name=name)

    def _warn_of_namesakes(self, name: str) -> None:
        if (count := len(preferred(self._host.roster.named(name)))) > 1:
            _log.warning(
                "%r is the name of %d peers, but %r had met only one of them when it looked the name up. "
                "Give each node its own name",
                name,
                count,
                self._host.machine.name,
            )

    def finish(self, timeout: float) -> None:
        """Before the node stops, wait up to ``timeout`` seconds for discovery, and then send the held-back messages in
        any case."""
        self._wait_until_sent(timeout)
        self.peers.is_done = True
        self._wait_until_sent(_FLUSH_TIMEOUT)

    def _wait_until_sent(self, timeout: float) -> None:
        deadline = self._host.now() + timeout
        # Wait for the other threads that are about to send, but not for this one. A signal handler may be stopping the
        # node while this thread is inside ``turn``.
        own = {threading.get_ident()}
        while (self._has_thread or self._tasks or set(self._callers) - own) and self._host.now() < deadline:
            self._host.new_parker().park(PEER_POLL_INTERVAL)

    def _is_cut_short(self, group: str, name: str, limit: TimeLimit | None) -> bool:
        if limit is None or (self.peers.is_done and limit.left):
            return False
        if limit.ends_discovery:
            self._cut_short.add((group, name))
            return True
        return (group, name) in self._cut_short and limit.has_receiver

    def _expects_more(self, group: str, name: str, limit: TimeLimit | None) -> bool:
        return self.peers.expects_more(group, name) and not self._is_cut_short(group, name, limit)

    def _wait_for_peers(self, group: str, name: str, limit: TimeLimit | None) -> None:
        while self._expects_more(group, name, limit):
            self._host.attend()
            interval = poll_interval(self._host, self._host.started_at)
            self._host.new_parker().park(interval if limit is None else min(interval, max(limit.left / 4, 0.001)))

    def _holds(self, earlier: int, limit: TimeLimit | None) -> bool:
        """Whether a message must still wait, because some of the ``earlier`` messages that were queued before it have
        not been sent yet. Raises RequestTimeout if it has no time left for that."""
        holds = self._removed < earlier and self._host.lifecycle is Lifecycle.RUNNING
        if holds and limit is not None and not limit.left:
            raise limit.not_sent()
        return holds

    def _send_all(self) -> None:
        self._sender = threading.get_ident()
        while (message := self._next()) is not None:
            try:
                message.send()
            except NodeStopped:
                self.warn_of_loss("the node has stopped too early; stop(timeout=60) gives it more time")
            except ZyreError as error:
                self._failure = self._failure or f"a message that it sent right after its start ({error})"
                self.warn_of_loss(error)
            except Exception:
                _log.exception("a kept message was not sent")
            with self._mutex:
                self._removed += 1

    def _next(self) -> _Queued | None:
        """Wait until the oldest message may be sent, and remove it from the queue. Returns None if there is none."""
        with self._mutex:
            if (oldest := next(iter(self._queue), None)) is None:
                self._has_thread, self._sender = False, None
                return None
        self._wait_for_peers(oldest.group, oldest.name, oldest.limit)
        with self._mutex:
            if not self._queue:
                self._has_thread, self._sender = False, None
                return None
            message = self._queue.popleft()
            self._bytes -= message.size
            return message


class _EarlyRoster(Roster):
    """The result of ``node.peers`` for a new node. A lookup by name first waits until the running peers are
    discovered."""

    __slots__ = ("_first", "_host", "_discovered", "_on_wait")

    def __init__(self, peers: Roster, host: Host, first: FirstMessages, on_wait: Callable[[], None]) -> None:
        super().__init__(peers._by_id)
        self._host, self._first, self._on_wait = host, first, on_wait
        self._discovered: Roster | None = None
        """The node's peers after the wait for discovery. Later lookups by name use them, and do not wait again."""

    def __reduce__(self) -> tuple[object, ...]:
        # Copy and pickle as a plain roster, because the reference to the node would be useless in another process.
        return Roster, (dict(self._by_id),)

    def __getitem__(self, peer: object) -> Peer:
        if is_name(peer):
            self._wait_for_name(peer)
            if self._discovered is not None and self._discovered.named(peer):
                return self._discovered[peer]
        return super().__getitem__(peer)

    def get(self, peer: object) -> Peer | None:
        # Unlike ``[]``, ``get`` does not wait for a peer that is absent, because programs use it to poll.
        return None if super().get(peer) is None else self[peer]

    def _wait_for_name(self, name: str) -> None:
        host = self._host
        if not (host.expects_peers(name) or host.is_new):
            return
        if not is_in_haste():
            self._on_wait()
            wait_for_discovery(host, lambda: host.roster.named(name), name)
            self._discovered = host.roster
        elif len(preferred(self.named(name))) == 1:
            self._first.check_name_later(name)
