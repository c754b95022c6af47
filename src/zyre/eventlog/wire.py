"""Messages between the event logs of the members of a group. Numbers are big-endian.

    every message  version, 1 byte | kind, 1 | group, string    then the fields of its kind

    HEADS          life of the sender, 8 | flags, 1 | streams    each: writer, 16 | life, 8 | first, 8 | last, 8
    DIGEST         hash of all streams and their last numbers, 8
    FETCH          streams                                       each: writer, 16 | life, 8 | number, 8
    RECORDS        writer, 16 | life, 8 | first number, 8 | name, string | records
    GONE           writer, 16 | life, 8 | first, 8 | last, 8
    ACK            number of received bytes, 4 | number of the last record of the receiver that has arrived, 8
    PROBE          no fields: asks for an ACK
    CLOSED         no fields: the program of the sender has closed the log
    SEVERAL        only on a branch of a tree                    each: age in milliseconds, 8 | size, 4 | RECORDS

    records        frames of each, 1 | flags, 1 | count, 2 | sizes, 4 each | times, 8 each | all frames

HEADS, DIGEST and RECORDS have two more frames. The first has the age of the records in seconds (8 bytes), and is empty
if they are new. The second is a ``Reach``; see zyre.services.reach.

RECORDS can have a further frame, its *causes*: the streams of other writers that have grown at the sender since its
last RECORDS to this receiver. Each is listed as in HEADS. The records may be reactions to these, so readers wait for
them. SEVERAL can have causes in the same place, after two empty frames: the records that its sender will forward later.

A stream contains the records that one node has appended during one run, numbered from 1. ``life`` is the writer id,
which identifies that run. If all frames have the same size, the flag EQUAL is set, and the size is sent only once. The
next three bits of the flags are the form of the records; see zyre.eventlog.values. A received batch is validated at
once, but split into records only when a program reads it. The files of a log store RECORDS messages unchanged.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, chain
from typing import Any, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.codec import Number8
from zyre.wire.fields import Cursor, pack_string

__all__ = [
    "ACK",
    "CLOSED",
    "DIGEST",
    "FETCH",
    "GONE",
    "HEADS",
    "MAX_FRAMES",
    "MAX_RECORDS",
    "MAX_STREAMS",
    "PROBE",
    "RECORDS",
    "SEVERAL",
    "Batch",
    "Content",
    "Heads",
    "Span",
    "StreamKey",
    "decode_ack",
    "decode_age",
    "decode_causes",
    "decode_digest",
    "decode_fetch",
    "decode_gone",
    "decode_heads",
    "decode_records",
    "decode_several",
    "encode_ack",
    "encode_age",
    "encode_begin",
    "encode_causes",
    "encode_closed",
    "encode_digest",
    "encode_fetch",
    "encode_gone",
    "encode_heads",
    "encode_probe",
    "encode_records",
    "encode_several",
    "joined",
    "open_message",
    "part_of",
    "tail_of",
]

VERSION: Final = 1
HEADS: Final = 1
DIGEST: Final = 2
FETCH: Final = 3
RECORDS: Final = 4
GONE: Final = 5
ACK: Final = 6
PROBE: Final = 7
CLOSED: Final = 8
SEVERAL: Final = 9

#: Largest number of records in one message. Longer messages would delay their first records, and save little.
MAX_RECORDS: Final = 1024
#: Largest number of frames in one record: this number is stored in one byte.
MAX_FRAMES: Final = 255
#: Largest number of streams in one HEADS or FETCH, which then has 40 kB. Longer lists take several messages.
MAX_STREAMS: Final = 1000
#: Largest valid time in microseconds since 1970, in the year 2255. Some systems cannot represent later dates.
_MAX_TIMESTAMP: Final = 1 << 53
#: Record numbers must be below this limit. The headroom ensures that adding to one cannot overflow eight bytes.
_RECORD_NUMBER_LIMIT: Final = 1 << 62
#: Largest age of records in seconds: 300 years.
_MAX_AGE_SECONDS: Final = 10**10

_ASKS: Final = 1
_ENDS: Final = 2
_SENDS: Final = 4
_EQUAL: Final = 1
_FORM_SHIFT: Final = 1
_MAX_FORM: Final = 7
_SPAN: Final = struct.Struct(">16sQQQ")
_PLACE: Final = struct.Struct(">16sQQ")
_HEAD: Final = struct.Struct(">BBH")
#: The layout of a batch with a single record: its header, the size of its frames and its time. This is the most
#: frequent message, so these fields are packed in one step.
_SINGLE: Final = struct.Struct(">BBHIQ")
_AGED: Final = struct.Struct(">QI")
_KEY: Final = struct.Struct(">16sQ")
_NOWHERE: Final = None, 0, 0

#: The frames of one record.
Content: TypeAlias = tuple[bytes, ...]
#: Identifies a stream: the writer's identity, and the writer id of one of its runs.
StreamKey: TypeAlias = tuple[PeerId, Number8]


class Span(NamedTuple):
    """The part of a stream that a member has: the numbers of its first and its last record."""

    key: StreamKey
    first: int
    last: int


class Heads(NamedTuple):
    """A decoded HEADS message: a list of streams."""

    writer_id: int
    asks: bool
    """Whether the receiver must answer with its own HEADS."""
    ends: bool
    """Whether this is the last message of the list, which can take several."""
    sends: bool
    """Whether the sender will send its new records to the receiver without a request."""
    spans: list[Span]


class Parts(NamedTuple):
    """The parts of an encoded batch of records."""

    size: int
    """Size of each frame, or 0 if they differ."""
    sizes: memoryview
    times: memoryview
    body: memoryview

    def all_sizes(self) -> bytes | memoryview:
        """The encoded size of each frame."""
        return bytes(self.sizes) * (len(self.body) // self.size) if self.size else self.sizes


class Batch:
    """Consecutive records of one stream (the records from one run of a node), as one encoded message. If the log has
    removed some of them at the beginning, ``kept`` is the number of the first remaining one."""

    __slots__ = (
        "_body",
        "frames",
        "_size",
        "born",
        "end",
        "first",
        "form",
        "frame",
        "kept",
        "key",
        "name",
        "time",
        "where",
    )

    def __init__(self, frame: bytes, key: StreamKey, name: str, first: int, start: int) -> None:
        """Raises DecodeError if the records, which begin at ``start``, are malformed."""
        if len(frame) < start + _SINGLE.size:
            raise DecodeError("records are truncated")
        frames, flags, count, size, time = _SINGLE.unpack_from(frame, start)
        form, flags = flags >> _FORM_SHIFT, flags & _EQUAL
        if form > _MAX_FORM or not frames or not 0 < count <= MAX_RECORDS or not 0 < first < _RECORD_NUMBER_LIMIT:
            raise DecodeError("records have unknown flags or an invalid count")
        pieces = count * frames
        self._body = start + _HEAD.size + 4 * (1 if flags else pieces) + 8 * count
        self._size = size if flags else 0
        """Size of each frame, or 0 if they differ."""
        if count > 1 or not flags:
            if len(frame) < self._body:
                raise DecodeError("records are truncated")
            time = max(struct.unpack_from(f">{count}Q", frame, self._body - 8 * count))
        size = size * pieces if flags else sum(struct.unpack_from(f">{pieces}I", frame, start + _HEAD.size))
        if size != len(frame) - self._body or (flags and not size) or time > _MAX_TIMESTAMP:
            raise DecodeError("sizes or times of records are wrong")
        self.born = 0.0
        """The time at which these records were new, on this node's monotonic clock. Expiry uses this value instead of
        ``time``, because a writer's date can be wrong by years."""
        self.frames: int = frames
        """Number of frames of each record."""
        self.form: int = form
        """What the frames of each record mean; see zyre.eventlog.values."""
        self.time = time
        """The latest time of a record, in microseconds since 1970."""
        self.frame = frame
        self.key = key
        self.name = name
        self.first = self.kept = first
        self.end = first + count - 1
        """Number of the last record."""
        self.where: tuple[Any, int, int] = _NOWHERE
        """Where a stored log has this batch: the ``load``, ``start`` and ``stop`` of a page with only this batch; see
        zyre.eventlog.pages. If ``load`` is None, the batch must stay in memory."""

    def is_like(self, other: Batch) -> bool:
        """Whether the records of both batches have the same form and number of frames, and so fit into one batch."""
        return self.frames == other.frames and self.form == other.form

    def parts(self) -> Parts:
        """Return the encoded records in parts, without copying them."""
        count = self.end - self.first + 1
        times = self._body - 8 * count
        view = memoryview(self.frame)
        sizes = view[times - 4 * (1 if self._size else count * self.frames) : times]
        return Parts(self._size, sizes, view[times : self._body], view[self._body :])

    def times(self) -> tuple[int, ...]:
        """Return the time of each record in microseconds since 1970."""
        count = self.end - self.first + 1
        return struct.unpack_from(f">{count}Q", self.frame, self._body - 8 * count)

    def time_of(self, number: int) -> int:
        """Return the time of one record in microseconds since 1970."""
        start = self._body - 8 * (self.end - number + 1)
        return int.from_bytes(self.frame[start : start + 8], "big")

    def contents(self) -> Iterator[Content]:
        """Iterate over the frames of each record."""
        if self._size:
            if self._size == len(self.frame) - self._body:  # one record with one frame
                return iter(((self.frame[self._body :],),))
            return struct.iter_unpack(f"{self._size}s" * self.frames, memoryview(self.frame)[self._body :])
        count = self.end - self.first + 1
        pieces = count * self.frames
        sizes = struct.unpack_from(f">{pieces}I", self.frame, self._body - 8 * count - 4 * pieces)
        ends = list(accumulate(sizes, initial=self._body))
        frames = map(self.frame.__getitem__, map(slice, ends, ends[1:]))
        return zip(*[frames] * self.frames, strict=True)


