"""Anti-entropy: repairs the replicas of a group's members by comparing digests (hashes) of their content, and pulling
what is missing. Unlike gossip protocols such as Scuttlebutt (see ALGORITHM.md in github.com/quickwit-oss/chitchat), it
is triggered by events, and does not poll a peer periodically.

Two members exchange digests when they connect, and when messages between them were lost. ``DigestForwarder`` triggers
all other comparisons. If the digests differ, a node sends a *sync request* for what it lacks. It asks one *partner*
(replication peer) at a time, and only one of several partners that have the same digest.

A writer learns that a partner has its writes only from that partner's sync request, which may never come. So a writer
that is about to exit prompts its partners to send one; see ``hand_over``.

A change of a state or document that is lost in transit is repaired within about a second.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from hashlib import blake2b
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.in_flight import RECHECK_INTERVAL, InFlight, Overdue, Verdict
from zyre.services.tree.routes import ReplicaProtocol

__all__ = ["AntiEntropy", "Partner"]

#: Timeout in seconds for a sync request. After it, we ask another partner, unless the link turns out to be merely slow.
_SYNC_TIMEOUT: Final = 5.0
#: A writer that is about to exit invites its partners to send sync requests. These are the delay before the first
#: invitation, and the maximum interval between two, in seconds.
_FIRST_INVITATION_DELAY, _MAX_INVITATION_INTERVAL = 0.1, 2.0


class Partner:
    """What we know about a replication peer: another member that has a replica of the same data."""

    def __init__(self) -> None:
        self.digest: int | None = None
        """The last digest of the partner's replica. None if it is unknown or outdated."""
        self.is_different = False
        """Whether the partner may have something that this node lacks."""
        self.has_answered = False
        """Whether we have heard enough from the partner to know if it has writes that we lack."""
        self.is_served = False
        """Whether the partner has got the writes that this node made before the two connected. Later writes are pushed
        to it as they happen."""
        self.may_ask = False
        """Whether the partner may have rejected writes of ours that arrived out of order, and may still ask for them;
        see ``compare_again``."""
        self.compared_upto = -NEVER
        """The time of this node's latest write when ``compare_again`` last ran for this partner."""
        self.has_stale_request = False
        """Whether the partner's next reply will belong to a sync request that we sent before ``compare_again``."""
        self.was_refused = False
        """Whether we have rejected a write of the partner since our last sync request to it, because earlier writes
        were missing."""
        self.was_in_sync = False
        """Whether we have ever had all of the partner's writes. From then on, the partner assumes that we accept the
        writes that it pushes."""
        self.overdue: Overdue | None = None
        """Set once our sync request to the partner has timed out, to find out whether the reply is still in flight."""

    def has_more(self) -> None:
        """Note that the partner has something that this node lacks."""
        self.is_different, self.digest = True, None
        self.has_answered = True


