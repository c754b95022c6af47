"""Tells which peer offers which function. The names are in the peers' headers; descriptions are fetched on demand."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from zyre.conversion import from_plain
from zyre.core.host import Host
from zyre.errors import SeveralProviders, UsageError
from zyre.functions.wire import DESCRIBE, HEADER, OBJECTS_HEADER, Offer
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol
from zyre.requests.admission import choosable
from zyre.requests.outgoing_requests import request
from zyre.roster import Peer, Roster
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.wire.guests import NO_NODE_HEADER

__all__ = ["announced_in", "describe", "is_node", "lists_object", "offered", "providers_in", "require_one_object"]


def offered(node: ServiceNode) -> dict[str, list[Peer]]:
    """Return the names of the functions that admitted peers offer, each with its providers. This sends nothing."""
    host = runtime_of(node).host
    return providers_in(host.roster, host)


def providers_in(peers: Roster, host: Host) -> dict[str, list[Peer]]:
    """Like ``offered``, for some peers of a node."""
    admitted = {name: choosable(host, found, name) for name, found in announced_in(peers, host).items()}
    return {name: found for name, found in admitted.items() if found}


def announced_in(peers: Roster, host: Host) -> dict[str, list[Peer]]:
    """Like ``providers_in``, but with the open functions of strangers. A node with another protocol is no provider."""
    found: dict[str, list[Peer]] = {}
    for peer in peers:
        if HEADER in peer.headers and is_node(peer, host) and not speaks_other_protocol(peer):
            for name in dict.fromkeys(peer.headers[HEADER].split()):
                found.setdefault(name, []).append(peer)
    return found


def lists_object(headers: Mapping[str, str], name: str) -> bool:
    """Whether the node with these headers offers an object under a name, and not a function."""
    return OBJECTS_HEADER in headers and name in headers[OBJECTS_HEADER].split()


def require_one_object(providers: Collection[Peer], name: str) -> None:
    """Raise UsageError if the request of a page or device would have to choose among the providers of an object."""
    if len(providers) > 1 and any(lists_object(one.headers, name) for one in providers):
        raise UsageError(str(SeveralProviders(name, tuple(sorted(one.name for one in providers)))))


def is_node(peer: Peer, host: Host) -> bool:
    """Whether a peer is a real node, either directly connected or behind a bridge. Browser pages are excluded: any
    visitor of a site can set a page's headers, and could otherwise attract the calls of other programs."""
    if peer.via is None:
        return True
    guest = host.machine.guests.table.by_id.get(peer.uuid)  # one lookup, which is safe without the lock
    return guest is not None and guest.json_marker is None and NO_NODE_HEADER not in peer.headers


def describe(node: ServiceNode, peer: object, timeout: float | None = None) -> Offer:
    """Ask a provider for the signatures and docstrings of its functions, and wait for the reply in this thread. Raises
    CallError, and PayloadError if the reply is malformed."""
    runtime = runtime_of(node)
    seconds = runtime.config.timing.request if timeout is None else timeout
    reply = request(runtime.calls, PeerId.parse(peer), DESCRIBE, (), seconds, retry=True)
    offer: Offer = from_plain(reply.json(), Offer, "description")
    return offer