# -- RECORDS -----------------------------------------------------------------------------------------------------------


def encode_records(
    group: str, key: StreamKey, name: str, first: int, times: Sequence[int], contents: Sequence[Content], form: int = 0
) -> Batch:
    """Encode up to ``MAX_RECORDS`` records, which must have the same number of frames, as one RECORDS message."""
    begin = _stream_begin(group, key) + first.to_bytes(8, "big") + _packed(name)
    if len(contents) == 1 and len(contents[0]) == 1 and (size := len(contents[0][0])):
        head = begin + _SINGLE.pack(1, form << _FORM_SHIFT | _EQUAL, 1, size, times[0])
        return Batch(head + contents[0][0], key, name, first, len(begin))
    frames = list(chain.from_iterable(contents))
    sizes = list(map(len, frames))
    equal = sizes[0] > 0 and min(sizes) == max(sizes)
    if equal:
        del sizes[1:]
    frames[:0] = (
        begin,
        _HEAD.pack(len(contents[0]), form << _FORM_SHIFT | (_EQUAL if equal else 0), len(contents)),
        struct.pack(f">{len(sizes)}I{len(times)}Q", *sizes, *times),
    )
    return Batch(b"".join(frames), key, name, first, len(begin))


def decode_records(frame: bytes) -> Batch:
    """Decode a RECORDS message. Raises DecodeError."""
    try:
        number = 3 + frame[2] + _KEY.size
        end = number + 9 + frame[number + 8]
    except IndexError:
        raise DecodeError("records are truncated") from None
    key = _key_of(frame[number - _KEY.size : number])
    return Batch(frame, key, _text_of(frame[number + 9 : end]), int.from_bytes(frame[number : number + 8], "big"), end)


