"""Encoding and decoding of the field types of 36/ZRE: big-endian numbers, strings with their length, lists and
dictionaries.

``Cursor`` checks every length and count against the number of remaining bytes, so a forged count cannot make it
allocate a large amount of memory.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Mapping, Sequence

from zyre.errors import DecodeError

__all__ = ["Cursor", "pack_dictionary", "pack_frames", "pack_longstr", "pack_string", "pack_strings", "short_text"]


_U16 = struct.Struct(">H")
_U32 = struct.Struct(">I")
_U64 = struct.Struct(">Q")
#: Maximum size in bytes of a text with a length field of one byte.
_MAX_STRING_BYTES = 255


def pack_string(text: str) -> bytes:
    """Encode a text: its length in one byte, then its UTF-8 bytes. The caller must ensure that the text has at most 255
    bytes.
    """
    raw = text.encode()
    return bytes((len(raw),)) + raw


def pack_longstr(text: str) -> bytes:
    """Encode a text: its length in four bytes, then its UTF-8 bytes."""
    raw = text.encode()
    return _U32.pack(len(raw)) + raw


def pack_strings(texts: Iterable[str]) -> bytes:
    """Encode a list: the number of texts in four bytes, then each text as ``pack_longstr`` does."""
    items = [pack_longstr(text) for text in texts]
    return _U32.pack(len(items)) + b"".join(items)


def pack_dictionary(items: Mapping[str, str]) -> bytes:
    """Encode a dictionary: the number of items in four bytes, then each key with its length in one byte, followed by
    the value with its length in four.
    """
    pairs = [pack_string(key) + pack_longstr(value) for key, value in items.items()]
    return _U32.pack(len(pairs)) + b"".join(pairs)


def pack_frames(frames: Sequence[bytes]) -> bytes:
    """Encode the frames of a message: count, 4 bytes | sizes, 4 each | frames."""
    return struct.pack(f">{len(frames) + 1}I", len(frames), *map(len, frames)) + b"".join(frames)


def short_text(raw: bytes) -> str:
    """Decode a string of at most 255 bytes, and replace invalid UTF-8 by U+FFFD. A replacement character takes three
    bytes, so the result is truncated to 255 bytes, to make sure that this node can encode it again.
    """
    text = raw.decode("utf-8", "replace")
    return text.encode()[:_MAX_STRING_BYTES].decode("utf-8", "ignore") if "\ufffd" in text else text


class Cursor:
    """Reads the fields of a frame one after the other. All methods raise DecodeError if the frame is too short.

    36/ZRE specifies no character set. Text is decoded as UTF-8, and invalid bytes are replaced, so that the application
    always gets printable text.
    """

    __slots__ = ("_data", "_position")

    def __init__(self, data: bytes, position: int = 0) -> None:
        self._data = data
        self._position = position

    def raw(self, size: int, field: str) -> bytes:
        end = self._position + size
        if end > len(self._data):
            raise DecodeError(f"{field} is truncated")
        taken = self._data[self._position : end]
        self._position = end
        return taken

    @property
    def left(self) -> int:
        """Number of bytes that have not been read yet."""
        return len(self._data) - self._position

    def number1(self, field: str) -> int:
        return self.raw(1, field)[0]

    def number2(self, field: str) -> int:
        return int(_U16.unpack(self.raw(2, field))[0])

    def number4(self, field: str) -> int:
        return int(_U32.unpack(self.raw(4, field))[0])

    def number8(self, field: str) -> int:
        return int(_U64.unpack(self.raw(8, field))[0])

    def value[T](self, take: Callable[[bytes, int], tuple[T, int]]) -> T:
        """Read one value with ``take``, the decoding function of a ``Form`` from zyre.wire.codec."""
        value, self._position = take(self._data, self._position)
        return value

    def string(self, field: str) -> str:
        """Read a text that begins with its length in one byte."""
        return short_text(self.raw(self.number1(field), field))

    def longstr(self, field: str) -> str:
        """Read a text that begins with its length in four bytes."""
        return self.raw(self.number4(field), field).decode("utf-8", "replace")

    def strings(self, field: str) -> list[str]:
        """Read a list of texts, each of which begins with its length in four bytes."""
        return [self.longstr(field) for _ in self.count(field, least=4)]

    def dictionary(self, field: str) -> dict[str, str]:
        """Read a dictionary. If a key occurs several times, the first value counts, as in libzyre."""
        items: dict[str, str] = {}
        for _ in self.count(field, least=5):
            key = self.string(field)
            items.setdefault(key, self.longstr(field))
        return items

    def count(self, field: str, least: int) -> range:
        """Read the number of elements in a list, and return a range to loop over them.

        Each element has at least ``least`` bytes. If the frame is too short for so many elements, raises DecodeError.
        """
        count = self.number4(field)
        if count * least > len(self._data) - self._position:
            raise DecodeError(f"{field} counts more elements than the frame can hold")
        return range(count)
