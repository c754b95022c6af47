"""Finds the place where a photo or film was taken, so that it can be overwritten.

All other bytes stay as they are: the picture, its date, its camera and its colours. The size of the file does not
change, so a film of any length is cleaned while it is sent, also in ranges.

    Exif      the directory of GPS tags: in JPEG, PNG, WebP, HEIC, AVIF, TIFF, and the raw formats that build on TIFF
    XMP       properties with coordinates, or with the names of places: in all of them
    IPTC      the names of places in JPEG
    MP4, MOV  the boxes and keys for a location, also in the short film behind a "motion photo"
"""

from __future__ import annotations

import os
import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import BinaryIO, Final, TypeAlias

from zyre.support.textfiles import file_state

__all__ = ["Patch", "patched", "place_patches", "remove_place"]

Patch: TypeAlias = tuple[int, bytes]
"""A position in a file, and the bytes that replace those at it."""

_PNG: Final = b"\x89PNG"
_PICTURES: Final = (b"\xff\xd8", b"II*\0", b"MM\0*", b"IIRO", b"IIU\0", b"FUJIFILM", b"GIF8")
_BOXES: Final = (b"ftyp", b"moov", b"mdat", b"wide", b"free")
#: The header of Exif data: the order of bytes, 42, and the position of the first directory, which is below 64 KiB.
_TIFF: Final = (re.compile(rb"II\*\0..\0\0", re.DOTALL), re.compile(rb"MM\0\*\0\0..", re.DOTALL))
_GPS: Final = 0x8825
#: Bytes of one value, by the number of its type in TIFF.
_SIZES: Final = {1: 1, 2: 1, 3: 2, 4: 4, 5: 8, 6: 1, 7: 1, 8: 2, 9: 4, 10: 8, 11: 4, 12: 8, 13: 4}
#: Longest GPS value and XMP packet in bytes. Larger sizes come from damaged files.
_LONGEST_VALUE: Final = 4096
_LONGEST_XMP: Final = 4 << 20
#: Bytes of a picture, or of the notes of a film, that are searched. Raw files of large cameras have up to 200 MB.
_LONGEST_PART: Final = 256 << 20
_NAMES: Final = rb"[\w-]+:(?:GPS\w*|Gps\w*|Latitude|Longitude|Location\w*|Sublocation|City|State|Country\w*)"
_XMP: Final = re.compile(
    rb"""\s%s=(?:"[^"]*"|'[^']*')|<(%s)(?:\s[^>]*)?(?<!/)>.*?</\1>""" % (_NAMES, _NAMES), re.DOTALL
)
#: City, place in the city, state, code and name of the country, each with its size.
_IPTC: Final = re.compile(rb"\x1c\x02[\x5a\x5c\x5f\x64\x65]\0(.)", re.DOTALL)
_ISO_6709: Final = re.compile(rb"[+-]\d{2,6}\.\d+[+-]\d{3,7}\.\d+(?:[+-][\d.]+)?(?:CRS\w+)?/?")
_LOCATION_BOX: Final = re.compile(rb"\0\0..(?:\xa9xyz|loci)", re.DOTALL)
#: Text chunks of PNG that cannot be searched: compressed XMP, and Exif in hexadecimal digits.
_OPAQUE: Final = re.compile(rb"(?:zTXt|iTXt|tEXt)Raw profile type|zTXtXML:com|iTXtXML:com.adobe.xmp\0\x01")


def patched(piece: bytes, position: int, patches: Sequence[Patch]) -> bytes:
    """Return a piece of a file that begins at ``position``, with the patches that concern it."""
    inside = [(at - position, new) for at, new in patches if at < position + len(piece) and at + len(new) > position]
    if not inside:
        return piece
    result = bytearray(piece)
    for at, new in inside:
        part = new[max(0, -at) : len(piece) - at]
        result[max(0, at) : max(0, at) + len(part)] = part
    return bytes(result)


def place_patches(path: Path) -> tuple[Patch, ...]:
    """Return the changes that remove the place from a file. Raises OSError."""
    return _cached_patches(path, file_state(path))


def remove_place(path: Path) -> None:
    """Overwrite the place in a file. Raises OSError."""
    patches = _patches(path)
    with path.open("r+b") as file:
        for at, new in patches:
            file.seek(at)
            file.write(new)


@lru_cache(maxsize=256)
def _cached_patches(path: Path, state: tuple[int, ...]) -> tuple[Patch, ...]:
    return _patches(path)


def _patches(path: Path) -> tuple[Patch, ...]:
    with path.open("rb") as file:
        begin, size = file.read(12), os.fstat(file.fileno()).st_size
        is_picture = begin.startswith((_PNG, *_PICTURES)) or begin[8:] == b"WEBP"
        if is_picture or begin[4:8] in _BOXES:
            boxes = [] if is_picture else list(_boxes(file, size))
            # The notes of a film are outside of "mdat", which can have gigabytes. Those of HEIC are inside.
            is_film = any(name == b"moov" for name, _, _ in boxes) and begin[8:11] not in (b"hei", b"avi", b"msf")
            parts = [(at, end) for name, at, end in boxes if name != b"mdat"] if is_film else [(0, size)]
            found: list[Patch] = []
            for at, end in parts:
                file.seek(at)
                found += [(at + place, new) for place, new in _search(file.read(min(end - at, _LONGEST_PART)))]
            return tuple(found)
    return ()


