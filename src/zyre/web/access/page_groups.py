"""Keeps the group of a page from those who have neither its link nor a paired computer."""

from __future__ import annotations

from zyre.identity import GuestId, PeerId
from zyre.node.base import BaseNode
from zyre.node.protocol import PRIVATE_GROUPS_HEADER, lists_as_private
from zyre.services.circles import circles_of
from zyre.services.runtime import runtime_of
from zyre.valid_names import check_group

__all__ = ["keep_from_other_sites", "keep_from_strangers"]


def keep_from_strangers(node: BaseNode, group: str) -> None:
    """Hide a group from strangers, and let no shout pass between them and its members at this node. Call this before
    anything joins the group. Raises InvalidName."""
    host = runtime_of(node).host
    host.make_private(check_group(group), ("group", group))
    if not lists_as_private(node.headers, group):
        host.restrict_header(PRIVATE_GROUPS_HEADER)
        listed = node.headers.get(PRIVATE_GROUPS_HEADER)
        node.set_header(PRIVATE_GROUPS_HEADER, f"{listed}\n{group}" if listed else group)


def keep_from_other_sites(node: BaseNode, group: str) -> None:
    """Keep the data of a group from each other node that has a page with this group, and from that node's guests."""
    host = runtime_of(node).host

    def is_other_site(peer: PeerId) -> bool:
        known = host.roster.get(peer.via if isinstance(peer, GuestId) else peer)
        return known is not None and lists_as_private(known.headers, group)

    circles_of(node).exclude(group, is_other_site)
