"""One node's replica of a shared state: a last-writer-wins map (an LWW CRDT) with a version vector, a close relative of
the vector clock. Replicas are reconciled much as in Scuttlebutt (see ALGORITHM.md in github.com/quickwit-oss/chitchat),
except that every node may write every key, and that versions are timestamps.

Every write has a timestamp and a *writer id*, which identifies one run of a node. Of several writes to a key, the
latest wins. As with a hybrid logical clock, a node gives each write a time that is later than all times in its replica.
So a write always replaces the value that its node has seen, even if clocks differ.

The version vector holds, for each writer, the time up to which the replica has all of its writes. To catch up, a node
sends its vector to a peer, which replies with only the later writes. If a key has changed a thousand times, only the
last value is sent.

The vector also reveals deletions. If a peer has an item that we lack, although our vector covers the item's time, then
the item was deleted here. So tombstones need not be kept forever. We keep a limited number of recent ones, because
sending a tombstone is faster than comparing all items. Memory use thus depends on the content, not on its history.
"""

from __future__ import annotations

import struct
from collections import ChainMap, OrderedDict
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import reduce
from hashlib import blake2b
from itertools import repeat
from operator import xor
from typing import Any, Final, NamedTuple

from zyre.state.causal_context import CausalContexts
from zyre.state.conflicts import Conflicts, Loser
from zyre.state.lost_updates import OwnUpdates
from zyre.state.wire import Changes, ContextFrame, Flag, Item, Slot, Writer, new_item

__all__ = ["COUNTER", "MAP", "Replica", "Slot", "Update", "beats", "timestamp"]

COUNTER: Final = "+"
"""First character in the names of sections that are counters. (Sections divide the keys of a state.) Such a section has
one item for each node: the sum of the node's increments."""
MAP: Final = "="
"""First character in the names of sections that are maps."""
#: A replica keeps up to this many tombstones (records of deleted keys). If it has more items than this, it may keep one
#: tombstone for each item. If a tombstone is dropped before a concurrent write of its key arrives, the write may win
#: even if it was earlier.
_MIN_TOMBSTONE_LIMIT: Final = 1000
#: Maximum number of writer ids in the version vector that have no item left in the state. Each takes about 200 bytes of
#: memory, and 16 bytes in a message. A member that was offline while more writers than this became obsolete can bring
#: deleted keys back.
_MAX_OBSOLETE_WRITERS: Final = 10_000
#: A write can race with a deletion of its key only while the deletion is in flight, which we assume takes at most this
#: many microseconds. Later messages don't trigger a comparison of the replicas; see ``may_differ_after``. Without this
#: bound, every default value would trigger one, because defaults have very old timestamps.
_MAX_IN_FLIGHT_MICROSECONDS: Final = 5_000_000
#: Ordinary writes have at least this timestamp. Lower ones belong to default values for new keys; see
#: ``write_default``.
_MIN_WRITE_TIME: Final = 1_000_000
#: The upper half of a default's writer id is its *origin*. It tells in which second the first default was written, of
#: which this one may be an update. Earlier seconds have higher numbers.
_ORIGIN_SHIFT: Final = 32
#: Keys of ``Replica._defaults`` that are no origins.
_FOR_NEW_KEYS, _FOR_DELETED_KEYS = -1, -2
#: New items are hashed into the replica's digest only when the digest is needed, or when this many are waiting. The
#: limit keeps the pause short: hashing this many items takes half a millisecond.
_MAX_UNHASHED_ITEMS: Final = 1000
_TIMES: Final = struct.Struct(">QQ")
_COUNT: Final = struct.Struct(">Q")


class Update(NamedTuple):
    """One changed item. ``lost`` is the value that this node had written, if a simultaneous write of another node has
    replaced it."""

    slot: Slot
    item: Item
    lost: bytes | None = None


