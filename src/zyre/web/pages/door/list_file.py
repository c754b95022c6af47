"""Chooses the file with a door's guests.

The file is named after the link, so a new link starts with an empty list. But a home page also gets another link if an
option changes the folders that it serves. The door is then still the same, so its file is renamed.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.web.site.page import Page
from zyre.web.site.page_trash import PageTrash

__all__ = ["list_file"]

_TITLE: Final = "zyre door link 1"

_log = logging.getLogger("zyre")


def list_file(page: Page, suffix: str) -> Path:
    """Return the file for the present link. A link of ``--for`` has a list of its own, and leaves the other one as it
    is. Raises OSError."""

    def file_of(key: str) -> Path:
        return page.data / f"{blake2b(ascii(key).encode(), digest_size=6).hexdigest()}.{suffix}"

    site, note = page.surroundings, page.data / "last.link"
    if site.is_direct or site.is_timed:
        return file_of(site.key)
    loss, remedy = "the door lists only the guests of the present link", "Check the list on the host's link"
    former = (read_records(note, _TITLE, loss=loss, remedy=remedy) or {}).get("link", {}).get("key")
    trash = PageTrash(page.data)
    with suppress(OSError):  # the next start tries again
        trash.expire()
    if former != site.key:
        if former is not None and not site.has_ended(former):
            with suppress(FileNotFoundError):  # the door has had no guest
                file_of(former).replace(file_of(site.key))
        elif former is not None and site.is_link_new and file_of(former).exists():
            # The former link may belong to other options, and then still be valid. The list must not return with it.
            trash.remove(file_of(former), by="a new link")
        try:
            write_records(note, _TITLE, {"link": {"key": site.key}})
        except OSError as error:
            _log.warning("%s cannot be written (%s): other options may hide the door's guests", note, error.strerror)
    return file_of(site.key)
