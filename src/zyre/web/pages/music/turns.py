"""Lets several computers take turns at changing the song, so that normally only one of them writes.

In the shared state, the later of two concurrent writes wins. Suppose that one computer starts a new song from the
queue, while another still sees an empty queue and ends the music. The new song is then cut off, and must begin again.
So the computers are ordered by uuid, and each writes only if those before it have not done so in time.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from zyre.identity import PeerId

__all__ = ["Turns"]

#: Seconds that we wait for each computer ahead of us in the order. Its write should arrive within that time, even on a
#: busy Wi-Fi.
_TURN_SECONDS: Final = 2.0


class Turns:
    """Decides when the computer ``uuid`` has waited long enough to change the song."""

    def __init__(self, uuid: PeerId) -> None:
        self._uuid = uuid
        self._waiting: tuple[str | None, float] | None = None
        """The id of the song that we want to replace, and the time at which we began to wait."""

    def may_replace(self, song: str | None, others: Iterable[PeerId], now: float) -> bool:
        """Whether we have waited long enough to replace ``song``. ``others`` are the other computers."""
        if self._waiting is None or self._waiting[0] != song:
            self._waiting = song, now
        ahead = sum(uuid < self._uuid for uuid in others)
        return now >= self._waiting[1] + _TURN_SECONDS * ahead

    def stop_waiting(self) -> None:
        """Let the next change wait for a whole turn again."""
        self._waiting = None
