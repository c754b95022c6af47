"""Decides what a peer may do beyond exchanging messages. Every service asks ``Trust.admits``, both before it serves a
peer and before it chooses one.

The decision rests on the key of the peer's computer, and never on a name or an address. Only the owner of that key can
read our connection to the peer, and only messages that were encrypted with that key count as the peer's.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

from zyre.config import OPEN
from zyre.security.grants import PAIRED, STRANGER, Grant, Grantee

if TYPE_CHECKING:
    from zyre.core.peers.peer import PeerRecord
    from zyre.core.profile import NodeProfile
    from zyre.endpoint import Endpoint
    from zyre.identity import PeerId

__all__ = ["WHOLE_NODE", "Item", "Trust"]

#: The kind and name of something that a program can open, or a user can grant, such as ``("function", "add")``.
Item: TypeAlias = tuple[str, str]
#: Stands for what belongs to no single item. Only paired peers are admitted to it, unless the node is open.
WHOLE_NODE: Final[Item] = ("", "")

_NOTHING: Final[frozenset[Item]] = frozenset()


class Trust:
    """The pairings of one node, and the items that its program has opened to strangers. Any thread may read them,
    because their collections are replaced and never changed."""

    __slots__ = ("_presumed", "grants", "is_open", "is_private", "opened")

    def __init__(self, profile: NodeProfile) -> None:
        self.is_open = profile.is_open
        """Whether the whole node is open, so that it admits every peer to everything."""
        self.is_private = False
        """Whether ``zyre private on`` is in force, so that strangers do not even become peers."""
        self.opened = _NOTHING
        """The open items."""
        self.grants: Mapping[str, Grant] = {}
        """The rights of computers, by their public keys. The simulator has no keys, and lists UUIDs instead."""
        self._presumed = PAIRED if profile.presumes_paired else STRANGER

    def admits(self, peer: Grantee, kind: str = "", name: str = "") -> bool:
        """Whether this node may serve a peer, or choose it, for the item of this kind and name. Without an item, the
        question is about the whole node, such as its log or its clock."""
        return peer.paired or self.is_open or name in peer.paired_for or (kind, name) in self.opened

    def admits_to_any(self, peer: Grantee) -> bool:
        """Whether a peer is admitted to at least one item. If not, no service needs to know of the peer."""
        return peer.paired or self.is_open or bool(peer.paired_for or self.opened)

    def shares_roster(self, record: PeerRecord) -> bool:
        """Whether this node and a peer may be members of one large cluster. Members pass each other's entries on, so
        they must all be paired, or all be open."""
        is_peer_open = OPEN in record.extensions
        return is_peer_open if self.is_open else record.paired and not is_peer_open

    def may_list(self, peer: PeerId, endpoint: Endpoint) -> bool:
        """Whether a node that other members have announced may count as a member without a connection. They may have
        paired a computer that this one does not know, or has removed."""
        return self.is_open or self.grants.get(endpoint.public_key or peer, self._presumed).everything

    @property
    def admits_all(self) -> bool:
        """Whether every node is admitted to everything, even one that has not connected yet."""
        return self.is_open or (self._presumed.everything and not self.grants)

    def contact(self, endpoint: Endpoint) -> Endpoint:
        """The endpoint to which to connect, given a member's entry. Only paired computers use the encrypted port."""
        return endpoint if endpoint.public_key in self.grants else endpoint.plain

    def grant_of(self, record: PeerRecord) -> Grant:
        """The present rights of the computer to which a peer's connection leads."""
        return self.grants.get(record.endpoint.public_key or record.peer, self._presumed)

    def judge(self, record: PeerRecord) -> None:
        """Store a peer's rights in its record. Call this whenever the record gets a connection."""
        record.paired, record.paired_for = self.grant_of(record)