def _boxes(file: BinaryIO, size: int) -> Iterator[tuple[bytes, int, int]]:
    """Yield name, beginning and end of the outermost boxes of an MP4 file."""
    at = 0
    while at + 8 <= size:
        file.seek(at)
        head = file.read(16)
        length = int.from_bytes(head[:4]) or size - at
        length = int.from_bytes(head[8:]) if length == 1 else length
        end = size if length < 8 else min(size, at + length)
        yield head[4:8], at, end
        at = end


def _search(data: bytes) -> list[Patch]:
    headers = {0} if data.startswith((b"II", b"MM")) else set()
    headers |= {found.start() for pattern in _TIFF for found in pattern.finditer(data)}
    patches = [*_xmp(data), *_iptc(data), *_film(data)]
    for start in headers:
        with suppress(struct.error):  # these bytes only look like a header
            patches += _exif(data, start, "<" if data[start : start + 1] == b"I" else ">")
    return _with_checksums(data, patches) if data.startswith(_PNG) else patches


def _exif(data: bytes, start: int, order: str) -> list[Patch]:
    """Remove the GPS directory from the Exif data that begin at ``start``."""

    def entries(at: int) -> list[tuple[int, ...]]:
        (count,) = struct.unpack_from(f"{order}H", data, at)
        return [struct.unpack_from(f"{order}HHII", data, at + 2 + 12 * index) for index in range(min(count, 1000))]

    first = start + struct.unpack_from(f"{order}I", data, start + 4)[0]
    main = entries(first)
    index = next((index for index, entry in enumerate(main) if entry[0] == _GPS and entry[1] in (4, 13)), None)
    if index is None:
        return []
    rest = data[first + 14 + 12 * index : first + 6 + 12 * len(main)]  # the later entries, and the next directory
    patches = [(first, struct.pack(f"{order}H", len(main) - 1)), (first + 2 + 12 * index, rest + bytes(12))]
    with suppress(struct.error):
        tags = entries(gps := start + main[index][3])
        if gps > start and all(tag < 64 for tag, *_ in tags):  # otherwise a damaged pointer leads into other data
            sizes = [(start + at, _SIZES.get(kind, 0) * count) for _, kind, count, at in tags]
            patches += [(at, bytes(size)) for at, size in sizes if 4 < size <= min(_LONGEST_VALUE, len(data) - at)]
            patches.append((gps, bytes(2 + 12 * len(tags))))
    return [(at, new[: len(data) - at]) for at, new in patches]


def _xmp(data: bytes) -> Iterator[Patch]:
    at = 0
    while (at := data.find(b"<rdf:RDF", at)) >= 0:
        end = data.find(b"</rdf:RDF>", at, at + _LONGEST_XMP)
        yield from ((found.start(), b" " * len(found[0])) for found in _XMP.finditer(data, at, max(at, end)))
        at = end if end > 0 else at + _LONGEST_XMP


def _iptc(data: bytes) -> Iterator[Patch]:
    if (at := data.find(b"8BIM\x04\x04\0\0")) >= 0:
        end = min(len(data), at + 12 + int.from_bytes(data[at + 8 : at + 12]), at + (1 << 16))
        yield from (
            (found.end(), b" " * min(found[1][0], end - found.end())) for found in _IPTC.finditer(data, at, end)
        )


def _film(data: bytes) -> Iterator[Patch]:
    at = 4
    while (at := data.find(b"moov", at)) >= 0:
        end = at - 4 + int.from_bytes(data[at - 4 : at])
        if end <= len(data) and data.find(b"mvhd", at, end) > 0:
            yield from ((found.start(), bytes(len(found[0]))) for found in _ISO_6709.finditer(data, at, end))
            for found in _LOCATION_BOX.finditer(data, at, end):
                if 8 <= (size := int.from_bytes(found[0][:4])) <= min(_LONGEST_VALUE, end - found.start()):
                    yield found.start() + 4, b"free" + bytes(size - 8)
            at = end
        at += 4


def _with_checksums(data: bytes, patches: list[Patch]) -> list[Patch]:
    """Add new checksums for the changed chunks of a PNG file, and overwrite notes that cannot be searched."""
    at = len(_PNG) + 4
    while (end := at + 8 + int.from_bytes(data[at : at + 4])) + 4 <= len(data):
        if _OPAQUE.match(data, at + 4):
            patches.append((at + 4, b"juNk" + bytes(end - at - 8)))
        if any(at < place < end for place, _ in patches):
            patches.append((end, zlib.crc32(patched(data[at + 4 : end], at + 4, patches)).to_bytes(4)))
        at = end + 4
    return patches
