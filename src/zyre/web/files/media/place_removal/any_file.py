"""Keeps the location where a photo or film was taken private. The location data is overwritten, and if that is not
possible, the file is withheld.

All other bytes stay as they are: the picture, its date, its camera and its colours. The size of the file does not
change, so a film of any length is cleaned while it is sent, also in ranges.
"""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.web.files.media.patches import Patch, Reader, differences, in_order, patched
from zyre.web.files.media.place_removal.matroska import MATROSKA, matroska_patches
from zyre.web.files.media.place_removal.mp4 import Mp4
from zyre.web.files.media.place_removal.pictures import blank_picture, has_place, inflated
from zyre.web.files.media.place_removal.text import Withheld, mentions_place
from zyre.web.files.media.segments import PNG

__all__ = [
    "SIDECAR",
    "SIDECARS",
    "WithoutPlace",
    "Withheld",
    "has_place_in_frames",
    "why_withheld",
    "patched",
    "place_patches",
    "remove_place",
]

#: Endings of sidecar files, in which cameras and photo programs keep metadata and GPS tracks.
SIDECARS: Final = (
    *(".xmp", ".xml", ".json", ".yml", ".yaml", ".aae", ".plist", ".pp3", ".dop", ".on1", ".mie", ".exv", ".modd"),
    *(".gpx", ".kml", ".kmz", ".geojson", ".tcx", ".fit", ".nmea", ".gps", ".srt", ".vtt", ".ass"),
)
SIDECAR: Final = "such notes and routes can have the place"

_PICTURE: Final = re.compile(
    rb"\xff\xd8|%s|II[*+U]\0|MM\0[*+]|IIR[OS]|MMOR|FUJIFILM|GIF8|RIFF....WEBP|8BPS|\0MRM|FOVb|BM....\0\0\0\0"
    rb"|\0\0\0\x0c(?:JXL |jP  )|....ftyp(?:hei|hev|avi|mif|msf|crx)" % PNG,
    re.DOTALL,
)
_MP4: Final = re.compile(rb"....(?:ftyp|moov|mdat)|\0...(?:wide|free|skip|pnot)", re.DOTALL)
_INNER_FILM: Final = re.compile(rb"ftyp(?<=\0\0\0.ftyp)(?!crx)", re.DOTALL)
_COMPRESSED_NOTE: Final = re.compile(rb"brob(?:Exif|xml |jumb)|rdf\+xml\0(?:deflate|gzip|compress|br)")
#: Archives, documents of office programs, and databases.
_PACKED: Final = re.compile(
    rb"PK\x03\x04|\x1f\x8b\x08|7z\xbc\xaf|Rar!|BZh\d|\xfd7zXZ|\x28\xb5\x2f\xfd|\xd0\xcf\x11\xe0|SQLite f|.{257}ustar"
    rb"|.{8}\.FIT",
    re.DOTALL,
)
#: Positions that are embedded in the video stream: the latitude in AVCHD films, and the GPS records of dashcams.
_IN_FRAMES: Final = (re.compile(rb"MDPM.{1,400}?\xb1[NS]\0", re.DOTALL), re.compile(rb"freeGPS "))
#: Signs that a file of another kind may hide a location: data tracks of MPEG-TS and AVI, or pictures in Base64.
_HIDDEN: Final = (*_IN_FRAMES, re.compile(rb"\x05\x04KLVA|strh....(?:txts|dats)|;base64,|/9j/4", re.DOTALL))
#: Bytes of the largest picture. Raw files of large cameras have up to 200 MB.
_MAX_PICTURE_BYTES: Final = 512 << 20
#: Bytes that are searched at the start and at the end of a file of an unknown format, where metadata usually is.
_END_SEARCH_BYTES: Final = 1 << 20
#: Largest number of films within one picture.
_MAX_EMBEDDED_FILMS: Final = 16


class WithoutPlace:
    """Removes the location from a file, piece by piece, while the file is sent. Raises OSError, Withheld."""

    def __init__(self, path: Path) -> None:
        self._path, self._state = path, file_state(path)
        self._patches = _cached_patches(path, self._state)

    def piece(self, data: bytes, position: int) -> bytes:
        """Return ``data``, which was just read at ``position``, without the location. Raises OSError if the file has
        changed, because the patches could then miss a new location."""
        if file_state(self._path) != self._state:
            raise OSError(errno.EAGAIN, "it has changed while it was sent")
        return patched(data, position, self._patches)