class Replica:
    """One node's replica of a shared state. ``name`` is the name of the node, and ``writer_id`` identifies the writes
    of its current run."""

    def __init__(self, writer_id: int, name: str) -> None:
        self.writer_id = writer_id
        self.sections: dict[str, dict[str, Item]] = {}
        # An OrderedDict, because a plain dict gets slower and slower at finding its first key when keys are removed
        # from the front.
        self.tombstones: OrderedDict[Slot, Item] = OrderedDict()
        self.version_vector: dict[int, int] = {}
        """For each writer id, the time up to which this replica has all writes of that writer."""
        self.names: dict[int, str] = {writer_id: name}
        self.size = 0
        """Number of items."""
        self.latest = 0
        """Time of the latest write."""
        self.updates: list[Update] = []
        """The changes that have not been delivered to the program and the store yet. ``Content`` empties this list."""
        self.records_updates = True
        """Whether changes are added to ``updates``. ``Content`` turns this off while they have no reader."""
        self.former_writer_ids: set[int] = set()
        """The writer ids of this node's earlier runs, according to its store."""
        self.unreported_losses: dict[Slot, bytes] = {}
        """Values from this node's earlier runs that have lost a conflict, until a reader is notified. We keep them
        because the conflict is often found right after the start, before the program watches for changes."""
        self.contexts = CausalContexts()
        self.conflicts = Conflicts()
        self.own_updates = OwnUpdates()
        self.superseded: list[tuple[Slot, Item]] = []
        """The items that the last merge has discarded without a conflict, because another writer had seen and
        overwritten them."""
        self.updated_writers: set[int] = set()
        """The writer ids for which the version vector has advanced since ``Content`` last processed the updates."""
        self.bytes = 0
        """Size of all keys and values."""
        self.time_sums: dict[str, int] = {}
        """For each section, the sum of its items' timestamps. Guests use it as the section's version, because each
        write changes it."""
        self._digest = 0
        self._unhashed: dict[Slot, Item] = {}
        """The items that ``_digest`` does not include yet. Only messages need the digest, so a value that is replaced
        before the next message is never hashed."""
        self._forgotten = 0
        """Time of the latest tombstone that was discarded."""
        self._has_yielded = False
        """Whether the last merge has discarded a tombstone in favour of a default value; see ``_yields``."""
        self._forget_above = 0
        """We search for obsolete writers again only when the version vector has more entries than this, because the
        search reads all items."""
        self._defaults: dict[int, int] = {}
        """The writer ids for this node's default values: the one for new keys, the one for deleted keys, and one for
        each origin of the defaults that this node has updated."""

    @property
    def digest(self) -> int:
        """A hash of the content, which is equal for equal replicas, and 0 if nothing was ever written. The caller must
        hold the lock of the state machine."""
        if self._unhashed:
            self._update_digest()
        return (self._digest or 1) if self.version_vector else 0

    def _update_digest(self) -> None:
        self._digest ^= reduce(xor, _digests_of(self._unhashed.items()))
        self._unhashed.clear()

    def get(self, slot: Slot) -> Item | None:
        """Return the item of a key, or None if the key does not exist."""
        section = self.sections.get(slot[0])
        return None if section is None else section.get(slot[1])

    def last_write(self, slot: Slot) -> Item | None:
        """Like ``get``, but return the tombstone if the key was deleted."""
        return self.get(slot) or self.tombstones.get(slot)

    def items(self) -> Iterator[tuple[Slot, Item]]:
        """Iterate over all items that exist."""
        for name, section in self.sections.items():
            for key, item in section.items():
                yield (name, key), item

    def take_unreported_losses(self, section: str) -> list[Update]:
        """Return the conflicts in one section that this node has lost, and that no reader has been told of yet. Each
        update has the key's current item and the lost value. Each conflict is returned only once."""
        slots = [slot for slot in self.unreported_losses if slot[0] == section]
        return [
            Update(slot, self.last_write(slot) or Item(0, 0, None), self.unreported_losses.pop(slot)) for slot in slots
        ]

    # -- writing -----------------------------------------------------------------------------------------------------

    def write(self, values: Mapping[Slot, bytes | None], now: int) -> None:
        """Write several keys at once; the value None deletes a key."""
        self.latest = self.version_vector[self.writer_id] = time = now if now > self.latest else self.latest + 1
        self.updated_writers.add(self.writer_id)
        for slot, value in values.items():
            before = self._put(slot, new_item((time, self.writer_id, value)))
            if before is not None and before.writer_id != self.writer_id:
                self.contexts.note_replaced(slot, before)
                self.unreported_losses.pop(slot, None)

    def is_unwritten(self, slot: Slot) -> bool:
        """Whether this replica knows of no write to a key, apart from default values and their updates."""
        item = self.last_write(slot)
        return item is None or item.time + 1 < _MIN_WRITE_TIME

    def write_default(self, slot: Slot, value: bytes | None, now: int) -> int:
        """Give a key a default value, which loses against every ordinary write to the key, even one that arrives later.
        Returns the writer id of the new item. The key must be missing, or ``is_unwritten``.

        To lose, the item gets the earliest possible timestamp. But the timestamps of one writer must increase, so
        defaults cannot use this node's usual writer id, and get separate ones. An update of a default keeps its origin,
        so it beats that default, and still loses against an older one.
        """
        before, origin = self.last_write(slot), ~(now // 1_000_000) & 0xFFFFFFFF
        # If the writer id has written beyond the time ``limit``, we need a new one.
        if before is None:
            purpose, limit = _FOR_NEW_KEYS, _MIN_WRITE_TIME - 2
        elif self.is_unwritten(slot):
            origin = before.writer_id >> _ORIGIN_SHIFT
            purpose, limit = origin, _MIN_WRITE_TIME - 2
            if before.writer_id == self._defaults.get(_FOR_NEW_KEYS):
                purpose = _FOR_NEW_KEYS
        else:
            purpose, limit = _FOR_DELETED_KEYS, before.time
        writer_id = self._defaults.get(purpose)
        if writer_id is None or self.version_vector.get(writer_id, 0) > limit:
            chance = blake2b(f"{self.writer_id} {purpose} {writer_id}".encode(), digest_size=4).digest()
            writer_id = self._defaults[purpose] = origin << _ORIGIN_SHIFT | int.from_bytes(chance)
            self.names[writer_id] = self.names[self.writer_id]
        if before is not None and before.writer_id != writer_id:
            self.contexts.note_replaced(slot, before)
        time = 1 + max(self.version_vector.get(writer_id, 0), 0 if before is None else before.time)
        self.version_vector[writer_id] = time
        self.updated_writers.add(writer_id)
        self._put(slot, Item(time, writer_id, value))
        self.latest = max(self.latest, time)
        # Peers detect lost messages by gaps in the writes of our usual writer id, which default values don't use. So
        # add an empty write under that id: a peer that misses the default then notices a gap.
        self.write({}, now)
        return writer_id

    def _put(self, slot: Slot, item: Item, lost: bytes | None = None) -> Item | None:
        """Store an item or a deletion, and return the one that it replaces."""
        # Other threads read without the lock, so a key that gets a new value must never be missing.
        if item.value is not None and (before := self.get(slot)) is not None:
            self._uncount(slot, before)
        else:
            before = self._remove(slot) or self.tombstones.pop(slot, None)
        if item.value is None:
            # Tombstones are kept in the order of their arrival, and the oldest is discarded first.
            self.tombstones[slot] = item
            if len(self.tombstones) > max(_MIN_TOMBSTONE_LIMIT, self.size):
                oldest, deletion = self.tombstones.popitem(last=False)
                self._forgotten = max(self._forgotten, deletion.time)
                self.contexts.forget(oldest, deletion.time)
        else:
            self._add(slot, item, item.value)
        if self.records_updates:
            self.updates.append(Update(slot, item, lost))
        return before

    def _add(self, slot: Slot, item: Item, value: bytes) -> None:
        name, key = slot
        if name not in self.sections:
            self.sections[name], self.time_sums[name] = {}, 0
        self.sections[name][key] = item
        self.time_sums[name] += item.time
        self.size += 1
        self.bytes += len(key) + len(value)
        self._unhashed[slot] = item
        if len(self._unhashed) > _MAX_UNHASHED_ITEMS:
            self._update_digest()

    def _are_new(self, name: str, items: Mapping[str, Item]) -> bool:
        """Whether the fast path ``_add_all`` is valid and worthwhile for these items: there are no tombstones, and none
        of the keys exists yet."""
        section = self.sections.get(name)
        return not self.tombstones and (section is None or (len(items) > 1 and section.keys().isdisjoint(items)))

    def _add_all(self, name: str, section: dict[str, Item]) -> dict[str, Item]:
        """Add items with keys that do not exist yet, which is faster than a call of ``_add`` for each item. Tombstones
        are not added: they are removed from ``section`` and returned."""
        tombstones = {key: item for key, item in section.items() if item[2] is None}
        for key in tombstones:
            del section[key]
        if section:
            if self.sections.setdefault(name, section) is not section:
                self.sections[name].update(section)
            self.time_sums[name] = self.time_sums.get(name, 0) + sum([item[0] for item in section.values()])
        if self.records_updates:
            # Calling ``tuple.__new__`` directly creates the updates without running Python code for each one.
            make: Any = tuple.__new__
            slots = zip(repeat(name), section)
            self.updates += map(make, repeat(Update), zip(slots, section.values(), repeat(None)))
        self.size += len(section)
        self.bytes += sum(map(len, section)) + sum([len(item[2] or b"") for item in section.values()])
        self._digest ^= reduce(xor, _digests_of(_with_slots(name, section)), 0)
        return tombstones

    def _remove(self, slot: Slot) -> Item | None:
        section = self.sections.get(slot[0])
        item = None if section is None else section.pop(slot[1], None)
        if section is None or item is None:
            return None
        self._uncount(slot, item)
        if not section:
            del self.sections[slot[0]], self.time_sums[slot[0]]
        return item

    def _uncount(self, slot: Slot, item: Item) -> None:
        """Take an item out of the sums and the digest."""
        self.time_sums[slot[0]] -= item.time
        self.size -= 1
        self.bytes -= len(slot[1]) + len(item.value or b"")
        if self._unhashed.pop(slot, None) is None:
            self._digest ^= digest_of(slot, item)

    def reset_future_writes(self, writer_id: int, now: int, max_ahead: int) -> None:
        """Repair writes that were made while the clock was ahead. Items with a timestamp beyond ``now + max_ahead`` are
        written again with the time ``now``. They and all later writes of this node get the new ``writer_id``."""
        limit, reported = now + max_ahead, len(self.updates)
        future = [(slot, item) for slot, item in (*self.items(), *self.tombstones.items()) if item.time > limit]
        self.names[writer_id] = self.names[self.writer_id]
        self.writer_id = writer_id
        self._defaults.clear()
        self.version_vector = {writer: upto for writer, upto in self.version_vector.items() if upto <= limit}
        self.latest = max(self.version_vector.values(), default=0)
        self._forgotten = min(self._forgotten, now)
        # The causal contexts contain the wrong timestamps too, so discard them.
        self.contexts = CausalContexts(untraced=max(now, self.latest + 1))
        self.write({slot: item.value for slot, item in future}, now)
        # The values have not changed, so don't notify the program.
        del self.updates[reported:]

    # -- exchange with other replicas --------------------------------------------------------------------------------

    def changes_since(self, peer_vector: Mapping[int, int], flags: Flag) -> Changes:
        """Return the writes that a replica with the version vector ``peer_vector`` lacks.

        If this node has written, it is listed as the first writer. The receiver learns our writer id in this way, and
        can then report which of our writes it has seen.
        """
        writers = [
            Writer(writer_id, peer_vector.get(writer_id, 0), upto, self.names.get(writer_id, ""))
            for writer_id, upto in self.version_vector.items()
            if upto > peer_vector.get(writer_id, 0) or writer_id == self.writer_id
        ]
        writers.sort(key=lambda writer: writer.writer_id != self.writer_id)
        missing = {writer.writer_id: writer.after for writer in writers}
        sections: dict[str, dict[str, Item]] = {}
        for name, items in self.sections.items():
            found = {key: item for key, item in items.items() if item[0] > missing.get(item[1], item[0])}
            if found:
                sections[name] = found
        for (section, key), item in self.tombstones.items():
            if item.time > missing.get(item.writer_id, item.time):
                sections.setdefault(section, {})[key] = item
        return Changes(self.digest, writers, list(sections.items()), flags)

    def own_changes(self, slots: Iterable[Slot], after: int, defaults: Container[int] = ()) -> Changes:
        """Return the writes that this node has made since the time ``after``. ``slots`` are the keys that it has
        written. Default values are written under separate writer ids, which the caller must list in ``defaults``."""
        sections: dict[str, dict[str, Item]] = {}
        writer_ids = {self.writer_id: after}
        for slot in slots:
            item = self.last_write(slot)
            # The key was deleted together with so many others that its tombstone is already gone. Make a new one for
            # the message.
            if item is None:
                item = Item(self.version_vector[self.writer_id], self.writer_id, None)
                self._forgotten = max(self._forgotten, item.time)
            if item.writer_id == self.writer_id or item.writer_id in defaults:
                sections.setdefault(slot[0], {})[slot[1]] = item
                writer_ids.setdefault(item.writer_id, 0)
        writers = [
            Writer(writer_id, first, self.version_vector[writer_id], self.names[writer_id])
            for writer_id, first in writer_ids.items()
        ]
        return Changes(self.digest, writers, list(sections.items()))

    def merge(
        self,
        changes: Changes,
        contexts: ContextFrame | None = None,
        peer_vector: Mapping[int, int] | None = None,
    ) -> bool:
        """Merge changes from a peer. If they leave a gap because earlier changes are missing, merge nothing and return
        False.

        The other arguments tell whether a replaced value has lost a conflict, or was seen and then overwritten. The
        causal ``contexts`` usually answer that. If they don't, we assume a conflict if the peer's version vector
        ``peer_vector`` does not cover the value, or if a conflict report names it. Changes from a store have
        no contexts. Without a ``peer_vector``, we assume that their writer knew all writes but those of this node.
        """
        self.superseded, self._has_yielded = [], False
        if any(self.version_vector.get(writer.writer_id, 0) < writer.after for writer in changes.writers):
            return False
        if contexts is None:
            contexts = ContextFrame(max((writer.upto for writer in changes.writers), default=0), 0, {})
        if peer_vector is None:
            peer_vector = ChainMap({self.writer_id: 0}, self.version_vector)
        self.contexts.add(contexts)
        known = self.version_vector.get
        for section, items in changes.sections:
            new = {key: item for key, item in items.items() if item[0] > known(item[1], 0)}
            if self._are_new(section, new):
                new = self._add_all(section, new)
            for key, item in new.items():
                self._merge_item((section, key), item, contexts, peer_vector)
        for slot in contexts.of_keys:
            # If a key in the message has neither a value nor a tombstone here, we deleted it long ago and have ignored
            # its item. Discard the causal context that came with it, too.
            if self.last_write(slot) is None:
                self.contexts.forget(slot, 0)
        for writer_id, _, upto, name in changes.writers:
            self.names[writer_id] = name
            self.version_vector[writer_id] = max(upto, self.version_vector.get(writer_id, 0))
            self.latest = max(self.latest, upto)
            self.updated_writers.add(writer_id)
        if len(self.version_vector) > max(_MAX_OBSOLETE_WRITERS, self._forget_above):
            self._forget_writers()
        return True

    def may_differ_after(self, changes: Changes) -> bool:
        """Whether the replicas may have diverged over the ``changes`` that were just merged, and must be compared.

        This happens if a value is older than a deletion of its key, and only some members still have the tombstone.
        Those members reject the value, while the others accept it.
        """
        if self._has_yielded or not self._forgotten:
            return self._has_yielded
        sent = max((writer.upto for writer in changes.writers), default=0)
        if sent > self._forgotten + _MAX_IN_FLIGHT_MICROSECONDS and Flag.ANSWER not in changes.flags:
            return False
        items = (item for _, section in changes.sections for item in section.values())
        return any(item.value is not None and item.time <= self._forgotten for item in items)

    def restore(self, changes: Changes) -> None:
        """Add changes that were read from a file. They must come in their original order."""
        for section, items in changes.sections:
            for key, item in items.items():
                if item.writer_id:
                    self._put((section, key), item)
                else:
                    self._remove((section, key))
        for writer_id, _, upto, name in changes.writers:
            if writer_id:
                self.names[writer_id], self.version_vector[writer_id] = name, upto
                self.latest = max(self.latest, upto)

    def add_stored(self, stored: Replica) -> None:
        """Add the content of this node's store, like the state of a member that was disconnected."""
        is_empty = not self.version_vector
        self.former_writer_ids |= stored.former_writer_ids
        self.conflicts.read(stored.conflicts.report(stored.conflicts))
        for slot, item in () if is_empty else stored.items():
            present = self.last_write(slot) or Item(item.time, 0, None)
            # If we synced with other members before the store was opened, their writes may have replaced this stored
            # value. The merge below would then skip the value as already seen, so check here whether it has lost a
            # conflict.
            is_replaced = (
                item.time <= self.version_vector.get(item.writer_id, 0) and present.writer_id != item.writer_id
            )
            if is_replaced and self.conflicts.may_have_lost(slot, item) and (lost := self._lose(slot, item)):
                self.updates.append(Update(slot, present, lost))
        self.merge(stored.changes_since({}, Flag(0)), peer_vector=stored.version_vector)
        if not is_empty:
            self.drop_deleted(stored.version_vector, stored.digests())

    def _merge_item(self, slot: Slot, item: Item, contexts: ContextFrame, peer_vector: Mapping[int, int]) -> None:
        current = self.last_write(slot)
        if current is None or (current.value is None and self._yields(current, item)):
            self._put(slot, item)
            return
        wins = beats(slot, item, current)
        loser, winner = (current, item) if wins else (item, current)
        lost = None
        # A deletion loses nothing, unless it is this node's ``pop``: another node may have taken the same value.
        if loser.writer_id != winner.writer_id and (loser.value is not None or self.own_updates.has(slot, loser)):
            is_lost = self.contexts.is_lost(slot, loser, winner, contexts.of_keys.get(slot, b""))
            if is_lost is None:
                is_lost = (
                    not wins
                    or loser.time > peer_vector.get(loser.writer_id, 0)
                    or self.conflicts.may_have_lost(slot, loser)
                )
            if is_lost:
                lost = None if loser.value is None else self._lose(slot, loser)
                self.own_updates.note_loss(slot, loser, winner.value)
            elif loser.value is not None:
                self.superseded.append((slot, loser))
        if loser.time <= self.contexts.untraced < winner.time:
            self.contexts.begin_at(slot, loser)
        if wins:
            self._put(slot, item, lost)
        elif lost:
            # Our own write, just loaded from the store, loses against a concurrent write that we had already received.
            # The key keeps its current value, but we add an update so that the program learns of the conflict.
            self.updates.append(Update(slot, current, lost))

    def _yields(self, deletion: Item, item: Item) -> bool:
        """Whether the tombstone ``deletion`` gives way to ``item``, although the tombstone is newer.

        A default value for a deleted key normally gets a timestamp just after the tombstone's. But old tombstones are
        discarded, and a node that has discarded this one gives its default a very old timestamp. So we accept such a
        default if enough keys were deleted for that to be possible.
        """
        is_default = item.value is not None and item.time < _MIN_WRITE_TIME
        if not (is_default and (self._forgotten or len(self.tombstones) >= _MIN_TOMBSTONE_LIMIT)):
            return False
        self._forgotten, self._has_yielded = max(self._forgotten, deletion.time), True
        return True

    def _lose(self, slot: Slot, loser: Item) -> bytes | None:
        """Record that a write has lost a conflict. Return its value if this node had written it, in this run or an
        earlier one."""
        self.conflicts.note(Loser(slot, loser.time, loser.writer_id))
        if loser.writer_id == self.writer_id or self.own_updates.has(slot, loser):
            return loser.value
        if loser.writer_id in self.former_writer_ids and loser.value is not None:
            self.unreported_losses[slot] = loser.value
            return loser.value
        return None

    def _forget_writers(self) -> None:
        """Shrink the version vector by dropping writers that have no item left, beginning with those that wrote longest
        ago."""
        alive = {item.writer_id for _, item in self.items()} | {self.writer_id, *self._defaults.values()}
        obsolete = sorted(
            (time, writer_id) for writer_id, time in self.version_vector.items() if writer_id not in alive
        )
        for _, writer_id in obsolete[: max(0, len(obsolete) - _MAX_OBSOLETE_WRITERS * 9 // 10)]:
            del self.version_vector[writer_id]
            self.names.pop(writer_id, None)
        self._forget_above = len(self.version_vector) + _MAX_OBSOLETE_WRITERS // 10 - 1

    def lacks(self, peer_vector: Mapping[int, int]) -> bool:
        """Whether a peer with the version vector ``peer_vector`` has writes that this replica lacks."""
        return any(time > self.version_vector.get(writer_id, 0) for writer_id, time in peer_vector.items())

    def digests(self) -> list[int]:
        """Return the digests of all items."""
        return list(_digests_of(self.items()))

    def drop_deleted(self, peer_vector: Mapping[int, int], digests: Iterable[int]) -> None:
        """Remove the items that a peer has deleted, given the peer's version vector and the digests of all its items.

        If the vector shows that the peer has received one of our items, but the item's digest is missing, the peer has
        deleted it.
        """
        theirs = set(digests)
        gone = [
            (slot, item)
            for slot, item in self.items()
            if item.time <= peer_vector.get(item.writer_id, 0) and digest_of(slot, item) not in theirs
        ]
        for slot, item in gone:
            self._remove(slot)
            self.contexts.forget(slot, item.time)
            lost = None
            if self.conflicts.may_have_lost(slot, item):
                lost = self._lose(slot, item)
                self.own_updates.note_loss(slot, item, None)
            self.updates.append(Update(slot, Item(item.time, 0, None), lost))


def timestamp(microseconds: int) -> int:
    """Return the timestamp of an ordinary write at a time of the cluster's clock.

    A simulated or unset clock begins at zero, where the timestamps of default values lie. So the first two seconds are
    compressed into the second one, which keeps their order.
    """
    return max(microseconds, _MIN_WRITE_TIME + max(0, microseconds) // 2)


def beats(slot: Slot, new: Item, old: Item) -> bool:
    """Whether the item ``new`` replaces the item ``old`` with the same key."""
    if slot[0].startswith(COUNTER) and new.value is not None and old.value is not None:
        counted, before = new.value[: _COUNT.size], old.value[: _COUNT.size]
        # In a counter, each key holds one writer's sum, preceded by its number of increments. The item with more
        # increments is the newer one, even if its timestamp is lower.
        if counted != before:
            return counted > before
    if new.time < _MIN_WRITE_TIME and old.time < _MIN_WRITE_TIME:
        # The timestamp of a default value only counts updates. The origin tells which default came first.
        return (new.writer_id >> _ORIGIN_SHIFT, *new[:2]) > (old.writer_id >> _ORIGIN_SHIFT, *old[:2])
    return new[:2] > old[:2]


def digest_of(slot: Slot, item: Item) -> int:
    """Return a hash of a key, and of the time and writer of its value."""
    text = f"{slot[0]}\0{slot[1]}".encode()
    return int.from_bytes(blake2b(_TIMES.pack(item.time, item.writer_id) + text, digest_size=8).digest())


def _with_slots(name: str, section: Mapping[str, Item]) -> Iterable[tuple[Slot, Item]]:
    return zip(zip(repeat(name), section), section.values(), strict=True)


def _digests_of(items: Iterable[tuple[Slot, Item]]) -> tuple[int, ...]:
    """Return the result of ``digest_of`` for each item. This is faster, because it copies one hasher instead of
    creating a new one for each item."""
    new_hasher, pack = blake2b(digest_size=8).copy, _TIMES.pack
    hashes = []
    for (name, key), item in items:
        hasher = new_hasher()
        hasher.update(pack(item[0], item[1]) + f"{name}\0{key}".encode())
        hashes.append(hasher.digest())
    return struct.unpack(f">{len(hashes)}Q", b"".join(hashes))
