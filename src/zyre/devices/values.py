"""The values of a shared state in the records of devices."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

from zyre.devices.hello import Slot
from zyre.devices.mailbox import Delivery
from zyre.errors import UsageError
from zyre.state.guest_values import Packed
from zyre.state.guest_writes import DELETED

__all__ = ["decode_value", "value_delivery"]

#: Limit for the number of parts (lists, objects, keys and elements) in one value. Size alone isn't enough: a part may
#: take 2 bytes in JSON, but 100 bytes of the device's heap. If a device accepts long values, it gets one part for each
#: ``_BYTES_PER_PART`` of its size limit instead.
_MAX_VALUE_PARTS: Final = 32
_BYTES_PER_PART: Final = 16


def decode_value(content: Sequence[bytes], is_bytes: bool) -> object:
    """Return the value that a device writes. Raises UsageError."""
    if not content:
        return DELETED
    try:
        return content[0] if is_bytes else json.loads(content[0])
    except ValueError, RecursionError:
        raise UsageError("the value is not JSON") from None


def value_delivery(slot: Slot, value: object, longest: int, written: bytes) -> Delivery:
    """Return the delivery for a value of a shared state. Raises UsageError if the device cannot read the value.

    ``written`` is the JSON that the device last wrote to this key. If it encodes the same value, we send exactly those
    bytes, so that the device doesn't mistake different formatting for a change.
    """
    head = {"type": "value", "group": slot.group, "key": slot.key, "bytes": isinstance(value, bytes)}
    if value is DELETED:
        return Delivery(head)
    if isinstance(value, Packed):
        raise UsageError("JSON cannot express it, because it has NaN, bytes or arrays")
    frame = value if isinstance(value, bytes) else _to_json(value)
    if written and not isinstance(value, bytes) and _to_json(json.loads(written)) == frame:
        return Delivery(head, (written,))
    if len(frame) > longest:
        raise UsageError(f"its {len(frame):,} bytes are more than the {longest:,} that fit; see room= and longest=")
    most = max(_MAX_VALUE_PARTS, longest // _BYTES_PER_PART)
    if _count_parts(value) > most:
        raise UsageError(f"it has more than {most} keys and elements; see room= and longest=")
    return Delivery(head, (frame,))


def _to_json(value: object) -> bytes:
    try:
        return json.dumps(value, ensure_ascii=False, allow_nan=False).encode()
    except ValueError, RecursionError:
        raise UsageError("JSON cannot express it") from None


def _count_parts(value: object) -> int:
    parts = [value]
    for part in parts:
        if isinstance(part, list | dict):
            parts.extend(part)
        if isinstance(part, dict):
            parts.extend(part.values())
    return len(parts)
