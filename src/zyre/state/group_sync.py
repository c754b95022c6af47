"""Replicates the shared state of one group: keeps this node's replica in sync with those of the other members.

A node pushes each write to its *partners* (replication peers): the members with which it exchanges the state. In a
small group, these are all members that have it open. In a large group, they are the node's *branches* (its neighbours
in a spanning tree), which forward the write. Writes that a partner has missed are repaired by anti-entropy, as in
gossip protocols; see ``AntiEntropy``.

If messages are lost, both nodes notice it even if no writes follow, and compare their replicas. They notice within 0.1
s after a broken connection, and after about a second if a single message is lost or the cluster is secured.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import reduce
from operator import xor
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.anti_entropy import AntiEntropy, Partner
from zyre.services.machine import Frames
from zyre.services.meeting.in_flight import InFlight
from zyre.services.tree.routes import Routes, Survey
from zyre.state.evidence import PendingUpdates, forwarded_frames, own_frames, reply_frames, sender_vector
from zyre.state.forwarding import is_large, unseen_changes
from zyre.state.replica import Replica, Slot
from zyre.state.sync_requests import SyncRequests
from zyre.state.wire import (
    Body,
    Changes,
    Check,
    Closed,
    Flag,
    Have,
    Head,
    Listing,
    decode_contexts,
    encode_body,
    encode_head,
)
from zyre.state.wrong_clocks import SECOND, clocks_differ

__all__ = ["GroupSync"]

#: Delay in seconds before we try again to replicate with a peer that had a wrong clock. After a start, the clocks of
#: nodes take a few seconds to agree.
_WRONG_CLOCK_RETRY_DELAY: Final = 1.0
#: Minimum interval in seconds between two messages with this node's writes. If a key is written several times within
#: the interval, only its last value is sent.
_FLUSH_INTERVAL: Final = 0.005
#: If a write races with a deletion of its key, some members may accept the write and others reject it. We repair that
#: by comparing the replicas, but first wait this many seconds, so that the write has reached all members.
_RECOMPARE_DELAY: Final = 1.0
_MAX_TICKET: Final = (1 << 64) - 1


class StatePartner(Partner):
    """Another member of the group that uses the shared state."""

    def __init__(self) -> None:
        super().__init__()
        self.confirmed = 0
        """Time up to which the partner has all writes of this node, according to its last report."""
        self.has_stored = False
        """Whether the partner has reported that it has all writes from this node's store."""
        self.ticket = 0
        """The ticket (request number) of our latest ``sync`` call that the partner has acknowledged."""
        self.covered_tickets: tuple[int, ...] = ()
        """The tickets of other members' ``sync`` calls that we were forwarding when we last asked this partner for
        writes."""
        self.known_pops = 0
        """The value of ``OwnUpdates.pops`` when we last asked this partner for writes."""
        self.expected_digest = 0
        """Our digest when we last asked this partner for writes, updated with only the changes that it has sent since.

        Writes of other members may arrive before the reply, so that our real digest differs from the one in the reply.
        If the reply matches this value, those writes explain the difference, and we need not search for deleted items.
        """


