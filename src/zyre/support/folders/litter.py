"""Deletes folders in which only the litter of file managers is left. Trash, locks and the swap files of editors are no
litter: they may have the only copy of some work."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import remove_file
from zyre.support.folders.names import is_litter, is_system_file

__all__ = ["remove_emptied", "remove_if_empty"]

#: The first bytes of ``._NAME``, in which macOS keeps the attributes of NAME on the drives of other systems.
_APPLE_DOUBLE: Final = b"\0\x05\x16\x07"


def remove_emptied(
    root: Path,
    deleted: Collection[Path],
    keeps: Callable[[Path], bool] | None = None,
    *,
    stays: Callable[[Path], bool] = lambda folder: False,
) -> set[Path]:
    """Delete the folders below ``root`` that are empty without the ``deleted`` files. ``keeps`` protects litter, and
    ``stays`` a folder.

    Returns the files that remain if all are files of the system, such as the lock of an open document. Pass them as
    ``deleted`` later."""
    remaining: set[Path] = set()
    for folder in {path.parent for path in deleted}:
        while folder != root and not stays(folder) and remove_if_empty(folder, deleted, keeps):
            folder = folder.parent
        with suppress(OSError), os.scandir(folder) as entries:
            if folder != root and not stays(folder) and all(is_system_file(entry.name) for entry in entries):
                remaining.update(folder.iterdir())
    return remaining


def remove_if_empty(folder: Path, deleted: Collection[Path] = (), keeps: Callable[[Path], bool] | None = None) -> bool:
    """Delete a folder with its litter, unless it has anything else. Returns whether it is gone."""
    if os.path.islink(folder) or os.path.ismount(folder):
        return False
    with suppress(OSError):
        litter = []
        with os.scandir(folder) as entries:
            for path in map(Path, entries):
                if not _is_useless(path, deleted) or (keeps and keeps(path)):
                    return False
                litter.append(path)
        for path in litter:
            remove_file(path)
        folder.rmdir()
    return not os.path.lexists(folder)


def _is_useless(path: Path, deleted: Collection[Path]) -> bool:
    if not is_litter(path.name) or path.is_symlink() or not path.is_file():
        return False
    if not path.name.startswith("._") or path.parent / path.name[2:] in deleted:
        return True
    with path.open("rb") as file:
        return file.read(len(_APPLE_DOUBLE)) == _APPLE_DOUBLE
