"""The journal format: a recording of all inputs of a node. Replaying them produces the same events again.

    zyre journal 1\\n                                  the version line
    block   >II  size in bytes, CRC-32 of the records  written at once, so only the last one can be incomplete
      record  >IBd  size of the payload, Kind, time    then the payload

Each file begins with a PROFILE record: the node's identity, its settings, and the version of zyre. If the file
continues an earlier one, a CHECKPOINT record with the node's state follows, so that every file can be replayed alone.
Then come the inputs in order. Only the version that wrote a journal replays it, but later versions list its inputs.

Three other records appear between the inputs. EVENTS has a checksum of all events so far. REFUSED marks a message that
the transport did not accept. ANSWER has the result of a call for a direct connection: whether an offer was possible,
how many messages had arrived when the connection was closed, or the messages that it handed back.

This module has no file access: engine/storage/journal_file.py writes journals, and sim/replay.py reads them.
"""

from __future__ import annotations

import json
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import asdict
from typing import Any, Final, NamedTuple

from zyre.config import ClusterConfig, Limits, NodeConfig, Timing
from zyre.core.journal.inputs import Kind, decode_payload, encode_answer, input_encoders
from zyre.core.profile import NodeProfile
from zyre.errors import DecodeError, UsageError
from zyre.events import Enter, Event, Shout, Updated, Whisper
from zyre.identity import PeerId
from zyre.large_content import frames_of

__all__ = [
    "BLOCK",
    "VERSION_LINE",
    "Decoder",
    "EventDigest",
    "Kind",
    "Record",
    "decode_profile",
    "decode_records",
    "encode_answer",
    "encode_block",
    "encode_profile",
    "encode_record",
    "input_encoders",
]

VERSION_LINE: Final = b"zyre journal 1\n"
BLOCK: Final = struct.Struct(">II")
_RECORD: Final = struct.Struct(">IBd")
#: Upper limit for the timestamps in a journal, in seconds. A damaged journal could contain a time so large that adding
#: a timer's delay to it has no effect, and its replay would never end. Real timestamps are far below the limit, because
#: monotonic clocks count from the start of the computer.
_MAX_TIMESTAMP: Final = float(1 << 31)
_U32: Final = struct.Struct(">I")
_U64: Final = struct.Struct(">Q")

Decoder = Callable[[int, bytes], tuple[Kind, tuple[Any, ...]]]
"""Takes the type and the payload of a record, and returns its type and its arguments."""


class Record(NamedTuple):
    """A decoded record of a journal, the recording of a node's inputs. ``now`` is the time in seconds by the clock of
    the recorded node."""

    now: float
    kind: Kind
    arguments: tuple[Any, ...]


# -- encoding and decoding of records ----------------------------------------------------------------------------------


def encode_record(kind: Kind, now: float, payload: bytes) -> bytes:
    return _RECORD.pack(len(payload), kind, now) + payload


def encode_block(records: bytes | bytearray) -> bytes:
    """Make a block of the journal from encoded records: add their size and checksum."""
    return BLOCK.pack(len(records), zlib.crc32(records)) + records


def decode_records(records: bytes, checksum: int, decode: Decoder = decode_payload) -> Iterator[Record]:
    """Decode the records in a block of the journal. Raises DecodeError."""
    if zlib.crc32(records) != checksum:
        raise DecodeError("a block is not as it was written")
    position = 0
    while position < len(records):
        yield _decode_record(records, position, decode)
        position += _RECORD.size + _U32.unpack_from(records, position)[0]


def _decode_record(records: bytes, position: int, decode: Decoder) -> Record:
    if position + _RECORD.size > len(records):
        raise DecodeError("a record is longer than its block")
    size, kind, now = _RECORD.unpack_from(records, position)
    if not 0 <= now < _MAX_TIMESTAMP:
        raise DecodeError(f"a record is of the time {now:g}")
    begin = position + _RECORD.size
    if begin + size > len(records):
        raise DecodeError("a record is longer than its block")
    return Record(now, *decode(kind, records[begin : begin + size]))


