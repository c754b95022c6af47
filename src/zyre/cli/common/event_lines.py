"""Words and colours with which ``zyre listen`` and other commands show events and messages to people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import zyre
from zyre.conversion.arrays.summary import summarize
from zyre.conversion.marks import MARK_END
from zyre.support.plain_text import safe
from zyre.wire.guests import ROUTE_HEADER

__all__ = ["STYLES", "details", "header_texts", "shown"]

#: Number of characters of a message frame that are printed for people. A longer frame is cut, and its size is added.
_MAX_FRAME_CHARS = 400
STYLES = {
    "enter": "green",
    "exit": "red",
    "join": "cyan",
    "leave": "cyan",
    "whisper": "magenta",
    "shout": "yellow",
    "leader": "bold",
    "gap": "red",
    "refused": "red",
}
_REMARKS = {
    "evasive": "has become silent",
    "silent": "does not answer",
    "returned": "is back",
}


def shown(content: Sequence[bytes]) -> str:
    """Format the frames of a message for display. Text is shown as it is, an array by its type and shape, and binary
    data with escapes. Long frames are truncated."""
    return " | ".join(map(_shown_frame, content)) if content else "(no frames)"


def _shown_frame(frame: bytes) -> str:
    if (summary := summarize(frame)) is not None:
        return f"{safe(summary[:_MAX_FRAME_CHARS])}{'…' * (len(summary) > _MAX_FRAME_CHARS)} ({len(frame):,} bytes)"
    if frame.startswith((b"{", b"[")):
        frame = frame.replace(MARK_END, b'"')  # the marks of a value are white space, which would be shown as "\t"
    piece = frame[: 4 * _MAX_FRAME_CHARS]
    try:
        text = safe(piece.decode("utf-8", "strict" if piece is frame else "ignore"))
    except UnicodeDecodeError:
        text = repr(piece)[2:-1]
    if len(text) <= _MAX_FRAME_CHARS and len(piece) == len(frame):
        return text
    return f"{text[:_MAX_FRAME_CHARS]}… ({len(frame):,} bytes)"


def header_texts(headers: Mapping[str, str]) -> list[str]:
    """The headers of a peer as texts for people. The header with the peer's route through bridges is left out, because
    it is long."""
    return [f"{name}={value}" for name, value in sorted(headers.items()) if name != ROUTE_HEADER]


def details(event: zyre.Event) -> str:
    """Format the part of an event's line that follows the event type and the node's name."""
    match event:
        case zyre.Enter():
            return "  ".join((event.address, *header_texts(event.headers)))
        case zyre.Exit(reason=reason):
            return reason
        case zyre.Join(group=group) | zyre.Leave(group=group) | zyre.Leader(group=group) | zyre.Leaderless(group=group):
            return group
        case zyre.Updated(changed=changed, removed=removed):
            return "  ".join((*header_texts(changed), *(f"no {name}" for name in sorted(removed))))
        case zyre.Whisper(content=content):
            return shown(content)
        case zyre.Shout(group=group, content=content):
            return f"{group}: {shown(content)}"
        case zyre.Collision(rival_name=rival, rival_address=address, lost=lost):
            lost_text = "this node lost it" if lost else "that node lost it"
            return f"{rival} at {address} had the same identity; {lost_text}"
        case zyre.Gap(missed=missed):
            return f"{missed} of its messages were lost"
        case zyre.NetworkChanged(appeared=appeared, vanished=vanished):
            return "  ".join([*(f"+{address}" for address in appeared), *(f"-{address}" for address in vanished)])
        case zyre.Away(site=site, peers=peers):
            return f"{site} with {peers} peer{'s' * (peers != 1)} cannot be reached now; messages wait"
        case zyre.Back(site=site):
            return f"{site} can be reached again"
        case zyre.Refused(code=code, address=source):
            return f"{code}  {source}".rstrip()
        case _:
            return _REMARKS[type(event).__name__.lower()]
