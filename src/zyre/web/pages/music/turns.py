"""Lets one of several computers change the song.

Of two writes at the same time, the later one wins. If one computer takes a new song from the queue while another one
still sees an empty queue and ends the music, that song is cut off, and must begin again. If an earlier version took it,
it is even lost, for lack of an entry in ``begun``. So the others write only if the first one does not.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from zyre.identity import PeerId

__all__ = ["Turns"]

#: Seconds for each computer that goes before this one. Its write should arrive in that time, also on a busy Wi-Fi.
_TURN: Final = 2.0


class Turns:
    """The turn of the computer ``uuid``."""

    def __init__(self, uuid: PeerId) -> None:
        self._uuid = uuid
        self._waiting: tuple[str | None, float] | None = None
        """The song that should be replaced, and since when."""

    def may_replace(self, song: str | None, others: Mapping[PeerId, bool], now: float) -> bool:
        """``others`` says for each computer whether it takes turns. Earlier versions do not, so they go first."""
        if self._waiting is None or self._waiting[0] != song:
            self._waiting = song, now
        ahead = sum(not takes_turns or uuid < self._uuid for uuid, takes_turns in others.items())
        return now >= self._waiting[1] + _TURN * ahead

    def stop_waiting(self) -> None:
        """Let the next change wait for a whole turn again."""
        self._waiting = None
