"""Stores the links that other computers have made for the same site, and removes them when they are revoked.

A computer never sends its keys. It sends an *offer*, which has for each link the rights, an id (a hash of the key), and
a *pass*. A pass is a substitute key that only this receiver accepts. A page presents the pass when it fails over to the
receiver. So a computer that is removed later knows nothing that would open another one.

Received links are kept only in memory, and are lost in a restart.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from zyre.identity import PeerId
from zyre.web.access.collection import Collection, mark_of
from zyre.web.access.invitation import EVERY_GROUP, HIDDEN, PASS, Invitation
from zyre.web.access.link_history import seal_of
from zyre.web.access.site_rules import SiteRules

__all__ = ["MAX_LIST_ITEMS", "Neighbour", "Offer", "ReceivedLinks", "Right", "read_offer"]

#: Maximum number of links in an offer, of offers in a message, and of stored addresses. Hashing the key of each link
#: takes its sender 10 ms.
MAX_LIST_ITEMS: Final = 32
#: Maximum number of stored offers. Each restart of another computer can add one.
_MAX_OFFERS: Final = 128
#: Maximum number of remembered tokens of revoked links.
_MAX_ENDED_LINKS: Final = 1000


@dataclass(slots=True, eq=False)
class Neighbour:
    """A connected node that serves any site."""

    peer: PeerId
    name: str
    sites: set[str] = field(default_factory=set)
    """The names of the sites that it serves."""
    may_add_names: bool = False
    """The result of ``SiteRules.may_add_names`` for this node. It is stored, because we keep the node's links after it
    has left, when its certificate can no longer be looked up."""
    collections: Mapping[str, Collection] = field(default_factory=dict)
    """The folders of its site that has the same name as ours; see ``SiteRules``."""


@dataclass(slots=True, eq=False)
class Offer:
    """The links that one run of a site on another computer has made. ``links`` maps ids to links, and ``passes`` maps
    passes to ids."""

    sender: Neighbour
    places: tuple[str, ...]
    links: dict[str, Invitation]
    passes: dict[str, str] = field(default_factory=dict)
    seal: str = ""
    is_passing: bool = True
    """See ``LinkHistory``."""
    is_relayed: bool = False
    """Whether the sender only forwards this offer, for a computer that has left."""
    is_closed: bool = False
    """Whether the site was stopped by its host, and has not crashed."""
    is_left: bool = False
    """Whether the sender no longer serves the site."""
    collections: Mapping[str, Collection] = field(default_factory=dict)
    """The folders for which the links were made; see ``SiteRules``."""

    def replaces(self, old: Offer) -> bool:
        """Whether this offer comes from a later run of the same site as ``old``.

        A site that a program serves stores no tokens of its earlier runs, so it cannot revoke their links. Therefore
        two offers also count as the same site if they have the same node or the same addresses.
        """
        is_in_place = self.places == old.places or (self.sender.peer == old.sender.peer and not old.is_relayed)
        return self.seal == old.seal or (is_in_place and (old.is_closed or not self.is_passing))


def read_offer(sender: Neighbour, record: Mapping[str, Any]) -> Offer:
    """Decode an offer. Raises KeyError, TypeError, ValueError, OverflowError."""
    pairs = [(str(one["pass"]), Invitation.from_record(one)) for one in record["links"][:MAX_LIST_ITEMS]]
    if not all(word.startswith(PASS) and link.key.startswith(HIDDEN) for word, link in pairs):
        raise ValueError("a link has no pass, or no id")
    return Offer(
        sender,
        tuple(map(str, record["places"][:MAX_LIST_ITEMS])),
        {link.key: link for _, link in pairs},
        {word: link.key for word, link in pairs},
        str(record["seal"]),
        is_passing=bool(record.get("passing")),
        is_relayed=bool(record.get("relayed")),
        is_closed=bool(record.get("closed")),
        collections={group: Collection.from_record(one) for group, one in dict(record.get("collections", {})).items()},
    )


class Right(NamedTuple):
    """What a link permits on this computer. ``offer`` is None for our own links."""

    invitation: Invitation
    offer: Offer | None = None
    copies: Mapping[str, frozenset[str]] = {}
    """For each page of whose folder the link opens only a part, the marks of these files, by the page's group."""

    def shows(self, group: str, name: str, size: int) -> bool:
        """Whether the link opens a file in the folder of the page with this group."""
        return group not in self.copies or mark_of(name, size) in self.copies[group]

    def equals(self, other: Right) -> bool:
        """Whether a connection that was opened with this right may continue with ``other``.

        The expiry time is ignored. So are the groups that a page names in its own source: they change when the file is
        saved, and the page is then reloaded anyway.
        """
        mine, theirs = self.invitation, other.invitation
        if mine is not theirs:
            groups = mine.groups if mine.main and self.offer is None else theirs.groups
            theirs = replace(theirs, expires=mine.expires, groups=groups)
        return (mine is theirs or mine == theirs) and self.copies.keys() == other.copies.keys()


