"""Decodes the frames with which pages write to a shared state; see docs/reference/protocol/page-protocol.md."""

from __future__ import annotations

import re
from base64 import b64decode
from typing import Any, Final

from zyre.errors import DecodeError
from zyre.guests.fields import number_field, text_field
from zyre.state.guest_writes import DELETED, GuestWrite
from zyre.web.frames import Record

__all__ = ["read_batch", "read_refused", "read_write"]

_PAGE: Final = re.compile(r"[0-9a-f]{1,32}\Z")
#: Largest number of writes in one frame. zyre.js sends at most 500.
_MAX_BATCH_WRITES: Final = 1000


def read_batch(record: Record) -> tuple[str, int, list[Record]]:
    """Return the page that has made a batch, the number of the batch, and its writes. Raises DecodeError."""
    page, writes = text_field(record, "page"), record.get("writes")
    if not _PAGE.match(page):
        raise DecodeError("the page in a batch is not up to 32 hexadecimal digits")
    if (
        not isinstance(writes, list)
        or len(writes) > _MAX_BATCH_WRITES
        or not all(isinstance(one, dict) for one in writes)
    ):
        raise DecodeError(f"a batch is not a list of at most {_MAX_BATCH_WRITES} writes")
    return page, int(number_field(record, "id")), writes


def read_refused(record: Record) -> dict[int, str]:
    """Return the earlier writes that a batch names as refused. Raises DecodeError."""
    pairs = record.get("refused", [])
    if not isinstance(pairs, list):
        raise DecodeError("the refused writes of a batch are not a list")
    return dict(map(_read_refusal, pairs))


def _read_refusal(pair: object) -> tuple[int, str]:
    match pair:
        case [int(number), "lost" | "rights" | "size" | "value" | "disk" as why] if 0 < number < 1 << 53:
            return number, why
    raise DecodeError("a refused write is not a list of its number and the reason")


def read_write(record: Record) -> GuestWrite:
    """Decode one write to a state. Raises DecodeError."""
    values, after, reads = record.get("values", []), record.get("after", {}), record.get("reads")
    if not (isinstance(values, list) and isinstance(after, dict) and isinstance(reads, list | None)):
        raise DecodeError("a write needs a list of values")
    condition = None if reads is None else list(dict(map(_read_version, reads)).items())
    at, number = int(number_field(record, "at")), int(number_field(record, "n", 0))
    bases = record.get("bases", {})
    if not (isinstance(bases, dict) and all(isinstance(time, int) for time in bases.values())):
        raise DecodeError("the bases of a write are not an object of times")
    section = text_field(record, "section", "")
    return GuestWrite(section, dict(map(_read_value, values)), at, after, condition, number, bases)


def _read_value(pair: object) -> tuple[str, Any]:
    match pair:
        case [str(key)]:
            return key, DELETED
        case [str(key), value]:
            return key, value
        case [str(key), str(text), "base64"]:
            try:
                return key, b64decode(text)
            except ValueError:
                pass
    raise DecodeError("a value in a write is not a list of a key and its value")


def _read_version(pair: object) -> tuple[str | None, int]:
    match pair:
        case [str() | None as key, int(version)]:
            return key, version
    raise DecodeError("a condition of a write is not a list of a key and its time")
