"""Encoding of a node's inputs for the journal. Each kind of input has a number and a format for its arguments.

Frequent inputs have binary formats, so that recording one takes about a microsecond. Rare ones are stored as JSON.

The numbers and the binary formats never change, so that ``plain_payload`` can read the journals of every version. The
JSON values may change with the core's classes, because only the version that wrote them turns them into objects again.
"""

from __future__ import annotations

import base64
import json
import struct
from collections.abc import Callable, Mapping, Sequence
from enum import IntEnum
from typing import Any, Final

from zyre.core.circuits.effects import AddressRulesSet, CircuitReport, DoorOpened, PathWorks, Replied
from zyre.core.effects import (
    DirectAccepted,
    DirectFailed,
    DirectLost,
    DirectReady,
    DirectShared,
    DirectStalled,
    DirectWritten,
    Dropped,
    FewDescriptors,
    HelloFrom,
    ItemOpened,
    KeysChanged,
    KeysComing,
    LinkAnswered,
    LinkBlocked,
    LinkFailed,
    LinkLost,
    LinkRefused,
    LinkWritable,
    ListProven,
    LocalityChanged,
    NameResolved,
    NotPersisted,
    PairingsChanged,
    PeerJudged,
    PeerRefused,
    Persisted,
    Pressure,
    Redirected,
    Report,
    Restored,
    RouteFound,
    StoredMessage,
    SubscriptionsFull,
    Taken,
    WayTried,
)
from zyre.core.own_addresses import Interface, Locality
from zyre.core.peers.outqueue import limited_bytes_of
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.identity import NOBODY, PeerId
from zyre.security.grants import Grant
from zyre.wire import guests, relay
from zyre.wire.bundle import BUNDLE, Content
from zyre.wire.chunk import CHUNK, WHOLE, decode_chunk
from zyre.wire.direct import LINK, without_secrets
from zyre.wire.durable import LETTERS
from zyre.wire.fields import pack_frames
from zyre.wire.lossless import NUMBERED, is_single
from zyre.wire.services import MARK
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Kind", "decode_payload", "encode_answer", "input_encoders", "plain_payload"]

_U16: Final = struct.Struct(">H")
_U32: Final = struct.Struct(">I")
_U64: Final = struct.Struct(">Q")
_F64: Final = struct.Struct(">d")
#: A flag in the stored size of a frame. It means that only the frame's size was recorded, and not its contents.
_ELIDED: Final = 0x80000000
#: On replay, a frame that was recorded without contents is replaced by zeros. This is the maximum size in bytes of that
#: replacement, so that a forged journal cannot exhaust the memory.
_MAX_BLANK_BYTES: Final = 1 << 24
_CHUNK: Final = bytes((CHUNK,))
_RELAYED: Final = bytes((relay.RELAYED,))
_LINK: Final = bytes((LINK,))
_COMBINED: Final = tuple(bytes((message_id,)) for message_id in (NUMBERED, BUNDLE, LETTERS, CHUNK, WHOLE))
#: Number of frames of a received message that are always recorded: the sender's identity and the header. The behaviour
#: of the node depends on them.
_RECORDED_FRAMES: Final = 2
_IDENTITY_BYTES: Final = 17


#: The arguments of each method that can send numbered messages.
_LOSSLESS_CALLS: Final = {
    "whisper": ("peer", "content"),
    "shout": ("group", "content"),
    "shout_to": ("peer", "group", "content"),
    "shout_to_guests": ("peer", "group", "content"),
    "bundle": ("peer", "group", "contents"),
    "shout_bundle": ("group", "contents"),
    "keep_for_absent": ("group", "contents"),
    "begin_reliable_shout": ("group", "content"),
}


