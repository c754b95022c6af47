"""Timer wheel: groups the peers to check by time, so that one timer serves many peers.

This is a simple form of the timing wheel of Varghese and Lauck (1987), with a dictionary in place of the circular
array. Time is divided into intervals (ticks). All peers that are due in one interval are in its slot, and a slot
without peers has no timer. Removing a peer only clears ``record.watched``; its entry in the slot is skipped later.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.core.peers.peer import PeerRecord, WheelSlot

if TYPE_CHECKING:
    from zyre.core.timers import Deadlines

__all__ = ["TimerWheel", "Tick"]

#: Removed peers stay in a slot's list, which keeps removal cheap. The list is compacted when its length exceeds this
#: number plus four times the number of peers that are still scheduled.
_MAX_REMOVED_PEERS: Final = 64


class Tick(NamedTuple):
    """Timer for all peers that are due in one interval."""

    number: int


class TimerWheel:
    """The peers to check, grouped by the interval in which they are due. An interval lasts ``length`` seconds."""

    __slots__ = ("_length", "_slots", "_timers")

    def __init__(self, length: float, timers: Deadlines[object]) -> None:
        self._length = length
        self._timers = timers
        self._slots: dict[int, WheelSlot] = {}

    def put(self, record: PeerRecord, tick: int) -> None:
        """Schedule the check of a peer for an interval, and cancel its earlier schedule."""
        if record.watched is not None:
            self.drop(record)
        slot = record.watched = self.slot_at(tick)
        slot.records.append(record)
        slot.size += 1

    def slot_at(self, tick: int) -> WheelSlot:
        """Return the slot with the peers that are due in the interval ``tick``. If there is none, create it and start
        its timer. The caller must add at least one peer to the slot."""
        slot = self._slots.get(tick)
        if slot is None:
            slot = self._slots[tick] = WheelSlot(tick, self._timers.add(tick * self._length, Tick(tick)))
        return slot

    def drop(self, record: PeerRecord) -> None:
        """Cancel the scheduled check of a peer."""
        slot, record.watched = record.watched, None
        if slot is None:
            return
        slot.size -= 1
        if not slot.size:
            del self._slots[slot.number]
            self._timers.cancel(slot.timer)
        elif len(slot.records) > _MAX_REMOVED_PEERS + 4 * slot.size:
            slot.records = [other for other in slot.records if other.watched is slot]

    def take(self, tick: int) -> list[PeerRecord]:
        """Remove the slot of an interval, and return its peers. Their ``record.watched`` still refers to the removed
        slot, so the caller must set it to another slot or to None."""
        due = self._slots.pop(tick)
        if len(due.records) == due.size:
            return due.records
        return list(dict.fromkeys(record for record in due.records if record.watched is due))
