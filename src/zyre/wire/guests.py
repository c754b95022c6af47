"""Messages about guests. A guest is a peer without a node of its own, such as a browser page. Another node, its
gateway, represents it in the network.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.wire.codec import Codec, Dictionary, Layout, Number1, Number4, Number8, ShortStr, raw
from zyre.wire.extensions import VERSION_HEADER, told_version
from zyre.wire.fields import Cursor
from zyre.wire.services import MARK, RELAY

__all__ = [
    "ALONE", "BROKER", "CHANGE", "CODEC", "DEVICE", "FIRST", "GUEST", "JSON_HEADER", "LAST", "LOST", "MESSAGE_MARK",
    "MOVED", "NO_NODE_HEADER", "OTHER_PROTOCOL_HEADER", "PRIVATE_GROUPS_HEADER", "ROUTE_HEADER", "SENDER",
    "STRANGER_HEADER", "WANTS_ALL", "Gone", "GuestState", "Guests", "Message", "Noted", "RelayedShout",
    "RelayedWhisper", "Rerouted", "SiteNews", "decode", "decode_guest", "encode", "frames_before_content", "is_far",
    "other_protocol",
]  # fmt: skip

MESSAGE_MARK: Final = MARK + bytes((RELAY,))
#: Value of ``sender`` in a message that comes from a node itself, not from a guest that it represents.
SENDER: Final = bytes(16)

#: A peer in another network (a site) that is reached through bridges has this header, which lists the bridges on the
#: path. The nearest bridge sets the header, and represents the peer as its guest (see zyre.bridge.route).
ROUTE_HEADER: Final = "X-BRIDGES"

#: Header that marks a peer without a node, such as a browser page. A bridge adds this header when it describes the peer
#: to other networks.
NO_NODE_HEADER: Final = "X-GUEST"
#: Value of this header for a message broker, and for the peers that are reached through one.
BROKER: Final = "broker"

#: Header that marks a node whose protocol differs from that of its bridge, so that the nodes in other networks give it
#: no service either. The value is the number of its protocol, a space, and its version of zyre.
OTHER_PROTOCOL_HEADER: Final = "X-OTHER-PROTOCOL"
_MAX_PROTOCOL_DIGITS: Final = 4

#: Header that marks a page or a device, which cannot read the format for arrays. Programs do not see it.
JSON_HEADER: Final = "X-ZYRE-JSON"
#: Values of JSON_HEADER for a device. The value is ALONE if no program on the gateway reads the messages of the
#: device's groups, and otherwise DEVICE. For a browser page, the value is empty.
ALONE: Final = "alone"
DEVICE: Final = "device"

#: Header that marks a guest for which its gateway does not vouch, such as a device without a key. Any other guest has
#: the rights of its gateway's computer. The value is empty, and programs do not see the header.
STRANGER_HEADER: Final = "X-ZYRE-STRANGER"
#: Header in which a node lists the private groups of its pages, one in each line. Only paired peers get it.
PRIVATE_GROUPS_HEADER: Final = "X-WEB-GROUPS"

#: Flags of GUESTS, the message in which a gateway lists its guests. The list may take several messages: FIRST marks its
#: first part and LAST its last part. CHANGE marks a message with a single update instead.
FIRST: Final = 1
LAST: Final = 2
CHANGE: Final = 4
#: Flag of the message GONE: the guest has not left the network, but another node represents it now.
MOVED: Final = 1
#: Flag of the message GONE: the guest may still run, but the node that represents it cannot reach it any more.
LOST: Final = 2
#: Flag of NOTED, the acknowledgement of a message about guests: the sender asks the gateway for its complete list of
#: guests.
WANTS_ALL: Final = 1

_VERSION: Final = 1
_WHISPER, _SHOUT, _REROUTED = 4, 5, 7
_WITH_CONTENT: Final = (bytes((_WHISPER,)), bytes((_SHOUT,)))
_UUID: Final = 16
_Uuid: TypeAlias = Annotated[bytes, raw(_UUID)]
_EDITION: Final = struct.Struct(">Q")
_BOTH_NUMBERS: Final = struct.Struct(">QQ")
_WHISPER_START: Final = bytes((_VERSION, _WHISPER))
_SHOUT_START: Final = bytes((_VERSION, _SHOUT))


class GuestState(NamedTuple):
    """The description of a guest that its gateway sends to other nodes. ``claim`` is the time at which the guest
    connected to that gateway. If two gateways announce the same guest, the one with the higher ``claim`` wins.
    """

    uuid: _Uuid
    claim: Number8
    name: ShortStr
    headers: Dictionary
    groups: tuple[str, ...]


class Guests(NamedTuple):
    """The first frame of GUESTS, the message in which a gateway lists its guests. Each following frame describes one
    guest.
    """

    edition: Number8
    flags: Number1
    total: Number4


class Gone(NamedTuple):
    """Tells other nodes that a guest has left, or that another node represents it now."""

    edition: Number8
    uuid: _Uuid
    flags: Number1


class Noted(NamedTuple):
    """Acknowledges a message about guests: the sender has applied all changes to the gateway's guest list up to the
    version ``edition``.
    """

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
    """The latest version of the receiving gateway's guest list that the sender knows, or 0 if unknown. The gateway does
    not forward the shout to guests that were added after that version, because the sender will retransmit it for them.
    """


class SiteNews(NamedTuple):
    """Announces that a bridge has lost or regained its connection to another network. ``name`` is the name of that
    network. ``peers`` is the number of peers there if the connection was lost, and 0 if it is restored.
    """

    peers: Number4
    name: ShortStr


class Rerouted(NamedTuple):
    """Tells a guest's former gateway that the sender's further shouts for the guest go to the gateway with the
    ``claim``."""

    uuid: _Uuid
    claim: Number8


_Rare: TypeAlias = Guests | Gone | Noted | SiteNews | Rerouted
Message: TypeAlias = _Rare | RelayedWhisper | RelayedShout
#: The codec for all messages except whispers and shouts. Those two are frequent, so they have faster, hand-written
#: functions.
CODEC: Final[Codec[_Rare]] = Codec(Guests, Gone, Noted, None, None, SiteNews, Rerouted, begin=bytes((_VERSION,)))
#: The description of a guest. The caller must have checked the lengths of its name and groups.
GUEST: Final = Layout(GuestState)


def is_far(headers: Mapping[str, str]) -> bool:
    """Whether the guest with these headers is reached through a bridge, to another network or to a message broker.
    Messages to such a guest carry a number, so that duplicates can be dropped.
    """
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
    if len(data) > 1 and (data[0] != _VERSION or not 0 < data[1] <= _REROUTED):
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
    """Return how many of ``frames`` belong to the protocol rather than to the application's content. For a whisper or
    shout, that is only the first frame, which holds the fields of the message. Other messages about guests have no
    content, so all their frames count.
    """
    return 1 if frames[0][1:2] in _WITH_CONTENT else len(frames)


def decode_guest(frame: bytes, longest: int) -> GuestState:
    """Decode the description of a guest. Raises DecodeError, also for more than ``longest`` bytes."""
    if len(frame) > longest:
        raise DecodeError(f"the description of a guest takes {len(frame)} bytes; the limit is {longest}")
    return GUEST.decode(frame)


def other_protocol(headers: Mapping[str, str]) -> tuple[int, str]:
    """Return the protocol number and the version in a guest's ``OTHER_PROTOCOL_HEADER``, or ``(0, "")`` if the header
    is missing or malformed."""
    number, _, version = headers.get(OTHER_PROTOCOL_HEADER, "").partition(" ")
    if not (number.isdecimal() and len(number) <= _MAX_PROTOCOL_DIGITS):
        return 0, ""
    return int(number), told_version({VERSION_HEADER: version})
