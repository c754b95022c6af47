"""Finds out when a photo or film was taken. A file's own date is no evidence, because most ways of copying reset it.

We parse the few fields of films ourselves, so that a large folder needs no ffprobe process for each file.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

from zyre.process.thread_warnings import without_warnings
from zyre.support.disk.user_files import open_user_file
from zyre.support.system.dates import local_time, utc_time
from zyre.web.files.media.endings import FILMS
from zyre.web.files.media.place_removal.matroska import MATROSKA
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.media.tiff import EXIF

__all__ = ["CaptureTime", "mp4_boxes", "read_capture_time"]

#: Bytes that are searched for a date, at the start of a film or of one of its boxes.
_HEAD_BYTES: Final = 80 << 10
#: Most MP4 boxes that are read in one parent. This limits the work for a malformed file.
_MAX_BOXES: Final = 1000

#: The Exif tags of a date, its UTC offset and its subseconds: for DateTimeOriginal, DateTimeDigitized and DateTime.
_EXIF_DATES: Final = ((0x9003, 0x9011, 0x9291), (0x9004, 0x9012, 0x9292), (0x0132, 0x9010, 0x9290))
_ISO_DATE: Final = rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?"
_OFFSET: Final = rb"[+-]\d\d:?\d\d"
_XMP_DATE: Final = re.compile(
    rb":(?:DateTimeOriginal|DateCreated|CreateDate)(?:>|=.)(%s(?:Z|%s)?)" % (_ISO_DATE, _OFFSET)
)
_FILM_DATE: Final = re.compile(_ISO_DATE + _OFFSET)
_FIRST_BOXES: Final = (b"ftyp", b"moov", b"mdat", b"wide", b"free")
#: The element DateUTC, in nanoseconds since 2001 (RFC 9559).
_MATROSKA_DATE: Final = re.compile(rb"\x44\x61\x88(.{8})", re.DOTALL)
_MATROSKA_EPOCH: Final = datetime(2001, 1, 1, tzinfo=UTC)
_MP4_EPOCH: Final = datetime(1904, 1, 1, tzinfo=UTC)
#: A program that does not know the date of a film writes the start of 1904 or 1970.
_FIRST_FILM_YEAR: Final = 1971
_DAY: Final = r"(?<!\d)(20\d\d)-?(\d\d)-?(\d\d)"
#: As in "IMG-20250814-WA0007".
_NAME_DAY: Final = re.compile(_DAY + r"(?!\d)", re.ASCII)
#: As in "VID_20250814_101500" and "Screenshot 2025-08-14 at 10.15.00".
_NAME_TIME: Final = re.compile(_DAY + r"(?:[-_ T]| [a-z]{2} )?(\d\d)[-_.]?(\d\d)[-_.]?(\d\d)", re.ASCII)
#: Google's phones write UTC into their file names, and other devices the local time.
_UTC_NAME: Final = "PXL_"
#: All time zones are a multiple of this step away from UTC, and at most ``_MAX_OFFSET``.
_OFFSET_STEP: Final = timedelta(minutes=15)
_MAX_OFFSET: Final = timedelta(hours=14)


class CaptureTime(NamedTuple):
    """What a file says about the time at which it was taken."""

    time: datetime
    """Naive if the file has only the reading of the camera's clock."""
    has_zone: bool = False
    """Whether the offset of ``time`` is that of the camera's clock. Most films have their time in UTC instead."""


def read_capture_time(path: Path, modified: float) -> CaptureTime | None:
    """Return the time in a file's metadata, or else in its name. ``modified`` is the file's modification time."""
    named = _time_in_name(path.name)
    with suppress(OSError, OverflowError), open_user_file(path) as file:
        if found := _of_film(file) if path.suffix.lower() in FILMS else _of_picture(file, path.suffix):
            return _with_zone_of_name(found, named)
    return named or _day_in_name(path.name, modified)


def _parse(text: str) -> CaptureTime | None:
    with suppress(ValueError):  # a camera whose clock was never set writes zeros or spaces
        time = datetime.fromisoformat(text)
        if 1800 < time.year < 3000:
            return CaptureTime(time, time.tzinfo is not None and not text.endswith("Z"))
    return None


