"""Makes the copies of all members equal, by comparing digests of their content.

When members meet, or messages between them were lost, they exchange digests. If these differ, a node asks one member
after the other for what it lacks. Of several members with the same digest, only one is asked.
The others do not learn that their writes have arrived, so a writer that ends invites a question.
``PassingOn`` decides on all further comparisons.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from hashlib import blake2b
from typing import Final, Generic, TypeVar

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.machine import ANSWER_TIME
from zyre.services.meeting.answers import Answers
from zyre.services.meeting.transit import RECHECK, Overdue, Transit, Verdict
from zyre.services.tree.routes import Copy

__all__ = ["DigestExchange", "Partner"]

#: If a peer does not answer within this many seconds, another one is asked, unless the link is only slow.
_PATIENCE: Final = 5.0
#: Seconds until an ending writer invites a question, and the longest pause between two invitations.
_FIRST_INVITATION, _LONGEST_INVITATION = 0.1, 2.0


class Partner:
    """Another member that has the content, too."""

    def __init__(self) -> None:
        self.digest: int | None = None
        """The last digest of the partner's copy. None if it is unknown or outdated."""
        self.is_different = False
        """Whether the partner may have something that this node lacks."""
        self.has_answered = False
        """Whether this node knows if the partner has something new."""
        self.is_served = False
        """Whether the partner has what this node wrote before they met. Later writes are sent to it at once."""
        self.may_ask = False
        """Whether the partner may still ask for writes that it has refused; see ``compare_again``."""
        self.compared_upto = -NEVER
        """The time of this node's last write before that comparison."""
        self.has_old_question = False
        """Whether its next answer is for a question from before that comparison."""
        self.was_refused = False
        """Whether a write of the partner has not fitted, since this node has last asked it."""
        self.was_in_step = False
        """Whether this node has ever had the partner's writes. Then the partner trusts that later ones fit."""
        self.overdue: Overdue | None = None
        """The wait for its answer, from the timeout on."""

    def has_more(self) -> None:
        """Note that the partner has something that this node lacks."""
        self.is_different, self.digest = True, None
        self.has_answered = True


P = TypeVar("P", bound=Partner)


