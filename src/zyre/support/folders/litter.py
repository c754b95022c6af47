"""Deletes folders that are empty except for *litter*: files such as .DS_Store and Thumbs.db that file managers create.

Trash folders, lock files and the swap files of editors do not count as litter, because they may hold the only copy of a
user's work.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.names import is_litter, is_system_file

__all__ = ["remove_emptied", "remove_if_empty"]

#: The magic number of AppleDouble files. On a drive that cannot store its attributes, macOS keeps those of the file
#: NAME in such a file, called ``._NAME``.
_APPLE_DOUBLE: Final = b"\0\x05\x16\x07"


def remove_emptied(
    root: Path,
    deleted: Collection[str],
    keeps: Callable[[Path], bool] | None = None,
    *,
    stays: Callable[[Path], bool] = lambda folder: False,
) -> set[str]:
    """After the files in ``deleted`` have been deleted, remove the folders below ``root`` that this has left empty.

    A folder that holds only litter, such as .DS_Store, counts as empty, unless ``keeps`` returns true for one of these
    files. A folder for which ``stays`` returns true is never removed.

    Some folders remain only because of system files, such as the lock file of an open document. Those files are
    returned, so that the caller can pass them as ``deleted`` later to try again.
    """
    remaining: set[str] = set()
    for folder in map(Path, set(map(os.path.dirname, deleted))):
        while folder != root and not stays(folder) and remove_if_empty(folder, deleted, keeps):
            folder = folder.parent
        with suppress(OSError), os.scandir(folder) as entries:
            if folder != root and not stays(folder) and all(is_system_file(entry.name) for entry in entries):
                remaining.update(map(str, folder.iterdir()))
    return remaining


def remove_if_empty(folder: Path, deleted: Collection[str] = (), keeps: Callable[[Path], bool] | None = None) -> bool:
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


def _is_useless(path: Path, deleted: Collection[str]) -> bool:
    if not is_litter(path.name) or path.is_symlink() or not path.is_file():
        return False
    if not path.name.startswith("._") or str(path.parent / path.name[2:]) in deleted:
        return True
    with open_user_file(path) as file:
        return file.read(len(_APPLE_DOUBLE)) == _APPLE_DOUBLE
