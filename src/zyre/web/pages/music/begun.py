"""Keeps each song from its start to its end, in the map ``begun``.

After a delay or a partition, another computer may overwrite ``now``, or give up a song because it lacks the file. That
song has left the queue by then. Its entry here stays until a computer that has the file ends the song, so it begins
again. Pages of all versions show each entry of the queue as waiting, so the song cannot stay there.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from zyre.state.shared import State

__all__ = ["LOOK_PAUSE", "Begun"]

#: Seconds between two looks. An earlier version ends a song only by deleting its file, which takes a few seconds to
#: reach this computer. If it takes longer, the song begins a second time.
LOOK_PAUSE: Final = 5.0


class Begun:
    """``is_here`` says whether an entry is a song, and this computer has its file."""

    def __init__(self, state: State, is_here: Callable[[Any], bool]) -> None:
        self.songs = state.map("begun")
        self._state, self._is_here = state, is_here
        self._seen_once: set[str] = set()
        self._seen_twice: set[str] = set()

    def look(self) -> None:
        """Find the songs that neither play nor have ended."""
        present = (self._state.get("now") or {}).get("id")
        found = {name for name, song in self.songs.items() if name != present and self._is_here(song)}
        self._seen_once, self._seen_twice = found, found & self._seen_once

    def displaced(self, present: str | None) -> dict[str, Any]:
        """Return the songs that must begin again after the ``present`` one, by their ids."""
        return {name: song for name in self._seen_twice - {present} if self._is_here(song := self.songs.get(name))}
