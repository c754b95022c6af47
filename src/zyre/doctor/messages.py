"""The wire format of the messages by which two nodes examine the network path between them.

A node must not become an amplifier for floods with a forged source address, so requests by UDP begin with a cookie
exchange. The requester sends a *knock*, a small datagram, to the node's beacon port, which accepts nothing larger. The
node replies with a cookie. A second knock that echoes the cookie proves that the requester owns its address, and opens
the port for requests. If the address was forged, its owner gets only the cookie, which is smaller than the knock.

    knock    "ZYD", 1, then 1, 8 bytes for the examination, 8 for the wanted name, 8 for the cookie, zeros up to 54
    cookie   "ZYD", 1, then 2, 8 bytes for the examination, 8 for the cookie, 1 if the node is secured, 16 for a proof
    letter   "ZYD", 2, then a request or a reply as JSON
    probe    "ZYD", 3, 8 bytes for the examination, 1 for the end that sent it, 1 for the kind, then any number of zeros

Between connected nodes, the same requests and replies travel as plain JSON, without the prefix.
"""

from __future__ import annotations

import hashlib
import json
from typing import Any, Final, NamedTuple

from zyre.doctor.report import BROADCAST, LARGE, MULTICAST, UNICAST
from zyre.errors import DecodeError
from zyre.support.event_json import json_object
from zyre.wire.discovery.knock import KNOCK_SIZE, KNOCK_START

__all__ = [
    "ANYONE",
    "Cookie",
    "Knock",
    "Probe",
    "decode_letter",
    "decode_small",
    "encode_cookie",
    "encode_json",
    "encode_knock",
    "encode_letter",
    "encode_probe",
    "name_tag",
    "read_json",
]

_LETTER: Final = b"ZYD\x02"
_PROBE: Final = b"ZYD\x03"
_KNOCKS, _GIVES_COOKIE = 1, 2
#: Maximum size of a request or reply in JSON, in bytes. Most of them fit into one packet.
MAX_LETTER_BYTES: Final = 4000
_KINDS: Final = (BROADCAST, MULTICAST, UNICAST, LARGE)
#: The value of ``Knock.wanted`` that addresses every node, instead of one node by the hash of its name.
ANYONE: Final = bytes(8)


class Knock(NamedTuple):
    """A datagram that asks a node to accept our request for an examination. The first knock fetches a cookie, and the
    second echoes it. ``wanted`` is the hash of the node's name; see ``name_tag``.
    """

    examination: bytes
    wanted: bytes = ANYONE
    cookie: bytes = bytes(8)


class Cookie(NamedTuple):
    """The reply to a first knock. If the node is secured, ``proof`` lets the requester check that they
    share a secret.
    """

    examination: bytes
    cookie: bytes
    secured: bool = False
    proof: bytes = bytes(16)


class Probe(NamedTuple):
    """A test datagram. ``side`` is 0 if the end that asked has sent it, 1 for the other end."""

    examination: bytes
    side: int
    kind: str


def name_tag(name: str) -> bytes:
    """Return an 8-byte hash of a node's name. Knocks carry this hash, because they are too small for the name."""
    return hashlib.sha256(name.encode("utf-8", "surrogatepass")).digest()[:8]


def encode_knock(knock: Knock) -> bytes:
    return b"".join((KNOCK_START, bytes((_KNOCKS,)), *knock)).ljust(KNOCK_SIZE, b"\0")


def encode_cookie(cookie: Cookie) -> bytes:
    head = KNOCK_START + bytes((_GIVES_COOKIE,)) + cookie.examination + cookie.cookie
    return head + bytes((cookie.secured,)) + cookie.proof


def encode_probe(probe: Probe, size: int = 0) -> bytes:
    """Encode a test datagram with at least ``size`` bytes."""
    return (_PROBE + probe.examination + bytes((probe.side, _KINDS.index(probe.kind)))).ljust(size, b"\0")


def decode_small(data: bytes) -> Knock | Cookie | Probe:
    """Decode a knock, a cookie or a test datagram. Raises DecodeError."""
    if data[:4] == KNOCK_START and len(data) == KNOCK_SIZE and data[4] == _KNOCKS:
        return Knock(data[5:13], data[13:21], data[21:29])
    if data[:4] == KNOCK_START and len(data) == 38 and data[4] == _GIVES_COOKIE:
        return Cookie(data[5:13], data[13:21], data[21] == 1, data[22:38])
    if data[:4] == _PROBE and len(data) >= 14 and data[12] < 2 and data[13] < len(_KINDS):
        return Probe(data[4:12], data[12], _KINDS[data[13]])
    raise DecodeError("this is no datagram of an examination")


def encode_json(message: dict[str, Any]) -> bytes:
    return json.dumps(message, ensure_ascii=False, separators=(",", ":")).encode("utf-8", "replace")


def encode_letter(message: dict[str, Any]) -> bytes:
    return _LETTER + encode_json(message)


def decode_letter(data: bytes) -> dict[str, Any] | None:
    """Decode a datagram with JSON: a request, a reply or a result. Returns None for others. Raises DecodeError."""
    return read_json(data[4:]) if data[:4] == _LETTER else None


def read_json(data: bytes, longest: int = MAX_LETTER_BYTES) -> dict[str, Any]:
    """Decode a request or reply of at most ``longest`` bytes. Raises DecodeError."""
    if len(data) > longest:
        raise DecodeError("the message is too long")
    return json_object(data)
