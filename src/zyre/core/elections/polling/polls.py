"""Polls: a request reaches all members of a large group, and their replies return, although each member has only a few
connections. This is the echo algorithm (broadcast and convergecast). Unlike the textbook version, it reuses its
spanning tree for later polls, and sends partial results instead of waiting for a neighbour that may be dead.

The member that starts a poll is its *origin*. Each member forwards the poll to its neighbours, merges their replies
with its own, and sends the result to its parent, the neighbour from which the poll came. A link that delivers a
duplicate is pruned. Later polls therefore follow a spanning tree, and cost two messages for each member. If a poll
reaches too few members, the next one is flooded over all links, which builds a new tree.

If several origins compete, members forward only the polls of the best one, the *favourite*. So a thousand simultaneous
polls cost as much as a few. The safety of locks does not depend on this module: a poll may be lost, late or duplicated.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final

from zyre.core.elections.polling.large_groups import LargeGroups, Wake
from zyre.core.part import Component
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.elections.polls import CODEC, DUPLICATE, FLOOD, HOLDS, LAST, Answer, Outcome, Poll, decode
from zyre.wire.zre import HEADER_SIZE

__all__ = ["UUID_BYTES", "Polls", "Round", "Tally", "Topic"]

UUID_BYTES: Final = 16
#: A neighbour may be dead and never reply. So a member waits only this many seconds before it sends the replies that it
#: has to its parent: normally, and when the computer is overloaded.
_REPLY_TIMEOUT, _OVERLOADED_REPLY_TIMEOUT = 0.04, 0.4
#: Number of recent polls that are remembered for each topic, to recognise late duplicates, and to forward a release
#: along the same links as its polls.
_MAX_ROUNDS: Final = 64
#: Programs may use any number of lock names, so topics must be evicted. These are the maximum number of topics, and the
#: seconds after which an unused topic is deleted.
_MAX_TOPICS, _TOPIC_IDLE_TIMEOUT = 10_000, 60.0
#: If polls miss some members, but reach as many as the last flood did, another flood is unlikely to help. In that case,
#: floods are at least this many seconds apart.
_MIN_FLOOD_INTERVAL: Final = 5.0
#: When the computer is overloaded, missing replies are probably just late, and do not mean that the tree is broken. So
#: while replies are outstanding, floods are at least this many seconds apart.
_OVERLOADED_FLOOD_INTERVAL: Final = 15.0


@dataclass(slots=True, eq=False)
class Tally:
    """The merged replies of some members to a poll."""

    members: int = 0
    highest: int = 0
    rival: PeerId | None = None
    """Of the competing members that the replies name, the one that follows the origin in the cyclic order of
    identities."""
    voters: bytes = b""

    def add(self, answer: Answer) -> None:
        self.members += answer.members
        self.highest = max(self.highest, answer.highest)
        self.voters += answer.voters
        if answer.rival is not None:
            self.rival = min(self.rival or answer.rival, answer.rival, key=lambda peer: (peer <= answer.origin, peer))


@dataclass(slots=True, eq=False)
class Round:
    """This node's state for one poll."""

    poll: Poll
    parent: PeerId | None
    """The neighbour from which the poll came, and to which the replies go. None if this node started the poll."""
    began_at: float
    tally: Tally | None
    """The replies that have not yet been sent to the parent. The node that started the poll accumulates all replies
    here."""
    children: list[PeerId] = field(default_factory=list)
    awaited: list[PeerId] = field(default_factory=list)
    is_timed: bool = False
    is_won: bool = False
    is_ended: bool = False

    @property
    def reached(self) -> int:
        """The number of members that have replied, including this node. Meaningful only at the node that started the
        poll."""
        return 0 if self.tally is None else self.tally.members


@dataclass(slots=True, eq=False)
class Topic:
    """The polls about one lease, or about the leadership of one group."""

    group: str
    name: str
    used_at: float = 0.0
    rounds: dict[tuple[PeerId, int], Round] = field(default_factory=dict)
    pruned: set[PeerId] = field(default_factory=set)
    """The neighbours that are not linked to this node in the spanning tree. They get only flooded polls."""
    favourite: PeerId | None = None
    favoured_until: float = -NEVER
    is_held: bool = False
    """Whether the favourite already holds the lease."""
    own_round: Round | None = None
    own_flood: Round | None = None

    def favour(self, peer: PeerId | None, until: float, *, is_held: bool = False) -> None:
        self.favourite, self.favoured_until, self.is_held = peer, until, is_held

    def favourite_at(self, now: float) -> PeerId | None:
        return self.favourite if now < self.favoured_until else None


