"""The guests to which a publisher sends its retained values: pages, devices, and peers behind bridges.

A guest's query can arrive before the announcement of its subscription, and a peer in another site doesn't see a
publisher that has sent nothing there yet. So the publisher treats each announced subscription as a query, too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from zyre.core.peers.followers import PATTERNS_HEADER, read_patterns
from zyre.events import Enter, Exit, Gap, Join, Updated
from zyre.identity import PeerId
from zyre.wire.guests import OTHER_PROTOCOL_HEADER, ROUTE_HEADER

if TYPE_CHECKING:
    from zyre.core.guests.table import GuestRecord, GuestTable
    from zyre.core.node import NodeMachine

__all__ = ["GuestSubscribers", "guest_may_get"]


def guest_may_get(guest: GuestRecord, topic: str, networks: set[str], machine: NodeMachine) -> bool:
    """Whether a guest gets the live values of a topic, and may also get one that was published in ``networks``."""
    receivers = machine.guests.table.receivers(topic).get(guest.peer.via, ())
    return guest.peer in receivers and _can_subscribe(guest) and machine.may_get_kept(guest, topic, networks)


def _can_subscribe(guest: GuestRecord) -> bool:
    """False for the clients of a broker, and for the guests that a program has added: both know only shouts."""
    return guest.json_marker is not None or (
        ROUTE_HEADER in guest.headers and OTHER_PROTOCOL_HEADER not in guest.headers
    )


class GuestSubscribers:
    """Calls ``on_subscription`` with a guest and a topic or pattern, whenever that guest may lack the values for it.
    Implements ``Subscriber``, so all methods run with the node's lock held."""

    ignores_shouts = True

    def __init__(self, table: GuestTable, on_subscription: Callable[[PeerId, str], None]) -> None:
        self._table, self._on_subscription = table, on_subscription
        self._patterns: dict[PeerId, frozenset[str]] = {}
        """The patterns that were last reported for each guest."""

    def begin(self, answer: None) -> None:
        """Do nothing: the present guests get the first retained value as a shout."""

    def on_events(self, events: list[Any]) -> None:
        for event in events if self._table.by_id or self._patterns else ():
            kind = type(event)
            if kind is Exit:
                self._patterns.pop(event.peer, None)
            elif kind is Join and (guest := self._table.by_id.get(event.peer)) is not None:
                self._report(guest, (event.group,))
            elif kind in (Enter, Updated) and (guest := self._table.by_id.get(event.peer)) is not None:
                known = self._patterns.get(guest.peer, frozenset())
                self._report(guest, sorted(self._read_patterns(guest) - known))
            elif kind in (Enter, Gap):  # if this is a gateway, values or queries of its guests may have been lost
                for guest in self._table.of(event.peer).values():
                    self._report(guest, sorted(guest.groups | self._read_patterns(guest)))

    def _read_patterns(self, guest: GuestRecord) -> frozenset[str]:
        patterns = frozenset(read_patterns(guest.headers.get(PATTERNS_HEADER, "")) or ())
        self._patterns[guest.peer] = patterns
        return patterns

    def _report(self, guest: GuestRecord, patterns: Iterable[str]) -> None:
        for pattern in patterns if _can_subscribe(guest) else ():
            self._on_subscription(guest.peer, pattern)

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing."""