class GroupSync(AntiEntropy[StatePartner]):
    """The protocol for the state of one group. ``send`` sends the frames of a message to a peer. ``time`` returns the
    cluster's time in microseconds."""

    def __init__(
        self,
        group: str,
        own: PeerId,
        replica: Replica,
        send: Callable[..., object],
        time: Callable[[], int],
        now: float,
        in_flight: InFlight | None = None,
    ) -> None:
        super().__init__(own, StatePartner, now, in_flight=in_flight, subject=f"the state of {group!r}")
        self.group = group
        self.replica = replica
        self.wants_reports = False
        """Whether partners are asked to report which writes of this node they have."""
        self.stored: dict[int, int] = {}
        """The version vector of this node's store when it was opened, limited to writers that have items in it."""
        self._compare_at = NEVER
        self._ticket = 0
        self._survey: Survey | None = None
        """In a tree, the survey that serves the latest call of ``sync``."""
        self._to_forward: dict[PeerId, list[PendingUpdates]] = {}
        """In a tree, for each neighbour, the writes of other members that we have yet to forward to it."""
        self._requests = SyncRequests(self._request_report, self._report)
        self._send_frames = send
        self._time = time
        self._unsent: dict[Slot, bytes | None] = {}
        """The keys that were written since the last flush. The values are not used."""
        self._unsent_defaults: set[int] = set()
        """The writer ids of the default values in ``_unsent``; see ``Replica.write_default``."""
        self._flags = Flag(0)
        """Flags of the next message with writes."""
        self._sent_upto = 0
        self._flush_at = NEVER
        self._flushed_at = -NEVER
        self._refused: dict[PeerId, None] = {}
        """Members with a wrong clock."""
        self._retry_at = NEVER
        self._clock_offsets: list[tuple[int, int]] | None = []
        """The history of the cluster clock before the first contact with a member, for ``correct_past_writes``. Each
        jump of the clock adds an entry: the time of the next write, and the clock's offset from monotonic time. None
        after that contact."""

    @property
    def agreeing(self) -> int:
        """Number of members that have confirmed that they have all writes of this node, including those that it has
        loaded from its store."""
        written = self.replica.version_vector.get(self.replica.writer_id, 0)
        partners = sum(
            partner.confirmed >= written and (partner.has_stored or not self.stored)
            for partner in self.partners.values()
        )
        return partners if self._survey is None else max(partners, self._survey.count)

    @property
    def is_agreed(self) -> bool:
        """Whether this node and all other members have the same writes. False if there are no others."""
        if self._survey is not None:
            return self._survey.is_done and self._survey.count > 0
        have_answered = all(partner.ticket == self._ticket for partner in self.partners.values())
        return have_answered and 0 < len(self.partners) == self.agreeing and self.is_settled and self.routes.is_informed

    @property
    def has_written(self) -> bool:
        """Whether this node has written something in its present run."""
        return self.replica.writer_id in self.replica.version_vector

    def mark(self) -> int:
        return self.replica.digest

    # -- the node's side ---------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(self._flush_at, self._asked_until, self.forwarder.due_at, self._retry_at, self._compare_at)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a member that has left the group."""
        self._to_forward.pop(peer, None)
        self._refused.pop(peer, None)
        super().leave(peer, now)

    def follow(self, routes: Routes, now: float) -> None:
        super().follow(routes, now)
        survey = self._survey
        was_alone = survey is not None and survey.is_done and not survey.count and bool(routes.branches)
        if self.wants_reports and self._ticket and (was_alone or routes.is_tree == (survey is None)):
            self.begin_sync(now)

    def end_partnership(self, peer: PeerId, now: float) -> None:
        super().end_partnership(peer, now)
        self._advance_requests()

    def _advance_requests(self) -> None:
        if self._requests.open and self.is_settled:
            self._requests.advance(self.partners)

    def greet(self, peer: PeerId, now: float) -> None:
        """Send a digest (a hash) of this node's state to a peer. If the peer's digest differs, the peer asks for the
        writes that it lacks."""
        if self.wants_reports and not self.routes.is_tree:
            self._request_report(peer, self._ticket)
        else:
            self.send_digest(peer, self.replica.digest)
        self._requests.retransmit(peer)

    def send_digest(self, peer: PeerId, digest: int) -> None:
        self._send(peer, Check(digest))

    def _compare_with_all(self, now: float) -> None:
        self._compare_at = NEVER
        for peer, partner in self.partners.items():
            # In a spanning tree, send each neighbour a sync request. Exchanging digests is not enough there: if several
            # neighbours have the same digest, a node asks only one of them for its writes.
            if self.routes.is_tree:
                partner.has_more()
            else:
                self.greet(peer, now)
        self.ask_next(now)

    def _request_report(self, peer: PeerId, ticket: int) -> None:
        self._send(peer, Check(self.replica.digest, Flag.REPORT), ticket)

    def _report(self, peer: PeerId, ticket: int) -> None:
        self._send(peer, Have(self.replica.version_vector, Flag.REPORT), ticket)

    def refuse(self, peer: PeerId, now: float) -> None:
        """Stop replicating with a peer that has a wrong clock, and try again a second later."""
        self._remove_partner(peer, now)
        self._refused[peer] = None
        self.routes.review(now)
        self._retry_at = min(self._retry_at, now + _WRONG_CLOCK_RETRY_DELAY)

    def handle_timeout(self, now: float) -> None:
        """Send the messages that are due."""
        if now >= self._compare_at:
            self._compare_with_all(now)
        if now >= self._flush_at:
            self.flush(now)
        super().handle_timeout(now)
        self._advance_requests()
        if now >= self._retry_at:
            refused, self._refused, self._retry_at = self._refused, {}, NEVER
            for peer in refused:
                self.greet(peer, now)

    # -- the program's side ------------------------------------------------------------------------------------------

    def write(self, values: dict[Slot, bytes | None], now: float) -> None:
        """Write several keys at once; the value None deletes a key."""
        time = self._time()
        self.replica.write(values, time)
        self._note_clock_offset(time, now)
        self.was_taken = False
        self._schedule_flush(values, now)

    def add_defaults(self, values: dict[Slot, bytes], now: float, *, is_last: bool) -> None:
        """Write default values for those keys that do not exist. With ``is_last``, schedule them for sending. Otherwise
        the caller must call ``write`` next, which sends the defaults together with its own values."""
        for slot, value in values.items():
            if self.replica.get(slot) is None:
                self._unsent_defaults.add(self.replica.write_default(slot, value, self._time()))
                self._unsent[slot] = None
        if is_last:
            self._schedule_flush({}, now)

    def write_updates(self, values: dict[Slot, bytes | None], updated: Collection[Slot], now: float) -> None:
        """Like ``write``, but the values of the keys ``updated`` rest on a read.

        If such a key was missing, another member may have a value for it that this node has never seen. So the key gets
        a default value, which loses against that one. The same holds for all nodes' updates of this default.
        """
        replica, ordinary = self.replica, dict(values)
        for slot in updated:
            if replica.is_unwritten(slot):
                self._unsent_defaults.add(replica.write_default(slot, ordinary.pop(slot), self._time()))
                self._unsent[slot] = None
        self.write(ordinary, now)
        for slot in updated:
            if (item := replica.last_write(slot)) is not None:
                replica.own_updates.add(slot, item)

    def write_confirmed(self, values: dict[Slot, bytes | None], now: float, time: int) -> None:
        """Like ``write``, but use ``time`` as the timestamp, and ask the members that get the write to acknowledge
        it."""
        self.replica.write(values, time)
        self._note_clock_offset(self._time(), now)
        self._flags = Flag.RECEIPT
        self._schedule_flush(values, now)

    def _note_clock_offset(self, time: int, now: float) -> None:
        if self._clock_offsets is not None:
            distance = time - round(now * SECOND)
            if not self._clock_offsets or clocks_differ(self._clock_offsets[-1][1], distance):
                self._clock_offsets.append((self.replica.latest, distance))

    def correct_past_writes(self, time: int, now: float) -> None:
        """Correct the timestamps of writes that were made while the clock was behind, by writing the values again.

        This is done once, before the first exchange with a member. Without it, older values of other members would win
        against these writes.
        """
        settings, self._clock_offsets = self._clock_offsets, None
        if not settings:
            return
        replica, distance = self.replica, time - round(now * SECOND)
        if not any(then < distance and clocks_differ(then, distance) for _, then in settings):
            return
        writes: dict[int, dict[Slot, bytes | None]] = {}
        for slot, item in (*replica.items(), *replica.tombstones.items()):
            if item.writer_id == replica.writer_id:
                then = next((then for first, then in reversed(settings) if first <= item.time), distance)
                if then < distance and clocks_differ(then, distance):
                    writes.setdefault(min(time, item.time + distance - then), {})[slot] = item.value
        for true_time, values in sorted(writes.items()):
            replica.write(values, true_time)
            self._schedule_flush(values, now)

    def _schedule_flush(self, values: dict[Slot, bytes | None], now: float) -> None:
        self._unsent |= values
        self._flush_at = self._flushed_at + _FLUSH_INTERVAL
        if self._flush_at <= now:
            self.flush(now)

    def restore(self, stored: Replica, now: float, rescued: Changes | None = None) -> None:
        """Add the content of this node's store. It is merged like the state of a member that was disconnected, so an
        old store neither overwrites newer values nor brings deleted keys back. If the store was damaged, ``rescued``
        has the writes that were found after the damaged part."""
        self.flush(now)
        self.replica.add_stored(stored)
        if rescued is not None:
            self.replica.merge(rescued)
        writers = {item.writer_id for _, item in stored.items()}
        self.stored = {writer_id: upto for writer_id, upto in stored.version_vector.items() if writer_id in writers}
        for peer in self.members:
            self.greet(peer, now)

    def begin_sync(self, now: float) -> None:
        """Begin a call of ``sync``: ask the members which writes they have. From now on, ``is_agreed`` is false until
        they have replied to this request."""
        self._ticket = (self._ticket or self.replica.writer_id ^ self._time()) % _MAX_TICKET + 1
        self._requests.note(self._ticket)
        self._survey = self.routes.survey(now)
        if self._survey is None:
            self.request_reports(now)
        else:
            self.flush(now)

    def request_reports(self, now: float) -> None:
        """Ask all partners which writes of this node they have."""
        self.flush(now)
        self.wants_reports = True
        for peer in self.partners:
            self._request_report(peer, self._ticket)
            self._requests.retransmit(peer)

    def close(self, now: float) -> None:
        """Send this node's last writes, and announce to all members that it has closed the state."""
        self.flush(now)
        for peer in self.members:
            self._send(peer, Closed())

    def flush(self, now: float) -> None:
        """Send the writes that were held back for batching."""
        self._flush_at = NEVER
        if not self._unsent:
            return
        self._flushed_at = now
        self.forwarder.on_sent(now)
        frames = self._encode_unsent() if self.partners else ()
        self.replica.contexts.unsent.clear()
        self._unsent.clear()
        self._unsent_defaults.clear()
        self._flags = Flag(0)
        self._sent_upto = self.replica.version_vector[self.replica.writer_id]
        for peer in self.partners:
            self._send_encoded(peer, Changes, frames)
            if self.wants_reports and not self.routes.is_tree:
                self.greet(peer, now)

    def _encode_unsent(self) -> tuple[bytes, ...]:
        changes = self.replica.own_changes(self._unsent, self._sent_upto, self._unsent_defaults)
        return own_frames(self.replica, changes._replace(flags=self._flags))

    def forward(self, now: float) -> None:
        # Most tree neighbours have the same updates queued: those that we got from our parent in the tree. Group the
        # neighbours by their queued updates, so that each message is encoded only once.
        alike: dict[tuple[int, ...], list[PeerId]] = {}
        for peer, waiting in self._to_forward.items():
            alike.setdefault(tuple(map(id, waiting)), []).append(peer)
        for peers in alike.values():
            self._forward_same_updates(peers)

    def forward_to(self, peer: PeerId) -> None:
        if peer in self._to_forward:
            self._forward_same_updates([peer])

    def _forward_same_updates(self, peers: Sequence[PeerId]) -> None:
        """Encode one message, and send it to all ``peers``, which must be waiting for the same updates."""
        frames = forwarded_frames(self.replica, self._to_forward[peers[0]])
        for peer in peers:
            del self._to_forward[peer]
            self._send_encoded(peer, Changes, frames)

    # -- messages of partners ----------------------------------------------------------------------------------------

    def receive(self, peer: PeerId, body: Body, head: Head, now: float, rest: Frames = ()) -> None:
        """Process a message from a member. ``rest`` has the optional frames that follow the body."""
        if isinstance(body, Closed):
            self.end_partnership(peer, now)
            return
        # Send our pending writes before merging the peer's message. If we sent them after the merge, a write that has
        # just lost against one of the peer's would be missing, and a conflict could go unnoticed.
        self.flush(now)
        partner = self.partner(peer, now)
        self.forwarder.receive_reach(peer, (head.reach,), now)
        digest = self.replica.digest
        if isinstance(body, Check):
            if body.flags & Flag.REPORT:
                has_others = not (self.routes.is_tree or self.forwarder.has_same_audience(peer))
                is_deferred = self._requests.defers(peer, head.ticket, has_others=has_others)
                self._report(peer, 0 if is_deferred else head.ticket)
            self.compare(partner, body.digest, digest)
            # A digest does not include deletions. If the partner has popped the same key as we have, the digests are
            # equal, and only its writes show the conflict.
            if body.digest and partner.known_pops != self.replica.own_updates.pops:
                partner.has_more()
        elif isinstance(body, Have):
            self._on_have(peer, partner, body, now)
            if body.flags & Flag.REPORT:
                self._on_report(peer, partner, head.ticket)
        elif isinstance(body, Changes):
            is_complete = self._merge(peer, body, rest, now)
            partner.expected_digest ^= digest ^ self.replica.digest
            self._on_changes(peer, partner, body, is_complete)
        else:
            self.replica.conflicts.read(bytes(rest[0]) if rest else b"")
            self._on_listing(peer, partner, body)
        self.ask_next(now)
        self._advance_requests()
        if isinstance(body, Changes) and not body.flags & Flag.ANSWER:
            self.forwarder.on_received(peer, now)
        elif self.replica.digest != digest:
            self.forwarder.on_fetched(peer, now)
            # A LISTING shows which items the peer has deleted. If we have just dropped such items, other members may
            # still have them, so send those members our new digest to start a comparison.
            for other in self.partners if isinstance(body, Listing) else ():
                if other != peer:
                    self.greet(other, now)

    def _merge(self, peer: PeerId, changes: Changes, rest: Frames, now: float) -> bool:
        """Like ``Replica.merge``, but also queue the new writes for forwarding to our tree neighbours."""
        contexts_frame, report, vector_frame = (*map(bytes, rest[:3]), b"", b"", b"")[:3]
        reported = self.replica.conflicts.read(report)
        contexts = decode_contexts(contexts_frame, changes)
        peer_vector = None if contexts is None else sender_vector(changes, vector_frame)
        branches = self.branches_beside(peer)
        updates = unseen_changes(changes, self.replica.version_vector) if branches else changes
        if not self.replica.merge(changes, contexts, peer_vector):
            return False
        if branches and updates.writers:
            self._queue_for_forwarding(peer, branches, PendingUpdates(updates, reported, self.replica.superseded), now)
        if self.replica.may_differ_after(changes):
            self._compare_at = now + _RECOMPARE_DELAY
        return True

    def _queue_for_forwarding(
        self, source: PeerId, branches: Sequence[PeerId], updates: PendingUpdates, now: float
    ) -> None:
        """Queue received writes for forwarding to our tree neighbours.

        A large reply to our own sync request is not forwarded, because the neighbours may have its writes already. They
        get our digest instead, and can ask for what they lack.
        """
        if Flag.ANSWER in updates.changes.flags and is_large(updates.changes):
            for branch in branches:
                self.greet(branch, now)
            return
        for branch in branches:
            self._to_forward.setdefault(branch, []).append(updates)
        self.routes.schedule_forwarding(now, source)

    def _on_report(self, peer: PeerId, partner: StatePartner, ticket: int) -> None:
        if ticket == self._ticket:
            partner.ticket = self._ticket
        self._requests.on_answer(peer, ticket)

    def _on_have(self, peer: PeerId, partner: StatePartner, have: Have, now: float) -> None:
        replica = self.replica
        partner.confirmed = have.version_vector.get(replica.writer_id, 0)
        if have.flags & Flag.RECEIPT:
            return
        partner.has_stored = all(
            have.version_vector.get(writer_id, 0) >= upto for writer_id, upto in self.stored.items()
        )
        is_ahead = replica.lacks(have.version_vector)
        if is_ahead:
            partner.has_more()
        if not have.flags & Flag.REPORT:
            self.before_answer(peer, partner)
            flags = Flag.ANSWER if is_ahead else Flag.ANSWER | Flag.EVEN
            self._send_encoded(peer, Changes, reply_frames(replica, have.version_vector, flags))
            partner.is_served = True
            # The peer's sync request told us which writes it had before our reply. We are waiting for it to confirm our
            # writes, so send it our digest, which makes it report again.
            if self.wants_reports and not self.routes.is_tree:
                self.greet(peer, now)

    def _on_changes(self, peer: PeerId, partner: StatePartner, changes: Changes, is_complete: bool) -> None:
        partner.was_in_sync |= is_complete
        if not is_complete:
            partner.has_more()
            # We have rejected these writes because earlier ones are missing. Note that, so that we request them from
            # the peer promptly. In a spanning tree there is no hurry, because a neighbour will also forward them to us.
            partner.was_refused = not self.routes.is_tree
        elif changes.flags & Flag.RECEIPT and changes.writers:
            sender = changes.writers[0]  # a node lists itself first in a message with its own writes
            self._send(peer, Have({sender.writer_id: sender.upto}, Flag.RECEIPT))
        if not changes.flags & Flag.ANSWER:
            return
        self.answered(peer, is_complete)
        if self._requests.open.keys() - partner.covered_tickets and is_large(changes):
            # Small messages overtake large ones. While this large reply was in flight, another member's ``sync``
            # request may have reached us, and it may cover writes that are newer than the reply. So ask this peer for
            # its writes again.
            partner.has_more()
        is_explained = self.routes.is_tree and changes.digest == partner.expected_digest
        if is_complete and changes.flags & Flag.EVEN and changes.digest != self.replica.digest and not is_explained:
            self._send_listing(peer, Flag(0))

    def _on_listing(self, peer: PeerId, partner: StatePartner, listing: Listing) -> None:
        replica = self.replica
        # The listing has a hash of each item of the peer, and we drop our items that are not in it. If the peer has
        # overwritten a key since we last synced, we would mistake that key for deleted. So fetch the peer's newer
        # writes first.
        if replica.lacks(listing.version_vector):
            partner.has_more()
            return
        if self.routes.is_tree and reduce(xor, listing.digests, 0) == replica.digest:
            # The replicas are equal by now: they differed only because of writes that were in flight.
            return
        replica.drop_deleted(listing.version_vector, listing.digests)
        if not listing.flags & Flag.ANSWER:
            self._send_listing(peer, Flag.ANSWER)

    def ask(self, peer: PeerId) -> None:
        """Ask a member for the writes that this node lacks."""
        if peer in self.partners:
            self.partners[peer].expected_digest = self.replica.digest
            self.partners[peer].known_pops = self.replica.own_updates.pops
            self.partners[peer].covered_tickets = tuple(self._requests.open)
        self._send(peer, Have(self.replica.version_vector))

    # -- sending -----------------------------------------------------------------------------------------------------

    def _send(self, peer: PeerId, body: Body, ticket: int = 0) -> None:
        self._send_encoded(peer, type(body), (encode_body(body),), ticket)

    def _send_listing(self, peer: PeerId, flags: Flag) -> None:
        replica = self.replica
        report = replica.conflicts.report(replica.conflicts)
        listing = encode_body(Listing(replica.version_vector, replica.digests(), flags))
        self._send_encoded(peer, Listing, (listing, report) if report else (listing,))

    def _send_encoded(self, peer: PeerId, kind: type[Body], frames: Frames, ticket: int = 0) -> None:
        # This message may depend on writes that are still queued for the peer, so forward those first.
        if self._to_forward:
            self.forward_to(peer)
        head = Head(self.group, self._time(), ticket, self.forwarder.frame_for(peer))
        self._send_frames(peer, encode_head(kind, head), *frames)
