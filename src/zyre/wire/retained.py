"""The messages for retained values. Specified in docs/reference/protocol/wire-services.md."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.errors import InvalidName
from zyre.valid_names import check_group
from zyre.wire.services import MARK, RETAINED

__all__ = [
    "HEADER",
    "TIME_ERROR",
    "Ask",
    "Check",
    "Latest",
    "Value",
    "decode",
    "encode",
    "is_about_retained",
    "topic_of_value",
]

#: A node has this header if it has retained values.
HEADER: Final = "zyre-retains"
#: The time of a publication is known only up to the delays on the way, for which we allow this many seconds.
TIME_ERROR: Final = 2.0

_ENVELOPE: Final = MARK + bytes([RETAINED])
_ASK: Final = b"\x01"
_VALUE: Final = b"\x02"
_CHECK: Final = b"\x03"
_LATEST: Final = b"\x04"
_NUMBER_BYTES: Final = 8


class Ask(NamedTuple):
    pattern: str


class Value(NamedTuple):
    age: int
    """Microseconds since the value was published."""
    topic: str
    content: tuple[bytes, ...]


class Check(NamedTuple):
    """Asks for the retained value of a topic. The publisher replies only if it has published no other value on the
    topic since."""

    token: int
    topic: str


class Latest(NamedTuple):
    """The reply to the ``Check`` with this ``token``."""

    token: int
    topic: str
    content: tuple[bytes, ...]


def encode(message: Ask | Value | Check | Latest) -> tuple[bytes, ...]:
    """Return the frames of a whisper."""
    if isinstance(message, Ask):
        return _ENVELOPE, _ASK + _string(message.pattern)
    fields = message[0].to_bytes(_NUMBER_BYTES) + _string(message.topic)
    if isinstance(message, Check):
        return _ENVELOPE, _CHECK + fields
    return _ENVELOPE, (_VALUE if isinstance(message, Value) else _LATEST) + fields, *message.content


def decode(frames: Sequence[bytes]) -> Ask | Value | Check | Latest | None:
    """Read the frames that follow the envelope. Returns None if the message is invalid, or of an unknown kind."""
    kind, fields = frames[0][:1], bytes(frames[0][1:])
    if kind == _ASK and (pattern := _read_string(fields)):
        return Ask(pattern)
    if kind not in (_VALUE, _CHECK, _LATEST) or not (topic := _read_string(fields[_NUMBER_BYTES:])):
        return None
    number, content = int.from_bytes(fields[:_NUMBER_BYTES]), tuple(map(bytes, frames[1:]))
    if kind == _CHECK:
        return Check(number, topic)
    return Value(number, topic, content) if kind == _VALUE else Latest(number, topic, content)


def is_about_retained(content: Sequence[bytes | memoryview]) -> bool:
    """Whether a whisper is one of these messages."""
    return len(content) > 1 and content[0] == _ENVELOPE


def topic_of_value(content: Sequence[bytes]) -> str | None:
    """Return the topic if a whisper has a retained value, and otherwise None."""
    message = decode(content[1:2]) if is_about_retained(content) else None
    return message.topic if isinstance(message, Value | Latest) else None


def _string(text: str) -> bytes:
    encoded = text.encode()
    return bytes([len(encoded)]) + encoded


def _read_string(fields: bytes) -> str:
    """Return the topic or pattern with which the fields begin; "" if there is no valid one."""
    if not fields or len(fields) <= fields[0]:
        return ""
    try:
        return check_group(fields[1 : 1 + fields[0]].decode())
    except UnicodeDecodeError, InvalidName:
        return ""
