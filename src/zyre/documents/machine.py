"""The replication protocol for documents, which are CRDTs of Yjs. It is a state machine without node, threads and
clock.

A node sends each edit to all its *partners*: the peers that have the document open. Older edits are repaired by
anti-entropy. When ``AntiEntropy`` finds that two digests differ, a node sends its Yjs state vector (its *state*),
and gets the edits that it lacks. In a large cluster, a node sends its edits only to its *branches*, which are its
neighbours in a spanning tree. They forward the edits as if they were their own.

    frame 1   number-1 version, number-1 kind, number-8 number of the sender's last edit, string name of the document
    frame 2   CHECK: number-8 digest; HAVE: state; EDIT and ANSWER: update. State and update are those of Yjs.
              CLOSED: nothing. The program of the sender has closed the document.
    frame 3   a ``Reach``

If more than 16 MiB of edits are queued for a slow peer, they are dropped. The peer fetches the missing edits when its
queue has drained.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Collection
from functools import partial
from typing import Final, Protocol

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.anti_entropy import AntiEntropy, Partner
from zyre.services.group_limit import CLUSTER
from zyre.services.machine import Frames
from zyre.services.meeting.in_flight import InFlight
from zyre.services.tree.machine import SharedMachine
from zyre.services.tree.routes import LARGE_REPLY_BYTES
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.services import DOCUMENT

__all__ = ["DocumentMachine", "Replica"]

_VERSION: Final = 1
_CHECK, _HAVE, _EDIT, _ANSWER, _CLOSED = 1, 2, 3, 4, 5
_HEAD: Final = struct.Struct(">BBQ")
_DIGEST: Final = struct.Struct(">Q")
#: Yjs holds an edit back if it depends on a missing edit of another writer. This is how long we expect that to last at
#: most, in seconds. It equals the default of ``Timing.unreachable``.
_HOLD_BACK_TIMEOUT: Final = 30.0


class Replica(Protocol):
    """The interface to one replica of a document, as the protocol needs it. Only the class that implements this
    interface depends on the CRDT library."""

    def digest(self) -> int:
        """Return a hash of the replica. Replicas with the same edits have the same hash."""

    def state(self) -> bytes:
        """Return the state vector, a summary of the edits in this replica. Another replica passes it to ``missing``."""

    def missing(self, state: bytes) -> bytes:
        """Return the edits that another replica lacks, given the state vector of that replica. Raises ValueError."""

    def apply(self, update: bytes) -> None:
        """Add edits to this replica. ``update`` is the result of ``missing`` on another replica. Raises ValueError."""

    def apply_and_return_new(self, update: bytes) -> list[bytes]:
        """Like ``apply``. Returns the edits that were new."""

    def join(self, updates: list[bytes]) -> bytes:
        """Return one update with the edits of several."""

    def note_partner(self) -> None:
        """Note that another node has a replica of the document."""


class DocPartner(Partner):
    """A peer that has the document open."""

    def __init__(self) -> None:
        super().__init__()
        self.last_edit = 0
        """Sequence number of the partner's last edit that this node has, or will have after its next sync request."""
        self.has_all_edits = True
        """Whether this node already has the partner's own edits up to ``last_edit``. The partner may still have edits
        of other writers that this node lacks."""
        self.waiting: list[bytes] = []
        """Edits of other writers that must still be forwarded to the partner."""
        self.passed = 0
        """Number of messages in which edits were forwarded to the partner. They take sequence numbers, like this node's
        own edits."""


