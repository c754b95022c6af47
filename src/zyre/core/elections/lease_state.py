"""The rules for leases, in the node that wants a lease (the claimant) and in the nodes that vote on it (the voters).
Votes are cast in numbered terms, as in a Raft election. Unlike in Raft, a vote expires and nothing is written to disk,
which resembles PaxosLease (Trencséni, Gazsó and Reinhardt, arXiv:1209.4187).

A lease is the exclusive right to a distributed lock or to the leadership of a group, for a limited time. A voter grants
a lease to one claimant at a time, for a number of seconds by its own clock, and only in a higher term than its last
vote. A claimant with a quorum (the votes of a majority) holds the lease. Clocks run at different speeds, so the holder
uses only nine tenths of the granted time, counted from its request.

Two majorities always share a voter. So a lease never has two holders at once (no split brain), and each new holder has
a higher term.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["LEADER", "Claim", "VoterState", "count_of", "token_of"]

#: Name of the lease that stands for the leadership of a group. All other names are locks.
LEADER: Final = ""
#: Fraction of the granted time for which the holder uses a lease. The rest is a safety margin for clock drift: a voter
#: with a faster clock considers the lease expired earlier.
_USABLE_FRACTION: Final = 0.9
#: Number of bits of the holder's identity in a fencing token. They make the tokens of two holders differ even if their
#: terms are equal.
_IDENTITY_BITS: Final = 19
#: Messages with this term or a higher one are ignored, because a fencing token (the term and 19 bits of an identity)
#: must fit into 63 bits.
MAX_TERM: Final = 1 << 44


def token_of(term: int, holder: PeerId) -> int:
    """The fencing token of a lease, which lets a storage service reject requests of an earlier holder. Tokens increase
    with the term, fit into 63 bits, and differ between claimants."""
    return term << _IDENTITY_BITS | int(holder[:8], 16) >> (32 - _IDENTITY_BITS)


def count_of(token: int) -> int:
    """The term (a number that increases with each new holder of a lease) that a fencing token contains."""
    return token >> _IDENTITY_BITS


@dataclass(slots=True, eq=False)
class VoterState:
    """A voter's record of one lease, a lock with a time limit: the node that it voted for, and when that vote
    expires."""

    highest: int = 0
    """The term (a number that increases with each new holder of the lease) in which this node last voted."""
    seen: int = 0
    """The highest term in any received message. This node need not have voted in that term."""
    holder: PeerId | None = None
    until: float = 0.0
    backed: int = 0
    """If ``back`` cast the current vote although its term was not above ``highest``, this is the term of that vote.
    Otherwise 0."""

    def vote(self, claimant: PeerId, term: int, seconds: float, now: float, may_vote: bool) -> bool:
        """Vote for a claimant, which grants it the lease for ``seconds``. Returns False if the vote is refused."""
        again = self.holder == claimant and term == self.highest and not self.backed
        held = self.holder not in (None, claimant) and now < self.until
        if not again and (term <= self.highest or held or not may_vote):
            return False
        self.highest, self.holder, self.until, self.backed = term, claimant, now + seconds, 0
        return True

    def back(self, holder: PeerId, term: int, seconds: float, now: float, may_vote: bool) -> bool:
        """Vote for the renewal of a lease, even if this voter has since voted in a higher term. Returns False if the
        vote is refused.

        Normally a voter never goes back to a lower term. But then a rival's failed claim in a higher term would keep
        its voters from ever supporting the current holder again. The exception is safe because it only renews a lease:
        each new holder still needs a higher term.
        """
        if self.vote(holder, term, seconds, now, may_vote):
            return True
        is_bound = now < self.until and (self.holder != holder or term < (self.backed or self.highest))
        if is_bound or not may_vote:
            return False
        self.holder, self.until, self.backed = holder, now + seconds, term
        return True

    def backs(self, holder: PeerId, term: int) -> bool:
        """Whether this voter currently supports the renewal of ``holder``'s lease in ``term`` as an exception: it had
        already voted in that term or a higher one, so that ``vote`` refused and ``back`` accepted."""
        return self.holder == holder and self.backed == term > 0

    def release(self, holder: PeerId, term: int) -> bool:
        """Withdraw the vote for ``holder``, which has released the lease. Returns False if there is no such vote."""
        if self.holder != holder or term < (self.backed or self.highest):
            return False
        self.holder, self.until = None, 0.0
        return True


@dataclass(slots=True, eq=False)
class Claim:
    """A lease (a lock with a time limit) that this node wants or holds, and the votes for its current request."""

    group: str
    name: str
    seconds: float
    size: int
    """Largest number of members that the group can have, as stated by the application; 0 if not stated."""
    term: int = 0
    attempt: int = 0
    asked_at: float = 0.0
    granted: set[PeerId] = field(default_factory=set)
    held_until: float = -NEVER
    held: bool = False
    is_backing_off: bool = False
    """Whether the last request failed. Until the next request, this node may vote for other claimants."""
    hurried: int = -1
    """The attempt after which a release has brought the next request forward."""
    over: bool = False

    def ask(self, term: int, now: float) -> None:
        """Begin a new request for votes."""
        self.term = term
        self.attempt += 1
        self.is_backing_off = False
        self.asked_at = now
        self.granted = set()

    def give_up(self) -> None:
        """End the current request. Votes that arrive late carry the old attempt number and are ignored."""
        self.attempt += 1
        self.is_backing_off = True
        self.granted = set()

    def needed(self, present: int) -> int:
        """Number of votes that are a majority, if ``present`` members of the group are connected."""
        return max(self.size, present) // 2 + 1

    def extend(self, asked_at: float, now: float) -> bool:
        """Start or renew the lease, because the request that was sent at ``asked_at`` has won a majority. Returns False
        if the majority came too late: the lease has already expired, or a later request has already extended it."""
        end = asked_at + self.seconds * _USABLE_FRACTION
        if not now < end or (self.held and not now < self.held_until < end):
            return False
        self.held_until = end
        return True

    def count(self, voter: PeerId, present: int) -> bool:
        """Record a vote. If it completes a majority, start or renew the lease and return True. Later votes change
        nothing."""
        self.granted.add(voter)
        end = self.asked_at + self.seconds * _USABLE_FRACTION
        if len(self.granted) < self.needed(present) or self.held_until == end:
            return False
        self.held_until = end
        return True
