"""Decides which peers still get a value that this node keeps for later subscribers.

The program has published it in the networks in which the computer was at that time. After a move, strangers in the new
network must not get it. A node recognises a network only by its own address there.
"""

from __future__ import annotations

from zyre.core.admission.own_hello import OwnHello
from zyre.core.admission.trust import Trust
from zyre.core.own_addresses import is_link_local, is_loopback
from zyre.core.peers.peer import PeerRecord
from zyre.security.grants import Grantee

__all__ = ["may_get_kept"]


def may_get_kept(
    record: PeerRecord | None, networks: set[str], own_hello: OwnHello, trust: Trust, guest: Grantee | None = None
) -> bool:
    """Whether a peer may get a value. ``networks`` is ``OwnHello.networks`` from the time when it was published.

    A ``guest`` has its own rights, and counts as being in the network of its gateway, ``record``. If the gateway is
    this node, ``record`` is None.
    """
    receiver = guest or record
    if (receiver is not None and trust.admits(receiver)) or own_hello.networks <= networks:
        return True
    if record is None:
        return False
    # The computer has got a further address, for example for a container or a VPN. Its old networks are not affected.
    host = record.endpoint.host
    is_telling = record.endpoint.is_tcp and record.circuit is None and not (is_loopback(host) or is_link_local(host))
    return is_telling and own_hello.address_toward(host) in networks
