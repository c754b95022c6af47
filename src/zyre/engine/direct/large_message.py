"""The memory for a large message that arrives on a direct connection in several reads."""

from __future__ import annotations

import struct
from io import BufferedReader, BytesIO, RawIOBase
from typing import Any, Final

from zyre.errors import DecodeError
from zyre.process.allocator import keep_memory
from zyre.wire.direct_stream import split_frames

__all__ = ["LargeMessage"]

#: If the frames of a message have at least this average size in bytes, each is received into its final memory. For
#: smaller frames, a copy is cheaper than a system call.
_APART_FROM: Final = 16384
#: Below this size in bytes, filling memory with zeros is cheaper than avoiding it.
_ZEROS_BELOW: Final = 1 << 17
#: Bytes for each frame in the table of sizes.
_ENTRY: Final = 8


class _Untouched(RawIOBase):
    """A file that leaves the memory of its reader as it is."""

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return 0

    def readinto(self, target: Any, /) -> int:
        return len(target)


def _uninitialised(size: int) -> bytes:
    """Allocate bytes with any content, which the caller must overwrite completely. ``bytes(size)`` would write zeros
    first, which takes a quarter of the receiver's time, while the sender waits."""
    return bytes(size) if size < _ZEROS_BELOW else BufferedReader(_Untouched(), 1).read(size)


class LargeMessage:
    """A message of ``frames`` frames. ``head`` is the first one, and ``size`` more bytes follow it.

    While bytes are ``missing``, the caller writes to the beginning of ``room`` and calls ``advance``. It must keep no
    view of ``room``, because the frame would then be copied. The methods raise DecodeError."""

    __slots__ = ("_count", "_is_apart", "_memory", "_parts", "_sizes", "has_asked", "missing", "room")

    def __init__(self, head: bytes, size: int, frames: int) -> None:
        keep_memory(size)
        self.missing = size
        self.has_asked = False
        """Whether the sender wants an acknowledgement of the complete message."""
        self._count = frames
        self._is_apart = frames > 2 and size >= _APART_FROM * frames
        self._parts = [head]
        self._sizes: list[int] = []
        """Sizes of the frames after the present one, from the last to the next."""
        self._allocate(_ENTRY * (frames - 1) if self._is_apart else size)

    def _allocate(self, size: int) -> None:
        self._memory = BytesIO(_uninitialised(size))
        self.room = self._memory.getbuffer()

    def advance(self, count: int) -> None:
        self.missing -= count
        self.room = self.room[count:]
        while not self.room:
            self.room.release()
            self._parts.append(self._memory.getvalue())  # does not copy
            if self._is_apart and len(self._parts) == 2:
                self._read_table(self._parts[1])
            if not self._sizes:
                return
            self._allocate(self._sizes.pop())

    def _read_table(self, table: bytes) -> None:
        self._sizes.extend(reversed(struct.unpack(f"<{self._count - 1}Q", table)))
        if sum(self._sizes) != self.missing:
            raise DecodeError("a message on a direct connection has wrong sizes")

    def add(self, octets: bytes) -> bytes:
        """Copy received bytes into the message. Returns those after its end."""
        left = memoryview(octets)
        while left and self.missing:
            count = min(len(left), len(self.room))
            self.room[:count] = left[:count]
            left = left[count:]
            self.advance(count)
        return bytes(left)

    def frames(self) -> list[bytes]:
        """The frames of the complete message."""
        head, body, *others = self._parts
        if self._is_apart:
            return [head, *others]
        return [head, body] if self._count == 2 else split_frames(head + body, len(head), self._count)
