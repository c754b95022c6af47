"""The Raft consensus algorithm: members agree on one sequence of entries, while a majority of the voters is connected.
See Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014). The README of
github.com/etcd-io/raft describes a similar state machine without I/O.

One voter is the leader. It gives each entry an index, which the code calls ``place``, and sends the entries to all
members. An entry is *committed* when a majority of the voters has it on disk; it can then not be lost or changed. A
*term* is the time from one election to the next. A new leader needs the votes of a majority, and a voter votes only for
a candidate with a log at least as up to date as its own. So every leader has all committed entries. In a partition,
only the side with a majority can commit, which rules out a split brain.

The paper's RequestVote, AppendEntries and InstallSnapshot are ``Ask``, ``Append`` and ``Install`` here. Ours differs
from the paper in these points:

- Pre-vote: before an election, a member asks whether it could win. So a member with a bad connection does not depose a
  working leader.
- Check quorum: a leader steps down if a majority of the voters stops answering.
- Voters are added and removed one at a time, without joint consensus.
- Members without a vote (learners) get the entries too, and can take committed ones from any member.
- A snapshot has no records: it only says where the retained log begins.
- The disk is written by another thread. A message that promises something, such as a vote, is held back until
  ``written`` reports that the promise is on disk. A member's vote for itself also counts only then.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from enum import Enum
from itertools import chain
from typing import Annotated, Any, Final, NamedTuple, TypeAlias

from zyre.core.timers import NEVER
from zyre.errors import DecodeError, StoreError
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

#: Seconds between two heartbeats of a leader that has no new entries to send.
_HEARTBEAT_INTERVAL: Final = 0.5
#: A voter starts an election if it receives nothing from the leader for between one and two times this many seconds.
#: The random part makes split votes rare.
_ELECTION_TIMEOUT: Final = 2.0
#: Maximum random delay, in seconds, before an election that need not wait for the usual election timeout. That is the
#: case if the leader has disconnected, if a majority without a leader has just connected, or if there is only one
#: voter.
_MAX_FAST_ELECTION_DELAY: Final = 0.1
#: Flow control: the leader sends a member at most this many unacknowledged entries. A member that is far behind may get
#: more, as long as they fit into one message.
_MAX_UNACKED_ENTRIES: Final = 128
#: Size limit in bytes of a message with more than one entry.
_MAX_MESSAGE_BYTES: Final = 256 * 1024

#: A message with a term that is more than this ahead of ours is rejected, because its sender must be faulty. If we
#: adopted huge terms, a few such messages would use up all valid term numbers, and no election could follow.
_MAX_TERM_JUMP: Final = 1 << 32

#: Identifies a member: 16 random bytes, stored on its disk together with its votes. A member that has lost its disk is
#: a new member.
Member: TypeAlias = Annotated[bytes, raw(16)]
#: The type of a Raft term or log index. Its upper limit is far below 2**64, so that adding to a value cannot overflow
#: its eight bytes.
Number: TypeAlias = Annotated[int, number("Q", 0, (1 << 62) - 1)]


class Role(Enum):
    """The current role of a member in elections."""

    FOLLOWER = 1
    PRE_CANDIDATE = 2
    """Pre-vote: this member has asked the others whether it could win an election."""
    CANDIDATE = 3
    LEADER = 4


class Entry(NamedTuple):
    """One entry of the Raft log. Each new leader first appends a no-op entry, which has no content."""

    term: int
    content: bytes
    voters: tuple[Member, ...] = ()
    """In an entry that changes the membership, the complete new list of voters. Otherwise empty."""


class Base(NamedTuple):
    """Where the retained log begins (Raft's snapshot metadata): the index and the term of the last removed entry, and
    the voters at that point. After a Base was written to the disk, Raft uses none of the entries before it."""

    place: Number
    term: Number
    voters: Annotated[tuple[Member, ...], Count("B")]


# -- writes: the state that must be on disk before this member replies -------------------------------------------------


class Ballot(NamedTuple):
    """The current term (the number of the latest election), and the member for which this member has voted in it."""

    term: int
    vote: Member


class Entries(NamedTuple):
    """Entries to write to the disk, beginning at the index ``first``. They replace all stored entries from that index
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
    archived: int = 0
    """Number of committed entries between ``base`` and ``entries``, which are only on the disk."""
    changes: Sequence[tuple[int, tuple[Member, ...]]] = ()
    """The index and the voters of each archived entry that changes the membership."""


# -- messages ----------------------------------------------------------------------------------------------------------


class Ask(NamedTuple):
    """Raft's RequestVote. ``place`` and ``last_term`` are the index and the term of the sender's last entry. With
    ``trial``, this is a pre-vote, which only asks whether the receiver would grant its vote."""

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
    """Raft's AppendEntries. ``place`` and ``last_term`` are the index and the term of the entry just before
    ``entries``, and ``commit`` is the leader's commit index. Without entries, the message is a heartbeat."""

    term: int
    place: int
    last_term: int
    commit: int
    entries: tuple[Entry, ...]


class Install(NamedTuple):
    """Raft's InstallSnapshot. If a member needs entries that the leader has already removed, this message tells it to
    skip to ``base``, where the leader's log begins."""

    term: int
    base: Base


class Stored(NamedTuple):
    """The reply to ``Append`` and ``Install``: the sender has stored the leader's entries up to the index ``place``.
    With ``refused``, it has stored nothing, because earlier entries are missing or conflict, and the leader should
    retry with the entries after ``place``."""

    term: Number
    place: Number
    refused: bool


Message: TypeAlias = Ask | Vote | Append | Install | Stored


class Consensus:
    """The Raft protocol for one member. ``chance`` returns random numbers from 0 to 1.

    After each call, the caller must send the messages in ``outbox``, and write ``writes`` to the disk in their order.
    When they are on the disk, it must call ``written``.

    ``archive(first, last)`` returns entries that are only on the disk; see ``release``. It may raise StoreError.
    """

    def __init__(
        self,
        own: Member,
        saved: Saved,
        chance: Callable[[], float],
        now: float,
        archive: Callable[[int, int], Iterable[Entry]] = lambda first, last: (),
    ) -> None:
        self.own = own
        self.role = Role.FOLLOWER
        self.term, self._vote = saved.ballot
        self.leader: Member = b""
        """The leader of the current term, or an empty value if it is unknown or not connected."""
        self.base = saved.base
        self._archive = archive
        self._released = saved.base.place + saved.archived
        """Index of the last entry that is not in memory."""
        self.commit = max(self._released, min(saved.commit, self._released + len(saved.entries)))
        """The commit index: the last entry that is known to be committed."""
        self.present: tuple[Member, ...] = ()
        """The members that are connected."""
        self.outbox: list[tuple[Member, Message]] = []
        self.writes: list[Write] = []
        self.contradictions = 0
        """Number of refused messages that would have changed a committed entry. This happens only if a member has lost
        a part of the data on its disk."""
        self.on_confirmed: Callable[[], object] = lambda: None
        """Called if an ``Install`` has advanced ``commit``. After the call, these entries may be unavailable."""
        self._entries = list(saved.entries)
        self._configurations = [(saved.base.place, saved.base.voters), *saved.changes]
        """The history of the membership: for each change, the index of its entry and the new list of voters."""
        for index, entry in enumerate(self._entries, self._released + 1):
            if entry.voters:
                self._configurations.append((index, entry.voters))
        self.planned = 0
        """Number of writes that were requested in this run."""
        self.done = 0
        """Number of the requested writes that are on disk."""
        self._held: deque[tuple[int, Member, Message]] = deque()
        """Messages that must wait for the disk. Each is stored with a count of writes, and is sent when ``done``
        reaches that count."""
        self._votes: frozenset[Member] = frozenset()
        self._next_index: dict[Member, int] = {}
        self._match_index: dict[Member, int] = {}
        self._last_seen: dict[Member, float] = {}
        self._chance = chance
        self._deadline = NEVER
        self._leader_until = 0.0
        self._plan_election(now, soon=self.voters == (own,))

    # -- the entries -------------------------------------------------------------------------------------------------

    @property
    def voters(self) -> tuple[Member, ...]:
        """The members that have a vote. A new list of voters is valid as soon as its entry is stored, even before this
        entry is committed."""
        return self._configurations[-1][1]

    @property
    def ballot(self) -> Ballot:
        """The current term, and the vote of this member."""
        return Ballot(self.term, self._vote)

    @property
    def last(self) -> int:
        """Index of the last entry."""
        return self._released + len(self._entries)

    def entries(self, first: int, last: int) -> Iterable[Entry]:
        """Return the entries with the indexes ``first`` to ``last``, including both. Old ones are loaded during the
        iteration, which can raise StoreError."""
        released = self._released
        if first > released:
            return self._entries[first - released - 1 : last - released]
        return chain(self._archive(first, min(last, released)), self._entries[: max(0, last - released)])

    def _term_at(self, index: int) -> int:
        if index > self._released:
            return self._entries[index - self._released - 1].term
        return self.base.term if index == self.base.place else next(iter(self._archive(index, index))).term

    def release(self, index: int) -> None:
        """Drop the entries up to ``index`` from memory. They must be committed, and on the disk."""
        if index > self._released:
            del self._entries[: index - self._released]
            self._released = index

    def write(self, write: Write) -> None:
        """Request a write to the disk. Later messages that depend on it, such as votes, are sent when the write is
        done."""
        self.planned += 1
        self.writes.append(write)

    def _store(self, first: int, entries: tuple[Entry, ...]) -> None:
        """Replace all entries from the index ``first`` on by ``entries``, and request the write."""
        del self._entries[first - self._released - 1 :]
        while self._configurations[-1][0] >= first:
            self._configurations.pop()
        self._entries += entries
        for index, entry in enumerate(entries, first):
            if entry.voters:
                self._configurations.append((index, entry.voters))
        self.write(Entries(first, entries))

    def trim(self, index: int) -> None:
        """Compact the log: remove the entries up to ``index``, which must be committed."""
        term = self._term_at(index)
        self.release(index)
        self._set_base(Base(index, term, [voters for place, voters in self._configurations if place <= index][-1]))

    def _set_base(self, base: Base) -> None:
        self.base = base
        later = [election for election in self._configurations if election[0] > base.place]
        self._configurations = [(base.place, base.voters), *later]

    def found(self, voters: tuple[Member, ...], now: float) -> None:
        """Begin the log with its first voters."""
        self._set_base(self.base._replace(voters=voters))
        self._plan_election(now, soon=voters == (self.own,))

    def retire(self, own: Member) -> None:
        """Give up this member's identity and vote, and continue as the non-voting member ``own``. Messages that were
        not sent yet are dropped, because they belong to the old identity."""
        self.own = own
        self.role = Role.FOLLOWER
        self.leader = b""
        self._deadline = NEVER
        self._held.clear()
        self.outbox.clear()

    def resign(self, now: float) -> None:
        """If this member is the leader, step down, so that the others elect a new one."""
        if self.role is Role.LEADER:
            self._follow(b"", now)

    def acked_by(self, member: Member) -> int:
        """Return the index of the last entry that ``member`` has acknowledged (Raft's matchIndex). Only the leader
        knows it, so other members return 0."""
        return self._match_index.get(member, 0) if self.role is Role.LEADER else 0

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
        elif not self._is_majority(
            {self.own, *(one for one, at in self._last_seen.items() if now - at < _ELECTION_TIMEOUT)}
        ):
            # Check quorum: a majority has not answered for an election timeout, so the leader steps down.
            self._follow(b"", now)
        else:
            self._deadline = now + _HEARTBEAT_INTERVAL
            for member in self.present:
                self._send_entries(member, is_due=True)

    def extend_timeouts(self, is_slow: Callable[[Member, float], bool], now: float) -> None:
        """Postpone the election timeout for members that are only slow. Call this before ``handle_timeout``.

        On a slow link, large entries can delay heartbeats and replies beyond the timeout. An election would not help,
        because the new leader would have to send the same entries again. ``is_slow(member, seconds)`` must return True
        if messages from that member are still in flight and the member was active within the last ``seconds``.
        """
        if now < self._deadline:
            return
        if self.role is Role.LEADER:
            for member, last_seen in self._last_seen.items():
                is_overdue = member != self.own and member in self.voters and now - last_seen >= _ELECTION_TIMEOUT
                if is_overdue and is_slow(member, _ELECTION_TIMEOUT):
                    self._last_seen[member] = now - _ELECTION_TIMEOUT + _HEARTBEAT_INTERVAL
        elif self.leader and is_slow(self.leader, _ELECTION_TIMEOUT):
            self._deadline = now + _HEARTBEAT_INTERVAL

    def _plan_election(self, now: float, soon: bool = False) -> None:
        if self.own not in self.voters:
            self._deadline = NEVER
        elif soon:
            self._deadline = min(self._deadline, now + _MAX_FAST_ELECTION_DELAY * self._chance())
        else:
            self._deadline = now + _ELECTION_TIMEOUT * (1 + self._chance())

    def enter(self, member: Member, now: float) -> None:
        """Add a member that is connected."""
        self.present = (*(one for one in self.present if one != member), member)
        if self.role is Role.LEADER:
            self._next_index[member] = self.last + 1
            self._match_index.pop(member, None)
            self._last_seen[member] = now
            self.send_heartbeat(member)
        elif not self.leader and self._is_majority({self.own, *self.present}):
            self._plan_election(now, soon=True)

    def send_heartbeat(self, member: Member) -> None:
        """If this member is the leader, send ``member`` a heartbeat now. The reply shows which entries it lacks."""
        if self.role is Role.LEADER:
            self._send_entries(member, is_due=True)

    def leave(self, member: Member, now: float) -> None:
        """Remove a member that has disconnected. If it was the leader, the others soon elect a new one."""
        self.present = tuple(one for one in self.present if one != member)
        self._last_seen.pop(member, None)
        if member == self.leader:
            self.leader = b""
            self._plan_election(now, soon=True)

    def _is_majority(self, members: Iterable[Member]) -> bool:
        return 2 * len(set(members) & set(self.voters)) > len(self.voters)

    # -- elections ---------------------------------------------------------------------------------------------------

    def campaign(self, now: float, trial: bool = True) -> None:
        """Try to become the leader. With ``trial``, hold a pre-vote first, which does not increase the term."""
        self._plan_election(now)
        self.leader = b""
        self._votes = frozenset()
        if not self._is_majority({self.own, *self.present}) or self.own not in self.voters:
            self.role = Role.FOLLOWER
            return
        term = self.term + 1
        self.role = Role.PRE_CANDIDATE if trial else Role.CANDIDATE
        if not trial:
            self._begin_term(term, self.own)
        request = Ask(term, self.last, self._term_at(self.last), trial)
        for member in self.voters:
            if member != self.own and member in self.present:
                self._send_when_durable(member, request)
        self._send_when_durable(self.own, Vote(term, True, trial), now)

    def _begin_term(self, term: int, vote: Member) -> None:
        self.term, self._vote = term, vote
        self.write(Ballot(term, vote))

    def _follow(self, leader: Member, now: float) -> None:
        self.role = Role.FOLLOWER
        self.leader = leader
        if leader:
            self._leader_until = now + _ELECTION_TIMEOUT
        self._plan_election(now)

    def _is_up_to_date(self, request: Ask) -> bool:
        """Raft's election restriction: whether the candidate's log is at least as up to date as this member's."""
        return (request.last_term, request.place) >= (self._term_at(self.last), self.last)

    def _on_ask(self, sender: Member, request: Ask, now: float) -> None:
        if self.own not in self.voters:
            return
        if request.trial:
            has_leader = self.role is Role.LEADER or (self.leader != b"" and now < self._leader_until)
            granted = request.term > self.term and not has_leader and self._is_up_to_date(request)
            self._send_when_durable(sender, Vote(request.term if granted else self.term, granted, True))
            return
        granted = request.term == self.term and self._vote in (b"", sender) and self._is_up_to_date(request)
        if granted and not self._vote:
            self._begin_term(self.term, sender)
            self._plan_election(now)
        self._send_when_durable(sender, Vote(self.term, granted, False))

    def _on_vote(self, sender: Member, vote: Vote, now: float) -> None:
        role, term = (Role.PRE_CANDIDATE, self.term + 1) if vote.trial else (Role.CANDIDATE, self.term)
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
        self._next_index = dict.fromkeys(self.present, self.last + 1)
        self._match_index = {}
        self._last_seen = dict.fromkeys(self.present, now)
        self._deadline = now + _HEARTBEAT_INTERVAL
        for member in self.present:
            self._send_entries(member, is_due=True)
        # Raft lets a leader commit entries of earlier terms only together with an entry of its own term. So append a
        # no-op entry now, or the earlier entries would stay uncommitted until the next record.
        self.propose((Entry(self.term, b""),), now)

    # -- replication -------------------------------------------------------------------------------------------------

    def propose(self, entries: tuple[Entry, ...], now: float) -> None:
        """Add new entries to the sequence, and send them to all members. Only the leader may call this."""
        self._store(self.last + 1, entries)
        for member in self.present:
            self._send_entries(member)
        self._send_when_durable(self.own, Stored(self.term, self.last, False), now)

    def change_voters(self, voters: tuple[Member, ...], now: float) -> bool:
        """Propose a new list of voters, which may add or remove only one member.

        Returns False if this member is not the leader, or has not yet committed both the previous change and an entry
        of its own term. Also returns False if no majority of the new voters is connected, because the change could then
        be neither committed nor undone.
        """
        is_settled = self._configurations[-1][0] <= self.commit and self._term_at(self.commit) == self.term
        here = {self.own, *self.present} & set(voters)
        if self.role is not Role.LEADER or not is_settled or 2 * len(here) <= len(voters):
            return False
        self.propose((Entry(self.term, b"", voters),), now)
        return True

    def _send_entries(self, member: Member, is_due: bool = False) -> None:
        """Send a member the entries that it lacks, as far as its window of unacknowledged entries allows. With
        ``is_due``, send a heartbeat even if there are no entries."""
        # If the disk cannot return old entries, the member must wait. The other members are still served.
        with suppress(StoreError):
            self._send_from(member, self._next_index.setdefault(member, self.last + 1), is_due)

    def _send_from(self, member: Member, place: int, is_due: bool) -> None:
        if place <= self.base.place:
            self.outbox.append((member, Install(self.term, self.base)))
            place = self.base.place + 1
        match = self._match_index.get(member, 0)
        end = min(self.last, match + _MAX_UNACKED_ENTRIES)
        # If the member is far behind and has acknowledged all that we sent, allow at least one full message. With small
        # entries, the limit on unacknowledged entries would keep messages small, and catching up would be slow.
        if place == match + 1 and end < self.last:
            end = max(end, match + len(self._message_from(place, self.last)))
        while place <= end or is_due:
            entries = self._message_from(place, end)
            before = self._term_at(place - 1)
            self.outbox.append((member, Append(self.term, place - 1, before, self.commit, entries)))
            place += len(entries)
            is_due = False
        self._next_index[member] = place

    def _message_from(self, place: int, end: int) -> tuple[Entry, ...]:
        """Return the entries from ``place`` to ``end``, but only as many as fit into one message."""
        size = 0
        found: list[Entry] = []
        for entry in self.entries(place, end) if place <= end else ():
            size += len(entry.content)
            if found and size > _MAX_MESSAGE_BYTES:
                break
            found.append(entry)
        return tuple(found)

    def _on_append(self, sender: Member, message: Append, now: float) -> None:
        self._follow(sender, now)
        index, entries = message.place, message.entries
        if index < self.base.place:
            # The message begins with entries that we have already committed and removed from our log, so skip those.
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
        # A message that has only advanced our commit index needs no reply.
        if message.entries or self.commit == before:
            self._send_when_durable(sender, Stored(self.term, end, False))

    def _refuse(self, sender: Member, message: Append) -> None:
        """Reject an ``Append`` that does not continue our log: we lack the entry that precedes its entries, or have it
        with another term. The reply has the last index at which the two logs can still match, so that the leader need
        not go back one entry at a time."""
        if message.place <= self.commit:
            self.contradictions += 1
            return
        place = min(message.place - 1, self.last)
        while place > self.commit and self._term_at(place) > message.last_term:
            place -= 1
        self._send_when_durable(sender, Stored(self.term, place, True))

    def _on_install(self, sender: Member, message: Install, now: float) -> None:
        self._follow(sender, now)
        self._install(message.base)
        self._send_when_durable(sender, Stored(self.term, message.base.place, False))

    def _install(self, base: Base) -> None:
        if base.place <= self.commit:
            return
        # If we have an entry of the base's term, the same leader has written both, so ours is committed, too.
        known = min(base.place, self.last)
        if known > self.commit and self._term_at(known) == base.term:
            self.commit = known
            self.on_confirmed()
        if base.place > self.commit:
            self._entries, self._released = [], base.place
            self._configurations = []
            self._set_base(base)
            self.commit = base.place
            self.write(base)

    def committed_after(self, place: int) -> Append | Install:
        """Return a message with the committed entries after the index ``place``, which another member can pass to
        ``learn``. If these entries were removed, the message is an ``Install``."""
        if place < self.base.place:
            return Install(self.term, self.base)
        place = min(place, self.commit)
        return Append(self.term, place, self._term_at(place), self.commit, self._message_from(place + 1, self.commit))

    def learn(self, message: Append | Install, now: float) -> None:
        """Accept committed entries from a member that need not be the leader. This is safe, because committed entries
        never change: every later leader would send the same ones. Raises DecodeError."""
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
        self._last_seen[sender] = now
        match = self._match_index.get(sender, 0)
        if message.refused:
            self._next_index[sender] = max(match, message.place) + 1
            self._send_entries(sender, is_due=True)
            return
        if message.place > match:
            self._match_index[sender] = message.place
            self._next_index[sender] = max(self._next_index.get(sender, 0), message.place + 1)
            self._commit(now)
        if sender != self.own:
            self._send_entries(sender)

    def _commit(self, now: float) -> None:
        """Commit the entries that a majority of the voters has on disk. Entries of earlier leaders can only be
        committed together with an entry of the current one."""
        places = sorted((self._match_index.get(member, 0) for member in self.voters), reverse=True)
        place = places[len(places) // 2]
        if place > self.commit and self._term_at(place) == self.term:
            self.commit = place
            self._deadline = now + _HEARTBEAT_INTERVAL  # announcing the new commit index also serves as a heartbeat
            for member in self.present:
                self._send_entries(member, is_due=True)

    # -- messages and writes -----------------------------------------------------------------------------------------

    def _send_when_durable(self, member: Member, message: Message, now: float = 0.0) -> None:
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
        """Raise DecodeError for a message that a correct member could never send."""
        if isinstance(message, Install) and (message.base.term > message.term or not message.base.voters):
            raise DecodeError("it describes removed entries that cannot exist")
        if message.term > self.term + _MAX_TERM_JUMP:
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
        is_pre_vote = isinstance(message, Ask) and message.trial
        is_pre_vote_grant = isinstance(message, Vote) and message.trial and message.granted
        if message.term > self.term and not is_pre_vote and not is_pre_vote_grant:
            self._begin_term(message.term, b"")
            self._follow(b"", now)
        if isinstance(message, Ask):
            self._on_ask(sender, message, now)
        elif isinstance(message, Vote):
            self._on_vote(sender, message, now)
        elif isinstance(message, Stored):
            self._on_stored(sender, message, now)
        elif message.term < self.term:
            # our term in the reply makes the outdated leader step down
            self._send_when_durable(sender, Stored(self.term, 0, True))
        elif isinstance(message, Append):
            self._on_append(sender, message, now)
        else:
            self._on_install(sender, message, now)
