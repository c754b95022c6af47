"""Compares the reports of two nodes (the two "ends") that have tested the network path between them, and names the
culprit: this computer, the other computer, or the network in between. This module does no I/O.

Each direction is judged separately, by comparing what one node sent with what the other received. If the reports cannot
distinguish two causes, the finding names both.

If IPv6 works and IPv4 does not, the findings are only warnings, because the nodes can still connect.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from zyre.diagnosis import Finding
from zyre.doctor.report import BROADCAST, LARGE, MULTICAST, UNICAST, EndReport, HostAddress, Reply
from zyre.doctor.sentences import BETWEEN, HERE, THERE, WALLS, cause_of, finding_of
from zyre.doctor.views import Path
from zyre.doctor.walls import find_wall, with_obstacles
from zyre.support.friend_advice import paired_only_for

__all__ = ["Contact", "judge", "judge_alone"]

_FIREWALL: Final = "firewall"
#: Codes of the findings about wrong interfaces. With one of these, packets cannot reach the node even on a perfect
#: network, so we don't go on to blame a firewall.
_NOT_THERE: Final = ("loopback-only", "interface-unused")


@dataclass(frozen=True, slots=True)
class Contact:
    """What the asking end knows of the other end, even without a report from there."""

    peer: str
    """The name or address that the user gave."""
    label: str = ""
    """Name of the other end in findings. If empty, they use the name in its report."""
    addresses: tuple[str, ...] = ()
    tcp: str = ""
    """The result of the attempts to connect: a value of ``Reply``."""
    heard: bool = False
    """Whether beacons or test datagrams of the other end arrive here."""
    unanswered: tuple[str, ...] = ()
    """Addresses of nodes that this node has discovered, but is not connected to."""
    connected: bool = False
    quiet: bool = False
    """Whether the other node is a connected peer that supports examinations, but has sent nothing for some seconds."""
    seen_by: str = ""
    """The name of a third node to which both ends are connected."""
    secured: bool = False
    """Whether the other node has replied that it is secured. A secured node reveals nothing else to outsiders."""
    same_secret: bool = False
    unpaired: bool = False
    """Whether the other node is there, but one of the two computers has not paired the other."""
    paired_for: frozenset[str] = frozenset()
    """If the other node is a friend, the names for which it is paired."""
    path: Path = field(default_factory=Path)


class _End(NamedTuple):
    where: str
    label: str
    report: EndReport

    @property
    def place(self) -> str:
        return "here" if self.where == HERE else f"on {self.label}"


# -- findings from the reports of both ends ----------------------------------------------------------------------------


def judge(mine: EndReport, theirs: EndReport, contact: Contact) -> tuple[Finding, ...]:
    """Return the findings from the reports of both ends. The first one names the culprit."""
    here, there = _End(HERE, "this computer", mine), _End(THERE, contact.label or theirs.name or contact.peer, theirs)
    is_connected = mine.connected and theirs.connected
    if _is_one_computer(mine, theirs) and is_connected:
        return (finding_of("same-computer", (), there.label, peer=there.label),)
    found = list(_settings(here, there))
    fits, has_ipv6 = not found, bool(mine.links and theirs.links)
    if fits and (wall := find_wall(mine, theirs, contact.path.via, there.label)):
        found.append(wall)
    elif has_ipv6 and not (mine.addresses and theirs.addresses):
        found += _ipv6_path(here, there)
        has_ipv6 = False
    elif not any(finding.code in _NOT_THERE for finding in found):
        found += [*_addresses(here, there), *_paths(here, there, contact)]
    if not found:
        state = "are connected" if is_connected else "should meet within seconds"
        found.append(finding_of("paths-open", (), there.label, peer=there.label, state=state))
    elif is_connected:
        found = _overcome(found)
    elif fits and has_ipv6 and not any(_ipv6_path(here, there)):
        found = _softened(found, "The nodes can meet over IPv6 all the same.")
    else:
        found = [_with_way_out(one, here, there, contact.path) for one in found]
    if is_connected and contact.path.relay:
        found.append(finding_of("relayed", (), there.label, peer=there.label, relay=contact.path.relay))
    return tuple(found)


def _overcome(found: list[Finding]) -> list[Finding]:
    """Downgrade the findings, because the two nodes are connected in spite of them.

    Errors become warnings. A finding about the topology, such as a NAT, becomes a note without a remedy.
    """
    found = _softened(found, "The nodes are connected all the same.")
    return [replace(one, severity="note", remedy="") if one.code in WALLS else one for one in found]


def _with_way_out(finding: Finding, here: _End, there: _End, path: Path) -> Finding:
    """If the finding is about the topology, such as a NAT, add why no node relays across it, and a fitting remedy."""
    # for these two codes, the usual remedy (ZYRE_JOIN) is enough
    if finding.code not in WALLS or finding.code in ("other-network", "only-vpn"):
        return finding
    finding = with_obstacles(finding, path.obstacles)
    if finding.code != "behind-nat" or path.via or any(reason != "off" for reason, _ in path.obstacles):
        return finding
    outside = there if there.report.sources else here
    return replace(finding, remedy=finding_of("alone", (), "", me=outside.report.addresses[0].address).remedy)


def _softened(found: list[Finding], addition: str) -> list[Finding]:
    """Turn errors into warnings, because the nodes can reach each other by another route. ``addition`` is a sentence
    that says so, and is appended to the first finding.
    """
    first, *others = (replace(finding, severity="warning") for finding in found)
    return [replace(first, sentence=f"{first.sentence} {addition}"), *others]


def _is_one_computer(mine: EndReport, theirs: EndReport) -> bool:
    """Whether both nodes run on one computer. Both then have the same addresses, or none if the computer is offline."""
    if mine.computer and theirs.computer:
        return mine.computer == theirs.computer
    own, others = ({one.address for one in end.addresses} for end in (mine, theirs))
    return own == others and (bool(own) or mine.links == theirs.links or not (mine.links and theirs.links))


def _settings(here: _End, there: _End) -> Iterator[Finding]:
    """The findings about settings that keep the nodes apart, whatever the network does."""
    mine, theirs, peer = here.report, there.report, there.label
    for end, other in ((here, there), (there, here)):
        if end.report.local:
            yield finding_of("loopback-only", (end.where,), end.label, end=end.label, where=end.place)
        elif (interface := _unused_interface(end.report, other.report)) is not None:
            yield finding_of(
                "interface-unused",
                (end.where,),
                end.label,
                end=end.label,
                other=other.label,
                interface=interface,
                where=end.place,
            )
        if end.report.port_taken:
            yield finding_of(
                "port-taken", (end.where,), end.label, end=end.label, port=end.report.port, where=end.place
            )
    off = [end for end in (here, there) if not end.report.port]
    if off:
        if not (mine.connected and theirs.connected):
            labels = " and ".join(end.label for end in off)
            yield finding_of("beacons-off", [end.where for end in off], peer, peer=peer, end=labels)
    elif mine.port != theirs.port:
        yield finding_of("other-port", (HERE, THERE), peer, peer=peer, mine=mine.port, theirs=theirs.port)
    if mine.cluster != theirs.cluster:
        names = {"mine": _cluster(mine), "theirs": _cluster(theirs), "wanted": theirs.cluster}
        yield finding_of("other-cluster", (HERE, THERE), peer, peer=peer, **names)
    if bool(mine.security) != bool(theirs.security):
        code = "secured-peer" if theirs.security else "open-peer"
        yield finding_of(code, (HERE, THERE), peer, peer=peer)


def _cluster(report: EndReport) -> str:
    return f"the cluster '{report.cluster}'" if report.cluster else "the unnamed cluster"


def _unused_interface(report: EndReport, other: EndReport) -> str | None:
    """Return an interface of this end that leads to the other end but is not used by the node. None if the node uses
    such an interface, or none exists.
    """
    far = other.distinct_addresses(report)
    near = [one for one in report.addresses if any(one.covers(another.address) for another in far)]
    return near[0].interface if near and not any(one.used for one in near) else None


def _addresses(here: _End, there: _End) -> Iterator[Finding]:
    """The findings about addresses and netmasks that do not fit together."""
    if BROADCAST in here.report.heard and BROADCAST in there.report.heard:
        return
    pair = _nearest(here.report, there.report)
    if pair is None:
        return
    mine, theirs = pair
    details = {"mine": f"{mine.address}/{mine.prefix}", "theirs": f"{theirs.address}/{theirs.prefix}"}
    peer = there.label
    if mine.interface in here.report.tunnels and theirs.interface in there.report.tunnels:
        yield finding_of("only-vpn", (BETWEEN,), peer, peer=peer, address=theirs.address)
    elif mine.prefix != theirs.prefix and (mine.covers(theirs.address) or theirs.covers(mine.address)):
        yield finding_of("netmasks-differ", (HERE, THERE), peer, peer=peer, **details)
    elif not mine.covers(theirs.address) and not _hears_neighbour(here, there):
        yield finding_of("other-network", (BETWEEN,), peer, peer=peer, address=theirs.address, **details)


def _hears_neighbour(here: _End, there: _End) -> bool:
    return any({BROADCAST, MULTICAST} & end.report.heard for end in (here, there))


def _nearest(mine: EndReport, theirs: EndReport) -> tuple[HostAddress, HostAddress] | None:
    """Choose the pair of addresses, one of each node, over which the nodes would most likely communicate.

    Addresses from which test datagrams have arrived are preferred, then addresses in the same subnet.
    """
    pairs = [(one, other) for one in mine.distinct_addresses(theirs) for other in theirs.distinct_addresses(mine)]

    def distance(pair: tuple[HostAddress, HostAddress]) -> tuple[int, int]:
        one, other = pair
        working = (one.address in theirs.sources) + (other.address in mine.sources)
        return -working, -(one.covers(other.address) + other.covers(one.address))

    return min(pairs, key=distance, default=None)


# -- dropped packets --------------------------------------------------------------------------------------------------


class _Way(NamedTuple):
    """One direction between the two ends."""

    source: _End
    target: _End

    @property
    def heard(self) -> frozenset[str]:
        return self.target.report.heard

    @property
    def has_udp(self) -> bool:
        return bool(self.heard)

    @property
    def is_silent(self) -> bool:
        """Whether connections in this direction get no answer."""
        return self.source.report.tcp == Reply.NOTHING


def _paths(here: _End, there: _End, contact: Contact) -> Iterator[Finding]:
    ways = (_Way(there, here), _Way(here, there))
    if all(not way.has_udp and way.is_silent for way in ways) and not _own_trouble(ways):
        yield _isolation(ways, contact)
        return
    for way, back in (ways, ways[::-1]):
        if not way.has_udp and back.has_udp and way.is_silent and back.is_silent and not _own_trouble((way,)):
            yield _one_direction(way)
            return
    for way in ways:
        yield from _blocked(way)
    yield from _lost_broadcasts(ways)
    lost = [way for way in ways if way.source.report.large_sent and UNICAST in way.heard and LARGE not in way.heard]
    if lost:
        interface = next((one.interface for one in here.report.addresses if one.used), "eth0")
        yield finding_of("large-lost", (BETWEEN,), there.label, direction=_direction(lost), interface=interface)


def _ipv6_path(here: _End, there: _End) -> Iterator[Finding]:
    """Yield a finding if IPv6 packets are lost. We don't examine IPv6 firewalls, so it names several
    possible culprits.
    """
    ways = (_Way(there, here), _Way(here, there))
    lost = [way for way in ways if not way.target.report.heard_ipv6]
    if lost:
        what = f"no multicast passes {_direction(lost)}"
    elif Reply.ANSWERS not in (here.report.tcp_ipv6, there.report.tcp_ipv6):
        lost, what = list(ways), "connections get no answer"
    else:
        return
    culprits = {BETWEEN, *(way.target.where for way in lost)}
    cause = cause_of(culprits, lost[0].target.label if len(lost) == 1 else "one of them")
    where = lost[0].target.place if len(lost) == 1 else "on both computers"
    yield finding_of("ipv6-blocked", culprits, there.label, peer=there.label, what=what, cause=cause, where=where)


def _own_trouble(ways: tuple[_Way, ...]) -> bool:
    """Whether the reports show that an end's own firewall drops datagrams."""
    return any(way.source.report.send_error == _FIREWALL or way.target.report.hears_itself is False for way in ways)


