"""Records which guest added each picture, and when; bylines.js shows the guest's name below the picture.

The records ("notes") are top-level keys of the shared state, "added KEY" and "name UUID"; see ``key_of``. They are
not in a map, because there any guest could write an unused key. A note also gives its guest the right to remove the
picture. It stays while the picture is in the trash.

The photo page does not ask for a name, but uses the one that the guest gave on another page of the same link. A file
that was copied directly into the folder has only a time.
"""

from __future__ import annotations

import re
import threading
import time
from collections import deque
from collections.abc import MutableMapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.web.connection.guest_names import NO_NAME, tidy_name
from zyre.web.pages.photos.looks import key_of
from zyre.web.site.page import Caller

__all__ = ["Bylines"]

#: Matches the default name that page.js gives a guest if it has not asked for a name.
_UNNAMED: Final = re.compile(r"guest( \d+)?")
_ADDED: Final = "added "


class Bylines:
    """The records of which guest added each file in ``folder``."""

    def __init__(self, notes: MutableMapping[str, Any], folder: Path) -> None:
        self._notes, self._folder = notes, folder
        self._waiting: deque[tuple[str, dict[str, Any]]] = deque()
        self._guard = threading.Lock()

    def add(self, guest: Caller, name: str) -> None:
        """Queue the record of a new file for the next ``write``. This never blocks, so the event loop may call it."""
        author = "" if _UNNAMED.fullmatch(guest.name) else guest.name
        self._waiting.append((name, {"uuid": guest.uuid, "name": author, "time": round(time.time())}))

    def write(self) -> None:
        """Put the waiting notes into the state."""
        with self._guard:
            while self._waiting:
                name, note = self._waiting.popleft()
                if key := key_of(self._folder, name):
                    self._notes[_ADDED + key] = note

    def sign(self, guest: Caller, name: str) -> None:
        """Set the name under the pictures of the calling guest."""
        self.write()
        if any(isinstance(note, dict) and note.get("uuid") == guest.uuid for note in self._notes.values()):
            self._notes[f"name {guest.uuid}"] = "" if (tidy := tidy_name(name)) == NO_NAME else tidy

    def is_author(self, guest: Caller, key: str) -> bool:
        """Whether a guest has added the picture with this key."""
        note = self._notes.get(_ADDED + key)
        return isinstance(note, dict) and note.get("uuid") == guest.uuid

    def copy(self, key: str, new_key: str) -> None:
        """Give a picture that has a new name the note that it had."""
        if note := self._notes.get(_ADDED + key):
            self._notes[_ADDED + new_key] = note

    def upgrade(self) -> None:
        """Convert the notes of version 1.1, which knew a picture by its name and its size."""
        for old_key, note in list(self._notes.items()):
            if old_key.startswith(_ADDED) and isinstance(note, dict) and "size" in note:
                name = old_key.removeprefix(_ADDED)
                with suppress(OSError, ValueError):
                    if (self._folder / name).stat().st_size == note["size"] and (key := key_of(self._folder, name)):
                        self._notes[_ADDED + key] = {field: note[field] for field in note if field != "size"}
                        del self._notes[old_key]
