"""Checks of paths for the file commands: whether an argument exists, and whether a file is the command's own log."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import Final

from zyre.support.folders.changes import Changed, state_of
from zyre.support.folders.reading import read_part

__all__ = ["existing", "reports_itself"]

#: Number of bytes at the end of a file that ``reports_itself`` searches. If it misses a line further up, the command
#: prints one more line, which the next search finds.
_TAIL_BYTES: Final = 4096


def existing(path: str) -> str:
    """Return ``path``, or raise ValueError if it does not exist. Broken links and unreadable files are accepted,
    because the shell includes them when it expands ``*``."""
    if not os.path.lexists(path):
        raise ValueError(f"{path!r} does not exist")
    return path


def reports_itself(path: Path, name: str) -> bool:
    """Whether the file at ``path`` ends with output of a zyre command that reports a change of this same file.

    If the command's output goes into the synchronized folder, as with ``nohup.out``, each report changes the file and
    causes another report, without end. We check the content, not the file descriptor, because this also recognizes
    copies on other nodes and files written by ``tee``.
    """
    try:
        about = path.stat()
        tail = read_part(path, state_of(about), max(0, about.st_size - _TAIL_BYTES), _TAIL_BYTES).decode(
            errors="replace"
        )
    except OSError, Changed:
        return False
    sentences = re.findall(r"(?m)^(?:~|updated:) (.+?)(?:  \(.*\))?\r?$", tail)
    records = re.findall(r'"type": "(?:changed|updated)", "time": "[^"]+", "(?:path|name)": (".+?"), ', tail)
    return name in sentences or json.dumps(name, ensure_ascii=False) in records
