"""Draws conclusions, such as "a firewall blocks this peer", from the facts that were collected about the network."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from zyre.core.admission.access import FAILURES, VIOLATIONS
from zyre.core.own_addresses import is_address, without_scope
from zyre.diagnosis import Diagnosis, Finding, worst_first
from zyre.endpoint import Endpoint
from zyre.engine.doctor.doctor import NetworkFacts, Reach, is_off, used
from zyre.engine.network.interfaces import ChoiceReason

__all__ = ["PeerFacts", "NodeFacts", "judge"]

#: Largest change of this computer's clock, in seconds, that is not reported. Time synchronization makes small steps.
_CLOCK_STEP: Final = 2.0
#: With a lower limit of open files than this, the diagnosis warns that the node can have only few peers.
_ENOUGH_DESCRIPTORS: Final = 1024
_DESCRIPTORS_PER_PEER: Final = 3
#: With the default settings, we expect a beacon from each peer within this many seconds, including some slack. In a
#: cluster of more than 100 peers, beacons are up to twice as far apart.
_BEACON_INTERVAL: Final = 1.25
_SMALL_CLUSTER: Final = 100

_UNREACHED: Final = {Reach.NOTHING: "peer-unreachable", Reach.REFUSES: "peer-refuses"}
_QUIET: Final = {Reach.NOTHING: "peer-lost", Reach.ANSWERS: "peer-frozen"}


@dataclass(frozen=True, slots=True)
class PeerFacts:
    """A peer as the node knows it. ``ready`` is True if the peer has answered."""

    uuid: bytes
    name: str
    endpoint: str
    found_by: str
    ready: bool
    only_zeromq: bool = False
    """Whether all messages to the peer go by ZeroMQ, because attempts to open a direct connection have failed."""

    is_quiet: bool = False
    """Whether nothing, not even a heartbeat, has arrived from the peer for some seconds."""
    has_circuit: bool = False
    """Whether the peer is reached through a relay or by a connection that the peer opened. If so, its own address
    needn't be reachable.
    """

    @property
    def label(self) -> str:
        """The peer's name or, if it is not known yet, the first digits of its UUID."""
        return self.name or self.uuid.hex()[:6].upper()


@dataclass(frozen=True, slots=True)
class NodeFacts:
    """Facts that come from the running node.

    ``violations`` counts invalid input from peers by kind, and ``failures`` the failures of the operating system by
    kind; see ``Statistics``. ``clock_step`` is the number of seconds by which this computer's clock was set since the
    node started. ``descriptors`` is the number of files and sockets that this process may open.
    """

    uuid: bytes
    peers: tuple[PeerFacts, ...] = ()
    violations: Mapping[str, int] | None = None
    failures: Mapping[str, int] | None = None
    clock_step: float = 0.0
    descriptors: int = _ENOUGH_DESCRIPTORS
    scope: str = "any"
    certificate_fault: str = ""
    """Why other nodes refuse the certificate of this node, such as "was revoked"."""
    refused_by: str = ""
    """The endpoint of a node that refuses the certificate, although this node knows no reason."""
    is_sparse: bool = False
    """Whether the cluster is so large that minutes may pass between two beacons of a member."""


def judge(facts: NetworkFacts, knowledge: NodeFacts, others_found: Iterable[Finding] = ()) -> Diagnosis:
    """Return the diagnosis, with the most severe findings first. It also includes ``others_found``, the findings of
    other examinations.
    """
    found = [
        *others_found,
        *_interfaces(facts),
        *_sockets(facts),
        *_peers(facts, knowledge),
        *_sources(facts, knowledge),
        *_shared_addresses(facts),
        *_node(facts, knowledge),
    ]
    others = {one.uuid for one in facts.heard} - {knowledge.uuid}
    return Diagnosis(
        findings=worst_first(found),
        interfaces=tuple((one.interface.name, one.interface.address, str(one.why)) for one in facts.considered),
        heard=len(others),
        peers=sum(peer.ready for peer in knowledge.peers),
    )