def why_withheld(path: Path) -> str:
    """Return the reason why the place cannot be removed from a file, or an empty text. A file that cannot be read has
    no such reason."""
    try:
        WithoutPlace(path)
    except Withheld as reason:
        return str(reason)
    except OSError:
        pass
    return ""


def has_place_in_frames(film: Path) -> bool:
    """Whether a film's video stream may contain the place, so that a copy of the stream would, too. Raises OSError."""
    if not why_withheld(film):
        return False
    with open_user_file(film) as file:
        return _is_in_frames(file.read(_END_SEARCH_BYTES))


def remove_place(path: Path) -> None:
    """Overwrite the place in a file. Raises OSError, Withheld."""
    patches = place_patches(path)
    with path.open("r+b") as file:
        for start, end, new in patches:
            file.seek(start)
            for at in range(start + file.write(new), end, _END_SEARCH_BYTES):
                file.write(bytes(min(_END_SEARCH_BYTES, end - at)))


@lru_cache(maxsize=256)
def _cached_patches(path: Path, state: tuple[int, ...]) -> tuple[Patch, ...]:
    return place_patches(path)


def place_patches(path: Path) -> tuple[Patch, ...]:
    """Return the changes that remove the place from a file. Raises OSError, Withheld."""
    if path.name.lower().endswith(SIDECARS):
        raise Withheld(SIDECAR)
    with open_user_file(path) as file:
        size = os.fstat(file.fileno()).st_size

        def read(start: int, end: int) -> bytes:
            file.seek(min(start, size))
            return file.read(max(0, min(end, size) - start))

        try:
            return in_order(_patches(read, size), size)
        except RecursionError:
            raise Withheld("it has too many notes") from None


def _patches(read: Reader, size: int) -> Iterable[Patch]:
    begin = read(0, 512)
    if _PICTURE.match(begin):
        return _of_picture(read, size)
    if _MP4.match(begin):
        film = Mp4(read, size)
        is_picture = b"meta" in film.names and b"moov" not in film.names
        return _of_picture(read, size) if is_picture else _of_film(read, in_order(film.patches(), size))
    if begin.startswith(MATROSKA):
        return _of_film(read, in_order(matroska_patches(read, size), size))
    if _PACKED.match(begin):
        raise Withheld("its packed content cannot be searched for the place")
    parts = _parts_of_pdf(_whole(read, size)) if begin.startswith(b"%PDF") else _ends(read, size)
    if any(mentions_place(part) or has_place(part) or any(one.search(part) for one in _HIDDEN) for part in parts):
        raise Withheld("it seems to have a place, which cannot be removed from this kind of file")
    return ()


def _of_film(read: Reader, patches: tuple[Patch, ...]) -> tuple[Patch, ...]:
    """Return ``patches``. Raises Withheld if the film's first frames contain a location that the patches do not
    remove."""
    if _is_in_frames(patched(read(0, _END_SEARCH_BYTES), 0, patches)):
        raise Withheld("the pictures of the film have the place")
    return patches


def _is_in_frames(begin: bytes) -> bool:
    return has_place(begin) or any(pattern.search(begin) for pattern in _IN_FRAMES)


def _whole(read: Reader, size: int) -> bytes:
    if size > _MAX_PICTURE_BYTES:
        raise Withheld("it is too large to be searched for the place")
    return read(0, size)


def _ends(read: Reader, size: int) -> list[bytes]:
    return (
        [read(0, size)]
        if size <= 2 * _END_SEARCH_BYTES
        else [read(0, _END_SEARCH_BYTES), read(size - _END_SEARCH_BYTES, size)]
    )


def _parts_of_pdf(data: bytes) -> Iterable[bytes]:
    yield data
    yield from map(inflated, re.split(rb"stream\r?\n", data)[1:])


def _of_picture(read: Reader, size: int) -> Iterable[Patch]:
    data = bytearray(_whole(read, size))
    if data.startswith(b"\0") and _COMPRESSED_NOTE.search(data):
        raise Withheld("its compressed notes cannot be searched for the place")
    starts = [found.start() - 4 for found in _INNER_FILM.finditer(data)]
    if len(starts) > _MAX_EMBEDDED_FILMS:
        raise Withheld("it has too many notes")
    for start in starts:
        _blank_film(data, start)
    blank_picture(data)
    return differences(read, 0, data)


def _blank_film(data: bytearray, start: int) -> None:
    """Remove the location from the film that is embedded in a motion photo or an animation, at ``start``."""
    content = bytes(data[start:])
    film = Mp4(lambda first, last: content[first:last], len(content))
    if b"moov" in film.names or (start and b"meta" not in film.names):
        data[start:] = patched(content, 0, in_order(film.patches(), len(content)))
