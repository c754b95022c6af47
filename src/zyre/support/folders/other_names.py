"""Notices when a disk finds a file by a name that is not its own.

Windows and macOS ignore letter case. Windows also gives long names a short form, such as ``PROGRA~1``. So two names
from a peer can lead to one file.
"""

from __future__ import annotations

import os
import re
from typing import Final

from zyre.errors import DecodeError
from zyre.support.folders.names import composed

__all__ = ["folded", "is_other_name", "refuse_short_names"]

_SHORT: Final = re.compile(r"(?=[^.]*~)[^. ]{2,8}(\.[^. ]{1,3})?")


def folded(name: str) -> str:
    """Return a text that is equal for all names that a disk may treat as one because of their case."""
    return composed(name).casefold()


def is_other_name(path: str | os.PathLike[str]) -> bool:
    """Whether a file or folder exists at ``path``, but is listed under another name."""
    folder, name = os.path.split(path)
    try:
        os.lstat(path)
        return composed(name) not in map(composed, os.listdir(folder))
    except (OSError, ValueError):
        return False


def refuse_short_names(root: str | os.PathLike[str], name: str) -> None:
    """Raise DecodeError if a part of ``name`` is the short form of another name below ``root``. It would lead past the
    rules for hidden and ignored files."""
    if "~" not in name:
        return
    path = os.fspath(root)
    for part in name.split("/"):
        path = os.path.join(path, part)
        if _SHORT.fullmatch(part) and is_other_name(path):
            raise DecodeError(f"this disk takes {part!r} for the short form of another name")
