"""The interface between the replication of one shared object (``ReplicaProtocol``) and the choice of the peers with
which it replicates (``Routes``)."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.digest_forwarding import DigestForwarder
from zyre.services.meeting.answers import SyncProgress
from zyre.services.tree.uses import Use

__all__ = ["LARGE_REPLY_BYTES", "ReplicaProtocol", "Routes", "Survey"]

#: A node normally forwards fetched changes to its tree neighbours. If a reply has more than this many bytes, it sends
#: them only a digest instead, because they may have the data already.
LARGE_REPLY_BYTES: Final = 4096


class Survey:
    """A check, across the whole tree, that this node and all other members have each other's changes from before the
    time ``began``."""

    def __init__(self, began: float) -> None:
        self.began = began
        self.count = 0
        """Number of other members for which the survey has confirmed this so far."""
        self.is_done = False


class Routes:
    """The topology of a small group: a full mesh, in which every member replicates with every other. The subclass
    ``Tree`` handles large groups."""

    is_tree = False
    is_informed = True
    """Whether the initial sync is complete as far as the topology goes: the partners are chosen and, in a tree, have
    delivered the content of the running members."""
    vote = ""
    """The value of ``Use.vote`` that this node has announced to the other members."""
    branches: Collection[PeerId] = ()
    """The tree neighbours (parent and children), to which the changes of other members are forwarded."""

    @property
    def users(self) -> dict[PeerId, Use]:
        """The other members of the tree, and how each of them uses the object."""
        return {}

    def is_leaf(self, peer: PeerId) -> bool:
        """Whether a member of the tree only writes, and does not want the changes of others."""
        return False

    def upward(self, source: PeerId | None) -> Collection[PeerId]:
        """The neighbours to which a message from ``source`` must be forwarded to reach the voters (see ``Use.vote``).
        ``source`` is None for this node's own messages."""
        return ()

    def schedule_forwarding(self, now: float, source: PeerId | None = None) -> None:
        """Schedule a call of ``ReplicaProtocol.forward``. If a replica passes the ``source`` of its updates here, it
        must also implement ``forward_to``."""

    def review(self, now: float) -> None:
        """Choose again with which peers to replicate. A replica calls this when its way of using the object (``use``)
        or its set of partners has changed."""

    def survey(self, now: float) -> Survey | None:
        """Start a survey. Returns None in a small group, where the replica asks each partner directly."""
        return None

    def hand_over(self, now: float) -> None:
        """Start tracking the last writes through the tree, because the program is ending. ``SyncProgress.is_spreading``
        then shows whether they are still in flight."""

    def complete(self, answers: SyncProgress) -> SyncProgress:
        """Take the sync progress with the direct partners, and return the progress with the whole group. In a mesh, the
        two are the same. Any thread may call this."""
        return answers


class ReplicaProtocol(ABC):
    """One node's replica of a shared object, and its protocol with its partners (replication peers). Implements
    ``GroupProtocol``."""

    def __init__(self, own: PeerId, subject: str) -> None:
        self.subject = subject
        """Names the object in warnings."""
        self.opened_at = 0.0
        self.routes = Routes()
        self.forwarder = DigestForwarder(own)

    def follow(self, routes: Routes, now: float) -> None:
        """Called when the topology switches between mesh and tree, when its members change, and when a survey has a new
        result."""
        self.routes, self.forwarder.is_muted = routes, routes.is_tree

    @property
    def use(self) -> Use:
        return Use(is_leaf=not self.forwarder.takes_changes)

    @property
    def next_timeout(self) -> float:
        return NEVER

    @property
    @abstractmethod
    def is_settled(self) -> bool:
        """Whether this node has everything that its partners are known to have."""

    @abstractmethod
    def has_partner(self, peer: PeerId) -> bool:
        """Whether a peer is a replication partner that has replied to us. Only then does ``is_settled`` take its
        content into account."""

    def is_sending(self, peer: PeerId) -> bool:
        """Whether changes for a partner are still queued after a call of ``forward``."""
        return False

    def forward(self, now: float) -> None:  # noqa: B027  (a copy need not collect any)
        """Send the changes that are queued for tree neighbours."""

    def forward_to(self, peer: PeerId) -> None:  # noqa: B027
        """Like ``forward``, but for only one neighbour."""

    @abstractmethod
    def doubt(self, peer: PeerId) -> None:
        """Stop assuming that a peer has received the writes that we sent to it."""

    def compare_again(self, peer: PeerId, now: float) -> None:
        """Send a partner our digest again, after a large message to it has been sent. Later writes may have overtaken
        that message, so that the partner has rejected them and must fetch them now."""
        if self.has_partner(peer):
            self.greet(peer, now)

    def resume(self, peer: PeerId, now: float) -> None:
        """Begin to replicate again with a former partner. Unlike in ``enter``, the peer still regards us as its
        partner, because it was never told that we had dropped it."""
        self.enter(peer, now)

    # -- for fences --------------------------------------------------------------------------------------------------

    def mark(self) -> int:
        """Return 64 bits that stand for the replica's content. Replicas with equal marks have the same writes. If locks
        don't protect this kind of object, the mark never changes."""
        return 0

    @property
    def has_unmarked_writes(self) -> bool:
        """Whether the program has made writes that ``mark`` doesn't cover yet."""
        return False

    def shares_with(self, peer: PeerId) -> bool:
        """False for a peer that has an object of this name, but cannot become a partner."""
        return True

    def catch_up(self, peer: PeerId, mark: int, now: float) -> None:  # noqa: B027
        """Begin to fetch the writes of a partner that has another mark."""

    def has_caught_up(self, peer: PeerId, mark: int) -> bool:
        """Whether this replica has all writes that a partner had before the call of ``catch_up``."""
        return True

    # -- for the state machine ---------------------------------------------------------------------------------------

    @abstractmethod
    def handle_timeout(self, now: float) -> None: ...

    @abstractmethod
    def has_undelivered(self, now: float) -> bool: ...

    @abstractmethod
    def enter(self, peer: PeerId, now: float) -> None: ...

    @abstractmethod
    def greet(self, peer: PeerId, now: float) -> None: ...

    @abstractmethod
    def leave(self, peer: PeerId, now: float) -> None: ...
