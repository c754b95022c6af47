"""Counts the messages in each group, for pages that show a map of the cluster. The pages get only the numbers, not the
content of the messages.

Only members of a group receive its messages, so something has to join each group. We use a guest of the node for that:
if the node itself joined, it would take part in the group's elections, and programs would send it files and jobs. The
exception is a group with a peer that runs another implementation of 36/ZRE. Those peers send nothing to guests, so the
node itself joins their groups.
"""

from __future__ import annotations

import logging
import threading
from collections import Counter
from typing import Final, Self

from zyre.errors import UsageError
from zyre.events import Event, Exit, Join, Shout
from zyre.guests import Guest
from zyre.guests.fields import is_internal
from zyre.node.node import Node
from zyre.node.protocol import PRIVATE_GROUPS_HEADER

__all__ = ["COUNTER", "Traffic"]

#: Header of the guest that counts. Pages do not show this guest as a person.
COUNTER: Final = "counts"
_log = logging.getLogger("zyre")


class Traffic:
    """Counts the shouts in ``groups`` by group and sender. If ``groups`` is empty, it counts those in each group that
    appears."""

    def __init__(self, node: Node, groups: tuple[str, ...] = ()) -> None:
        self._node = node
        self._groups = groups
        self._counts: Counter[tuple[str, str]] = Counter()
        self._guard = threading.Lock()
        self._counter: Guest
        self._hidden: frozenset[str] = frozenset()

    def _on_event(self, event: Event) -> None:
        """Count a message, and join new groups."""
        with self._guard:
            if isinstance(event, Shout) and not is_internal(event.content):
                self._counts[event.group, event.peer] += 1
            elif isinstance(event, Exit):
                # Forget the peer, but move its counts to the sender "", so that the total of each group stays the same.
                for group, peer in [pair for pair in self._counts if pair[1] == event.peer]:
                    self._counts[group, ""] += self._counts.pop((group, peer))
            elif isinstance(event, Join) and (not self._groups or event.group in self._groups):
                self._join(event)

    def _join(self, event: Join) -> None:
        peer = self._node.peers.get(event.peer)
        if peer is not None and peer.via is None and not peer.extensions:
            self._node.join(event.group)
        try:
            if not self._groups:
                self._hide(event.group, peer is None or peer.paired or bool(peer.paired_for))
            if event.group not in self._counter.groups:
                self._counter.join(event.group)
        except UsageError as error:  # a guest has a limited number of groups
            _log.warning("the map does not count the messages in %r: %s", event.group, error)

    def _hide(self, group: str, is_member_paired: bool) -> None:
        """Keep the counter's membership from strangers until one of them joins the group. A paired member may hide the
        group, because it is that of a page or a state, and the counter must not reveal it."""
        is_hidden = is_member_paired and (group in self._hidden or group not in self._counter.groups)
        if is_hidden != (group in self._hidden):
            hidden = self._hidden ^ {group}
            self._counter.set_header(PRIVATE_GROUPS_HEADER, "\n".join(sorted(hidden)))
            self._hidden = hidden

    def counts(self) -> list[tuple[str, str, int]]:
        """Return the group, the sender and the number of its messages so far."""
        with self._guard:
            return [(group, peer, count) for (group, peer), count in self._counts.items()]

    def __enter__(self) -> Self:
        name, headers = f"{self._node.name} counter", {COUNTER: "messages"}
        # Events arrive before ``add`` returns. The lock holds back their handler until ``_counter`` is set.
        with self._guard:
            self._counter = self._node.guests.add(name, headers=headers, groups=self._groups, on_event=self._on_event)
        return self

    def __exit__(self, *error: object) -> None:
        self._counter.remove()
