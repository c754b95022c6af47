"""Reads what the wall must know about a file before its picture has loaded: its shape, and whether it has a picture."""

from __future__ import annotations

import io
import os
import re
import struct
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

from zyre.process.thread_warnings import without_warnings
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.left_out import reason_of
from zyre.web.files.fingerprint import fingerprint_of
from zyre.web.files.media.previews import FILMS, UNREADABLE, open_picture, shrink
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.photos.capture_time import mp4_boxes

__all__ = ["Damage", "Look", "damage_in", "key_of", "read_look"]

#: The causes of Unreadable that mean that a file has no picture. With any other, the picture may be whole, and only too
#: much for this computer, so guests can still save it.
_NO_PICTURE: Final = re.compile(r"it is (empty|damaged(?!, or needs)|a )|its format")
#: The shapes that we assume if a file does not tell its own.
_USUAL_PICTURE: Final = 4 / 3
_USUAL_FILM: Final = 16 / 9
#: The Exif tag of the orientation, and its values that exchange width and height.
_ORIENTATION: Final = 0x112
_SIDEWAYS: Final = (5, 6, 7, 8)
#: Pixels on the longer side of the picture with which we try a file that has an odd header.
_TRIAL_PIXELS: Final = 64
#: Each format of films has control characters within this many bytes, unlike a text.
_FILM_HEAD_BYTES: Final = 4096
_CONTROL: Final = re.compile(rb"[\0-\x08]")
#: The end of an MP4 track header: its matrix, of which we need the first number, and its width and height.
_TRACK_END: Final = struct.Struct(">i32xII")


class Look(NamedTuple):
    """A file with a picture."""

    ratio: float
    """The width of the upright picture, divided by its height."""
    fingerprint: str


class Damage(NamedTuple):
    """A file without a picture."""

    cause: str


def key_of(folder: Path, name: str) -> str:
    """Return the text to which a picture's hearts and byline belong, or an empty one if the file cannot be read.
    Another picture with the same name has another key."""
    try:
        return f"{fingerprint_of(folder / name)} {name}"
    except OSError:
        return ""


def damage_in(cause: object) -> Damage | None:
    """Return the damage for the cause of an unreadable file, unless its picture may be whole."""
    return Damage(str(cause)) if _NO_PICTURE.match(str(cause)) else None


def read_look(path: Path) -> Look | Damage:
    """Read the header of a file. Damage behind the header is not found."""
    try:
        fingerprint = fingerprint_of(path)
        ratio = _ratio_of_film(path) if path.suffix.lower() in FILMS else _ratio_of_picture(path)
    except OSError as error:
        return Damage(reason_of(error))
    except Unreadable as cause:
        return damage_in(cause) or Look(_USUAL_PICTURE, fingerprint)
    return Look(round(ratio, 3), fingerprint)


def _ratio_of_picture(path: Path) -> float:
    with suppress(*UNREADABLE), open_user_file(path) as file:
        return _ratio_in_header(file, path.suffix)
    # Make a small picture, to learn the cause, or the shape of a huge JPEG or a rare TIFF.
    return _ratio_in_header(io.BytesIO(shrink(path, _TRIAL_PIXELS)))


def _ratio_in_header(file: BinaryIO, ending: str = "") -> float:
    with open_picture(file, ending) as picture, without_warnings():
        from PIL import Image  # only now, because Pillow has no wheel for some computers

        width, height = picture.size
        # Pillow gives the upright size of a TIFF. For a PNG, its own method would decode all pixels.
        with suppress(*UNREADABLE):
            if picture.format != "TIFF" and Image.Image.getexif(picture).get(_ORIENTATION) in _SIDEWAYS:
                return height / width
        return width / height


def _ratio_of_film(path: Path) -> float:
    with open_user_file(path) as file:
        if not _CONTROL.search(head := file.read(_FILM_HEAD_BYTES)):
            raise Unreadable("it is damaged, or has no picture" if head else "it is empty")
        boxes = [(0, os.fstat(file.fileno()).st_size)]
        for wanted in (b"moov", b"trak", b"tkhd"):
            boxes = [(start, end) for box in boxes for name, start, end in mp4_boxes(file, *box) if name == wanted]
        for start, end in boxes:
            file.seek(max(start, end - _TRACK_END.size))
            with suppress(struct.error):
                scale, width, height = _TRACK_END.unpack(file.read(_TRACK_END.size))
                if width and height:  # a track with sound has neither
                    return float(width / height if scale else height / width)
    return _USUAL_FILM
