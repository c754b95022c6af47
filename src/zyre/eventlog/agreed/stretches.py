"""The entries that a member of an agreed log keeps from before a hole.

If a member has missed entries that the leader has removed, Raft continues at the leader's base, and needs none of the
member's earlier entries. Readers still do. A *stretch* is a range of such entries: they are committed, and stay on the
disk until the member's own limits remove them.
"""

from __future__ import annotations

from typing import NamedTuple

from zyre.eventlog.agreed.consensus import Base
from zyre.eventlog.wire import StreamKey

__all__ = ["Stretch", "trimmed"]


class Stretch(NamedTuple):
    """The entries after ``base.place``, up to the index ``last``. ``streams`` has the number of each stream's last
    record before them. The other fields of ``base`` have no meaning, because Raft has a later base."""

    base: Base
    streams: dict[StreamKey, int]
    last: int

    @property
    def first(self) -> int:
        return self.base.place + 1


def trimmed(stretches: list[Stretch], index: int, streams: dict[StreamKey, int]) -> list[Stretch]:
    """Return what remains if the entries up to ``index`` are removed. ``streams`` has the number of each stream's last
    record in the removed entries."""
    rest = [stretch for stretch in stretches if stretch.last > index]
    if rest and rest[0].first <= index:
        rest[0] = Stretch(rest[0].base._replace(place=index), streams, rest[0].last)
    return rest
