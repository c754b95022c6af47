"""Opens pictures without changing Pillow's formats and limits, because the program around zyre may use them, too.

With Pillow's default limit, a picture can have 178 megapixels, or 1,000 if it is a JPEG that is not progressive. The
tile of a larger or damaged picture says why it cannot be shown, and guests can still save the file.
"""

from __future__ import annotations

import io
import re
import struct
from typing import BinaryIO, Final

from PIL import Image, UnidentifiedImageError
from PIL.JpegImagePlugin import JpegImageFile

from zyre.process.thread_warnings import without_warnings
from zyre.support.installation import missing_module
from zyre.web.files.media.endings import RAWS
from zyre.web.files.media.raw_files import exif_of_raw, find_preview
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.media.segments import jpeg_segments

__all__ = ["UNREADABLE", "open_huge_jpeg", "open_picture"]

#: The errors with which Pillow refuses a file.
UNREADABLE: Final = (
    *(OSError, ValueError, TypeError, SyntaxError, EOFError, RuntimeError, LookupError, ArithmeticError),
    *(struct.error, Image.DecompressionBombError),
)
#: The formats that Pillow may open. Others are excluded, because Pillow would run Ghostscript for some of them.
_FORMATS: Final = ("JPEG", "PNG", "GIF", "WEBP", "AVIF", "TIFF", "BMP")
#: The start of a HEIF file, with the brands that libheif reads (ISO/IEC 23008-12).
_HEIF: Final = re.compile(rb"....ftyp(hei[cxms]|hev[cxms]|mif1|msf1)", re.DOTALL)
#: Most pixels of a JPEG that is decoded at an eighth of its size. Phones take photos with 200 million.
_MAX_JPEG_PIXELS: Final = 1_000_000_000
#: Bytes at the start of a huge JPEG that are searched for its dimensions. Metadata, a colour profile and a depth map
#: may come before them.
_MAX_HEADER_BYTES: Final = 64 << 20
#: The start-of-frame markers of sequential JPEGs. Progressive JPEGs are left out, because decoding them at a reduced
#: size does not save memory.
_SEQUENTIAL_FRAMES: Final = (b"\xc0", b"\xc1")


def open_picture(source: BinaryIO, ending: str = "") -> Image.Image:
    """Open a picture. With the ``ending`` of a raw file, open the JPEG that is embedded in it. Raises one of
    ``UNREADABLE``, or Unreadable if the package for its format is missing."""
    with without_warnings():  # Pillow warns about pictures above 90 megapixels, and about damaged metadata
        if ending.lower() in RAWS and (start := find_preview(source)) is not None:
            return _open_preview(source, start)
        try:
            return Image.open(source, formats=_FORMATS)
        except UnidentifiedImageError:
            if not _HEIF.match(_start_of(source)):
                raise
            return _open_heif(source)


def _open_preview(raw: BinaryIO, start: int) -> Image.Image:
    exif = exif_of_raw(raw)
    raw.seek(start)
    picture = JpegImageFile(raw)
    picture.tile = [tile._replace(offset=start) for tile in picture.tile]
    if exif:
        picture.info["exif"] = exif
        picture.getexif().load(exif)  # Pillow may have cached the JPEG's own data
    return picture


def _start_of(source: BinaryIO) -> bytes:
    source.seek(0)
    start = source.read(16)
    source.seek(0)
    return start


def _open_heif(source: BinaryIO) -> Image.Image:
    """Open a HEIF picture with the plugin's class. We do not register the plugin, because that would change
    ``Image.open`` for the whole process."""
    try:
        from pillow_heif import HeifImageFile
    except ModuleNotFoundError as error:
        raise Unreadable(f"the computer lacks {missing_module(error.name, 'web')}") from None
    picture: Image.Image = HeifImageFile(source)  # type: ignore[no-untyped-call]
    limit = Image.MAX_IMAGE_PIXELS
    if limit is not None and picture.width * picture.height > 2 * limit:  # the rule of Image.open
        with picture:  # unlike close(), this leaves a caller's file open
            raise Image.DecompressionBombError
    return picture


def open_huge_jpeg(file: BinaryIO) -> Image.Image:
    """Open a JPEG above Pillow's limit, for a caller that reduces it. Raises DecompressionBombError for other files."""
    file.seek(0)
    with without_warnings():
        return _HugeJpeg(file)


class _HugeJpeg(JpegImageFile):
    """A JPEG with more pixels than Pillow permits. Pillow checks its limit while it parses the header, so we give it a
    copy of the header that claims a single pixel, and put the real size back afterwards."""

    def _open(self) -> None:
        file = self.fp
        assert file is not None
        header = bytearray(file.read(_MAX_HEADER_BYTES))
        frames = [segment.body.start for segment in jpeg_segments(header) if segment.name in _SEQUENTIAL_FRAMES]
        if not header.startswith(b"\xff\xd8") or len(frames) != 1:
            raise Image.DecompressionBombError
        height, width = struct.unpack_from(">xHH", header, frames[0])
        if width * height > _MAX_JPEG_PIXELS:
            raise Image.DecompressionBombError
        struct.pack_into(">HH", header, frames[0] + 1, 1, 1)
        self.fp = io.BytesIO(header)
        super()._open()
        self.fp = file
        self._size = (width, height)
        # Before Pillow 13.1, the tile has the size, too.
        self.tile = [tile._replace(extents=(0, 0, width, height)) if tile.extents else tile for tile in self.tile]
