"""Batches small messages that are sent in quick succession, so that one system call sends many of them.

This is write coalescing, with the same aim as Nagle's algorithm, but it depends on the sending rate instead of on
acknowledgements. An isolated message is never delayed: the calling thread writes it to the socket. Only after a run of
messages in quick succession do we open a batch for the peer or group. Later messages are just appended to its list.

A batch is flushed when it is full, when the sending thread waits for events, before any other message to its
recipients, and otherwise by a timer within two milliseconds. A library that holds the GIL can delay the timer. A batch
that collects few messages is closed again. Peers that use this package get a batch as one network message; other peers
get its messages one after the other.

A node has open batches for single peers, or one batch for shouts, never both, so that messages to a peer stay in order.
Appending needs no lock, but flushing needs the node's lock.

A batch takes either lossless or best-effort messages. They count as accepted, so a batch is flushed even if a receiver
has asked the program to wait; it is closed then. The fate of a best-effort message becomes ``refused`` if the peer
leaves, or accepts nothing for ``Timing.send_patience`` seconds.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from zyre.core.driver import Driver
from zyre.core.messaging.outcome import BATCHED, BEST_EFFORT, FORCED, LOSSLESS, Care
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.engine.fallback import optional
from zyre.engine.sending.large_sending import LargeSending
from zyre.fates import Fates
from zyre.identity import NOBODY, PeerId
from zyre.payload import Join
from zyre.wire.bundle import Content

__all__ = ["MAX_BATCHED_ARRAY_BYTES", "MAX_SMALL_MESSAGE_BYTES", "GroupBatch", "MixedBatch", "PeerBatch", "Batches"]

#: Largest message that is put into a batch, in bytes. Larger messages gain little from batches.
MAX_SMALL_MESSAGE_BYTES: Final = 4096
#: Limits of one batch. The limit in bytes is approximate: it is converted to a number of messages by the size of the
#: message that opened the batch.
_MAX_BATCH_MESSAGES: Final = 512
_MAX_BATCH_BYTES: Final = 65536
#: Over shared memory, even frames of 64 KiB to 1 MiB are batched, because the fixed cost of a message is about as high
#: as that of copying such a frame. The first constant limits the bytes of such a batch, which is written into one slot
#: of shared memory. The second limits each message in it.
_MAX_SHARED_BATCH_BYTES: Final = 4 << 20
_MAX_SHARED_MESSAGE_BYTES: Final = 1 << 20
#: Largest array that is batched, in bytes. An array has to be copied before it can wait in a batch, and for larger
#: arrays that copy costs more time than batching saves.
MAX_BATCHED_ARRAY_BYTES: Final = 257 << 10
#: We start batching when messages are sent in quick succession, which means at most this many seconds apart. The first
#: constant applies to small messages, and the second to large ones.
_MAX_GAP_SECONDS: Final = 0.00003
_MAX_LARGE_GAP_SECONDS: Final = 0.00006
#: A shout to several members takes long, and waking them slows the program's next steps, too. So shouts are also in
#: quick succession if the gap is shorter than the previous shout, up to this many seconds.
_MAX_SHOUT_GAP_SECONDS: Final = 0.0002
#: Extra seconds that are allowed between two messages with arrays. The sender encodes the array's header during that
#: gap, which takes 30 to 100 µs at 2 GHz.
_ARRAY_PACKING_SECONDS: Final = 0.0001
#: Number of messages in quick succession after which a batch is opened.
_MESSAGES_TO_OPEN: Final = 16
#: If the group changes more often than this in a run of shouts, a batch for several groups is opened.
_CHANGES_TO_MIX: Final = 8
#: Batching pays off earlier for a large group. Each unbatched shout takes long, and members on this computer take the
#: processor from the sender when they wake up. So we divide the group's size by this number, and scale three thresholds
#: by the result: shouts may be further apart, an idle batch stays open longer, and fewer shouts are needed to open a
#: batch (but at least ``_MIN_MESSAGES_TO_OPEN``).
_MEMBERS_PER_SCALE_STEP: Final = 10
_MIN_MESSAGES_TO_OPEN: Final = 4
#: Members that don't support batches get each message of a batch separately, while we hold the node's lock. To keep
#: that time short, the size of a batch times the number of these members is limited to this value.
_MAX_UNBUNDLED_MESSAGES: Final = 25600
#: Maximum number of groups that a mixed batch remembers.
_MAX_MIXED_GROUPS: Final = 20_000
#: Seconds between two checks of the open batches. While the peers accept nothing, the interval backs off up to
#: ``_MAX_CHECK_INTERVAL``.
_CHECK_INTERVAL: Final = 0.001
_MAX_CHECK_INTERVAL: Final = 0.05
#: Seconds between two checks of a batch of large messages. It is longer because sending one such message can take a
#: millisecond, and each check interrupts the sender.
_LARGE_CHECK_INTERVAL: Final = 0.003
#: If a batch has sent fewer messages than this between two checks, it is closed.
_MIN_MESSAGES_PER_CHECK: Final = 32


class PeerBatch:
    """A batch for one peer, for messages of about ``size`` bytes.

    Threads append without a lock, so another thread may close the batch between the check for free space and the
    append. The message would then never be sent. The appending thread therefore checks again afterwards and, if the
    batch is closed, calls ``on_late_append``, which flushes it under the node's lock.
    """

    __slots__ = (
        "alias", "min_per_check", "interval", "is_flushing",
        "join", "max_message_bytes", "flushed_since_check", "on_late_append", "has_no_recipients", "max_slow_checks",
        "peer", "pending", "capacity", "slow_checks", "care", "flush_care", "group",
    )  # fmt: skip

    def __init__(
        self, peer: PeerId, size: int, on_late_append: Callable[[PeerBatch], None], care: Care = BEST_EFFORT
    ) -> None:
        self.peer, self.group = peer, ""
        self.care, self.flush_care = care, BATCHED if care else BEST_EFFORT
        self.alias: object = peer
        """The object that the program passed to address the peer, such as its name or an event from it."""
        self.max_message_bytes = MAX_SMALL_MESSAGE_BYTES
        """Size of the largest message that the batch takes, in bytes."""
        self.pending: list[Content] = []
        self.capacity = min(_MAX_BATCH_MESSAGES, _MAX_BATCH_BYTES // max(1, size))
        """Largest number of messages in the batch. 0 if the batch is closed."""
        self.min_per_check, self.interval = _MIN_MESSAGES_PER_CHECK, _CHECK_INTERVAL
        self.is_flushing = False
        """Whether a sender is briefly waiting for the connection to accept more data, and will then flush
        this batch.
        """
        self.join: Join = b"".join
        self.flushed_since_check = 0
        """Number of messages that were flushed since the timer last checked this batch."""
        self.has_no_recipients = False
        """Whether the batch has lost its recipients: the peer has left or stopped reading, or the group is empty."""
        self.slow_checks = 0
        """Number of consecutive checks in which the batch had collected few messages."""
        self.max_slow_checks = 0
        """How many slow checks in a row the batch survives before it is closed."""
        self.on_late_append = on_late_append

    def widen(self, size: int, join: Join) -> None:
        """Let the batch take large messages of about ``size`` bytes, which ``join`` writes into shared memory."""
        self.max_message_bytes, self.join = min(2 * size, _MAX_SHARED_MESSAGE_BYTES), join
        self.capacity = _MAX_SHARED_BATCH_BYTES // size
        self.min_per_check, self.interval = self.capacity // 2 + 2, _LARGE_CHECK_INTERVAL

    def take(self, content: Content) -> bool:
        """Add a message. Returns False if the batch is full or closed, or the message is too large."""
        pending = self.pending
        if len(content) != 1 or len(content[0]) > self.max_message_bytes or len(pending) >= self.capacity:
            return False
        pending.append(content)
        if not self.capacity:
            self.on_late_append(self)
        return True

    def take_frames(self, frames: tuple[Any, ...]) -> bool:
        """Add a message to the batch, given the raw arguments of ``whisper``. Returns False if the batch is full or
        closed, or if the message is too large, or is anything but a single frame of bytes or ASCII text.
        """
        if len(frames) != 1:
            return False
        frame = frames[0]
        if type(frame) is not bytes:
            return type(frame) is str and frame.isascii() and self.take((frame.encode(),))
        if len(frame) > self.max_message_bytes or len(self.pending) >= self.capacity:
            return False
        self.pending.append(frames)
        if not self.capacity:
            self.on_late_append(self)
        return True

    def flush(self, driver: Driver) -> bool:
        """Send the messages in this batch. Returns False if some are left because the peer's send queue is full."""
        pending = self.pending
        while pending:
            taken = pending[:_MAX_BATCH_MESSAGES]
            settled, sent = driver.bundle(self.peer, "", taken, self.join, self.flush_care)
            del pending[:settled]
            self.flushed_since_check += settled
            if settled < len(taken):
                return False
            self.has_no_recipients = (
                self.has_no_recipients or sent < settled
            )  # the peer has left, or has accepted nothing for too long
        return True

    def drop_unsent(self, driver: Driver) -> None:
        """Let the next flush empty the batch, even if the peer does not accept its messages."""
        self.flush_care = FORCED if self.care else BEST_EFFORT
        driver.shed(self.peer)

    @property
    def waiting(self) -> int:
        """Number of messages in the batch, counted once for each recipient."""
        return len(self.pending)


