"""Examines the network and the running node, and draws the conclusions."""

from __future__ import annotations

import time
from typing import Final

from zyre.core.own_addresses import without_scope
from zyre.core.states import PENDING
from zyre.diagnosis import Diagnosis
from zyre.engine import clock
from zyre.engine.doctor.certificate_check import find_refusing
from zyre.engine.doctor.doctor import NetworkFacts, Reach, listen, reach, used
from zyre.engine.doctor.extra_check import check_extra
from zyre.engine.doctor.findings import NodeFacts, PeerFacts, judge
from zyre.engine.doctor.join_check import SeedLookUp, judge_seeds
from zyre.engine.doctor.pairing_check import check_pairing
from zyre.engine.network.interfaces import (
    Selection,
    consider_interfaces,
    has_carrier,
    is_empty_bridge,
    is_internal,
    selection_words,
)
from zyre.engine.node_host import NodeHost
from zyre.engine.transport.descriptor_budget import open_limit
from zyre.wire.discovery.envelope import envelope_of

__all__ = ["examine", "survey"]


#: Largest number of peers to which the examination tries to connect. If a fault affects many peers, this sample is
#: enough to show it.
_MAX_TRIED_PEERS: Final = 64
#: Shortest examination in seconds. The test datagrams need some time to come back.
_MIN_EXAMINATION_SECONDS: Final = 0.1
#: Seconds to wait for another node's next beacon. Beacons are sent less often in a large cluster, but even there one
#: arrives within this time.
_NEXT_BEACON_TIMEOUT: Final = 2.5
_POLL_INTERVAL: Final = 0.05


def survey(selection: Selection, port: int, seconds: float, cluster: str = "") -> Diagnosis:
    """Examine the network without a node, for example because none can be started. Raises InvalidConfig."""
    return judge(_gather_facts(selection, port, seconds, cluster), NodeFacts(uuid=b"", descriptors=open_limit()))


def _gather_facts(selection: Selection, port: int, seconds: float, cluster: str) -> NetworkFacts:
    facts = NetworkFacts(port, max(seconds, _MIN_EXAMINATION_SECONDS), envelope_of(cluster))
    facts.considered = consider_interfaces(selection)
    facts.restricted = bool(selection_words(selection))
    facts.carriers = {interface.name: has_carrier(interface.name) for interface in used(facts)}
    facts.empty_bridges = frozenset(filter(is_empty_bridge, facts.carriers))
    facts.internal = frozenset(filter(is_internal, facts.carriers))
    if port:
        listen(facts)
    else:
        time.sleep(seconds)
    return facts


def examine(host: NodeHost, seconds: float) -> Diagnosis:
    """Examine a running node for ``seconds`` seconds. The calling thread waits, while the node continues to run."""
    transport = host.transport
    look_up = SeedLookUp(host.seed_addresses)
    facts = _gather_facts(transport.selection, transport.beacon_port, seconds, host.machine.cluster)
    peers = _peers_of(host, facts)
    facts.reached = reach(one.endpoint for one in peers[:_MAX_TRIED_PEERS])
    fault, refused_by = _examine_certificate(host, facts)
    opened_at, opened_on = transport.opened
    statistics = host.statistics()
    own = {without_scope(one.interface.address) for one in facts.considered if not one.interface.is_loopback}
    pairing = check_pairing(host)
    blocked = {finding.subject for finding in pairing}
    return judge(
        facts,
        NodeFacts(
            uuid=host.machine.identity.octets,
            peers=tuple(one for one in peers if one.ready or one.label not in blocked),
            violations=dict(statistics.violations),
            failures=dict(statistics.failures),
            clock_step=(time.time() - opened_on) - (clock.now() - opened_at),
            descriptors=open_limit(),
            scope=host.scope,
            certificate_fault=fault,
            refused_by=refused_by,
            is_sparse=host.machine.overlay.density.is_sparse,
        ),
        (
            *judge_seeds(look_up.result(), peers, own, transport.beacon_port, facts.heard),
            *check_extra(),
            *pairing,
        ),
    )


def _peers_of(host: NodeHost, facts: NetworkFacts) -> tuple[PeerFacts, ...]:
    """Return the peers that the examined node knows, after waiting briefly for any that are missing.

    If the node can't reach a peer, it forgets the peer until the peer's next beacon arrives. But unreachable peers are
    the ones that we most need to examine. So if we have received a beacon from a node that isn't in the list, we wait
    for its next beacon to put it back.
    """
    heard = {one.uuid for one in facts.heard} - {host.machine.identity.octets}
    deadline = time.monotonic() + _NEXT_BEACON_TIMEOUT
    peers = _known_to(host)
    # Leave out nodes that start while we wait below. We have stopped recording beacons, so it would look as if theirs
    # didn't arrive.
    examined = heard | peers.keys()
    while heard - peers.keys() and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
        peers = _known_to(host)
    return tuple(peer for peer in peers.values() if peer.uuid in examined)


def _known_to(host: NodeHost) -> dict[bytes, PeerFacts]:
    known = host.ask(lambda machine: machine.directory.acquaintances())
    circuits = host.ask(lambda machine: {one.peer.octets for one in machine.directory if one.circuit is not None})
    return {one[0]: PeerFacts(*one, has_circuit=one[0] in circuits) for one in known}


def _examine_certificate(host: NodeHost, facts: NetworkFacts) -> tuple[str, str]:
    """Check the node's certificate, and return (fault, endpoint).

    ``fault`` says what the node itself finds wrong with its certificate. Otherwise, ``endpoint`` is that of another
    node that refuses the certificate. Both are empty if no problem was found, or if the node uses no certificate.
    """
    protection = host.protection
    if protection is None or not protection.proven:
        return "", ""
    if fault := protection.certificate_fault:
        return fault, ""
    pending = host.ask(lambda machine: [one.endpoint for one in machine.directory if one.state is PENDING])
    return "", find_refusing(protection, (one for one in pending if facts.reached.get(one.text) == Reach.ANSWERS))
