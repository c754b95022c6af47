"""Keeps the events of strangers from a trigger, so that they neither start its program nor hold it back."""

from __future__ import annotations

import logging
import threading
from typing import Final

from zyre.events import Collision, Enter, Event, Exit, Gap, Leader, Leaderless, NetworkChanged, Refused
from zyre.identity import PeerId
from zyre.services.trust import remedy_for
from zyre.support.patterns import selects_group
from zyre.support.refusal_log import RefusalLog
from zyre.triggers.cluster import Cluster
from zyre.triggers.rule import Rule

__all__ = ["Strangers"]

#: What the node reports of itself. These events always count.
_OF_THE_NODE: Final = (Collision, NetworkChanged, Refused)
#: These events can be about the node itself, or about a peer that has left. So they count without an Enter event.
_WITHOUT_ENTER: Final = (Gap, Leader, Leaderless)

_log = logging.getLogger("zyre")


class Strangers:
    """Tells strangers by their Enter events. The node's roster would not do, because a short-lived sender may be gone
    by the time that its message is read. A friend counts in the groups for whose names it is paired."""

    def __init__(self, rule: Rule) -> None:
        self._rule = rule
        self._entered: dict[PeerId, Enter] = {}
        self._cluster = Cluster()
        """Follows the ignored events."""
        self._refusals = RefusalLog()
        self._has_warned = False
        self._lock = threading.Lock()

    def take(self, event: Event) -> bool:
        """Return whether an event must be ignored. If the rule would have selected it, log the remedy."""
        if isinstance(event, _OF_THE_NODE):
            return False
        with self._lock:
            if isinstance(event, Enter):
                self._entered[event.peer] = event
            enter = self._entered.pop(event.peer, None) if isinstance(event, Exit) else self._entered.get(event.peer)
            if isinstance(event, _WITHOUT_ENTER) if enter is None else self._admits(enter, event):
                return False
            if enter is None:
                self._warn_of_missing_enter(event)
                return True
            known = self._cluster.take(event)
        if self._rule.selects(event, known):
            self._refusals.note(enter.name, enter.address, "an event", remedy_for(enter), enter.paired_for)
        return True

    def _admits(self, enter: Enter, event: Event) -> bool:
        if enter.admitted:
            return True
        if (group := getattr(event, "group", None)) is not None:
            return group in enter.paired_for and self._is_in_rule(group)
        return any(map(self._is_in_rule, enter.paired_for))

    def _is_in_rule(self, group: str) -> bool:
        return any(selects_group(pattern, group) for pattern in self._rule.groups)

    def _warn_of_missing_enter(self, event: Event) -> None:
        if not self._has_warned:
            self._has_warned = True
            _log.warning(
                "a trigger ignores the events of %r, because only a peer's Enter event shows whether it is paired. "
                "Pass all events of the node to the trigger, or use Trigger(..., open=True)",
                event.name,
            )
