"""The rules of Raft, message by message. Entries are given by their terms."""

import pytest

from tests.eventlog.exhaustive import VOTERS
from zyre.errors import DecodeError
from zyre.eventlog.agreed.consensus import Append, Ask, Ballot, Base, Consensus, Entry, Install, Saved, Stored, Vote

A, B, C = VOTERS


def entries(*terms):
    return tuple(Entry(term, b"") for term in terms)


def sent(member):
    member.written(member.planned, 10.0)
    outbox, member.outbox = member.outbox, []
    return outbox


def answers(member, sender, message, now=10.0):
    member.receive(sender, message, now)
    return [answer for receiver, answer in sent(member) if receiver == sender]


@pytest.fixture
def voter():
    """Member A in term 3. It has removed ten entries. Entry 11 is committed, 12 and 13 are not."""
    saved = Saved(Ballot(3, b""), Base(9, 1, (A, B)), (Entry(1, b"", VOTERS), *entries(1, 2, 2)), 11)
    member = Consensus(A, saved, lambda: 0.5, 0.0)
    member.trim(10)
    member.present = B, C
    return member


@pytest.fixture
def leader(voter):
    """Member A has won term 4 at the time 10, and begun it with entry 14."""
    voter.campaign(10.0, trial=False)
    assert sent(voter) == [(other, Ask(4, 13, 2, False)) for other in (B, C)]
    assert answers(voter, B, Vote(4, True, False)) == [Append(4, 13, 2, 11, ()), Append(4, 13, 2, 11, entries(4))]
    return voter


@pytest.mark.parametrize(
    ("message", "answer", "terms"),
    [
        (Append(3, 12, 2, 0, entries(3)), [Stored(3, 13, False)], (1, 2, 3)),
        (Append(3, 8, 1, 0, entries(1, 1, 1, 3)), [Stored(3, 12, False)], (1, 3)),  # begins with removed entries
        (Append(3, 13, 3, 0, ()), [Stored(3, 12, True)], (1, 2, 2)),
        (Append(3, 13, 1, 0, ()), [Stored(3, 11, True)], (1, 2, 2)),  # no entry of term 2 can be the leader's
        (Append(3, 15, 2, 0, ()), [Stored(3, 13, True)], (1, 2, 2)),
        (Append(3, 10, 1, 0, entries(2)), [], (1, 2, 2)),  # these three contradict committed entries
        (Append(3, 10, 2, 0, ()), [], (1, 2, 2)),
        (Append(3, 11, 2, 0, ()), [], (1, 2, 2)),
        (Install(3, Base(12, 3, VOTERS)), [Stored(3, 12, False)], ()),
        (Ask(3, 13, 2, True), [Vote(3, False, True)], (1, 2, 2)),  # this term has begun already
    ],
)
def test_a_follower_keeps_the_entries_that_fit_those_of_the_leader(voter, message, answer, terms):
    assert answers(voter, B, message) == answer
    assert voter.entries(voter.base.place + 1, voter.last) == list(entries(*terms))
    assert voter.commit == max(11, voter.base.place)


@pytest.mark.parametrize(("place", "confirmed", "base"), [(12, 12, 10), (20, 13, 20)])
def test_an_install_confirms_the_entries_of_its_term(voter, place, confirmed, base):
    commits = []
    voter.on_confirmed = lambda: commits.append(voter.commit)
    assert answers(voter, B, Install(3, Base(place, 2, VOTERS))) == [Stored(3, place, False)]
    assert (commits, voter.commit, voter.base.place, voter.last) == ([confirmed], place, base, max(13, place))


def test_a_voter_gives_one_vote_in_a_term_and_only_for_a_complete_log(voter):
    for sender, last, granted in ((B, 12, False), (C, 13, True), (B, 13, False), (C, 13, True)):
        assert answers(voter, sender, Ask(3, last, 2, False)) == [Vote(3, granted, False)]
    assert voter.writes == [Ballot(3, C)]


