"""Makes small pictures of photos and films, and keeps them in a cache on disk."""

from __future__ import annotations

import io
import os
import re
import struct
import threading
import warnings
from contextlib import AbstractContextManager, nullcontext, suppress
from datetime import datetime
from hashlib import blake2b
from pathlib import Path
from typing import BinaryIO, Final

import pillow_heif
from PIL import Image, ImageOps, UnidentifiedImageError

from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.folders.changes import file_state
from zyre.support.folders.walk import files_in
from zyre.support.system.dates import local_time
from zyre.web.files.media.colour_tags import colour_tags
from zyre.web.files.media.colours import for_screens, with_8_bits
from zyre.web.files.media.deep_colour import load_pixels
from zyre.web.files.media.ffmpeg import ffmpeg, has_ffmpeg, input_of, probe
from zyre.web.files.media.film_filters import filters_for_still
from zyre.web.files.media.reading import Unreadable

__all__ = ["FILMS", "PICTURES", "UNREADABLE", "Previews", "open_picture", "shrink", "taken_at"]

PICTURES: Final = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".avif", ".heic", ".heif", ".tif", ".tiff", ".bmp")
FILMS: Final = (
    *(".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".wmv", ".flv"),
    *(".mpg", ".mpeg", ".ts", ".mts", ".m2ts", ".ogv", ".3gp"),
)
#: The errors with which Pillow refuses a file.
UNREADABLE: Final = (
    *(OSError, ValueError, TypeError, SyntaxError, EOFError, RuntimeError, LookupError, ArithmeticError),
    *(struct.error, Image.DecompressionBombError),
)
#: Pillow would run Ghostscript for some other formats.
_FORMATS: Final = ("JPEG", "PNG", "GIF", "WEBP", "AVIF", "HEIF", "TIFF", "BMP")
#: Pixels on the longer side: for a tile, and for a whole screen. A JPEG with twice as many is decoded at half its size.
_SMALL: Final = 560
_LARGE: Final = 1920
#: Size of the cache in bytes above which the oldest pictures are deleted at the start. It holds about 10,000 tiles.
_CACHE: Final = 512 << 20
#: Part of the names in the cache. Raise it when the same file gets another picture.
_EDITION: Final = 5
#: Pictures that are decoded to more pixels take turns, because each needs over 200 MB.
_MANY_PIXELS: Final = 50_000_000
_large_turn: Final = threading.Lock()
#: Most pixels of a JPEG that is decoded at an eighth of its size. Phones take photos with 200 million.
_LARGEST_JPEG: Final = 1_000_000_000
#: Held while a header is read. Pillow's limit and the filters for warnings are the same for all threads.
_opening: Final = threading.Lock()

_DAMAGED: Final = "it is damaged or cut off"
_ODD_TIFF: Final = "it is a raw file, or a TIFF file that is damaged or of a rare kind"
#: Causes for a file that Pillow does not recognize, by its first bytes.
_CAUSES: Final = {
    rb"\Z": "it is empty",
    rb"\xff\xd8|\x89PNG|GIF8|BM|RIFF....WEBP|....ftyp(hei|mif|avi)": _DAMAGED,
    rb"II[*+]\0|MM\0[*+]": _ODD_TIFF,
    rb"....ftypcrx|FUJIFILM|IIR[OS]|IIU\0": "it is a raw file, so export it as JPEG",
    rb"%PDF": "it is a PDF, not a picture",
    rb"8BPS": "it is a Photoshop file, so export it as JPEG",
    rb"\xff\x0a|....JXL |....jP  ": "it is JPEG XL or JPEG 2000, so export it as JPEG",
    rb"\s*<": "it is a web page or a drawing, not a photo",
    rb"": "its format is not JPEG, PNG, HEIC, AVIF, WebP, GIF, TIFF or BMP",
}

pillow_heif.register_heif_opener()


def open_picture(path: Path | BinaryIO) -> Image.Image:
    """Open a picture. Raises one of ``UNREADABLE``."""
    with _opening, warnings.catch_warnings(action="ignore"):  # about over 90 megapixels, and about damaged notes
        return Image.open(path, formats=_FORMATS)


def taken_at(path: Path) -> datetime:
    """Return the local time at which a photo was taken, or else the time of its file. Raises OSError."""
    with suppress(*UNREADABLE), open_picture(path) as picture:
        return datetime.strptime(str(picture.getexif().get_ifd(0x8769).get(0x9003))[:19], "%Y:%m:%d %H:%M:%S")
    seconds = min(max(0.0, path.stat().st_mtime), 2**32)  # a damaged disk can have any year
    return local_time(seconds).replace(tzinfo=None)


class Previews:
    """The cache in ``folder``. Any thread may use it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._slots = threading.Semaphore(min(4, os.cpu_count() or 1))  # each needs the memory for a whole photo
        folder.mkdir(parents=True, exist_ok=True)
        room = _CACHE
        for path, about in sorted(((path, path.stat()) for path in files_in(folder)), key=lambda one: -one[1].st_mtime):
            if (room := room - about.st_size) < 0:
                remove_file(path)

    def get(self, path: Path, is_large: bool = False) -> bytes:
        """Return a JPEG that shows a photo or film upright, or nothing for a film without ffmpeg. Raises Unreadable."""
        name = blake2b(
            repr((os.fsencode(path), file_state(path), is_large, _EDITION)).encode(), digest_size=16
        ).hexdigest()
        cached = self._folder / f"{name}.jpg"
        with suppress(OSError):
            return cached.read_bytes()
        with self._slots:
            with suppress(OSError):  # another phone has asked a moment earlier
                return cached.read_bytes()
            picture = (_frame if path.suffix.lower() in FILMS else shrink)(path, _LARGE if is_large else _SMALL)
            if picture:
                with suppress(OSError):  # the disk is full
                    (draft := cached.with_suffix(f".{threading.get_ident()}")).write_bytes(picture)
                    replace_file(draft, cached)
        return picture


def shrink(source: Path | io.BytesIO, size: int) -> bytes:
    """Return a picture as an upright JPEG without notes, with at most ``size`` pixels on a side. Raises Unreadable."""
    try:
        with _opened(source) as file, _open_reduced(file, size) as picture:
            return _small_jpeg(picture, file, size)
    except (Image.DecompressionBombError, MemoryError):
        raise Unreadable("it is too large, so save it with fewer pixels") from None
    except UnidentifiedImageError:
        cause = _cause_of(source)
    except UNREADABLE as error:
        raise Unreadable(getattr(error, "strerror", None) or _DAMAGED) from None
    if cause == _ODD_TIFF and isinstance(source, Path) and (converted := _tiff_as_png(source)):
        return shrink(io.BytesIO(converted), size)
    raise Unreadable(cause)


def _opened(source: Path | io.BytesIO) -> AbstractContextManager[BinaryIO]:
    # Given a path, Pillow maps a plain TIFF into memory, and then garbles one that must be turned.
    return source.open("rb") if isinstance(source, Path) else nullcontext(source)


def _open_reduced(file: BinaryIO, size: int) -> Image.Image:
    """Like ``open_picture``, but also for a JPEG above Pillow's limit, if it need not be decoded in its full size."""
    try:
        picture = open_picture(file)
    except Image.DecompressionBombError:
        with suppress(UnidentifiedImageError):
            picture = _open_huge_jpeg(file)
            if not picture.info.get("progressive") and _reduce(picture, size):
                return picture
        raise
    _reduce(picture, size)
    return picture


def _open_huge_jpeg(file: BinaryIO) -> Image.Image:
    """Read the header under a higher limit. Since 13.1, Pillow's class for JPEG checks the limit itself."""
    with _opening, warnings.catch_warnings(action="ignore"):
        usual, Image.MAX_IMAGE_PIXELS = Image.MAX_IMAGE_PIXELS, _LARGEST_JPEG // 2  # Pillow refuses twice as many
        try:
            return Image.open(file, formats=("JPEG",))
        finally:
            Image.MAX_IMAGE_PIXELS = usual


def _reduce(picture: Image.Image, size: int) -> bool:
    """Let the decoder skip what a side of ``size`` pixels cannot show. Returns False if it cannot do that."""
    scale = min(1, size / max(picture.size))
    return picture.draft("RGB", (int(scale * picture.width) + 1, int(scale * picture.height) + 1)) is not None


def _small_jpeg(picture: Image.Image, file: BinaryIO, size: int) -> bytes:
    with _large_turn if picture.width * picture.height > _MANY_PIXELS else nullcontext():
        load_pixels(picture, lambda: open_picture(file))
        small = with_8_bits(picture)
        small.thumbnail((size, size), Image.Resampling.BILINEAR)
    with suppress(*UNREADABLE):  # damaged notes do not spoil the pixels
        ImageOps.exif_transpose(small, in_place=True)
    small, profile = for_screens(small, *colour_tags(picture, file))
    small.save(result := io.BytesIO(), "JPEG", quality=84, icc_profile=profile, comment=b"")
    return result.getvalue()


def _cause_of(source: Path | io.BytesIO) -> str:
    with _opened(source) as file:
        file.seek(0)
        start = file.read(16)
    return next(cause for pattern, cause in _CAUSES.items() if re.match(pattern, start, re.DOTALL))


def _tiff_as_png(path: Path) -> bytes:
    """Convert the kinds of TIFF that only ffmpeg reads, such as 16 bits of grey with alpha."""
    reading = ("-max_pixels", str(_MANY_PIXELS), "-f", "tiff_pipe", "-i", f"file:{path.absolute()}")
    coding = ("-frames:v", "1", "-pix_fmt", "rgba", "-c:v", "png", "-f", "image2pipe", "-")
    return ffmpeg(*reading, *coding) if path.suffix.lower() in PICTURES else b""


def _frame(path: Path, size: int) -> bytes:
    """Return a picture from behind the opening titles."""
    media = probe(path)
    filters = filters_for_still(media.coding, f"'min({size},iw)':'trunc(ow/dar/2)*2'")
    stream = "0:V:0" if media.video else "0:v:0"  # a file with only sound may have a cover
    coding = ("-map", stream, "-frames:v", "1", "-vf", filters, "-c:v", "bmp", "-f", "image2pipe", "-")
    for second in (min(media.seconds / 10, 300), 0):
        if picture := ffmpeg("-noaccurate_seek", "-ss", f"{second:.2f}", *input_of(path), *coding):
            return shrink(io.BytesIO(picture), size)
    if has_ffmpeg():
        raise Unreadable("it is damaged, or has no picture" if path.stat().st_size else "it is empty")
    return b""