class AntiEntropy[P: Partner](ReplicaProtocol):
    """Base class for the anti-entropy of one replica. Implements ``GroupProtocol``. ``new_partner`` creates the record
    for a replication peer. ``blank`` is the digest of a replica that has no content."""

    def __init__(
        self,
        own: PeerId,
        new_partner: Callable[[], P],
        now: float,
        blank: int = 0,
        in_flight: InFlight | None = None,
        subject: str = "",
    ) -> None:
        super().__init__(own, subject)
        self._own = own
        self._in_flight = in_flight or InFlight()
        self._blank = blank
        self.partners: dict[PeerId, P] = {}
        self.members: dict[PeerId, None] = {}
        """All other members of the group. Those that have sent us a message about this data are also in
        ``partners``."""
        self.was_taken = False
        """Whether a partner that had all writes of this node has left. Each new write resets this flag."""
        self._declined: set[PeerId] = set()
        """Members that have said that they do not have the content open."""
        self._last_gone: PeerId | None = None
        self._new_partner = new_partner
        self._joined_at = now
        """Time at which this node opened the content, or at which the latest member joined."""
        self._asked: PeerId | None = None
        self._asked_until = NEVER
        self._ending_since = self._invite_at = NEVER

    # -- for subclasses to define ------------------------------------------------------------------------------------

    @property
    @abstractmethod
    def has_written(self) -> bool:
        """Whether this node has written something in its present run."""

    @abstractmethod
    def greet(self, peer: PeerId, now: float) -> None:
        """Send the digest of this node's replica to a peer."""

    @abstractmethod
    def send_digest(self, peer: PeerId, digest: int) -> None:
        """Send a peer the given 64-bit number as if it were the digest of this replica."""

    @abstractmethod
    def ask(self, peer: PeerId) -> None:
        """Send a peer a sync request for everything that this node lacks."""

    # -- members -----------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(self._asked_until, self.forwarder.due_at)

    def handle_timeout(self, now: float) -> None:
        """Send our digest to the partners that are due for one, and handle a sync request that has timed out."""
        for peer in self.forwarder.take_due(now):
            self.greet(peer, now)
        if now >= self._asked_until and self._asked is not None:
            self._on_overdue(self._asked, now)

    def _on_overdue(self, peer: PeerId, now: float) -> None:
        if (partner := self.partners.get(peer)) is not None:
            partner.overdue = partner.overdue or Overdue(self._in_flight, peer, now)
            verdict = partner.overdue.judge(now)
            if verdict is Verdict.SLOW:
                self._asked_until = now + RECHECK_INTERVAL
                return
            if verdict is Verdict.UNANSWERED:
                partner.overdue = None
            # Move this partner to the end, so that the others are asked first.
            self.partners[peer] = self.partners.pop(peer)
        self._clear_sync_request()
        self.ask_next(now)

    def has_undelivered(self, now: float) -> bool:
        """Whether some member may still lack writes of this node.

        Just after the data was opened or a member has joined, the result is also True if a member has not replied yet,
        or if none has been found. After ``REPLY_TIMEOUT`` seconds, we assume that silent members do not use the data.
        """
        if not self.has_written:
            return False
        if now < self._joined_at + REPLY_TIMEOUT and len(self.partners) < max(1, len(self.members)):
            return True
        return not all(partner.is_served for partner in self.partners.values())

    @property
    def answers(self) -> SyncProgress:
        """A snapshot of the replication's progress. Any thread may read it. ``takers`` lists the members to which all
        our writes were sent. Some of these messages may still be in the outbox."""
        partners = self.partners.copy()
        answered = {peer: partner for peer, partner in partners.items() if partner.has_answered}
        unsure = {peer for peer, partner in partners.items() if peer in self._in_flight.unordered or partner.may_ask}
        unserved = [peer for peer, partner in partners.items() if peer in unsure or not partner.is_served]
        answers = SyncProgress(
            silent=[peer for peer in self.members.copy() if peer not in answered and peer not in self._declined],
            has_content=any(partner.digest != self._blank for partner in answered.values()),
            is_fetching=self._asked is not None or any(partner.is_different for partner in partners.values()),
            is_serving=bool(unserved),
            unserved=unserved,
            has_unknown_members=self.forwarder.has_unknown_members,
            takers=[peer for peer, partner in partners.items() if partner.is_served and peer not in unsure],
            was_taken=self.was_taken,
            last_gone=self._last_gone,
            # In a mesh, a closing writer waits until each member has fetched from it. In a tree it need not, because a
            # survey of the whole tree confirms that the writes have arrived.
            takes_turns=not self.routes.is_tree,
        )
        answers = self.routes.complete(answers)
        return answers._replace(is_spreading=True) if unsure and self.routes.is_tree else answers

    def hand_over(self, now: float) -> None:
        """Prompt the partners to fetch this node's last writes. This is called repeatedly while a program that is
        closing waits for them to arrive."""
        self.routes.hand_over(now)
        if self._ending_since == NEVER:
            self._ending_since, self._invite_at = now, now + _FIRST_INVITATION_DELAY
        if now >= self._invite_at and not self.routes.is_tree:
            # Keep inviting the partners to send a sync request, with backoff. One invitation is not enough: it is a
            # special digest, and a busy partner remembers only the latest digest that we have sent.
            self._invite_at = now + min(now - self._ending_since, _MAX_INVITATION_INTERVAL)
            self._invite_sync_requests()

    def _invite_sync_requests(self) -> None:
        """Send a made-up digest to the partners that may lack our writes. The digest matches no replica, so each
        partner responds with a sync request. Once we have answered that request, we know that the partner has been
        sent all our writes."""
        unique = int.from_bytes(blake2b(self._own.octets, digest_size=8).digest())
        for peer, partner in self.partners.items():
            if not partner.is_served:
                self.send_digest(peer, unique)

    def has_partner(self, peer: PeerId) -> bool:
        return peer in self.partners and self.partners[peer].has_answered

    def branches_beside(self, source: PeerId) -> list[PeerId]:
        """The tree neighbours to which updates from ``source`` must be forwarded. A neighbour that is not a partner yet
        is left out, because its first comparison of digests will find the updates."""
        return [peer for peer in self.routes.branches if peer != source and peer in self.partners]

    def resume(self, peer: PeerId, now: float) -> None:
        self.enter(peer, now)
        # The peer still regards us as its partner, so it would not reply to an equal digest. Send a sync request, which
        # it always answers.
        self.ask(peer)

    def compare_again(self, peer: PeerId, now: float) -> None:
        """Called when a large message to a partner has been sent. Later writes may have overtaken that message, and the
        partner rejects writes that arrive out of order. So send our digest again, which makes it fetch them.

        If this node has written since the last call, also send a sync request, as a barrier. If the partner needs
        rejected writes, its own request will reach us before its reply does. So once we have the reply, we know that it
        lacks nothing.
        """
        super().compare_again(peer, now)
        # Send the partner a sync request only if this node has written since this method last ran for that partner.
        # Each large reply leads to this method, so two writers would otherwise exchange requests and replies forever.
        if self.has_partner(peer) and (partner := self.partners[peer]).compared_upto < self.forwarder.wrote_at:
            partner.may_ask, partner.compared_upto = True, self.forwarder.wrote_at
            partner.has_stale_request = peer == self._asked
            partner.has_more()
            self.ask_next(now)

    def catch_up(self, peer: PeerId, mark: int, now: float) -> None:
        # The reply to an outstanding request may be older than the mark, so it must not end the catching up.
        partner = self.partners[peer]
        partner.may_ask, partner.has_stale_request = True, peer == self._asked
        partner.has_more()
        self.ask_next(now)

    def has_caught_up(self, peer: PeerId, mark: int) -> bool:
        return self.has_partner(peer) and not self.partners[peer].is_different

    def before_answer(self, peer: PeerId, partner: P) -> None:
        """Called before we reply to a partner's sync request. If we have rejected writes of that partner because they
        arrived out of order, request them now, even if a request to another partner is outstanding.

        The partner may exit as soon as it has our reply (see ``compare_again``), so a later request could come too
        late. We skip this if we have never been in sync with the partner, because every writer would then send us the
        whole content.
        """
        if partner.was_refused and partner.was_in_sync and partner.is_different and peer != self._asked:
            partner.was_refused = False
            self.ask(peer)

    def enter(self, peer: PeerId, now: float) -> None:
        """Add a peer, perhaps again after a restart of its program."""
        self.leave(peer, now)
        self.members[peer] = None
        self._joined_at = now
        self.greet(peer, now)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a peer."""
        self.members.pop(peer, None)
        self.end_partnership(peer, now)
        self._declined.discard(peer)

    def doubt(self, peer: PeerId) -> None:
        """Stop assuming that a peer has received the writes that we sent to it."""
        if peer in self.partners:
            self.partners[peer].is_served = False

    def end_partnership(self, peer: PeerId, now: float) -> None:
        """Stop replicating with a peer, because its program has closed the data. The peer may open it again later."""
        if peer in self.members:
            self._declined.add(peer)
        if peer in self.partners:
            self.was_taken |= self.partners[peer].is_served
            self._last_gone = peer
        self._remove_partner(peer, now)
        if self._asked == peer:
            self._clear_sync_request()
            self.ask_next(now)

    def _remove_partner(self, peer: PeerId, now: float) -> None:
        self.partners.pop(peer, None)
        self.forwarder.remove(peer, now)

    # -- messages ----------------------------------------------------------------------------------------------------

    def partner(self, peer: PeerId, now: float) -> P:
        """Return the record of the partner that has sent a message. If the partner is new, send it our digest: it may
        have ignored an earlier one, because it had not opened the data yet."""
        partner = self.partners.get(peer)
        if partner is None:
            partner = self.partners[peer] = self._new_partner()
            self._declined.discard(peer)
            self.forwarder.add(peer, now)
            partner.is_served = not self.has_written
            self.greet(peer, now)
        return partner

    def compare(self, partner: P, digest: int, own: int) -> None:
        """Compare a partner's digest with our own. The digest 0 stands for a replica to which nothing was ever
        written."""
        partner.is_served |= digest == own
        partner.may_ask &= digest != own
        partner.is_different = digest not in (0, own) or partner.may_ask
        partner.was_in_sync |= not partner.is_different
        partner.digest = digest
        # Set this flag last. Other threads read ``answers`` without a lock, and must not see the partner as answered
        # before ``is_different`` is up to date.
        partner.has_answered = True

    def answered(self, peer: PeerId, is_complete: bool = True) -> None:
        """Record a partner's reply to our sync request. If the reply is complete, we need not ask other partners that
        have the same digest."""
        asked = self.partners[peer]
        asked.may_ask &= asked.has_stale_request
        asked.overdue, asked.has_stale_request, asked.was_in_sync = None, False, True
        if is_complete:
            for partner in self.partners.values():
                if partner is asked or (partner.digest is not None and partner.digest == asked.digest):
                    partner.is_different = partner.may_ask
        if self._asked == peer:
            self._clear_sync_request()

    def ask_next(self, now: float) -> None:
        """Send a sync request to the next partner with a different digest, unless a request is already outstanding."""
        if self._asked is None:
            for peer, partner in self.partners.items():
                if partner.is_different:
                    self._asked, self._asked_until = (
                        peer,
                        now + (RECHECK_INTERVAL if partner.overdue else _SYNC_TIMEOUT),
                    )
                    # If the partner's reply to an earlier request is overdue but may still be in flight, keep waiting
                    # for it instead of sending a second request.
                    if partner.overdue is None:
                        partner.was_refused = False
                        self.ask(peer)
                    return

    @property
    def is_settled(self) -> bool:
        """Whether this node has everything that its partners are known to have."""
        return self._asked is None and not any(partner.is_different for partner in self.partners.values())

    def _clear_sync_request(self) -> None:
        self._asked, self._asked_until = None, NEVER
