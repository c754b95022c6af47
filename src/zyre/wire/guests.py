"""Messages about guests, such as browser pages. They have no node: another node, the gateway, represents them.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from typing import Annotated, Final, TypeAlias

from zyre.errors import DecodeError
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Codec, Dictionary, Layout, Number1, Number4, Number8, ShortStr, raw
from zyre.wire.fields import Cursor
from zyre.wire.services import MARK, RELAY

__all__ = [
    "ALONE", "BROKER", "CHANGE", "CODEC", "DEVICE", "FIRST", "GUEST", "JSON_HEADER", "LAST", "LOST", "MESSAGE_MARK",
    "MOVED", "NO_NODE_HEADER", "ROUTE_HEADER", "SENDER", "WANTS_ALL", "Gone", "GuestState", "Guests", "Message",
    "Noted", "RelayedShout", "RelayedWhisper", "SiteNews", "decode", "decode_guest", "encode", "frames_before_content",
    "is_far",
]  # fmt: skip

MESSAGE_MARK: Final = MARK + bytes((RELAY,))
#: Value of ``sender`` in a message that comes from a node itself, not from a guest that it represents.
SENDER: Final = bytes(16)

#: Header of a peer in another network (a site) that is connected by bridges. It lists the bridges on the way to the
#: peer. The nearest bridge represents the peer here, and sets this header (see zyre.bridge.route).
ROUTE_HEADER: Final = "X-BRIDGES"

#: Header that marks a peer without a node, such as a browser page. A bridge adds this header when it describes the peer
#: to other networks.
NO_NODE_HEADER: Final = "X-GUEST"
#: Value of this header for a message broker, and for the peers that are reached through one.
BROKER: Final = "broker"

#: Header that marks a page or a device, which cannot read the format for arrays. Programs do not see it.
JSON_HEADER: Final = "X-ZYRE-JSON"
#: Values of that header for a device: ALONE if no program on the gateway reads the messages of its groups. For a page,
#: the value is empty.
ALONE: Final = "alone"
DEVICE: Final = "device"

#: Flags of the message GUESTS, with which a node describes the guests that it represents: the message has the first
#: part of the list, its last part, or a single change.
FIRST: Final = 1
LAST: Final = 2
CHANGE: Final = 4
#: Flag of the message GONE: the guest has not left the network, but another node represents it now.
MOVED: Final = 1
#: Flag of the message GONE: the guest may still run, but the node that represents it cannot reach it any more.
LOST: Final = 2
#: Flag of the message NOTED, the answer to a message about guests: the sender requests the list of all guests that the
#: receiver represents.
WANTS_ALL: Final = 1

_VERSION: Final = 1
_WHISPER, _SHOUT, _SITE = 4, 5, 6
_WITH_CONTENT: Final = (bytes((_WHISPER,)), bytes((_SHOUT,)))
_UUID: Final = 16
_Uuid: TypeAlias = Annotated[bytes, raw(_UUID)]
_EDITION: Final = struct.Struct(">Q")
_BOTH_NUMBERS: Final = struct.Struct(">QQ")
_WHISPER_START: Final = bytes((_VERSION, _WHISPER))
_SHOUT_START: Final = bytes((_VERSION, _SHOUT))


class GuestState(NamedTuple):
    """All that other nodes know about a guest. ``claim`` is the time at which the guest connected to the node that
    represents it. If two nodes represent the guest, the one with the higher claim wins."""

    uuid: _Uuid
    claim: Number8
    name: ShortStr
    headers: Dictionary
    groups: tuple[str, ...]


class Guests(NamedTuple):
    """The beginning of the message GUESTS, with which a node describes its guests, such as browser pages. Each further
    frame of the message describes one guest."""

    edition: Number8
    flags: Number1
    total: Number4


class Gone(NamedTuple):
    """Tells other nodes that a guest has left, or that another node represents it now."""

    edition: Number8
    uuid: _Uuid
    flags: Number1


class Noted(NamedTuple):
    """The answer to a message about guests. Confirms that the sender has applied all changes to the receiver's list of
    guests, up to the change with the number ``edition``."""

    edition: Number8
    flags: Number1


class RelayedWhisper(NamedTuple):
    """A whisper from or to a guest. ``sender`` and ``receiver`` are UUIDs."""

    sender: bytes
    receiver: bytes
    number: int = 0
    """Number of the message if it is for a peer in another network, behind a bridge. Receivers use it to drop
    duplicates (see zyre.core.guests.numbers). Otherwise 0."""


class RelayedShout(NamedTuple):
    """A shout from a guest, or from a node to the guests that another node represents."""

    sender: bytes
    group: str
    number: int = 0
    """Number of the message if it may arrive twice. Receivers use it to drop the duplicate (see
    zyre.core.guests.numbers). Otherwise 0."""
    edition: int = 0
    """Number of the last change to the receiver's list of guests that the sender knows; 0 if unknown. The receiver does
    not pass the shout on to guests that were added later, because the sender will repeat it for them."""


class SiteNews(NamedTuple):
    """Tells other nodes that a bridge has lost its connection to another network. ``name`` is the network's name, and
    ``peers`` the number of peers there; 0 means that the connection is restored."""

    peers: Number4
    name: ShortStr


_Rare: TypeAlias = Guests | Gone | Noted | SiteNews
Message: TypeAlias = _Rare | RelayedWhisper | RelayedShout
#: All messages but whispers and shouts, which are encoded by functions of their own, because they are frequent.
CODEC: Final[Codec[_Rare]] = Codec(Guests, Gone, Noted, None, None, SiteNews, begin=bytes((_VERSION,)))
#: The description of a guest. The caller must have checked the lengths of its name and groups.
GUEST: Final = Layout(GuestState)


def is_far(headers: Mapping[str, str]) -> bool:
    """Whether a bridge represents the guest with these headers. Messages to such guests have numbers."""
    return ROUTE_HEADER in headers or headers.get(NO_NODE_HEADER) == BROKER


def encode(message: Message) -> tuple[bytes, bytes]:
    return MESSAGE_MARK, _encode_fields(message)


def _encode_fields(message: Message) -> bytes:
    if isinstance(message, RelayedShout):
        name = message.group.encode()
        numbers = message[2:] if message.edition else message[2:3] if message.number else ()
        return b"".join((_SHOUT_START, message.sender, bytes((len(name),)), name, *map(_EDITION.pack, numbers)))
    if isinstance(message, RelayedWhisper):
        number = _EDITION.pack(message.number) if message.number else b""
        return _WHISPER_START + message.sender + message.receiver + number
    return CODEC.encode(message)


def decode(frames: Sequence[bytes]) -> Message | None:
    """Decode a message about guests from its second frame. Additional bytes are ignored, so that later versions can add
    fields.

    Returns None for an unknown version or kind. Raises DecodeError.
    """
    data = bytes(frames[1])
    if data.startswith(_SHOUT_START):  # most messages
        return _decode_shout(data)
    if data.startswith(_WHISPER_START):
        return _decode_whisper(data)
    if len(data) > 1 and (data[0] != _VERSION or not 0 < data[1] <= _SITE):
        return None
    return CODEC.decode(data)


def _decode_whisper(data: bytes) -> RelayedWhisper:
    fields = Cursor(data, len(_WHISPER_START))
    sender, receiver = fields.raw(_UUID, "sender"), fields.raw(_UUID, "receiver")
    return RelayedWhisper(sender, receiver, fields.number8("number") if fields.left >= _EDITION.size else 0)


def _decode_shout(data: bytes) -> RelayedShout:
    start = len(_SHOUT_START) + _UUID
    end = start + 1 + int.from_bytes(data[start : start + 1], "big")
    if len(data) < end or len(data) == start:
        raise DecodeError("a shout is truncated")
    group = data[start + 1 : end].decode("utf-8", "replace")
    if len(data) >= end + _BOTH_NUMBERS.size:
        numbers = _BOTH_NUMBERS.unpack_from(data, end)
    else:
        numbers = _EDITION.unpack_from(data, end) if len(data) >= end + _EDITION.size else ()
    return RelayedShout(data[len(_SHOUT_START) : start], group, *numbers)


def frames_before_content(frames: Sequence[bytes]) -> int:
    """Count the frames before the content of a message about guests. In a whisper or shout, this is only the first
    frame, which has the kind of the message. Other messages have no content, so all ``frames`` count."""
    return 1 if frames[0][1:2] in _WITH_CONTENT else len(frames)


def decode_guest(frame: bytes, longest: int) -> GuestState:
    """Decode the description of a guest. Raises DecodeError, also for more than ``longest`` bytes."""
    if len(frame) > longest:
        raise DecodeError(f"the description of a guest takes {len(frame)} bytes; the limit is {longest}")
    return GUEST.decode(frame)
