"""The list of each node's peers (its "view"), and the paths through the cluster that follow from these lists.

This module does no I/O. ``survey`` collects the views.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import combinations, pairwise
from typing import Any, Final, NamedTuple

from zyre.core.own_addresses import is_loopback
from zyre.doctor.messages import name_tag
from zyre.doctor.report import EndReport, read_texts
from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.wire.circuits import MAX_RELAYS

__all__ = ["GUARDED", "MAX_LINKS", "UNPAIRED", "ClusterMap", "Link", "Obstacle", "Path", "View"]

#: Maximum number of peers in one node's list. A longer list would not fit into a message.
MAX_LINKS: Final = 256
#: The values of ``EndReport.abstention`` which mean that a node restricts its peers on purpose, by address rules or a
#: scope. Such a node forwards nothing for the doctor.
GUARDED: Final = ("rules", "scope")
#: As ``Link.standing``, and as ``Link.refusal``: the reporting node has not paired a computer.
UNPAIRED: Final = "unpaired"


class Link(NamedTuple):
    """One entry in a node's list of peers. ``tag`` is only a hash of the peer's name, because each node decides for
    itself whether to reveal its name.
    """

    uuid: str
    tag: str = ""
    host: str = ""
    relay: str = ""
    """The UUID of the node that relays this connection. Empty for a direct connection."""
    refusal: str = ""
    """Why the reporting node would not relay between this peer and the neighbour through which the survey arrived."""
    standing: str = ""
    """``UNPAIRED`` if the reporting node passes no questions to this peer for that reason. Otherwise empty."""


class View(NamedTuple):
    """A node, and its peers by uuid."""

    end: EndReport
    links: Mapping[str, Link]

    def record(self) -> dict[str, Any]:
        """This view as JSON values."""
        return {"end": self.end.record(), "links": list(self.links.values())[:MAX_LINKS]}

    @classmethod
    def parse(cls, record: Mapping[str, Any]) -> View:
        """Read the view of another node. Raises DecodeError."""
        try:
            links = [Link(*read_texts(one)[: len(Link._fields)]) for one in record["links"][:MAX_LINKS]]
            by_uuid = {link.uuid: link for link in links if str(PeerId.parse(link.uuid)) == link.uuid}
        except KeyError, TypeError, InvalidPeer:
            raise DecodeError("a view has no valid list of peers") from None
        return cls(EndReport.parse(record.get("end")), by_uuid)

    def lacks(self, uuid: str) -> bool:
        """Whether the node ``uuid`` is certainly not a peer. An empty or truncated list of peers proves nothing."""
        return uuid not in self.links and 0 < len(self.links) < MAX_LINKS


class Obstacle(NamedTuple):
    """The reason why a node does not relay, or uses no relay: a key of ``sentences.OBSTACLES``."""

    reason: str
    name: str


class Path(NamedTuple):
    """The path from this computer to a node on another computer."""

    via: tuple[EndReport, ...] = ()
    """The nodes in between, the nearest one first."""
    obstacles: tuple[Obstacle, ...] = ()
    relay: str = ""
    """The name of the node that relays our connection to the target. Empty if there is none."""


@dataclass(slots=True)
class ClusterMap:
    """The peer lists that the node ``me`` has collected from other nodes. All keys are UUIDs."""

    me: str
    views: dict[str, View] = field(default_factory=dict)
    routes: dict[str, tuple[Link, ...]] = field(default_factory=dict)
    """For each known node, the chain of direct (not relayed) connections that leads to it."""

    def add(self, uuid: str, view: View) -> list[str]:
        """Store the peer list of the node ``uuid``. Returns the nodes to which it gives us a route for the
        first time.
        """
        self.views[uuid] = view
        new = [one for one, link in view.links.items() if one not in self.routes and one != self.me and not link.relay]
        self.routes.update({one: (*self.routes.get(uuid, ()), view.links[one]) for one in new})
        return new

    def end(self, uuid: str) -> EndReport:
        """The report of a node; empty if the node has not answered."""
        return self.views[uuid].end if uuid in self.views else EndReport()

    def route(self, uuid: str) -> list[str]:
        """The nodes that a message to ``uuid`` visits."""
        return [link.uuid for link in self.routes.get(uuid, ())]

    def is_stranger(self, uuid: str) -> bool:
        """Whether the last node on the way to ``uuid`` has not paired its computer."""
        return uuid in self.routes and self.routes[uuid][-1].standing == UNPAIRED

    def label(self, uuid: str) -> str:
        """The name of a node in findings."""
        return self.end(uuid).name or f"the node {uuid[:6]}"

    def find(self, target: str) -> str:
        """Return the UUID of the nearest node with this name, UUID or address. Empty if there is none."""
        tag = name_tag(target).hex()
        for uuid, route in self.routes.items():
            addresses = (one.address for one in self.end(uuid).addresses)
            if route[-1].tag == tag or target in (uuid, route[-1].host, *addresses):
                return uuid
        return ""

    @property
    def residents(self) -> list[str]:
        """The nodes on this computer that are not restricted to loopback. Their settings may differ from
        the doctor's.
        """
        computer = self.end(self.me).computer
        return [uuid for uuid, (end, _) in self.views.items() if end.computer == computer and not end.local]

    @property
    def others(self) -> list[str]:
        """The nodes on other computers, except for those that are restricted to loopback."""
        own = self.end(self.me)
        hosts = {*own.links, *(one.address for one in own.addresses)}

        def is_other(end: EndReport, route: tuple[Link, ...]) -> bool:
            if end.computer:
                return end.computer != own.computer and not end.local
            return not (end.local or is_loopback(route[-1].host) or (len(route) == 1 and route[0].host in hosts))

        return [uuid for uuid, route in self.routes.items() if is_other(self.end(uuid), route)]

    def lacking(self, uuid: str) -> list[str]:
        """Return the nodes on this computer that are not connected to the node ``uuid``."""
        return [one for one in self.residents if one != uuid and self.views[one].lacks(uuid)]

    def path(self, uuid: str) -> Path:
        """Return the path to the node ``uuid``, with all reasons why the nodes along it would not relay."""
        residents, route = self.residents, self.routes[uuid]
        via = [link.uuid for link in route[:-1] if link.uuid not in residents]
        link = self.views[self.me].links.get(uuid)
        return Path(
            via=tuple(map(self.end, via)),
            obstacles=tuple(Obstacle(why, self.label(one)) for one, why in self._reasons(uuid, via).items() if why),
            relay=self.label(link.relay) if link and link.relay else "",
        )

    def _reasons(self, uuid: str, via: list[str]) -> dict[str, str]:
        reasons = {one: self.end(one).abstention for one in (*self.lacking(uuid), *via, uuid)}
        if uuid not in self.views and not any(reason in GUARDED for reason in reasons.values()):
            reasons[uuid] = "stranger" if self.is_stranger(uuid) else "plain"
        for relay, onward in pairwise(self.routes[uuid]):
            if onward.refusal in ("vpn", "limit", UNPAIRED) and not reasons.get(relay.uuid):
                reasons[relay.uuid] = onward.refusal
        for near in self.lacking(uuid) if self.end(uuid).addresses else ():
            ends = ((near, uuid), (uuid, near))
            reasons.update({one: "interface" for one, other in ends if self.end(one).shuts_out(self.end(other))})
        if len(via) > MAX_RELAYS:
            reasons[uuid] = "hops"
        return reasons

    def apart(self) -> Iterator[tuple[str, str]]:
        """Yield each pair of nodes on other computers that are not connected to each other."""
        for one, other in combinations(sorted(uuid for uuid in self.others if uuid in self.views), 2):
            if self.views[one].lacks(other) and self.views[other].lacks(one):
                yield one, other
