"""Keeps the events of strangers from a trigger, so that they neither start its program nor hold it back."""

from __future__ import annotations

import threading

from zyre.events import Enter, Event, Exit
from zyre.identity import PeerId
from zyre.services.refusal_log import RefusalLog
from zyre.triggers.cluster import Cluster
from zyre.triggers.rule import Rule

__all__ = ["Strangers"]


class Strangers:
    """The present peers that the node does not admit. They are known from their Enter events and not from the node's
    roster, because a short-lived sender may be gone by the time that its message is read."""

    def __init__(self, rule: Rule) -> None:
        self._rule = rule
        self._peers: set[PeerId] = set()
        self._cluster = Cluster()
        self._log = RefusalLog()
        self._lock = threading.Lock()

    def take(self, event: Event) -> bool:
        """Return whether an event is about a stranger. If the rule would have selected it, log the remedy."""
        with self._lock:
            if isinstance(event, Enter) and not event.admitted:
                self._peers.add(event.peer)
            if event.peer not in self._peers:
                return False
            if isinstance(event, Exit):
                self._peers.remove(event.peer)
            known = self._cluster.take(event)
        if self._rule.selects(event, known):
            self._log.note(known.name, known.address, "an event")
        return True
