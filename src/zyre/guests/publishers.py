"""Sends the queries of a page or device to the nodes that have retained values."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from zyre.core.guests.retained import far_publishers
from zyre.core.peers.followers import PATTERNS_HEADER, read_patterns
from zyre.errors import NodeStopped
from zyre.guests.service import Guests
from zyre.identity import PeerId
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import selects_group
from zyre.wire.retained import HEADER, Ask, Check, encode

if TYPE_CHECKING:
    from zyre.core.guests.table import GuestRecord
    from zyre.core.node import NodeMachine

__all__ = ["Publishers"]


class Publishers:
    """The publishers, as one guest of ``node`` reaches them. No method may be called with the node's lock held."""

    def __init__(self, node: ServiceNode, guest: PeerId) -> None:
        self._host, self._guest = runtime_of(node).host, guest
        self._guests = service_of(node, "guests", Guests)
        self._dropped = self._guests.dropped

    def now(self) -> float:
        return self._host.now()

    def has_new_drops(self) -> bool:
        """Whether the gateway has dropped messages for its guests since the last call."""
        before, self._dropped = self._dropped, self._guests.dropped
        return before != self._dropped

    def ask(self, peer: PeerId | None, patterns: Collection[str]) -> bool:
        """Ask a peer, and the publishers behind it, for their values. None stands for all peers. Returns False if a
        queue was full."""
        are_sent = True
        with suppress(NodeStopped), self._host.calling("subscribe") as driver:
            machine = driver.machine
            if (guest := machine.guests.table.of(machine.identity).get(self._guest)) is not None:
                for publisher, is_admitted in list(_publishers(machine, peer)):
                    for pattern in _announced(guest, patterns):
                        if is_admitted or not machine.is_private(pattern):  # its name is a secret
                            are_sent &= driver.whisper_from(self._guest, publisher, encode(Ask(pattern)))
        return are_sent

    def check(self, publisher: PeerId, check: Check) -> bool:
        """Returns False if the query could not be sent."""
        with suppress(NodeStopped), self._host.calling("subscribe") as driver:
            return driver.whisper_from(self._guest, publisher, encode(check))
        return False


def _publishers(machine: NodeMachine, peer: PeerId | None) -> Iterator[tuple[PeerId, bool]]:
    """Yield each publisher, and whether it is admitted to this node."""
    if peer == machine.identity:  # the gateway has lost messages, and their senders are unknown
        peer = None
    if peer is None and HEADER in machine.headers:
        yield machine.identity, True
    nodes, table = machine.directory.by_id, machine.guests.table
    for record in nodes.values() if peer is None else filter(None, (nodes.get(peer),)):
        if HEADER in record.headers and record.extensions and machine.guests.messages.is_node(record.peer):
            yield record.peer, machine.trust.admits(record)
    for far in far_publishers(table, peer):
        yield far, machine.trust.admits(table.by_id[far])


def _announced(guest: GuestRecord, patterns: Collection[str]) -> list[str]:
    """Translate patterns into what the publishers know of a guest: its wildcards, or the groups that it has joined in
    their place."""
    wildcards = set(read_patterns(guest.headers.get(PATTERNS_HEADER, "")) or ()).intersection(patterns)
    others = set(patterns) - wildcards
    return sorted(wildcards | {group for group in guest.groups if any(selects_group(one, group) for one in others)})
