"""Keeps the requests to silent peers open while the processes of these peers run.

A service may call a C function that holds the GIL for minutes. Its node then sends no heartbeats, and is reported as
gone, although it will reply in the end. If the request failed at that point, the program, or the failover of
``one=True``, would repeat the work.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from zyre.core.host import Host
from zyre.engine.node_host import NodeHost
from zyre.engine.transport.silent_processes import CHECK_INTERVAL, ProcessChecks
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["SilentPeers"]


class SilentPeers:
    """Monitors the processes of silent peers from which this node still awaits replies.

    ``is_awaited`` returns whether a request still waits for a peer. ``on_gone`` is called when a peer's process turns
    out to have ended. ``add`` and ``discard`` must be called with the node's lock held.
    """

    def __init__(self, host: Host, is_awaited: Callable[[PeerId], bool], on_gone: Callable[[PeerId], None]) -> None:
        self._host = host
        self._is_awaited = is_awaited
        self._on_gone = on_gone
        self._addresses: dict[PeerId, str] = {}
        self._is_checking = False

    def add(self, peer: PeerId) -> bool:
        """Start monitoring the process of a peer that was reported as gone because it is silent. Returns False if no
        request waits for the peer, or if it cannot be monitored, as in a simulation."""
        address = self._host.machine.directory.vanished_address(peer) if isinstance(self._host, NodeHost) else None
        if address is None or not self._is_awaited(peer):
            return False
        self._addresses[peer] = address
        self._is_checking = self._is_checking or self._host.spawn(self._check)
        return self._is_checking

    def discard(self, peer: PeerId) -> None:
        """Stop monitoring a peer, because it is back."""
        self._addresses.pop(peer, None)

    def _check(self) -> None:
        checks = ProcessChecks()
        while silent := self._host.ask(self._still_awaited):
            found = checks.run(silent, self._host.roster)
            self._host.ask(partial(self._give_up, found))
            self._host.new_parker().park(CHECK_INTERVAL)

    def _still_awaited(self, machine: NodeMachine) -> dict[PeerId, str]:
        self._addresses = {peer: address for peer, address in self._addresses.items() if self._is_awaited(peer)}
        self._is_checking = bool(self._addresses)
        return dict(self._addresses)

    def _give_up(self, found: Mapping[PeerId, bool | None], machine: NodeMachine) -> None:
        for peer, is_running in found.items():
            if is_running is False and self._addresses.pop(peer, None) is not None:
                # The peer's process has ended. We get here only if the peer was still being monitored: if it came back
                # during the check, its address was removed, and we ignore the outdated result.
                self._on_gone(peer)