def test_no_election_begins_while_the_leader_works(voter):
    answers(voter, B, Append(3, 13, 2, 11, ()))
    voter.enter(C, 10.0)
    assert voter.next_timeout == 13.0
    assert [answers(voter, C, Ask(4, 13, 2, True), now)[0].granted for now in (11.9, 12.0)] == [False, True]
    voter.leave(B, 12.0)
    assert voter.next_timeout == 12.05
    voter.handle_timeout(12.05)
    assert sent(voter) == [(C, Ask(4, 13, 2, True))]


def test_half_of_the_voters_begin_no_election(voter):
    answers(voter, B, Append(3, 13, 2, 11, (Entry(3, b"", (*VOTERS, b"d" * 16)),)))
    voter.leave(B, 10.0)
    voter.handle_timeout(11.0)
    assert sent(voter) == []
    answers(voter, C, Append(4, 13, 2, 11, entries(4)))
    assert voter.voters == VOTERS, "the change of the voters was replaced with its entry"


def test_a_leader_sends_heartbeats_until_its_majority_is_silent(leader):
    assert leader.next_timeout == 10.5
    for now, heartbeats in ((11.5, 2), (12.0, 0)):
        leader.handle_timeout(now)
        assert [message for _, message in sent(leader)] == [Append(4, 14, 4, 11, ())] * heartbeats
    assert not leader.leader


def test_an_entry_of_an_earlier_term_is_not_committed_alone(leader):
    """Figure 8 of the Raft paper: such an entry can still be replaced, although a majority has it."""
    for message in (Stored(4, 13, False), Stored(3, 14, False)):
        assert answers(leader, B, message) == []
    assert not leader.change_voters((A, B), 10.0)
    assert answers(leader, B, Stored(4, 14, False)) == [Append(4, 14, 4, 14, ())]
    assert answers(leader, C, Stored(4, 14, False)) == []
    leader.leave(C, 10.0)
    assert not leader.change_voters((A, C), 10.0), "the new voters would have no majority"


def test_a_leader_sends_each_member_what_it_lacks(leader):
    leader.enter(C, 10.0)
    assert sent(leader) == [(C, Append(4, 14, 4, 11, ()))]
    everything = Append(4, 10, 1, 11, entries(1, 2, 2, 4))
    assert answers(leader, C, Stored(4, 10, True)) == [everything]
    assert answers(leader, C, Stored(4, 9, True)) == [Install(4, Base(10, 1, VOTERS)), everything]


def test_unconfirmed_entries_are_limited_to_128_or_one_full_message(leader):
    answers(leader, B, Stored(4, 14, False))
    leader.propose((Entry(4, bytes(1024)),) * 1000, 10.0)
    assert [(member, append.place + len(append.entries)) for member, append in sent(leader)] == [(B, 270), (C, 128)]
    assert answers(leader, C, Stored(4, 14, False))[0][:2] == (4, 128)
    assert len(answers(leader, B, Stored(4, 270, False))[-1].entries) == 256


def test_a_defective_member_stops_no_other(leader):
    """Its confirmations named entries that do not exist, and ended the threads of the leader. A term near the highest
    number would have left none for later elections."""
    for message in (
        Stored(4, 15, False),
        Stored(4, 15, True),
        Vote(1 << 61, False, False),
        Ask(1 << 61, 0, 0, False),
        Append(1 << 61, 0, 0, 0, ()),
        Append(4, 0, 0, 0, ()),
        Install(4, Base(1000, 4, VOTERS)),
        Install(5, Base(1000, 4, ())),
        Install(5, Base(1000, 6, VOTERS)),
    ):
        with pytest.raises(DecodeError):
            leader.receive(B, message, 10.0)
    assert answers(leader, C, Stored(4, 14, False)) == [Append(4, 14, 4, 14, ())]
