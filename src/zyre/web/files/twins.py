"""Finds the files that make up one photo: the picture that pages show, its raw twin, and their sidecars.

A *lone* raw file has no picture with its stem, so it stands for the photo itself.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from zyre.support.folders.walk import Walk
from zyre.web.files.media.endings import PICTURES, RARE_PICTURES, RAWS

__all__ = ["files_of", "has_lone_raw", "is_raw", "is_twin", "raw_twins", "twins_among"]

#: If several files have one stem, the file with the first of these endings stands for the photo.
_RANKS: Final = {ending: rank for rank, ending in enumerate((*PICTURES, *RARE_PICTURES, *RAWS))}
#: Endings of the files in which photo programs keep ratings and edits, as PHOTO.xmp or PHOTO.jpg.xmp.
_SIDECARS: Final = (".xmp", ".pp3", ".dop", ".aae")


def is_raw(name: str) -> bool:
    """Whether a name has the ending of a raw file."""
    return name.lower().endswith(RAWS)


def twins_among(names: Iterable[str]) -> dict[str, str]:
    """Return the raw files that belong to another of these files, each with the name of that file."""
    ranked = []
    for name in names:
        stem, ending = os.path.splitext(name)
        if ending.lower() in _RANKS:
            ranked.append((_RANKS[ending.lower()], name, stem))
    owners = dict[str, str]()
    return {
        name: owner
        for _, name, stem in sorted(ranked)
        if (owner := owners.setdefault(stem, name)) != name and is_raw(name)
    }


def is_twin(raw: Path) -> bool:
    """Whether a raw file belongs to another file in its folder. Raises OSError."""
    return raw.name in twins_among(_with_stem_of(raw))


def has_lone_raw(picture: Path) -> bool:
    """Whether a new picture with this path would take the place of a lone raw file. Raises OSError."""
    names = _with_stem_of(picture)
    return len(twins_among({*names, picture.name})) > len(twins_among(names))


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
            return any(map(is_raw, parts)) or is_alone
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
    return [raw for raw, owner in twins_among(endings).items() if owner == photo.name]
