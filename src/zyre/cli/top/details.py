"""The page of one node: process, messages, losses by reason, groups, headers and connections."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from rich.cells import cell_len

from zyre.cli.top.entries import UNKNOWN, Entry, duration, left_out, short, size
from zyre.cli.top.lines import Column, Line, Piece, fit, heading, layout, paragraph, row
from zyre.identity import PeerId
from zyre.support.plain_text import safe
from zyre.vitals import PeerLink, Vitals

__all__ = ["details"]

_LABEL: Final = 11


def details(entry: Entry, names: Mapping[PeerId, str], width: int) -> list[Line]:
    """All lines about a node. ``names`` has the names of its peers."""
    found: list[Line] = []
    for label, text in _facts(entry, names):
        found += _wrapped(Piece(f" {label:<{_LABEL}}", "bold"), text, width)
    found.append(())
    if entry.vitals is None:
        return [*found, *paragraph(_reason(entry), width, "dim")]
    columns = layout(_link_columns(names, entry.vitals.links), width)
    found.append(heading(columns))
    links = sorted(entry.vitals.links, key=lambda link: (names.get(link.peer, ""), link.peer))
    return [*found, *(row(columns, link) for link in links)]


def _wrapped(label: Piece, text: str, width: int) -> Iterator[Line]:
    """Wrap a long text at its spaces instead of truncating it, so that all groups and headers can be read."""
    room = max(1, width - len(label.text) - 1)
    line = ""
    for word in safe(text).split(" "):
        if line and cell_len(line) + 1 + cell_len(word) > room:
            yield label, Piece(fit(line, room))
            label, line = Piece(" " * len(label.text)), word
        else:
            line = f"{line} {word}" if line else word
    yield label, Piece(fit(line, room))


def _reason(entry: Entry) -> str:
    if entry.peer.via is not None:
        return "This peer is a guest of another node, and has no counters."
    if notice := left_out([entry]):
        return f"No counters: {notice}."
    if not entry.peer.extensions:
        return "This node uses another implementation of the protocol, which has no counters."
    return "No counters yet."


def _facts(entry: Entry, names: Mapping[PeerId, str]) -> Iterator[tuple[str, str]]:
    peer, vitals = entry.peer, entry.vitals
    yield "uuid", str(peer.uuid)
    link = f"link relayed by {entry.relay}" if entry.relay else f"{peer.link} link"
    way = f"found by {peer.found_by}, {link}"
    if peer.via is not None:
        way = f"guest of {names.get(peer.via, peer.via.short)}"
    yield "address", f"{peer.address}, {way}"
    yield "groups", " ".join(entry.groups) or UNKNOWN
    yield "headers", " ".join(entry.headers) or UNKNOWN
    if vitals is None:
        return
    yield "process", _process(vitals)
    yield "clock", _clock(vitals)
    yield "messages", f"{short(vitals.received_rate)}/s in, {short(vitals.sent_rate)}/s out, {vitals.unread:,} unread"
    yield "bytes", f"{size(vitals.bytes_received_rate)}/s in, {size(vitals.bytes_sent_rate)}/s out"
    losses = sorted(vitals.losses.items(), key=lambda loss: -loss[1])
    yield "losses", ", ".join(f"{count:,} {reason}" for reason, count in losses) or "none"


def _process(vitals: Vitals) -> str:
    parts = [f"zyre {vitals.version or UNKNOWN}"]
    if vitals.pid is not None:
        parts.append(f"process {vitals.pid}")
    if vitals.cpu is not None:
        parts.append(f"{vitals.cpu * 100:.0f}% of a core")
    if vitals.memory is not None:
        parts.append(size(vitals.memory))
    return ", ".join(parts)


def _clock(vitals: Vitals) -> str:
    if vitals.clock_offset is None or vitals.clock_error is None:
        return UNKNOWN
    if abs(vitals.clock_offset) <= vitals.clock_error:
        return f"equal to that of this computer, within {duration(vitals.clock_error)}"
    sign = "ahead of" if vitals.clock_offset > 0 else "behind"
    return f"{duration(abs(vitals.clock_offset))} {sign} that of this computer, within {duration(vitals.clock_error)}"


#: The text for each value of ``Peer.link``, short enough for its column.
_LINKS = {"direct": "direct", "shared memory": "memory", "zeromq": "zeromq", "relayed": "relayed"}


def _link_columns(names: Mapping[PeerId, str], links: Sequence[PeerLink]) -> list[Column[PeerLink]]:
    def name(peer: PeerId | None) -> str:
        return UNKNOWN if peer is None else names.get(peer, peer.short)

    columns: list[Column[PeerLink]] = [
        Column("PEER", 14, lambda link: name(link.peer), is_text=True, style=lambda _: "bold"),
        Column("TRIP", 7, lambda link: duration(link.round_trip)),
        Column("LINK", 7, lambda link: _LINKS.get(str(link.link), UNKNOWN), 1),
        Column("RECEIVED", 8, lambda link: short(link.received)),
        Column("SENT", 6, lambda link: short(link.sent)),
        Column("LOST", 5, lambda link: short(link.lost), style=lambda link: "yellow" if link.lost else ""),
    ]
    if any(link.relay is not None for link in links):
        columns.append(Column("RELAYED BY", 10, lambda link: name(link.relay), -1, is_text=True))
    return columns
