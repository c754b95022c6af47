"""Decides which members of a group take part in its elections and locks.

A program can open a whole group to strangers, or only its leadership, or only one lock.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from zyre.core.admission.trust import Item, Trust
from zyre.core.elections.lease_state import LEADER
from zyre.support.friend_advice import friend_remedy, paired_only_for

if TYPE_CHECKING:
    from zyre.core.messaging.send_queue import Delivery
    from zyre.core.peers.peer import PeerRecord
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["is_voter", "lease_item", "voters_among", "warn_of_strangers"]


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


def warn_of_strangers(
    delivery: Delivery, trust: Trust, members: Iterable[PeerRecord], group: str, name: str = LEADER
) -> None:
    """Name the members that may not vote, each once. If one is the user's own computer and was only never paired, two
    programs would lead, or hold a lock, without any sign of it."""
    for record in members:
        if not record.paired and not is_voter(trust, record, group, name):
            lease = "the election" if name == LEADER else f"the lock {name!r}"
            remedy = "run `zyre pair` on both" if record.extensions else "pass open=True to admit it"
            why = f"here but not paired; {remedy}"
            if record.paired_for:
                why = f"{paired_only_for(record.paired_for)}; {friend_remedy(record.paired_for, group)}"
            text = f"{lease} of the group {group!r} leaves out {record.name!r}, which is {why}"
            delivery.warn(record, "not a voter", text)