def _isolation(ways: tuple[_Way, ...], contact: Contact) -> Finding:
    there = ways[0].source
    third = next((one.name for one in contact.path.via), contact.seen_by) or "another node"
    return finding_of("isolated", (HERE, THERE, BETWEEN), there.label, peer=there.label, third=third)


def _one_direction(way: _Way) -> Finding:
    culprits = _who_drops_datagrams(way)
    cause = cause_of(culprits, way.target.label)
    names = {"end": way.target.label, "other": way.source.label}
    return finding_of("one-direction", culprits, way.target.label, cause=cause, **names)


def _blocked(way: _Way) -> Iterator[Finding]:
    """Findings about packets that a firewall drops. UDP and TCP share a finding if they have the same culprit."""
    source, target = way
    dropped: dict[str, frozenset[str]] = {}
    unsent: list[str] = []
    udp, tcp = f"UDP port {target.report.port}", f"TCP port {target.report.tcp_port}"
    if source.report.send_error == _FIREWALL:
        unsent.append(udp)
    elif not way.has_udp and not target.report.port_taken and not target.report.local and target.report.port:
        dropped[udp] = _who_drops_datagrams(way)
    if way.is_silent and not target.report.local:
        if source.report.tcp_unsent:
            unsent.append(tcp)
        else:
            dropped[tcp] = frozenset((target.where, BETWEEN))
    names = {"end": source.label, "other": target.label, "where": source.place}
    if unsent:
        yield finding_of("outgoing-blocked", (source.where,), source.label, what=" and ".join(unsent), **names)
    for culprits in dict.fromkeys(dropped.values()):
        ports = " and ".join(port for port, who in dropped.items() if who == culprits)
        yield finding_of(
            "incoming-blocked",
            culprits,
            target.label,
            what=ports,
            cause=cause_of(culprits, target.label),
            end=target.label,
            other=source.label,
            where=target.place,
        )
    if source.report.tcp == Reply.REFUSES and not target.report.local:
        yield finding_of(
            "tcp-refused",
            (target.where,),
            target.label,
            end=target.label,
            other=source.label,
            port=target.report.tcp_port,
            where=target.place,
        )


