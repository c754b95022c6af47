"""Counters. Each node stores the sum of its own increments in an item of its own, so no increment replaces another one.
After a restart, a node begins a new item. Each page in a browser has an item, too.

The value of an item is the number of increments in eight bytes, and the sum as JSON.
"""

from __future__ import annotations

import json
import math
import struct
from contextlib import suppress
from typing import Final

from zyre.arrays.plain import plain_number
from zyre.state.replica import COUNTER, Replica, Slot
from zyre.state.values import StateError

__all__ = ["add", "check_amount", "decode_part", "encode_part", "total"]

_NUMBER: Final = struct.Struct(">Q")


def add(replica: Replica, name: str, amount: float) -> dict[Slot, bytes | None]:
    """Return the write that adds ``amount`` to a counter: the key of this node's own sum, and the new sum."""
    slot = (COUNTER + name, f"{replica.life:x}")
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
    """Encode the part of a guest in a counter: a list of the number of its increments, and their sum. Raises
    StateError."""
    match part:
        case [int(number), own] if 0 <= number < 1 << 63:
            return _NUMBER.pack(number) + json.dumps(check_amount(name, own)).encode()
    raise StateError(name, "a part of a counter is a number of increments, and their sum")


def total(replica: Replica, name: str) -> float:
    """Return the value of a counter: the sum of the items of all nodes."""
    parts = list(replica.sections.get(COUNTER + name, {}).values())
    sums = [decode_part(item.value)[1] for item in parts if item.value is not None]
    # For floats, the result of sum() depends on their order, which differs between nodes.
    return sum(sums) if all(isinstance(part, int) for part in sums) else math.fsum(sums)


def decode_part(value: bytes) -> tuple[int, float]:
    """Decode the part of one node in a counter: the number of its increments, and their sum. An invalid sum from a peer
    counts as 0."""
    try:
        own = json.loads(value[_NUMBER.size :])
        return _NUMBER.unpack_from(value)[0], own if isinstance(own, (int, float)) else 0
    except (ValueError, RecursionError, struct.error):
        return 0, 0
