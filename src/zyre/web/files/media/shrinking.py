"""Makes a small JPEG of a picture, or names the cause why it cannot."""

from __future__ import annotations

import io
import re
import threading
from contextlib import AbstractContextManager, nullcontext, suppress
from pathlib import Path
from typing import BinaryIO, Final

from PIL import Image, ImageOps, UnidentifiedImageError

from zyre.support.disk.user_files import open_user_file
from zyre.web.files.media.colour_tags import colour_tags
from zyre.web.files.media.colours import for_screens, with_8_bits
from zyre.web.files.media.deep_colour import load_pixels
from zyre.web.files.media.endings import PICTURES
from zyre.web.files.media.ffmpeg import ffmpeg
from zyre.web.files.media.opening import UNREADABLE, open_huge_jpeg, open_picture
from zyre.web.files.media.reading import Unreadable

__all__ = ["shrink"]

#: Pictures with more decoded pixels than this are processed one at a time, because each needs over 200 MB.
_MANY_PIXELS: Final = 50_000_000
_large_turn: Final = threading.Lock()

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


def shrink(source: Path | io.BytesIO, size: int, ending: str = "") -> bytes:
    """Return a picture as an upright JPEG without metadata, with at most ``size`` pixels on a side. ``ending`` is for a
    file that has lost its own. Raises Unreadable."""
    ending = ending or (source.suffix if isinstance(source, Path) else "")
    try:
        with _opened(source) as file, _open_reduced(file, size, ending) as picture:
            return _small_jpeg(picture, file, size)
    except Image.DecompressionBombError, MemoryError:
        raise Unreadable("it is too large, so save it with fewer pixels") from None
    except UnidentifiedImageError:
        cause = _cause_of(source)
    except UNREADABLE as error:
        raise Unreadable(getattr(error, "strerror", None) or _DAMAGED) from None
    if cause == _ODD_TIFF and isinstance(source, Path) and (converted := _tiff_as_png(source)):
        return shrink(io.BytesIO(converted), size)
    raise Unreadable(cause)


def _opened(source: Path | io.BytesIO) -> AbstractContextManager[BinaryIO]:
    # Give Pillow a file object. With a path, it memory-maps an uncompressed TIFF, and then garbles the picture if it
    # has to be rotated.
    return open_user_file(source) if isinstance(source, Path) else nullcontext(source)


def _open_reduced(file: BinaryIO, size: int, ending: str) -> Image.Image:
    """Like ``open_picture``, but also for a JPEG above Pillow's limit, if it need not be decoded in its full size."""
    try:
        picture = open_picture(file, ending)
    except Image.DecompressionBombError:
        picture = open_huge_jpeg(file)
        if picture.info.get("progressive") or not _reduce(picture, size):
            raise
        return picture
    _reduce(picture, size)
    return picture


def _reduce(picture: Image.Image, size: int) -> bool:
    """Tell the decoder to decode at a reduced scale that still gives ``size`` pixels on the longer side. Returns False
    if the format does not support this."""
    scale = min(1, size / max(picture.size))
    return picture.draft("RGB", (int(scale * picture.width) + 1, int(scale * picture.height) + 1)) is not None


def _small_jpeg(picture: Image.Image, file: BinaryIO, size: int) -> bytes:
    with _large_turn if picture.width * picture.height > _MANY_PIXELS else nullcontext():
        load_pixels(picture, lambda: open_picture(file))
        small = with_8_bits(picture)
        small.thumbnail((size, size), Image.Resampling.BILINEAR)
    with suppress(*UNREADABLE):  # damaged metadata must not prevent the preview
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
