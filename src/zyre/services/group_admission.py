"""Opens a group's elections, locks and barriers to strangers, and names the members that were left out."""

from __future__ import annotations

from zyre.core.elections.voters import is_voter, lease_item
from zyre.core.host import Host
from zyre.roster import Peer
from zyre.services.trust import advice_on_members, open_item, require_flag

__all__ = ["advice_for", "is_admitted", "open_if_asked"]


def open_if_asked(host: Host, is_asked: object, group: str, lease: str | None = None) -> None:
    """Apply the argument ``open`` to a whole group, or to its leadership or lock ``lease``. Raises InvalidType."""
    if require_flag(is_asked):
        open_item(host, *(("group", group) if lease is None else lease_item(group, lease)))


def is_admitted(host: Host, peer: Peer, group: str, lease: str | None = None) -> bool:
    """Whether a member counts for a whole group, or for its leadership or lock ``lease``. A guest has the rights of its
    gateway, and this node's own guests always count."""
    trust = host.machine.trust
    if host.machine.identity in (peer.uuid, peer.via):
        return True
    if peer.via is not None:
        peer = host.roster.get(peer.via) or peer
    return trust.admits(peer, "group", group) if lease is None else is_voter(trust, peer, group, lease)


def advice_for(host: Host, group: str, lease: str | None = None) -> str:
    """The end of an error: which members must be upgraded or paired. It is empty, or begins with a semicolon."""
    members = host.roster.nodes.in_group(group)
    return advice_on_members(members, (peer for peer in members if not is_admitted(host, peer, group, lease)), group)
