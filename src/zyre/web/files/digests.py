"""Digests by which two computers find out that both have a file."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from zyre.support.folders.changes import file_state
from zyre.web.access.ties import digest_of

__all__ = ["FileDigests", "file_item"]

#: A file of over 16 MiB is known by its size and this many blocks, from its first byte to its last. Whole films would
#: take hours to read, and only a computer with the film has all these blocks.
_BLOCKS: Final = 64
_BLOCK: Final = 256 << 10


def file_item(*paths: Path) -> str:
    """Return the item that a stranger needs for files; see ``ties``. It changes with them, so a proof never opens a
    later content. Get it before their digests."""
    try:
        return ascii([(str(path), file_state(path)) for path in paths])
    except ValueError:  # no file can have this name
        return ""


class FileDigests:
    """Reads each file only when it has changed."""

    def __init__(self) -> None:
        self._known: dict[Path, tuple[tuple[int, ...], bytes]] = {}

    def of(self, path: Path) -> bytes:
        """Return the digest of a file. Raises OSError."""
        state, known = file_state(path), self._known.get(path)
        if known is None or known[0] != state:
            known = self._known[path] = state, _read(path)
        return known[1]


def _read(path: Path) -> bytes:
    size, blocks = path.stat().st_size, []
    if size <= _BLOCKS * _BLOCK:
        return digest_of(path.read_bytes())
    with path.open("rb") as file:
        for number in range(_BLOCKS):
            file.seek(number * (size - _BLOCK) // (_BLOCKS - 1))
            blocks.append(file.read(_BLOCK))
    return digest_of(str(size), *blocks)