class ReceivedLinks:
    """The links that other computers have offered for one site. Only the gateway's state machine changes this object;
    any thread may read ``rights``."""

    def __init__(self, rules: SiteRules) -> None:
        self.offers: list[Offer] = []
        self.rights: dict[str, Right] = {}
        """The rights of each received link, both under its pass and under its id."""
        self.tokens: dict[str, str] = {}
        """The tokens of ended links, by their seals."""
        self._rules = rules

    def put(self, sender: Neighbour, offers: list[Offer]) -> None:
        """Replace the offers of a node."""
        seals = {offer.seal for offer in offers}
        others = [one for one in self.offers if one.sender is not sender or (one.is_left and one.seal not in seals)]
        self.offers = sorted(others + offers, key=lambda offer: not offer.is_left)[-_MAX_OFFERS:]

    def leave(self, sender: Neighbour, is_closed: bool) -> None:
        """Record that a node no longer serves the site. Its links stay valid, because its pages fail over to us."""
        for offer in self.offers:
            if offer.sender is sender and not offer.is_left:
                offer.is_left = True
                offer.is_closed |= is_closed and not offer.is_relayed

    def end(self, tokens: Iterable[str]) -> bool:
        """Revoke the links that belong to these tokens. Returns whether a token was new, and so must be forwarded."""
        seals, known = {offer.seal for offer in self.offers}, len(self.tokens)
        for token in tokens:
            if (seal := seal_of(token)) in seals or len(self.tokens) < _MAX_ENDED_LINKS:
                self.tokens[seal] = token
        is_news = len(self.tokens) > known
        self.tokens = dict(list(self.tokens.items())[-_MAX_ENDED_LINKS:])
        return is_news

    def settle(self, own: Offer) -> bool:
        """Remove the links that were revoked or replaced, and rebuild ``rights``. ``own`` describes this node's links.
        Returns whether a link of a computer that has left was removed."""
        running = [own, *(offer for offer in self.offers if not offer.is_left and not offer.is_relayed)]
        has_ended = False
        for offer in self.offers:
            links = self._remaining(offer, running)
            ended, offer.links = offer.links.keys() - links.keys(), links
            has_ended |= bool(ended) and offer.is_left
        self.offers = [offer for offer in self.offers if offer.links or offer in running]
        rights: dict[str, Right] = {}
        for offer in sorted(self.offers, key=lambda one: one.seal):
            found = {id: self._right(offer, link) for id, link in offer.links.items()}
            rights |= found | {word: found[id] for word, id in offer.passes.items() if id in found}
        self.rights = rights
        return has_ended

    def _remaining(self, offer: Offer, running: list[Offer]) -> dict[str, Invitation]:
        """Return the links of an offer that have not ended."""
        if offer.seal in self.tokens:
            return {}
        for new in () if offer in running else running:
            if new.replaces(offer):
                return {id: new.links[id] for id in offer.links if id in new.links}
        return offer.links

    def _right(self, offer: Offer, link: Invitation) -> Right:
        if closed := self._rules.closed_to(offer.collections):
            link = replace(link, groups=link.groups - closed - {EVERY_GROUP}, documents=frozenset())
        own = self._rules.collections
        copies = {
            group: theirs.marks
            for group, theirs in offer.collections.items()
            if group in own and not own[group].is_same(theirs)
        }
        return Right(link, offer, copies)
