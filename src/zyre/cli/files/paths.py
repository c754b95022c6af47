"""Judges the paths that the commands for files take and print."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import Final

from zyre.support.folders.changes import Changed, read_part, state_of

__all__ = ["existing", "reports_itself"]

#: Bytes at the end of a file in which its own report is searched. An earlier report costs only one more line.
_TAIL: Final = 4096


def existing(path: str) -> str:
    """Refuse a mistyped argument. Broken links and unreadable files pass, because ``*`` includes them."""
    if not os.path.lexists(path):
        raise ValueError(f"{path!r} does not exist")
    return path


def reports_itself(path: Path, name: str) -> bool:
    """Whether a file has the output of a command that has reported a change of this very file, such as ``nohup.out``.
    Each further report would change it again. The content also reveals this for copies, and behind ``tee``."""
    try:
        about = path.stat()
        tail = read_part(path, state_of(about), max(0, about.st_size - _TAIL), _TAIL).decode(errors="replace")
    except (OSError, Changed):
        return False
    sentences = re.findall(r"(?m)^(?:~|updated:) (.+?)(?:  \(.*\))?\r?$", tail)
    records = re.findall(r'"type": "(?:changed|updated)", "time": "[^"]+", "(?:path|name)": (".+?"), ', tail)
    return name in sentences or json.dumps(name, ensure_ascii=False) in records
