"""Draw what happens in a simulated network as a text chart: one column for each node, time runs downward.

An arrow is a message that arrived, a ``*`` is an event that the node's program received.

 time   alice             bob
0.001     |-----HELLO 1----->|
0.001     |                  * Enter alice
0.002     |<----HELLO 1------|
0.002     * Enter bob        |
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final, NamedTuple, TypeAlias

from zyre.core.newest import wire as newest
from zyre.errors import DecodeError
from zyre.events import Enter, Event, Exit, Gap, Join, Leader, Leave, Shout, Updated
from zyre.support.plain_text import safe_join
from zyre.wire import (
    bundle,
    chunk,
    circuits,
    delivery_reports,
    durable,
    gaps,
    incarnations,
    indirect_probe,
    lossless,
    relay,
    roster,
    state_sync,
    zre,
)
from zyre.wire.discovery import introductions
from zyre.wire.elections import leases, terms
from zyre.wire.security import key_rotation, revocations

__all__ = [
    "Arrow",
    "Chart",
    "Happening",
    "Mark",
    "Note",
    "describe_event",
    "describe_message",
    "names_in",
    "spell_event",
]

_COMMANDS = {
    **zre.MESSAGE_NAMES,
    **bundle.MESSAGE_NAMES,
    **state_sync.MESSAGE_NAMES,
    **incarnations.MESSAGE_NAMES,
    **revocations.MESSAGE_NAMES,
    **key_rotation.MESSAGE_NAMES,
    **leases.MESSAGE_NAMES,
    **roster.MESSAGE_NAMES,
    **gaps.MESSAGE_NAMES,
    **newest.MESSAGE_NAMES,
    **relay.MESSAGE_NAMES,
    **durable.MESSAGE_NAMES,
    **circuits.MESSAGE_NAMES,
    **chunk.MESSAGE_NAMES,
    **introductions.MESSAGE_NAMES,
    **terms.MESSAGE_NAMES,
    indirect_probe.ENQUIRE: "ENQUIRE",
    indirect_probe.SEEN: "SEEN",
    delivery_reports.TALLY: "TALLY",
    delivery_reports.TALLIED: "TALLIED",
    **lossless.MESSAGE_NAMES,
}
_NUMBERED_KINDS: Final = {
    lossless.LOST: "LOST",
    lossless.RELIABLE: "RELIABLE",
    lossless.WHISPER: "WHISPER",
    lossless.SHOUT: "SHOUT",
    lossless.BUNDLE: "BUNDLE",
    lossless.MIXED: "BUNDLE",
}
#: Liveness probes, acknowledgements and the upkeep of circuits. An idle network has hardly any other messages, so
#: charts leave these out.
_HOUSEKEEPING: Final = frozenset(
    bytes((message_id,))
    for message_id in (
        *(zre.PING, zre.PING_OK, indirect_probe.ENQUIRE, indirect_probe.SEEN, state_sync.CHECK, state_sync.CONFIRM),
        *(delivery_reports.TALLY, delivery_reports.TALLIED, lossless.ACK, durable.HAVE, chunk.CHUNKED),
        circuits.CIRCUIT,
    )
)
_TIME_WIDTH = 11
_MIN_LANE_CHARS = 16
_MAX_LANE_CHARS = 28
#: Largest total width of all columns, in characters. It does not apply if the caller names the nodes to show.
_MAX_CHART_CHARS = 130


class Arrow(NamedTuple):
    """A chart entry: a message that arrived at a node."""

    at: float
    source: str
    target: str
    text: str


class Mark(NamedTuple):
    """A chart entry: an event that a node's program received."""

    at: float
    node: str
    text: str


class Note(NamedTuple):
    """A chart entry: a fault of the network, or an action of a node."""

    at: float
    text: str


Happening: TypeAlias = Arrow | Mark | Note


def describe_message(frames: Sequence[bytes]) -> str:
    """The command and the sequence number of a message, for example ``HELLO 1``; also the group, if the message names
    one.
    """
    try:
        message_id, sequence = zre.unpack_header(frames[0])
        name = _COMMANDS.get(message_id, f"id {message_id}")
        if message_id == lossless.NUMBERED and len(frames[0]) >= zre.HEADER_SIZE + lossless.STAMP.size:
            kind = lossless.STAMP.unpack_from(frames[0], zre.HEADER_SIZE)[1]
            group = f" {zre.decode_shout_group(frames[0][lossless.STAMP.size :])}" if kind == lossless.SHOUT else ""
            return f"{_NUMBERED_KINDS.get(kind, name)} {sequence}{group}"
        if message_id in (zre.JOIN, zre.LEAVE):
            return f"{name} {sequence} {zre.decode_group_change(frames[0]).group}"
        if message_id == zre.SHOUT:
            return f"{name} {sequence} {zre.decode_shout_group(frames[0])}"
        return f"{name} {sequence}"
    except DecodeError:
        return "malformed"


def describe_event(event: Event) -> str:
    """The type of an event, the name of the peer that it is about, and its most important detail."""
    text = f"{type(event).__name__} {event.name}"
    match event:
        case Exit(reason=reason):
            return f"{text}, {reason}"
        case Join(group=group) | Leave(group=group) | Leader(group=group) | Shout(group=group):
            return f"{text}, {group}"
        case Updated(changed=changed, removed=removed):
            return f"{text}, {', '.join([*changed, *sorted(removed)])}"
        case Gap(missed=missed):
            return f"{text}, {missed}"
    return text


