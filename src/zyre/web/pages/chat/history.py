"""Keeps the latest messages of a chat across a restart."""

from __future__ import annotations

import logging
from collections import deque
from contextlib import suppress
from typing import Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.web.site.page import Page
from zyre.web.site.page_trash import PageTrash

__all__ = ["History"]

_TITLE: Final = "zyre chat 1"
#: Number of earlier messages that new guests get.
_MAX_MESSAGES: Final = 100

_log = logging.getLogger("zyre")


class History:
    """The latest messages of a chat. If their link has ended, they go to the trash, so that the guests of the next link
    don't get them."""

    def __init__(self, page: Page) -> None:
        self._path, trash = page.data / "last.messages", PageTrash(page.data)
        try:
            stored = read_records(self._path, _TITLE, loss="the chat begins empty", remedy="Check the disk") or {}
        except OSError as error:
            _log.warning("%s cannot be read (%s), so the chat begins empty", self._path, error.strerror)
            stored = {}
        self._saved = stored.get("chat", {"link": "", "messages": []})
        has_ended = page.surroundings.has_ended(self._saved["link"])
        with suppress(OSError):
            trash.expire()
            if has_ended:
                trash.remove(self._path, by="a new link")
        self._link = page.surroundings.key_for(self._saved["link"])
        self.messages: deque[dict[str, str]] = deque(() if has_ended else self._saved["messages"], _MAX_MESSAGES)

    def save(self) -> None:
        """Write the messages, if they or their link have changed. Raises OSError."""
        if self.messages and (chat := {"link": self._link, "messages": list(self.messages)}) != self._saved:
            write_records(self._path, _TITLE, {"chat": chat})
            self._saved = chat
