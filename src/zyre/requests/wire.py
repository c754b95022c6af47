"""The messages for requests and replies. They are ordinary whispers and shouts.

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from enum import IntEnum
from functools import lru_cache
from types import MappingProxyType
from typing import Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_dictionary, pack_longstr, pack_string

__all__ = [
    "MAGIC",
    "NOT_PAIRED",
    "Answer",
    "Ask",
    "Cancel",
    "Credit",
    "End",
    "Fault",
    "Item",
    "Message",
    "Reason",
    "Stream",
    "decode",
    "encode_answer",
    "encode_ask",
    "encode_cancel",
    "encode_credit",
    "encode_end",
    "encode_fault",
    "encode_item",
    "encode_stream",
    "pack_ask",
    "without_middle",
]

MAGIC: Final = b"ZYC\x01"
#: The ``kind`` of a FAULT with the reason UNKNOWN, if the caller is not admitted to the service. The caller does not
#: learn whether the service exists.
NOT_PAIRED: Final = "not paired"
_HEADER = struct.Struct(">4sBQ")
#: The header of a request, and its time limit in milliseconds.
_ASK_HEADER = struct.Struct(">4sBQI")
_NUMBER = struct.Struct(">Q")
_ASK, _ANSWER, _FAULT, _CANCEL, _STREAM, _CREDIT, _ITEM, _END = range(1, 9)
#: The bit in the flags of a request by which the caller accepts a stream.
_ACCEPTS_STREAM: Final = 1
#: The last bytes of a request that accepts a stream and has no trace headers: an empty dictionary, and the flags.
_ONLY_ACCEPTS_STREAM: Final = pack_dictionary({}) + bytes((_ACCEPTS_STREAM,))
_NO_LIMIT: Final = 0xFFFFFFFF
#: Maximum length in characters of the text and the class name of an exception that a caller gets. The rest is cut off.
_MAX_TEXT_CHARS: Final = 1000
_MAX_KIND_CHARS: Final = 60
#: Maximum length of a traceback in characters. A longer one is cut at its beginning.
_MAX_TRACEBACK_CHARS: Final = 8000
_NO_TRACE: Final[Mapping[str, str]] = MappingProxyType({})


class Reason(IntEnum):
    """Why a request has no reply."""

    UNKNOWN = 1
    """The node offers no service with this name to the caller."""
    BUSY = 2
    """Too many requests are waiting or running."""
    RAISED = 3
    """The service raised an exception."""


class Ask(NamedTuple):
    """A request for a service. ``left`` is its time limit in seconds."""

    id: int
    left: float
    service: str
    trace: Mapping[str, str] = _NO_TRACE
    """Headers that continue the trace of the caller; empty if there is none."""
    accepts_stream: bool = False


class Answer(NamedTuple):
    """A reply. Its content is in the frames that follow."""

    id: int


class Fault(NamedTuple):
    """Tells the caller that a request has failed. ``kind`` and ``text`` are the class name and the text of an
    exception."""

    id: int
    reason: Reason
    kind: str = ""
    text: str = ""
    traceback: str = ""
    details: bytes = b""
    """The encoded exception, if the caller has asked for it. It travels as a second frame."""


class Cancel(NamedTuple):
    """Tells a service that the caller does not wait for the reply any more."""

    id: int


class Stream(NamedTuple):
    """Notifies the caller that the reply is a stream. The provider retransmits this message while it waits for
    credit."""

    id: int


class Credit(NamedTuple):
    """Flow control for a stream. ``items`` and ``size_bytes`` are totals since the start of the stream. The provider
    may send another item while it is below both."""

    id: int
    items: int
    size_bytes: int


class Item(NamedTuple):
    """Consecutive items of a stream, one in each following frame. ``number`` is that of the first, from 0."""

    id: int
    number: int


class End(NamedTuple):
    """The regular end of a stream, which had ``number`` items."""

    id: int
    number: int


Message: TypeAlias = Ask | Answer | Fault | Cancel | Stream | Credit | Item | End


# Service names are cached: a program uses only a few, and a cache lookup takes a fifth of the time of encoding a name.
_encode_name: Final = lru_cache(maxsize=256)(pack_string)


@lru_cache(maxsize=256)
def _decode_name(field: bytes) -> str:
    return Cursor(field, 0).string("service")


def encode_ask(ask: Ask) -> bytes:
    """Encode the first frame of a request. The name of the service may have at most 255 bytes; the caller must check
    that."""
    return pack_ask(*ask)


def pack_ask(id: int, left: float, service: str, trace: Mapping[str, str], accepts_stream: bool) -> bytes:
    """Like ``encode_ask``, but takes the fields of an Ask. This is faster, because creating an Ask takes as long as
    encoding it."""
    milliseconds = _NO_LIMIT if left * 1000 >= _NO_LIMIT else 0 if left < 0 else round(left * 1000)
    frame = _ASK_HEADER.pack(MAGIC, _ASK, id, milliseconds) + _encode_name(service)
    if not trace:
        return frame + _ONLY_ACCEPTS_STREAM if accepts_stream else frame
    return frame + pack_dictionary(trace) + (bytes((_ACCEPTS_STREAM,)) if accepts_stream else b"")


def encode_answer(id: int) -> bytes:
    """Encode the first frame of a reply."""
    return _HEADER.pack(MAGIC, _ANSWER, id)


def encode_fault(fault: Fault) -> bytes:
    """Encode the message about a failed request. Long texts are cut off."""
    kind = fault.kind[:_MAX_KIND_CHARS].encode(errors="replace").decode()
    text = fault.text[:_MAX_TEXT_CHARS].encode(errors="replace").decode()
    fields = bytes((fault.reason,)) + pack_string(kind) + pack_longstr(text)
    if fault.traceback:
        fields += pack_longstr(fault.traceback[-_MAX_TRACEBACK_CHARS:].encode(errors="replace").decode())
    return _HEADER.pack(MAGIC, _FAULT, fault.id) + fields


def without_middle(text: str) -> str:
    """Shorten a text to fit into a Fault by cutting out its middle, so that its end is preserved."""
    if len(text) <= _MAX_TEXT_CHARS:
        return text
    return f"{text[: _MAX_TEXT_CHARS // 4]} ... {text[-_MAX_TEXT_CHARS // 2 :]}"


def encode_cancel(id: int) -> bytes:
    """Encode the message that cancels a request."""
    return _HEADER.pack(MAGIC, _CANCEL, id)


def encode_stream(id: int) -> bytes:
    """Encode the message that offers a stream."""
    return _HEADER.pack(MAGIC, _STREAM, id)


def encode_credit(credit: Credit) -> bytes:
    """Encode the credit for a stream."""
    return _HEADER.pack(MAGIC, _CREDIT, credit.id) + _NUMBER.pack(credit.items) + _NUMBER.pack(credit.size_bytes)


def encode_item(item: Item) -> bytes:
    """Encode the first frame of an item."""
    return _HEADER.pack(MAGIC, _ITEM, item.id) + _NUMBER.pack(item.number)


def encode_end(end: End) -> bytes:
    """Encode the regular end of a stream."""
    return _HEADER.pack(MAGIC, _END, end.id) + _NUMBER.pack(end.number)


def decode(frame: bytes) -> Message:
    """Decode the first frame of a message. Additional bytes are ignored, so that later versions can add fields. Raises
    DecodeError."""
    if len(frame) < _HEADER.size or not frame.startswith(MAGIC):
        raise DecodeError("message of a call is truncated")
    _, kind, id = _HEADER.unpack_from(frame)
    if kind == _ANSWER:
        return Answer(id)
    if kind == _ASK:
        return _decode_ask(frame)
    if kind == _CANCEL:
        return Cancel(id)
    fields = Cursor(frame, _HEADER.size)
    if kind == _FAULT:
        reason = fields.number1("reason")
        if reason not in _REASONS:
            raise DecodeError(f"FAULT has the unknown reason {reason}")
        return Fault(id, Reason(reason), fields.string("kind"), fields.longstr("text"), _traceback(fields))
    if kind == _ITEM:
        return Item(id, fields.number8("number"))
    if kind == _CREDIT:
        return Credit(id, fields.number8("items"), fields.number8("octets"))
    if kind == _END:
        return End(id, fields.number8("number"))
    if kind == _STREAM:
        return Stream(id)
    raise DecodeError(f"message of a call has the unknown kind {kind}")


def _decode_ask(frame: bytes) -> Ask:
    name_at = _ASK_HEADER.size
    if len(frame) <= name_at:
        raise DecodeError("request is truncated")
    _, _, id, left = _ASK_HEADER.unpack_from(frame)
    name_end = name_at + 1 + frame[name_at]
    service = _decode_name(frame[name_at:name_end])
    if len(frame) == name_end:
        trace, accepts_stream = _NO_TRACE, False
    elif frame[name_end:] == _ONLY_ACCEPTS_STREAM:
        # Fast path for the most common request: it has no trace headers, and accepts a stream as its reply.
        trace, accepts_stream = _NO_TRACE, True
    else:
        trace, accepts_stream = _trace_and_flag(Cursor(frame, name_end))
    return Ask(id, float("inf") if left == _NO_LIMIT else left / 1000, service, trace, accepts_stream)


def _trace_and_flag(fields: Cursor) -> tuple[Mapping[str, str], bool]:
    """Decode the end of a request: its trace headers, and whether the caller accepts a stream. If these fields are
    malformed, they are ignored, and the request is still served."""
    try:
        return fields.dictionary("trace"), bool(fields.left and fields.number1("flags") & _ACCEPTS_STREAM)
    except DecodeError:
        return _NO_TRACE, False


def _traceback(fields: Cursor) -> str:
    try:
        return fields.longstr("traceback")[-_MAX_TRACEBACK_CHARS:] if fields.left else ""
    except DecodeError:
        # Ignore a malformed traceback, so that the error itself is still delivered.
        return ""


_REASONS: Sequence[int] = [int(reason) for reason in Reason]
