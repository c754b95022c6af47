"""The sender's state for the lossless and reliable messages to one process of a peer.

    base ........ cursor ........ | lost | waiting ...
     sent         to send again          never sent
    `-------- numbered ---------'

An entry gets its number when it is first sent. So if waiting entries must be given up, no number is skipped: one notice
takes their place, and the receiver gets it like any other entry.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Mapping
from itertools import chain
from typing import Final, NamedTuple

from zyre.core.lossless.buffer import Buffer
from zyre.core.lossless.entry import Entry, groups_in_notice, notice_entry, reliable_entry
from zyre.core.newest.wire import is_skippable
from zyre.core.peers.counters import Ledger
from zyre.core.timers import NEVER
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.wire.bundle import Content
from zyre.wire.lossless import ANY_GROUP, RELIABLE, Hold

__all__ = ["Collected", "Outcomes", "OutgoingStream"]

#: Maximum number of groups that a notice of losses lists. Further ones are summed up.
_MAX_LISTED_GROUPS: Final = 20_000


class Outcomes(NamedTuple):
    """Where the streams of a node record what became of their messages: in its statistics, and for each receipt."""

    ledger: Ledger
    settled: list[tuple[int, Fate | None]]


class Collected:
    """Reliable messages to one group that follow each other quickly, and will form one entry."""

    __slots__ = ("contents", "flags", "group", "size", "tickets")

    def __init__(self, group: str, flags: int) -> None:
        self.group, self.flags, self.size = group, flags, 0
        self.contents: list[Content] = []
        self.tickets: list[int] = []


class OutgoingStream:
    """The entries that a peer has not acknowledged. ``incarnation`` and ``key`` identify the peer's process."""

    __slots__ = (
        "_buffer", "_fates", "_intact_from", "_outcomes", "absent_since", "attempt", "base", "burst_length",
        "collected", "cursor", "has_large", "has_waiters", "hold", "hold_until", "id", "incarnation", "is_buffering",
        "is_current", "is_open", "is_stalled", "key", "lost", "moved_at", "numbered", "offered", "peer", "posted_at",
        "probe_at", "probe_wait", "progress", "receipts", "size", "unprompted", "waiting", "waiting_size",
    )  # fmt: skip

    def __init__(self, peer: PeerId, id: int, incarnation: int, buffer: Buffer, outcomes: Outcomes) -> None:
        self.peer, self.id, self.incarnation, self.key = peer, id, incarnation, ""
        self._buffer, self._outcomes = buffer, outcomes
        self.numbered: deque[Entry] = deque()
        self.base = self.cursor = 0
        """The number of the first entry in ``numbered``, and the index of the next one to send."""
        self.attempt = 0
        """Counts how often the sender has gone back, modulo 256, so that it does so only once for each loss."""
        self.lost: Counter[str] = Counter()
        self.waiting: deque[Entry] = deque()
        self.collected: Collected | None = None
        self.size = self.waiting_size = 0
        """The bytes of the numbered entries, and of the waiting ones."""
        self.unprompted = 0
        """The bytes that were sent since the peer was last asked for an acknowledgement."""
        self.is_current = True
        """Whether all entries have been sent, so that a new one need not queue."""
        self.is_open = True
        """False after the peer's return, until it has told its position."""
        self.has_large = False
        """Whether an entry may still be leaving in pieces."""
        self.has_waiters = False
        self.hold: Hold | None = None
        self.hold_until = 0.0
        self.is_stalled = False
        """Whether the peer has acknowledged nothing for so long that lossless messages no longer wait for it."""
        self.is_buffering = False
        """Whether the waiting entries count towards the buffer, and may be given up."""
        self.absent_since: float | None = None
        """While this is set, the numbered entries count towards the buffer, too."""
        self._intact_from = 0
        """While the peer is absent: the index from which the numbered entries are in the buffer."""
        self.progress: object = None
        self.moved_at = NEVER
        """What the peer had acknowledged at the last check, and since when. The time is NEVER while it owes nothing."""
        self.probe_at = self.probe_wait = 0.0
        self.posted_at, self.burst_length = 0.0, 0
        self.receipts = 0
        """Number of reliable messages with a receipt that has no outcome yet."""
        self.offered = 0
        self._fates: Counter[Fate] = Counter()

    def __len__(self) -> int:
        return len(self.numbered) + len(self.waiting) + bool(self.lost) + (self.collected is not None)

    def has_whispers(self, *, only_reliable: bool) -> bool:
        """Whether a whisper of the program is among the entries."""
        if self.collected is not None and not self.collected.group and is_skippable(self.collected.contents[0]):
            return True
        entries = (one for one in chain(self.numbered, self.waiting) if one.kind == RELIABLE or not only_reliable)
        return any(entry.is_whisper for entry in entries)

    def has_shouts(self) -> bool:
        if self.collected is not None and self.collected.group:
            return True
        return any(entry.group and entry.messages for entry in chain(self.numbered, self.waiting))

    @property
    def beyond(self) -> int:
        """A position that the peer cannot have reached."""
        return self.base + len(self.numbered) + 1

    def tail(self) -> dict[str, int]:
        """For each group with unacknowledged messages or losses: the position after the last of them."""
        tail: dict[str, int] = {}
        for position, entry in enumerate(self.numbered, self.base + 1):
            tail |= dict.fromkeys(entry.losses if entry.messages else groups_in_notice(entry), position)
        return tail | dict.fromkeys(chain(self.lost, *(entry.losses for entry in self.waiting)), self.beyond)

    # -- outcomes --------------------------------------------------------------------------------------------------

    def count(self, messages: int) -> None:
        """Count messages that the node has accepted."""
        self.offered += messages
        self._outcomes.ledger.keep(messages)

    def _settle(self, entry: Entry, fate: Fate) -> None:
        self._fates[fate] += entry.messages
        self._outcomes.ledger.settle(entry.messages, fate)
        self._tell_receipts(entry, fate)

    def _tell_receipts(self, entry: Entry, fate: Fate) -> None:
        if entry.tickets:
            self._outcomes.settled.extend((ticket, fate) for ticket in entry.tickets if ticket)
            self.receipts -= len(entry.tickets)
            entry.tickets = ()

    def fates(self) -> Fates:
        ended = {fate.value: count for fate, count in self._fates.items()}
        return Fates(offered=self.offered, in_flight=self.offered - self._fates.total(), **ended)

    # -- entries that wait -----------------------------------------------------------------------------------------

    def enqueue(self, entry: Entry) -> None:
        """Add an entry that cannot be sent yet. If the stream is buffering, the caller must trim the buffer."""
        self.waiting.append(entry)
        self.waiting_size += entry.size
        self.is_current = False
        if self.is_buffering:
            self._buffer.hold(self, entry)

    def seal(self) -> None:
        """Turn the collected reliable messages into an entry."""
        if (collected := self.collected) is not None:
            self.collected = None
            self.enqueue(reliable_entry(collected.group, collected.contents, collected.tickets, collected.flags))

    def start_buffering(self) -> None:
        if not self.is_buffering:
            self.is_buffering = True
            for entry in self.waiting:
                self._buffer.hold(self, entry)

    def add_losses(self, losses: Mapping[str, int]) -> None:
        """Note that messages were given up. They were older than all waiting ones."""
        for group, count in losses.items():
            self.lost[group if group in self.lost or len(self.lost) < _MAX_LISTED_GROUPS else ANY_GROUP] += count
            self.is_current = False

    def _take_waiting(self) -> Entry:
        entry = self.waiting.popleft()
        self.waiting_size -= entry.size
        if self.is_buffering:
            self._buffer.release(entry)
        return entry

    def number_next(self) -> bool:
        """Give the next number to the notice of losses, or else to the first waiting entry. Returns False if there is
        neither."""
        if self.lost:
            entry = notice_entry(self.lost)
            self.lost = Counter()
        elif self.waiting:
            entry = self._take_waiting()
        else:
            return False
        self.numbered.append(entry)
        self.size += entry.size
        return True

    def catch_up(self) -> None:
        """Note that all entries have been sent."""
        self.is_current = self.collected is None
        if self.is_buffering:
            self.is_buffering = False
            self._buffer.forget(self)

    # -- entries with a number -------------------------------------------------------------------------------------

    def acknowledge(self, position: int) -> None:
        """Remove the entries below ``position``, which the peer has received."""
        count, plain = position - self.base, 0
        for _ in range(count):
            entry = self.numbered.popleft()
            self.size -= entry.size
            if entry.tickets:
                self._settle(entry, Fate.DELIVERED)
            else:
                plain += entry.messages
        self._fates[Fate.DELIVERED] += plain
        self._outcomes.ledger.settle(plain, Fate.DELIVERED)
        self._outcomes.ledger.delivered_without_receipt += plain
        self.base, self.cursor = position, max(0, self.cursor - count)

    def rewind(self) -> None:
        """Send all numbered entries again."""
        self.cursor, self.attempt, self.is_current = 0, (self.attempt + 1) % 256, False

    def renumber(self, id: int) -> None:
        """Begin a new stream with the present entries, because the peer does not know the former one."""
        self.id, self.base = id, 0
        self.rewind()

    def give_up(self, index: int, fate: Fate) -> None:
        """Replace a numbered entry by a notice of its loss. The peer gets it only if the entry has not arrived."""
        entry = self.numbered[index]
        if entry.messages:
            self.numbered[index] = notice_entry(entry.losses)
            self.size -= entry.size
            self._settle(entry, fate)

    # -- an absent peer --------------------------------------------------------------------------------------------

    def on_exit(self, now: float) -> None:
        self.seal()
        self.absent_since, self._intact_from = now, 0
        self.is_open = self.is_current = self.is_stalled = False
        self.hold, self.moved_at = None, NEVER
        self._hold_numbered()
        self.start_buffering()

    def on_return(self) -> None:
        self._release_numbered()
        self.absent_since = None

    def _buffered_numbered(self) -> list[Entry]:
        if self.absent_since is None or self._intact_from == len(self.numbered):
            return []
        return [entry for entry in self.numbered if entry.messages]

    def _hold_numbered(self) -> None:
        for entry in self._buffered_numbered():
            self._buffer.hold(self, entry)

    def _release_numbered(self) -> None:
        for entry in self._buffered_numbered():
            self._buffer.release(entry)

    @property
    def oldest(self) -> Entry | None:
        if self.absent_since is not None and self._intact_from < len(self.numbered):
            if (entry := next((entry for entry in self.numbered if entry.messages), None)) is not None:
                return entry
            self._intact_from = len(self.numbered)
        return self.waiting[0] if self.is_buffering and self.waiting else None

    def drop_oldest(self) -> None:
        if self._buffered_numbered():
            self._release_numbered()
            for index in range(len(self.numbered)):
                self.give_up(index, Fate.UNKNOWN)
            self._intact_from = len(self.numbered)
        else:
            entry = self._take_waiting()
            self.add_losses(entry.losses)
            self._settle(entry, Fate.LOST)

    def drop_all(self) -> None:
        """Give up all entries of an absent peer."""
        while self.oldest is not None:
            self.drop_oldest()

    def expire_receipts(self) -> None:
        """Complete the receipts for a peer that has been absent for too long. Whispers are given up, so that none
        arrives after its sender was told that it has expired. Shouts stay, like lossless ones."""
        self._release_numbered()
        for index, entry in enumerate(list(self.numbered)):
            if entry.tickets and not entry.group:
                self.give_up(index, Fate.EXPIRED)
            self._tell_receipts(entry, Fate.UNKNOWN)
        self._hold_numbered()
        for entry in [self._take_waiting() for _ in range(len(self.waiting))]:
            if entry.tickets and not entry.group:
                self._settle(entry, Fate.EXPIRED)
            else:
                self._tell_receipts(entry, Fate.UNKNOWN)
                self.enqueue(entry)

    def end(self, fate: Fate, successor: OutgoingStream | None = None) -> None:
        """Remove all entries. Those with receipts that were never sent go to ``successor``, if there is one."""
        self.seal()
        self._release_numbered()
        for entry in self.numbered:
            self._settle(entry, fate)
        self.numbered.clear()
        while self.waiting:
            entry = self._take_waiting()
            if successor is not None and entry.tickets:
                successor.offered += entry.messages
                successor.receipts += len(entry.tickets)
                successor.enqueue(entry)
            else:
                self._settle(entry, fate)
        self._buffer.forget(self)
