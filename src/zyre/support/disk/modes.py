"""Keeps a copy from being more open than its original, or than the file that it replaces.

A *mode* here is the nine permission bits of a file or folder. The owner of a copy can always read and write it, so only
the rights of group and others are limited. A new file is created with its limit, and the umask may close it further.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Mapping, Sequence
from itertools import accumulate
from pathlib import Path
from typing import Final, TypeAlias

from zyre.support.disk.file_attributes import if_supported

__all__ = [
    "NO_LIMIT",
    "decode_modes",
    "encode_modes",
    "file_mode",
    "folder_modes",
    "limit_along",
    "limit_in_folder",
    "make_folders",
    "mode_of",
    "modes_along",
    "narrow",
    "narrow_to_replaced",
    "prepare_copy",
]

_Path: TypeAlias = "str | os.PathLike[str]"

#: Stands for a mode that is not known, for example because the sender has an earlier release.
NO_LIMIT: Final = 0o777
#: The rights of group and others to enter a folder.
_ENTER: Final = stat.S_IXGRP | stat.S_IXOTH
_MODES: Final = re.compile(r"[0-7]{3}( [0-7]{3})*")


def mode_of(path: _Path) -> int:
    """Return the mode of a file or folder, or NO_LIMIT if it cannot be seen."""
    try:
        return os.stat(path).st_mode & NO_LIMIT
    except OSError:
        return NO_LIMIT


def folder_modes(root: _Path, folders: Iterable[str]) -> tuple[int, ...]:
    """Return the modes of the folders on a path below ``root``, the outermost first."""
    path, modes = os.fspath(root), []
    for name in folders:
        path = os.path.join(path, name)
        modes.append(mode_of(path))
    return tuple(modes)


def modes_along(name: str, modes: Mapping[str, int]) -> tuple[int, ...]:
    """Return the modes of the folders in a name such as ``a/b/c``, and then of the file, from a table by name."""
    return tuple(modes.get(part, NO_LIMIT) for part in accumulate(name.split("/"), "{}/{}".format))


def encode_modes(modes: Iterable[int]) -> str:
    """Return a text such as ``700 644``."""
    return " ".join(f"{mode:03o}" for mode in modes)


def decode_modes(text: object) -> tuple[int, ...]:
    """Undo ``encode_modes``. Any other value yields no modes."""
    return tuple(int(word, 8) for word in text.split()) if isinstance(text, str) and _MODES.fullmatch(text) else ()


def file_mode(limit: int, *, executable: bool = False) -> int:
    """Return the mode with which the copy of a file is created."""
    return (limit | stat.S_IRWXU) & (0o777 if executable else 0o666)


def narrow(path: _Path, limit: int) -> None:
    """Take from group and others the rights that ``limit`` lacks, if the drive allows it. Raises OSError."""
    mode = stat.S_IMODE(os.stat(path).st_mode)
    if excess := mode & 0o077 & ~limit:
        with if_supported():
            os.chmod(path, mode & ~excess)


def narrow_to_replaced(new: _Path, old: _Path) -> None:
    """Make a file no more open than the one that it is about to replace, if that exists. Raises OSError."""
    if (mode := mode_of(old)) != NO_LIMIT:
        narrow(new, mode | (mode & 0o044) >> 2)  # users who could read the old file may run the new one


def limit_in_folder(folder: _Path, original: int) -> int:
    """Return the limit for copies in an existing folder, if their originals lie in a folder with the mode ``original``.

    The existing folder may have other files that must stay readable, so it is not closed. If it lets in users that the
    original folder keeps out, the copies in it have to keep them out instead.
    """
    if original & _ENTER == _ENTER:
        return NO_LIMIT
    return _limit_of_folder(original | ~mode_of(folder))


def limit_along(modes: Sequence[int]) -> int:
    """Return the limit for a copy that lies outside of the copies of its folders; see ``modes_along``."""
    *folders, limit = modes or (NO_LIMIT,)
    for mode in folders:
        limit &= _limit_of_folder(mode)
    return limit


def _limit_of_folder(mode: int) -> int:
    """Return all rights of those users who may enter a folder with this mode."""
    return stat.S_IRWXU | (stat.S_IRWXG if mode & stat.S_IXGRP else 0) | (stat.S_IRWXO if mode & stat.S_IXOTH else 0)


def prepare_copy(path: Path, name: str, modes: Sequence[int]) -> int:
    """Create the folders for the copy of a peer's file, and return the mode with which to create it. ``modes`` are the
    result of the peer's ``modes_along``, or empty. Raises OSError."""
    *folders, mode = modes[-1 - name.count("/") :] or (NO_LIMIT,)  # further ones would reach folders above the copy
    return file_mode(mode & make_folders(path.parent, folders))


def make_folders(folder: Path, modes: Sequence[int]) -> int:
    """Create a folder and those above it. ``modes`` belong to the originals of the innermost folders, and end with that
    of ``folder``. Returns the limit for a copy in it; see ``limit_in_folder``. Raises OSError."""
    places = [folder, *folder.parents]
    known = list(zip(places[:-1], reversed(modes), strict=False))
    if folder.is_dir():  # the usual case, in which only folders that keep users out need a look
        known = [(place, mode) for place, mode in known if mode & _ENTER != _ENTER]
    else:
        places[len(known)].mkdir(parents=True, exist_ok=True)
    limit = NO_LIMIT
    for place, mode in reversed(known):
        place.mkdir(mode & limit | stat.S_IRWXU, exist_ok=True)
        limit &= limit_in_folder(place, mode)
    return limit