# Most messages have the same group, writer and name as the previous one, so the conversions of these fields are cached.


@lru_cache(maxsize=1000)
def _stream_begin(group: str, key: StreamKey) -> bytes:
    return encode_begin(RECORDS, group) + _KEY.pack(key[0].octets, key[1])


@lru_cache(maxsize=1000)
def _key_of(data: bytes) -> StreamKey:
    writer, writer_id = _KEY.unpack(data)
    return PeerId.parse(writer), writer_id


@lru_cache(maxsize=1000)
def _packed(text: str) -> bytes:
    return pack_string(text)


@lru_cache(maxsize=1000)
def _text_of(data: bytes) -> str:
    return data.decode("utf-8", "replace")


def tail_of(batch: Batch, number: int) -> Batch:
    """Return a batch without the records before ``number``."""
    return part_of(batch, number, batch.end)


def part_of(batch: Batch, first: int, last: int) -> Batch:
    """Return a batch with only the records ``first`` to ``last``."""
    if (first, last) == (batch.first, batch.end):
        return batch
    kept = slice(first - batch.first, last - batch.first + 1)
    group = open_message(batch.frame)[1]
    contents = list(batch.contents())[kept]
    part = encode_records(group, batch.key, batch.name, first, batch.times()[kept], contents, batch.form)
    part.born = batch.born
    return part


