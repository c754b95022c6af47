"""Passes events to the guests of a node. Calls the ``on_event`` function of each guest in a background thread."""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from zyre.core.host import Host, Parker, ThreadKilled
from zyre.core.newest.wire import is_skippable
from zyre.events import Event, Gap, Shout, Whisper
from zyre.identity import PeerId
from zyre.large_content import frames_of
from zyre.wire.lossless import ANY_GROUP

__all__ = ["EventFeed"]

#: Maximum number of whispers and shouts that wait for slow ``on_event`` functions. Further ones are replaced by Gap
#: events, which count towards this limit. Other events are never dropped.
MAX_QUEUED_MESSAGES: Final = 10_000
#: Time in seconds after which an idle thread ends.
_IDLE_TIMEOUT: Final = 5.0
_COUNTED: Final = (Whisper, Shout, Gap)

_log = logging.getLogger("zyre")


class Listener(Protocol):
    """A guest that gets events. This class lists the attributes that this module uses."""

    @property
    def uuid(self) -> PeerId:
        """The identity of the guest."""

    @property
    def on_event(self) -> Callable[[Event], object] | None:
        """The function to call with each event; None if the guest has none."""


@dataclass(slots=True)
class _Entry:
    event: Event
    listeners: Sequence[Listener]
    excluded: PeerId | None


class EventFeed:
    """Delivers events to all guests of a node, with one queue and one thread. So all guests get the events in the same
    order."""

    def __init__(self, host: Host) -> None:
        self.dropped = 0
        """Number of whispers and shouts that were dropped because ``on_event`` functions are too slow."""
        self._host = host
        self._guard = threading.Lock()
        self._entries: deque[_Entry] = deque()
        self._messages = 0
        self._gaps: dict[tuple[PeerId, str, PeerId | None], _Entry] = {}
        """The waiting gaps that no message follows yet, by sender, group, and the receiver of whispers."""
        self._runs = False
        self._closed = False
        self._idle: Parker | None = None

    def put(self, event: Event, listeners: Sequence[Listener], excluded: PeerId | None = None) -> None:
        """Pass an event to the guests in ``listeners``, except for the one with the identity ``excluded``. Does not
        wait for them, so the caller may hold the node's lock."""
        if not listeners:
            return
        with self._guard:
            if isinstance(event, _COUNTED) and self._messages >= MAX_QUEUED_MESSAGES:
                self._drop(event, listeners, excluded)
                return
            if isinstance(event, _COUNTED):
                self._messages += 1
                self._gaps.clear()
            self._entries.append(_Entry(event, listeners, excluded))
            idle, self._idle = self._idle, None
            starts, self._runs = not self._runs, True
        if idle is not None:
            idle.wake()
        if starts and not self._host.spawn(self._run):
            self._runs = False

    def _drop(self, event: Whisper | Shout | Gap, listeners: Sequence[Listener], excluded: PeerId | None) -> None:
        """Add an event to the last gap of its sender and group, or begin a new gap."""
        if isinstance(event, Gap):
            group, count = event.groups[0] if event.groups else (ANY_GROUP, event.missed)
        else:
            self.dropped += 1
            group, count = event.group if isinstance(event, Shout) else "", 1
            if not is_skippable(frames_of(event)):  # a request ends with a timeout instead
                return
        key = event.peer, group, None if group else listeners[0].uuid
        if key not in self._gaps and len(self._gaps) >= MAX_QUEUED_MESSAGES:
            key = event.peer, (group := ANY_GROUP), None
        if (entry := self._gaps.get(key)) is None:
            entry = self._gaps[key] = _Entry(Gap(event.peer, event.name, 0), listeners, excluded)
            self._entries.append(entry)
            self._messages += 1
        elif entry.listeners is not listeners:
            entry.listeners = tuple(dict.fromkeys((*entry.listeners, *listeners)))
        assert isinstance(entry.event, Gap)
        count += entry.event.missed
        entry.event = Gap(event.peer, event.name, count, ((group, count),))

    def close(self) -> None:
        """End the thread after it has delivered all events."""
        with self._guard:
            self._closed = True
            idle, self._idle = self._idle, None
        if idle is not None:
            idle.wake()

    def _run(self) -> None:
        while True:
            with self._guard:
                entry = self._entries.popleft() if self._entries else None
                if entry is None and self._closed:
                    self._runs = False
                    return
                if entry is None:
                    parker = self._idle = self._host.new_parker()
                else:
                    self._messages -= isinstance(entry.event, _COUNTED)
                    if isinstance(entry.event, Gap):
                        self._gaps.clear()
            if entry is not None:
                for listener in entry.listeners:
                    if listener.uuid != entry.excluded:
                        _call(self._host, listener, entry.event)
            elif not parker.park(_IDLE_TIMEOUT) and self._ends():
                return

    def _ends(self) -> bool:
        """Whether the idle thread may end. It must continue if an event has arrived after its wait timed out."""
        with self._guard:
            self._idle = None
            self._runs = bool(self._entries)
            return not self._runs


def _call(host: Host, listener: Listener, event: Event) -> None:
    function = listener.on_event
    if function is None:
        return
    try:
        function(event)
    except ThreadKilled:
        raise
    except BaseException as error:  # even SystemExit, because the thread serves all guests of the node
        _log.exception("the function of a guest failed for %r", event)
        host.note_raised(error, "the function of a guest")
