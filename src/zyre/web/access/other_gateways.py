"""Finds the other nodes that serve the same site (its *gateways*), so that pages can fail over to them if this node
dies. Only paired nodes take part. Each message is one JSON object that describes one site of the sender, with these
fields:

    site, places   its name, and its addresses; none if it has stopped
    asks           whether the sender knows of no site of the receiver. The message then lacks the following fields
    offers         the links, if the receiver has the same site; see ``received_links`` and ``collection``
    ended          the tokens of replaced links; see ``link_history``
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from typing import Any, Final

from zyre.identity import PeerId
from zyre.node.protocol import WEB_SERVICE
from zyre.services.machine import Frames, ServiceMachine
from zyre.web.access.received_links import MAX_LIST_ITEMS, Neighbour, read_offer
from zyre.web.access.served_site import ServedSite

__all__ = ["Directory"]

#: Maximum length of a token that revokes links.
_MAX_TOKEN_CHARS: Final = 32


class Directory(ServiceMachine):
    """Exchanges messages with other nodes about the sites that this node serves."""

    service = WEB_SERVICE

    def __init__(self) -> None:
        super().__init__()
        self._sites: dict[str, ServedSite] = {}
        self._peers: dict[PeerId, str] = {}
        """The names of the connected peers."""

    def open(self, site: ServedSite) -> None:
        """Tell all peers that this node serves a site, or that the site has new links."""
        self._sites[site.name] = site
        for peer in self._peers:
            self._announce_to(peer, site)

    def move(self, site: ServedSite, places: tuple[str, ...], named_places: tuple[str, ...]) -> None:
        """Replace the addresses of a site, also before it is open."""
        site.places, site.named_places = places, named_places
        if self._sites.get(site.name) is site:
            self.open(site)

    def close(self, site: ServedSite) -> None:
        """Tell all peers that this node does not serve a site any more."""
        if self._sites.get(site.name) is site:
            del self._sites[site.name]
            for peer in self._peers:
                self.send(peer, json.dumps({"site": site.name, "places": []}).encode())

    def apply_rules(self) -> None:
        """Update the rights of received links, and tell the other nodes, after a site's ``SiteRules`` have changed."""
        for site in self._sites.values():
            site.settle()
            self._announce_to_neighbours(site)

    def _announce_to_neighbours(self, site: ServedSite) -> None:
        for peer in site.neighbours:
            self._announce_to(peer, site)

    def _announce_to(self, peer: PeerId, site: ServedSite) -> None:
        neighbour = site.neighbours.get(peer)
        places = (*site.places, *site.named_places)
        record: dict[str, Any] = {"site": site.name, "places": places, "asks": neighbour is None}
        if neighbour is not None:
            record |= {
                "offers": site.offers_for(neighbour) if site.name in neighbour.sites else [],
                "ended": sorted({*site.history.ended_tokens, *site.received.tokens.values()}),
            }
        self.send(peer, json.dumps(record).encode())

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Tell a new peer which sites this node serves."""
        Directory.peer_exited(self, peer, now)
        self._peers[peer] = name
        self.messages_lost(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Announce all sites to a peer again, because it may have missed an announcement."""
        for site in self._sites.values():
            self._announce_to(peer, site)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Remove the addresses of a peer that has left, and forward its links to the remaining nodes."""
        self._peers.pop(peer, None)
        for site in self._sites.values():
            if (neighbour := site.neighbours.pop(peer, None)) is not None:
                had_site = site.remove(neighbour, is_closed=False)
                if site.settle() or had_site:
                    self._announce_to_neighbours(site)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process the message of a peer about one of its sites."""
        try:
            record = json.loads(bytes(frames[0]))
            name, places = str(record["site"]), tuple(map(str, record["places"]))[:MAX_LIST_ITEMS]
            for site in self._sites.values():
                neighbour = site.neighbours.setdefault(peer, Neighbour(peer, self._peers[peer]))
                if not places:
                    self._on_end(site, neighbour, name)
                elif name in neighbour.sites or len(neighbour.sites) < MAX_LIST_ITEMS:
                    self._on_site(site, neighbour, name, places, record)
        except ValueError, TypeError, KeyError, OverflowError, RecursionError:
            return

    def _on_end(self, site: ServedSite, neighbour: Neighbour, name: str) -> None:
        """Handle a peer's message that it has stopped a site."""
        neighbour.sites.discard(name)
        had_site = name == site.name and site.remove(neighbour, is_closed=True)
        if site.settle() or had_site:
            self._announce_to_neighbours(site)

    def _on_site(
        self, site: ServedSite, neighbour: Neighbour, name: str, places: tuple[str, ...], record: Mapping[str, Any]
    ) -> None:
        needs_answer = bool(record["asks"]) or name not in neighbour.sites
        offers = [read_offer(neighbour, one) for one in record.get("offers", [])[:MAX_LIST_ITEMS]]
        neighbour.sites.add(name)
        if name == site.name and offers:
            site.add(neighbour, places, offers)
        has_tokens = site.received.end(str(token)[:_MAX_TOKEN_CHARS] for token in record.get("ended", ()))
        if site.settle() or has_tokens:
            self._announce_to_neighbours(site)
        elif needs_answer:
            self._announce_to(neighbour.peer, site)