class Kind(IntEnum):
    """The types of records in a journal. From SET_HEADER on, each type is an input of the node, and has the name of the
    recorded call."""

    ANSWER = 0
    PROFILE = 1
    CHECKPOINT = 2
    EVENTS = 3
    REFUSED = 4
    END = 5
    SET_HEADER = 6
    START = 16
    STOP = 17
    FAREWELL = 18
    HANDLE_TIMEOUT = 19
    RECEIVE_FRAMES = 20
    RECEIVE_DATAGRAM = 21
    RECEIVE_REPORT = 22
    JOIN = 23
    LEAVE = 24
    CONTEST = 25
    CONNECT = 26
    WHISPER = 27
    SHOUT = 28
    SHOUT_TO = 29
    SHED = 30
    CHANGE = 31
    POST = 32
    KEEP = 33
    BUNDLE = 40
    SHOUT_BUNDLE = 41
    WHISPER_FROM = 42
    SHOUT_FROM = 43
    LOSSLESS = 44
    SHOUT_MIXED = 45


def _json(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def _pack_sizes(frames: Sequence[bytes], kept: int) -> bytes:
    """Encode the first ``kept`` frames with their contents, and only the sizes of the others."""
    sizes = (len(frame) if at < kept else len(frame) | _ELIDED for at, frame in enumerate(frames))
    return struct.pack(f">{len(frames) + 1}I", len(frames), *sizes) + b"".join(frames[:kept])


def _pack_arrived(frames: Sequence[bytes]) -> bytes:
    """Encode a received message without the contents of the application's messages."""
    frames = _divided((*frames[:1], *_without_relayed(frames[1:])))
    return _pack_sizes(frames, _frames_to_record(frames))


def _without_relayed(frames: Sequence[bytes]) -> Sequence[bytes]:
    """Remove the contents of a relayed shout, which are in the same frame as its header."""
    if not frames or frames[0][2:3] != _RELAYED:
        return frames
    return (bytes(frames[0][:HEADER_SIZE]) + relay.without_contents(frames[0][HEADER_SIZE:]), *frames[1:])


def _without_secrets(frames: Sequence[bytes]) -> Sequence[bytes]:
    """Remove the secrets of a direct connection from a received message. With them, a reader of the journal could
    decrypt recorded traffic."""
    if len(frames) < _RECORDED_FRAMES or frames[1][2:3] != _LINK:
        return frames
    return (frames[0], without_secrets(frames[1]), *frames[2:])


def encode_answer(number: int, messages: Sequence[Sequence[bytes]], contents: bool) -> bytes:
    """Encode the payload of an ANSWER record, which stores what the I/O layer returned from a call about a direct
    connection. ``number`` is the returned flag or count. ``messages`` are those that a closed connection did not
    deliver."""
    packed = (pack_frames(frames) if contents else _pack_sizes(_without_relayed(frames), 1) for frames in messages)
    return _U64.pack(number) + pack_frames(tuple(packed))


def _unpack_answer(data: bytes) -> tuple[Any, ...]:
    messages = tuple(_unpack_frames(packed, exact=True) for packed in _unpack_frames(data[8:]))
    return _U64.unpack_from(data)[0], messages


def _frames_to_record(frames: Sequence[bytes]) -> int:
    """Return how many leading frames of a received message must be recorded in full, because the node's behaviour
    depends on them. The frames with the application's contents come after them."""
    if len(frames) <= _RECORDED_FRAMES + 1 or frames[_RECORDED_FRAMES][: len(MARK)] != MARK:
        return _RECORDED_FRAMES
    service, more = frames[_RECORDED_FRAMES], frames[_RECORDED_FRAMES + 1 :]
    return _RECORDED_FRAMES + 1 + (guests.frames_before_content(more) if service == guests.MESSAGE_MARK else 0)


def _divided(frames: Sequence[bytes]) -> Sequence[bytes]:
    """Prepare the first chunk of a large service message for a journal that leaves out message contents. Its frame is
    split in two: the service's own fields, which a replay needs, and the application's contents. A chunk always has a
    single frame, so ``_unpack_arrived`` can recognise the split and undo it."""
    if len(frames) != _RECORDED_FRAMES + 1 or frames[1][2:3] != _CHUNK or frames[2][: len(MARK)] != MARK:
        return frames
    try:
        plan = decode_chunk(frames[1], frames[2:]).plan
    except DecodeError:
        return frames
    end = sum(plan[: 2 if frames[2].startswith(guests.MESSAGE_MARK) else 1])
    return (*frames[:2], frames[2][:end], frames[2][end:])


def _unpack_frames(data: bytes, *, exact: bool = False) -> tuple[bytes, ...]:
    """Decode frames. If only the size of a frame was recorded, the frame becomes zeros of that size when ``exact`` is
    true, and a short placeholder text otherwise."""
    (count,) = _U32.unpack_from(data)
    position = 4 * (count + 1)
    if position > len(data):
        raise DecodeError("a record has fewer bytes than frames")
    frames = []
    for size in struct.unpack_from(f">{count}I", data, 4):
        if size & _ELIDED and exact and size ^ _ELIDED <= _MAX_BLANK_BYTES:
            frames.append(bytes(size ^ _ELIDED))
        elif size & _ELIDED:
            frames.append(b"(%d octets, not recorded)" % (size ^ _ELIDED))
        else:
            frames.append(data[position : position + size])
            position += size
    if position != len(data):
        raise DecodeError("the frames of a record do not fill it")
    return tuple(frames)


def _unpack_sent(data: bytes) -> tuple[bytes, ...]:
    """Decode a best-effort message that the program has sent. If the contents of a large message were not recorded,
    they become zeros of the original size, because the size decides how the node sends the message."""
    frames = _unpack_frames(data, exact=True)
    return frames if limited_bytes_of(frames) else _unpack_frames(data)


def _pack_locality(locality: Locality) -> object:
    interfaces = [[face.name, face.address, face.prefix, face.broadcast, face.kind] for face in locality.interfaces]
    return [
        str(locality.bound),
        interfaces,
        locality.advertise,
        locality.restricted,
        sorted(locality.unplugged),
        locality.scope,
        sorted(locality.far_hosts),
        sorted(locality.wired),
        locality.key,
    ]


def _unpack_locality(value: Any) -> Locality:
    bound, faces, advertise, restricted, unplugged, scope, far_hosts, wired, *key = value
    interfaces = tuple(Interface(*face) for face in faces)
    return Locality(
        Endpoint.parse(bound),
        interfaces,
        advertise,
        restricted,
        frozenset(unplugged),
        str(scope),
        frozenset(far_hosts),
        frozenset(wired),
        *key,
    )


def _pack_report(report: Report) -> bytes:
    if isinstance(report, LocalityChanged):
        return _json(["LocalityChanged", _pack_locality(report.locality)])
    if isinstance(report, HelloFrom):
        return _json(["HelloFrom", [report.identity.hex(), *report[1:]]])
    if isinstance(report, (KeysComing, FewDescriptors)):
        return _json([type(report).__name__, []])
    if isinstance(report, KeysChanged):
        return _json(["KeysChanged", list(report)])
    if isinstance(report, ListProven):
        return _json(["ListProven", [report.version, report.octets.hex()]])
    if isinstance(report, LinkLost):
        return _json(["LinkLost", report.identity.hex()])
    if isinstance(report, NameResolved):
        return _json(["NameResolved", [report.host, report.addresses]])
    if isinstance(report, PeerJudged):
        return _json(["PeerJudged", list(report)])
    if isinstance(report, PeerRefused):
        return _json(["PeerRefused", list(report)])
    if isinstance(report, PairingsChanged):
        grants = [[key, grant.everything, sorted(grant.names)] for key, grant in report.grants]
        return _json(["PairingsChanged", [grants, report.introduction, report.is_private]])
    if isinstance(report, (Pressure, Dropped, SubscriptionsFull, WayTried, Redirected, ItemOpened)):
        return _json([type(report).__name__, list(report)])
    if isinstance(report, Restored):
        return _json(["Restored", [list(map(_pack_letter, report.letters)), report.streams, report.taken]])
    if isinstance(report, DirectAccepted):
        # The connection's secret is left out of the journal.
        return _json(["DirectAccepted", [report.link, report.attempt]])
    if isinstance(
        report, (Persisted, NotPersisted, RouteFound, Taken, DirectLost, DirectShared, DirectWritten, CircuitReport)
    ):
        return _json([type(report).__name__, list(report)])
    return _json([type(report).__name__, report.link])


def _pack_letter(durable_message: StoredMessage) -> object:
    frames = [base64.b64encode(frame).decode() for frame in durable_message.content]
    return [
        durable_message.peer,
        durable_message.number,
        durable_message.group,
        frames,
        durable_message.left,
        durable_message.stream,
    ]


def _without_contents(report: Report) -> Report:
    """Replace the contents of stored messages by zeros of the same size."""
    if not isinstance(report, Restored):
        return report
    letters = (
        letter._replace(content=tuple(bytes(len(frame)) for frame in letter.content)) for letter in report.letters
    )
    return report._replace(letters=tuple(letters))


def _unpack_letter(value: Any) -> StoredMessage:
    peer, number, group, frames, left, stream = value
    content = tuple(base64.b64decode(frame, validate=True) for frame in frames)
    return StoredMessage(PeerId.parse(peer), int(number), str(group), content, float(left), int(stream))


def _unpack_places(value: Any) -> tuple[tuple[PeerId, int, int], ...]:
    return tuple((PeerId.parse(peer), int(stream), int(number)) for peer, stream, number in value)


def _unpack_restored(letters: Any, streams: Any, taken: Any) -> Restored:
    return Restored(tuple(map(_unpack_letter, letters)), _unpack_places(streams), _unpack_places(taken))


def _unpack_hello_from(identity: str, address: str, groups: Any, refused: Any, rekeyed: bool) -> HelloFrom:
    return HelloFrom(bytes.fromhex(identity), address, None if groups is None else tuple(groups), refused, rekeyed)


def _unpack_judged(peer: str, refused: Any, groups: Any) -> PeerJudged:
    return PeerJudged(PeerId.parse(peer), refused, None if groups is None else tuple(groups))


def _unpack_pairings(grants: Any, introduction: str, is_private: bool) -> PairingsChanged:
    rights = tuple((key, Grant(whole, frozenset(names))) for key, whole, names in grants)
    return PairingsChanged(rights, introduction, is_private)


_REPORTS: Final[Mapping[str, Callable[[Any], Report]]] = {
    "LocalityChanged": lambda value: LocalityChanged(_unpack_locality(value)),
    "HelloFrom": lambda value: _unpack_hello_from(*value),
    "KeysComing": lambda value: KeysComing(),
    "FewDescriptors": lambda value: FewDescriptors(),
    "KeysChanged": lambda value: KeysChanged(*value),
    "ListProven": lambda value: ListProven(value[0], bytes.fromhex(value[1])),
    "NameResolved": lambda value: NameResolved(value[0], tuple(value[1])),
    "PeerJudged": lambda value: _unpack_judged(*value),
    "PairingsChanged": lambda value: _unpack_pairings(*value),
    "ItemOpened": lambda value: ItemOpened(*value),
    "Redirected": lambda value: Redirected(*value),
    "PeerRefused": lambda value: PeerRefused(*value),
    "Pressure": lambda value: Pressure(*value),
    "Restored": lambda value: _unpack_restored(*value),
    "Persisted": lambda value: Persisted(*value),
    "RouteFound": lambda value: RouteFound(*value),
    "NotPersisted": lambda value: NotPersisted(*value),
    "Dropped": lambda value: Dropped(PeerId.parse(value[0]), value[1]),
    "SubscriptionsFull": lambda value: SubscriptionsFull(tuple(value[0]), *value[1:]),
    "Taken": lambda value: Taken(PeerId.parse(value[0]), *value[1:]),
    "DirectAccepted": lambda value: DirectAccepted(value[0], value[1], b""),
    "DirectWritten": lambda value: DirectWritten(*value),
    "DirectShared": lambda value: DirectShared(*value),
    "DirectLost": lambda value: DirectLost(*value),
    "DoorOpened": lambda value: DoorOpened(*value),
    "PathWorks": lambda value: PathWorks(*value),
    "WayTried": lambda value: WayTried(*value),
    "Replied": lambda value: Replied(*value),
    "AddressRulesSet": lambda value: AddressRulesSet(),
    "DirectReady": DirectReady,
    "DirectFailed": DirectFailed,
    "DirectStalled": DirectStalled,
    "LinkWritable": LinkWritable,
    "LinkFailed": LinkFailed,
    "LinkLost": lambda value: LinkLost(bytes.fromhex(value)),
    "LinkRefused": LinkRefused,
    "LinkAnswered": LinkAnswered,
    "LinkBlocked": lambda link: LinkBlocked(link, (b"",)),
}


def _unpack_report(data: bytes) -> tuple[Any, ...]:
    name, value = json.loads(data)
    return (_REPORTS[name](value),)


def _pack_group(group: str) -> bytes:
    raw = group.encode()
    return _U16.pack(len(raw)) + raw


def _unpack_group(data: bytes) -> tuple[str, bytes]:
    end = 2 + _U16.unpack_from(data)[0]
    return data[2:end].decode(), data[end:]


def _pack_connect(endpoint: Endpoint, peer: PeerId | None) -> bytes:
    return _json([endpoint.contact, peer])


def _unpack_connect(data: bytes) -> tuple[Any, ...]:
    endpoint, peer = json.loads(data)
    return (Endpoint.parse(endpoint), None if peer is None else PeerId.parse(peer))


def _unpack_shout(data: bytes) -> tuple[Any, ...]:
    group, rest = _unpack_group(data)
    return (group, _unpack_sent(rest))


def _unpack_shout_to(data: bytes) -> tuple[Any, ...]:
    return (PeerId.parse(data[:16]), *_unpack_shout(data[16:]))


def _unpack_post(data: bytes) -> tuple[Any, ...]:
    group, rest = _unpack_group(data[24:])
    return (PeerId.parse(data[:16]), _U64.unpack_from(data, 16)[0], group, _unpack_frames(rest, exact=True))


def _unpack_keep(data: bytes) -> tuple[Any, ...]:
    return (*_unpack_post(data[8:]), _F64.unpack_from(data)[0])


def _unpack_bundle(data: bytes) -> tuple[Any, ...]:
    return (PeerId.parse(data[:16]), *_unpack_shout_bundle(data[16:]))


def _unpack_shout_bundle(data: bytes) -> tuple[Any, ...]:
    group, rest = _unpack_group(data)
    frames = _unpack_frames(rest[2:], exact=True)
    each = _U16.unpack_from(rest)[0]
    return (group, tuple(frames[at : at + each] for at in range(0, len(frames), each)))


def _unpack_shout_mixed(data: bytes) -> tuple[Any, ...]:
    groups, rest = _unpack_frames(data)
    return json.loads(groups), _unpack_shout_bundle(_pack_group("") + rest)[1]


def _unpack_lossless(data: bytes) -> tuple[Any, ...]:
    """Decode a call that has sent numbered messages: its ``Care``, the name of its method, and its other arguments."""
    method, rest = _unpack_group(data[1:])
    peer, (group, rest) = PeerId.parse(rest[:16]), _unpack_group(rest[16:])
    contents = tuple(_unpack_frames(packed, exact=True) for packed in _unpack_frames(rest))
    values = {"peer": peer, "group": group, "contents": contents, "content": contents[0]}
    return data[0], method, tuple(values[name] for name in _LOSSLESS_CALLS[method])


def _unpack_arrived(data: bytes) -> tuple[bytes, ...]:
    """Decode a received message. If the node will split or reassemble the message, frames without recorded contents are
    restored at their original size, because the node checks the sizes."""
    frames = _unpack_frames(data)
    if len(frames) < _RECORDED_FRAMES or frames[1][2:3] not in _COMBINED:
        return frames
    if frames[1][2] == NUMBERED and is_single(frames[1]):
        return frames
    frames = _unpack_frames(data, exact=True)
    if len(frames) == _RECORDED_FRAMES + 2 and frames[1][2:3] == _CHUNK:
        beginning, rest = struct.unpack_from(">II", data, 4 * (_RECORDED_FRAMES + 1))
        if rest & _ELIDED and not beginning & _ELIDED:
            return (*frames[:2], frames[2] + frames[3])
    return frames


def _unpack_datagram(data: bytes) -> tuple[Any, ...]:
    address, rest = _unpack_group(data)
    return (rest[2:], (address, _U16.unpack_from(rest)[0]))


Encoder = Callable[[tuple[Any, ...]], bytes]


def input_encoders(contents: bool) -> dict[str, tuple[Kind, Encoder]]:
    """Return the record type and the encoder for each recorded input, by the name of the input's method. The encoder
    takes the tuple of the method's arguments.

    With ``contents`` False, only the sizes of the application's messages are recorded.
    """
    pack = pack_frames if contents else lambda frames: _pack_sizes(frames, 0)
    arrived = pack_frames if contents else _pack_arrived

    def pack_contents(contents: Sequence[Content]) -> bytes:
        return _U16.pack(len(contents[0])) + pack([frame for content in contents for frame in content])

    def pack_lossless(care: int, method: str, arguments: Sequence[Any]) -> bytes:
        values = dict(zip(_LOSSLESS_CALLS[method], arguments, strict=True))
        receiver = values.get("peer", NOBODY).octets + _pack_group(values.get("group", ""))
        messages = tuple(map(pack, values.get("contents") or (values["content"],)))
        return b"".join((bytes((care,)), _pack_group(method), receiver, pack_frames(messages)))

    encoders: dict[Kind, Encoder] = {
        Kind.SHOUT_MIXED: lambda a: pack_frames((_json(a[0]), pack_contents(a[1]))),
        Kind.LOSSLESS: lambda a: pack_lossless(*a),
        Kind.START: lambda a: _json(_pack_locality(a[0])),
        Kind.STOP: lambda a: b"",
        Kind.FAREWELL: lambda a: b"",
        Kind.HANDLE_TIMEOUT: lambda a: b"",
        Kind.RECEIVE_FRAMES: lambda a: arrived(_without_secrets(a[0])),
        Kind.RECEIVE_DATAGRAM: lambda a: _pack_group(a[1][0]) + _U16.pack(a[1][1]) + a[0],
        Kind.RECEIVE_REPORT: lambda a: _pack_report(a[0] if contents else _without_contents(a[0])),
        Kind.JOIN: lambda a: a[0].encode(),
        Kind.LEAVE: lambda a: a[0].encode(),
        Kind.CONTEST: lambda a: a[0].encode(),
        Kind.CONNECT: lambda a: _pack_connect(*a),
        Kind.WHISPER: lambda a: a[0].octets + pack(a[1]),
        Kind.SHOUT: lambda a: _pack_group(a[0]) + pack(a[1]),
        Kind.SHOUT_TO: lambda a: a[0].octets + _pack_group(a[1]) + pack(a[2]),
        Kind.SHED: lambda a: a[0].octets,
        Kind.POST: lambda a: a[0].octets + _U64.pack(a[1]) + _pack_group(a[2]) + pack(a[3]),
        Kind.BUNDLE: lambda a: a[0].octets + _pack_group(a[1]) + pack_contents(a[2]),
        Kind.SHOUT_BUNDLE: lambda a: _pack_group(a[0]) + pack_contents(a[1]),
        Kind.KEEP: lambda a: _F64.pack(a[4]) + a[0].octets + _U64.pack(a[1]) + _pack_group(a[2]) + pack(a[3]),
        Kind.WHISPER_FROM: lambda a: a[0].octets + a[1].octets + pack(a[2]),
        Kind.SHOUT_FROM: lambda a: a[0].octets + _pack_group(a[1]) + pack(a[2]),
        Kind.CHANGE: lambda a: _json([a[0], list(a[1])]),
        Kind.SET_HEADER: lambda a: _json(list(a)),
    }
    return {kind.name.lower(): (kind, encode) for kind, encode in encoders.items()}


_DECODERS: Final[dict[Kind, Callable[[bytes], tuple[Any, ...]]]] = {
    Kind.ANSWER: _unpack_answer,
    Kind.PROFILE: lambda data: (json.loads(data),),
    Kind.CHECKPOINT: lambda data: (data,),
    Kind.EVENTS: lambda data: (_U64.unpack_from(data)[0], _U32.unpack_from(data, 8)[0]),
    Kind.REFUSED: lambda data: _U64.unpack(data),
    Kind.END: lambda data: (),
    Kind.SET_HEADER: lambda data: tuple(json.loads(data)),
    Kind.START: lambda data: (_unpack_locality(json.loads(data)),),
    Kind.STOP: lambda data: (),
    Kind.FAREWELL: lambda data: (),
    Kind.HANDLE_TIMEOUT: lambda data: (),
    Kind.RECEIVE_FRAMES: lambda data: (_unpack_arrived(data),),
    Kind.RECEIVE_DATAGRAM: _unpack_datagram,
    Kind.RECEIVE_REPORT: _unpack_report,
    Kind.JOIN: lambda data: (data.decode(),),
    Kind.LEAVE: lambda data: (data.decode(),),
    Kind.CONTEST: lambda data: (data.decode(),),
    Kind.CONNECT: _unpack_connect,
    Kind.WHISPER: lambda data: (PeerId.parse(data[:16]), _unpack_sent(data[16:])),
    Kind.SHOUT: _unpack_shout,
    Kind.SHOUT_TO: _unpack_shout_to,
    Kind.SHED: lambda data: (PeerId.parse(data),),
    Kind.POST: _unpack_post,
    Kind.LOSSLESS: _unpack_lossless,
    Kind.SHOUT_MIXED: _unpack_shout_mixed,
    Kind.BUNDLE: _unpack_bundle,
    Kind.SHOUT_BUNDLE: _unpack_shout_bundle,
    Kind.KEEP: _unpack_keep,
    Kind.WHISPER_FROM: lambda data: (PeerId.parse(data[:16]), PeerId.parse(data[16:32]), _unpack_sent(data[32:])),
    Kind.SHOUT_FROM: _unpack_shout_to,
    Kind.CHANGE: lambda data: tuple(json.loads(data)),
}


def _plain_arrived(data: bytes) -> tuple[Any, ...]:
    """Decode a received message as its sender and its frames. The first frame is a marker byte and the sender's UUID,
    unless a stranger has sent it."""
    frames = _unpack_frames(data)
    return (PeerId.parse(frames[0][1:]), frames[1:]) if frames and len(frames[0]) == _IDENTITY_BYTES else (frames,)


_PLAIN_DECODERS: Final[dict[Kind, Callable[[bytes], tuple[Any, ...]]]] = _DECODERS | {
    Kind.START: lambda data: tuple(json.loads(data)),
    Kind.RECEIVE_FRAMES: _plain_arrived,
    Kind.RECEIVE_REPORT: lambda data: tuple(json.loads(data)),
    Kind.CONNECT: lambda data: tuple(json.loads(data)),
}


def decode_payload(kind: int, payload: bytes) -> tuple[Kind, tuple[Any, ...]]:
    """Decode a journal record: the type of the recorded input, and its arguments. Raises DecodeError."""
    return _decode(_DECODERS, kind, payload)


def plain_payload(kind: int, payload: bytes) -> tuple[Kind, tuple[Any, ...]]:
    """Like ``decode_payload``, for the journal of any version: the arguments are JSON values, bytes and tuples."""
    return _decode(_PLAIN_DECODERS, kind, payload)


def _decode(
    decoders: Mapping[Kind, Callable[[bytes], tuple[Any, ...]]], kind: int, payload: bytes
) -> tuple[Kind, tuple[Any, ...]]:
    try:
        known = Kind(kind)
        return known, decoders[known](payload)
    except (AttributeError, IndexError, KeyError, RecursionError, TypeError, ValueError, struct.error) as error:
        if isinstance(error, DecodeError):
            raise
        raise DecodeError(f"a record makes no sense ({error!r})") from error
