"""Checks that a phone has the files of a folder, before it sends any. fingerprints.js is the phone's half."""

from __future__ import annotations

import stat
import zlib
from collections.abc import Collection
from pathlib import Path
from typing import Final

from zyre.support.folders.names import is_litter
from zyre.support.folders.walk import Walk

__all__ = ["fingerprint_of", "has_all_files"]

#: Bytes that count at the start, the middle and the end. The place of a photo or film is at its start or end, so a
#: copy without it is another file.
_BLOCK: Final = 1 << 16
#: Different files that a folder must have. One or two are too easily forwarded ones.
_FEWEST: Final = 3


def fingerprint_of(path: Path) -> str:
    """Return the size and three checksums. They need only be hard to guess, and without https a page has no SHA-256.
    Raises OSError."""
    numbers = [size := path.stat().st_size]
    with path.open("rb") as file:
        for start in (0, size // 2, max(0, size - _BLOCK)):
            file.seek(start)
            numbers.append(zlib.crc32(file.read(_BLOCK)))
    return " ".join(map(str, numbers))


def has_all_files(fingerprints: Collection[str], folder: Path) -> bool:
    """Whether a folder has nothing that is new to the phone with these fingerprints."""
    walk, found = Walk(folder), set()
    try:
        for name, about in walk:
            if stat.S_ISREG(about.st_mode) and not is_litter(Path(name).name):
                found.add(fingerprint := fingerprint_of(folder / name))
                if fingerprint not in fingerprints:
                    return False
    except OSError:
        return False
    return len(found) >= _FEWEST and not walk.left_out
