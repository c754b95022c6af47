"""Tells the program of the messages that its full event queue has dropped: by Gap events, and by a warning."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterator
from functools import partial
from typing import Final

from zyre.engine.background_thread import shared_engine
from zyre.events import Event, Gap, Shout, Whisper
from zyre.identity import PeerId

__all__ = ["Drops", "OpenGap"]

#: Seconds between the first two warnings. The pause doubles up to a day, because some programs never read.
_FIRST_PAUSE: Final = 60.0
_LONGEST_PAUSE: Final = 86_400.0

_log = logging.getLogger("zyre")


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

    def __init__(self) -> None:
        self.lock = threading.RLock()  # reentrant, because a signal handler may read events
        self.newest: dict[PeerId, OpenGap] = {}
        """The unread gaps that follow the last accepted message of a peer."""
        self.oldest: dict[PeerId, OpenGap] = {}
        """The unread gaps before the first waiting message of a peer."""
        self.warns = False
        self._quiet_until, self._pause = float("-inf"), _FIRST_PAUSE

    def add(self, event: Whisper | Shout, gaps: dict[PeerId, OpenGap]) -> OpenGap | None:
        """Count a dropped message in one of the ``gaps``. Returns the gap if it is new, and must be queued."""
        with self.lock:
            if (gap := gaps.get(event.peer)) is not None:
                gap.missed += 1
                return None
            gap = gaps[event.peer] = OpenGap(self, event)
        if self.warns and (now := time.monotonic()) >= self._quiet_until:
            self._quiet_until, self._pause = now + self._pause, min(2 * self._pause, _LONGEST_PAUSE)
            shared_engine().call_soon(partial(_warn, event.name))  # without the node's lock: a log handler may send
        return gap

    def on_accepted(self, peer: PeerId) -> None:
        """Note that a message was queued. A later drop gets a new gap, behind this message."""
        with self.lock:
            self.newest.pop(peer, None)


def _warn(sender: str) -> None:
    _log.warning(
        "messages of %r are dropped, because this program does not read its events fast enough. Read them sooner, "
        "join the group with newest=True if only the latest one counts, or send them with mode='reliable'",
        sender,
    )
