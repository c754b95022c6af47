"""Reads and writes the star ratings of photos in the places that photo programs use, mainly XMP sidecar files.

PHOTO.jpg.xmp    the *own* sidecar, as darktable and digiKam write it
PHOTO.cr2.xmp    the own sidecar of the photo's raw file
PHOTO.xmp        the *common* sidecar of all files with this stem, as Lightroom writes it for a raw file
PHOTO.jpg        XMP or Exif in the photo, from a camera or Windows. It is only read
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from PIL import Image
from PIL.ExifTags import Base

from zyre.support.disk.syncing import write_file
from zyre.support.disk.user_files import open_user_file
from zyre.web.files.media.previews import PICTURES, UNREADABLE, open_picture
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.twins import raw_twins
from zyre.web.pages.review.other_writers import read_settled, replace_unchanged
from zyre.web.pages.review.xmp import rating_in, stars_of, stars_of_percent, with_rating
from zyre.web.site.page import Refusal

__all__ = ["read_stars", "sidecar_of", "sidecars_of", "write_stars"]

_ENDINGS: Final = (".xmp", ".XMP", ".Xmp")
#: Bytes of a sidecar that are read. A long history of edits with masks takes a few megabytes.
_MAX_SIDECAR_BYTES: Final = 16 << 20


def sidecar_of(path: Path) -> Path:
    """Return the name for a new sidecar of a photo."""
    return path.with_name(f"{path.name}.xmp")


def sidecars_of(path: Path, of_raw: Iterable[Path] = ()) -> list[Path]:
    """Return the sidecar files that can have a photo's rating, the decisive one first. That is normally the newest.
    ``of_raw`` are the own sidecars of its raw file. Raises OSError."""
    sidecars = _existing([*_own(path), *_common(path), *of_raw])
    if len(sidecars) > 1 and not _has_namesake(path):
        sidecars.sort(key=lambda sidecar: -sidecar.stat().st_mtime_ns)
    return sidecars


def read_stars(path: Path, sidecars: Iterable[Path] | None = None) -> int:
    """Return the star rating of a photo, or ``REJECTED``. If none of the ``sidecars`` has a rating, the photo's own
    metadata is used. Raises OSError."""
    for sidecar in sidecars_of(path) if sidecars is None else sidecars:
        if (stars := rating_in(_start_of(sidecar))) is not None:
            return stars
    with suppress(Unreadable, *UNREADABLE), open_user_file(path) as file, open_picture(file) as picture:
        return (_stars_in_gif(path) if picture.format == "GIF" else _stars_within(picture)) or 0
    return 0


def write_stars(path: Path, stars: int) -> None:
    """Write the rating to the sidecar files of a photo and of its raw file, preserving all other data in them. Raises
    OSError, Refusal."""
    for sidecar in _own(path) or [sidecar_of(path)]:
        try:
            _write(sidecar, stars)
        except ValueError:
            raise Refusal(
                f"The stars cannot be saved: {sidecar.name} belongs to another program.",
                code="foreign-sidecar",
                name=sidecar.name,
            ) from None
    if raws := raw_twins(path):
        others = [sidecar for raw in raws for sidecar in _own(raw) or [sidecar_of(raw)]]
        others += _common(path) or [path.with_suffix(".xmp")]
    else:
        others = [] if _has_namesake(path) else _common(path)
    for sidecar in others:
        # A damaged one is skipped, because the loop above has already saved the rating in PHOTO.jpg.xmp.
        with suppress(ValueError):
            _write(sidecar, stars)


def _write(sidecar: Path, stars: int) -> None:
    if not sidecar.exists():
        write_file(sidecar, with_rating(b"", stars), private=False, replace=False)
    elif not sidecar.is_file() or sidecar.stat().st_size > _MAX_SIDECAR_BYTES:
        raise ValueError("no XMP")
    else:
        old = read_settled(sidecar)
        replace_unchanged(sidecar, old, with_rating(old, stars), keeps_time=False)


def _start_of(path: Path) -> bytes:
    with open_user_file(path) as file:
        return file.read(min(_MAX_SIDECAR_BYTES, path.stat().st_size))


def _stars_within(picture: Image.Image) -> int | None:
    exif = Image.Exif()
    with suppress(*UNREADABLE):
        # Call this before reading ``picture.info``: it also makes Pillow load XMP that follows the pixels of a PNG.
        exif = picture.getexif()
    notes = picture.info
    for xmp in (notes.get("xmp"), notes.get("XML:com.adobe.xmp"), exif.get(Base.XMLPacket), _hexadecimal_xmp(picture)):
        data = xmp.encode() if isinstance(xmp, str) else xmp
        # A rating of 0 does not end the search, because cameras write 0 into every photo.
        if isinstance(data, bytes) and (stars := rating_in(data)):
            return stars
    return stars_of(exif.get(Base.Rating)) or stars_of_percent(exif.get(Base.RatingPercent))


def _hexadecimal_xmp(picture: Image.Image) -> bytes:
    """Return the XMP that ImageMagick stores in a PNG. It is hexadecimal text that follows a name and a length."""
    with suppress(ValueError):
        return bytes.fromhex("".join(picture.info.get("Raw profile type xmp", "").split()[2:]))
    return b""


def _stars_in_gif(path: Path) -> int | None:
    """Read the XMP of a GIF, which Pillow skips. It is plain text up to a trailer."""
    return rating_in(_start_of(path).partition(b"\x0bXMP DataXMP")[2].partition(b"\x01\xff")[0])


def _own(path: Path) -> list[Path]:
    """Return the existing sidecars of the form PHOTO.jpg.xmp. Their "jpg" may differ in case from the photo's ending,
    unless another photo has that spelling."""
    others = [path.with_suffix(suffix) for suffix in {path.suffix.lower(), path.suffix.upper()}]
    names = [path.name, *(other.name for other in others if not other.exists())]
    return _existing([path.with_name(name + ending) for name in names for ending in _ENDINGS])


def _common(path: Path) -> list[Path]:
    return _existing([path.with_suffix(ending) for ending in _ENDINGS])


def _has_namesake(path: Path) -> bool:
    """Whether the folder has a second picture with the same stem, such as PHOTO.png beside PHOTO.jpg. The two have
    separate ratings, so they cannot both use PHOTO.xmp."""
    others = [path.with_suffix(spelling) for ending in PICTURES for spelling in (ending, ending.upper())]
    return len(_existing([path, *others])) > 1


def _existing(paths: list[Path]) -> list[Path]:
    """Return the paths that exist. If several name the same file, as on a case-insensitive disk, only the first is
    returned."""
    found: list[Path] = []
    for path in filter(os.path.isfile, paths):
        if not any(map(path.samefile, found)):
            found.append(path)
    return found