def _of_picture(file: BinaryIO, ending: str) -> CaptureTime | None:
    try:
        from PIL import Image

        from zyre.web.files.media.opening import UNREADABLE, open_huge_jpeg, open_picture
    except ModuleNotFoundError:  # Pillow has no wheel for some computers
        return None
    with suppress(Unreadable, *UNREADABLE), without_warnings():
        try:
            picture = open_picture(file, ending)
        except Image.DecompressionBombError:
            picture = open_huge_jpeg(file)
        with picture:
            exif = Image.Image.getexif(picture)  # the method of a PNG would decode all pixels to look behind them
            if found := _in_exif({**exif, **exif.get_ifd(EXIF)}):
                return found
            if date := _XMP_DATE.search(picture.info.get("xmp") or b""):
                return _parse(date[1].decode())
    return None


def _in_exif(values: Mapping[int, object]) -> CaptureTime | None:
    texts = {tag: value.strip("\0 ") for tag, value in values.items() if isinstance(value, str)}
    for tags in _EXIF_DATES:
        date, offset, subseconds = (texts.get(tag, "") for tag in tags)
        clock = date[:19].replace(":", "-", 2) + (f".{subseconds}" if subseconds.isdecimal() else "")
        if found := _parse(clock + offset) or _parse(clock):
            return found
    return None


def _of_film(file: BinaryIO) -> CaptureTime | None:
    head = file.read(_HEAD_BYTES)
    if head.startswith(MATROSKA) and (date := _MATROSKA_DATE.search(head, 0, 4096)):
        nanoseconds = int.from_bytes(date[1], signed=True)
        return CaptureTime(_MATROSKA_EPOCH + timedelta(microseconds=nanoseconds // 1000)) if nanoseconds > 0 else None
    if head[4:8] in _FIRST_BOXES:
        for name, body, end in mp4_boxes(file, 0, os.fstat(file.fileno()).st_size):
            if name == b"moov":
                return _in_movie_box(file, body, end)
    return None


def _in_movie_box(file: BinaryIO, start: int, end: int) -> CaptureTime | None:
    """An iPhone's tag "creationdate" wins over the movie header, which gets a new date when the film is exported."""
    created = None
    for name, body, box_end in mp4_boxes(file, start, end):
        file.seek(body)
        if name in (b"meta", b"udta"):
            date = _FILM_DATE.search(file.read(min(box_end - body, _HEAD_BYTES)))
            if date and (found := _parse(date[0].decode())):
                return found
        elif name == b"mvhd":
            header = file.read(12)
            seconds = int.from_bytes(header[4:12] if header.startswith(b"\1") else header[4:8])
            created = _MP4_EPOCH + timedelta(seconds=seconds)
    return CaptureTime(created) if created and _FIRST_FILM_YEAR <= created.year < 3000 else None


def mp4_boxes(file: BinaryIO, at: int, end: int) -> Iterator[tuple[bytes, int, int]]:
    """Yield the name of each MP4 box between two positions, with the start and the end of its content."""
    for _ in range(_MAX_BOXES):
        file.seek(at)
        header = file.read(16)
        size, body = int.from_bytes(header[:4]) or end - at, at + 8
        if size == 1:
            size, body = int.from_bytes(header[8:]), at + 16
        if not body <= at + size <= end:
            return
        yield header[4:8], body, at + size
        at += size


def _time_in_name(name: str) -> CaptureTime | None:
    """Messengers remove all metadata, and screenshots may have none, but both put the date into the name."""
    found = _NAME_TIME.search(name)
    zone = "Z" if name.startswith(_UTC_NAME) else ""
    return _parse("{}-{}-{}T{}:{}:{}".format(*found.groups()) + zone) if found else None


def _day_in_name(name: str, modified: float) -> CaptureTime | None:
    """The time of day is that of the file if the file has the same day, and otherwise noon."""
    if (found := _NAME_DAY.search(name)) is None:
        return None
    day = "-".join(found.groups())
    with suppress(OverflowError):
        if local_time(modified).date().isoformat() == day:
            return CaptureTime(utc_time(modified))
    return _parse(f"{day}T12:00:00")


def _with_zone_of_name(found: CaptureTime, named: CaptureTime | None) -> CaptureTime:
    """An Android film has UTC in its header and the local time in its name. Their difference is the time zone, and
    the film's length if the header has the end of the recording."""
    if found.has_zone or found.time.tzinfo is None or named is None or named.time.tzinfo is not None:
        return found
    difference = named.time.replace(tzinfo=UTC) - found.time
    offset = round(difference / _OFFSET_STEP) * _OFFSET_STEP
    if abs(offset) > _MAX_OFFSET:
        return found
    return CaptureTime(named.time.replace(tzinfo=timezone(offset)), has_zone=True)