class Exchange(AntiEntropy[DocPartner]):
    """The protocol for one document. ``send`` sends the frames of a message to a peer."""

    def __init__(
        self, name: str, own: PeerId, replica: Replica, send: Callable[..., object], now: float, transit: InFlight
    ) -> None:
        super().__init__(
            own, DocPartner, now, blank=replica.digest(), in_flight=transit, subject=f"the document {name!r}"
        )
        self._name, self._replica, self._send_frames = name, replica, send
        self._edits = 0
        self._passed_on: dict[PeerId, float] = {}
        """The writers of recently forwarded edits, each with the time of its last edit."""

    @property
    def has_written(self) -> bool:
        """Whether the program has made edits."""
        return self._edits > 0

    def mark(self) -> int:
        return self._replica.digest()

    def edited(self, update: bytes, now: float) -> None:
        """Send an edit of the program to all peers that have the document open."""
        if self.routes.is_tree:  # forward the queued edits of others first, because this edit may depend on them
            self.forward(now)
        self._edits += 1
        self.was_taken = False
        self.forwarder.on_sent(now)
        for peer in self.partners:
            self._send(peer, _EDIT, update)

    def forward(self, now: float) -> None:
        for peer in self.partners:
            self._pass_to(peer)

    def _pass_to(self, peer: PeerId) -> None:
        if (partner := self.partners.get(peer)) is not None and partner.waiting:
            updates, partner.waiting = partner.waiting, []
            partner.passed += 1
            self._send(peer, _EDIT, self._replica.join(updates))

    def _apply(self, peer: PeerId, update: bytes, now: float, *, is_answer: bool) -> None:
        """Apply the edits of a peer, and queue the new ones for forwarding to the other tree neighbours."""
        if not (self.routes.is_tree and (branches := self.branches_beside(peer))):
            self._replica.apply(update)
            return
        new_updates = self._replica.apply_and_return_new(update)
        for branch in branches if new_updates else ():
            if is_answer and sum(map(len, new_updates)) > LARGE_REPLY_BYTES:
                self.greet(branch, now)
            else:
                self.partners[branch].waiting += new_updates
                self.routes.schedule_forwarding(now)

    def _may_lack_earlier(self, peer: PeerId, partner: DocPartner, number: int) -> bool:
        """Whether edit ``number`` of a peer may depend on edits that this node lacks. In a tree, only a tree neighbour
        forwards the edits of other writers ahead of its own, so an edit from any other peer is in doubt."""
        if number != partner.last_edit + 1:
            return True
        if self.routes.is_tree:
            return partner.is_different or peer not in self.routes.branches
        # Accept the edit if we have all earlier edits of this writer, even if the digests differ. The writer may exit
        # as soon as its edits have arrived, before we can ask it again. The other writers send their own edits.
        return partner.is_different and not partner.has_all_edits

    def greet(self, peer: PeerId, now: float) -> None:
        """Send the digest of this node's replica to a peer."""
        self.send_digest(peer, self._replica.digest())

    def send_digest(self, peer: PeerId, digest: int) -> None:
        self._send(peer, _CHECK, _DIGEST.pack(digest))

    def ask(self, peer: PeerId) -> None:
        """Ask a peer for the edits that this node lacks."""
        self._send(peer, _HAVE, self._replica.state())

    def close(self) -> None:
        """Tell all peers that the program has closed the document."""
        for peer in self.members:
            self._send(peer, _CLOSED, b"")

    def receive(self, peer: PeerId, kind: int, number: int, content: bytes, rest: Frames, now: float) -> None:
        """Process a message of a peer. ``number`` is that of its last edit. Raises ValueError, struct.error."""
        if kind == _CLOSED:
            self.end_partnership(peer, now)
            return
        partner, replica = self.partner(peer, now), self._replica
        replica.note_partner()
        self.forwarder.receive_reach(peer, rest, now)
        if kind == _CHECK:
            (digest,), own = _DIGEST.unpack(content), replica.digest()
            if digest not in (partner.digest, own):
                self.greet(peer, now)  # the partner may lack something, too
            partner.has_all_edits = number == partner.last_edit and (partner.has_all_edits or not partner.is_different)
            partner.was_in_sync |= partner.has_all_edits
            partner.last_edit = number
            self.compare(partner, digest, own)
        elif kind == _HAVE:
            self.before_answer(peer, partner)
            self._send(peer, _ANSWER, replica.missing(content))
            partner.is_served = True
        elif kind == _EDIT and self._may_lack_earlier(peer, partner, number):
            # An earlier edit may be missing, so fetch the edits instead of applying this one. Yjs would hold it back,
            # and could not forward it to other nodes if the partner exited now.
            partner.has_more()
            partner.was_refused = not self.routes.is_tree  # in a tree, a neighbour will forward the edit anyway
        elif kind == _EDIT:
            partner.last_edit, partner.has_all_edits = number, True
            self._apply(peer, content, now, is_answer=False)
            self._passed_on[peer] = now
            self._pass_on_edits(now)
        else:
            partner.last_edit, partner.has_all_edits = number, True
            digest = replica.digest()
            self._apply(peer, content, now, is_answer=True)
            self.answered(peer)
            if replica.digest() != digest:
                self.forwarder.on_fetched(peer, now)
                self._pass_on_edits(now)
        self.ask_next(now)

    def _pass_on_edits(self, now: float) -> None:
        """Schedule the recent edits of all writers for forwarding again. Yjs may have held one of them back until now,
        because it depended on the edit that has just arrived."""
        for writer, edited_at in list(self._passed_on.items()):
            if now > edited_at + _HOLD_BACK_TIMEOUT or not self.forwarder.on_received(writer, now):
                del self._passed_on[writer]

    def _send(self, peer: PeerId, kind: int, content: bytes) -> None:
        if self.routes.is_tree:
            self._pass_to(peer)
        number = self._edits + (self.partners[peer].passed if peer in self.partners else 0)
        head = _HEAD.pack(_VERSION, kind, number) + pack_string(self._name)
        self._send_frames(peer, head, content, self.forwarder.frame_for(peer))


