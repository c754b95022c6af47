"""Names the files that are left out of a transfer, a published folder or a list."""

from __future__ import annotations

import logging
import stat
import threading
from collections import defaultdict
from collections.abc import Mapping
from typing import Final

__all__ = ["HIDDEN", "LONG_WRITE", "NOT_UTF8", "STILL_WRITTEN", "LeftOut", "is_own_file", "is_utf8", "special_kind"]

HIDDEN: Final = "the name begins with a dot"
NOT_UTF8: Final = "the name is not UTF-8, so rename it"
STILL_WRITTEN: Final = "changes all the time, and follows when it stays unchanged"
#: Seconds after which a file that is still being written is named. Saving a document takes less.
LONG_WRITE: Final = 5.0

_log = logging.getLogger("zyre")


def special_kind(mode: int) -> str:
    """Describe an entry of a folder that is neither a file nor a folder, or is a junction of Windows."""
    return "a symbolic link" if stat.S_ISLNK(mode) or stat.S_ISDIR(mode) else "a device, pipe or socket"


def is_own_file(name: str) -> bool:
    """Whether zyre has made a file for its own work. Only such files are left out in silence."""
    return name.startswith(".zyre-")


def is_utf8(name: str) -> bool:
    """Whether the name of a file is valid text."""
    try:
        name.encode()
    except UnicodeEncodeError:
        return False
    return True


class LeftOut:
    """Logs one warning for each reason, with the names of all its files. ``outcome`` begins it, such as "not sent". Any
    thread may use it."""

    def __init__(self, outcome: str) -> None:
        self._outcome = outcome
        self._guard = threading.Lock()
        self.reasons: dict[str, str] = {}

    def update(self, reasons: Mapping[str, str]) -> None:
        """Take the reasons for all files that are left out now, by name, and log the new ones."""
        with self._guard:
            before, self.reasons = self.reasons, dict(reasons)
        names = defaultdict(list)
        for name, reason in sorted(reasons.items() - before.items()):
            names[reason].append(name)
        for reason, group in names.items():
            _log.warning("%s", f"{self._outcome}: {', '.join(group)} ({reason})")

    def add(self, name: str, reason: str) -> None:
        """Log one more file, unless it was logged for this reason before."""
        self.update({**self.reasons, name: reason})
