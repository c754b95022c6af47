"""Finds location data in MKV and WebM files: in tags, attachments and subtitles."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from zyre.web.files.media.patches import Patch, Reader
from zyre.web.files.media.place_removal.pictures import has_place
from zyre.web.files.media.place_removal.text import Withheld, has_coordinates, is_place_name, mentions_place

__all__ = ["MATROSKA", "matroska_patches"]

MATROSKA: Final = b"\x1a\x45\xdf\xa3"

_SEGMENT, _CLUSTER, _GROUP, _BLOCKS = 0x18538067, 0x1F43B675, 0xA0, (0xA1, 0xA3)
_TRACKS, _TRACK, _NUMBER, _KIND, _ENCODINGS = 0x1654AE6B, 0xAE, 0xD7, 0x83, 0x6D80
_TAGS, _TAG, _SIMPLE_TAG, _TAG_NAME = 0x1254C367, 0x7373, 0x67C8, 0x45A3
_INFO, _TITLE, _ATTACHMENTS, _ATTACHMENT, _CHECKSUM, _VOID = 0x1549A966, 0x7BA9, 0x1941A469, 0x61A7, 0xBF, 0xEC
_INDEX, _ENTRY, _ENTRY_POSITION, _CUES = 0x114D9B74, 0x4DBB, 0x53AC, 0x1C53BB6B
_PLAYED, _SUBTITLES = (b"\1", b"\2"), b"\x11"
#: Longest tag or attachment in bytes that is searched.
_MAX_ELEMENT_BYTES: Final = 64 << 20
#: A walk through all frames of a feature film would read its whole file before it can play. A camera that records its
#: route as subtitles writes numbers from the start. So if the subtitles in this many bytes have none, we skip the rest.
_SAMPLE_BYTES: Final = 64 << 20
#: A longer index lists each cluster, and is of no use for skipping them.
_MAX_INDEX_BYTES: Final = 4096
_MEASUREMENT: Final = re.compile(rb"\d[.:]\d")


class _Element(NamedTuple):
    """A Matroska (EBML) element. Live recorders leave the size of some elements unknown. We treat those as empty, and
    read their children as the elements that follow."""

    name: int
    start: int
    body: int
    end: int


def matroska_patches(read: Reader, size: int) -> Iterator[Patch]:
    """Yield the changes that remove the place from a film of ``size`` bytes. Raises Withheld."""
    subtitles: set[int] = set()
    checksums: list[_Element] = []
    opened = {_SEGMENT, _TRACKS, _GROUP}
    skipped = {_CLUSTER}
    for element in _outer_elements(read, size, opened, skipped):
        if element.name == _TRACK and (number := _subtitle_number(read, element)):
            subtitles.add(0x80 | number)
            opened.add(_CLUSTER)  # look into clusters only if there are subtitles: a film has a block for each frame
        elif element.name in _BLOCKS and int.from_bytes(read(element.body, element.body + 1)) in subtitles:
            text = _content(read, element)[4:]
            if (is_place := mentions_place(text)) or _MEASUREMENT.search(text):
                skipped.clear()
            if is_place:
                yield Patch(element.body + 4, element.end, re.sub(rb"[^\n]", b" ", text))  # WebVTT needs its lines
                yield from map(_erased, checksums)
        elif element.name in (_CLUSTER, _CHECKSUM):
            checksums = [element] if element.name == _CHECKSUM else []
        elif element.name == _VOID and mentions_place(_content(read, element)):
            yield Patch(element.body, element.end)
        elif element.name in (_TAGS, _ATTACHMENTS, _INFO):
            inner = list(_elements(read, element, {_TAG}))
            if places := [one for one in inner if _is_place(read, one)]:
                yield from map(_erased, places + [one for one in inner if one.name == _CHECKSUM])


def _outer_elements(read: Reader, size: int, opened: set[int], skipped: set[int]) -> Iterator[_Element]:
    """Like ``_elements`` for a whole file. If ``skipped`` still names clusters after ``_SAMPLE_BYTES``, go on at the
    next element that the file's index names."""
    segment, listed = 0, set[int]()
    for element in _elements(read, _Element(0, 0, 0, size), opened):
        if element.name == _SEGMENT:
            segment = element.body
        elif element.name == _INDEX and element.end - element.body < _MAX_INDEX_BYTES:
            entries = (one for one in _elements(read, element, {_ENTRY}) if one.name == _ENTRY_POSITION)
            listed |= {segment + int.from_bytes(_content(read, one)) for one in entries}
        elif element.name in skipped and element.start > _SAMPLE_BYTES:
            rest = _Element(0, 0, min((at for at in listed if at > element.start), default=size), size)
            first = next(_elements(read, rest, set()), None)
            if first is not None and first.name in (_CUES, _TAGS, _ATTACHMENTS, _INDEX):
                yield from _elements(read, rest, opened)
                return
            skipped.clear()
        yield element


def _elements(read: Reader, parent: _Element, opened: set[int]) -> Iterator[_Element]:
    """Yield the children of an element. A child with an ID in ``opened`` is followed by its own children."""
    at = parent.body
    while len(head := read(at, min(parent.end, at + 12))) > 1:
        width = 9 - head[0].bit_length()
        length = 9 - int.from_bytes(head[width : width + 1]).bit_length()
        if width > 4 or length > 8:
            if mentions_place(_content(read, parent._replace(body=at))):
                raise Withheld("its notes are damaged")
            return
        name, unknown, body = int.from_bytes(head[:width]), (1 << 7 * length) - 1, at + width + length
        size = int.from_bytes(head[width : width + length]) & unknown
        end = body if size == unknown or name in opened else max(body, min(body + size, parent.end))
        yield _Element(name, at, body, end)
        at = end


def _content(read: Reader, element: _Element) -> bytes:
    if element.end - element.body > _MAX_ELEMENT_BYTES:
        raise Withheld("its notes are too large to be searched")
    return read(element.body, element.end)


def _subtitle_number(read: Reader, track: _Element) -> int:
    """Return the number of a track with subtitles, or 0 for picture and sound."""
    fields = {one.name: _content(read, one) for one in _elements(read, track, set())}
    kind, number = fields.get(_KIND, b"")[-1:], int.from_bytes(fields.get(_NUMBER, b""))
    if kind in _PLAYED:
        return 0
    if kind != _SUBTITLES or _ENCODINGS in fields or number > 126:
        raise Withheld("a track of the film can have the route")
    return number


def _is_place(read: Reader, element: _Element) -> bool:
    content = _content(read, element)
    if element.name == _SIMPLE_TAG:
        names = (_content(read, one) for one in _elements(read, element, {_SIMPLE_TAG}) if one.name == _TAG_NAME)
        return any(map(is_place_name, names)) or has_coordinates(content) or has_place(content)
    return element.name in (_ATTACHMENT, _TITLE, _VOID) and (mentions_place(content) or has_place(content))


def _erased(element: _Element) -> Patch:
    length = min(8, element.end - element.start - 1)
    size = (1 << 7 * length) | (element.end - element.start - 1 - length)
    return Patch(element.start, element.end, bytes([_VOID]) + size.to_bytes(length))