def _who_drops_datagrams(way: _Way) -> frozenset[str]:
    """Return the possible culprits if no test datagram has arrived: the receiver's firewall, the network, or both.

    The sender's firewall is ruled out, because the sender would have got an error from ``sendto``.
    """
    if way.target.report.hears_itself is False:
        return frozenset((way.target.where,))
    return frozenset((way.target.where, BETWEEN))


def _lost_broadcasts(ways: tuple[_Way, ...]) -> Iterator[Finding]:
    lost = [way for way in ways if UNICAST in way.heard and not {BROADCAST, MULTICAST} & way.heard]
    here, there = ways[0].target, ways[0].source
    pair = _nearest(here.report, there.report)
    if not lost or pair is None or pair[0].prefix != pair[1].prefix or not pair[0].covers(pair[1].address):
        return  # no broadcast is lost, or the subnets differ, which ``_addresses`` reports
    if pair[0].interface in here.report.tunnels:
        return
    culprits = {BETWEEN, lost[0].target.where} if len(lost) == 1 else {BETWEEN}
    yield finding_of(
        "broadcasts-lost",
        culprits,
        there.label,
        cause=cause_of(culprits, lost[0].target.label),
        direction=_direction(lost),
        address=pair[1].address,
    )


def _direction(ways: list[_Way]) -> str:
    source, target = ways[0]
    if len(ways) == 2:
        return f"between {target.label} and {source.label}"
    return f"from {source.label} to {target.label}"


