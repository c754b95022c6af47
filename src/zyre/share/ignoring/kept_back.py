"""Remembers the files that stay private on this computer although another computer has stopped ignoring them.

Ignore files are shared like any other file. If Ben deletes one, or renames its folder, Anna's computer does the same,
and would then send Ben the files that Anna has excluded. So before a peer's change to an ignore file is applied, the
paths that it excludes here are written to a list. These paths are not shared until a user deletes the list.
The module ``upgrade`` adds the paths that version 1 has excluded by a guess.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.folders.marks import CONTROL

__all__ = ["KEPT_BACK", "read_kept_back", "write_kept_back"]

KEPT_BACK: Final = f"{CONTROL}/kept-back"
_TITLE: Final = "zyre kept back 1"


def read_kept_back(root: Path) -> frozenset[str]:
    """Return the listed paths of a shared folder; those of folders end with "/". Raises InvalidConfig if the list is
    damaged, which pauses sharing, and OSError."""
    path = root / KEPT_BACK
    if not os.path.lexists(path):
        return frozenset()
    try:
        return frozenset(json.loads(read_checked(path, _TITLE)))
    except ValueError as error:
        raise InvalidConfig(
            f"{path} cannot be used: {error}. It lists files that an earlier ignore file excluded; check that your "
            "ignore files exclude all private files, and then delete it"
        ) from None


def write_kept_back(root: Path, paths: Collection[str]) -> None:
    """Replace the list of a shared folder. Raises OSError."""
    if paths:
        write_checked(root / KEPT_BACK, _TITLE, json.dumps(sorted(paths)))
    else:
        (root / KEPT_BACK).unlink(missing_ok=True)
