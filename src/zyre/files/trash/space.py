"""Decides which files must leave a trash before their time, so that it never fills its disk."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.files.trash.batches import TrashedFile

__all__ = ["excess", "is_roomy", "least_needed_first", "most_files", "weight"]

#: A trash may have any size while this part of its disk is free.
_ROOMY: Final = 0.1
#: Bytes that a file takes at least on usual disks.
_BLOCK: Final = 4096
#: Bounds for the number of files, and the bytes of the disk for each. ext4 has one inode for 16 KiB by default.
_FEWEST_FILES: Final = 1000
_MOST_FILES: Final = 1_000_000
_BYTES_PER_FILE: Final = 65536


def weight(size: int) -> int:
    """Return the bytes that a file of this size takes on a disk."""
    return -(-size // _BLOCK) * _BLOCK


def is_roomy(free: int, total: int) -> bool:
    """Whether a trash of any size may stay."""
    return free >= _ROOMY * total


def most_files(total: int) -> int:
    """Return the largest number of files in a trash on a disk of ``total`` bytes."""
    return min(max(_FEWEST_FILES, total // _BYTES_PER_FILE), _MOST_FILES)


def excess(size: int, free: int, total: int) -> float:
    """Return the bytes that must leave a trash of ``size``, so that the disk is roomy, or has as much free space as the
    trash takes. ``free`` is negative if a new file does not fit. Nothing leaves for a file that cannot fit anyway."""
    return 0.0 if size + free < 0 else max(0.0, min((size - free) / 2, _ROOMY * total - free))


def least_needed_first(files: Sequence[TrashedFile]) -> list[TrashedFile]:
    """Sort files that are in order of age. Versions between the first and the last one of a path come first, so that a
    file that changes all the time displaces no other one."""
    first, last = {file.path: file for file in reversed(files)}, {file.path: file for file in files}
    return sorted(files, key=lambda file: file is first[file.path] or file is last[file.path])
