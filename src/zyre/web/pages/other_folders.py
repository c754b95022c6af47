"""Keeps a page of photos or films apart from the user's sites with other folders; see ``Collection``."""

from __future__ import annotations

from typing import Any, Final

from zyre.identity import GuestId, PeerId
from zyre.services.runtime import runtime_of
from zyre.web.access.collection import Collection, mark_of
from zyre.web.access.invitation import link_id
from zyre.web.digest import digest_of
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.site.page import Page
from zyre.web.stores.gateway_machine import runner_of

__all__ = ["keep_from_other_folders", "serve_copies"]

#: Seconds between two checks whether the folder has other files than those that were announced.
_CHECK_INTERVAL: Final = 1.0
#: Maximum number of announced files; the newest are chosen. Each adds 20 bytes to a message to another site.
_MAX_MARKS: Final = 20_000


def keep_from_other_folders(page: Page, name: str) -> None:
    """Share the page only with sites whose folder has this ``name``, or whose link has the same key. Call this before
    the first use of ``page.state``."""
    host, header = runtime_of(page.node).host, f"X-WEB-{page.name.upper()}"
    names = frozenset(digest_of(text).hex() for text in (name, link_id(page.surroundings.key)))
    page.rules.collections[page.group] = Collection(names)
    host.restrict_header(header)
    page.node.set_header(header, " ".join(sorted(names)))

    def has_other_folder(peer: PeerId) -> bool:
        known = host.roster.get(peer.via if isinstance(peer, GuestId) else peer)
        return known is not None and header in known.headers and names.isdisjoint(known.headers[header].split())

    page.rules.circles.exclude(page.group, has_other_folder)


def serve_copies(page: Page, files: SharedFolder) -> None:
    """Let the links to other folders open those ``files`` of which these folders have a copy, so that their guests can
    fail over. Call ``keep_from_other_folders`` first. The page's calls must name their file in ``name``."""
    rules, listed = page.rules, list[dict[str, Any]]()

    def announce_changes() -> None:
        nonlocal listed
        if any(rules.circles.is_excluded(page.group, peer.uuid) for peer in page.node.peers.nodes):
            files.look()  # a spare computer has no guests, whose pages would ask for a listing
        if listed is files.latest:
            return
        listed, before = files.latest, rules.collections[page.group]
        marks = frozenset(mark_of(file["name"], file["size"]) for file in listed[-_MAX_MARKS:])
        if marks != before.marks:
            rules.collections[page.group] = before._replace(marks=marks)
            with runner_of(page.node).use() as directory:
                directory.apply_rules()

    announce_changes()
    page.every(_CHECK_INTERVAL, announce_changes)
