"""A site that this node serves, and its relation to the other nodes with sites."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any, Final

from zyre.identity import PeerId
from zyre.web.access.invitation import PASS, Invitation, link_id, steady_time
from zyre.web.access.link_history import LinkHistory, seal_of
from zyre.web.access.received_links import MAX_LIST_ITEMS, Neighbour, Offer, ReceivedLinks, Right
from zyre.web.access.site_rules import SiteRules
from zyre.web.digest import digest_of

__all__ = ["ServedSite"]

#: Maximum number of notices about other computers in one run. It bounds the set that prevents repetitions.
_MAX_NOTICES: Final = 100
#: Length of a pass in bytes. It is short, because a QR code may have to contain a pass.
_PASS_BYTES: Final = 8
_THIS_NODE: Final = Neighbour(PeerId("0" * 32), "")


class ServedSite:
    """A site of this node, and what we know of the other nodes that serve sites.

    ``invitations`` are this node's links, by key. ``on_change`` is called when the list of other gateways may have
    changed. Only the gateway's state machine changes this object.
    """

    def __init__(
        self,
        name: str,
        places: Iterable[str],
        invitations: dict[str, Invitation],
        rules: SiteRules,
        history: LinkHistory,
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        self.name, self.invitations, self.rules, self.history = name, invitations, rules, history
        self.places = tuple(places)
        """Addresses at which this node serves the site, such as ``http://192.168.1.20:8080``."""
        self.named_places: tuple[str, ...] = ()
        """The address with the site's name, if it has one. Other nodes must admit pages from there, too."""
        self.neighbours: dict[PeerId, Neighbour] = {}
        self.others: dict[PeerId, tuple[str, ...]] = {}
        """The neighbours with a site of the same name, with their addresses."""
        self.origins: dict[str, None] = {}
        """The most recent addresses of other gateways. Pages that were loaded from them may connect to this node."""
        self.received = ReceivedLinks(rules)
        self.received.end(history.ended_tokens)
        self._on_change = on_change
        self._noticed: set[str] = set()

    # -- for pages, in any thread --------------------------------------------------------------------------------------

    def gateways(self, right: Right, group: str) -> dict[str, str]:
        """Return the addresses of the gateways to which a page can fail over, each with the pass to present there.

        ``group`` is the page's group, or empty if the page has no program. If the link comes from another computer that
        still serves the site, the passes are empty, because the page gets them from that computer.
        """
        link, offer = right.invitation, right.offer
        found: dict[str, str] = {}
        for one in () if link.once else tuple(self.neighbours.values()):
            if group not in self.rules.closed_to(one.collections) and self._has_same_data(link, one):
                for place in self.others.get(one.peer, ()):
                    found.setdefault(place, self._pass(link, offer, one) if offer is None or offer.is_left else "")
        return dict(list(found.items())[:MAX_LIST_ITEMS])

    def _has_same_data(self, link: Invitation, neighbour: Neighbour) -> bool:
        rules = self.rules
        shared = link.groups - rules.closed_to(neighbour.collections)
        if link.groups and not shared:
            return False
        return all(rules.circles.admits(name, neighbour.peer) for name in shared - rules.collections.keys())

    def _pass(self, link: Invitation, offer: Offer | None, receiver: Neighbour) -> str:
        source = "" if offer is None else offer.seal
        return PASS + digest_of(self.history.token, source, link.key, receiver.peer)[:_PASS_BYTES].hex()

    # -- for neighbours ------------------------------------------------------------------------------------------------

    def _announced(self) -> list[Invitation]:
        now = steady_time()
        return [one for one in tuple(self.invitations.values()) if not one.once and one.expires > now][:MAX_LIST_ITEMS]

    def _record(self, link: Invitation, key: str) -> dict[str, Any]:
        return dict(replace(link, key=key, groups=link.groups - self.rules.private).record())

    def offers_for(self, receiver: Neighbour) -> list[dict[str, Any]]:
        """Return the offers to send to a neighbour: our own, and those of nodes that have left, because their pages may
        have moved here."""

        def content(links: Iterable[Invitation], offer: Offer | None) -> dict[str, Any]:
            records = [
                self._record(link, link.key if offer else link_id(link.key))
                | {"pass": self._pass(link, offer, receiver)}
                for link in links
            ]
            collections = (offer or self.rules).collections
            return {"links": records, "collections": {group: one.record() for group, one in collections.items()}}

        own = {"seal": seal_of(self.history.token), "places": self.places, "passing": self.history.is_passing}
        offers = [own | content(self._announced(), None)]
        for offer in [one for one in self.received.offers if one.is_left][1 - MAX_LIST_ITEMS :]:
            about = {"seal": offer.seal, "places": offer.places, "relayed": True, "closed": offer.is_closed}
            offers.append(about | content(offer.links.values(), offer))
        return offers

    # -- changes -------------------------------------------------------------------------------------------------------

    def add(self, neighbour: Neighbour, places: tuple[str, ...], offers: list[Offer]) -> None:
        """Store the addresses and the links of a node with the same site."""
        self.others[neighbour.peer] = places
        neighbour.may_add_names = self.rules.may_add_names(neighbour.peer)
        neighbour.collections = offers[0].collections  # the other offers are relayed
        self.received.put(neighbour, offers)
        present = {place for places in self.others.values() for place in places}
        self.origins = dict.fromkeys(
            sorted(self.origins | dict.fromkeys(places), key=present.__contains__)[-MAX_LIST_ITEMS:]
        )

    def remove(self, neighbour: Neighbour, is_closed: bool) -> bool:
        """Note that a node has stopped the site, or is gone. Returns whether it had the site."""
        self.received.leave(neighbour, is_closed)
        return self.others.pop(neighbour.peer, None) is not None

    def settle(self) -> bool:
        """After a change, update the rights of received links, and the open pages.

        Returns whether a link was revoked, which other nodes must learn."""
        links = self._announced() if self.received.offers else []
        own = {link_id(link.key): replace(link, key=link_id(link.key)) for link in links}
        seal, is_passing = seal_of(self.history.token), self.history.is_passing
        has_ended = self.received.settle(Offer(_THIS_NODE, self.places, own, seal=seal, is_passing=is_passing))
        for peer in self.others:
            self._introduce(self.neighbours[peer])
        self._on_change()
        return has_ended

    def _introduce(self, neighbour: Neighbour) -> None:
        """Report in the terminal, once for each name, that pages can fail over to another computer."""
        name = neighbour.name
        is_new = name not in self._noticed and len(self._noticed) < _MAX_NOTICES
        if is_new and any(self._has_same_data(link, neighbour) for link in self._announced()):
            self._noticed.add(name)
            self.rules.report("partner", f"{name} serves this site, too.", name)
