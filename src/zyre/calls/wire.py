"""The messages for requests and replies. They are ordinary whispers and shouts.

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from enum import IntEnum
from types import MappingProxyType
from typing import Final, TypeAlias

from zyre.errors import DecodeError
from zyre.support.light.tuples import NamedTuple
from zyre.wire.fields import Cursor, pack_dictionary, pack_longstr, pack_string

__all__ = [
    "MAGIC",
    "Answer",
    "Ask",
    "Cancel",
    "Fault",
    "Message",
    "Reason",
    "decode",
    "encode_answer",
    "encode_ask",
    "encode_cancel",
    "encode_fault",
    "without_middle",
]

MAGIC: Final = b"ZYC\x01"
_HEADER = struct.Struct(">4sBQ")
_LEFT = struct.Struct(">I")
_ASK, _ANSWER, _FAULT, _CANCEL = 1, 2, 3, 4
_NO_LIMIT: Final = 0xFFFFFFFF
#: Maximum length in characters of the text and the class name of an exception that a caller gets. The rest is cut off.
_LONGEST_TEXT: Final = 1000
_LONGEST_KIND: Final = 60
_NO_TRACE: Final[Mapping[str, str]] = MappingProxyType({})


class Reason(IntEnum):
    """Why a request has no reply."""

    UNKNOWN = 1
    """The node offers no service with this name."""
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


class Cancel(NamedTuple):
    """Tells a service that the caller does not wait for the reply any more."""

    id: int


Message: TypeAlias = Ask | Answer | Fault | Cancel


def encode_ask(ask: Ask) -> bytes:
    """Encode the first frame of a request. The name of the service may have at most 255 bytes; the caller must check
    that."""
    left = _NO_LIMIT if ask.left * 1000 >= _NO_LIMIT else max(0, round(ask.left * 1000))
    frame = _HEADER.pack(MAGIC, _ASK, ask.id) + _LEFT.pack(left) + pack_string(ask.service)
    return frame + pack_dictionary(ask.trace) if ask.trace else frame


def encode_answer(id: int) -> bytes:
    """Encode the first frame of a reply."""
    return _HEADER.pack(MAGIC, _ANSWER, id)


def encode_fault(fault: Fault) -> bytes:
    """Encode the message about a failed request. Long texts are cut off."""
    kind = fault.kind[:_LONGEST_KIND].encode(errors="replace").decode()
    text = fault.text[:_LONGEST_TEXT].encode(errors="replace").decode()
    fields = bytes((fault.reason,)) + pack_string(kind) + pack_longstr(text)
    return _HEADER.pack(MAGIC, _FAULT, fault.id) + fields


def without_middle(text: str) -> str:
    """Shorten a text so that its end fits into a Fault, too."""
    if len(text) <= _LONGEST_TEXT:
        return text
    return f"{text[: _LONGEST_TEXT // 4]} ... {text[-_LONGEST_TEXT // 2 :]}"


def encode_cancel(id: int) -> bytes:
    """Encode the message that cancels a request."""
    return _HEADER.pack(MAGIC, _CANCEL, id)


def decode(frame: bytes) -> Message:
    """Decode the first frame of a message. Additional bytes are ignored, so that later versions can add fields. Raises
    DecodeError."""
    if len(frame) < _HEADER.size or not frame.startswith(MAGIC):
        raise DecodeError("message of a call is truncated")
    _, kind, id = _HEADER.unpack_from(frame)
    if kind == _ANSWER:
        return Answer(id)
    if kind == _CANCEL:
        return Cancel(id)
    fields = Cursor(frame, _HEADER.size)
    if kind == _ASK:
        left = fields.number4("left")
        service = fields.string("service")
        return Ask(id, float("inf") if left == _NO_LIMIT else left / 1000, service, _trace(fields))
    if kind == _FAULT:
        reason = fields.number1("reason")
        if reason not in _REASONS:
            raise DecodeError(f"FAULT has the unknown reason {reason}")
        return Fault(id, Reason(reason), fields.string("kind"), fields.longstr("text"))
    raise DecodeError(f"message of a call has the unknown kind {kind}")


def _trace(fields: Cursor) -> Mapping[str, str]:
    """The trace headers at the end of a request. If they are malformed, they are ignored, and the request is still
    served."""
    if not fields.left:
        return _NO_TRACE
    try:
        return fields.dictionary("trace")
    except DecodeError:
        return _NO_TRACE


_REASONS: Sequence[int] = [int(reason) for reason in Reason]
