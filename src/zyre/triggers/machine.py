"""Decides when a program starts, and with which events. It is a pure state machine: the time is a parameter.

    event ──selected──> lasts? ──after ``lasting`` seconds──> waiting ──no program runs, and it is time──> a batch

The first event starts the program at once. Later events wait until the program has ended, and until ``quiet`` seconds,
or at least a short pause, have passed since its start. So many events start few programs.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final, NamedTuple, TypeAlias

from zyre.events import Event, Exit, Leader, Leave
from zyre.triggers.cluster import Cluster
from zyre.triggers.rule import Rule

__all__ = ["Batch", "Item", "TriggerMachine"]

_Key: TypeAlias = tuple[type, str, str]

#: Shortest time in seconds between two starts. 500 events within a second start at most 5 programs.
_PAUSE: Final = 0.3
#: Largest number of waiting events, and of bytes in their lines. Beyond that, the oldest are dropped, and counted.
_MOST_ITEMS: Final = 10_000
_MOST_BYTES: Final = 16 * 1024 * 1024


class Item(NamedTuple):
    """An event, its JSON line, and the address of its peer."""

    event: Event
    line: bytes
    address: str


class Batch(NamedTuple):
    """The events for one run of the program. ``dropped`` is the number of earlier events that had no room."""

    items: tuple[Item, ...]
    dropped: int


class TriggerMachine:
    """The state of one rule."""

    def __init__(self, rule: Rule) -> None:
        self._rule = rule
        self._cluster = Cluster()
        self._maturing: dict[_Key, tuple[float, Item]] = {}
        """Events that wait until the state that they report has lasted long enough. The keys are the event's class, the
        peer, and the group or site. For an Exit or Leave, the key has the name instead of the peer, because a new peer
        with this name ends the absence. All events wait equally long, so they are in the order of their times.
        """
        self._maturing_by_name: dict[str, set[_Key]] = {}
        """The keys of ``_maturing``, by the name of the peer."""
        self._waiting: deque[Item] = deque()
        self._size = 0
        self._dropped = 0
        self.is_running = False
        self._next_start = float("-inf")

    def take(self, event: Event, encode: Callable[[Event], bytes], now: float, *, is_own: bool = False) -> bool:
        """Handle an event of the node. Returns True if the rule selects it: ``next_timeout`` may then have changed.
        ``encode`` makes the JSON line of a selected event. An event that ``is_own`` is never selected."""
        known = self._cluster.take(event)
        self._drop_ended(event)
        if is_own or not self._rule.selects(event, known):
            return False
        item = Item(event, encode(event), known.address)
        if self._rule.lasting:
            if self._cluster.holds(event):
                subject = event.name if isinstance(event, (Exit, Leave)) else event.peer
                key = (type(event), subject, getattr(event, "group", getattr(event, "site", "")))
                if key in self._maturing:  # remove the old entry, because the new one must be the last
                    self._take_out(key)
                self._maturing[key] = (now + self._rule.lasting, item)
                self._maturing_by_name.setdefault(event.name, set()).add(key)
        else:
            self._add(item)
        return True

    def _drop_ended(self, event: Event) -> None:
        """Drop waiting events if a new event has ended the state that they report. Only a Leader event can do this to
        events of peers with other names."""
        keys = self._maturing if isinstance(event, Leader) else self._maturing_by_name.get(event.name, ())
        for key in list(keys):
            if not self._cluster.holds(self._maturing[key][1].event):
                self._take_out(key)

    def _take_out(self, key: _Key) -> Item:
        item = self._maturing.pop(key)[1]
        keys = self._maturing_by_name[item.event.name]
        keys.discard(key)
        if not keys:
            del self._maturing_by_name[item.event.name]
        return item

    def _add(self, item: Item) -> None:
        self._waiting.append(item)
        self._size += len(item.line)
        while len(self._waiting) > _MOST_ITEMS or (self._size > _MOST_BYTES and len(self._waiting) > 1):
            self._size -= len(self._waiting.popleft().line)
            self._dropped += 1

    @property
    def next_timeout(self) -> float:
        """The earliest time at which ``start`` may return a batch."""
        if self.is_running:
            return float("inf")
        if self._waiting:
            return self._next_start
        return max(self._next_start, next((due for due, _ in self._maturing.values()), float("inf")))

    def start(self, now: float) -> Batch | None:
        """The events for a program that must be started now; None if there are none, or if it is too early."""
        if self.is_running or now < self._next_start:
            return None
        while self._maturing and next(iter(self._maturing.values()))[0] <= now:
            self._add(self._take_out(next(iter(self._maturing))))
        if self._rule.lasting:  # the state may have ended during the quiet time
            self._waiting = deque(item for item in self._waiting if self._cluster.holds(item.event))
        if not self._waiting:
            return None
        batch = Batch(tuple(self._waiting), self._dropped)
        self._waiting.clear()
        self._size = self._dropped = 0
        self.is_running = True
        self._next_start = now + max(_PAUSE, self._rule.quiet)
        return batch

    def ended(self) -> None:
        """Note that the program has ended, so that it can start again."""
        self.is_running = False