class Polls(Component):
    """Forwards polls and merges their replies. A subclass starts polls, and decides this node's reply."""

    __slots__ = ("_large", "_max_members", "_number", "_own", "_reach", "_topics")

    message_id: ClassVar[int]
    max_term: ClassVar[int]
    """Messages with this term or a higher one are malformed, because no later term could exceed it."""

    def __init__(self, large: LargeGroups, reach: Reach) -> None:
        super().__init__(large.shared)
        profile = large.shared.profile
        self._large, self._reach, self._own = large, reach, profile.identity
        # Number the polls from the node's incarnation, which differs after each restart. So a restarted node does not
        # reuse the numbers of its earlier polls.
        self._number = profile.incarnation
        self._max_members = profile.config.limits.members
        self._topics: dict[tuple[str, str], Topic] = {}

    # -- for subclasses ------------------------------------------------------------------------------------------

    def _judge(self, topic: Topic, poll: Poll, now: float) -> Tally:
        """Return this node's reply to a poll. If the reply's ``members`` is 0, the poll is not forwarded."""
        raise NotImplementedError

    def _on_tally(self, topic: Topic, own: Round, tally: Tally, now: float) -> None:
        """Called when further replies have arrived for a poll that this node started."""
        raise NotImplementedError

    def _on_outcome(self, topic: Topic, outcome: Outcome, now: float) -> None:
        raise NotImplementedError

    def _topic(self, group: str, name: str, now: float) -> Topic:
        topics = self._topics
        topic = topics.pop((group, name), None) or Topic(group, name)
        while topics and (
            now > next(iter(topics.values())).used_at + _TOPIC_IDLE_TIMEOUT or len(topics) >= _MAX_TOPICS
        ):
            del topics[next(iter(topics))]
        topic.used_at, topics[group, name] = now, topic
        return topic

    def _begin(self, topic: Topic, flags: int, term: int, milliseconds: int, tally: Tally, now: float) -> Round:
        """Start a poll. ``tally`` is this node's own reply to it."""
        self._number += 1
        flags |= FLOOD * self._is_tree_broken(topic, now)
        poll = Poll(topic.group, topic.name, self._own, self._number, flags, term, milliseconds)
        own = topic.own_round = Round(poll, None, now, tally)
        if flags & FLOOD:
            topic.own_flood = own
        self._forward(topic, own, CODEC.encode(poll), now)
        return own

    def _is_tree_broken(self, topic: Topic, now: float) -> bool:
        last, flood = topic.own_round, topic.own_flood
        if last is None or last.reached > len(self._large.electorate(topic.group).able):
            return False
        if last.awaited and flood is not None and self._large.is_overloaded():
            return now >= flood.began_at + _OVERLOADED_FLOOD_INTERVAL
        return flood is None or last.reached < flood.reached or now >= flood.began_at + _MIN_FLOOD_INTERVAL

    def _end(self, topic: Topic, flags: int, term: int, successor: PeerId | None) -> None:
        """End all polls of this node about a topic."""
        topic.own_round = topic.own_flood = None
        outcome = Outcome(topic.group, topic.name, self._own, self._number, flags, term, 0, successor)
        self._spread(topic, outcome, None)

    # -- messages ------------------------------------------------------------------------------------------------

    def receive(self, record: PeerRecord, frame: bytes, now: float) -> None:
        """Handle the message of a neighbour. Raises DecodeError."""
        message = decode(fields := bytes(frame[HEADER_SIZE:]))
        if (message.highest if isinstance(message, Answer) else message.term) >= self.max_term:
            raise DecodeError("the term of a poll is too high")
        if message.group not in self._groups.own or message.group not in record.groups:
            return
        if not self._directory.trust.admits(record):  # polls pass only between the members of a large cluster
            return
        topic = self._topic(message.group, message.name, now)
        if isinstance(message, Poll):
            self._on_poll(topic, record.peer, message, fields, now)
        elif isinstance(message, Answer):
            self._on_answer(topic, record.peer, message, now)
        elif message.origin != self._own and self._spread(topic, message, record.peer):
            self._on_outcome(topic, message, now)

    def _on_poll(self, topic: Topic, sender: PeerId, poll: Poll, fields: bytes, now: float) -> None:
        known = topic.rounds.get((poll.origin, poll.number))
        if known is not None and sender in known.awaited:
            # This node and the sender forwarded the same poll to each other at the same time. Each treats the other's
            # copy as a DUPLICATE reply, so neither has to send one.
            self._on_answer(topic, sender, Answer(*poll[:4], LAST | DUPLICATE, 0, 0, None, b""), now)
        elif known is not None or poll.origin == self._own:
            self._answer(sender, poll, LAST | DUPLICATE, Tally(), now)
        elif not (tally := self._judge(topic, poll, now)).members:
            self._answer(sender, poll, LAST, tally, now)
        else:
            topic.pruned.discard(sender)
            self._forward(topic, new := Round(poll, sender, now, tally), fields, now)
            self._answer_soon(new, now)

    def _forward(self, topic: Topic, new: Round, fields: bytes, now: float) -> None:
        topic.rounds[new.poll.origin, new.poll.number] = new
        if len(topic.rounds) > _MAX_ROUNDS:
            del topic.rounds[next(iter(topic.rounds))]
        neighbours = self._large.electorate(topic.group).neighbours
        topic.pruned.intersection_update(() if new.poll.flags & FLOOD else neighbours)
        others = (peer for peer in neighbours if peer != new.parent and peer not in topic.pruned)
        new.children = self._send(others, fields, now)
        new.awaited = list(new.children)

    def _on_answer(self, topic: Topic, sender: PeerId, answer: Answer, now: float) -> None:
        known = topic.rounds.get((answer.origin, answer.number))
        if known is None or sender not in known.awaited:
            return
        voters, rest = divmod(len(answer.voters), UUID_BYTES)
        if rest or not voters <= answer.members <= self._max_members - known.reached:
            raise DecodeError("the answer to a poll has an impossible number of members")
        if answer.flags & (LAST | DUPLICATE):
            known.awaited.remove(sender)
        if answer.flags & DUPLICATE:
            known.children.remove(sender)
            if known is next(reversed(topic.rounds.values())):
                # Prune the link only for the newest poll. A late reply to an older poll could otherwise cut a link that
                # the tree of a newer poll uses.
                topic.pruned.add(sender)
        elif not known.is_ended:
            known.tally = known.tally or Tally()
            known.tally.add(answer)
        if known.parent is not None:
            self._answer_soon(known, now)
        elif known.tally is not None and not known.is_ended:
            self._on_tally(topic, known, known.tally, now)

    def _answer_soon(self, known: Round, now: float) -> None:
        if not known.awaited:
            self._flush(known, now)
        elif known.tally is not None and not known.is_timed:
            known.is_timed = True
            self._timers.add(
                now + (_OVERLOADED_REPLY_TIMEOUT if self._large.is_overloaded() else _REPLY_TIMEOUT), Wake(self, known)
            )

    def on_wake(self, subject: Any, now: float) -> None:
        subject.is_timed = False
        if subject.tally is not None:
            self._flush(subject, now)

    def _flush(self, known: Round, now: float) -> None:
        tally, known.tally = known.tally or Tally(), None
        if known.parent is not None and not known.is_ended:
            self._answer(known.parent, known.poll, 0 if known.awaited else LAST, tally, now)

    def _answer(self, peer: PeerId, poll: Poll, flags: int, tally: Tally, now: float) -> None:
        answer = Answer(*poll[:4], flags, tally.members, tally.highest, tally.rival, tally.voters)
        self._send((peer,), CODEC.encode(answer), now)

    def _spread(self, topic: Topic, outcome: Outcome, sender: PeerId | None) -> bool:
        """Forward an outcome (a win or a release) along the links that its polls have taken. Returns False if the
        outcome is a duplicate, or if this node knows none of its polls."""
        if outcome.flags & HOLDS:
            known = topic.rounds.get((outcome.origin, outcome.number))
            if known is None or known.is_won or known.is_ended:
                return False
            known.is_won, peers = True, known.children
        else:
            keys = (key for key in topic.rounds if key[0] == outcome.origin and key[1] <= outcome.number)
            if not (ending := [topic.rounds[key] for key in keys if not topic.rounds[key].is_ended]):
                return False
            neighbours = self._large.electorate(topic.group).neighbours if outcome.flags & FLOOD else ()
            peers = [peer for peer in neighbours if peer != sender]
            for known in ending:
                known.is_ended, known.tally = True, None
                # Send the release to all children, even to the one that it came from. That child may have forwarded the
                # release before it received this poll and voted in it. It would then keep that vote for a whole lease.
                peers += known.children
        if peers:
            self._send(dict.fromkeys(peers), CODEC.encode(outcome), topic.used_at)
        return True

    def _send(self, peers: Iterable[PeerId], fields: bytes, now: float) -> list[PeerId]:
        """Send a message to those of ``peers`` that are reachable and support polls, and return them."""
        reached = []
        for peer in peers:
            record = self._reach.receiver(peer)
            if record is not None and "roster" in record.extensions:
                # Check the option, because the peer may have restarted without it.
                if record.overlay is not None:
                    record.overlay.used_at = max(record.overlay.used_at, now)
                self._delivery.send(record, self.message_id, fields)
                reached.append(peer)
        return reached
