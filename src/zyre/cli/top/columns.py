"""The columns of the two tables: nodes, and groups."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final, NamedTuple

from zyre.cli.top.entries import UNKNOWN, Entry, duration, short
from zyre.cli.top.lines import Column
from zyre.vitals import Vitals

__all__ = ["GROUP_COLUMNS", "SORTS", "GroupEntry", "groups_of", "node_columns"]


class GroupEntry(NamedTuple):
    name: str
    members: list[str]
    leaders: list[str]


def groups_of(entries: Collection[Entry]) -> list[GroupEntry]:
    """Return the groups that these nodes have joined, sorted by name."""
    members: dict[str, list[Entry]] = {}
    for entry in entries:
        for group in (*entry.led_groups, *entry.other_groups):
            members.setdefault(group, []).append(entry)
    return [
        GroupEntry(
            name,
            sorted(entry.name for entry in those),
            sorted(entry.name for entry in those if name in entry.led_groups),
        )
        for name, those in sorted(members.items())
    ]


def _counter(read: Callable[[Vitals], float | None], show: Callable[[float | None], str]) -> Callable[[Entry], str]:
    return lambda entry: UNKNOWN if entry.vitals is None else show(read(entry.vitals))


def _round_trip(entry: Entry) -> str:
    if entry.is_silent:
        return "silent"
    return UNKNOWN if entry.vitals is None else duration(entry.vitals.round_trip)


def _percent(share: float | None) -> str:
    return UNKNOWN if share is None else f"{share * 100:.0f}%"


def _clock(entry: Entry) -> str:
    """The difference of the clocks, or "same" if it is within the error of the measurement."""
    vitals = entry.vitals
    if vitals is None or vitals.clock_offset is None or vitals.clock_error is None:
        return UNKNOWN
    if abs(vitals.clock_offset) <= vitals.clock_error:
        return "same"
    return ("+" if vitals.clock_offset > 0 else "") + duration(vitals.clock_offset)


def _link(entry: Entry) -> str:
    return "guest" if entry.peer.via else entry.peer.link.removeprefix("on ")  # "on demand" is too wide


_NODE_COLUMNS: Final[tuple[Column[Entry], ...]] = (
    Column(
        "NAME", 14, lambda entry: entry.name, is_text=True, style=lambda entry: "red" if entry.is_silent else "bold"
    ),
    Column("GROUPS", 12, lambda entry: " ".join(entry.groups), 2, is_text=True, style=lambda _: "cyan"),
    Column("IN/S", 5, _counter(lambda vitals: vitals.received_rate, short)),
    Column("OUT/S", 5, _counter(lambda vitals: vitals.sent_rate, short)),
    Column("BYTES/S", 7, lambda entry: short(entry.bytes_rate), 1),
    Column(
        "LOST",
        5,
        _counter(lambda vitals: vitals.lost, short),
        style=lambda entry: "bold red" if entry.is_losing else "yellow" if entry.vitals and entry.vitals.lost else "",
    ),
    Column("UNREAD", 6, _counter(lambda vitals: vitals.unread, short), 3),
    Column("TRIP", 7, _round_trip, 1, style=lambda entry: "red" if entry.is_silent else ""),
    Column("CPU", 4, _counter(lambda vitals: vitals.cpu, _percent), 4),
    Column("MEMORY", 6, _counter(lambda vitals: vitals.memory, short), 6),
    Column("CLOCK", 8, _clock, 7),
    Column("LINK", 7, _link, 8),
    Column("ADDRESS", 25, lambda entry: entry.peer.address, 9, is_text=True),
)
_RELAY: Final[Column[Entry]] = Column("RELAYED BY", 14, lambda entry: entry.relay or UNKNOWN, is_text=True)


def node_columns(entries: Collection[Entry]) -> tuple[Column[Entry], ...]:
    """Return the columns for these nodes. "RELAYED BY" is added only if a node is relayed, and is then never left out
    in favour of the optional columns.
    """
    return (*_NODE_COLUMNS, _RELAY) if any(entry.relay for entry in entries) else _NODE_COLUMNS


GROUP_COLUMNS: Final[tuple[Column[GroupEntry], ...]] = (
    Column("GROUP", 16, lambda group: group.name, is_text=True, style=lambda _: "bold"),
    Column("NODES", 5, lambda group: str(len(group.members))),
    Column("LEADER", 14, lambda group: ", ".join(group.leaders) or UNKNOWN, 1, is_text=True, style=lambda _: "cyan"),
    Column("MEMBERS", 24, lambda group: " ".join(group.members), 2, is_text=True),
)


def _most(read: Callable[[Vitals], float | None]) -> Callable[[Entry], Any]:
    """A sort key: the highest values first, then the nodes without a value."""
    return lambda entry: -(-1.0 if entry.vitals is None or (value := read(entry.vitals)) is None else value)


#: Sort keys for the table of nodes, by the title of the column that it is sorted by.
SORTS: Final[dict[str, Callable[[Entry], Any]]] = {
    "NAME": lambda entry: 0,
    "IN/S": _most(lambda vitals: vitals.received_rate),
    "OUT/S": _most(lambda vitals: vitals.sent_rate),
    "BYTES/S": lambda entry: -(-1.0 if entry.bytes_rate is None else entry.bytes_rate),
    "LOST": _most(lambda vitals: vitals.lost),
    "UNREAD": _most(lambda vitals: vitals.unread),
    "TRIP": _most(lambda vitals: vitals.round_trip),
    "CPU": _most(lambda vitals: vitals.cpu),
}