class GroupBatch(PeerBatch):
    """A batch for all members of a group."""

    __slots__ = ("backlog", "members")

    def __init__(
        self,
        group: str,
        size: int,
        on_late_append: Callable[[PeerBatch], None],
        able: int,
        others: int,
        care: Care = BEST_EFFORT,
    ) -> None:
        super().__init__(NOBODY, size, on_late_append, care)
        self.group = group
        self.capacity = min(self.capacity, _MAX_UNBUNDLED_MESSAGES // max(1, others) or 1)
        self.members = able + others
        """Number of members when the batch was last sent."""
        self.max_slow_checks = self.members // _MEMBERS_PER_SCALE_STEP
        self.backlog: dict[PeerId, list[Content]] = {}
        """The messages that are still to be sent to members with full queues. The batch takes no new messages until
        this backlog is empty.
        """

    def take_for(self, group: str, content: Content) -> int | None:
        """Like ``take``, but returns the number of receivers, or None."""
        return self.members if group == self.group and self.take(content) else None

    def flush(self, driver: Driver) -> bool:
        """Send the messages in this batch. Returns False if some are left because a member's send queue is full."""
        care = self.flush_care
        for peer, contents in list(self.backlog.items()):
            while contents and (
                settled := driver.bundle(peer, self.group, contents[:_MAX_BATCH_MESSAGES], care=care)[0]
            ):
                del contents[:settled]
            if not contents:
                del self.backlog[peer]
        pending = self.pending
        while pending:
            taken = pending[:_MAX_BATCH_MESSAGES]
            if self.backlog:
                _, behind = _shout_skipping(driver, self.group, taken, self.backlog, care)
            else:
                _, behind = driver.shout_many(self.group, taken, self.join, care)
            del pending[: len(taken)]
            self.flushed_since_check += len(taken)
            for peer, settled in behind:
                self.backlog.setdefault(peer, []).extend(taken[settled:])
        self.members = sum(map(len, driver.machine.bundles.members(self.group)))
        self.has_no_recipients = not self.members
        if self.backlog:
            self.capacity = 0
        return not self.backlog

    def drop_unsent(self, driver: Driver) -> None:
        self.flush_care = FORCED if self.care else BEST_EFFORT
        for peer in self.backlog:
            driver.shed(peer)

    @property
    def waiting(self) -> int:
        """Number of messages in the batch, counted once for each recipient."""
        return self.members * len(self.pending) + sum(map(len, self.backlog.values()))


class MixedBatch(GroupBatch):
    """A batch for lossless shouts to several groups. It is listed under the group "", and its messages are pairs of a
    group and a content."""

    __slots__ = ("admitted",)

    def __init__(self, size: int, on_late_append: Callable[[PeerBatch], None]) -> None:
        super().__init__("", size, on_late_append, 1, 0, LOSSLESS)
        self.admitted: dict[str, int] = {}
        """The groups for which the batch takes shouts, each with its number of receivers."""

    def admit(self, driver: Driver, group: str) -> bool:
        """Take shouts to a group from now on, if possible. The caller holds the node's lock."""
        if group not in self.admitted:
            members = driver.machine.mixed_shouts.receivers(group)
            if members is None or driver.machine.lossless.is_held(group):
                return False
            if len(self.admitted) >= _MAX_MIXED_GROUPS:
                self.admitted = {}
            self.admitted[group] = members
        return True

    def take_for(self, group: str, content: Content) -> int | None:
        pending: list[Any] = self.pending
        if len(content) != 1 or len(content[0]) > self.max_message_bytes or len(pending) >= self.capacity:
            return None
        if (members := self.admitted.get(group)) is not None:
            pending.append((group, content))
            if not self.capacity:
                self.on_late_append(self)
        return members

    def flush(self, driver: Driver) -> bool:
        """Send the messages in this batch. Those for receivers with full queues wait in their streams, and the batch
        is closed then."""
        pending: list[Any] = self.pending
        machine = driver.machine
        while pending:
            taken = pending[:_MAX_BATCH_MESSAGES]
            groups, contents = zip(*taken, strict=True)
            members = {group: machine.mixed_shouts.receivers(group) for group in dict.fromkeys(groups)}
            if None in members.values():  # the receivers have changed since the groups were admitted
                for group, run in groupby(taken, itemgetter(0)):
                    _shout_or_drop(driver, group, [content for _, content in run])
                self.capacity = 0
            elif not driver.shout_mixed(groups, contents) or machine.lossless.is_any_held(members):
                self.capacity = 0
            else:
                self.admitted.update(members)
            del pending[: len(taken)]
            self.flushed_since_check += len(taken)
        return True


def _shout_or_drop(driver: Driver, group: str, contents: Sequence[Content]) -> None:
    """Send shouts without waiting. A plain peer with a full queue loses them."""
    for peer, settled in driver.shout_many(group, contents, care=FORCED)[1]:
        driver.shed(peer)
        driver.bundle(peer, group, contents[settled:])


def _shout_skipping(
    driver: Driver, group: str, contents: Sequence[Content], waiting: Container[PeerId], care: Care = BEST_EFFORT
) -> tuple[int, list[tuple[PeerId, int]]]:
    """Send messages to all members of a group except those in ``waiting``, which have earlier messages outstanding.

    Returns the number of messages that were sent, and a list of (member, number accepted) for the members that didn't
    get all of them.
    """
    driver.keep_for_absent(group, contents, care)
    sent, behind = 0, []
    for members in driver.machine.bundles.members(group, contents):
        for peer in members:
            settled, sent_here = (0, 0) if peer in waiting else driver.bundle(peer, group, contents, care=care)
            sent += sent_here
            if settled < len(contents):
                behind.append((peer, settled))
    return sent, behind


class Batches:
    """The open batches of one node. Callers hold the node's lock, except for ``postpone_check`` and ``end_large``."""

    def __init__(self, driver: Driver, alarm: EngineAlarm, on_late_append: Callable[[PeerBatch], None]) -> None:
        self.open: dict[PeerId, PeerBatch] = {}
        self.groups: dict[str, GroupBatch] = {}
        """The open batch for a group, by the group's name. There is at most one."""
        self._driver = driver
        self._alarm = alarm
        self._on_late_append = on_late_append
        self._sent_at = 0.0
        self._sent_to = ""
        self._shout_gap = _MAX_GAP_SECONDS
        self._run_length = 0
        """Number of consecutive small messages that were sent in quick succession."""
        self._changes = 0
        """How often the group has changed in the present run of lossless shouts in quick succession."""
        self._large_sent_at = 0.0
        """The time at which the latest large message was sent; 0 while one is being sent."""
        self._large_run_length = 0
        self._interval = _CHECK_INTERVAL

    @property
    def all(self) -> list[PeerBatch]:
        """All open batches."""
        return [*self.open.values(), *self.groups.values()]

    @property
    def fates(self) -> Fates:
        """Delivery statistics for the messages that wait in open batches. The protocol code hasn't counted them yet."""
        waiting = sum(send_batch.waiting for send_batch in self.all)
        return Fates(offered=waiting, in_flight=waiting)

    def record_whisper(self, peer: PeerId, content: Content, care: Care) -> None:
        """Remember that a message was sent without a batch. If enough messages were sent in quick succession, open a
        batch for the next messages.
        """
        now = clock.now()
        if now - self._sent_at > _MAX_GAP_SECONDS:  # the usual case: no quick succession
            self._sent_at, self._run_length = now, 0
        elif self._extend_run("", content, now, now, 1) and self._driver.machine.bundles.is_connected(peer):
            for send_batch in list(self.groups.values()):
                if not self._close(send_batch):
                    return
            with optional("batches"):
                self._begin(PeerBatch(peer, len(content[0]), self._on_late_append, care), now)

    def record_shout(self, group: str, content: Content, began: float, reached: int, care: Care = BEST_EFFORT) -> None:
        """Remember that a message was sent to ``reached`` members of a group without a batch. If enough messages were
        sent in quick succession, open a batch for the next ones.

        Sending to many members takes long, so we measure the gap from the end of the previous shout to ``began``, the
        start of this one.
        """
        now = clock.now()
        gap, self._shout_gap = self._shout_gap, max(_MAX_GAP_SECONDS, min(now - began, _MAX_SHOUT_GAP_SECONDS))
        is_close, is_other_group = began - self._sent_at <= gap, self._sent_to not in ("", group)
        self._changes = self._changes + is_other_group if is_close and care else 0
        if self._changes > _CHANGES_TO_MIX and len(content) == 1 and len(content[0]) <= MAX_SMALL_MESSAGE_BYTES:
            self._changes = 0
            self.mix(len(content[0]), group)
        elif self._extend_run(group, content, began, now, reached, gap):
            able, others = map(len, self._driver.machine.bundles.members(group))
            if able + others and all(self._close(send_batch) for send_batch in self.all):
                with optional("batches"):
                    self._begin(GroupBatch(group, len(content[0]), self._on_late_append, able, others, care), now)

    def mix(self, size: int, group: str) -> MixedBatch | None:
        """Replace all batches by one for shouts to several groups, if that can take the shouts to ``group``."""
        mixed = MixedBatch(size, self._on_late_append)
        if mixed.admit(self._driver, group) and all(self._close(send_batch) for send_batch in self.all):
            with optional("batches"):
                self._begin(mixed, clock.now())
        return mixed if self.groups.get("") is mixed else None

    def begin_large(self, *, is_packed: bool = False) -> bool:
        """Record that we start to send a large message. Returns whether it follows the previous one in quick
        succession.
        """
        if self._large_sent_at:
            is_close = clock.now() - self._large_sent_at <= _MAX_LARGE_GAP_SECONDS + (
                _ARRAY_PACKING_SECONDS if is_packed else 0.0
            )
            self._large_run_length, self._large_sent_at = self._large_run_length + 1 if is_close else 0, 0.0
        return self._large_run_length > 0

    def end_large(self) -> None:
        """Record the time at which we finished sending a large message. This needs no lock."""
        self._large_sent_at = clock.now()

    def record_large(self, large: LargeSending, peer: PeerId, group: str, content: Content, care: Care) -> None:
        """Record that a large message was sent. If many were sent in quick succession, and all receivers use shared
        memory, open a batch for the next ones.
        """
        self.end_large()
        size, largest = (
            len(content[0]),
            _MAX_SHARED_MESSAGE_BYTES if type(content[0]) is bytes else MAX_BATCHED_ARRAY_BYTES,
        )
        if self._large_run_length < _MESSAGES_TO_OPEN or len(content) > 1 or size > largest:
            return
        self._large_run_length = 0
        with optional("batches"):
            if (
                not self.open
                and not self.groups
                and large.takes_batch(peer, group, _MAX_SHARED_BATCH_BYTES, _MAX_SHARED_MESSAGE_BYTES)
            ):
                self._begin_shared(large, peer, group, size, care)

    def _begin_shared(self, large: LargeSending, peer: PeerId, group: str, size: int, care: Care) -> None:
        send_batch = PeerBatch(peer, size, self._on_late_append, care)
        if group:
            able, others = map(len, self._driver.machine.bundles.members(group))
            send_batch = GroupBatch(group, size, self._on_late_append, able, others, care)
        send_batch.widen(size, partial(large.join, peer, group, min_slot_bytes=_MAX_SHARED_BATCH_BYTES))
        self._begin(send_batch, clock.now())

    def _extend_run(
        self, group: str, content: Content, began: float, now: float, recipients: int, gap: float = 0
    ) -> bool:
        """Count a message, and return whether the run of messages in quick succession is long enough to open a batch.

        A run consists either of whispers, or of shouts to one group.
        """
        scale = max(1, recipients // _MEMBERS_PER_SCALE_STEP)
        close = (
            began - self._sent_at <= max(gap, _MAX_GAP_SECONDS * scale)
            and len(content) == 1
            and len(content[0]) <= MAX_SMALL_MESSAGE_BYTES
        )
        self._run_length = self._run_length + 1 if close and group == self._sent_to else 0
        self._sent_at, self._sent_to = now, group
        return self._run_length > max(_MESSAGES_TO_OPEN // scale, _MIN_MESSAGES_TO_OPEN)

    def _is_held(self, send_batch: PeerBatch) -> bool:
        return bool(send_batch.care) and self._driver.machine.lossless.is_held(send_batch.group)

    def _begin(self, send_batch: PeerBatch, now: float) -> None:
        if self._is_held(send_batch):
            return
        send_batch.max_message_bytes = min(send_batch.max_message_bytes, self._driver.machine.outgoing.large)
        if not self.open and not self.groups:
            self._interval = _CHECK_INTERVAL
            self._alarm.set(now + send_batch.interval)
        # Make the batch visible to senders only after its timer is set. In the opposite order, Ctrl-C between the two
        # steps could leave a batch that collects messages but is never flushed.
        self._add(send_batch)

    def flush_batch(self, send_batch: PeerBatch) -> bool:
        """Flush a batch. Returns False if some messages are left because a recipient's send queue is full."""
        if self._is_held(send_batch):
            send_batch.capacity = 0
        done = send_batch.flush(self._driver)
        if not done:
            # Some messages are left. If the batch was closed, open it again, so that the timer retries them.
            self._add(send_batch)
        elif send_batch.has_no_recipients or not send_batch.capacity:
            self._remove(send_batch)
            return send_batch.flush(self._driver)
        return done

    def flush_closed(self, closed: PeerBatch) -> None:
        """Flush messages that a thread appended to a batch just as another thread was closing it.

        By now, a new batch may be open for the same recipient. Flushing the closed batch would then remove or replace
        the new one in our table, and lose its messages. So in that case, we move the late messages into the new batch.
        """
        successor = self.groups.get(closed.group) if isinstance(closed, GroupBatch) else self.open.get(closed.peer)
        while successor is not None and successor is not closed and closed.pending:
            successor.pending.append(closed.pending.pop(0))
        self.flush_batch(successor or closed)

    def flush_for_peer(self, peer: PeerId) -> bool:
        """Flush the batches that hold messages for a peer. Returns False if some of its messages are left."""
        send_batch = self.open.get(peer)
        if send_batch is not None and not self.flush_batch(send_batch):
            return False
        return all(
            self.flush_batch(send_batch) or peer not in send_batch.backlog for send_batch in list(self.groups.values())
        )

    def flush_all(self) -> list[PeerId]:
        """Flush all batches as far as the send queues allow. Returns the peers for which whispers are left."""
        return [one.peer for one in self.all if not self.flush_batch(one) and not isinstance(one, GroupBatch)]

    def shout_skipping(
        self, group: str, contents: Sequence[Content], full: Sequence[PeerId], care: Care
    ) -> tuple[int, list[tuple[PeerId, int]]]:
        """Send messages to a group, skipping members for which earlier messages still wait in a batch.

        ``full`` is the result of ``flush_all``. Returns the number of messages that were sent, and a list of (member,
        number accepted) for the members that didn't get all of them.
        """
        waiting = {peer for send_batch in self.groups.values() for peer in send_batch.backlog}
        return _shout_skipping(self._driver, group, contents, waiting.union(full), care)

    def postpone_check(self) -> bool:
        """If the sending thread is keeping all batches flushed by itself, set the timer again and return True.

        The timer can then skip ``check``, which needs the node's lock. That matters because the timer usually gets the
        GIL while the sender is writing a batch with that lock held. If the timer queued for the lock, it would get it
        next, and the sender would have to wait before it could write its next batch.
        """
        batches = self.all
        if 0 < self._large_sent_at < clock.now() - _CHECK_INTERVAL:  # a flood of large messages has ended
            for send_batch in batches:
                if send_batch.max_message_bytes > MAX_SMALL_MESSAGE_BYTES:
                    send_batch.flushed_since_check = 0
        if not batches or any(one.flushed_since_check < one.min_per_check and not one.is_flushing for one in batches):
            return False
        for send_batch in batches:
            send_batch.flushed_since_check = send_batch.slow_checks = 0
        self._interval = _CHECK_INTERVAL
        self._alarm.set(clock.now() + min(send_batch.interval for send_batch in batches))
        return True

    def check(self) -> None:
        """Handle the timer: flush the messages that wait in open batches, and close batches that collect
        few messages.
        """
        moved, waits = 0, False
        for send_batch in self.all:
            # A fast sender flushes its batch itself whenever it is full. Leave that batch alone, or this thread and the
            # sender would compete for the lock.
            fast = send_batch.flushed_since_check >= send_batch.min_per_check
            emptied = fast or self.flush_batch(send_batch)
            moved += send_batch.flushed_since_check
            if send_batch.flushed_since_check >= send_batch.min_per_check:
                send_batch.slow_checks = 0
            elif emptied and send_batch.slow_checks >= send_batch.max_slow_checks:
                self._close(send_batch)
            elif emptied:
                send_batch.slow_checks += 1
                # The batch is empty but stays open. Keep the timer's interval short: a message may be appended at any
                # time, and only the timer would flush it.
                waits = True
            send_batch.flushed_since_check = 0
        self._interval = _CHECK_INTERVAL if moved or waits else min(2 * self._interval, _MAX_CHECK_INTERVAL)
        if batches := self.all:
            self._alarm.set(clock.now() + max(self._interval, min(send_batch.interval for send_batch in batches)))

    def _close(self, send_batch: PeerBatch) -> bool:
        """Flush a batch and close it. If a full send queue leaves messages in the batch, keep it open and
        return False.
        """
        if self.flush_batch(send_batch):
            send_batch.capacity = 0
            # Flush again: another thread may have appended a message after the first flush, just before we closed the
            # batch.
            return self.flush_batch(send_batch)
        return False

    def _add(self, send_batch: PeerBatch) -> None:
        if isinstance(send_batch, GroupBatch):
            self.groups[send_batch.group] = send_batch
        else:
            self.open[send_batch.peer] = send_batch

    def _remove(self, send_batch: PeerBatch) -> None:
        send_batch.capacity = 0
        if isinstance(send_batch, GroupBatch):
            self.groups.pop(send_batch.group, None)
        else:
            self.open.pop(send_batch.peer, None)
            self._driver.flooded = None

    def close_all(self) -> None:
        """Close all batches because the node stops. Messages that the peers have not accepted are dropped."""
        for send_batch in self.all:
            if not self.flush_batch(send_batch):
                send_batch.drop_unsent(self._driver)
            self._remove(send_batch)
            send_batch.flush(self._driver)