def joined(batches: Sequence[Batch]) -> Batch:
    """Combine consecutive batches into one, without decoding their records. The batches must be alike; see
    ``Batch.is_like``."""
    first = batches[0]
    parts = [batch.parts() for batch in batches]
    size = parts[0].size
    equal = size > 0 and all(part.size == size for part in parts)
    start = len(first.frame) - sum(map(len, parts[0][1:])) - _HEAD.size
    frame = b"".join(
        (
            first.frame[:start],
            _HEAD.pack(
                first.frames, first.form << _FORM_SHIFT | (_EQUAL if equal else 0), batches[-1].end - first.first + 1
            ),
            *((parts[0].sizes,) if equal else (part.all_sizes() for part in parts)),
            *(part.times for part in parts),
            *(part.body for part in parts),
        )
    )
    whole = Batch(frame, first.key, first.name, first.first, start)
    whole.born = batches[-1].born
    return whole


def encode_age(age: float) -> bytes:
    """Encode the age of records, which is sent as a second frame after them."""
    return min(int(age), _MAX_AGE_SECONDS).to_bytes(8, "big")


def decode_age(frames: Sequence[bytes | memoryview]) -> float:
    """Return the age of a message's records in seconds. It is 0 if the frame is missing or empty, as with new
    records."""
    return float(min(int.from_bytes(frames[1][:8], "big"), _MAX_AGE_SECONDS)) if len(frames) > 1 else 0.0


def encode_several(group: str, batches: Iterable[Batch], now: float) -> bytes:
    """Encode the records of several streams as one message."""
    parts = [encode_begin(SEVERAL, group)]
    for batch in batches:
        parts += (
            _AGED.pack(int(1000 * min(max(0.0, now - batch.born), _MAX_AGE_SECONDS)), len(batch.frame)),
            batch.frame,
        )
    return b"".join(parts)


def decode_several(group: str, cursor: Cursor) -> Iterator[tuple[Batch, float]]:
    """Decode the fields of SEVERAL: each batch, with its age in seconds. Raises DecodeError."""
    begin = encode_begin(RECORDS, group)
    while cursor.left:
        age, size = _AGED.unpack(cursor.raw(_AGED.size, "age of records"))
        if not (frame := cursor.raw(size, "records")).startswith(begin):
            raise DecodeError("records belong to another log")
        yield decode_records(frame), min(age / 1000, _MAX_AGE_SECONDS)


# -- the other messages ------------------------------------------------------------------------------------------------


def encode_begin(kind: int, group: str) -> bytes:
    """Encode the fields with which every message begins."""
    return bytes((VERSION, kind)) + pack_string(group)


def open_message(frame: bytes) -> tuple[int, str, int]:
    """Return the kind and the group of a message, and the position of its other fields. The kind is 0 for a message of
    a later version. Raises DecodeError."""
    end = 3 + frame[2] if len(frame) > 2 else 3
    if end > len(frame):
        raise DecodeError("the group is truncated")
    return (frame[1] if frame[0] == VERSION else 0), _text_of(frame[3:end]), end


def encode_heads(group: str, writer_id: int, spans: Sequence[Span], *, asks: bool, sends: bool) -> Iterator[bytes]:
    """Encode the list of all streams that a member has, in one or several messages."""
    for start in range(0, len(spans) or 1, MAX_STREAMS):
        part = spans[start : start + MAX_STREAMS]
        ends = start + MAX_STREAMS >= len(spans)
        flags = (_ASKS if asks and ends else 0) | (_ENDS if ends else 0) | (_SENDS if sends else 0)
        yield b"".join((encode_begin(HEADS, group), struct.pack(">QB", writer_id, flags), _pack_spans(part)))


