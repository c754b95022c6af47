"""Keeps the list of own computers the same on all of them.

A node sends its whole list when it has changed, and when another computer shows an older or different one.
A removed computer that still connects as a paired one gets only its removal. Otherwise a node sends nothing.

Specified in docs/reference/protocol/wire-pairing-lists.md.
"""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from zyre.core.states import READY
from zyre.errors import NodeNotStarted, NodeStopped
from zyre.support.system.wide_hash import wide_hash
from zyre.wire.services import MARK, PAIRINGS

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.core.node import NodeMachine
    from zyre.engine.pairing.pairings import Pairings
    from zyre.identity import PeerId

__all__ = ["Spreading"]

#: The number of nodes on each computer that get a list. One would be enough, unless it is frozen or about to end.
_RECEIVERS: Final = 3


class Spreading:
    """Sends and receives the lists for one node. ``on_change`` is called without the node's lock after a merge."""

    def __init__(self, host: Host, pairings: Pairings, on_change: Callable[[], object]) -> None:
        self._host, self._pairings, self._on_change = host, pairings, on_change
        self._lock = threading.Lock()
        self._due: set[str] = set()
        """The keys of the computers to which the list must be sent."""
        self._arrived: dict[str, bytes] = {}
        """The newest list of each computer that is not merged yet."""
        self._answered: dict[str, int] = {}
        """The hash of the last list of each computer to which this node has replied."""
        self._is_blocked = False

    def send_soon(self, keys: Iterable[str]) -> None:
        """Send the list to those of these computers that may learn something of it. This never waits."""
        if due := set(filter(self._pairings.list_for, keys)):
            with self._lock:
                was_idle = not self._due
                self._due |= due
            if was_idle:
                self._host.call_soon(self._send)

    def _send(self) -> None:
        with suppress(NodeStopped, NodeNotStarted):
            for key, receivers in self._host.ask(self._take_receivers).items():
                if receivers and (text := self._pairings.list_for(key)):
                    self._is_blocked |= bool(self._host.sending.tell(receivers, (MARK + bytes((PAIRINGS,)), text)))

    def retry(self) -> None:
        """Send the list again if a peer's queue was full. A removal must not be lost."""
        if self._is_blocked:
            self._is_blocked = False
            self.send_soon(self._pairings.grants)

    def _take_receivers(self, machine: NodeMachine) -> dict[str, list[PeerId]]:
        with self._lock:
            due, self._due = self._due, set()
        nodes: dict[str, list[PeerId]] = {key: [] for key in due}
        for record in machine.directory:
            if record.state is READY and "services" in record.extensions and record.endpoint.public_key in nodes:
                nodes[record.endpoint.public_key].append(record.peer)
        choose = random.SystemRandom().sample  # leaves the program's random numbers alone
        return {key: choose(peers, min(len(peers), _RECEIVERS)) for key, peers in nodes.items()}

    def receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Take a peer's message. The caller holds the node's lock."""
        record = self._host.machine.directory.by_id.get(peer)
        key = "" if record is None else record.endpoint.public_key
        if self._pairings.is_other_own(key):
            with self._lock:
                was_idle = not self._arrived
                self._arrived[key] = bytes(frames[0])
            if was_idle:
                self._host.spawn(self._merge)

    def _merge(self) -> None:
        with self._lock:
            arrived, self._arrived = self._arrived, {}
        for key, shared_list in arrived.items():
            self._pairings.take_list(key, shared_list)
            if shared_list != self._pairings.shared_list and self._answered.get(key) != wide_hash((shared_list,)):
                self._answered[key] = wide_hash((shared_list,))
                self.send_soon([key])
        self._on_change()