class DigestExchange(Copy, Generic[P]):
    """The exchange of one copy with those of other members. Implements ``GroupProtocol``. ``new_partner`` creates the
    record of a partner. ``blank`` is the digest of a copy that has nothing new for this node."""

    def __init__(
        self,
        own: PeerId,
        new_partner: Callable[[], P],
        now: float,
        blank: int = 0,
        transit: Transit | None = None,
        subject: str = "",
    ) -> None:
        super().__init__(own, subject)
        self._own = own
        self._transit = transit or Transit()
        self._blank = blank
        self.partners: dict[PeerId, P] = {}
        self.members: dict[PeerId, None] = {}
        """All peers that could have the content. Those that have answered are in ``partners``."""
        self.was_taken = False
        """Whether a partner with all writes of this node has left. Each write resets it."""
        self._declined: set[PeerId] = set()
        """Members that have said that they do not have the content open."""
        self._last_gone: PeerId | None = None
        self._new_partner = new_partner
        self._met_at = now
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
        """Send the digest of this node's copy to a peer."""

    @abstractmethod
    def send_digest(self, peer: PeerId, digest: int) -> None:
        """Send any number of 64 bits in place of that digest."""

    @abstractmethod
    def ask(self, peer: PeerId) -> None:
        """Ask a peer for everything that this node lacks."""

    # -- members -----------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(self._asked_until, self.passing_on.due_at)

    def handle_timeout(self, now: float) -> None:
        """Tell partners of received changes, and ask another one if the last one has not answered in time."""
        for peer in self.passing_on.take_due(now):
            self.greet(peer, now)
        if now >= self._asked_until and self._asked is not None:
            self._on_overdue(self._asked, now)

    def _on_overdue(self, peer: PeerId, now: float) -> None:
        if (partner := self.partners.get(peer)) is not None:
            partner.overdue = partner.overdue or Overdue(self._transit, peer, now)
            verdict = partner.overdue.judge(now)
            if verdict is Verdict.SLOW:
                self._asked_until = now + RECHECK
                return
            if verdict is Verdict.UNANSWERED:
                partner.overdue = None
            self.partners[peer] = self.partners.pop(peer)  # ask the others first
        self._forget_question()
        self.ask_next(now)

    def has_undelivered(self, now: float) -> bool:
        """Whether some writes of this node were not sent to all members yet. For ``ANSWER_TIME`` seconds, this includes
        members that have not answered, and a first member that may still appear. After that, they are assumed not to
        have the content."""
        if not self.has_written:
            return False
        if now < self._met_at + ANSWER_TIME and len(self.partners) < max(1, len(self.members)):
            return True
        return not all(partner.is_served for partner in self.partners.values())

    @property
    def answers(self) -> Answers:
        """How far the exchange has come. Any thread may ask, but ``takers`` may still have messages in the outbox."""
        partners = self.partners.copy()
        answered = {peer: partner for peer, partner in partners.items() if partner.has_answered}
        unsure = {peer for peer, partner in partners.items() if peer in self._transit.unordered or partner.may_ask}
        unserved = [peer for peer, partner in partners.items() if peer in unsure or not partner.is_served]
        answers = Answers(
            silent=[peer for peer in self.members.copy() if peer not in answered and peer not in self._declined],
            has_content=any(partner.digest != self._blank for partner in answered.values()),
            is_fetching=self._asked is not None or any(partner.is_different for partner in partners.values()),
            is_serving=bool(unserved),
            unserved=unserved,
            has_strangers=self.passing_on.has_strangers,
            takers=[peer for peer, partner in partners.items() if partner.is_served and peer not in unsure],
            was_taken=self.was_taken,
            last_gone=self._last_gone,
            takes_turns=not self.routes.is_tree,  # there, a survey shows that the writes have arrived
        )
        answers = self.routes.complete(answers)
        return answers._replace(is_spreading=True) if unsure and self.routes.is_tree else answers

    def hand_over(self, now: float) -> None:
        """Called again and again while the program waits for members to take its last writes."""
        self.routes.hand_over(now)
        if self._ending_since == NEVER:
            self._ending_since, self._invite_at = now, now + _FIRST_INVITATION
        if now >= self._invite_at and not self.routes.is_tree:
            # It is repeated, because a later greeting replaces it at a partner that is busy.
            self._invite_at = now + min(now - self._ending_since, _LONGEST_INVITATION)
            self._invite_questions()

    def _invite_questions(self) -> None:
        """Send unserved partners a digest that no copy has. Then every version asks, even if it lacks nothing."""
        unique = int.from_bytes(blake2b(self._own.octets, digest_size=8).digest())
        for peer, partner in self.partners.items():
            if not partner.is_served:
                self.send_digest(peer, unique)

    def has_partner(self, peer: PeerId) -> bool:
        return peer in self.partners and self.partners[peer].has_answered

    def branches_beside(self, source: PeerId) -> list[PeerId]:
        """The partners that must get the news from ``source``. A later partner finds them by its first digest."""
        return [peer for peer in self.routes.branches if peer != source and peer in self.partners]

    def resume(self, peer: PeerId, now: float) -> None:
        self.enter(peer, now)
        self.ask(peer)  # a partner does not answer an equal digest

    def compare_again(self, peer: PeerId, now: float) -> None:
        """A writer also asks the partner. A question of the partner would arrive before its answer."""
        super().compare_again(peer, now)
        # Only after new writes: if every answer is large, two writers would otherwise ask each other forever.
        if self.has_partner(peer) and (partner := self.partners[peer]).compared_upto < self.passing_on.wrote_at:
            partner.may_ask, partner.compared_upto = True, self.passing_on.wrote_at
            partner.has_old_question = peer == self._asked
            partner.has_more()
            self.ask_next(now)

    def before_answer(self, peer: PeerId, partner: P) -> None:
        """Ask for refused writes out of turn, because their writer may end after the answer; see ``compare_again``.
        A new member keeps the turns: otherwise every writer would send it a whole copy."""
        if partner.was_refused and partner.was_in_step and partner.is_different and peer != self._asked:
            partner.was_refused = False
            self.ask(peer)

    def enter(self, peer: PeerId, now: float) -> None:
        """Add a peer, perhaps again after a restart of its program."""
        self.leave(peer, now)
        self.members[peer] = None
        self._met_at = now
        self.greet(peer, now)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a peer."""
        self.members.pop(peer, None)
        self.end_partnership(peer, now)
        self._declined.discard(peer)

    def doubt(self, peer: PeerId) -> None:
        """Do not rely on the writes that were sent to a peer."""
        if peer in self.partners:
            self.partners[peer].is_served = False

    def end_partnership(self, peer: PeerId, now: float) -> None:
        """Exchange nothing more with a peer, because its program has closed the content. It may open it again."""
        if peer in self.members:
            self._declined.add(peer)
        if peer in self.partners:
            self.was_taken |= self.partners[peer].is_served
            self._last_gone = peer
        self._remove_partner(peer, now)
        if self._asked == peer:
            self._forget_question()
            self.ask_next(now)

    def _remove_partner(self, peer: PeerId, now: float) -> None:
        self.partners.pop(peer, None)
        self.passing_on.remove(peer, now)

    # -- messages ----------------------------------------------------------------------------------------------------

    def partner(self, peer: PeerId, now: float) -> P:
        """Return the partner that has sent a message. A new one gets the digest of this node: it may have ignored an
        earlier one, because it had not opened the content yet."""
        partner = self.partners.get(peer)
        if partner is None:
            partner = self.partners[peer] = self._new_partner()
            self._declined.discard(peer)
            self.passing_on.add(peer, now)
            partner.is_served = not self.has_written
            self.greet(peer, now)
        return partner

    def compare(self, partner: P, digest: int, own: int) -> None:
        """Process the digest of a partner. It is 0 if nothing was ever written."""
        partner.is_served |= digest == own
        partner.may_ask &= digest != own
        partner.is_different = digest not in (0, own) or partner.may_ask
        partner.was_in_step |= not partner.is_different
        partner.digest = digest
        partner.has_answered = True  # last, because other threads read ``answers``

    def answered(self, peer: PeerId, is_complete: bool = True) -> None:
        """Process that a partner has sent what this node lacked. Other partners with the same digest need not be asked
        any more."""
        asked = self.partners[peer]
        asked.may_ask &= asked.has_old_question
        asked.overdue, asked.has_old_question, asked.was_in_step = None, False, True
        if is_complete:
            for partner in self.partners.values():
                if partner is asked or (partner.digest is not None and partner.digest == asked.digest):
                    partner.is_different = partner.may_ask
        if self._asked == peer:
            self._forget_question()

    def ask_next(self, now: float) -> None:
        """Ask the next partner with a different copy for what this node lacks, unless another one is being asked."""
        if self._asked is None:
            for peer, partner in self.partners.items():
                if partner.is_different:
                    self._asked, self._asked_until = peer, now + (RECHECK if partner.overdue else _PATIENCE)
                    if partner.overdue is None:  # otherwise its connection still has the earlier question
                        partner.was_refused = False
                        self.ask(peer)
                    return

    @property
    def is_settled(self) -> bool:
        """Whether this node has everything that its partners are known to have."""
        return self._asked is None and not any(partner.is_different for partner in self.partners.values())

    def _forget_question(self) -> None:
        self._asked, self._asked_until = None, NEVER
