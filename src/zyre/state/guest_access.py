"""Lets a gateway read all sections of a shared state, and write to it on behalf of its guests (browser pages and
devices)."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from zyre.errors import NodeStopped, StoreError, Timeout, UsageError
from zyre.state import counters
from zyre.state.group_sync import GroupSync
from zyre.state.guest_notes import AUTHORS, RECEIPTS, author_of, is_note, outdated
from zyre.state.guest_values import decode_for_guests, encode_guest_value
from zyre.state.guest_writes import DELETED, GuestBatch, Outcome, Quota, judge
from zyre.state.replica import COUNTER, Replica, Slot, Update
from zyre.state.shared import State
from zyre.state.wrong_clocks import SECOND

__all__ = ["Entry", "GuestAccess", "WritePosition"]

#: Notes that record which guest wrote a value become outdated when the value is overwritten. We delete outdated notes
#: whenever the state has grown by a quarter plus this number of items.
_SWEEP_GROWTH_ITEMS: Final = 1000
_ALL_REPLICATED: Final = float("inf")


class Entry(NamedTuple):
    """The current value of one key, which is DELETED if the key does not exist. For a counter, the value is the sum of
    one writer's increments."""

    section: str
    key: str
    value: Any
    time: int
    name: str = ""
    guest: str = ""
    """The uuid of the guest that has written the value; empty if a program has written it."""
    was_unseen: bool = False
    """Whether this value has won a conflict against a concurrent write of this node."""


class WritePosition(NamedTuple):
    """A position in the history of one writer. It stands for all of that writer's writes up to ``time``."""

    writer_id: int
    time: int


