"""Lets a film go on at a site with another folder, if that folder has a copy; see ``Collection``."""

from __future__ import annotations

from typing import Any, Final

from zyre.web.access.collection import mark_of
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.site.page import Page
from zyre.web.stores.gateway_machine import runner_of

__all__ = ["serve_copies"]

#: Seconds between two checks whether the folder has other files than those that were announced.
_CHECK_INTERVAL: Final = 1.0
#: Maximum number of announced files; the newest are chosen. Each adds 20 bytes to a message to another site.
_MAX_MARKS: Final = 20_000


def serve_copies(page: Page, files: SharedFolder) -> None:
    """Let the links to other folders open those ``files`` of which these folders have a copy, so that their guests can
    fail over. Create the page's ``RelatedSites`` first. The page's calls must name their file in ``name``."""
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
