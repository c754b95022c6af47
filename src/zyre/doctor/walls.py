"""Recognises "walls": features of the network's topology, such as a NAT or a missing route, that keep two nodes apart.

Most walls just make all test datagrams vanish, as firewalls on both computers would. The reports of the nodes in
between tell the cases apart. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import pairwise

from zyre.diagnosis import Finding
from zyre.doctor.report import BROADCAST, MULTICAST, EndReport, HostAddress, Reply
from zyre.doctor.sentences import BETWEEN, OBSTACLES, finding_of, listed
from zyre.doctor.views import Obstacle

__all__ = ["find_wall", "with_obstacles"]


def find_wall(mine: EndReport, theirs: EndReport, via: Sequence[EndReport], peer: str) -> Finding | None:
    """Return the finding about the topology that separates two nodes, such as a NAT or a missing route, or None.

    ``mine`` and ``theirs`` are the reports of the two nodes, and ``via`` those of the nodes in between.
    """

    def wall(code: str, **details: object) -> Finding:
        return finding_of(code, (BETWEEN,), peer, peer=peer, via=listed(one.name for one in via), **details)

    ends, row = ((mine, "this computer", theirs), (theirs, peer, mine)), (mine, *via, theirs)
    if not (mine.addresses and theirs.addresses):
        return None
    if any(len(one.addresses) > 1 for one in via) and _is_used_twice(row):
        return wall("same-private-address", mine=mine.addresses[0].address, theirs=theirs.addresses[0].address)
    for end, label, other in ends:
        if _is_translated(end, other):
            return wall("behind-nat", end=label, address=end.addresses[0].address)
    if not via or mine.heard or theirs.heard:
        return None
    if any(_share_only_tunnels(*pair) for pair in pairwise(row)):
        return wall("vpn-between")
    if _common(mine, theirs) or all(len(one.addresses) == 1 for one in via):
        return wall("out-of-range") if len(via) > 1 or not _common(mine, theirs) else None
    networks = {"mine": _toward(mine, via[0]).network, "theirs": _toward(theirs, via[-1]).network}
    if closed := [one.name for one in via if one.forwards is False]:
        return wall("not-routed", closed=listed(closed), **networks)
    for end, label, _ in ends:
        if end.nat:
            return wall("behind-nat", end=label, address=end.addresses[0].address)
    return wall("no-route", **networks)


def _is_used_twice(row: Sequence[EndReport]) -> bool:
    """Whether the first and the last node of a path are in two separate networks that use the same address range."""
    own = row[0].addresses[0]
    inside = [{one.address for one in end.addresses if own.covers(one.address)} for end in row]
    is_one_network = all(inside) and len(set().union(*inside)) == sum(map(len, inside))
    # A container that has connected outward is a direct peer of the other host. The path then skips the container's own
    # host, and the addresses alone can look like one network. So check for two NATs as well.
    are_containers = bool(row[0].nat and row[-1].nat and row[0].connected)
    return own.covers(row[-1].addresses[0].address) and (are_containers or not is_one_network)


def _is_translated(end: EndReport, other: EndReport) -> bool:
    """Whether ``end`` is behind a NAT: its datagrams reached ``other`` only with source addresses that
    aren't its own.
    """
    is_foreign = bool(other.sources) and {one.address for one in end.addresses}.isdisjoint(other.sources)
    return is_foreign and not {BROADCAST, MULTICAST} & other.heard and not (end.heard and other.tcp == Reply.ANSWERS)


def _common(end: EndReport, other: EndReport) -> list[HostAddress]:
    """Return the addresses of ``end`` that are in a subnet in which ``other`` has an address too."""
    far = other.distinct_addresses(end)
    return [one for one in end.addresses if any(one.covers(another.address) for another in far)]


def _toward(end: EndReport, neighbour: EndReport) -> HostAddress:
    return (_common(end, neighbour) or end.addresses)[0]


def _share_only_tunnels(end: EndReport, other: EndReport) -> bool:
    return bool(end.tunnels and other.tunnels) and all(one.interface in end.tunnels for one in _common(end, other))


def with_obstacles(finding: Finding, obstacles: Iterable[Obstacle]) -> Finding:
    """Extend a finding about the topology with the reasons why no node relays between the two sides, and the remedy."""
    names: dict[str, list[str]] = {reason: [] for reason in OBSTACLES}
    for reason, name in obstacles:
        names.get(reason, []).append(name)  # a later version may have further reasons
    sentences = [OBSTACLES[reason].fill({"names": listed(some)})[0] for reason, some in names.items() if some]
    if not sentences:
        return finding
    hardest = next(reason for reason in OBSTACLES if names[reason])
    if hardest in ("vpn", "interface") or (hardest == "off" and finding.code == "vpn-between"):
        # ZYRE_RELAY=on removes the obstacles "off", "vpn" and "interface" alike, so one remedy names all these nodes.
        hardest, names["vpn"] = "vpn", names["off"] + names["vpn"] + names["interface"]
    remedy = OBSTACLES[hardest].fill({"names": listed(names[hardest])})[1]
    return replace(finding, sentence=" ".join((finding.sentence, *sentences)), remedy=remedy)
