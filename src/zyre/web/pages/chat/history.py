"""Keeps the latest messages of a chat across a restart."""

from __future__ import annotations

import logging
from collections import deque
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.support.disk.checked_text import read_records, write_records

__all__ = ["History"]

_TITLE: Final = "zyre chat 1"
#: Number of earlier messages that new guests get.
_MAX_MESSAGES: Final = 100

_log = logging.getLogger("zyre")


class History:
    """The messages of ``group`` for the link with this ``key``. A new link is for other guests, so it begins empty."""

    def __init__(self, path: Path, key: str, group: str) -> None:
        self._path = path
        self._audience = blake2b(ascii((key, group)).encode(), digest_size=8).hexdigest()
        try:
            stored = read_records(path, _TITLE, loss="the chat begins empty", remedy="Check the disk") or {}
        except OSError as error:
            _log.warning("%s cannot be read (%s), so the chat begins empty", path, error.strerror)
            stored = {}
        self._saved: list[dict[str, str]] = stored.get(self._audience, [])
        self.messages = deque(self._saved, maxlen=_MAX_MESSAGES)

    def save(self) -> None:
        """Write the messages, if they have changed. Raises OSError."""
        if (messages := list(self.messages)) != self._saved:
            write_records(self._path, _TITLE, {self._audience: messages})
            self._saved = messages
