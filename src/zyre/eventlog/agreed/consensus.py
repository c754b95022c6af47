"""Raft: members agree on one sequence of entries, while a majority of the voters is connected.

One voter is the leader. It numbers the entries (their *places*) and sends them to all members. An entry is *committed*
when a majority of the voters has it on disk; it can then not be lost or changed. A *term* is the time from one election
to the next. A new leader needs the votes of a majority, and a voter votes only for a member that has all of the voter's
entries. So every leader has all committed entries.

This differs from the paper (Ongaro and Ousterhout, 2014) in three points:

- Before an election, a member asks whether it could win. So a member with a bad connection does not replace a working
  leader.
- Members without a vote get the entries, too.
- Disks are written in another thread. A message that promises something, such as a vote, is sent only after ``written``
  has reported that the promise is on disk. A member's vote for itself also counts only then.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from typing import Annotated, Any, Final, NamedTuple, TypeAlias

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.wire.codec import Count, number, raw

__all__ = [
    "Append",
    "Ask",
    "Ballot",
    "Base",
    "Consensus",
    "Entries",
    "Entry",
    "Install",
    "Member",
    "Message",
    "Number",
    "Role",
    "Saved",
    "Stored",
    "Vote",
    "Write",
]

#: Seconds between two messages of a leader that has no new entries.
_HEARTBEAT: Final = 0.5
#: If a voter gets no message of the leader for this number of seconds, plus a random time of up to the same length, it
#: tries to become the leader. Because of the random time, two voters rarely try together.
_ELECTION: Final = 2.0
#: Longest random delay in seconds before an election that need not wait for ``_ELECTION``: the leader has disconnected,
#: a majority of the voters has just connected and has no leader, or there is only one voter.
_SOON: Final = 0.1
#: Largest number of unconfirmed entries that are sent to a member, unless more of them fit into a single message.
_WINDOW: Final = 128
#: Size limit in bytes of a message with more than one entry.
_MESSAGE: Final = 256 * 1024

#: Largest number of elections that a member can have missed. A message with a later term comes from a defective member.
#: If its term were accepted, no later one would be left after a few such messages.
_MOST_MISSED: Final = 1 << 32

#: Identifies a member: 16 random bytes, stored on its disk together with its votes. A member that has lost its disk is
#: a new member.
Member: TypeAlias = Annotated[bytes, raw(16)]
#: A term, or the place of an entry. The limit leaves room, so that sums with it still fit into eight bytes.
Number: TypeAlias = Annotated[int, number("Q", 0, (1 << 62) - 1)]


class Role(Enum):
    """The current role of a member in elections."""

    FOLLOWER = 1
    ASKING = 2
    """This member has asked the others whether it could win an election."""
    CANDIDATE = 3
    LEADER = 4


class Entry(NamedTuple):
    """One entry of the sequence that all members share. Each new leader begins with an entry without content."""

    term: int
    content: bytes
    voters: tuple[Member, ...] = ()
    """If the entry changes the voters: all voters from this entry on."""


class Base(NamedTuple):
    """Describes the last of the removed old entries. Writing a Base to the disk removes all stored entries."""

    place: Number
    term: Number
    voters: Annotated[tuple[Member, ...], Count("B")]


# -- writes: what must be on disk before a promise leaves this member --------------------------------------------------


class Ballot(NamedTuple):
    """The current term (the number of the latest election), and the member for which this member has voted in it."""

    term: int
    vote: Member


class Entries(NamedTuple):
    """Entries to write to the disk, beginning at the place ``first``. They replace all stored entries from this place
    on."""

    first: int
    entries: tuple[Entry, ...]


#: Something to write to the disk. ``AgreedReplica`` adds writes of its own with ``Consensus.write``.
Write: TypeAlias = tuple[Any, ...]


class Saved(NamedTuple):
    """What a member has stored on its disk in earlier runs."""

    ballot: Ballot
    base: Base
    entries: Sequence[Entry] = ()
    commit: int = 0


# -- messages ----------------------------------------------------------------------------------------------------------


class Ask(NamedTuple):
    """Asks the receiver to vote for the sender. With ``trial``, only asks whether the receiver would vote for the
    sender."""

    term: Number
    place: Number
    last_term: Number
    trial: bool


class Vote(NamedTuple):
    """The answer to ``Ask``."""

    term: Number
    granted: bool
    trial: bool


class Append(NamedTuple):
    """Sends the entries of the leader that follow the place ``place``. ``last_term`` is the term of the entry at this
    place. Without entries, the message is the heartbeat of the leader."""

    term: int
    place: int
    last_term: int
    commit: int
    entries: tuple[Entry, ...]


class Install(NamedTuple):
    """Tells a member at which place the leader's entries begin. It is sent to a member that lacks older entries, which
    the leader has already removed."""

    term: int
    base: Base


class Stored(NamedTuple):
    """The answer to ``Append``: the sender has all entries of the leader up to ``place``. With ``refused``, the sender
    has added no entries, because earlier ones are missing or differ: the leader must continue after ``place``."""

    term: Number
    place: Number
    refused: bool


Message: TypeAlias = Ask | Vote | Append | Install | Stored


class Consensus:
    """The Raft protocol for one member. ``chance`` returns random numbers from 0 to 1.

    After each call, the caller must send the messages in ``outbox``, and write ``writes`` to the disk in their order.
    When they are on the disk, it must call ``written``.
    """

    def __init__(self, own: Member, saved: Saved, chance: Callable[[], float], now: float) -> None:
        self.own = own
        self.role = Role.FOLLOWER
        self.term, self._vote = saved.ballot
        self.leader: Member = b""
        """The leader of the current term, or an empty value if it is unknown or not connected."""
        self.base = saved.base
        self.commit = max(saved.base.place, min(saved.commit, saved.base.place + len(saved.entries)))
        """Place of the last entry that is known to be committed."""
        self.present: tuple[Member, ...] = ()
        """The members that are connected."""
        self.outbox: list[tuple[Member, Message]] = []
        self.writes: list[Write] = []
        self.contradictions = 0
        """Number of refused messages that would have changed a committed entry. This happens only if a member has lost
        a part of the data on its disk."""
        self._entries = list(saved.entries)
        self._elections = [(saved.base.place, saved.base.voters)]
        """For each change of the voters, the place of its entry, and all voters from this entry on."""
        for index, entry in enumerate(self._entries, self.base.place + 1):
            if entry.voters:
                self._elections.append((index, entry.voters))
        self.planned = 0
        """Number of writes that were requested in this run."""
        self.done = 0
        """Number of the requested writes that are on disk."""
        self._held: deque[tuple[int, Member, Message]] = deque()
        """Messages that wait until earlier writes are on disk. Each is sent when ``done`` reaches the number stored
        with it."""
        self._votes: frozenset[Member] = frozenset()
        self._next: dict[Member, int] = {}
        self._match: dict[Member, int] = {}
        self._heard: dict[Member, float] = {}
        self._chance = chance
        self._deadline = NEVER
        self._leader_until = 0.0
        self._plan_election(now, soon=self.voters == (own,))

    # -- the entries -------------------------------------------------------------------------------------------------

    @property
    def voters(self) -> tuple[Member, ...]:
        """The members that have a vote. A new list of voters is valid as soon as its entry is stored, even before this
        entry is committed."""
        return self._elections[-1][1]

    @property
    def ballot(self) -> Ballot:
        """The current term, and the vote of this member."""
        return Ballot(self.term, self._vote)

    @property
    def last(self) -> int:
        """Place of the last entry."""
        return self.base.place + len(self._entries)

    def entries(self, first: int, last: int) -> list[Entry]:
        """Return the entries from the place ``first`` to the place ``last``, including both."""
        return self._entries[first - self.base.place - 1 : last - self.base.place]

    def _term_at(self, index: int) -> int:
        return self.base.term if index == self.base.place else self._entries[index - self.base.place - 1].term

    def write(self, write: Write) -> None:
        """Request a write to the disk. Later messages that depend on it, such as votes, are sent when the write is
        done."""
        self.planned += 1
        self.writes.append(write)

    def _store(self, first: int, entries: tuple[Entry, ...]) -> None:
        """Replace all entries from the place ``first`` on by ``entries``."""
        del self._entries[first - self.base.place - 1 :]
        while self._elections[-1][0] >= first:
            self._elections.pop()
        self._entries += entries
        for index, entry in enumerate(entries, first):
            if entry.voters:
                self._elections.append((index, entry.voters))
        self.write(Entries(first, entries))

    def trim(self, index: int) -> None:
        """Remove the old entries up to the place ``index``. They must be committed."""
        term = self._term_at(index)
        del self._entries[: index - self.base.place]
        self._set_base(Base(index, term, [voters for place, voters in self._elections if place <= index][-1]))

    def _set_base(self, base: Base) -> None:
        self.base = base
        later = [election for election in self._elections if election[0] > base.place]
        self._elections = [(base.place, base.voters), *later]

    def found(self, voters: tuple[Member, ...], now: float) -> None:
        """Begin the log with its first voters."""
        self._set_base(self.base._replace(voters=voters))
        self._plan_election(now, soon=voters == (self.own,))

    def retire(self, own: Member) -> None:
        """Continue as the new member ``own``, which has no vote. All messages that were not sent yet are dropped."""
        self.own = own
        self.role = Role.FOLLOWER
        self.leader = b""
        self._deadline = NEVER
        self._held.clear()
        self.outbox.clear()

    def confirmed_by(self, member: Member) -> int:
        """If this member is the leader, return the place of the last entry that ``member`` has confirmed; otherwise
        0."""
        return self._match.get(member, 0) if self.role is Role.LEADER else 0

    # -- time and connections ----------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return self._deadline

    def handle_timeout(self, now: float) -> None:
        """Called when the time of ``next_timeout`` has come."""
        if now < self._deadline:
            return
        if self.role is not Role.LEADER:
            self.campaign(now)
        elif not self._is_majority({self.own, *(one for one, at in self._heard.items() if now - at < _ELECTION)}):
            self._follow(b"", now)
        else:
            self._deadline = now + _HEARTBEAT
            for member in self.present:
                self._send_entries(member, is_due=True)

    def excuse(self, is_slow: Callable[[Member, float], bool], now: float) -> None:
        """Before ``handle_timeout``, give more time to members with messages on a slow link. A new leader would have to
        send the same entries again. ``is_slow`` also gets the seconds within which a member must have shown life."""
        if now < self._deadline:
            return
        if self.role is Role.LEADER:
            for member, heard_at in self._heard.items():
                is_overdue = member != self.own and member in self.voters and now - heard_at >= _ELECTION
                if is_overdue and is_slow(member, _ELECTION):
                    self._heard[member] = now - _ELECTION + _HEARTBEAT
        elif self.leader and is_slow(self.leader, _ELECTION):
            self._deadline = now + _HEARTBEAT

    def _plan_election(self, now: float, soon: bool = False) -> None:
        if self.own not in self.voters:
            self._deadline = NEVER
        elif soon:
            self._deadline = min(self._deadline, now + _SOON * self._chance())
        else:
            self._deadline = now + _ELECTION * (1 + self._chance())

    def enter(self, member: Member, now: float) -> None:
        """Add a member that is connected."""
        self.present = (*(one for one in self.present if one != member), member)
        if self.role is Role.LEADER:
            self._next[member] = self.last + 1
            self._match.pop(member, None)
            self._heard[member] = now
            self.greet(member)
        elif not self.leader and self._is_majority({self.own, *self.present}):
            self._plan_election(now, soon=True)

    def greet(self, member: Member) -> None:
        """If this member is the leader, let another one report at once which entries it lacks."""
        if self.role is Role.LEADER:
            self._send_entries(member, is_due=True)

    def leave(self, member: Member, now: float) -> None:
        """Remove a member that has disconnected. If it was the leader, the others soon elect a new one."""
        self.present = tuple(one for one in self.present if one != member)
        self._heard.pop(member, None)
        if member == self.leader:
            self.leader = b""
            self._plan_election(now, soon=True)

    def _is_majority(self, members: Iterable[Member]) -> bool:
        return 2 * len(set(members) & set(self.voters)) > len(self.voters)

    # -- elections ---------------------------------------------------------------------------------------------------

    def campaign(self, now: float, trial: bool = True) -> None:
        """Try to become the leader. With ``trial``, only ask the others first whether they would vote for this
        member."""
        self._plan_election(now)
        self.leader = b""
        self._votes = frozenset()
        if not self._is_majority({self.own, *self.present}) or self.own not in self.voters:
            self.role = Role.FOLLOWER
            return
        term = self.term + 1
        self.role = Role.ASKING if trial else Role.CANDIDATE
        if not trial:
            self._begin_term(term, self.own)
        question = Ask(term, self.last, self._term_at(self.last), trial)
        for member in self.voters:
            if member != self.own and member in self.present:
                self._promise(member, question)
        self._promise(self.own, Vote(term, True, trial), now)

    def _begin_term(self, term: int, vote: Member) -> None:
        self.term, self._vote = term, vote
        self.write(Ballot(term, vote))

    def _follow(self, leader: Member, now: float) -> None:
        self.role = Role.FOLLOWER
        self.leader = leader
        if leader:
            self._leader_until = now + _ELECTION
        self._plan_election(now)

    def _is_as_new(self, question: Ask) -> bool:
        """Whether the sender of ``question`` has all entries that this member has."""
        return (question.last_term, question.place) >= (self._term_at(self.last), self.last)

    def _on_ask(self, sender: Member, question: Ask, now: float) -> None:
        if self.own not in self.voters:
            return
        if question.trial:
            has_leader = self.role is Role.LEADER or (self.leader != b"" and now < self._leader_until)
            granted = question.term > self.term and not has_leader and self._is_as_new(question)
            self._promise(sender, Vote(question.term if granted else self.term, granted, True))
            return
        granted = question.term == self.term and self._vote in (b"", sender) and self._is_as_new(question)
        if granted and not self._vote:
            self._begin_term(self.term, sender)
            self._plan_election(now)
        self._promise(sender, Vote(self.term, granted, False))

    def _on_vote(self, sender: Member, vote: Vote, now: float) -> None:
        role, term = (Role.ASKING, self.term + 1) if vote.trial else (Role.CANDIDATE, self.term)
        if not vote.granted or self.role is not role or vote.term != term:
            return
        self._votes |= {sender}
        if not self._is_majority(self._votes):
            return
        if vote.trial:
            self.campaign(now, trial=False)
        else:
            self._lead(now)

    def _lead(self, now: float) -> None:
        self.role = Role.LEADER
        self.leader = self.own
        self._next = dict.fromkeys(self.present, self.last + 1)
        self._match = {}
        self._heard = dict.fromkeys(self.present, now)
        self._deadline = now + _HEARTBEAT
        for member in self.present:
            self._send_entries(member, is_due=True)
        # Entries of earlier terms can only be committed together with one of the new term.
        self.propose((Entry(self.term, b""),), now)

    # -- replication -------------------------------------------------------------------------------------------------

    def propose(self, entries: tuple[Entry, ...], now: float) -> None:
        """Add new entries to the sequence, and send them to all members. Only the leader may call this."""
        self._store(self.last + 1, entries)
        for member in self.present:
            self._send_entries(member)
        self._promise(self.own, Stored(self.term, self.last, False), now)

    def appoint(self, voters: tuple[Member, ...], now: float) -> bool:
        """Replace the list of voters. The new list may add or remove one member. Returns False if this member is not
        the leader, or if the previous change is not committed. Also returns False if no majority of the new voters is
        connected, because the change could then neither be committed nor undone."""
        is_settled = self._elections[-1][0] <= self.commit and self._term_at(self.commit) == self.term
        here = {self.own, *self.present} & set(voters)
        if self.role is not Role.LEADER or not is_settled or 2 * len(here) <= len(voters):
            return False
        self.propose((Entry(self.term, b"", voters),), now)
        return True

    def _send_entries(self, member: Member, is_due: bool = False) -> None:
        """Send a member the entries that it lacks, up to a limit for unconfirmed entries. With ``is_due``, send a
        message even if there are no entries: it is the heartbeat of the leader."""
        place = self._next.setdefault(member, self.last + 1)
        if place <= self.base.place:
            self.outbox.append((member, Install(self.term, self.base)))
            place = self.base.place + 1
        match = self._match.get(member, 0)
        end = min(self.last, match + _WINDOW)
        if place == match + 1 and end < self.last:  # the member is far behind, and waits: send at least a full message
            end = max(end, match + len(self._message_from(place, self.last)))
        while place <= end or is_due:
            entries = self._message_from(place, end)
            before = self._term_at(place - 1)
            self.outbox.append((member, Append(self.term, place - 1, before, self.commit, entries)))
            place += len(entries)
            is_due = False
        self._next[member] = place

    def _message_from(self, place: int, end: int) -> tuple[Entry, ...]:
        """Return the entries from ``place`` to ``end``, but only as many as fit into one message."""
        size = 0
        found: list[Entry] = []
        for entry in self.entries(place, end) if place <= end else ():
            size += len(entry.content)
            if found and size > _MESSAGE:
                break
            found.append(entry)
        return tuple(found)

    def _on_append(self, sender: Member, message: Append, now: float) -> None:
        self._follow(sender, now)
        index, entries = message.place, message.entries
        if index < self.base.place:  # this member has already committed and removed the first of these entries
            entries = entries[self.base.place - index :]
            index = min(self.base.place, index + len(message.entries))
        elif index > self.last or self._term_at(index) != message.last_term:
            self._refuse(sender, message)
            return
        end = index + len(entries)
        for place, entry in enumerate(entries, index + 1):
            if place > self.last or self._term_at(place) != entry.term:
                if place <= self.commit:
                    self.contradictions += 1
                    return
                self._store(place, entries[place - index - 1 :])
                break
        before, self.commit = self.commit, max(self.commit, min(message.commit, end))
        if message.entries or self.commit == before:  # the mere notice of a commit needs no answer
            self._promise(sender, Stored(self.term, end, False))

    def _refuse(self, sender: Member, message: Append) -> None:
        """Refuse entries, because those before them differ from the leader's or are missing. Tell the leader the last
        place at which both can have the same entry."""
        if message.place <= self.commit:
            self.contradictions += 1
            return
        place = min(message.place - 1, self.last)
        while place > self.commit and self._term_at(place) > message.last_term:
            place -= 1
        self._promise(sender, Stored(self.term, place, True))

    def _on_install(self, sender: Member, message: Install, now: float) -> None:
        self._follow(sender, now)
        self._install(message.base)
        self._promise(sender, Stored(self.term, message.base.place, False))

    def _install(self, base: Base) -> None:
        if base.place > self.commit:
            is_known = base.place <= self.last and self._term_at(base.place) == base.term
            later = tuple(self.entries(base.place + 1, self.last)) if is_known else ()
            self._entries = []
            self._elections = []
            self._set_base(base)
            self.commit = base.place
            self.write(base)
            if later:
                self._store(base.place + 1, later)

    def committed_after(self, place: int) -> Append | Install:
        """Return the next message for the ``learn`` of a member that has the committed entries up to ``place``."""
        if place < self.base.place:
            return Install(self.term, self.base)
        place = min(place, self.commit)
        return Append(self.term, place, self._term_at(place), self.commit, self._message_from(place + 1, self.commit))

    def learn(self, message: Append | Install, now: float) -> None:
        """Take committed entries from any member. Every later leader has them, so it would send the same ones. Raises
        DecodeError."""
        self._check(self.leader, message)
        if message.term > self.term:
            self._begin_term(message.term, b"")
            self._follow(b"", now)
        if self.role is Role.LEADER:
            return
        if isinstance(message, Install):
            self._install(message.base)
        elif message.place <= self.commit < (end := message.place + len(message.entries)):
            for place, entry in enumerate(message.entries[self.commit - message.place :], self.commit + 1):
                if place > self.last or self._term_at(place) != entry.term:
                    self._store(place, message.entries[place - message.place - 1 :])
                    break
            self.commit = end
        if self._deadline == NEVER:  # one of the entries may have given this member a vote
            self._plan_election(now)

    def _on_stored(self, sender: Member, message: Stored, now: float) -> None:
        if self.role is not Role.LEADER or message.term != self.term:
            return
        self._heard[sender] = now
        match = self._match.get(sender, 0)
        if message.refused:
            self._next[sender] = max(match, message.place) + 1
            self._send_entries(sender, is_due=True)
            return
        if message.place > match:
            self._match[sender] = message.place
            self._next[sender] = max(self._next.get(sender, 0), message.place + 1)
            self._commit(now)
        if sender != self.own:
            self._send_entries(sender)

    def _commit(self, now: float) -> None:
        """Commit the entries that a majority of the voters has on disk. Entries of earlier leaders can only be
        committed together with an entry of the current one."""
        places = sorted((self._match.get(member, 0) for member in self.voters), reverse=True)
        place = places[len(places) // 2]
        if place > self.commit and self._term_at(place) == self.term:
            self.commit = place
            self._deadline = now + _HEARTBEAT  # this notice serves as a heartbeat
            for member in self.present:
                self._send_entries(member, is_due=True)

    # -- messages and writes -----------------------------------------------------------------------------------------

    def _promise(self, member: Member, message: Message, now: float = 0.0) -> None:
        """Send a message as soon as all writes that were requested so far are on disk. A message to this member itself
        is processed at that time."""
        if self.done < self.planned:
            self._held.append((self.planned, member, message))
        elif member == self.own:
            self.receive(member, message, now)
        else:
            self.outbox.append((member, message))

    def written(self, count: int, now: float) -> None:
        """Called when the first ``count`` writes of this run are on disk."""
        self.done = max(count, self.done)
        while self._held and self._held[0][0] <= self.done:
            _, member, message = self._held.popleft()
            if member == self.own:
                self.receive(member, message, now)
            else:
                self.outbox.append((member, message))

    def _check(self, sender: Member, message: Message) -> None:
        """Raise DecodeError for a message that no member without a defect can send."""
        if isinstance(message, Install) and (message.base.term > message.term or not message.base.voters):
            raise DecodeError("it describes removed entries that cannot exist")
        if message.term > self.term + _MOST_MISSED:
            raise DecodeError(f"its term is {message.term}, but this node has only seen {self.term}")
        if message.term != self.term:
            return
        if isinstance(message, Stored):
            if self.role is Role.LEADER and message.place > self.last:
                raise DecodeError(f"it confirms entry {message.place}, but the log ends with {self.last}")
        elif isinstance(message, (Append, Install)) and self.leader not in (b"", sender):
            raise DecodeError("it comes from a second leader of one term")

    def receive(self, sender: Member, message: Message, now: float) -> None:
        """Process a message of a member. Raises DecodeError for a message with impossible numbers."""
        self._check(sender, message)
        is_question = isinstance(message, Ask) and message.trial
        is_answer = isinstance(message, Vote) and message.trial and message.granted
        if message.term > self.term and not is_question and not is_answer:
            self._begin_term(message.term, b"")
            self._follow(b"", now)
        if isinstance(message, Ask):
            self._on_ask(sender, message, now)
        elif isinstance(message, Vote):
            self._on_vote(sender, message, now)
        elif isinstance(message, Stored):
            self._on_stored(sender, message, now)
        elif message.term < self.term:
            self._promise(sender, Stored(self.term, 0, True))  # tells the sender that a newer term has begun
        elif isinstance(message, Append):
            self._on_append(sender, message, now)
        else:
            self._on_install(sender, message, now)
