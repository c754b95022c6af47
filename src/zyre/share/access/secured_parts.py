"""Keeps the files of a secured folder from being opened through one of its subfolders, or through its parent."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from zyre.engine.security.secured_marks import FOLDER_MARK, Privacy, refusal_to_open
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.walk import Walk

__all__ = ["refuse_secured_parts"]


def refuse_secured_parts(folder: Path, privacy: Privacy) -> None:
    """Raise InvalidConfig if a folder that is shared for the first time would open secured files by accident."""
    if privacy is not Privacy.OPEN_BY_DEFAULT or (folder / CONTROL / "index").exists():
        return
    for other in _overlapping(folder.resolve()):
        if os.path.lexists(other / CONTROL / FOLDER_MARK) or os.path.lexists(other / FOLDER_MARK):
            raise refusal_to_open(other)


def _overlapping(folder: Path) -> Iterator[Path]:
    """Yield the parents of a folder, and then the folders at or below it that have files of zyre."""
    yield from folder.parents
    walk = Walk(folder)
    with suppress(OSError):  # the first scan reports that
        deque(walk, maxlen=0)
    yield from ((folder / name).parent for name in walk.own)
