"""Leader election in one group, compatible with libzyre, as a state machine without I/O. The algorithm is the echo
algorithm with extinction. No RFC specifies its messages ELECT and LEADER, so the source is libzyre's
``zyre_election.c``.

The candidate with the lowest id wins. Each candidate sends ELECT with its id to all members; the ELECT messages for one
candidate are called its *wave*. A member forwards only the wave of the best candidate to all other members, so the
other waves die out. When a member has received ELECT for that candidate from every member, it echoes ELECT to its
parent, the member that sent it first. The candidate that gets its own ELECT back from all members sends LEADER to them.

Ids are compared as text, as libzyre does, and are forwarded exactly as they were received. The package ``zre`` on PyPI
writes its id in lower case, and would not recognise that id in upper case.

libzyre only counts the returned messages. Its count is wrong after a member joins or leaves during an election. This
implementation remembers which members have answered, and has additional rules so that no election hangs:

- A candidate that joins a group starts a wave, and answers the wave of a higher id with its own.
- If a member leaves, its answer is no longer needed. If a candidate leaves, its wave ends.
- If a candidate itself sends ELECT a second time, its wave starts again.
- A member accepts a leader as soon as the leader itself sends LEADER, not only when all members have forwarded it.
- After a timeout, a candidate without all answers becomes leader unless it has seen a lower id. Some members never
  answer: zeromq-pyre nodes, and libzyre nodes with a wrong count.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Final, NamedTuple, TypeAlias

from zyre.identity import PeerId
from zyre.wire import zre

__all__ = ["Ballot", "Election"]

#: Length in seconds of the window in which election messages from other ZRE implementations are counted for the rate
#: limit.
_VOTE_PERIOD: Final = 10.0
#: An election with another ZRE implementation can restart endlessly, so its messages are rate limited. This is the
#: limit for one ``_VOTE_PERIOD`` and each member of the group. A normal election takes two or three messages per
#: member.
_MAX_VOTES_PER_MEMBER: Final = 100
#: Each member that joins starts an election, so larger groups need a higher rate limit. ``_MAX_VOTES_PER_MEMBER`` is
#: raised by this number for each member of the group.
_EXTRA_VOTES_PER_ARRIVAL: Final = 10
#: Slow members may still propose a candidate that has left the group. To recognise such proposals, a node remembers the
#: member that left last, and up to this many before it.
_MAX_DEPARTED_MEMBERS: Final = 31

Votes: TypeAlias = tuple[tuple[int, PeerId, tuple[PeerId, ...]], ...]


class Ballot(NamedTuple):
    """The result of an election step: messages to send, as ``(message id, candidate, receivers)``, and the new leader
    if one was elected."""

    messages: Votes = ()
    elected: PeerId | None = None


_NOTHING = Ballot()


@dataclass(slots=True)
class Wave:
    """The state of the election for the best candidate so far. ``echoed`` has the members that have sent ELECT for this
    candidate. ``parent`` is the member that sent it first."""

    candidate: PeerId
    parent: PeerId
    echoed: set[PeerId] = field(default_factory=set)
    returned: bool = False
    """Whether this node has agreed to the candidate, by sending ELECT back to ``parent``. A node agrees when all other
    members have proposed the candidate."""
    is_leader_forwarded: bool = False
    """Whether this node has forwarded LEADER, the result of the election, to all members."""
    overdue: bool = False
    """Whether an election timeout has already passed without a result for this candidate."""
    suppressed: set[PeerId] = field(default_factory=set)
    """Other candidates that have asked for votes, but have a higher id than this candidate, and therefore lose against
    it."""


@dataclass(slots=True)
class Election:
    """The election of one group as seen by the node ``own``. The parameter ``members`` never includes this node."""

    own: PeerId
    candidate: bool = False
    leader: PeerId | None = None
    wave: Wave | None = None
    due: float | None = None
    """Time of the election timeout; None while no election is running."""
    has_timer: bool = False
    """Whether a timer for the election timeout is running. It may have been started for an earlier election."""
    is_rerun_scheduled: bool = False
    """Whether a timer is running to repeat the election after a change of members."""
    rivals: set[PeerId] = field(default_factory=set)
    """Peers that are known to be candidates."""
    voters: set[PeerId] = field(default_factory=set)
    """Peers with another ZRE implementation that have sent an election message, and so are known to support
    elections."""
    undecided: set[PeerId] = field(default_factory=set)
    """Members with other implementations that may still send their first election message. This node does not agree to
    a candidate until they have sent it, or until the timeout for it."""
    abstainers: set[PeerId] = field(default_factory=set)
    """Members with other implementations that have sent no election message in time, so they probably do not support
    elections."""
    departed: list[PeerId] = field(default_factory=list)
    """The members that left the group most recently, so that late proposals to elect them can be ignored."""
    spelling: dict[PeerId, str] = field(default_factory=dict)
    """The ids of candidates exactly as they were received, for those ids that were not in upper case."""
    foreign_votes: int = 0
    """Number of election messages from other implementations in the current period, which ends at ``period_end``."""
    period_end: float = 0.0

    def accepts_foreign_vote(self, members: int, now: float) -> bool:
        """Count an election message from a peer with another ZRE implementation. Returns False if the rate limit for
        these messages is exceeded, which happens only if an election restarts endlessly."""
        if now >= self.period_end:
            self.period_end, self.foreign_votes = now + _VOTE_PERIOD, 0
        self.foreign_votes += 1
        return self.foreign_votes <= members * (_MAX_VOTES_PER_MEMBER + _EXTRA_VOTES_PER_ARRIVAL * members)

    def note_spelling(self, candidate: PeerId, text: str) -> None:
        """Remember whether a candidate's id was received in upper or lower case, because it must be forwarded
        unchanged."""
        if self.spelling:
            current = self.wave.candidate if self.wave is not None else None
            self.spelling = {peer: known for peer, known in self.spelling.items() if peer == current}
        if text != candidate != self.own:
            self.spelling.setdefault(candidate, text)

    def spelled(self, candidate: PeerId) -> str:
        """A candidate's id as it was received, in upper or lower case."""
        return self.spelling.get(candidate, candidate)

    def _beats(self, candidate: PeerId, other: PeerId) -> bool:
        return candidate != other and self.spelled(candidate) < self.spelled(other)

    @property
    def is_running(self) -> bool:
        """Whether this node is a candidate and waits for the members' agreement."""
        return self.wave is not None and self.wave.candidate == self.own

    def start(self, members: Collection[PeerId]) -> Ballot:
        """If this node is a candidate, ask all members to elect it. In an empty group, wait for a member to join."""
        if not self.candidate or not members:
            return _NOTHING
        self.wave = Wave(self.own, parent=self.own)
        return Ballot(((zre.ELECT, self.own, tuple(members)),))

    def is_outdated(self, candidate: PeerId, everyone: Collection[PeerId]) -> bool:
        """Whether a proposed candidate has left the group. Slow members may still propose it. The caller must ignore
        these proposals, because the absent candidate would beat all remaining ones."""
        return candidate in self.departed and candidate not in everyone

    # -- received election messages ------------------------------------------------------------------------------

    def on_first_vote(self, sender: PeerId, candidate: PeerId) -> Ballot:
        """Handle the first election message of a member with another ZRE implementation. Called before ``on_elect``.

        This node has sent the member no election messages so far, so the member has missed the current wave. Send it
        ELECT for the best candidate now, unless the member has proposed a better one.
        """
        self.voters.add(sender)
        self.undecided.discard(sender)
        self.abstainers.discard(sender)
        wave = self.wave
        if wave is None or self._beats(candidate, wave.candidate):
            return _NOTHING
        return Ballot(((zre.ELECT, wave.candidate, (sender,)),))

    def on_elect(self, sender: PeerId, candidate: PeerId, members: Collection[PeerId]) -> Ballot:
        """Handle ELECT, the proposal of a candidate. If the candidate is the best so far, propose it to the other
        members. If the candidate is already known, count the sender's agreement."""
        wave = self.wave
        if candidate == self.own and not self.is_running:
            # This is a late echo of this node's own wave, which has already ended.
            return _NOTHING
        if sender == candidate:
            self.rivals.add(sender)
        if wave is None and self.candidate and self._beats(self.own, candidate):
            return self.start(members)
        if wave is not None and self._beats(wave.candidate, candidate):
            if sender == candidate:
                wave.suppressed.add(candidate)
            return _NOTHING
        messages: Votes = ()
        again = wave is not None and sender == candidate and sender in wave.echoed
        if wave is None or candidate != wave.candidate or again:
            wave = self.wave = Wave(candidate, parent=sender)
            others = tuple(member for member in members if member != sender)
            messages = ((zre.ELECT, candidate, others),) if others else ()
        wave.echoed.add(sender)
        return self._complete(wave, members, messages)

    def _complete(self, wave: Wave, members: Collection[PeerId], messages: Votes = ()) -> Ballot:
        """Check whether all members have agreed to the current candidate. If so, and this node is that candidate, it
        becomes leader. If the candidate is another node, this node sends its own agreement to the member that first
        proposed the candidate."""
        if not wave.echoed.issuperset(members):
            return Ballot(messages)
        if wave.candidate == self.own:
            return self.lead(members)
        if not wave.returned and not self.undecided:
            wave.returned = True
            messages += ((zre.ELECT, wave.candidate, (wave.parent,)),)
        return Ballot(messages)

    def on_leader(self, sender: PeerId, leader: PeerId, members: Collection[PeerId]) -> Ballot:
        """Handle LEADER, the result of an election. Forward the message once, and accept the leader if the message
        comes from the leader itself.

        Ignore a leader with a higher id than the current candidate: libzyre may name the wrong node. If this node leads
        and a candidate with a higher id announces itself, start a new election. Otherwise two candidates that announce
        themselves at the same time would each accept the other as leader.
        """
        wave = self.wave
        if leader == self.own or (wave is not None and self._beats(wave.candidate, leader)):
            return _NOTHING
        if self.candidate and self.leader == self.own and leader == sender and self._beats(self.own, leader):
            return self.start(members)
        messages: Votes = ()
        if wave is not None and not wave.is_leader_forwarded:
            wave.is_leader_forwarded = True
            messages = ((zre.LEADER, leader, tuple(members)),)
        return self._elect(leader, messages) if sender == leader else Ballot(messages)

    # -- members that join or leave the group --------------------------------------------------------------------

    def on_arrival(self, peer: PeerId | None, members: Collection[PeerId]) -> Ballot:
        """Handle a new member of the group: ``peer``, or this node itself if ``peer`` is None.

        If this node is a candidate and knows of no better one, it repeats the election with all members. Otherwise it
        proposes the current candidate to the new member, which may already be waiting for this node's agreement.
        """
        wave = self.wave
        if self.candidate and (wave is None or not self._beats(wave.candidate, self.own)):
            return self.start(members)
        if wave is None or peer is None:
            return _NOTHING
        return Ballot(((zre.ELECT, wave.candidate, (peer,)),))

    def on_departure(self, peer: PeerId, members: Collection[PeerId]) -> Ballot:
        """Handle a peer that has left the group. Repeat the election if the peer was the leader or the best candidate;
        otherwise stop waiting for its answer."""
        self.departed = [*self.departed[-_MAX_DEPARTED_MEMBERS:], peer]
        self.rivals.discard(peer)
        self.voters.discard(peer)
        self.undecided.discard(peer)
        self.abstainers.discard(peer)
        led = peer == self.leader
        if led:
            self.leader = None
        wave = self.wave
        suppressed: Collection[PeerId] = ()
        if wave is not None and wave.candidate == peer:
            suppressed = wave.suppressed.intersection(members)
            wave = self.wave = None
            led = True
        if not members:
            return self.lead(members)
        if suppressed and (not self.candidate or self._beats(min(suppressed), self.own)):
            # The peer that left was the best candidate. Another candidate noticed that before this node did, and
            # proposed itself. This node ignored that ELECT, because it still knew a better candidate. The sender is
            # still waiting for an answer, so handle its ELECT now.
            return self.on_elect(min(suppressed), min(suppressed), members)
        if wave is None:
            return self.start(members) if led else _NOTHING
        if wave.candidate == self.own:
            return self.start(members)
        if wave.parent == peer:
            wave.parent = wave.candidate
        return self._complete(wave, members)

    # -- end of an election --------------------------------------------------------------------------------------

    def on_abstention(self, members: Collection[PeerId]) -> Ballot:
        """Stop waiting for members with other implementations that have sent no election message in time."""
        self.abstainers |= self.undecided
        self.undecided.clear()
        wave = self.wave
        return _NOTHING if wave is None or wave.candidate == self.own else self._complete(wave, members)

    def on_timeout(self, members: Collection[PeerId]) -> Ballot:
        """Handle the election timeout. If this node is the best known candidate, it becomes leader without waiting for
        the missing answers. A candidate that is alone in the group becomes leader, too.

        If another node is the best candidate, this node gives up on it in two cases. Either the candidate has left the
        group, and was only proposed again by a slow member. Or it has not won by the second timeout, so it has probably
        restarted and no longer stands for election.
        """
        wave = self.wave
        if not members or self.is_running:
            return self.lead(members)
        if wave is None:
            return _NOTHING
        if wave.candidate in members and not wave.overdue:
            wave.overdue = True
            return _NOTHING
        self.wave = None
        return self.start(members)

    def lead(self, members: Collection[PeerId]) -> Ballot:
        """Become leader and send LEADER to all members. Does nothing if this node is not a candidate."""
        if not self.candidate:
            self.wave = None
            return _NOTHING
        return self._elect(self.own, ((zre.LEADER, self.own, tuple(members)),) if members else ())

    def _elect(self, leader: PeerId, messages: Votes) -> Ballot:
        self.wave = None
        if leader == self.leader:
            return Ballot(messages)
        self.leader = leader
        return Ballot(messages, elected=leader)
