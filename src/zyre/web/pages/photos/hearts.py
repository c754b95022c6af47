"""Counts the hearts of a photo vote. Each is a key "UUID KEY" in a map of the shared state; see ``key_of``."""

from __future__ import annotations

from collections import Counter
from typing import Any, Final

from zyre.state.shared import State
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.pages.photos.looks import key_of

__all__ = ["Hearts"]

#: This key of the state says that the hearts of version 1.1 have been converted.
_UPGRADED: Final = "hearts have keys"


class Hearts:
    """The hearts for the pictures in a folder. They stay while a picture is in the trash."""

    def __init__(self, state: State[Any], files: SharedFolder) -> None:
        # Open the map now, so that other computers receive the stored hearts even before a phone opens the page.
        self._state, self._given, self._files = state, state.map("hearts"), files

    def counts(self) -> Counter[str]:
        """Return the number of hearts by the names of the pictures on the wall."""
        listed = {file["name"] for file in self._files.latest}
        counts: Counter[str] = Counter()
        for key, count in Counter(heart.partition(" ")[2] for heart in sorted(self._given)).items():
            name = key.partition(" ")[2]
            if name in listed and key_of(self._files.folder, name) == key:
                counts[name] = count
        return counts

    def copy(self, key: str, new_key: str) -> None:
        """Give a picture that has a new name the hearts that it had."""
        hearts = [heart.partition(" ") for heart in self._given]
        self._given.update({f"{uuid} {new_key}": True for uuid, _, liked in hearts if liked == key})

    def upgrade(self) -> None:
        """Convert the hearts of version 1.1, which knew a picture only by its name. This is done only once, because a
        later picture with the name of a missing one is another picture."""
        listed = {file["name"] for file in self._files.latest}
        if not listed or self._state.get(_UPGRADED) or not (hearts := list(self._given)):
            return
        for heart in hearts:
            uuid, _, name = heart.partition(" ")
            if name in listed and (key := key_of(self._files.folder, name)):
                self._given[f"{uuid} {key}"] = self._given.pop(heart, True)
        self._state[_UPGRADED] = True
