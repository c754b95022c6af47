"""A site that this node serves, and its relation to the other nodes with sites."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any, Final

from zyre.identity import PeerId
from zyre.web.access.invitation import PASS, Invitation, link_id, steady_time
from zyre.web.access.link_history import LinkHistory, seal_of
from zyre.web.access.received_links import MAX_LIST_ITEMS, Neighbour, Offer, ReceivedLinks, Right
from zyre.web.access.ties import TIED, Ties, digest_of

__all__ = ["ServedSite"]

#: Maximum number of notices about other computers in one run. Without a limit, any node could flood the terminal.
_MAX_NOTICES: Final = 100
#: Length of a pass in bytes. It is short, because a QR code may have to contain a pass.
_PASS_BYTES: Final = 8
_THIS_NODE: Final = Neighbour(PeerId("0" * 32), "", "", standing=TIED)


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
        ties: Ties,
        history: LinkHistory,
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        self.name, self.invitations, self.ties, self.history = name, invitations, ties, history
        self.places = tuple(places)
        """Addresses at which this node serves the site, such as ``http://192.168.1.20:8080``."""
        self.named_places: tuple[str, ...] = ()
        """The address with the site's name, if it has one. Other nodes must admit pages from there, too."""
        self.neighbours: dict[PeerId, Neighbour] = {}
        self.others: dict[PeerId, tuple[str, ...]] = {}
        """The neighbours with a site of the same name, with their addresses."""
        self.origins: dict[str, None] = {}
        """The most recent addresses of other gateways. Pages that were loaded from them may connect to this node."""
        self.received = ReceivedLinks(ties)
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
        common_groups = link.groups - self.ties.private
        for one in () if link.once else tuple(self.neighbours.values()):
            has_same_data = all(self.ties.circles.passes_filter(name, one.peer) for name in common_groups)
            if has_same_data and self.ties.opens(group, one.standing):
                for place in self.others.get(one.peer, ()):
                    found.setdefault(place, self._pass(link, offer, one) if offer is None or offer.is_left else "")
        return dict(list(found.items())[:MAX_LIST_ITEMS])

    @property
    def _strangers(self) -> list[Neighbour]:
        return [one for one in tuple(self.neighbours.values()) if not one.standing.is_tied]

    @property
    def foreign_places(self) -> set[str]:
        """The addresses of the gateways that are not tied to this computer."""
        return {place for one in self._strangers for place in self.others.get(one.peer, ())}

    def partners(self, groups: Iterable[str]) -> list[str]:
        """Return the names of the untied computers that take part in any of these groups."""
        return sorted({one.name for one in self._strangers if not self._common(one).isdisjoint(groups)})[
            :MAX_LIST_ITEMS
        ]

    def _pass(self, link: Invitation, offer: Offer | None, receiver: Neighbour) -> str:
        source = "" if offer is None else offer.source
        return PASS + digest_of(self.history.token, source, link.key, receiver.peer)[:_PASS_BYTES].hex()

    # -- for neighbours ------------------------------------------------------------------------------------------------

    def _announced(self) -> list[Invitation]:
        now = steady_time()
        return [one for one in tuple(self.invitations.values()) if not one.once and one.expires > now][:MAX_LIST_ITEMS]

    def groups_for(self, receiver: Neighbour) -> set[str]:
        """Return the groups in which a neighbour may take part."""
        groups = {group for link in self._announced() for group in link.groups}
        return {group for group in groups if self.ties.opens(group, receiver.standing)}

    def _common(self, neighbour: Neighbour) -> set[str]:
        groups = self.groups_for(neighbour) & neighbour.groups
        return {group for group in groups if self.ties.circles.passes_filter(group, neighbour.peer)}

    def _record(self, link: Invitation, key: str) -> dict[str, Any]:
        return dict(replace(link, key=key, groups=link.groups - self.ties.private).record())

    def offers_for(self, receiver: Neighbour) -> list[dict[str, Any]]:
        """Return the offers to send to a neighbour: our own, and those of nodes that have left, because their pages may
        have moved here."""

        def records(links: Iterable[Invitation], offer: Offer | None) -> list[dict[str, Any]]:
            return [
                self._record(link, link.key if offer else link_id(link.key))
                | {"pass": self._pass(link, offer, receiver)}
                for link in links
            ]

        own = {"seal": seal_of(self.history.token), "places": self.places, "passing": self.history.is_passing}
        offers = [own | {"links": records(self._announced(), None)}]
        for offer in [one for one in self.received.offers if one.is_left][1 - MAX_LIST_ITEMS :]:
            about = {"seal": offer.seal, "places": offer.places, "relayed": True, "closed": offer.is_closed}
            is_vouched = offer.standing.covers(receiver.standing)
            offers.append(about | {"vouched": is_vouched, "links": records(offer.links.values(), offer)})
        return offers

    # -- changes -------------------------------------------------------------------------------------------------------

    def judge(self, neighbour: Neighbour) -> None:
        """Recompute how far a neighbour is trusted, by checking its proofs against our secrets and contents."""
        proofs = frozenset[str]().union(*neighbour.proofs.values())
        neighbour.standing = self.ties.judge(neighbour.challenge, proofs, neighbour.is_named)

    def judge_all(self) -> None:
        """Recompute the trust in all neighbours, including those that have left while we still store their links."""
        for neighbour in {*self.neighbours.values(), *(offer.sender for offer in self.received.offers)}:
            self.judge(neighbour)

    def add(self, neighbour: Neighbour, places: tuple[str, ...], offers: list[Offer]) -> None:
        """Store the addresses and the links of a node with the same site."""
        self.others[neighbour.peer] = places
        neighbour.may_add_names = self.ties.may_add_names(neighbour.peer)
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
        """After a change, update the rights of received links, the peers that may share each personal group, and the
        open pages. Returns whether a link was revoked, which other nodes must learn."""
        ties, links = self.ties, self._announced() if self.received.offers else []
        own = {link_id(link.key): replace(link, key=link_id(link.key)) for link in links}
        seal, is_passing = seal_of(self.history.token), self.history.is_passing
        has_ended = self.received.settle(Offer(_THIS_NODE, self.places, own, seal=seal, is_passing=is_passing))
        for group in () if ties.trusts_programs else ties.personal:
            admitted = (peer for peer, one in self.neighbours.items() if one.standing.has(group))
            ties.circles.limit(group, frozenset(admitted))
        for neighbour in self.neighbours.values():
            self._introduce(neighbour)
        self._on_change()
        return has_ended

    def _introduce(self, neighbour: Neighbour) -> None:
        """Report in the terminal what another computer shares with this one. Each notice appears only once."""
        ties, name, standing = self.ties, neighbour.name, neighbour.standing
        if common := sorted(self._common(neighbour)):
            self._report("partner", f"{name} takes part in {', '.join(common)}.", neighbour)
        if neighbour.peer not in self.others:
            return
        if not standing.is_tied and (ties.has_files or not all(map(standing.has, ties.personal))):
            self._report("stranger", f"{name} has its own files. The same --key TEXT on both ties you.", neighbour)

    def _report(self, kind: str, sentence: str, neighbour: Neighbour) -> None:
        if sentence not in self._noticed and len(self._noticed) < _MAX_NOTICES:
            self._noticed.add(sentence)
            self.ties.report(kind, sentence, neighbour.name)
