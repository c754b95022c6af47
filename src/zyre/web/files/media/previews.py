"""Makes small pictures of photos and films, and keeps them in a cache on disk."""

from __future__ import annotations

import io
import os
import threading
import warnings
from contextlib import suppress
from datetime import datetime
from hashlib import blake2b
from pathlib import Path
from typing import Final

import pi_heif
from PIL import Image, ImageOps

from zyre.support.folders.changes import file_state
from zyre.support.folders.walk import files_in
from zyre.web.files.media.ffmpeg import ffmpeg, input_of, probe

__all__ = ["FILMS", "PICTURES", "UNREADABLE", "Previews", "open_picture", "taken_at"]

PICTURES: Final = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".avif", ".heic", ".heif", ".tif", ".tiff", ".bmp")
FILMS: Final = (
    *(".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".wmv", ".flv"),
    *(".mpg", ".mpeg", ".ts", ".mts", ".m2ts", ".ogv", ".3gp"),
)
#: The errors with which Pillow refuses a file.
UNREADABLE: Final = (OSError, ValueError, TypeError, SyntaxError, EOFError, RuntimeError, Image.DecompressionBombError)
#: Pillow would run Ghostscript for some other formats.
_FORMATS: Final = ("JPEG", "PNG", "GIF", "WEBP", "AVIF", "HEIF", "TIFF", "BMP")
#: Pixels on the longer side: for a tile, and for a whole screen. A JPEG with twice as many is decoded at half its size.
_SMALL: Final = 560
_LARGE: Final = 1920
#: Size of the cache in bytes above which the oldest pictures are deleted at the start. It holds about 10,000 tiles.
_CACHE: Final = 512 << 20

pi_heif.register_heif_opener()


def open_picture(path: Path | io.BytesIO) -> Image.Image:
    """Open a picture. Raises one of ``UNREADABLE``."""
    with warnings.catch_warnings(action="ignore"):  # about photos with over 90 megapixels, and about damaged notes
        return Image.open(path, formats=_FORMATS)


def taken_at(path: Path) -> datetime:
    """Return the local time at which a photo was taken, or else the time of its file. Raises OSError."""
    with suppress(*UNREADABLE), open_picture(path) as picture:
        return datetime.strptime(str(picture.getexif().get_ifd(0x8769).get(0x9003))[:19], "%Y:%m:%d %H:%M:%S")
    return datetime.fromtimestamp(min(max(0.0, path.stat().st_mtime), 2**32))  # a damaged disk can have any year


class Previews:
    """The cache in ``folder``. Any thread may use it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._slots = threading.Semaphore(min(4, os.cpu_count() or 1))  # each needs the memory for a whole photo
        folder.mkdir(parents=True, exist_ok=True)
        room = _CACHE
        for path, about in sorted(((path, path.stat()) for path in files_in(folder)), key=lambda one: -one[1].st_mtime):
            if (room := room - about.st_size) < 0:
                path.unlink()

    def get(self, path: Path, is_large: bool = False) -> bytes:
        """Return a JPEG that shows a photo or film upright, or nothing if the file cannot be read."""
        name = blake2b(repr((os.fsencode(path), file_state(path), is_large)).encode(), digest_size=16).hexdigest()
        cached = self._folder / f"{name}.jpg"
        with suppress(OSError):
            return cached.read_bytes()
        with self._slots:
            with suppress(OSError):  # another phone has asked a moment earlier
                return cached.read_bytes()
            picture = (_frame if path.suffix.lower() in FILMS else _shrink)(path, _LARGE if is_large else _SMALL)
            if picture:
                with suppress(OSError):  # the disk is full
                    (draft := cached.with_suffix(f".{threading.get_ident()}")).write_bytes(picture)
                    draft.replace(cached)
        return picture


def _shrink(path: Path, size: int) -> bytes:
    result = io.BytesIO()
    try:
        with open_picture(path) as picture:
            scale = min(1, size / max(picture.size))
            picture.draft("RGB", (int(scale * picture.width) + 1, int(scale * picture.height) + 1))
            picture.thumbnail((size, size), Image.Resampling.BILINEAR)
            colours = picture.info.get("icc_profile") if picture.mode in ("RGB", "RGBA") else None
            upright = ImageOps.exif_transpose(picture)
            if upright.has_transparency_data:
                upright = Image.alpha_composite(Image.new("RGBA", upright.size, "white"), upright.convert("RGBA"))
            upright.convert("RGB").save(result, "JPEG", quality=84, icc_profile=colours, comment=b"")
    except UNREADABLE:
        return b""
    return result.getvalue()


def _frame(path: Path, size: int) -> bytes:
    """Return a picture from behind the opening titles."""
    scale = f"scale='min({size},iw)':'trunc(ow/dar/2)*2'"
    for second in (min(probe(path).seconds / 10, 300), 0):
        coding = ("-frames:v", "1", "-vf", scale, "-q:v", "4", "-f", "mjpeg", "-")
        if picture := ffmpeg("-noaccurate_seek", "-ss", f"{second:.2f}", *input_of(path), *coding):
            return picture
    return b""
