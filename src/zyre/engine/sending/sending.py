"""Sends a program's messages in the calling thread, and blocks that thread while a peer's send queue is full.

Joins, leaves, votes and heartbeats bypass the queue of outgoing messages. So a slow peer can see this node join a group
before it receives messages that were sent earlier.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Final, TypeAlias

from zyre.core.driver import Driver, Sink
from zyre.core.host import Lifecycle, why_not
from zyre.core.messaging.outcome import BEST_EFFORT, FORCED, Care, Outcome
from zyre.core.newest.wire import is_skippable
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.engine.direct.links import DirectLinks
from zyre.engine.sending.batching import (
    MAX_BATCHED_ARRAY_BYTES,
    MAX_SMALL_MESSAGE_BYTES,
    Batches,
    MixedBatch,
    PeerBatch,
)
from zyre.engine.sending.large_sending import LargeSending
from zyre.engine.sending.waiting_senders import FullLinks
from zyre.identity import NOBODY, PeerId
from zyre.large_content import LARGE_FROM
from zyre.process.hard_exit import flush_at_hard_exit
from zyre.support.system.pace import Pace
from zyre.wire.bundle import Content

__all__ = ["Calling", "Sending"]

# Enum members are cached in globals, because looking them up for each message takes measurable time.
_RUNNING: Final = Lifecycle.RUNNING
_SENT: Final = Outcome.SENT
_BLOCKED: Final = Outcome.BLOCKED

#: Polling interval, in seconds, while an exiting process flushes its queues, or a sender reads acknowledgements.
_POLL_INTERVAL: Final = 0.01

#: The result of a shout: the number of members that got it, and the members that didn't because their queue is full.
_Reached: TypeAlias = tuple[int, tuple[PeerId, ...]]


def _is_large(content: Content) -> bool:
    return (len(content[0]) if len(content) == 1 else sum(map(len, content))) >= LARGE_FROM


def _idle_time() -> float:
    return time.monotonic() - time.thread_time()


class Sending:
    """Sends the messages of one node. The methods are documented in the interface ``core.host.Sender``.

    Small messages may be collected in batches. These are flushed before any other message is sent, to keep the order.
    ``lifecycle`` says whether the node is running, and changes only under ``lock``. The callback ``read`` is
    ``InboxReader.read_for_sender``.
    """

    def __init__(
        self,
        lock: threading.Lock,
        driver: Driver,
        full_links: FullLinks,
        send_timeout: float,
        *,
        guard: Callable[[Callable[[], int]], int],
        direct_links: DirectLinks | None = None,
        read: Callable[[float], bool] = lambda seconds: False,
    ) -> None:
        self.lifecycle = Lifecycle.NEW
        self.has_stop_call = False
        self.send_timeout = send_timeout
        self.full_links = full_links
        self.alarm = EngineAlarm(partial(guard, self._on_alarm))
        self.send_batches = Batches(driver, self.alarm, self._on_late_append)
        self.peer_batches, self.group_batches = self.send_batches.open, self.send_batches.groups
        self._lock = lock
        self._driver = driver
        self._pace: Pace | None = None
        """Created when a lossless shout first meets a full queue, because it costs two system calls for each shout."""
        self._live = driver.machine.outgoing.live
        self._followers, self._far_followers = driver.machine.near_followers
        self._direct_links = direct_links
        self._large: LargeSending | None = None
        if direct_links is not None:
            self._large = LargeSending(lock, driver.machine, direct_links, full_links, read)

    def abandon(self, lock: threading.Lock, full_links: FullLinks) -> None:
        """In a forked child process, drop all batches, and replace the lock, because a thread of the parent process may
        have held it.
        """
        self._lock = lock
        self.full_links = full_links
        self._large = None
        self._driver.flooded = None
        self.peer_batches.clear()
        self.group_batches.clear()

    def _require_running(self, verb: str) -> None:
        if self.lifecycle is not _RUNNING:
            raise why_not(self.lifecycle, verb, self.has_stop_call)

    # -- batches -------------------------------------------------------------------------------------------------

    def flush_batches(self) -> None:
        """Flush all open batches. A thread calls this before it waits for events, because it may be waiting for the
        reply to a message that is still in a batch.
        """
        if self.peer_batches or self.group_batches:
            with self._lock:
                self.send_batches.flush_all()

    @contextmanager
    def in_order(self) -> Iterator[None]:
        """Send all batches, and hold the lock during the ``with`` block. So everything that the block sends comes after
        all earlier messages.
        """
        with self._lock:
            self.send_batches.flush_all()
            yield

    def _on_alarm(self) -> bool:
        """Send batches that have waited long enough. This runs in the engine's background thread."""
        if self.send_batches.postpone_check():
            return False
        with self._lock:
            if self.lifecycle is _RUNNING:
                self.send_batches.check()
                if self._driver.machine.has_queued or any(batch.waiting for batch in self.send_batches.all):
                    # Messages are still queued, although the thread that sent them may have moved on. They can leave
                    # only when the peer's acknowledgements are read, so make sure that some thread reads the sockets.
                    self.full_links.on_wait()
        return False

    def _on_late_append(self, send_batch: PeerBatch) -> None:
        with self._lock:
            if self.lifecycle is _RUNNING:
                self.send_batches.flush_closed(send_batch)
            else:  # the node has just stopped
                self._driver.machine.counters.ledger.refuse(len(send_batch.pending))
                send_batch.pending.clear()

    # -- one message ---------------------------------------------------------------------------------------------

    def _whisper(self, peer: PeerId, content: Content, care: Care = BEST_EFFORT) -> Outcome:
        """Send a message to one peer. The caller holds the lock."""
        send_batch = self.peer_batches.get(peer)
        if send_batch is not None:
            if send_batch.care is care and send_batch.take(content):
                return _SENT
            if not self.send_batches.flush_batch(send_batch):
                return _BLOCKED
            if send_batch.care is care and send_batch.take(content):
                return _SENT
        elif self.group_batches and not self.send_batches.flush_for_peer(peer):
            return _BLOCKED
        outcome = self._driver.whisper(peer, content, care)
        if send_batch is None and outcome is _SENT:
            self.send_batches.record_whisper(peer, content, care)
        return outcome

    def join(self, peer: PeerId, group: str, parts: Sequence[bytes | memoryview]) -> bytes | memoryview:
        send_batch = self.group_batches.get(group) if group else self.peer_batches.get(peer)
        size = sum(map(len, parts))
        if self._large is None or size < LARGE_FROM or (send_batch is not None and size <= MAX_BATCHED_ARRAY_BYTES):
            return b"".join(parts)
        with self._lock:
            self.send_batches.begin_large(is_packed=True)
            return self._large.join(peer, group, parts)

    def whisper_nowait(self, peer: PeerId, content: Content, care: Care = BEST_EFFORT) -> Outcome:
        with self._lock:
            if self.lifecycle is not _RUNNING:
                self._require_running("whisper")
            if _is_large(content) and self._large is not None:
                return self._whisper_large(self._large, peer, content, care)
            return self._whisper(peer, content, care)

    def whisper(self, peer: PeerId, content: Content, care: Care = BEST_EFFORT) -> bool:
        with self._lock:
            if self.lifecycle is not _RUNNING:
                self._require_running("whisper")
            # ``_is_large``, inlined for speed
            if (len(content[0]) if len(content) == 1 else sum(map(len, content))) >= LARGE_FROM and self._large:
                if not self._prepare(self._large, peer, ""):
                    return False
                outcome = self._whisper_large(self._large, peer, content, care)
                self._large.links.take_over()
            elif self.peer_batches or self.group_batches:
                outcome = self._whisper(peer, content, care)
            else:
                outcome = self._driver.whisper(peer, content, care)
                if outcome is _SENT:
                    self.send_batches.record_whisper(peer, content, care)
                    return True
        self._push()
        if outcome is _BLOCKED:
            outcome = self._retry(peer, "", care, partial(self._whisper, peer, content, care), reads=_is_large(content))
        return outcome is _SENT

    def tell(self, peers: Sequence[PeerId], content: Content) -> list[PeerId]:
        with self._lock:
            self._require_running("whisper")
            if self.peer_batches or self.group_batches:
                roster = self._driver.roster
                return [peer for peer in peers if roster.get(peer) and self._whisper(peer, content) is _BLOCKED]
            return self._driver.tell(peers, content)[1]

    def _prepare(self, large: LargeSending, peer: PeerId, group: str) -> bool:
        """Wait briefly until the receivers can take a large message. Returns False if the node has stopped during the
        wait.

        The caller holds the lock. Afterwards it must send the message, call ``DirectLinks.take_over``, release the
        lock, and call ``_push``.
        """
        is_flood = self.send_batches.begin_large()
        send_batch = self.group_batches.get(group) if group else self.peer_batches.get(peer)
        if send_batch is None:
            connections = large.await_window(peer, group, is_flood=is_flood)
        else:
            send_batch.is_flushing = True
            try:
                connections = large.await_window(peer, group, is_flood=True)
            finally:
                send_batch.is_flushing = False
        if self.lifecycle is not _RUNNING:
            return False
        # Let the sending thread write the whole message itself, even if that blocks. The exception is a shout that
        # isn't part of a flood: its sender shouldn't have to wait for the slowest member of the group.
        if is_flood or not group:
            large.links.pushed = connections
        return True

    def _push(self) -> None:
        """Write the rest of large messages that the sockets didn't accept at once. The caller must not hold
        the lock.
        """
        if self._direct_links is not None and self._direct_links.to_push:
            self._direct_links.push()
            self.send_batches.end_large()

    def _whisper_large(self, large: LargeSending, peer: PeerId, content: Content, care: Care) -> Outcome:
        self.send_batches.begin_large()
        outcome = self._whisper(peer, content, care)
        self._end_large(large, peer, "", content, care)
        return outcome

    def _end_large(self, large: LargeSending, peer: PeerId, group: str, content: Content, care: Care) -> None:
        self.send_batches.record_large(large, peer, group, content, care)
        if self.peer_batches or self.group_batches:
            flush_at_hard_exit(self)

    def shout_nowait(self, group: str, content: Content, care: Care = BEST_EFFORT) -> _Reached:
        is_paced = care and (self._pace is None or self._pace.begin(sum(map(len, content))))
        with self._lock:
            self._require_running("shout")
            if _is_large(content) and self._large is not None:
                content, reached = self._shout_large(self._large, group, content, care)
            else:
                reached = self._add_shout(group, content, care) or self._shout(group, content, care)
            if is_paced and reached[1]:
                reached = self._leave_behind(group, content, reached)
        if care and self._pace is not None:
            self._pace.end()
        return reached

    def _leave_behind(self, group: str, content: Content, reached: _Reached) -> _Reached:
        """If any member has taken a shout, send it to the others without waiting for them; see ``Pace``."""
        if self._pace is None:
            self._pace = Pace(_idle_time)
        sent, blocked = reached
        rest = tuple(peer for peer in blocked if not sent or self._shout_to(peer, group, content, FORCED) is _BLOCKED)
        return sent + len(blocked) - len(rest), rest

    def _shout_large(self, large: LargeSending, group: str, content: Content, care: Care) -> tuple[Content, _Reached]:
        """Send a large shout. Returns the frames as sent, possibly in shared memory, and the result. The caller needs
        these frames to retry for members with full queues.
        """
        self.send_batches.begin_large()
        sent, reached = content, self._add_shout(group, content, care)
        if reached is None:
            sent = large.share(group, content)
            reached = self._shout(group, sent, care)
        self._end_large(large, NOBODY, group, content, care)
        return sent, reached

    def _add_shout(self, group: str, content: Content, care: Care) -> _Reached | None:
        """Add a shout to its group's open batch. Returns None if there is no such batch, or if the batch refuses it."""
        send_batch = self.group_batches.get(group)
        if send_batch is None:
            return self._add_mixed(group, content) if care and self.group_batches else None
        if send_batch.care is not care:
            return None
        # A group's batch is also delivered to peers that follow the group by a pattern without being members. These
        # peers may get only the program's own shouts, so keep requests and the messages of services out of the batch.
        if (self._followers or self._far_followers) and not is_skippable(content):
            return None
        if send_batch.take(content) or (self.send_batches.flush_batch(send_batch) and send_batch.take(content)):
            return send_batch.members, ()
        return None

    def _add_mixed(self, group: str, content: Content) -> _Reached | None:
        """Add a lossless shout to a batch for several groups. If the open batch is for one other group, replace it."""
        if len(content) != 1 or len(content[0]) > MAX_SMALL_MESSAGE_BYTES or not is_skippable(content):
            return None
        mixed = self.group_batches.get("") or self.send_batches.mix(len(content[0]), group)
        if not isinstance(mixed, MixedBatch) or not mixed.admit(self._driver, group):
            return None
        if (members := mixed.take_for(group, content)) is None and self.send_batches.flush_batch(mixed):
            members = mixed.take_for(group, content)
        return None if members is None else (members, ())

    def _shout(self, group: str, content: Content, care: Care) -> _Reached:
        began = clock.now()
        full = self.send_batches.flush_all() if self.peer_batches or self.group_batches else ()
        # In a live group, only the newest message matters. So send this one at once, even if that overtakes older
        # messages that a full send queue has left in a batch.
        if group in self._live and is_skippable(content):
            return self._driver.shout(group, content)
        if full or self.group_batches:
            sent, behind = self.send_batches.shout_skipping(group, [content], full, care)
            return sent, tuple(peer for peer, _ in behind)
        reached = self._driver.shout(group, content, care)
        self.send_batches.record_shout(group, content, began, reached[0], care)
        return reached

    def _shout_to(self, peer: PeerId, group: str, content: Content, care: Care) -> Outcome:
        """Send a message for a group to one member. The caller holds the lock."""
        if not self.send_batches.flush_for_peer(peer):
            return _BLOCKED
        return self._driver.shout_to(peer, group, content, care)

    def shout_to_nowait(self, peer: PeerId, group: str, content: Content, care: Care = BEST_EFFORT) -> Outcome:
        with self._lock:
            self._require_running("shout")
            outcome = self._shout_to(peer, group, content, care)
        if care and self._pace is not None:
            self._pace.end()
        return outcome

    def shout(self, group: str, content: Content, care: Care = BEST_EFFORT) -> int:
        size = len(content[0]) if len(content) == 1 else sum(map(len, content))
        is_large, is_paced = size >= LARGE_FROM, care and (self._pace is None or self._pace.begin(size))
        with self._lock:
            self._require_running("shout")
            if not is_large or self._large is None:
                reached = self._add_shout(group, content, care) or self._shout(group, content, care)
            elif self._prepare(self._large, NOBODY, group):
                content, reached = self._shout_large(self._large, group, content, care)
                self._large.links.take_over()
            else:
                return 0
            sent, blocked = self._leave_behind(group, content, reached) if is_paced and reached[1] else reached
        if is_large:
            self._push()
        for peer in blocked:
            send = partial(self._shout_to, peer, group, content, care)
            sent += self._retry(peer, group, care, send, reads=is_large) is _SENT
        if care and self._pace is not None:
            self._pace.end()
        return sent

    # -- many messages -------------------------------------------------------------------------------------------

    def bundle_nowait(
        self, peer: PeerId, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, int]:
        with self._lock:
            self._require_running("shout" if group else "whisper")
            if not self.send_batches.flush_for_peer(peer):
                return 0, 0
            return self._driver.bundle(peer, group, contents, care=care)

    def shout_many_nowait(
        self, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, list[tuple[PeerId, int]]]:
        with self._lock:
            self._require_running("shout")
            full = self.send_batches.flush_all()
            if (full or self.group_batches) and group not in self._live:
                return self.send_batches.shout_skipping(group, contents, full, care)
            return self._driver.shout_many(group, contents, care=care)

    # -- reliable and durable messages ---------------------------------------------------------------------------

    def post_nowait(self, peer: PeerId, group: str, content: Content, sink: Sink) -> Outcome:
        return self.post(peer, group, content, sink, waits=False)

    def post(self, peer: PeerId, group: str, content: Content, sink: Sink, waits: bool = True) -> Outcome:
        """Send a reliable message to one peer. ``sink`` later gets the outcome.

        Reliable messages have no send timeout: if the peer's queue is full, wait for as long as the peer is present.
        """
        with self._lock:
            while self.lifecycle is _RUNNING:
                # The message must not overtake those that wait in open batches.
                is_next = not (self.peer_batches or self.group_batches) or self.send_batches.flush_for_peer(peer)
                outcome = self._driver.post(peer, group, content, sink) if is_next else _BLOCKED
                if outcome is not _BLOCKED or not waits:
                    return outcome
                self.full_links.wait(None)
            raise why_not(self.lifecycle, "shout" if group else "whisper", self.has_stop_call)

    def keep(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float, sink: Sink) -> Outcome:
        with self._lock:
            self._require_running("shout" if group else "whisper")
            self.send_batches.flush_for_peer(peer)
            return self._driver.keep(peer, group, content, ttl, sink)

    # -- waiting for full queues ---------------------------------------------------------------------------------

    def flush_until(self, deadline: float) -> None:
        """Flush the batches, and wait until the send queues are empty. This returns by ``deadline`` even if another
        thread never releases the lock.
        """
        while (
            self.lifecycle is _RUNNING
            and (left := deadline - time.monotonic()) > 0
            and self._lock.acquire(timeout=left)
        ):
            try:
                self.send_batches.flush_all()
                if not self.send_batches.fates.in_flight and not self._has_queued():
                    return
                self.full_links.on_wait()
            finally:
                self._lock.release()
            time.sleep(_POLL_INTERVAL)

    def has_unsent(self) -> bool:
        machine = self._driver.machine
        with self.in_order():
            has_unsent = bool(machine.receivers()) or machine.durable.has_unsent or self._has_queued()
            if has_unsent:
                self.full_links.on_wait()  # so that some thread reads the acknowledgements
            return has_unsent

    def _has_queued(self) -> bool:
        unsent = self._direct_links is not None and self._direct_links.has_unsent()
        return unsent or self._driver.machine.has_queued

    def _retry(self, peer: PeerId, group: str, care: Care, send: Callable[[], Outcome], *, reads: bool) -> Outcome:
        """Retry ``send`` until the peer's queue accepts the message. After the send timeout, drop messages to this
        peer, unless they are numbered.

        With ``reads``, this thread reads the peer's acknowledgements while it waits. Senders of large messages do
        that, because they have taken over reading from the background thread.
        """
        deadline = time.monotonic() + self.send_timeout
        with self._lock:
            while self.lifecycle is _RUNNING:
                outcome = send()
                if outcome is not _BLOCKED:
                    return outcome
                if (left := deadline - time.monotonic()) <= 0:
                    self._driver.shed(peer, group, care)
                    deadline = time.monotonic() + self.send_timeout
                elif reads and self._large is not None:
                    reads = self._large.read_from(peer, min(left, _POLL_INTERVAL))
                else:
                    # This wait ends early only when the peer's queue is half empty, but our message needs less space
                    # than that. So even if the wait times out, the loop tries once more to send.
                    self.full_links.wait(left)
        return Outcome.ABSENT

    def start_dropping(self, peer: PeerId, group: str = "", care: Care = BEST_EFFORT) -> None:
        with self._lock:
            self._driver.shed(peer, group, care)

    def on_capacity(self, waker: Callable[[], object]) -> None:
        with self._lock:
            self.full_links.wakers.append(waker)
            self.full_links.on_wait()
            running = self.lifecycle is _RUNNING
        if not running:
            self.full_links.wake_tasks()


class Calling(AbstractContextManager[Driver]):
    """The context manager behind ``Host.calling``: takes the node's lock, flushes the batches, and returns the
    driver.

    It is a class because bridges enter it for every message, and ``contextlib.contextmanager`` would take three times
    as long.
    """

    __slots__ = ("_lock", "_method", "_sending")

    def __init__(self, sending: Sending, method: str) -> None:
        self._sending = sending
        self._method = method
        self._lock = sending._lock

    def __enter__(self) -> Driver:
        sending = self._sending
        self._lock.acquire()
        try:
            if sending.peer_batches or sending.group_batches:
                sending.send_batches.flush_all()
            if sending.lifecycle is not _RUNNING and sending.lifecycle.over:
                raise why_not(sending.lifecycle, self._method, sending.has_stop_call)
        except BaseException:
            self._lock.release()
            raise
        return sending._driver

    def __exit__(self, *error: object) -> None:
        self._lock.release()