def _interfaces(facts: NetworkFacts) -> Iterator[Finding]:
    ignored = frozenset[str]() if facts.restricted else facts.empty_bridges | facts.internal
    if all(interface.is_loopback or interface.name in ignored for interface in used(facts)):
        yield Finding.of("loopback-only" if facts.restricted else "no-network")
    for one in facts.considered:
        interface = one.interface
        if is_off(one) and not interface.is_ipv6:
            yield Finding.of("interface-down", interface.name)
        elif one.why is ChoiceReason.NO_BROADCAST:
            yield Finding.of("no-broadcast", interface.name, address=interface.address)
        elif one.is_used and not interface.is_ipv6 and _lacks_cable(facts, interface.name):
            yield Finding.of("interface-alone", interface.name)


def _lacks_cable(facts: NetworkFacts, name: str) -> bool:
    return not facts.carriers.get(name, True) and name not in facts.empty_bridges


def _sockets(facts: NetworkFacts) -> Iterator[Finding]:
    if facts.port_error:
        yield Finding.of("port-taken", port=facts.port)
    # Don't report failed test broadcasts where failure is normal: on interfaces without a carrier, and on VPNs, most of
    # which refuse broadcasts.
    echoes = [
        one for one in facts.echoes if facts.carriers.get(one.interface.name, True) and one.interface.kind != "vpn"
    ]
    if any(echo.is_denied for echo in echoes):
        yield Finding.of("local-network-denied")
        return
    for echo in echoes:
        interface = echo.interface
        if echo.error:
            yield Finding.of("beacon-not-sent", interface.name, address=interface.address, detail=echo.error)
        elif not echo.heard:
            yield Finding.of("beacon-not-heard", interface.name, address=interface.address, port=facts.port)


def _peers(facts: NetworkFacts, knowledge: NodeFacts) -> Iterator[Finding]:
    echoes = [
        echo for echo in facts.echoes if echo.interface.name not in facts.empty_bridges and echo.interface.kind != "vpn"
    ]
    receives_nothing = bool(facts.port_error) or any(echo.error or not echo.heard for echo in echoes)
    growth = min(2.0, max(1.0, len(knowledge.peers) / _SMALL_CLUSTER))
    is_long = facts.seconds >= _BEACON_INTERVAL * growth and not knowledge.is_sparse
    for peer in knowledge.peers:
        sources = {one.address for one in facts.heard if one.uuid == peer.uuid}
        reached = facts.reached.get(peer.endpoint, "")
        if peer.ready and peer.has_circuit:
            if reached in _UNREACHED and any(_is_at(peer.endpoint, source) for source in sources):
                yield _bypassed(Finding.of(_UNREACHED[reached], peer.label, address=peer.endpoint))
            continue
        if peer.only_zeromq and reached not in _UNREACHED:
            yield Finding.of("no-direct-link", peer.label)
        if peer.ready and peer.is_quiet and reached in _QUIET and not sources:
            yield Finding.of(_QUIET[reached], peer.label, address=peer.endpoint)
        elif reached == Reach.NOTHING and peer.ready and not sources:
            yield Finding.of("peer-one-way", peer.label, address=peer.endpoint)
        elif reached in _UNREACHED and (sources or peer.ready):
            yield Finding.of(_UNREACHED[reached], peer.label, address=peer.endpoint)
        elif not peer.ready:
            if reached and sources and not (knowledge.certificate_fault or knowledge.refused_by):
                yield Finding.of("peer-silent", peer.label, address=peer.endpoint)
        elif not sources:
            if is_long and peer.found_by in ("hello", "beacon") and not receives_nothing and _is_near(facts, peer):
                yield Finding.of("one-way", peer.label)
        elif peer.found_by in ("hello", "beacon") and not any(_is_at(peer.endpoint, source) for source in sources):
            detail = ", ".join(sorted(sources))
            yield Finding.of("address-mismatch", peer.label, address=peer.endpoint, detail=detail)


def _bypassed(firewall: Finding) -> Finding:
    return replace(firewall, severity="warning", sentence=f"{firewall.sentence} The nodes are connected all the same.")


