"""Reads the first record of a device."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from zyre.core.guests.limits import MAX_HEADERS_BYTES
from zyre.errors import DecodeError
from zyre.guests.fields import number_field, text_field
from zyre.node.protocol import PATTERNS_HEADER
from zyre.state.values import check_key
from zyre.support.event_json import Record
from zyre.valid_names import check_group, check_headers, check_name, check_text

__all__ = ["MAX_HELLO_BYTES", "MAX_GROUPS", "MIN_RECORD_LIMIT_BYTES", "Hello", "Slot", "read_hello", "texts_field"]

#: Maximum size of a hello. Read as a length, the first two bytes of a TLS handshake exceed this, so a host without TLS
#: refuses a TLS client at once.
MAX_HELLO_BYTES: Final = 4096
#: Bounds and default for ``longest``, the size limit that a device declares. The minimum leaves space for an error
#: message. The maximum is the longest head that the two-byte length field allows.
MIN_RECORD_LIMIT_BYTES: Final = 256
_MAX_RECORD_LIMIT_BYTES: Final = 65_535
_DEFAULT_RECORD_LIMIT_BYTES: Final = 1024
#: Maximum number of groups of one device, and of its shared states. The host has to join all of them, too.
MAX_GROUPS: Final = 16
#: Maximum size of the hello's fields ``id`` and ``life``. The latter identifies the current run of the device, and is
#: stored with its writes to shared states.
_MAX_LABEL_BYTES: Final = 64


class Slot(NamedTuple):
    """A key in the shared state of a group."""

    group: str
    key: str


class Hello(NamedTuple):
    """The fields of a hello; see docs/reference/protocol/page-protocol.md."""

    name: str
    id: str
    life: str
    groups: frozenset[str]
    headers: dict[str, str]
    slots: dict[Slot, int]
    """The keys that the device follows, each with the size limit of its value."""
    longest: int
    ticket: str
    had_host: bool = False
    """Whether the device believes that it still has a session: a host has welcomed it, and the device hasn't left
    since."""
    patterns: tuple[str, ...] = ()
    clock: int | None = None
    """The device's counter of milliseconds. A device that sends it also gets the versions of values, and ``loaded``."""
    has_float32: bool = False
    """Whether the device's floats have only 32 bits."""


def read_hello(head: Record) -> Hello:
    """Raises DecodeError, UsageError."""
    if head.get("type") != "hello":
        raise DecodeError("the first record must be a hello")
    longest = int(number_field(head, "longest", _DEFAULT_RECORD_LIMIT_BYTES))
    if longest < MIN_RECORD_LIMIT_BYTES:
        raise DecodeError(f"'longest' must be at least {MIN_RECORD_LIMIT_BYTES}")
    groups, states = texts_field(head, "groups"), _object_field(head, "states")
    if max(len(groups), len(states)) > MAX_GROUPS:
        raise DecodeError(f"a device has at most {MAX_GROUPS} groups, and as many states")
    slots = {
        Slot(check_group(group), check_key(key)): int(number_field(states[group], "longest", longest))
        for group in states
        for key in texts_field(_object_field(states, group), "keys")
    }
    headers = check_headers(_object_field(head, "headers"), MAX_HEADERS_BYTES)
    return Hello(
        check_name(text_field(head, "name")),
        check_text("id", head.get("id", ""), least=0, most=_MAX_LABEL_BYTES),
        check_text("life", text_field(head, "life"), most=_MAX_LABEL_BYTES),
        frozenset(map(check_group, groups)),
        {name: value for name, value in headers.items() if name != PATTERNS_HEADER},  # only the host sets that one
        slots,
        min(longest, _MAX_RECORD_LIMIT_BYTES),
        text_field(head, "ticket", ""),
        bool(head.get("again")),
        tuple(texts_field(head, "patterns")),
        int(number_field(head, "clock")) if "clock" in head else None,
        head.get("float32") is True,
    )


def texts_field(head: Record, name: str) -> list[str]:
    """Return a field that lists texts, and may be missing. Raises DecodeError."""
    texts = head.get(name) or []
    if not isinstance(texts, list) or not all(isinstance(text, str) for text in texts):
        raise DecodeError(f"{name!r} is not a list of texts")
    return texts


def _object_field(head: Record, name: str) -> dict[str, Any]:
    value = head.get(name) or {}
    if not isinstance(value, dict):
        raise DecodeError(f"{name!r} is not an object")
    return value
