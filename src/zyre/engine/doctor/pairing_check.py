"""Checks that this computer's pairings can be used, and that the encrypted ports of paired nodes can be reached."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from zyre.diagnosis import Finding
from zyre.endpoint import Endpoint
from zyre.engine.doctor.doctor import Reach, reach
from zyre.engine.node_host import NodeHost

__all__ = ["check_pairing"]

#: Largest number of peers whose ports are tried. A few are enough to show a firewall.
_MAX_TRIED_PEERS: Final = 8


def check_pairing(host: NodeHost, among: Collection[str] | None = None) -> list[Finding]:
    """Return the findings about pairing. ``among`` has the UUIDs of the peers to check; None checks all."""
    if host.paired_port is None:
        return []
    problem = host.paired_port.pairings.problem
    found = [Finding.of("pairings-unusable", detail=problem)] if problem else []
    # A peer from which more than its HELLO has come is evidently reachable.
    silent: list[tuple[str, Endpoint]] = host.ask(
        lambda machine: [
            (one.name or one.peer.short, one.endpoint)
            for one in machine.handshake.contacted()
            if one.endpoint.is_paired_port and one.endpoint.is_tcp and one.received <= 1
            if among is None or one.identity is None or str(one.peer) in among
        ][:_MAX_TRIED_PEERS]
    )
    reached = reach(text for _, endpoint in silent for text in (endpoint.text, endpoint.encrypted_address.text))
    for name, endpoint in silent:
        is_blocked = reached.get(endpoint.encrypted_address.text) in (Reach.NOTHING, Reach.REFUSES)
        if is_blocked and reached.get(endpoint.text) == Reach.ANSWERS:
            found.append(Finding.of("paired-port-blocked", name, address=endpoint.text, port=endpoint.paired_port))
    return found
