"""Marks the folders that a service keeps filling, so that it never takes its output for input.

The mark of a shared folder is its name, and that of a FILEMQ subscription is random. Marks lie in the folder, so other
processes and computers see them by any path. A subscription also notes the marks of the folders that it has copied.
Each has a *place*: "" for the folder itself, or a subfolder with "/" at its end.
"""

from __future__ import annotations

import json
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.syncing import replace_text

__all__ = ["CONTROL", "COPIED", "MARK_FILES", "label", "marks_in", "without_echo"]

#: Name of the control folder: a hidden folder in each shared folder, with the index and unfinished files. If it is
#: missing, the drive with the shared folder is not connected.
CONTROL: Final = ".zyre-share"
#: The file with the marks of a subscription, and their places.
COPIED: Final = ".zyre-filemq.marks"
MARK_FILES: Final = (CONTROL, COPIED)
#: Characters of a peer's name that are searched for repetitions, which takes quadratic time.
_SEARCHED: Final = 1000


def label(control: Path, name: str) -> None:
    """Write the name under which a folder is shared into its control folder ``control``, together with the inode of
    this control folder: a copy of the folder has another one, and is not shared."""
    replace_text(control / "name", json.dumps([name, control.stat().st_ino]))


def marks_in(folder: str | Path) -> list[tuple[str, str]]:
    """Return the marks of a folder with their places. That of its subscription is the first."""
    marks = []
    with suppress(OSError, ValueError, TypeError):
        marks += [(str(mark), str(place)) for mark, place in json.loads(Path(folder, COPIED).read_bytes())]
    with suppress(OSError, ValueError, TypeError):
        name, inode = json.loads(Path(folder, CONTROL, "name").read_bytes())
        if inode == os.stat(Path(folder, CONTROL)).st_ino:
            marks.append((str(name), ""))
    return marks


def without_echo(name: str, output: str) -> str:
    """If a path repeats its way through the folder ``output`` three times, return it with one round less, otherwise "".
    This reveals circles through programs that pass no marks on."""
    found = re.search(rf"(?:^|/)({re.escape(output)}/(?:.+?/)??)\1\1", name[:_SEARCHED])
    return name.replace(found[1] * 3, found[1] * 2, 1) if found else ""
