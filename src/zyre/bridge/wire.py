"""Messages between two bridges, which connect the networks of two sites.

Each message begins with its length in four bytes and its kind in one byte. Fields have the types of 36/ZRE; a ``uuid``
has 16 bytes.

    1 HELLO     protocol number-1, bridge uuid, session 16 bytes, name string, groups strings, knows 16 bytes,
                received number-8, incoming strings, outgoing strings
    2 RECEIVED  total number-8
    3 PEER      edition number-8, peer uuid, name string, headers dictionary, groups strings, route strings
    4 GONE      edition number-8, peer uuid, is_lost number-1
    5 WHISPER   number number-8, sender uuid, receiver uuid, content
    6 SHOUT     number number-8, sender uuid, group string, content
    7 PART      is_last number-1, a part of a message that is longer than 64 KiB
    8 COMPLETE  (all peers have been described since the HELLO)
    9 BYE       (the bridge ends, and its peers are gone)

    content     number of frames number-4, then each frame with its length in four bytes

``protocol`` is the number of zyre's protocol. Two bridges connect only if their numbers are equal. Otherwise a node
could use files and shared folders of the other site, which it would not get from a node in its own network.

PEER describes a peer in the sender's site, and GONE tells that it has left or, with ``is_lost``, that it cannot be
reached and may return. A PEER overtakes waiting whispers and shouts, a GONE does not. So a GONE can arrive after a
later PEER about the same peer. The GONE is then ignored, because its ``edition`` is smaller: ``edition`` counts all
PEER and GONE messages.

``groups`` of HELLO are patterns of groups that may cross in both directions. In ``incoming`` groups, the sender of the
HELLO only receives messages from the other site; in ``outgoing`` groups, it only sends messages there.

Both bridges count all messages except HELLO and RECEIVED. After a broken connection, the field ``received`` of HELLO
says how many have arrived, and the other bridge sends the rest again. The counts belong to a ``session`` and begin at 0
in each new one: after the start of a bridge, and after an interruption that was too long to continue. A HELLO with an
all-zero session is a diagnostic query: the other bridge replies with its HELLO, and starts no session.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.core.peers.lag import URGENT_PREFIXES
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.peer_versions import other_version
from zyre.version import PROTOCOL
from zyre.wire.codec import Codec, Dictionary, Number1, Number8, Rest, ShortStr, raw
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.services import MARK

__all__ = [
    "BYE", "CODEC", "COMPLETE", "MAX_FRAME_BYTES", "MAX_MESSAGE_BYTES", "NO_SESSION", "MAX_PART_BYTES",
    "Bye", "Complete", "FarPeer", "Gone", "Hello", "Message", "Part", "Received", "Shout", "Whisper", "check_hello",
    "completes_message", "decode", "encode", "is_counted", "is_message", "is_part", "join", "must_follow", "number_of",
    "pack",
]  # fmt: skip

#: Whispers and shouts with more bytes are sent in parts of at most this size, so that urgent messages need not wait for
#: the end of a long one.
MAX_PART_BYTES: Final = 64 << 10
#: Size limit in bytes of one message on the connection. The receiver treats a longer one as an error.
MAX_FRAME_BYTES: Final = 2 * MAX_PART_BYTES
#: Size limit in bytes of a message that is sent in parts. Longer messages are dropped.
MAX_MESSAGE_BYTES: Final = 256 << 20
NO_SESSION: Final = bytes(16)

_LENGTH: Final = struct.Struct(">I")
_COUNT: Final = struct.Struct(">Q")
_SINGLE: Final = struct.Struct(">II")
_SHOUT_HEAD: Final = struct.Struct(">BQ16sB")
_WHISPER_HEAD: Final = struct.Struct(">BQ16s16s")
_Session: TypeAlias = Annotated[bytes, raw(16)]
_MESSAGES: Final = (b"\x05", b"\x06")
_PEER, _GONE, _WHISPER, _SHOUT, _PART, _BYE = 3, 4, 5, 6, 7, 9
#: Position of the sender in WHISPER and SHOUT, and of the peer in GONE.
_SENDER: Final = 1 + _COUNT.size
#: A request may overtake a message that is larger than this, as it may within a site. The limit is 1 MiB of content,
#: plus an allowance for the other fields.
_MAX_ORDERED_BYTES: Final = (1 << 20) + 1024


class Hello(NamedTuple):
    protocol: Number1
    bridge: PeerId
    session: _Session
    name: ShortStr
    groups: tuple[str, ...]
    """Patterns of the groups that may cross in both directions."""
    knows: _Session
    """The last session id that the sender has seen from the other bridge. ``received`` counts the messages of that
    session."""
    received: Number8
    incoming: tuple[str, ...]
    """Patterns of groups from which the sender only receives messages."""
    outgoing: tuple[str, ...]
    """Patterns of groups to which the sender only sends messages."""


class Received(NamedTuple):
    """Confirms that ``total`` messages have arrived. It is also sent on an idle connection, so that both ends notice
    when the connection is broken."""

    total: Number8


class FarPeer(NamedTuple):
    """A peer in the site of the bridge that sends this message."""

    edition: Number8
    peer: PeerId
    name: ShortStr
    headers: Dictionary
    groups: tuple[str, ...]
    route: tuple[str, ...]
    """The bridges on the way to the peer, two for each connection between sites. Two equal bridges at the end mean that
    a connection on the way is broken."""


class Gone(NamedTuple):
    edition: Number8
    peer: PeerId
    is_lost: bool


class Whisper(NamedTuple):
    sender: PeerId
    receiver: PeerId
    content: tuple[bytes, ...]
    number: int = 0
    """Number by which nodes recognise a duplicate of this message; 0 for a message without a number."""


class Shout(NamedTuple):
    sender: PeerId
    group: str
    content: tuple[bytes, ...]
    number: int = 0


class Part(NamedTuple):
    is_last: bool
    data: Rest


class Complete(NamedTuple):
    """Sent after the descriptions of all peers. The receiver forgets earlier peers that were not among them."""


class Bye(NamedTuple):
    """The bridge that sends this message ends, and its peers are gone."""


COMPLETE: Final = Complete()
BYE: Final = Bye()

_Rare: TypeAlias = Hello | Received | FarPeer | Gone | Part | Complete | Bye
Message: TypeAlias = _Rare | Whisper | Shout
#: The codec for all messages except whispers and shouts. Those two are frequent, so they have faster functions of their
#: own.
CODEC: Final[Codec[_Rare]] = Codec(Hello, Received, FarPeer, Gone, None, None, Part, Complete, Bye)


def encode(message: Message) -> bytes:
    """Encode a message, without the length that precedes it on the connection."""
    if isinstance(message, Whisper):
        start = bytes((_WHISPER,)) + _COUNT.pack(message.number) + message.sender.octets
        return start + message.receiver.octets + _pack_content(message.content)
    if isinstance(message, Shout):
        start = bytes((_SHOUT,)) + _COUNT.pack(message.number) + message.sender.octets
        return start + pack_string(message.group) + _pack_content(message.content)
    return CODEC.encode(message)


def _pack_content(frames: Sequence[bytes]) -> bytes:
    frames = frames or (b"",)  # the other bridge refuses a message without frames
    if len(frames) == 1:  # most messages
        return _SINGLE.pack(1, len(frames[0])) + frames[0]
    return _LENGTH.pack(len(frames)) + b"".join(_LENGTH.pack(len(frame)) + frame for frame in frames)


def decode(data: bytes) -> Message | None:
    """Decode a message. Additional bytes at its end are ignored, so that later versions can add fields.

    Returns None for an unknown kind. Raises DecodeError.
    """
    if is_message(data):  # nearly all messages
        return _decode_message(data)
    if data and not 0 < data[0] <= _BYE:
        return None
    return CODEC.decode(data)


def check_hello(message: object) -> Hello:
    """Return the first message of another bridge, if it can be understood. Raises DecodeError."""
    if not isinstance(message, Hello):
        raise DecodeError("the other side is no bridge of this package")
    if message.protocol != PROTOCOL:
        raise DecodeError(other_version(f"the bridge {message.name!r}", message.protocol))
    return message


def _peer_of(uuid: bytes) -> PeerId:
    return PeerId(uuid.hex().upper())


def _decode_message(data: bytes) -> Whisper | Shout:
    try:
        if data[0] == _WHISPER:
            _, number, sender, receiver = _WHISPER_HEAD.unpack_from(data)
            content = _content(data, _WHISPER_HEAD.size)
            return Whisper(_peer_of(sender), _peer_of(receiver), content, number)
        _, number, sender, length = _SHOUT_HEAD.unpack_from(data)
        end = _SHOUT_HEAD.size + length
        group = data[_SHOUT_HEAD.size : end].decode("utf-8", "replace")
        return Shout(_peer_of(sender), group, _content(data, end), number)
    except struct.error:
        raise DecodeError("a message is truncated") from None


def _content(data: bytes, start: int) -> tuple[bytes, ...]:
    count, size = _SINGLE.unpack_from(data, start)
    start += _SINGLE.size
    if count == 1 and start + size <= len(data):  # most messages
        return (data[start : start + size],)
    return _frames(Cursor(data, start - _SINGLE.size))


def _frames(fields: Cursor) -> tuple[bytes, ...]:
    frames = tuple(fields.raw(fields.number4("frame"), "frame") for _ in fields.count("content", least=4))
    if not frames:
        raise DecodeError("a message has no frames")
    return frames


def pack(encoded: bytes) -> bytes:
    """Return the bytes to send for an encoded message: its length, then the message."""
    return _LENGTH.pack(len(encoded)) + encoded


def is_counted(encoded: bytes) -> bool:
    """Whether the bridges count this encoded message. If a connection breaks, the counts show which messages have not
    arrived and must be sent again."""
    return encoded[0] >= _PEER


def join(encoded: Iterable[bytes]) -> Iterator[bytes]:
    """Combine ``Part`` messages into the long messages from which they were made. If the first parts of a message are
    missing, because they have already arrived at the other bridge, its other parts are left out."""
    parts: list[bytes] = []
    for one in encoded:
        if one[0] != _PART:
            yield one
            continue
        parts.append(one[2:])
        if one[1]:
            whole, parts = b"".join(parts), []
            if is_message(whole):
                yield whole


def is_message(encoded: bytes) -> bool:
    """Whether an encoded message is a whisper or a shout."""
    return encoded[:1] in _MESSAGES


def number_of(encoded: bytes) -> int:
    """Return the sequence number of an encoded whisper or shout. Other messages get 2**64, so that they sort last."""
    return int.from_bytes(encoded[1:9], "big") if is_message(encoded) else 1 << 64


def must_follow(short: bytes, long: bytes) -> bool:
    """Whether the encoded message ``short`` must stay behind ``long`` in the queue.

    That is so if both have the same sender and destination, or if ``short`` is a GONE for the sender of ``long``. But
    any message may overtake one of zyre's services, such as a piece of a file, and a request may overtake a message
    above 1 MiB.
    """
    if short[0] == _GONE:
        return long.startswith(short[_SENDER : _SENDER + 16], _SENDER)
    if short[0] != long[0]:
        return False
    end = _WHISPER_HEAD.size if long[0] == _WHISPER else _SHOUT_HEAD.size + long[_SHOUT_HEAD.size - 1]
    if len(long) > _MAX_ORDERED_BYTES and short.startswith(URGENT_PREFIXES, end + _SINGLE.size):
        return False
    return short[_SENDER:end] == long[_SENDER:end] and not long.startswith(MARK, end + _SINGLE.size)


def is_part(encoded: bytes) -> bool:
    """Whether an encoded message is a part of a long one."""
    return encoded[0] == _PART


def completes_message(encoded: bytes) -> bool:
    """Whether an encoded message is a whisper, a shout, or the last part of a long one."""
    return is_message(encoded) or (is_part(encoded) and bool(encoded[1]))
