"""Finds the other nodes that serve the same site (its *gateways*), so that pages can fail over to them if this node
dies. Each message is one JSON object that describes one site of the sender, with these fields:

    site, places   its name, and its addresses; none if it has stopped
    nonce          for the proofs of the receiver
    answer         the nonce of the receiver. Only a message with it has the following fields
    proofs, named  the standing of the sender; see ``ties``
    groups         the groups in which the receiver may take part
    offers         the links, if the receiver has the same site; see ``received_links``
    ended          the tokens of replaced links; see ``link_history``
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from zyre.identity import PeerId
from zyre.node.protocol import WEB_SERVICE
from zyre.services.machine import Frames, ServiceMachine
from zyre.web.access.received_links import MAX_LIST_ITEMS, Neighbour, Offer, read_offer
from zyre.web.access.served_site import ServedSite
from zyre.web.access.ties import Contents, Standing, Ties

__all__ = ["Directory"]

#: Maximum length of a nonce, and of a token that revokes links.
_MAX_NONCE_CHARS: Final = 32


@dataclass(slots=True)
class _Peer:
    """A connected peer. Its proofs must cover our ``nonce``, and our proofs must cover its nonce, ``wanted``."""

    name: str
    nonce: str = field(default_factory=lambda: secrets.token_hex(_MAX_NONCE_CHARS // 2))
    wanted: str = ""


class Directory(ServiceMachine):
    """Exchanges messages with other nodes about the sites that the node ``me`` serves."""

    service = WEB_SERVICE

    def __init__(self, me: PeerId) -> None:
        super().__init__()
        self._me = me
        self._sites: dict[str, ServedSite] = {}
        self._peers: dict[PeerId, _Peer] = {}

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

    def set_contents(self, ties: Ties, group: str, contents: Contents) -> None:
        """Replace the content digests with which strangers can qualify for a page; see ``ties``. The site need not be
        open yet."""
        ties.contents[group] = contents
        for site in self._sites.values():
            if site.ties is ties:
                site.judge_all()
                site.settle()
                self._announce_to_neighbours(site)

    def strangers(self, ties: Ties) -> list[Standing]:
        """Return what each untied computer has proven, for the site that has these ``ties``. Computers that have left
        count as long as we store their links."""
        offers = (offer for site in self._sites.values() if site.ties is ties for offer in site.received.offers)
        return [offer.standing for offer in offers if not offer.standing.is_tied]

    def _announce_to_neighbours(self, site: ServedSite) -> None:
        for peer in site.neighbours:
            self._announce_to(peer, site)

    def _announce_to(self, peer: PeerId, site: ServedSite) -> None:
        known, neighbour = self._peers[peer], site.neighbours.get(peer)
        places = (*site.places, *site.named_places)
        record: dict[str, Any] = {"site": site.name, "places": places, "nonce": known.nonce}
        if neighbour is not None:
            record |= {
                "answer": known.wanted,
                "proofs": site.ties.proofs(f"{self._me} {peer} {known.wanted}"),
                "named": site.ties.is_named,
                "groups": sorted(site.groups_for(neighbour)),
                "offers": site.offers_for(neighbour) if site.name in neighbour.proofs else [],
                "ended": sorted({*site.history.ended_tokens, *site.received.tokens.values()}),
            }
        self.send(peer, json.dumps(record).encode())

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Tell a new peer which sites this node serves."""
        Directory.peer_exited(self, peer, now)
        self._peers[peer] = _Peer(name)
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
            record, known = json.loads(bytes(frames[0])), self._peers[peer]
            name, places = str(record["site"]), tuple(map(str, record["places"]))[:MAX_LIST_ITEMS]
            known.wanted = str(record.get("nonce", known.wanted))[:_MAX_NONCE_CHARS]
            for site in self._sites.values():
                challenge = f"{peer} {self._me} {known.nonce}"
                neighbour = site.neighbours.setdefault(peer, Neighbour(peer, known.name, challenge))
                if not places:
                    self._on_end(site, neighbour, name)
                elif name in neighbour.proofs or len(neighbour.proofs) < MAX_LIST_ITEMS:
                    self._on_site(site, neighbour, name, places, record)
        except ValueError, TypeError, KeyError, OverflowError, RecursionError:
            return

    def _on_end(self, site: ServedSite, neighbour: Neighbour, name: str) -> None:
        """Handle a peer's message that it has stopped a site. We keep its proofs, because its pages fail over to this
        node, and their rights depend on those proofs."""
        neighbour.groups = frozenset()
        had_site = name == site.name and site.remove(neighbour, is_closed=True)
        if site.settle() or had_site:
            self._announce_to_neighbours(site)

    def _on_site(
        self, site: ServedSite, neighbour: Neighbour, name: str, places: tuple[str, ...], record: Mapping[str, Any]
    ) -> None:
        peer, is_same = neighbour.peer, name == site.name
        before = neighbour.standing, name in neighbour.proofs, peer in site.others
        neighbour.proofs.setdefault(name, frozenset())
        if record.get("answer") != self._peers[peer].nonce:
            self._announce_to(peer, site)
            return
        offers = _read(neighbour, record)
        if is_same and offers:
            neighbour.is_named = bool(record.get("named", True))
            site.add(neighbour, places, offers)
        site.judge(neighbour)
        has_tokens = site.received.end(str(token)[:_MAX_NONCE_CHARS] for token in record.get("ended", ()))
        if site.settle() or has_tokens:
            self._announce_to_neighbours(site)
        elif before != (neighbour.standing, True, peer in site.others):
            self._announce_to(peer, site)


def _read(neighbour: Neighbour, record: Mapping[str, Any]) -> list[Offer]:
    """Note the proofs and the groups in a message, and return its offers."""
    neighbour.proofs[str(record["site"])] = frozenset(map(str, record["proofs"]))
    neighbour.groups = frozenset(map(str, record["groups"]))
    return [read_offer(neighbour, one) for one in record["offers"][:MAX_LIST_ITEMS]]
