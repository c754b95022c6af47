"""Finds the files that make up one photo: the picture that pages show, its raw twin, and their sidecars."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import Final

from zyre.support.folders.walk import Walk
from zyre.web.files.media.endings import PICTURES, RAWS

__all__ = ["files_of", "raw_twins"]

#: Endings of the files in which photo programs keep ratings and edits, as PHOTO.xmp or PHOTO.jpg.xmp.
_SIDECARS: Final = (".xmp", ".pp3", ".dop", ".aae")


def raw_twins(photo: Path) -> list[Path]:
    """Return the raw files that have the stem of a picture. If several pictures have that stem, the raw files belong
    to only one of them, preferably a JPEG. Raises OSError."""
    return [photo.with_name(name) for name in _raws(photo, _with_stem_of(photo))]


def files_of(photo: Path, *, has_raw: bool = True) -> list[Path]:
    """Return a picture, followed by its raw twins and their sidecars. PHOTO.xmp is left out if it may belong to another
    file, such as PHOTO.psd. Without ``has_raw``, a raw file counts as such another file. Raises OSError."""
    endings = _with_stem_of(photo)
    raws = _raws(photo, endings) if has_raw else []
    parts = [photo.name, *raws]
    is_alone = all(name in parts or ending.endswith(_SIDECARS) for name, ending in endings.items())

    def belongs(sidecar: str) -> bool:
        subject = os.path.splitext(sidecar)[0]
        if subject == photo.stem:
            return bool(raws) or is_alone
        # PHOTO.jpg.xmp also serves PHOTO.JPG, unless there is a PHOTO.jpg.
        return subject in parts or (subject not in endings and subject.lower() in map(str.lower, parts))

    sidecars = [name for name, ending in endings.items() if ending.endswith(_SIDECARS) and belongs(name)]
    return [photo.with_name(name) for name in (*parts, *sidecars)]


def _with_stem_of(photo: Path) -> dict[str, str]:
    """Return the files beside a photo that begin with its stem, each with the rest of its name in lower case."""
    start = f"{photo.stem}."
    walk = Walk(photo.parent, is_deep=False, wants=lambda name: name.startswith(start))
    return {name: name[len(photo.stem) :].lower() for name, about in walk if stat.S_ISREG(about.st_mode)}


def _raws(photo: Path, endings: dict[str, str]) -> list[str]:
    pictures = [(PICTURES.index(ending), name) for name, ending in endings.items() if ending in PICTURES]
    is_owner = bool(pictures) and min(pictures)[1] == photo.name
    return [name for name, ending in endings.items() if is_owner and ending in RAWS]
