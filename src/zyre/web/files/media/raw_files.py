"""Finds the JPEG that a camera embeds in a raw file for its own screen, and the raw file's Exif data.

Each maker stores the JPEG's position in another way, so we search for the JPEG's own header instead. The sensor's data
may be a JPEG, too, but a lossless one, which the search skips.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator
from itertools import islice
from typing import BinaryIO, Final

from zyre.web.files.media.tiff import EXIF, Tiff

__all__ = ["exif_of_raw", "find_preview"]

_JPEG: Final = re.compile(rb"\xff\xd8\xff[\xc0\xc4\xdb\xdd\xe0-\xef\xfe]")
#: The markers of the frames that Pillow decodes, and of the segments that may precede a frame.
_FRAMES: Final = b"\xc0\xc1\xc2"
_OTHER_SEGMENTS: Final = bytes((0xC4, 0xDB, 0xDD, 0xFE, *range(0xE0, 0xF0)))
#: A segment's marker and length, followed by a frame's bits per value, height, width and number of colours.
_SEGMENT: Final = struct.Struct(">BBHBHHB")
#: The search ends at a JPEG with this many pixels on its longer side. Most cameras put one into the first megabyte.
_ENOUGH_PIXELS: Final = 1000
_BLOCK_BYTES: Final = 1 << 18
#: These limit the work and the memory for a malformed file.
_MAX_SEARCHED_BYTES: Final = 256 << 20
_MAX_CANDIDATES: Final = 1000
_MAX_SEGMENTS: Final = 64
_MAX_PIXELS: Final = 178_000_000

_TIFF: Final = re.compile(rb"\AII|\AMM|II\*\0|MM\0\*")
_ORIENTATION: Final = 0x112
#: The Exif tags of dates, with their UTC offsets and subseconds.
_DATES: Final = (0x9003, 0x9004, 0x9011, 0x9012, 0x9291, 0x9292)


def find_preview(file: BinaryIO) -> int | None:
    """Return the position of the first large JPEG in a file, or else of the largest one. Raises OSError."""
    best, best_pixels = None, 0
    for start in islice(_candidates(file), _MAX_CANDIDATES):
        if (pixels := _longer_side(file, start)) > best_pixels:
            best, best_pixels = start, pixels
        if best_pixels >= _ENOUGH_PIXELS:
            break
    return best


def _candidates(file: BinaryIO) -> Iterator[int]:
    for at in range(0, _MAX_SEARCHED_BYTES, _BLOCK_BYTES):
        file.seek(at)
        if not (block := file.read(_BLOCK_BYTES + 3)):  # a header may span two blocks
            return
        yield from (at + found.start() for found in _JPEG.finditer(block))


def _longer_side(file: BinaryIO, start: int) -> int:
    """Return the pixels on the longer side of the JPEG at ``start``, or 0 if no JPEG in colour begins there."""
    at = start + 2
    for _ in range(_MAX_SEGMENTS):
        file.seek(at)
        header = file.read(_SEGMENT.size).ljust(_SEGMENT.size, b"\0")
        lead, marker, length, bits, height, width, colours = _SEGMENT.unpack(header)
        if lead == 0xFF and marker in _FRAMES and (bits, colours) == (8, 3) and 0 < width * height <= _MAX_PIXELS:
            return int(max(width, height))
        if lead != 0xFF or marker not in _OTHER_SEGMENTS:
            break
        at += 2 + length
    return 0


def exif_of_raw(file: BinaryIO) -> bytes:
    """Return Exif data with the orientation and the dates of a raw file. Most embedded JPEGs have none of their own.
    Raises OSError."""
    file.seek(0)
    head = bytearray(file.read(_BLOCK_BYTES))
    if (found := _TIFF.search(head)) is None:
        return b""
    tiff = Tiff(head, found.start())
    tags = tiff.tags(tiff.first)
    orientation = next((one for one in tiff.numbers(tags.get(_ORIENTATION)) if 1 <= one <= 8), 1)
    if head[4:11] == b"ftypcrx" and (box := head.find(b"CMT2")) >= 0:  # Canon's CR3 has the dates in a box of their own
        tiff = Tiff(head, box + 4)
        entries = tiff.entries(tiff.first)
    else:
        entries = tiff.entries(next(iter(tiff.numbers(tags.get(EXIF))), 0))

    new = Tiff(bytearray(b"II*\0\0\0\0\0"))
    dates = {entry.tag: head[entry.value] for entry in entries if entry.tag in _DATES}
    inner = new.append_directory([new.new_entry(tag, 2, text) for tag, text in dates.items()])
    new.first = new.append_directory([new.new_entry(_ORIENTATION, 3, orientation), new.new_entry(EXIF, 4, inner)])
    return b"Exif\0\0" + bytes(new.data)
