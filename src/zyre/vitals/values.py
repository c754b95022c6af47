"""The counters that a node reports to its viewers, and their representation in messages.

A message has a JSON object with a short key for each counter. An unknown key is ignored, and a missing one means that
the counter has not changed. So later versions can add counters.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.support.event_json import json_object

__all__ = ["PeerLink", "Vitals", "decode_values", "encode_values"]

#: Maximum number of entries that a list or object in a received report may have. The longest list has one entry for
#: each peer, and a node has a few thousand peers at most.
_MAX_ENTRIES: Final = 10_000
#: Maximum length of a string in a received report, in characters. Group names, at up to 255 bytes, must fit.
_MAX_TEXT_CHARS: Final = 255
#: Largest accepted number. Floating-point numbers are exact up to here.
_MAX_NUMBER: Final = 2**53


@dataclass(frozen=True, slots=True)
class PeerLink:
    """The connection of a watched node to one of its peers."""

    peer: PeerId
    round_trip: float | None
    """Round-trip time to the peer in seconds, including the time that both processes wait to be scheduled. None if it
    was not measured, for example because the peer runs another ZRE implementation.
    """
    link: str
    """``direct``, ``shared memory``, ``zeromq`` or ``relayed``; see ``zyre.Peer.link``."""
    received: int
    """Messages from the peer since it entered."""
    sent: int
    """Messages to the peer since it entered."""
    lost: int
    """Messages to the peer that were lost, expired or refused since it entered."""
    relay: PeerId | None = None
    """If the link is relayed, the neighbour through which the watched node reaches the peer. Otherwise None."""


@dataclass(frozen=True, slots=True)
class Vitals:
    """The counters of one node.

    A value is None while it is unknown. Rates are unknown during the first second, and while the node does not reply.
    ``memory`` is reported only by nodes on Linux.
    """

    received_rate: float | None = None
    """Messages that the node gets, per second."""
    sent_rate: float | None = None
    """Messages that the node sends, per second. A message to a group counts once for each member."""
    bytes_received_rate: float | None = None
    """Bytes in received messages, per second."""
    bytes_sent_rate: float | None = None
    losses: Mapping[str, int] = field(default_factory=dict)
    """Number of messages that did not arrive since the node started, by reason. ``missed`` counts incoming messages,
    detected by gaps in their sequence numbers. The other reasons are ``lost``, ``expired``, and those of
    ``zyre.Statistics.dropped``.
    """
    unread: int = 0
    """Events that wait for the node's program."""
    leads: tuple[str, ...] = ()
    """The groups that the node leads."""
    cpu: float | None = None
    """Processor time of the node's process, as a share of one core."""
    memory: int | None = None
    """Memory of the node's process in bytes."""
    pid: int | None = None
    """Number of the process on its computer."""
    version: str = ""
    """Version of this package that the node uses."""
    links: tuple[PeerLink, ...] = ()
    """The node's connections. Only for the node that was opened with ``Watch.open``."""
    round_trip: float | None = None
    """Round-trip time between the viewer and the node, in seconds. This is the best of the recent samples."""
    clock_offset: float | None = None
    """Difference in seconds between the system clock of the node's computer and that of the viewer. Positive if the
    node's clock is ahead."""
    clock_error: float | None = None
    """Largest possible error of ``clock_offset`` in seconds."""
    services: tuple[str, ...] = ()
    """The names of the node's services. Empty for a node with ``private=True``."""

    @property
    def lost(self) -> int:
        """The sum of all ``losses``."""
        return sum(self.losses.values())


# -- checks of received values -----------------------------------------------------------------------------------------


def _number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise DecodeError("a counter that is not a number")
    if not 0 <= value <= _MAX_NUMBER:  # also NaN
        raise DecodeError(f"a counter of {value}")
    return float(value)


def _count(value: Any) -> int:
    return int(_number(value))


def _optional(check: Callable[[Any], Any]) -> Callable[[Any], Any]:
    return lambda value: None if value is None else check(value)


def _text(value: Any) -> str:
    if not isinstance(value, str) or len(value) > _MAX_TEXT_CHARS:
        raise DecodeError("a counter with an invalid text")
    return value


def _list(value: Any) -> list[Any]:
    if not isinstance(value, list) or len(value) > _MAX_ENTRIES:
        raise DecodeError("a counter with an invalid list")
    return value


def _each(check: Callable[[Any], Any]) -> Callable[[Any], Any]:
    return lambda value: tuple(map(check, _list(value)))


def _losses(value: Any) -> dict[str, int]:
    if not isinstance(value, dict) or len(value) > _MAX_ENTRIES:
        raise DecodeError("invalid losses")
    return {_text(reason): _count(count) for reason, count in value.items()}


def _peer(value: Any) -> PeerId:
    try:
        return PeerId.parse(_text(value))
    except InvalidPeer as error:
        raise DecodeError(str(error)) from None


def _link(value: Any) -> PeerLink:
    if len(_list(value)) < 7:
        raise DecodeError("a connection with missing values")
    peer, round_trip, link, received, sent, lost, relay = value[:7]
    trip = _optional(_number)(round_trip)
    return PeerLink(
        _peer(peer), trip, _text(link), _count(received), _count(sent), _count(lost), _optional(_peer)(relay)
    )


#: Key in messages, attribute of Vitals, and the function that checks a received value.
_FIELDS: Final[dict[str, tuple[str, Callable[[Any], Any]]]] = {
    "in": ("received_rate", _optional(_number)),
    "out": ("sent_rate", _optional(_number)),
    "bin": ("bytes_received_rate", _optional(_number)),
    "bout": ("bytes_sent_rate", _optional(_number)),
    "loss": ("losses", _losses),
    "unread": ("unread", _count),
    "leads": ("leads", _each(_text)),
    "cpu": ("cpu", _optional(_number)),
    "mem": ("memory", _optional(_count)),
    "pid": ("pid", _optional(_count)),
    "version": ("version", _text),
    "services": ("services", _each(_text)),
    "links": ("links", _each(_link)),
}
_KEYS: Final = {attribute: key for key, (attribute, _) in _FIELDS.items()}


def encode_values(values: Mapping[str, Any]) -> bytes:
    """Encode counters as JSON. The keys of ``values`` are attribute names of ``Vitals``. Each entry of ``links`` is a
    sequence with the fields of ``PeerLink``.
    """
    named = {_KEYS[attribute]: value for attribute, value in values.items()}
    return json.dumps(named, ensure_ascii=False, separators=(",", ":")).encode("utf-8", "replace")


def decode_values(data: bytes) -> dict[str, Any]:
    """Decode and check the counters in a report. The keys of the result are attribute names of ``Vitals``. Raises
    DecodeError.
    """
    named = json_object(data, "the report")
    return {_FIELDS[key][0]: _FIELDS[key][1](value) for key, value in named.items() if key in _FIELDS}