def spell_event(event: Event) -> str:
    """Return the text of an event, with its sets sorted. The order of a set varies between Python processes, which
    would make the checksums of equal runs differ.
    """
    if isinstance(event, Enter):
        return f"{replace(event, groups=frozenset())}{sorted(event.groups)}"
    if isinstance(event, Updated):
        return f"{replace(event, removed=frozenset())}{sorted(event.removed)}"
    return repr(event)


class Chart:
    """Records the last ``most`` messages, events, faults and actions of a simulated network.

    Liveness probes and acknowledgements (PING, TALLY, ACK, ...) are recorded only with ``housekeeping``.
    """

    def __init__(self, most: int = 5000, *, housekeeping: bool = False) -> None:
        self.happenings: deque[Happening] = deque(maxlen=most)
        self.forgotten = 0
        self.names: dict[str, None] = {}
        """The nodes, in the order of their columns."""
        self._housekeeping = housekeeping

    def add(self, happening: Happening) -> None:
        if len(self.happenings) == self.happenings.maxlen:
            self.forgotten += 1
        self.happenings.append(happening)

    def add_message(self, at: float, source: str, target: str, frames: Sequence[bytes]) -> None:
        """Record a message that arrived. Liveness probes and acknowledgements are left out, unless the chart was
        created with ``housekeeping``.
        """
        if self._housekeeping or frames[0][2:3] not in _HOUSEKEEPING:
            self.add(Arrow(at, source, target, describe_message(frames)))

    def text(self, nodes: Iterable[str] | None = None, *, last: int = 60) -> str:
        """The newest ``last`` entries as text, with a column for each of the ``nodes``.

        By default, the nodes that appear in these entries get columns. If they are too many for one line of text, the
        least recently active nodes are left out.
        """
        wanted, others = (list(nodes), 0) if nodes is not None else self._choose(last)
        shown = [happening for happening in self.happenings if names_in(happening) <= set(wanted)]
        left_out = self.forgotten + len(shown) - len(shown[-last:])
        lanes = _Lanes(wanted, _lane_width(wanted))
        lines = [lanes.header()]
        if others:
            lines.append(f"{'...':>{_TIME_WIDTH}}   {others} more nodes are left out: name the nodes to show")
        if left_out:
            lines.append(f"{'...':>{_TIME_WIDTH}}   {left_out} earlier entries are left out")
        lines.extend(lanes.line(happening) for happening in shown[-last:])
        return safe_join(line.rstrip() for line in lines)

    def _choose(self, last: int) -> tuple[list[str], int]:
        """Choose the nodes that get a column: the most recently active ones. Also return how many other nodes were
        active.
        """
        most = _MAX_CHART_CHARS // _lane_width(self.names)
        chosen: set[str] = set()
        others: set[str] = set()
        shown = 0
        for happening in reversed(self.happenings):
            names = names_in(happening)
            if len(chosen | names) > most:
                others |= names
                continue
            chosen |= names
            shown += 1
            if shown == last:
                break
        return [name for name in self.names if name in chosen], len(others - chosen)


def names_in(happening: Happening) -> frozenset[str]:
    if isinstance(happening, Arrow):
        return frozenset((happening.source, happening.target))
    return frozenset((happening.node,) if isinstance(happening, Mark) else ())


def _lane_width(names: Iterable[str]) -> int:
    return max(_MIN_LANE_CHARS, min(_MAX_LANE_CHARS, 2 + max(map(len, names), default=0) * 2))


class _Lanes:
    """Draws the lines of the chart. Each node has a column."""

    def __init__(self, names: Sequence[str], width: int) -> None:
        self._column = {name: number * width + 2 for number, name in enumerate(names)}
        self._width = len(names) * width

    def header(self) -> str:
        cells = [" "] * (self._width + _MAX_LANE_CHARS)
        for name, column in self._column.items():
            _write(cells, max(0, column - 2), name)
        return f"{'time':>{_TIME_WIDTH}}   " + "".join(cells)

    def line(self, happening: Happening) -> str:
        cells = [" "] * (self._width + 3 * _MAX_LANE_CHARS)
        for column in self._column.values():
            cells[column] = "|"
        if isinstance(happening, Arrow):
            self._draw_arrow(cells, happening)
        elif isinstance(happening, Mark):
            _write(cells, self._column[happening.node], f"* {happening.text}")
        else:
            cells = list(f"--- {happening.text}")
        return f"{happening.at:>{_TIME_WIDTH}.4f}   " + "".join(cells)

    def _draw_arrow(self, cells: list[str], arrow: Arrow) -> None:
        source, target = self._column[arrow.source], self._column[arrow.target]
        left, right = min(source, target), max(source, target)
        for column in range(left + 1, right):
            cells[column] = "-"
        label = arrow.text[: max(0, right - left - 4)]
        _write(cells, left + (right - left - len(label)) // 2, label)
        cells[right - 1 if target > source else left + 1] = ">" if target > source else "<"


def _write(cells: list[str], column: int, text: str) -> None:
    cells[column : column + len(text)] = text