# -- findings without an answer of the other end -----------------------------------------------------------------------


def _own_address(mine: EndReport, others: tuple[str, ...]) -> str:
    """Return our address that is in the same subnet as one of ``others``, or else the first address that we use."""
    used = sorted((one for one in mine.addresses if one.used), key=lambda one: not any(map(one.covers, others)))
    return used[0].address if used else "ADDRESS"


def judge_alone(mine: EndReport, contact: Contact) -> tuple[Finding, ...]:
    """The findings that one end can make if the other end does not answer. The first one names the culprit."""
    here = _End(HERE, "this computer", mine)
    names = {"end": here.label, "where": "here", "port": mine.port}
    peer, address = contact.peer, next(iter(contact.addresses), contact.peer)
    details = {"peer": peer, "address": address, "me": _own_address(mine, contact.addresses)}
    found = []
    if mine.local and not contact.connected:
        found.append(finding_of("loopback-only", (HERE,), here.label, **names))
    if mine.port_taken:
        found.append(finding_of("port-taken", (HERE,), here.label, **names))
    is_stranger = mine.security == "secret" and not contact.same_secret
    if contact.secured and (is_stranger or not mine.security):
        found.append(finding_of("wrong-secret" if is_stranger else "secured-peer", (HERE, THERE), peer, **details))
    if contact.unpaired and mine.security:
        found.append(finding_of("open-peer", (HERE, THERE), peer, **details))
    if mine.send_error == _FIREWALL:
        what = f"UDP port {mine.port}"
        found.append(finding_of("outgoing-blocked", (HERE,), here.label, what=what, other=peer, **names))
    elif mine.hears_itself is False:
        what, cause = f"UDP port {mine.port}", cause_of((HERE,), here.label)
        found.append(finding_of("incoming-blocked", (HERE,), here.label, what=what, other=peer, cause=cause, **names))
    if contact.unpaired and not mine.security:
        state = "connected" if contact.connected else "not connected"
        code, only = "partly-paired" if contact.paired_for else "not-paired", paired_only_for(contact.paired_for)
        found.append(finding_of(code, (HERE, THERE), peer, state=state, only=only, **details))
    if found:
        return tuple(found)
    secured = (finding_of("secured-alike", (), peer, **details),) if contact.secured else ()
    return (_unanswered(contact, details), *secured)


