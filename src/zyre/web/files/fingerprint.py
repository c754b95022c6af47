"""Tells a photo or film from another one that later gets its name."""

from __future__ import annotations

import os
from functools import lru_cache
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state

__all__ = ["fingerprint_of"]

#: Bytes that are read at the start, in the middle and at the end of a file. Reading a whole memory card would take
#: minutes. Stored hearts and bylines contain fingerprints, so the way in which they are computed must not change.
_SAMPLE_BYTES: Final = 16 << 10
_DIGEST_BYTES: Final = 8
_MAX_CACHED_FILES: Final = 1 << 14


def fingerprint_of(path: Path) -> str:
    """Return a digest of a file's size and of samples of its content. Raises OSError."""
    return _read(path, file_state(path))


@lru_cache(_MAX_CACHED_FILES)
def _read(path: Path, state: tuple[int, ...]) -> str:
    with open_user_file(path) as file:
        size = os.fstat(file.fileno()).st_size
        digest = blake2b(size.to_bytes(8), digest_size=_DIGEST_BYTES)
        for start in (0, size // 2, max(0, size - _SAMPLE_BYTES)):
            file.seek(start)
            digest.update(file.read(_SAMPLE_BYTES))
    return digest.hexdigest()
