"""A hash of 64 bits on every system, for tables that keep it in place of the value."""

from __future__ import annotations

import sys
from hashlib import blake2b
from typing import Final

__all__ = ["wide_hash"]

#: With 32 bits, two of 100,000 values probably have the same ``hash``.
_IS_NARROW: Final = sys.hash_info.width < 64


def wide_hash(parts: tuple[bytes | str | int, ...]) -> int:
    """Equal parts of the same types give equal numbers, but only within one process."""
    if not _IS_NARROW:
        return hash(parts)
    digest = blake2b(digest_size=8)
    for part in parts:
        encoded = ascii(part).encode() if isinstance(part, str | int) else part
        digest.update(len(encoded).to_bytes(8))
        digest.update(encoded)
    return int.from_bytes(digest.digest())
