"""Decides which of the user's other sites share a page that shows a file, a folder or a question.

Each site has a few *names* for what its page shows, such as the name of a folder or a digest of a text. The key of its
link is one more. Two sites are *related* if they have a name in common. Only then do they share the page's data, and
only then does a link of one open the page at the other; see ``Collection``.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from zyre.identity import GuestId, PeerId
from zyre.node.node import Node
from zyre.roster import Peer
from zyre.services.runtime import runtime_of
from zyre.web.access.collection import Collection
from zyre.web.access.invitation import link_id
from zyre.web.digest import digest_of
from zyre.web.site.page import Page
from zyre.web.stores.gateway_machine import runner_of

__all__ = ["RelatedSites", "announce_pages"]

_PAGES_HEADER: Final = "X-WEB-PAGES"
#: Seconds between two checks whether the names of a site have changed.
_CHECK_INTERVAL: Final = 0.25
#: Length of a name in a header, in bytes.
_NAME_BYTES: Final = 16


def announce_pages(node: Node, pages: Iterable[str]) -> None:
    """Tell paired nodes which ready pages this node will serve. Call this before the node starts.

    The names of a page follow in a changed header, which the page's data can overtake. Until they have arrived, the
    other sites must not mistake this node for an ordinary program, with which they share everything.
    """
    runtime_of(node).host.restrict_header(_PAGES_HEADER)
    node.set_header(_PAGES_HEADER, " ".join(pages))


def _hashed(name: str) -> str:
    return digest_of(name)[:_NAME_BYTES].hex()


class RelatedSites:
    """Keeps a page from the sites that have none of its ``names``. Create it after the page has its group, and before
    the first use of ``page.state``."""

    def __init__(self, page: Page, *names: str) -> None:
        self._page, self._group, self._host = page, page.group, runtime_of(page.node).host
        self._header = f"X-WEB-{page.name.upper()}"
        self._proposal_header = f"{self._header}-PROPOSAL"
        self._link = link_id(page.surroundings.key)
        self._names: frozenset[str] = frozenset()
        self._checked: dict[PeerId, tuple[frozenset[str], str]] = {}
        """For each other site, our names and its names at the last check."""
        for header in (self._header, self._proposal_header):
            self._host.restrict_header(header)
        self._store(names)
        page.rules.circles.exclude(self._group, self._is_unrelated)
        page.every(_CHECK_INTERVAL, self._follow_changes)

    def set_names(self, *names: str) -> None:
        """Replace the names. Sites that are no longer related stop sharing the page, and others begin to."""
        if self._store(names):
            with runner_of(self._page.node).use() as directory:
                directory.apply_rules()

    def propose(self, name: str | None) -> bool:
        """Show unrelated sites a name that this page could take, or None for no name. Returns whether one of them has
        or proposes it, too. The page can then prepare its data for merging, and pass the name to ``set_names``."""
        others = [peer for peer in self._sites() if self._is_unrelated(peer.uuid)]
        if name is None or not others:
            self._page.node.set_header(self._proposal_header, "")
            return False
        self._page.node.set_header(self._proposal_header, hashed := _hashed(name))
        headers = (self._header, self._proposal_header)
        return any(hashed in peer.headers.get(header, "").split() for peer in others for header in headers)

    def _store(self, names: Iterable[str]) -> bool:
        """Returns whether the names have changed."""
        hashed = frozenset(map(_hashed, (*names, self._link)))
        if hashed == self._names:
            return False
        self._names, collections = hashed, self._page.rules.collections
        collections[self._group] = collections.get(self._group, Collection())._replace(names=hashed)
        self._page.node.set_header(self._header, " ".join(sorted(hashed)))
        return True

    def _has_page(self, peer: Peer) -> bool:
        return self._page.name in peer.headers.get(_PAGES_HEADER, "").split()

    def _sites(self) -> list[Peer]:
        return [peer for peer in self._page.node.peers.nodes if self._group in peer.groups and self._has_page(peer)]

    def _is_unrelated(self, peer: PeerId) -> bool:
        known = self._host.roster.get(peer.via if isinstance(peer, GuestId) else peer)
        if known is None or not self._has_page(known):
            return False
        return self._names.isdisjoint(known.headers.get(self._header, "").split())

    def _follow_changes(self) -> None:
        before = self._checked
        self._checked = {peer.uuid: (self._names, peer.headers.get(self._header, "")) for peer in self._sites()}
        for peer, names in self._checked.items():
            if before.get(peer) != names:
                self._page.rules.circles.announce(self._group, peer)
