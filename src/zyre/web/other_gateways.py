"""Finds the other nodes that serve the same site (its *gateways*), so that pages can continue there when this node
dies.

Nodes exchange messages with one JSON object: the name of the ``site``, its ``places``, and its ``invitations`` (the
keys in links to the site, with their rights). ``places`` are the addresses at which the sender serves the site; an
empty list means that it has stopped. Each node accepts the invitations of the others, so that a link is valid at all
gateways.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from typing import Any, Final

from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.web.invitation import EVERY_GROUP, Invitation, drop_expired, hidden, steady_time
from zyre.wire.services import WEB

__all__ = ["Directory", "ServedSite"]

#: Limit for the stored addresses of other nodes that serve a site, and also for the stored invitations from these
#: nodes. A node has a new address and a new invitation after each restart.
_MOST: Final = 32


class ServedSite:
    """A web site that this node serves, and the other nodes that serve it, too. ``on_change`` is called when the list
    of these nodes may have changed."""

    def __init__(
        self,
        name: str,
        places: Iterable[str],
        invitations: dict[str, Invitation],
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        self.name = name
        self.places = tuple(places)
        """Addresses at which this node serves the site, such as ``http://192.168.1.20:8080``."""
        self.invitations = invitations
        self.on_change = on_change
        self.others: dict[PeerId, tuple[str, ...]] = {}
        """The other nodes that serve this site, with their addresses."""
        self.origins: dict[str, None] = {}
        """The latest addresses at which other nodes have served this site. Pages that were loaded from these addresses
        may connect to this node."""
        self.received: dict[str, PeerId] = {}
        """The keys of invitations from other nodes, the oldest first, each with the node that sent it."""
        self.private: frozenset[str] = frozenset()
        """Groups of pages that only the links of this node open. Any node of an open cluster can announce a key, and
        read those that others announce."""

    def announced(self) -> list[Invitation]:
        """Return the invitations that other nodes get. They cannot use the keys of hosts and of private pages here."""
        now = steady_time()
        valid = [one for one in tuple(self.invitations.values()) if not one.once and one.expires > now]
        secret = {one.key for one in valid if (self.private or one.is_host) and one.key not in self.received}
        return [self._public(replace(one, key=hidden(one.key)) if one.key in secret else one) for one in valid]

    def _public(self, invitation: Invitation) -> Invitation:
        if not self.private:
            return invitation
        return replace(invitation, groups=invitation.groups - self.private - {EVERY_GROUP}, documents=frozenset())

    @property
    def other_places(self) -> list[str]:
        """Addresses of other nodes at which pages can continue when this node dies."""
        others = tuple(self.others.values())  # another thread may change them now
        return [place for places in others for place in places][:_MOST]

    def add(self, peer: PeerId, places: Iterable[str], invitations: Iterable[Invitation]) -> None:
        """Store the addresses and invitations of another node. If there are too many, forget some: first those of nodes
        that are gone, then the oldest addresses and the latest invitations."""
        for place in places:
            self.origins[place] = None
        for invitation in invitations:
            if invitation.key not in self.invitations:
                self.invitations[invitation.key] = self._public(invitation)
                self.received[invitation.key] = peer
        if len(self.invitations) > _MOST:
            drop_expired(self.invitations)
            self.received = {key: peer for key, peer in self.received.items() if key in self.invitations}
        present = {place for places in self.others.values() for place in places}
        for place in sorted(self.origins, key=present.__contains__)[: max(0, len(self.origins) - _MOST)]:
            del self.origins[place]
        # Of nodes that are present, forget the latest invitations first: a node sends its main one, the QR code, before
        # the others.
        present_keys = [key for key, sender in self.received.items() if sender in self.others]
        order = [key for key in self.received if key not in present_keys] + present_keys[::-1]
        for key in order[: max(0, len(order) - _MOST)]:
            del self.received[key]
            self.invitations.pop(key, None)  # another thread may have removed it, because it had expired


class Directory(ServiceMachine):
    """Exchanges messages with other nodes about the sites that this node serves."""

    service = WEB

    def __init__(self) -> None:
        super().__init__()
        self._sites: dict[str, ServedSite] = {}
        self._peers: set[PeerId] = set()

    def open(self, site: ServedSite) -> None:
        """Tell all peers that this node serves a site, or that the site has new invitations (keys for links)."""
        self._sites[site.name] = site
        for peer in self._peers:
            self._tell(peer, site, site.places)

    def close(self, site: ServedSite) -> None:
        """Tell all peers that this node does not serve a site any more."""
        if self._sites.get(site.name) is site:
            del self._sites[site.name]
            for peer in self._peers:
                self._tell(peer, site, ())

    def _tell(self, peer: PeerId, site: ServedSite, places: tuple[str, ...]) -> None:
        record = {"site": site.name, "places": places, "invitations": [one.record() for one in site.announced()]}
        self.send(peer, json.dumps(record).encode())

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Tell a new peer which sites this node serves."""
        self._peers.add(peer)
        for site in self._sites.values():
            self._tell(peer, site, site.places)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Remove the addresses of a peer that has left."""
        self._peers.discard(peer)
        for site in self._sites.values():
            if site.others.pop(peer, None) is not None:
                site.on_change()

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process the message of a peer that serves a site. Messages about sites that this node does not serve are
        ignored. If the peer has just begun to serve the site, send this node's addresses again, because the peer has
        ignored them before."""
        try:
            record = json.loads(bytes(frames[0]))
            site = self._sites.get(record["site"])
            places = tuple(map(str, record["places"]))[:_MOST]
            invitations = [Invitation.from_record(one) for one in record["invitations"]]
        except (ValueError, TypeError, KeyError, OverflowError, RecursionError):
            return
        if site is not None:
            self._note(peer, site, places, invitations)

    def _note(self, peer: PeerId, site: ServedSite, places: tuple[str, ...], invitations: Iterable[Any]) -> None:
        is_news = peer not in site.others
        if places:
            site.others[peer] = places
        else:
            site.others.pop(peer, None)
        site.add(peer, places, invitations)
        if places and is_news:
            self._tell(peer, site, site.places)
        site.on_change()
