"""Decides which members of a group take part in its elections and locks.

A program can open a whole group to strangers, or only its leadership, or only one lock.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from zyre.core.admission.trust import Item, Trust
from zyre.core.elections.lease_state import LEADER

if TYPE_CHECKING:
    from zyre.core.peers.peer import PeerRecord
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["is_voter", "lease_item", "voters_among"]


def lease_item(group: str, name: str = LEADER) -> Item:
    """The item of a group's leadership, or of its lock ``name``. No name that a user can grant contains a NUL."""
    return "lease", f"{group}\0{name}"


def is_voter(trust: Trust, peer: Peer | PeerRecord, group: str, name: str = LEADER) -> bool:
    """Whether a peer may vote on, and compete for, a group's leadership or its lock ``name``."""
    return trust.admits(peer, "group", group) or trust.admits(peer, *lease_item(group, name))


def voters_among(
    trust: Trust, members: Mapping[PeerId, PeerRecord], group: str, name: str = LEADER
) -> dict[PeerId, PeerRecord]:
    return {peer: record for peer, record in members.items() if record.paired or is_voter(trust, record, group, name)}