def decode_heads(cursor: Cursor) -> Heads:
    """Decode the fields of HEADS. Raises DecodeError."""
    writer_id = cursor.number8("life")
    flags = cursor.number1("flags")
    return Heads(writer_id, bool(flags & _ASKS), bool(flags & _ENDS), bool(flags & _SENDS), _take_spans(cursor))


def encode_causes(spans: Sequence[Span]) -> bytes:
    """Encode the frame with the causes of RECORDS."""
    return _pack_spans(spans)


def decode_causes(frame: bytes | memoryview) -> list[Span]:
    """Decode the frame with the causes of RECORDS. Raises DecodeError."""
    return _take_spans(Cursor(bytes(frame), 0))


def _pack_spans(spans: Sequence[Span]) -> bytes:
    return b"".join(_SPAN.pack(span.key[0].octets, span.key[1], span.first, span.last) for span in spans)


def _take_spans(cursor: Cursor) -> list[Span]:
    entries = _rest(cursor, _SPAN.size)
    spans = [Span((PeerId.parse(writer), writer_id), *span) for writer, writer_id, *span in _SPAN.iter_unpack(entries)]
    _check(spans)
    return spans


def encode_digest(group: str, digest: int) -> bytes:
    """Encode the hash of a member's streams."""
    return encode_begin(DIGEST, group) + digest.to_bytes(8, "big")


def decode_digest(cursor: Cursor) -> int:
    """Decode the fields of DIGEST. Raises DecodeError."""
    return cursor.number8("hash")


def encode_fetch(group: str, places: Iterable[tuple[StreamKey, int]]) -> Iterator[bytes]:
    """Encode a request for records in one or several messages. ``places`` has the number of the first wanted record of
    each stream."""
    entries = [_PLACE.pack(key[0].octets, key[1], number) for key, number in places]
    for start in range(0, len(entries), MAX_STREAMS):
        yield encode_begin(FETCH, group) + b"".join(entries[start : start + MAX_STREAMS])


def decode_fetch(cursor: Cursor) -> list[tuple[StreamKey, int]]:
    """Decode the fields of FETCH. Raises DecodeError."""
    entries = _PLACE.iter_unpack(_rest(cursor, _PLACE.size))
    places = [((PeerId.parse(writer), writer_id), number) for writer, writer_id, number in entries]
    _check([Span(key, number, number) for key, number in places])
    return places


def encode_gone(group: str, span: Span) -> bytes:
    """Encode the notice that the sender does not have these records any more."""
    return encode_begin(GONE, group) + _SPAN.pack(span.key[0].octets, span.key[1], span.first, span.last)


def decode_gone(cursor: Cursor) -> Span:
    """Decode the fields of GONE. Raises DecodeError."""
    writer, writer_id, first, last = _SPAN.unpack(cursor.raw(_SPAN.size, "stream"))
    span = Span((PeerId.parse(writer), writer_id), first, last)
    _check([span])
    return span


def encode_ack(group: str, size: int, number: int) -> bytes:
    """Encode an ACK. ``size`` is the number of received bytes that it acknowledges, for flow control. ``number`` is the
    last record that we have of the stream of the member that gets the ACK."""
    return encode_begin(ACK, group) + struct.pack(">IQ", min(size, 0xFFFFFFFF), number)


def decode_ack(cursor: Cursor) -> tuple[int, int]:
    """Decode the fields of ACK. Raises DecodeError."""
    return cursor.number4("bytes"), cursor.number8("number")


def encode_probe(group: str) -> bytes:
    """Encode a request for an immediate ACK."""
    return encode_begin(PROBE, group)


def encode_closed(group: str) -> bytes:
    """Encode the notice that the sender has closed the log."""
    return encode_begin(CLOSED, group)


def _check(spans: Iterable[Span]) -> None:
    if any(not 0 < span.first <= span.last < _RECORD_NUMBER_LIMIT for span in spans):
        raise DecodeError("the numbers of records are wrong")


def _rest(cursor: Cursor, size: int) -> bytes:
    """Return the rest of a message, which must be a sequence of items with ``size`` bytes each. Raises DecodeError."""
    if cursor.left % size or cursor.left > size * MAX_STREAMS:
        raise DecodeError("the list of streams has a wrong size")
    return cursor.raw(cursor.left, "streams")
