"""Limits the peers that a viewer asks in a large cluster, where each question opens a connection."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice
from typing import Final

from zyre.identity import PeerId

__all__ = ["MOST_WATCHED", "Selection"]

#: Largest number of selected peers that are watched at a time. It leaves room for the connections of the selection
#: before.
MOST_WATCHED: Final = 100
#: Largest number of connections to peers that are or were watched. Each needs 3 of a process's usual 1,024 descriptors.
_MOST_CONNECTED: Final = 240
#: Seconds for which a connection counts after its peer was last watched. An idle connection is closed after 60.
_LINGER: Final = 70.0


class Selection:
    """Decides which peers are watched, so that a changing selection does not use up the descriptors."""

    def __init__(self) -> None:
        self._watched: set[PeerId] = set()
        self._closes_at: dict[PeerId, float] = {}

    def admit(self, wanted: Iterable[PeerId], opened: PeerId | None, now: float) -> set[PeerId]:
        """Return the first ``wanted`` peers for which there is room, and always the ``opened`` one."""
        connected = self._watched | {peer for peer, at in self._closes_at.items() if at > now}
        admitted = set() if opened is None else {opened}
        for peer in islice(wanted, MOST_WATCHED):
            if peer in connected or len(connected) < _MOST_CONNECTED:
                connected.add(peer)
                admitted.add(peer)
        self.record(admitted, now)
        return admitted

    def record(self, watched: set[PeerId], now: float) -> None:
        """Note the peers that are watched from now on."""
        self._closes_at = {peer: at for peer, at in self._closes_at.items() if at > now}
        self._closes_at |= dict.fromkeys(self._watched - watched, now + _LINGER)
        self._watched = watched