class GuestAccess:
    """A gateway's access to a state. ``wake`` is called, from any thread, when the state has changed or
    ``replicated_upto`` has advanced. The methods raise ObjectClosed if the program has closed the state, and
    NodeStopped if the node has stopped."""

    def __init__(self, state: State, quota: Quota, wake: Callable[[], None]) -> None:
        self._content = state._content
        self._quota, self._wake = quota, wake
        self.before_replacing: Callable[[Entry, Callable[[str], Entry]], Mapping[Slot, Any]] | None = None
        """Called with each entry that a guest of this node is about to replace, through any ``GuestAccess``. The
        values that it returns are stored together with the guest's, so no crash separates them. The state is locked, so
        it can read plain keys only with the function that is its second argument."""
        self._changed: dict[Slot, bool] = {}
        """The changed keys that ``take`` has not returned yet. Each maps to its value for ``Entry.was_unseen``."""
        self._writer_id: int | None = None
        self._sweep_at = 0
        self._awaited = 0
        """Time of the latest guest write that no other member has acknowledged yet, or 0 if there is none."""
        self._replicated_upto = _ALL_REPLICATED
        with self._content.locked():
            self._content.observers.add(self)
            self._content.is_for_guests = True

    def close(self) -> None:
        """Stop following the state. It stays open."""
        self._content.observers.discard(self)

    # -- called by the state, with its lock held ---------------------------------------------------------------------

    def observe(self, sync: GroupSync, updates: Sequence[Update]) -> None:
        """Record changed keys, and wake the gateway if it has work."""
        for slot, _, lost in updates:
            if not is_note(slot[0]):
                self._changed[slot] = lost is not None or self._changed.get(slot, False)
            elif slot[0].startswith(AUTHORS):
                # This update is a note that names the author of a value. Normally the value arrives with it, but after
                # damage to a store the note can arrive alone. Report the value's key as changed, so that guests learn
                # its author.
                self._changed.setdefault((slot[0].removeprefix(AUTHORS), slot[1]), False)
        before, self._replicated_upto = self._replicated_upto, self._find_replicated_upto(sync)
        if self._replicated_upto == _ALL_REPLICATED:
            self._awaited = 0
        if updates or self._replicated_upto > before:
            self._wake()

    def _find_replicated_upto(self, sync: GroupSync) -> float:
        if not (self._awaited and sync.partners):
            return _ALL_REPLICATED
        upto = max(partner.confirmed for partner in sync.partners.values())
        return upto if upto < min(self._awaited, _own_position(sync).time) else _ALL_REPLICATED

    # -- reading -----------------------------------------------------------------------------------------------------

    async def wait_until_known(self) -> None:
        """Wait until the other members have sent their values, as the first read of a program does. Guests have
        timeouts of their own, so this wait has none."""
        while not self._content.initial_sync.is_known:
            with suppress(Timeout):
                await self._content.initial_sync.wait_async()

    @property
    def is_closed(self) -> bool:
        """Whether the program has closed the state, or the node has stopped."""
        try:
            with self._content.locked():
                return False
        except NodeStopped:
            return True

    def read(self, key: str) -> Entry:
        """Return the entry for a plain key. If this node has neither a value nor a tombstone for it, the time is 0."""
        with self._content.locked() as sync:
            return _entry(sync.replica, ("", key), was_unseen=False)

    def take(self) -> list[Entry]:
        """Return the keys that have changed since the last call; at first, all of them."""
        with self._content.locked() as sync:
            self._content.dispatch_updates()
            replica = sync.replica
            # Return all keys at the first call. Do so again if the replica has a new writer id, which means that it has
            # corrected timestamps from a wrong clock.
            if self._writer_id != replica.writer_id:
                self._writer_id = replica.writer_id
                self._changed |= {slot: False for slot, _ in replica.items() if not is_note(slot[0])}
            changed, self._changed = self._changed, {}
            return [_entry(replica, slot, was_unseen) for slot, was_unseen in changed.items()]

    # -- writing -----------------------------------------------------------------------------------------------------

    def write(self, batch: GuestBatch) -> tuple[list[Outcome], int]:
        """Apply the permitted writes of a batch, after writing them to the store if there is one.

        Returns the outcome of each write, and a timestamp. When ``replicated_upto`` has reached that timestamp, another
        member has the writes, too.
        """
        with self._content.locked() as sync:
            replica = sync.replica
            items, outcomes = judge(replica, batch, self._quota, round(self._content.time * SECOND))
            if items:
                items |= self._additions(replica, items)
                try:
                    self._content.write_stored(self._sweep(replica) | items, batch.has_condition)
                except (StoreError, UsageError) as error:
                    return [Outcome("disk", f"Not saved: {error}.")] * len(outcomes), 0
                self._awaited = replica.latest
                self._replicated_upto = self._find_replicated_upto(sync)
            receipt = replica.get((RECEIPTS, batch.writer))
            return outcomes, 0 if receipt is None else receipt.time

    def _additions(self, replica: Replica, slots: Iterable[Slot]) -> dict[Slot, bytes | None]:
        """Return the items that the functions ``before_replacing`` add to a write."""

        def read(key: str) -> Entry:
            return _entry(replica, ("", key), was_unseen=False)

        additions: dict[Slot, bytes | None] = {}
        for observer in tuple(self._content.observers):
            if isinstance(observer, GuestAccess) and observer.before_replacing:
                for slot in slots:
                    if not is_note(slot[0]) and replica.get(slot):
                        values = observer.before_replacing(_entry(replica, slot, was_unseen=False), read)
                        additions |= {added: encode_guest_value(added[1], value) for added, value in values.items()}
        return additions

    def _sweep(self, replica: Replica) -> dict[Slot, bytes | None]:
        if replica.size < self._sweep_at:
            return {}
        notes = outdated(replica)
        self._sweep_at = (replica.size - len(notes)) * 5 // 4 + _SWEEP_GROWTH_ITEMS
        return dict.fromkeys(notes)

    @property
    def replicated_upto(self) -> float:
        """A timestamp up to which the writes of this node's guests are safe, because at least one other member has them
        too. It is infinite if another member has all of them, or if there is no other member."""
        return self._replicated_upto

    def remind(self) -> None:
        """Ask the members which writes they have. This is needed if an acknowledgement was lost."""
        self._content.request_reports()

    @property
    def position(self) -> WritePosition:
        """The position of this node's latest write. Another node can pass it to ``has``."""
        with self._content.locked() as sync:
            return _own_position(sync)

    def has(self, position: WritePosition) -> bool:
        """Whether this node has all writes of another node up to the given position."""
        with self._content.locked() as sync:
            return sync.replica.version_vector.get(position.writer_id, 0) >= position.time


def _own_position(sync: GroupSync) -> WritePosition:
    return WritePosition(sync.replica.writer_id, sync.replica.version_vector.get(sync.replica.writer_id, 0))


def _entry(replica: Replica, slot: Slot, was_unseen: bool) -> Entry:
    item = replica.get(slot) or replica.tombstones.get(slot)
    if item is None:
        return Entry(*slot, DELETED, 0)
    name = replica.names.get(item.writer_id, "")
    if item.value is None:
        return Entry(*slot, DELETED, item.time, was_unseen=was_unseen)
    if slot[0].startswith(COUNTER):
        return Entry(*slot, counters.decode_part(item.value)[1], item.time)
    author = author_of(replica, slot, item)
    guest, name = ("", name) if author is None else author[:2]
    return Entry(*slot, decode_for_guests(item.value), item.time, name, guest, was_unseen)
