"""Checks that a phone already has the files of an inbox folder, by comparing fingerprints instead of uploading them.
fingerprints.js computes the same fingerprints on the phone."""

from __future__ import annotations

import stat
import zlib
from collections.abc import Collection
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.names import is_litter
from zyre.support.folders.walk import Walk

__all__ = ["fingerprint_of", "has_all_files"]

#: A fingerprint covers this many bytes at the start, the middle and the end of a file. A photo or film stores its GPS
#: location at its start or end, so a copy without the location has a different fingerprint.
_BLOCK_BYTES: Final = 1 << 16
#: A folder must have at least this many different files to be recognized. With one or two, the risk is too high that
#: the phone only has files that were forwarded to it.
_MIN_MATCHING_FILES: Final = 3


def fingerprint_of(path: Path) -> str:
    """Return the file's size and three CRC-32 checksums. Raises OSError.

    We don't use SHA-256, because browsers offer it only to pages with HTTPS. CRC-32 suffices, since a fingerprint only
    has to be hard to guess.
    """
    numbers = [size := path.stat().st_size]
    with open_user_file(path) as file:
        for start in (0, size // 2, max(0, size - _BLOCK_BYTES)):
            file.seek(start)
            numbers.append(zlib.crc32(file.read(_BLOCK_BYTES)))
    return " ".join(map(str, numbers))


def has_all_files(fingerprints: Collection[str], folder: Path) -> bool:
    """Whether every file in ``folder`` is among the phone's ``fingerprints``, and there are enough files to be sure."""
    walk, found = Walk(folder), set()
    try:
        for name, about in walk:
            if stat.S_ISREG(about.st_mode) and not is_litter(Path(name).name):
                found.add(fingerprint := fingerprint_of(folder / name))
                if fingerprint not in fingerprints:
                    return False
    except OSError:
        return False
    return len(found) >= _MIN_MATCHING_FILES and not walk.left_out
