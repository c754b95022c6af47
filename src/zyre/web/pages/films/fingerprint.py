"""Fingerprints of films, by which a browser recognizes a film that the host has renamed or moved; see renames.js."""

from __future__ import annotations

from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.web.files.media.place_removal.any_file import Withheld, WithoutPlace

__all__ = ["fingerprint_of"]

#: A film must not start late because a slow disk is read. So the fingerprint covers only this many blocks, spread
#: evenly from the first byte to the last. Browsers store fingerprints, so neither number may change.
_SAMPLE_BLOCKS: Final = 4
_BLOCK_BYTES: Final = 64 << 10


def fingerprint_of(film: Path) -> str:
    """Return a text that tells films of the same size apart, or an empty one if the file cannot be sent.

    It covers the film as guests get it. Otherwise, they could test guesses of its GPS position against it.
    """
    digest = blake2b(digest_size=12)
    try:
        last_block = max(0, film.stat().st_size - _BLOCK_BYTES)
        cleaned = WithoutPlace(film)
        with open_user_file(film) as file:
            for number in range(_SAMPLE_BLOCKS):
                position = file.seek(number * last_block // (_SAMPLE_BLOCKS - 1))
                digest.update(cleaned.piece(file.read(_BLOCK_BYTES), position))
    except OSError, Withheld:
        return ""
    return digest.hexdigest()
