"""Detects when a file system resolves a name to a file that is stored under a different name.

Windows and macOS ignore letter case, and Windows also gives long names a short alias, such as ``PROGRA~1``. Two
different names from a peer can therefore refer to the same local file.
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
    """Return a key for comparing names: two names have the same key if they differ only in letter case or Unicode
    normalisation.
    """
    return composed(name).casefold()


def is_other_name(path: str | os.PathLike[str]) -> bool:
    """Whether a file or folder exists at ``path``, but is listed under another name."""
    folder, name = os.path.split(path)
    try:
        os.lstat(path)
        return composed(name) not in map(composed, os.listdir(folder))
    except OSError, ValueError:
        return False


def refuse_short_names(root: str | os.PathLike[str], name: str) -> None:
    """Raise DecodeError if a component of the path ``name`` is a Windows short alias (such as ``PROGRA~1``) of a file
    or folder below ``root``. A peer could otherwise use the alias to bypass the rules for hidden and ignored files.
    """
    if "~" not in name:
        return
    path = os.fspath(root)
    for part in name.split("/"):
        path = os.path.join(path, part)
        if _SHORT.fullmatch(part) and is_other_name(path):
            raise DecodeError(f"this disk takes {part!r} for the short form of another name")
