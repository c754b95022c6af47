"""The tuples (key-value pairs) of one gossip service.

Conflicts are resolved by last-writer-wins (LWW). If two services change a key at the same time, the change with the
greater stamp wins: the higher version or, if the versions are equal, the greater identity of the publisher. So tables
that have received the same messages are equal. A restarted publisher does not know its earlier versions, so versions
start at the time of day in milliseconds.

A deleted tuple leaves a tombstone for some time, so that a late message cannot restore the tuple. Services compare
their tables by checksums. The checksums leave out tombstones, because a service that never had a tuple need not learn
of its deletion.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from hashlib import blake2b
from typing import Final

from zyre.config import GossipConfig
from zyre.core.gossip.effects import Delivery, DeliveryReason
from zyre.core.gossip.publisher_heartbeats import Publishers
from zyre.core.timers import NEVER, Deadlines
from zyre.wire.discovery.gossip import BUCKETS, Beat, Entry, Stamp, State, Tuple

__all__ = ["Record", "TupleTable", "bucket_of"]

_GONE: Final[dict[int, DeliveryReason]] = {State.WITHDRAWN: "withdrawn", State.LAPSED: "lapsed"}


@dataclass(slots=True)
class Record:
    """A tuple (a key-value pair), or the tombstone that a deleted tuple leaves for some time.

    A tuple with a ``lease`` expires after that many seconds without a heartbeat of its publisher. Otherwise it expires
    at the time ``until``, which may be infinity. A tombstone is dropped at ``until``.
    """

    key: str
    value: str
    stamp: Stamp
    state: int
    lease: float
    until: float
    adopted: bool
    published_at: float = -NEVER
    """Time at which the local application published the tuple."""

    @property
    def is_live(self) -> bool:
        """Whether the tuple is visible to the application."""
        return self.state == State.LIVE


def bucket_of(key: str) -> int:
    """Return the bucket of a key. The table is divided into buckets, each of which has its own checksum."""
    return zlib.crc32(key.encode()) % BUCKETS


def _sum_of(key: str, stamp: Stamp) -> int:
    digest = blake2b(stamp.version.to_bytes(8, "big") + stamp.owner + key.encode(), digest_size=8)
    return int.from_bytes(digest.digest(), "big")


class TupleTable:
    """All tuples (key-value pairs) of a gossip service, by key. ``own`` is the identity with which this service
    publishes; ``events`` are the pending events for the application. ``epoch`` is the time of day that corresponds to a
    ``now`` of 0."""

    def __init__(self, own: bytes, config: GossipConfig, epoch: float = 0.0) -> None:
        self.events: list[Delivery] = []
        self.refused = 0
        self.leases = Publishers(config.tuples)
        self._own = own
        self._config = config
        self._epoch = epoch
        self._records: dict[str, Record] = {}
        self._tombstones: dict[str, None] = {}
        """The keys of all tombstones (records of deleted or expired tuples), oldest first."""
        self._of_owner: dict[bytes, set[str]] = {}
        self._sums = [0] * BUCKETS
        self._root = 0
        self._deadlines: Deadlines[str] = Deadlines()
        self._watched: dict[str, float] = {}
        """The time of the earliest running timer for each key. When a record changes, a new timer is started only if
        the record ends before that time."""

    # -- reading the table -----------------------------------------------------------------------------------------

    def get(self, key: str) -> Record | None:
        """Return the record of a key, or None. The record may be the tombstone of a deleted tuple."""
        return self._records.get(key)

    def live(self) -> Iterator[Record]:
        """The tuples that are visible to the application."""
        return (record for record in self._records.values() if record.is_live)

    def __len__(self) -> int:
        return len(self._records) - len(self._tombstones)

    @property
    def remembered(self) -> int:
        """Number of deleted tuples that are still remembered, so that late messages cannot restore them."""
        return len(self._tombstones)

    @property
    def root(self) -> int:
        """The checksum of the whole table."""
        return self._root

    @property
    def sums(self) -> tuple[int, ...]:
        """The checksum of each bucket of the table."""
        return tuple(self._sums)

    def entries(self, buckets: Iterable[int], now: float) -> dict[str, Entry]:
        """Return the versions of all tuples and tombstones in the given buckets."""
        wanted = frozenset(buckets)
        return {
            key: Entry(key, record.stamp, not (record.is_live and now < self._ends_at(record)))
            for key, record in self._records.items()
            if bucket_of(key) in wanted
        }

    def in_order(self, keys: Iterable[str]) -> list[Record]:
        """The records with these keys, including those of deleted tuples. The oldest change comes first."""
        wanted = set(keys)
        if len(wanted) == 1:
            return [self._records[key] for key in wanted if key in self._records]
        return [record for key, record in self._records.items() if key in wanted]

    def owners(self) -> set[bytes]:
        """Publishers with records in this table."""
        return set(self._of_owner)

    def has_leases_of(self, owner: bytes) -> bool:
        """Whether this publisher must send heartbeats, because a tuple would expire without them."""
        return any(self._records[key].is_live and self._records[key].lease for key in self._of_owner.get(owner, ()))

    def to_send(self, record: Record, now: float) -> Tuple:
        if record.is_live and record.lease and record.stamp.owner == self._own:
            left = record.lease
        else:
            ends = self._ends_at(record)
            left = 0.0 if ends == NEVER else max(0.001, ends - now)
        return Tuple(record.key, record.value, record.stamp, record.state, record.lease, left, record.adopted)

    def _ends_at(self, record: Record) -> float:
        """Time at which a tuple expires, or at which a deleted tuple is forgotten."""
        if not record.is_live or not record.lease or record.stamp.owner == self._own:
            return record.until
        return min(record.until, self.leases.last_seen(record.stamp.owner) + record.lease)

    # -- changing the table ------------------------------------------------------------------------------------------

    def publish(
        self, key: str, value: str, now: float, *, lease: float, ttl: float = 0.0, adopted: bool = False
    ) -> Record | None:
        """Publish a tuple with a higher version than all earlier ones for its key. Returns None if the table is full or
        the value too large.

        With a ``lease``, the tuple expires after that many seconds without a heartbeat of this service. With ``ttl``,
        it expires after that many seconds. Otherwise it never expires.
        """
        if not self._has_capacity_for(key, value):
            return None
        until = now + ttl if ttl else NEVER
        stamp, published_at = self._next_stamp(key, now, adopted), -NEVER if adopted else now
        record = Record(key, value, stamp, State.LIVE, lease, until, adopted, published_at)
        self._store(record, now)
        return record

    def withdraw(self, key: str, now: float, *, released: bool = False) -> Record | None:
        """Delete a tuple of any publisher, and return its tombstone. Returns None if the tuple does not exist. If
        ``released`` is true, other services may adopt the tuple again from a CZMQ node that still has it."""
        known = self._records.get(key)
        if known is None or not known.is_live:
            return None
        stays = self._config.remember
        if not known.lease:
            # A tuple without a lease stays alive at services that are disconnected now. Keep the tombstone until the
            # tuple has expired there, too, or they would bring it back.
            stays = min(max(stays, known.until - now), self._config.remember_lasting)
        stamp = self._next_stamp(key, now, released)
        record = Record(key, known.value, stamp, State.WITHDRAWN, known.lease, now + stays, released)
        self._store(record, now)
        return record

    def take(self, item: Tuple, now: float) -> Record | None:
        """Apply a tuple from another service. Returns None if the tuple is not newer than the known version, or if the
        table is full."""
        known = self._records.get(item.key)
        if (known is not None and known.stamp >= item.stamp) or item.stamp.owner == self._own:
            return None
        if item.state == State.LIVE and not self._has_capacity_for(item.key, item.value):
            return None
        record = Record(item.key, item.value, item.stamp, item.state, item.lease, NEVER, item.adopted)
        if item.state != State.LIVE:
            record.until = now + min(item.left or NEVER, self._config.remember_lasting)
        elif item.lease:
            self.leases.note(item.stamp.owner, min(now, now - item.lease + item.left))
        elif item.left:
            record.until = now + item.left
        self._store(record, now)
        return record

    def on_heartbeat(self, beat: Beat, now: float) -> bool:
        """Apply a heartbeat of a publisher. Tuples of this publisher that had expired for lack of heartbeats are
        restored. Returns False if the heartbeat was already known."""
        if beat.owner == self._own or not self.leases.take(beat, now):
            return False
        for key in self._of_owner.get(beat.owner, ()):
            record = self._records[key]
            if record.state == State.LAPSED and record.lease and now < self.leases.last_seen(beat.owner) + record.lease:
                self._revive(record)
        return True

    def _has_capacity_for(self, key: str, value: str) -> bool:
        known = self._records.get(key)
        grows = known is None or not known.is_live
        if (grows and len(self) >= self._config.tuples) or len(value.encode()) > self._config.value:
            self.refused += 1
            return False
        return True

    def _next_stamp(self, key: str, now: float, is_from_czmq: bool) -> Stamp:
        known = self._records.get(key)
        version = 1 if known is None else known.stamp.version + 1
        # Versions are normally at least the current time in milliseconds. But a tuple from a CZMQ node may be very old,
        # or may have been deleted long ago, and with such a version it would overwrite newer changes. So it only gets
        # the next version number.
        return Stamp(version if is_from_czmq else max(version, int((self._epoch + now) * 1000)), self._own)

    def _store(self, record: Record, now: float) -> None:
        known = self._records.pop(record.key, None)
        shown = known.value if known is not None and known.is_live else None
        if known is not None:
            self._remove(known)
        self._add(record)
        if record.is_live and not now < self._ends_at(record):
            self._lapse(record, now)
        if record.is_live and record.value != shown:
            self.events.append(Delivery(record.key, record.value))
        elif not record.is_live and shown is not None:
            self.events.append(Delivery(record.key, None, _GONE[record.state]))

    def _add(self, record: Record) -> None:
        self._records[record.key] = record
        self._of_owner.setdefault(record.stamp.owner, set()).add(record.key)
        if record.is_live:
            self._toggle_in_checksums(record)
        else:
            self._add_tombstone(record.key)
        self._watch(record)

    def _add_tombstone(self, key: str) -> None:
        self._tombstones[key] = None
        if len(self._tombstones) > self._config.remembered:
            self._forget(self._records[next(iter(self._tombstones))])

    def _remove(self, record: Record) -> None:
        if record.is_live:
            self._toggle_in_checksums(record)
        else:
            del self._tombstones[record.key]
        keys = self._of_owner[record.stamp.owner]
        keys.discard(record.key)
        if not keys:
            del self._of_owner[record.stamp.owner]

    def _forget(self, record: Record) -> None:
        del self._records[record.key]
        self._remove(record)

    def _toggle_in_checksums(self, record: Record) -> None:
        """Add a tuple to the checksums, or remove it from them. The checksums use XOR, so both are the same
        operation."""
        part = _sum_of(record.key, record.stamp)
        self._sums[bucket_of(record.key)] ^= part
        self._root ^= part

    def _revive(self, record: Record) -> None:
        record.state, record.until = State.LIVE, NEVER
        del self._tombstones[record.key]
        self._toggle_in_checksums(record)
        self._watch(record)
        self.events.append(Delivery(record.key, record.value))

    # -- expiry of tuples ----------------------------------------------------------------------------------------

    @property
    def next_at(self) -> float:
        """Time at which ``pass_time`` must be called."""
        return self._deadlines.next_at

    def pass_time(self, now: float) -> None:
        """Expire the tuples that are due, and drop old tombstones."""
        for key in self._deadlines.due(now):
            self._watched.pop(key, None)
            record = self._records.get(key)
            if record is None:
                continue
            if now < self._ends_at(record):
                self._watch(record)
            elif record.is_live:
                self._lapse(record, now)
                self.events.append(Delivery(key, None, "lapsed"))
            else:
                self._forget(record)

    def _lapse(self, record: Record, now: float) -> None:
        record.state, record.until = State.LAPSED, now + self._config.remember
        self._toggle_in_checksums(record)
        self._add_tombstone(record.key)
        self._watch(record)

    def _watch(self, record: Record) -> None:
        ends = self._ends_at(record)
        if ends < self._watched.get(record.key, NEVER):
            self._watched[record.key] = ends
            self._deadlines.add(ends, record.key)
