"""Finds the photos that a camera or another program has changed, so that their star ratings can be read again."""

from __future__ import annotations

import os
from collections.abc import Iterable
from itertools import islice

from zyre.web.files.media.endings import RAWS
from zyre.web.files.shared_folder import SharedFolder

__all__ = ["OutsideChanges"]


class OutsideChanges:
    """Detects changes by comparing successive listings of a folder. ``marked`` are the photos that had stars or an
    original at the end of the last run; they are reported once, even if they have vanished."""

    def __init__(self, folder: SharedFolder, marked: Iterable[str]) -> None:
        self._folder = folder
        self._listed: object = None
        self._states: dict[str, object] = dict.fromkeys(marked)
        self._waiting: dict[str, None] = {}
        self._of_raws: dict[str, list[str]] = {}

    def sidecars_of_raw(self, name: str) -> list[str]:
        """Return the files such as PHOTO.cr2.xmp that the last listing has for a photo. Looking for each possible name
        would be slow on a memory card."""
        return self._of_raws.get(os.path.splitext(name)[0], [])

    def take(self, most: int) -> list[str]:
        """Return up to ``most`` photos that were added, changed or deleted, or that have a sidecar file that was. The
        newest come first."""
        self._folder.look()
        if self._listed is not self._folder.latest:
            self._listed = self._folder.latest
            before, self._states = self._states, self._present_states()
            changed = [name for name, state in self._states.items() if before.get(name) != state]
            self._waiting = dict.fromkeys([*changed, *(before.keys() - self._states.keys()), *self._waiting])
        names = list(islice(self._waiting, most))
        for name in names:
            del self._waiting[name]
        return names

    def _present_states(self) -> dict[str, object]:
        sidecars = {name.lower().removesuffix(".xmp"): state for name, state in self._folder.companions.items()}
        of_raws: dict[str, list[str]] = {}
        for name in self._folder.companions:
            stem, ending = os.path.splitext(os.path.splitext(name)[0])
            if ending.lower() in RAWS:
                of_raws.setdefault(stem, []).append(name)
        self._of_raws = of_raws
        states: dict[str, object] = {}
        for file in reversed(self._folder.latest):
            name = file["name"].lower()
            of_raw = [self._folder.companions.get(one) for one in self.sidecars_of_raw(file["name"])]
            states[file["name"]] = file, sidecars.get(name), sidecars.get(os.path.splitext(name)[0]), of_raw
        return states