class DocumentMachine(SharedMachine[Exchange]):
    """All documents of the node ``own``. They belong to no group, so each peer may have each document."""

    service = DOCUMENT
    kind = "document"

    def __init__(self, own: PeerId) -> None:
        super().__init__()
        self._own = own
        self.users: set[PeerId] = set()
        """Peers that have sent a message about any document. Other peers may not run this service, and would never
        reply."""

    def open(self, name: str, replica: Replica, now: float) -> None:
        """Begin to synchronise a document with the other nodes."""
        exchange = Exchange(name, self._own, replica, partial(self.send_within, name), now, self.transit)
        self.add(CLUSTER, exchange, now, name)

    def close(self, name: str, now: float = 0.0) -> None:
        """End the exchange of a document, and tell all peers."""
        self.groups[name].close()
        self.remove(name, now)

    def edited(self, name: str, update: bytes, now: float) -> None:
        """Send an edit of the program to all peers that have the document open."""
        self.groups[name].edited(update, now)

    def _names_in(self, group: str) -> Collection[str]:
        return self.groups

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Send a new peer the digests of the documents to which it is admitted."""
        super().peer_entered(peer, name, (CLUSTER,), now)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        super().peer_exited(peer, now)
        self.users.discard(peer)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a message of a peer about a document."""
        if self.receive_common(peer, frames, now):
            return
        try:
            kind, number, name = _read_head(frames)
            self.users.add(peer)
            # A peer that is not admitted gets the same answer as for an unknown name, so that it cannot guess names.
            if name not in self.groups or not self.admits(name, peer):
                if kind == _CHECK:  # the peer's program may be waiting for an answer
                    self.send(peer, _HEAD.pack(_VERSION, _CLOSED, 0) + pack_string(name), b"")
            elif self.accepts(name, peer, now) and not self.is_waiting(peer, CLUSTER):
                self.groups[name].receive(peer, kind, number, bytes(frames[1]), frames[2:], now)
        except ValueError, struct.error:  # DecodeError is a ValueError
            self.refused += 1


def _read_head(frames: Frames) -> tuple[int, int, str]:
    """Decode the first frame of a message: its kind, the number of the sender's last edit, and the name of the
    document. Raises DecodeError, struct.error."""
    if len(frames) < 2:
        raise DecodeError("message of a document is truncated")
    first = bytes(frames[0])
    version, kind, number = _HEAD.unpack_from(first)
    if version != _VERSION or not _CHECK <= kind <= _CLOSED:
        raise DecodeError(f"message of a document has the unknown version {version} or kind {kind}")
    return kind, number, Cursor(first, _HEAD.size).string("name of a document")