def _unanswered(contact: Contact, details: dict[str, str]) -> Finding:
    """Return the most likely reason why the other node does not reply, given that nothing is wrong with this node."""
    peer, both = contact.peer, (THERE, BETWEEN)
    if contact.quiet and contact.tcp == Reply.ANSWERS:
        return finding_of("peer-frozen", (THERE,), peer, **details)
    if contact.quiet:
        code, culprits = ("no-node", (THERE,)) if contact.tcp == Reply.REFUSES else ("no-answer", both)
        return finding_of(code, culprits, peer, **details)
    if (contact.tcp == Reply.ANSWERS or contact.connected) and not contact.secured:
        finding = finding_of("plain-peer", (), peer, **details)
        return finding if contact.connected else replace(finding, severity="warning")
    if contact.heard or contact.secured:
        return finding_of("peer-blocked", both, peer, **details)
    if not contact.addresses and contact.unanswered:
        return finding_of("peer-unnamed", both, peer, **details | {"address": " or ".join(contact.unanswered[:3])})
    if not contact.addresses:
        return finding_of("peer-unknown", both, peer, **details)
    return (
        finding_of("no-node", (THERE,), peer, **details)
        if contact.tcp == Reply.REFUSES
        else finding_of("no-answer", both, peer, **details)
    )
