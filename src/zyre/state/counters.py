"""Replicated counters, similar to a PN-counter CRDT, but with one signed sum for each writer instead of two.

Each writer stores the sum of its own increments in an item of its own, called its *part*, so concurrent increments
never overwrite each other. The counter's value is the sum of all parts. A node begins a new part after each restart,
and each page in a browser has a part, too.

Parts are never merged or reused. If we merged the part of a departed node into another one, a member that was cut off
could later bring a newer version of it, which would count twice or not at all. If a node continued its old part from a
restored store, it would overwrite the increments that it had made after the backup.

A part is encoded as the number of increments in eight bytes, followed by the sum as JSON. It takes about 420 bytes of
memory and 50 in a store, and counts toward the size limit of the state and toward ``WebLimits.keys``.
"""

from __future__ import annotations

import json
import math
import struct
from contextlib import suppress
from typing import Final

from zyre.conversion.arrays.plain import plain_number
from zyre.state.replica import COUNTER, Replica, Slot
from zyre.state.values import StateError

__all__ = ["add", "check_amount", "count_further_parts", "decode_part", "encode_part", "total"]

_NUMBER: Final = struct.Struct(">Q")


def add(replica: Replica, name: str, amount: float) -> dict[Slot, bytes | None]:
    """Return the write that adds ``amount`` to a counter. Each node keeps the sum of its own increments under a key of
    its own, so the result maps that key to the new sum."""
    slot = (COUNTER + name, f"{replica.writer_id:x}")
    item = replica.get(slot)
    number, own = (0, 0) if item is None or item.value is None else decode_part(item.value)
    return {slot: _NUMBER.pack(number + 1) + json.dumps(own + amount).encode()}


def check_amount(name: str, amount: object) -> float:
    """Return ``amount`` if it can be added to a counter. Raises StateError."""
    if type(amount) not in (int, float):
        with suppress(TypeError):
            amount = plain_number(amount)
    if isinstance(amount, bool) or not isinstance(amount, (int, float)) or amount != amount or abs(amount) > 1e300:
        raise StateError(name, f"{amount!r} cannot be added: give a number")
    return amount


def encode_part(name: str, part: object) -> bytes:
    """Encode a guest's share of a counter. ``part`` must be a list of two numbers: how many increments the guest has
    made, and their sum. Raises StateError."""
    match part:
        case [int(number), own] if 0 <= number < 1 << 63:
            return _NUMBER.pack(number) + json.dumps(check_amount(name, own)).encode()
    raise StateError(name, "a part of a counter is a number of increments, and their sum")


def total(replica: Replica, name: str) -> float:
    """Return the value of a counter: the sum of the items of all nodes."""
    parts = [item.value for item in list(replica.sections.get(COUNTER + name, {}).values()) if item.value is not None]
    # Decode each distinct value only once: many short runs of a program leave many parts with the same value.
    decoded = {part: decode_part(part)[1] for part in set(parts)}
    sums = map(decoded.__getitem__, parts)
    # For floats, the result of sum() depends on the order of the terms, which differs between nodes. fsum() gives every
    # node the same total.
    return sum(sums) if all(isinstance(part, int) for part in decoded.values()) else math.fsum(sums)


def count_further_parts(replica: Replica) -> int:
    """Return by how many the items of all counters outnumber the counters. A counter has one item for each writer, but
    should count as a single key, so callers subtract this from the number of items."""
    return sum(len(items) - 1 for section, items in replica.sections.items() if section.startswith(COUNTER))


def decode_part(value: bytes) -> tuple[int, float]:
    """Decode the part of one node in a counter: the number of its increments, and their sum. An invalid sum from a peer
    counts as 0."""
    try:
        own = json.loads(value[_NUMBER.size :])
        return _NUMBER.unpack_from(value)[0], own if isinstance(own, (int, float)) else 0
    except ValueError, RecursionError, struct.error:
        return 0, 0
