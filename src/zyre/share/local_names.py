"""Translates between the paths that nodes exchange and the names of files on this disk.

Exchanged paths are in the Unicode form NFC, with ``/`` between their parts. In this module a *path* is always such an
exchanged path, and a *place* is the name of a file on this disk, relative to the shared folder. They differ if the disk
uses another Unicode form, forbids some characters, or treats ``File`` and ``file`` as one name.
"""

from __future__ import annotations

import os
import re
from functools import lru_cache
from pathlib import Path

from zyre.files.names import place as place_below
from zyre.support.folders.names import composed

__all__ = ["Places"]


class Places:
    """Finds the name on this disk for each path in a shared folder, and the other way round. Names that differ from
    their paths are stored. On disks that ignore case, all names are stored."""

    def __init__(self, root: Path, *, windows: bool = os.name == "nt", folds: bool = False) -> None:
        self._windows = windows
        self._escaped = lru_cache(10_000)(lambda part: place_below(root, part, windows=True).name)
        self.folds = folds
        """Whether the disk treats ``File`` and ``file`` as one name."""
        self._places: dict[str, str] = {}
        self._paths: dict[str, str] = {}

    def path_of(self, place: str) -> str:
        """Return the path that nodes exchange for the file with this name on this disk."""
        known = self._paths.get(self._key(place)) if self._paths else None
        if known is not None and self._is_name_of(place, known):
            return known
        path = composed(place)
        if self._windows and "%" in path:
            path = "/".join(map(self._unescaped, path.split("/")))
        return path

    def _is_name_of(self, place: str, path: str) -> bool:
        """Whether ``place``, a file that was found on this disk, still has the name that was stored for ``path``. The
        names can differ in case if a person has renamed the file.

        Only the last part of the name is compared. The case of its folders does not count, because it depends on the
        first file that was stored in a folder.
        """
        if not self.folds:
            return True
        before = self._places.get(path, path)
        return _last(composed(place)) == _last(composed(before))

    def place_of(self, path: str) -> str:
        """Return the name on this disk for a path. If another file has this name already, add a number."""
        known = self._places.get(path)
        if known is not None:
            return known
        place = self._usual(path)
        if self.folds:
            stem, suffix = os.path.splitext(place)
            number = 2
            while self._paths.get(self._key(place), path) != path:
                place = f"{stem} ({number}){suffix}"
                number += 1
        return place

    def remember(self, path: str, place: str) -> None:
        """Store ``place``, the name that the file ``path`` has on this disk."""
        if self._places or self._paths:
            self.forget(path)
        # On Windows, ``%3A`` in a name stands for a colon. A name that really contains ``%`` is stored to tell them
        # apart.
        is_special = place != path or (self._windows and "%" in place)
        if is_special:
            self._places[path] = place
        if is_special or self.folds:
            self._paths[self._key(place)] = path

    def forget(self, path: str) -> None:
        """Forget the name that a file had on this disk, so that another file can use it."""
        place = self._places.pop(path, path)
        if self._paths.get(self._key(place)) == path:
            del self._paths[self._key(place)]

    def displaced_by(self, path: str) -> str | None:
        """Return the path of the file that is called ``name (2)`` on this disk only because the file ``path`` is called
        ``name``. Returns None if there is no such file."""
        if not self.folds:
            return None
        taken = self._key(self._usual(path))
        return next((other for other in self._places if other != path and self._key(self._usual(other)) == taken), None)

    def irregular(self, path: str) -> str | None:
        """Return the name of a file on this disk if it differs from the path that nodes exchange, otherwise None."""
        return self._places.get(path)

    def _usual(self, path: str) -> str:
        """Return the name that a file gets on this disk if no other file has the name."""
        return "/".join(map(self._escaped, path.split("/"))) if self._windows else path

    def _key(self, place: str) -> str:
        return composed(place).casefold() if self.folds else place

    def _unescaped(self, part: str) -> str:
        """Undo the replacement of characters by zyre.files.names, such as ``%3A`` for a colon. A name that cannot be
        the result of such a replacement is returned unchanged."""
        original = re.sub("%([0-9A-F]{2})", lambda match: chr(int(match[1], 16)), part)
        if original != part and "/" not in original and "\0" not in original:
            try:
                if self._escaped(original) == part:
                    return original
            except ValueError:  # the original is no valid name, such as ".." from "%2E%2E"
                pass
        return part


def _last(path: str) -> str:
    return path.rpartition("/")[2]
