"""The peers of each node (its view), and the paths through a cluster that follow from several views. Does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import combinations, pairwise
from typing import Any, Final, NamedTuple

from zyre.core.own_addresses import is_loopback
from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.remote_diagnosis.messages import name_tag
from zyre.remote_diagnosis.report import EndReport, read_texts
from zyre.wire.circuits import MOST_RELAYS

__all__ = ["GUARDED", "MOST_LINKS", "ClusterMap", "Link", "Obstacle", "Path", "View"]

#: Largest number of peers in a view. A larger view would not fit into a message.
MOST_LINKS: Final = 256
#: Values of ``EndReport.abstention`` for nodes that choose their peers by address.
GUARDED: Final = ("rules", "scope")


class Link(NamedTuple):
    """A peer in a view. It has only the tag of its name, because each node decides itself whether to tell its name."""

    uuid: str
    tag: str = ""
    host: str = ""
    relay: str = ""
    """The uuid of the node that forwards this link."""
    refusal: str = ""
    """Why the node would not forward between this peer and the neighbour from which the question came."""


class View(NamedTuple):
    """A node, and its peers by uuid."""

    end: EndReport
    links: Mapping[str, Link]

    def record(self) -> dict[str, Any]:
        """This view as JSON values."""
        return {"end": self.end.record(), "links": list(self.links.values())[:MOST_LINKS]}

    @classmethod
    def parse(cls, record: Mapping[str, Any]) -> View:
        """Read the view of another node. Raises DecodeError."""
        try:
            links = [Link(*read_texts(one)[: len(Link._fields)]) for one in record["links"][:MOST_LINKS]]
            by_uuid = {link.uuid: link for link in links if str(PeerId.parse(link.uuid)) == link.uuid}
        except (KeyError, TypeError, InvalidPeer):
            raise DecodeError("a view has no valid list of peers") from None
        return cls(EndReport.parse(record.get("end")), by_uuid)

    def lacks(self, uuid: str) -> bool:
        """Whether a node is certainly no peer."""
        return uuid not in self.links and 0 < len(self.links) < MOST_LINKS


class Obstacle(NamedTuple):
    """The reason why a node does not relay, or uses no relay: a key of ``sentences.OBSTACLES``."""

    reason: str
    name: str


class Path(NamedTuple):
    """The way from this computer to a node on another one."""

    via: tuple[EndReport, ...] = ()
    """The nodes in between, the nearest one first."""
    obstacles: tuple[Obstacle, ...] = ()
    relay: str = ""
    """The name of the neighbour that forwards for this node."""


@dataclass(slots=True)
class ClusterMap:
    """The views that the node ``me`` has collected. All keys are uuids."""

    me: str
    views: dict[str, View] = field(default_factory=dict)
    routes: dict[str, tuple[Link, ...]] = field(default_factory=dict)
    """The links that lead to each node, none of them relayed."""

    def add(self, uuid: str, view: View) -> list[str]:
        """Keep a view, and return the nodes that it has made known."""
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

    def label(self, uuid: str) -> str:
        """The name of a node in findings."""
        return self.end(uuid).name or f"the node {uuid[:6]}"

    def find(self, target: str) -> str:
        """The nearest node with this name, uuid or address, or an empty text."""
        tag = name_tag(target).hex()
        for uuid, route in self.routes.items():
            addresses = (one.address for one in self.end(uuid).addresses)
            if route[-1].tag == tag or target in (uuid, route[-1].host, *addresses):
                return uuid
        return ""

    @property
    def residents(self) -> list[str]:
        """The nodes on this computer that look beyond it. Their settings may differ from those of the doctor."""
        computer = self.end(self.me).computer
        return [uuid for uuid, (end, _) in self.views.items() if end.computer == computer and not end.local]

    @property
    def others(self) -> list[str]:
        """The nodes on other computers that look beyond their own."""
        own = self.end(self.me)
        hosts = {*own.links, *(one.address for one in own.addresses)}

        def is_other(end: EndReport, route: tuple[Link, ...]) -> bool:
            if end.computer:
                return end.computer != own.computer and not end.local
            return not (end.local or is_loopback(route[-1].host) or (len(route) == 1 and route[0].host in hosts))

        return [uuid for uuid, route in self.routes.items() if is_other(self.end(uuid), route)]

    def lacking(self, uuid: str) -> list[str]:
        """The nodes on this computer that have not met a node."""
        return [one for one in self.residents if one != uuid and self.views[one].lacks(uuid)]

    def path(self, uuid: str) -> Path:
        """The way to a node, with everything that keeps it from being relayed."""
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
            reasons[uuid] = "plain"
        for relay, onward in pairwise(self.routes[uuid]):
            if onward.refusal in ("vpn", "limit") and not reasons.get(relay.uuid):
                reasons[relay.uuid] = onward.refusal
        for near in self.lacking(uuid) if self.end(uuid).addresses else ():
            ends = ((near, uuid), (uuid, near))
            reasons.update({one: "interface" for one, other in ends if self.end(one).shuts_out(self.end(other))})
        if len(via) > MOST_RELAYS:
            reasons[uuid] = "hops"
        return reasons

    def apart(self) -> Iterator[tuple[str, str]]:
        """The pairs of nodes on other computers that have not met each other."""
        for one, other in combinations(sorted(uuid for uuid in self.others if uuid in self.views), 2):
            if self.views[one].lacks(other) and self.views[other].lacks(one):
                yield one, other
