"""The messages by which two nodes examine the path between them.

A *knock* is a small datagram to the beacon port of a node, which accepts nothing larger. The node answers with a number
(cookie) to the sender's address. A second knock with that number shows that the sender receives data at this address,
and opens the port for questions. So a node cannot be used to flood another computer: if the address of a knock is
forged, the computer at this address gets only the cookie, which is smaller than the knock.

    knock    "ZYD", 1, then 1, 8 bytes for the examination, 8 for the wanted name, 8 for the cookie, zeros up to 54
    cookie   "ZYD", 1, then 2, 8 bytes for the examination, 8 for the cookie, 1 if the node is secured, 16 for a proof
    letter   "ZYD", 2, then a question or an answer as JSON
    probe    "ZYD", 3, 8 bytes for the examination, 1 for the end that sent it, 1 for the kind, then any number of zeros

Questions and answers also travel as messages between connected nodes, there as JSON only.
"""

from __future__ import annotations

import hashlib
import json
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.remote_diagnosis.report import BROADCAST, LARGE, MULTICAST, UNICAST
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
#: Largest size of a question or an answer in bytes. Most of them fit into one packet.
LONGEST_LETTER: Final = 4000
_KINDS: Final = (BROADCAST, MULTICAST, UNICAST, LARGE)
#: The tag of a knock that any node may answer.
ANYONE: Final = bytes(8)


class Knock(NamedTuple):
    """A datagram that asks a node to accept questions. ``wanted`` is the tag of the node's name; see ``name_tag``. The
    first knock has no cookie yet.
    """

    examination: bytes
    wanted: bytes = ANYONE
    cookie: bytes = bytes(8)


class Cookie(NamedTuple):
    """The answer to a first knock. ``proof`` shows the asking node whether a secured node has the same secret."""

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
    """A short tag of a node's name, because a knock has no room for the name."""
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
    """Decode a letter: a question, an answer or a result. Returns None for other datagrams. Raises DecodeError."""
    return read_json(data[4:]) if data[:4] == _LETTER else None


def read_json(data: bytes, longest: int = LONGEST_LETTER) -> dict[str, Any]:
    """Decode a question or an answer. Raises DecodeError."""
    if len(data) > longest:
        raise DecodeError("the message is too long")
    return json_object(data)
