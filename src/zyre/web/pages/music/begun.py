"""Records each song in the shared map ``begun`` from its start to its end, so that no song is lost in a conflict.

After a delay or a network partition, another computer may overwrite the key ``now``, or skip the song because it lacks
the file. The song has already left the queue by then, and would be lost. But its entry in ``begun`` stays until a
computer that has the file ends the song, so we can start it again. We cannot leave the song in the queue, because pages
show each entry there as waiting.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from zyre.state.shared import State

__all__ = ["BEGUN_CHECK_INTERVAL", "Begun"]

#: Seconds between two checks for interrupted songs.
BEGUN_CHECK_INTERVAL: Final = 5.0


class Begun:
    """Finds the songs that were interrupted before their end. The function ``is_here`` says whether an entry of the map
    is a valid song of which this computer has the file."""

    def __init__(self, state: State, is_here: Callable[[Any], bool]) -> None:
        self.songs = state.map("begun")
        self._state, self._is_here = state, is_here
        self._interrupted: set[str] = set()

    def check(self) -> None:
        """Note the songs that have begun and not ended, but are not playing now."""
        present = (self._state.get("now") or {}).get("id")
        self._interrupted = {name for name, song in self.songs.items() if name != present and self._is_here(song)}

    def displaced(self, present: str | None) -> dict[str, Any]:
        """Return the interrupted songs that must be started again, by their ids. ``present`` is the id of the playing
        song."""
        return {name: song for name in self._interrupted - {present} if self._is_here(song := self.songs.get(name))}