def _is_near(facts: NetworkFacts, peer: PeerFacts) -> bool:
    """Whether the examination should have received a peer's broadcasts. That isn't expected if a router is in between,
    or if the peer has an IPv6 address, because the examination listens only on IPv4.
    """
    endpoint = Endpoint.parse(peer.endpoint)
    if not facts.port or endpoint.is_ipv6 or not is_address(endpoint.host):
        return False
    return any(_lies_in(endpoint.host, interface.network) for interface in used(facts) if interface.kind != "vpn")


def _is_at(endpoint: str, source: str) -> bool:
    host = endpoint.removeprefix("tcp://").rpartition(":")[0].strip("[]")
    return "%" in host or not is_address(host) or without_scope(host) == source


def _sources(facts: NetworkFacts, knowledge: NodeFacts) -> Iterator[Finding]:
    networks = [one.interface.network for one in facts.considered if one.is_used or not facts.restricted]
    # A beacon from outside our networks suggests a wrong netmask or interface. Don't report it if its sender is a
    # connected peer at that address: a peer with ``join=`` may send us its beacons by unicast from any network.
    joined = {peer.uuid: peer.endpoint for peer in knowledge.peers if peer.ready}
    others = [one for one in facts.heard if one.uuid != knowledge.uuid]
    strangers = {one.address for one in others if one.uuid not in joined or not _is_at(joined[one.uuid], one.address)}
    for address in sorted(strangers):
        if not any(_lies_in(address, network) for network in networks):
            yield Finding.of("other-interface" if facts.restricted else "netmask", address, address=address)
    ports: dict[bytes, dict[int, str]] = {}
    for heard in facts.heard:
        if heard.port is not None:
            ports.setdefault(heard.uuid, {})[heard.port] = heard.address
    for uuid, places in ports.items():
        changes = facts.ports.get(uuid, [])
        has_restarted = bool(changes) and len(changes) == len(set(changes))
        if len(places) > 1 and not has_restarted:
            (one_port, one_at), (other_port, other_at) = sorted(places.items())[:2]
            one, other = f"{one_at}:{one_port}", f"{other_at}:{other_port}"
            yield Finding.of("identity-clash", uuid.hex()[:6].upper(), address=one, detail=other)


def _shared_addresses(facts: NetworkFacts) -> Iterator[Finding]:
    for (address, port), owners in sorted(facts.owners.items()):
        # A UUID that reappears (A, B, A) means that two nodes use the address at once. A restart would give only A, B.
        if len(owners) > len(set(owners)):
            yield Finding.of("address-shared", address, address=f"{address}:{port}")


def _lies_in(address: str, network: ipaddress.IPv4Network | ipaddress.IPv6Network) -> bool:
    return ipaddress.ip_address(address) in network


def _node(facts: NetworkFacts, knowledge: NodeFacts) -> Iterator[Finding]:
    counted = knowledge.violations or {}
    failed = knowledge.failures or {}
    refused = [code for code, violation in VIOLATIONS.items() if counted.get(violation)]
    refused += [code for code, failure in FAILURES.items() if failed.get(failure)]
    for code in refused:
        yield Finding.of(code.replace(" ", "-"), address="another address")
    if knowledge.certificate_fault:
        yield Finding.of("certificate-invalid", detail=knowledge.certificate_fault)
    if knowledge.refused_by:
        yield Finding.of("certificate-refused", address=knowledge.refused_by)
    if counted.get("peers_full"):
        yield Finding.of("peers-full")
    if knowledge.scope == "host":
        yield Finding.of("scope-host")
    if abs(knowledge.clock_step) > _CLOCK_STEP:
        yield Finding.of("clock-jumped", detail=f"{knowledge.clock_step:+.0f} seconds")
    if knowledge.descriptors < _ENOUGH_DESCRIPTORS:
        peers = str(max(0, knowledge.descriptors // _DESCRIPTORS_PER_PEER))
        yield Finding.of("few-descriptors", peers, detail=knowledge.descriptors)
    if all(one.uuid == knowledge.uuid for one in facts.heard) and not knowledge.peers and not facts.port_error:
        yield Finding.of("nobody" if facts.port else "beacons-off", port=facts.port, detail=f"{facts.seconds:g}")
