"""Events as JSON objects: for commands with ``--json``, which print one object per line, and for web pages.

Every object has ``type`` (the event's name in lower case, or what a command did) and ``time`` (ISO 8601, UTC). It also
has ``peer`` (32 hexadecimal digits), ``name`` and the other attributes of the event, such as ``address`` or ``group``.
The frames of a message are in ``content``, a list of texts, if all of them are UTF-8. Otherwise they are in
``content_base64``, a list of texts in base64.
"""

from __future__ import annotations

import base64
import json
import math
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Any

from zyre.errors import DecodeError
from zyre.events import Collision, Event, Leader, Leaderless, NetworkChanged, Refused, Shout, Whisper
from zyre.roster import Peer, Roster
from zyre.support.plain_text import safe_json

__all__ = [
    "Record",
    "content_record",
    "event_record",
    "json_line",
    "json_object",
    "peer_record",
    "presence_record",
    "relay_name",
    "read_json",
    "timestamp",
]

Record = dict[str, Any]

_FIELDS = (
    *("peer", "name", "address", "headers", "groups", "group", "changed", "removed", "reason", "missed"),
    *("site", "peers"),
)
#: Attributes that only events of one type have.
_FURTHER_FIELDS: Mapping[type[Event], tuple[str, ...]] = {
    Leader: ("term", "token"),
    Leaderless: ("term",),
    Refused: ("code", "explanation"),
    Collision: ("rival_name", "rival_address", "lost"),
    NetworkChanged: ("appeared", "vanished"),
}


def timestamp(moment: datetime | None = None) -> str:
    """A time, by default the present one, as ISO 8601 in UTC with milliseconds."""
    moment = datetime.now(UTC) if moment is None else moment
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def event_record(event: Event) -> Record:
    record: Record = {"type": type(event).__name__.lower(), "time": timestamp()}
    for field in (*_FIELDS, *_FURTHER_FIELDS.get(type(event), ())):
        value = getattr(event, field, None)
        if value is not None:
            record[field] = _plain(value)
    if isinstance(event, (Whisper, Shout)):
        record |= content_record(event.content)
    return record


def relay_name(peer: Peer, roster: Roster) -> str:
    """The name of the node that relays the link to a peer, or its short uuid if it has left; empty without a relay."""
    if peer.relay is None:
        return ""
    relay = roster.get(peer.relay)
    return relay.name if relay is not None and relay.name else peer.relay.short


def peer_record(peer: Peer, relay: str) -> Record:
    """A peer as a JSON object. ``relay`` is its ``relay_name``."""
    return {
        "name": peer.name,
        "uuid": str(peer.uuid),
        "address": peer.address,
        "headers": dict(peer.headers),
        "groups": sorted(peer.groups),
        "found_by": peer.found_by,
        "link": peer.link,
        "relay": None if peer.relay is None else str(peer.relay),
        "relay_name": relay or None,
        "paired": peer.paired,
        "paired_for": sorted(peer.paired_for),
    }


def content_record(frames: Iterable[bytes]) -> Record:
    """The frames of a message: as texts if all are UTF-8, otherwise all in base64."""
    frames = tuple(frames)
    try:
        return {"content": [frame.decode() for frame in frames]}
    except UnicodeDecodeError:
        return {"content_base64": [base64.b64encode(frame).decode() for frame in frames]}


def json_line(record: object, indent: int | None = None) -> bytes:
    """A value as JSON and a line feed, in UTF-8, whatever the locale is."""
    return safe_json(json.dumps(record, ensure_ascii=False, indent=indent)) + b"\n"


def read_json(text: str | bytes) -> Any:
    """Parse JSON that people or other programs have written. NaN, Infinity and numbers that overflow a float, such as
    1e999, are returned as strings, because as floats they could not be encoded as JSON again. Raises ValueError,
    RecursionError.
    """
    return json.loads(text, parse_constant=str, parse_float=_finite)


def _finite(text: str) -> float | str:
    number = float(text)
    return number if math.isfinite(number) else text


def _plain(value: object) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, frozenset):
        return sorted(value)
    return str(value) if isinstance(value, str) else value


def json_object(data: str | bytes, what: str = "the message") -> Record:
    """Decode the JSON object of a peer. Raises DecodeError."""
    try:
        record = json.loads(data)
    except ValueError, RecursionError:
        record = None
    if not isinstance(record, dict):
        raise DecodeError(f"{what} is not a JSON object")
    return record


def presence_record(peer: Peer, time: str) -> Record:
    """The record of a peer that is present when a recording begins."""
    return {
        "type": "enter",
        "time": time,
        "peer": str(peer.uuid),
        "name": peer.name,
        "address": peer.address,
        "headers": dict(peer.headers),
        "groups": sorted(peer.groups),
        "present": True,
    }
