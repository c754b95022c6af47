"""The steps of ``zyre doctor``: examine this computer, ask the other nodes for their peers, and test the network paths
to the nodes that are missing here.

The other nodes on this computer are taken into account too, because their settings may differ from those of the shell
in which the doctor runs.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from zyre.core.host import Lifecycle, why_not
from zyre.core.own_addresses import is_address
from zyre.diagnosis import Diagnosis, Finding, worst_first
from zyre.doctor.inquiry import Inquiry
from zyre.doctor.judgement import judge, judge_alone
from zyre.doctor.report import EndReport
from zyre.doctor.sentences import BETWEEN, HERE, WALLS, finding_of, listed
from zyre.doctor.service import RemoteDiagnosis
from zyre.doctor.survey import survey
from zyre.doctor.views import GUARDED, UNPAIRED, ClusterMap, Obstacle, Path
from zyre.doctor.walls import with_obstacles
from zyre.engine.doctor.examination import examine
from zyre.engine.doctor.extra_check import check_extra
from zyre.engine.doctor.pairing_check import check_pairing
from zyre.engine.network.routes import own_address_toward
from zyre.errors import UsageError
from zyre.peer_versions import speaks_other_protocol, upgrade_notice, versions_of
from zyre.roster import Peer
from zyre.services.trust import pairing_advice

__all__ = ["examine_cluster", "examine_with"]

_MIN_EXAMINATION_SECONDS, _MAX_EXAMINATION_SECONDS = 0.5, 6.0
#: Seconds to spend on the checks of this computer alone, if the other node does not reply.
_LOCAL_CHECK_SECONDS: Final = 1.0
#: If the user names no peer, the doctor examines the paths to at most ``_MAX_PATHS`` missing nodes, for
#: ``_PATH_SECONDS`` each. Further paths would mostly show the same cause again.
_MAX_PATHS: Final = 3
_PATH_SECONDS: Final = 1.5
#: The doctor's node has only just started, so a relay may not have connected it yet. We wait up to ``_RELAY_TIMEOUT``
#: seconds for a relay, and ask the nodes for their peers again every ``_SURVEY_INTERVAL`` seconds.
_RELAY_TIMEOUT: Final = 10.0
_SURVEY_INTERVAL: Final = 1.0
#: Maximum number of seconds to listen for beacons that arrive through a NAT. The time is short, because the doctor's
#: sockets take these beacons away from the other nodes on this computer.
_MAX_NAT_WATCH_SECONDS: Final = 3.0
#: Codes of the findings which say that this computer has no network. That explains why the other node is silent.
_NO_NETWORK: Final = ("no-network", "interface-alone")
#: Codes of the findings which say that other nodes refuse this node's certificate.
_NO_CERTIFICATE: Final = ("certificate-invalid", "certificate-refused")
#: Codes of the findings which say that another node was heard, but one of the two has refused the other.
_REFUSALS: Final = ("open-peer", "secured-peer", "wrong-secret")
#: Codes of the findings that only guess at a cause. They are left out if a NAT was found, which is the better
#: explanation.
_GUESSES: Final = ("join-silent", "join-one-way", "peer-unknown", "peer-unnamed", "peer-blocked", "alone", "nobody")
_NATS: Final = ("behind-nat", "inside-nat", "hidden-node")


# -- with a peer -------------------------------------------------------------------------------------------------------


def examine_with(service: RemoteDiagnosis, peer: str, seconds: float) -> Diagnosis:
    """Examine the network path to the node ``peer``, with that node's help. Blocks the calling thread.

    Raises NodeNotStarted, NodeStopped.
    """
    _begin(service)
    if not peer.strip():
        raise UsageError("name the other node: by its name, its uuid, or the name or address of its computer")
    if not _MIN_EXAMINATION_SECONDS <= seconds <= _MAX_EXAMINATION_SECONDS:
        raise UsageError(
            f"an examination with another node takes {_MIN_EXAMINATION_SECONDS} to {_MAX_EXAMINATION_SECONDS} "
            f"seconds, not {seconds:g}"
        )
    inquiry = _inquire(service, peer, seconds)
    cluster = survey(service, peer)
    uuid = (inquiry.theirs.uuid if inquiry.theirs else "") or cluster.find(peer)
    is_far = len(cluster.route(uuid)) > 1
    if inquiry.theirs is None and (cluster.end(uuid).uuid if is_far else not uuid and _joins(cluster)):
        inquiry = _inquire(service, peer, seconds, cluster.route(uuid), _joins(cluster))
    if inquiry.has_result:
        findings = _judge_path(service, inquiry, cluster)
    elif inquiry.theirs is not None:
        findings = (finding_of("peer-left", (), peer, peer=peer),)
    elif inquiry.is_busy:
        findings = (finding_of("peer-busy", (), peer, peer=peer),)
    elif is_far:
        findings = (_unexamined(cluster.path(uuid), peer),)
    else:
        findings = _judge_unanswered(service, inquiry, cluster)
    mine = inquiry.mine
    interfaces = [(one.interface, one.address, "used" if one.used else "not-chosen") for one in mine.addresses]
    interfaces += [(link.partition("%")[2], link.partition("%")[0], "used") for link in mine.links]
    roster, theirs = service.host.roster, inquiry.theirs
    examined = [one for one in roster if one.uuid == uuid]
    if blocked := check_pairing(service.host, {uuid}):
        findings = (*blocked, *(one for one in findings if one.code != "paths-open"))
    findings = tuple(dict.fromkeys((*_other_versions(examined), *findings, *check_extra())))
    versions = versions_of(examined)
    # the nodes are not connected, so take the version from the other node's report
    if not versions and theirs is not None:
        versions = ((theirs.name or peer, theirs.version or "unknown"),)
    return Diagnosis(findings, tuple(interfaces), heard=int(bool(mine.heard)), peers=len(roster), versions=versions)


def _other_versions(peers: Iterable[Peer]) -> list[Finding]:
    """Return a finding if some of the ``peers`` are connected, but speak another protocol."""
    others = [peer for peer in peers if speaks_other_protocol(peer)]
    return [finding_of("other-version", (), others[0].name, notice=upgrade_notice(others))] if others else []


def _unpaired(service: RemoteDiagnosis) -> list[Finding]:
    """Return a finding if peers run on computers that are not paired with this one."""
    peers = [peer for peer in service.host.roster.nodes if service.is_unpaired(peer) and not peer.paired_for]
    return [finding_of("unpaired", (), peers[0].name, advice=pairing_advice(peers))] if peers else []


def _begin(service: RemoteDiagnosis) -> None:
    if service.host.lifecycle is not Lifecycle.RUNNING:
        raise why_not(service.host.lifecycle, "diagnose")
    service.station.take_forwarded()  # drop the beacons of earlier examinations


def _inquire(
    service: RemoteDiagnosis, peer: str, seconds: float, route: Iterable[str] = (), hosts: Iterable[str] = ()
) -> Inquiry:
    with Inquiry(service, peer, seconds, route, hosts) as inquiry:
        inquiry.run()
    return inquiry


def _joins(cluster: ClusterMap) -> list[str]:
    """Return the hosts that nodes on this computer were given in ``join=``, but at which no node was found."""
    own = {one.address for one in cluster.end(cluster.me).addresses}
    hosts = dict.fromkeys(host for uuid in cluster.residents for host in cluster.end(uuid).joins)
    return [host for host in hosts if host not in own and not cluster.find(host)]


def _judge_path(service: RemoteDiagnosis, inquiry: Inquiry, cluster: ClusterMap) -> tuple[Finding, ...]:
    """Return the findings of a finished examination.

    The doctor's node has only just started. If the two nodes have no direct path, but a third node could relay between
    them, wait for the relay first, so that a working setup isn't reported as broken.
    """
    assert inquiry.theirs is not None
    mine, theirs, deadline = inquiry.mine, inquiry.theirs, time.monotonic() + _RELAY_TIMEOUT
    while True:
        if theirs.uuid in cluster.routes:
            path, has_met = cluster.path(theirs.uuid), not cluster.lacking(theirs.uuid)
            mine, theirs = replace(mine, connected=has_met), replace(theirs, connected=has_met)
        else:
            ends = [*map(cluster.end, cluster.residents), replace(theirs, name=inquiry.contact.label)]
            path = Path((), _obstacles(ends))
        findings = judge(mine, theirs, replace(inquiry.contact, path=path))
        is_final = mine.connected or path.obstacles or not path.via or findings[0].code not in WALLS
        if is_final or time.monotonic() > deadline:
            return findings
        time.sleep(_SURVEY_INTERVAL)
        cluster = survey(service, theirs.uuid)


def _obstacles(ends: Iterable[EndReport]) -> tuple[Obstacle, ...]:
    return tuple(Obstacle(end.abstention, end.name) for end in ends if end.abstention)


def _unexamined(path: Path, peer: str) -> Finding:
    """Return the finding about a node that other nodes are connected to, but that did not take part in our
    examination.
    """
    via = path.via[-1].name if path.via else "another node on this computer"
    return with_obstacles(finding_of("peer-beyond", (BETWEEN,), peer, peer=peer, via=via), path.obstacles)


def _judge_unanswered(service: RemoteDiagnosis, inquiry: Inquiry, cluster: ClusterMap) -> tuple[Finding, ...]:
    """Return the findings if the other node has not replied, so that only this computer could be examined.

    If this computer has no network, or its certificate is refused, that is the cause, and the guesses about the other
    node are left out.
    """
    contact, own = inquiry.contact, examine(service.host, _LOCAL_CHECK_SECONDS)
    findings = judge_alone(inquiry.mine, contact)
    if findings[0].code in _GUESSES:
        signs = [*_hidden_nodes(service, cluster), *_solitude(cluster, contact.addresses)]
        findings = worst_first([*(replace(one, severity="error") for one in signs if one.code in _NATS), *findings])
        if not contact.addresses and not any(one.code in _REFUSALS for one in own):
            findings += tuple(one for one in signs if one.code not in _NATS)
    decisive = _NO_CERTIFICATE if service.has_network(contact.addresses) else (*_NO_NETWORK, *_NO_CERTIFICATE)
    codes = {finding.code for finding in findings}
    others = [one for one in own if one.severity != "note" and one.code not in codes]
    causes = [replace(one, culprits=(HERE,)) for one in others if one.code in decisive]
    return _without_guesses([*(causes or findings), *(one for one in others if one.code not in decisive)])


# -- without a peer ----------------------------------------------------------------------------------------------------


def examine_cluster(service: RemoteDiagnosis, seconds: float) -> Diagnosis:
    """Examine this computer, and the paths to nodes that other nodes are connected to, but this computer is not.

    Blocks the calling thread. Raises NodeNotStarted, NodeStopped.
    """
    _begin(service)
    if service.describe().local or not service.host.machine.extensions:
        own, roster = examine(service.host, seconds), service.host.roster
        findings = worst_first([*own, *_other_versions(roster), *_unpaired(service)])
        return replace(own, findings=findings, versions=versions_of(roster))
    service.station.keep_open(min(seconds, _MAX_NAT_WATCH_SECONDS))
    own = examine(service.host, seconds)
    cluster = survey(service)
    found = list(_hidden_nodes(service, cluster))
    # a definite error on this computer already explains why nodes are missing
    if all(one.severity != "error" or one.code in _GUESSES for one in own):
        found += [*_missing_nodes(service, cluster), *_unanswered_joins(service, cluster)]
        if not found and not own.codes & {*_NO_NETWORK, *_REFUSALS, "beacons-off"}:
            found += [*_solitude(cluster), *_peers_apart(service, cluster)]
    found += [one for one in own if one.code != "no-broadcast" or not _has_peers_on(one.subject, cluster)]
    nodes = service.host.roster.nodes
    findings = worst_first(_without_guesses([*found, *_other_versions(nodes), *_unpaired(service), *_relayed(service)]))
    return replace(own, findings=findings, peers=max(own.peers, len(nodes)), versions=versions_of(nodes))


def _has_peers_on(interface: str, cluster: ClusterMap) -> bool:
    own, links = cluster.views[cluster.me]
    hosts = [link.host for uuid in cluster.others if (link := links.get(uuid)) and is_address(link.host)]
    used = set(map(own_address_toward, hosts))
    return any(one.interface == interface and one.address in used for one in own.addresses)


def _missing_nodes(service: RemoteDiagnosis, cluster: ClusterMap) -> Iterator[Finding]:
    """Yield findings about the nodes that some node on this computer is not connected to, the most hops away first."""
    missing = sorted(filter(cluster.lacking, cluster.others), key=lambda uuid: -len(cluster.routes[uuid]))
    for _ in range(_MAX_PATHS):
        if not missing:
            return
        uuid = missing.pop(0)
        if not (found := _missing_node(service, cluster, uuid)):
            continue
        computers = {cluster.end(one).computer for one in cluster.route(uuid)} - {""}
        missing = [one for one in missing if cluster.end(one).computer not in computers]
        yield from found


def _missing_node(service: RemoteDiagnosis, cluster: ClusterMap, uuid: str) -> list[Finding]:
    is_intended = any(reason in (*GUARDED, UNPAIRED) for reason, _ in cluster.path(uuid).obstacles)
    if is_intended or not cluster.end(uuid).uuid:
        time.sleep(_SURVEY_INTERVAL)  # the node may just be starting or ending
    elif (inquiry := _inquire(service, uuid, _PATH_SECONDS, cluster.route(uuid))).has_result:
        return [one for one in _judge_path(service, inquiry, survey(service, uuid)) if one.severity == "error"]
    cluster = survey(service, uuid)
    if len(cluster.route(uuid)) > 1 and cluster.lacking(uuid):
        finding = _unexamined(cluster.path(uuid), cluster.label(uuid))
        return [replace(finding, severity="note") if is_intended else finding]
    return []


def _unanswered_joins(service: RemoteDiagnosis, cluster: ClusterMap) -> Iterator[Finding]:
    """Yield the findings about a host in ``join=`` that replies to the doctor, although no node is connected to it."""
    for host in () if cluster.others else _joins(cluster)[:1]:
        if (inquiry := _inquire(service, host, _PATH_SECONDS)).has_result:
            yield from (one for one in _judge_path(service, inquiry, cluster) if one.severity == "error")


def _peers_apart(service: RemoteDiagnosis, cluster: ClusterMap) -> Iterator[Finding]:
    """Yield a finding if two nodes both reach this computer but not each other, and relaying is switched off."""

    def obstacles(pair: tuple[str, str]) -> tuple[Obstacle, ...]:
        return _obstacles(map(cluster.end, (*pair, *cluster.residents)))

    if pairs := {pair for pair in cluster.apart() if {reason for reason, _ in obstacles(pair)} == {"off"}}:
        time.sleep(2 * _SURVEY_INTERVAL)  # the two nodes may have just started, so check again after a delay
        for pair in sorted(pairs.intersection(survey(service).apart()))[:1]:
            one, other = sorted(map(cluster.label, pair))
            yield with_obstacles(finding_of("peers-apart", (BETWEEN,), one, end=one, other=other), obstacles(pair))


def _relayed(service: RemoteDiagnosis) -> Iterator[Finding]:
    roster = service.host.roster
    for relay in roster.nodes:
        if names := sorted(peer.name for peer in roster.nodes if peer.relay == relay.uuid):
            yield finding_of("relayed", (), relay.name, peer=listed(names), relay=relay.name)


# -- NATs and other causes, if no third node can help ------------------------------------------------------------------


def _hidden_nodes(service: RemoteDiagnosis, cluster: ClusterMap) -> Iterator[Finding]:
    """Yield findings about nodes behind a NAT that try to reach this computer, but are not connected to any node.

    A beacon reveals a NAT if its TTL shows that it has crossed a router, although its source address is in our own
    subnet. The nodes on this computer also report each HELLO that they received through a NAT.
    """
    own = cluster.end(cluster.me)
    near = [one for one in own.addresses if one.interface not in own.tunnels]
    forwarded = service.station.take_forwarded().items()
    nats = {uuid: address for uuid, address in forwarded if any(one.covers(address) for one in near)}
    nats.update(text.partition(" ")[::2] for uuid in cluster.residents for text in cluster.end(uuid).hidden)
    known = {uuid for view in cluster.views.values() for uuid in view.links}
    for address in sorted({address for uuid, address in nats.items() if uuid not in known}):
        yield finding_of("hidden-node", (BETWEEN,), address, address=address)


def _solitude(cluster: ClusterMap, hosts: Iterable[str] = ()) -> Iterator[Finding]:
    """If no node on another computer is known, yield the most likely reason: a NAT, a VPN, or no other node.

    ``hosts`` are computers that probably run a node. The remedy suggests joining the first of them.
    """
    own = cluster.end(cluster.me)
    if cluster.others or not own.addresses:
        return
    if own.nat:
        yield finding_of(
            "inside-nat", (BETWEEN,), own.nat, gateway=own.nat, address=(*hosts, *_joins(cluster), "ADDRESS")[0]
        )
    elif tunnels := [one for one in own.addresses if one.interface in own.tunnels]:
        yield finding_of("alone-in-vpn", (), tunnels[0].interface, name=tunnels[0].interface, me=tunnels[0].address)
    else:
        yield finding_of("alone", (), "", me=own.addresses[0].address)


def _without_guesses(findings: list[Finding]) -> tuple[Finding, ...]:
    nats = [one.subject for one in findings if one.code in _NATS]

    def is_explained(one: Finding) -> bool:
        is_at_nat = any(f"tcp://{address}:" in one.sentence for address in nats)
        return one.code in (*_GUESSES, "redirected") or (one.code in ("peer-refuses", "peer-unreachable") and is_at_nat)

    return tuple(one for one in findings if not (nats and is_explained(one)))
