"""Checks the addresses in ``join=``: does each name resolve, does a node accept connections there, and is that node a
peer of the examined node?
"""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from zyre.core.own_addresses import without_scope
from zyre.diagnosis import Finding
from zyre.endpoint import Endpoint
from zyre.engine.discovery.join_addresses import Seed, SeedHost, SeedName, SeedServices
from zyre.engine.doctor.doctor import Reach, ReceivedBeacon, reach
from zyre.engine.doctor.findings import PeerFacts
from zyre.engine.network.dns_lookup import is_address, look_up, look_up_services

__all__ = ["SeedFacts", "SeedLookUp", "host_to_join", "judge_seeds"]


@dataclass(slots=True)
class SeedFacts:
    """An address of ``join=``."""

    text: str
    addresses: tuple[str, ...] = ()
    reached: dict[str, str] = field(default_factory=dict)
    """The result of the attempt to connect to each TCP endpoint. If no TCP port is given, this is empty: the node sends
    UDP datagrams to the addresses, to find the ports of nodes there.
    """


class SeedLookUp:
    """Looks up the host names of ``join=`` while the network is examined. This happens in background threads, because a
    name server may never answer.
    """

    def __init__(self, seeds: Collection[Seed]) -> None:
        self._facts = [SeedFacts(_text_of(seed)) for seed in seeds]
        for seed, facts in zip(seeds, self._facts, strict=True):
            threading.Thread(target=_resolve, args=(seed, facts), name="zyre-resolve", daemon=True).start()

    def result(self) -> list[SeedFacts]:
        """Try to connect to the TCP endpoints, and return all facts that are known by now."""
        for facts in self._facts:
            if facts.reached:
                facts.reached = reach(facts.reached)
        return self._facts


def host_to_join(seed: Seed) -> str:
    """The address or the name in an item of ``join=``, without its port."""
    return seed.host if isinstance(seed, Endpoint) else _text_of(seed)


def _text_of(seed: Seed) -> str:
    if isinstance(seed, Endpoint):
        return str(seed)
    return seed.host if isinstance(seed, SeedHost) else seed.name


def _resolve(seed: Seed, facts: SeedFacts) -> None:
    if isinstance(seed, SeedServices):
        places = [(endpoint.host, endpoint.port) for endpoint in look_up_services(seed.name)]
    elif isinstance(seed, Endpoint):
        places = [(seed.host, seed.port)]
    else:
        places = [(_text_of(seed), seed.port if isinstance(seed, SeedName) else 0)]
    found = [(one, port) for host, port in places for one in ((host,) if is_address(host) else look_up(host))]
    facts.reached = {str(Endpoint("tcp", address, port)): Reach.NOTHING for address, port in found if port}
    facts.addresses = tuple(without_scope(address) for address, _ in found)


def judge_seeds(
    seeds: list[SeedFacts],
    peers: Collection[PeerFacts],
    own: Collection[str],
    udp_port: int,
    heard: Collection[ReceivedBeacon] = (),
) -> Iterator[Finding]:
    """Yield a finding for each address in ``join=`` through which the node has found no peer.

    ``own`` are the addresses of this computer. They cause no finding, because all computers often share one list for
    ``join=``, which then includes this computer. ``heard`` are the beacons that have arrived. They reveal the other
    addresses of a peer that has several.
    """
    ready = [peer for peer in peers if peer.ready]
    known = {peer.uuid for peer in ready}
    met = {_host_of(peer.endpoint) for peer in ready} | {one.address for one in heard if one.uuid in known}
    joined = {peer.endpoint for peer in ready}  # with the host name, if ``join=`` has one
    for seed in seeds:
        if not seed.addresses:
            yield Finding.of("join-unknown", seed.text)
        elif seed.text in joined or met & set(seed.addresses) or set(seed.addresses) <= set(own):
            continue
        elif not seed.reached:
            yield Finding.of("join-silent" if udp_port else "join-without-port", seed.text, port=udp_port)
        elif Reach.ANSWERS in seed.reached.values():
            yield Finding.of("join-one-way", seed.text)
        elif Reach.REFUSES in seed.reached.values():
            yield Finding.of("join-refused", seed.text)
        else:
            yield Finding.of("join-unreachable", seed.text)


def _host_of(endpoint: str) -> str:
    return without_scope(Endpoint.parse(endpoint).host)