# -- identity and settings of the recorded node ------------------------------------------------------------------------


def encode_profile(profile: NodeProfile, **about: object) -> bytes:
    """Encode the payload of a PROFILE record: the node's identity and settings, and further data ``about`` the
    recording."""
    about |= {
        "identity": profile.identity,
        "name": profile.name,
        "headers": dict(profile.headers),
        "groups": profile.groups,
        "port": profile.cluster.port,
        "cluster": profile.cluster.name,
        "config": asdict(profile.config),
        "extensions": sorted(profile.extensions),
        "incarnation": profile.incarnation,
        "public_key": profile.public_key,
        "proven": profile.proven,
        "certificate": profile.certificate,
        "told_version": profile.version,
        "presumes_paired": profile.presumes_paired,
        "is_open": profile.is_open,
    }
    return json.dumps(about, ensure_ascii=False).encode()


def decode_profile(about: Mapping[str, Any]) -> NodeProfile:
    """Decode the node's identity and settings from a PROFILE record. Raises DecodeError."""
    try:
        config = dict(about["config"])
        timing, limits = Timing(**config.pop("timing")), Limits(**config.pop("limits"))
        return NodeProfile(
            identity=PeerId.parse(about["identity"]),
            name=str(about["name"]),
            headers=dict(about["headers"]),
            groups=tuple(about["groups"]),
            cluster=ClusterConfig(about["port"], str(about["cluster"])),
            config=NodeConfig(timing=timing, limits=limits, **config),
            extensions=frozenset(about["extensions"]),
            incarnation=int(about["incarnation"]),
            public_key=str(about["public_key"]),
            proven=about["proven"] is True,
            certificate=str(about["certificate"]),
            version=str(about["told_version"]),
            presumes_paired=about["presumes_paired"] is True,
            is_open=about["is_open"] is True,
        )
    except (AttributeError, KeyError, TypeError, ValueError, UsageError) as error:
        raise DecodeError(f"the profile of the node makes no sense ({error!r})") from error


# -- checksum of events ------------------------------------------------------------------------------------------------


class EventDigest:
    """Number and checksum of a node's events, to compare a replay with the recording.

    With ``contents`` False, the contents of messages are left out, because they were not recorded.
    """

    __slots__ = ("_contents", "count", "value")

    def __init__(self, contents: bool, count: int = 0, value: int = 0) -> None:
        self._contents = contents
        self.count = count
        self.value = value

    def add(self, events: Iterable[Event]) -> None:
        value = self.value
        for event in events:
            self.count += 1
            value = zlib.crc32(_bytes_of(event), value)
            if isinstance(event, (Whisper, Shout)):
                frames = frames_of(event)
                value = zlib.crc32(_U32.pack(len(frames)), value)
                if self._contents:
                    for frame in frames:
                        value = zlib.crc32(frame, value)
        self.value = value

    def encode(self) -> bytes:
        """Encode the number and the checksum of all events so far, for an EVENTS record of the recording."""
        return _U64.pack(self.count) + _U32.pack(self.value)


def _bytes_of(event: Event) -> bytes:
    if isinstance(event, Whisper):
        return event.peer.encode()
    if isinstance(event, Shout):
        return f"{event.peer}{event.group}".encode()
    text = [type(event).__name__, event.peer, event.name]
    if isinstance(event, Enter):
        text += [
            event.address,
            *sorted(event.groups),
            *(f"{key}={event.headers[key]}" for key in sorted(event.headers)),
        ]
    elif isinstance(event, Updated):
        text += [*sorted(event.removed), *(f"{key}={event.changed[key]}" for key in sorted(event.changed))]
    else:
        text += [str(getattr(event, name, "")) for name in ("reason", "group", "missed")]
    return "\0".join(text).encode()
