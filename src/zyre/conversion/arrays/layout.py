"""The layout of a frame with arrays; docs/reference/arrays.md describes it for other languages."""

from __future__ import annotations

import struct
from typing import Final

__all__ = ["ALIGNMENT", "KEY_LIMIT", "MARK", "MAX_DEPTH", "MAX_JSON_BYTES", "PREFIX", "check_shape", "split"]

#: The magic number of a frame with arrays. Its first byte cannot begin UTF-8 text, and its last byte is the version of
#: the layout.
MARK: Final = b"\x89ZA\x01"
PREFIX: Final = struct.Struct("<4sI")
#: Each array begins at a multiple of this number of bytes: a cache line, and enough for all vector instructions.
ALIGNMENT: Final = 64
#: Maximum size of the JSON in a frame, which is enough for a million floats. Parsing JSON holds the GIL, and can take
#: 25 times its size in memory. Bytes and arrays do not count towards the limit.
MAX_JSON_BYTES: Final = 32 << 20
#: Maximum nesting depth of containers and structured types. It also stops the recursion if a dict contains itself.
MAX_DEPTH: Final = 32
#: Integer keys must be smaller than this. With larger keys, a peer could give all keys of a dict the same hash (hash
#: flooding).
KEY_LIMIT: Final = 1 << 64
#: NumPy's limits for the number of dimensions of an array, and for the length of one dimension.
_MAX_DIMENSIONS: Final = 64
_MAX_DIMENSION_LENGTH: Final = (1 << 63) - 1


def split(frame: memoryview) -> tuple[str, memoryview]:
    """Return the header and the data of a frame that begins with MARK. Raises ValueError, struct.error."""
    _, start = PREFIX.unpack_from(frame)
    if not PREFIX.size < start <= min(len(frame), MAX_JSON_BYTES):
        raise ValueError(f"the header claims {start:,} bytes, in a frame of {len(frame):,}")
    # Parse a private copy, because a faulty peer can still write to a frame in shared memory.
    return frame[PREFIX.size : start].tobytes().decode(), frame[start:]


def check_shape(shape: object) -> int:
    """Return the number of elements for a shape from a header. Raises ValueError."""
    if type(shape) is not list or len(shape) > _MAX_DIMENSIONS:
        raise ValueError(f"a shape must be a list of at most {_MAX_DIMENSIONS} lengths")
    count = 1
    for length in shape:
        if type(length) is not int or not 0 <= length <= _MAX_DIMENSION_LENGTH:
            raise ValueError("the lengths in a shape must be whole numbers, and not negative")
        count *= length
    return count
