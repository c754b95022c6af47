"""Accounts for the messages that a full event queue has dropped: the program gets Gap events, senders get a report."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Final

from zyre.core.effects import Dropped
from zyre.events import Event, Gap, Shout, Whisper
from zyre.identity import PeerId

__all__ = ["REPORT_DELAY", "Drops", "OpenGap"]

#: Seconds for which drops are collected for one report. A program that never reads must not answer each message.
REPORT_DELAY: Final = 1.0


class OpenGap(Iterator[Event]):
    """Yields one Gap event. Until it is read, further drops add to it, so that a flood needs one place in the queue."""

    def __init__(self, drops: Drops, first: Whisper | Shout) -> None:
        self._drops, self._peer, self._name = drops, first.peer, first.name
        self.missed = 1
        """0 after the event was read."""

    def __next__(self) -> Event:
        with self._drops.lock:
            missed, self.missed = self.missed, 0
            for gaps in (self._drops.newest, self._drops.oldest):
                if gaps.get(self._peer) is self:
                    del gaps[self._peer]
        if not missed:
            raise StopIteration
        return Gap(self._peer, self._name, missed)

    def __length_hint__(self) -> int:
        return min(1, self.missed)


class Drops:
    """The drops of one event queue."""

    def __init__(self, lock: AbstractContextManager[object]) -> None:
        self.lock = lock
        self.newest: dict[PeerId, OpenGap] = {}
        """The unread gaps that follow the last accepted message of a peer."""
        self.oldest: dict[PeerId, OpenGap] = {}
        """The unread gaps before the first waiting message of a peer."""
        self.on_untold: Callable[[str], object] = lambda sender: None
        """Called with the name of the sender at the first drop after ``take_reports``."""
        self._untold: Counter[PeerId] = Counter()

    def add(self, event: Whisper | Shout, gaps: dict[PeerId, OpenGap]) -> OpenGap | None:
        """Count a dropped message in one of the ``gaps``. Returns the gap if it is new, and must be queued."""
        with self.lock:
            if not self._untold:
                self.on_untold(event.name)
            self._untold[event.peer] += 1
            if (gap := gaps.get(event.peer)) is not None:
                gap.missed += 1
                return None
            gap = gaps[event.peer] = OpenGap(self, event)
        return gap

    def on_accepted(self, peer: PeerId) -> None:
        """Note that a message was queued. A later drop gets a new gap, behind this message."""
        with self.lock:
            self.newest.pop(peer, None)

    def take_reports(self) -> list[Dropped]:
        """Return the drops since the last call."""
        with self.lock:
            untold, self._untold = self._untold, Counter()
        return [Dropped(peer, messages) for peer, messages in untold.items()]
