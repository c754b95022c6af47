"""The election of one group as a state machine, without node, network and clock."""

import random
from collections import deque

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import peer_id
from zyre.core.elections.election import Ballot, Election
from zyre.wire.zre import ELECT, LEADER

A, B, C, D = (peer_id(number) for number in (1, 2, 3, 4))


def test_a_node_that_is_no_candidate_starts_no_wave():
    election = Election(A)
    assert election.start([B]) == Ballot()
    assert election.on_arrival(B, [B]) == Ballot()
    assert election.lead([]) == Ballot()


def test_a_candidate_sends_its_wave_to_all_members_or_waits_for_some():
    election = Election(A, candidate=True)
    assert election.on_arrival(None, []) == Ballot()
    assert election.on_arrival(C, [B, C]) == Ballot(((ELECT, A, (B, C)),))
    assert election.is_running


def test_a_wave_is_passed_on_to_all_but_its_sender_and_returned_after_all_have_echoed():
    election = Election(C)
    assert election.on_elect(A, A, [A, B]) == Ballot(((ELECT, A, (B,)),))
    assert election.on_elect(B, A, [A, B]) == Ballot(((ELECT, A, (A,)),))


def test_the_only_other_member_echoes_at_once():
    assert Election(B).on_elect(A, A, [A]) == Ballot(((ELECT, A, (A,)),))


def test_only_a_lower_id_replaces_a_wave():
    election = Election(D)
    election.on_elect(B, B, [A, B, C])
    assert election.on_elect(A, A, [A, B, C]) == Ballot(((ELECT, A, (B, C)),))
    assert election.on_elect(C, B, [A, B, C]) == Ballot()
    assert election.wave is not None
    assert election.wave.candidate == A


def test_a_candidate_answers_a_weaker_wave_with_its_own():
    """Regression test: a leader accepted the wave of a later, weaker candidate and gave up its leadership."""
    election = Election(A, candidate=True, leader=A)
    assert election.on_elect(B, B, [B, C]) == Ballot(((ELECT, A, (B, C)),))


def test_a_candidate_with_all_echoes_leads_and_announces_it():
    election = Election(A, candidate=True)
    election.start([B, C])
    assert election.on_elect(B, A, [B, C]) == Ballot()
    assert election.on_elect(C, A, [B, C]) == Ballot(((LEADER, A, (B, C)),), elected=A)
    assert (election.leader, election.wave) == (A, None)


def test_a_result_is_passed_on_once_and_accepted_only_from_the_leader():
    election = Election(C)
    election.on_elect(A, A, [A, B])
    assert election.on_leader(B, A, [A, B]) == Ballot(((LEADER, A, (A, B)),))
    assert election.on_leader(A, A, [A, B]) == Ballot(elected=A)
    assert election.on_leader(A, A, [A, B]) == Ballot(), "an unchanged leader is no news"


def test_a_node_does_not_lead_because_others_say_so():
    assert Election(A).on_leader(B, A, [B]) == Ballot()
    assert Election(A).leader is None


def test_a_leader_does_not_give_way_to_a_weaker_one():
    """After a partition there may be two leaders with crossing results. One of them must stay leader."""
    stronger, weaker = Election(A, candidate=True, leader=A), Election(B, candidate=True, leader=B)
    assert stronger.on_leader(B, B, [B]) == Ballot(((ELECT, A, (B,)),))
    assert weaker.on_leader(A, A, [A]) == Ballot(elected=A)
    assert weaker.on_elect(A, A, [A]) == Ballot(((ELECT, A, (A,)),))
    assert stronger.on_elect(B, A, [B]) == Ballot(((LEADER, A, (B,)),))
    assert stronger.leader == weaker.leader == A


def test_the_echo_of_a_departed_member_is_not_needed():
    election = Election(C)
    election.on_elect(A, A, [A, B])
    assert election.on_departure(B, [A]) == Ballot(((ELECT, A, (A,)),))


@pytest.mark.parametrize("candidate", [True, False])
def test_the_last_member_leads_if_it_is_a_candidate(candidate):
    election = Election(A, candidate=candidate, leader=B)
    assert election.on_departure(B, []).elected == (A if candidate else None)
    assert election.leader == (A if candidate else None)


def test_a_new_member_gets_the_current_wave():
    election = Election(C, candidate=True)
    election.on_elect(A, A, [A, B])
    assert election.on_arrival(D, [A, B, D]) == Ballot(((ELECT, A, (D,)),))


def test_a_stronger_candidate_restarts_its_wave_for_a_new_member():
    election = Election(A, candidate=True)
    election.start([B])
    assert election.on_arrival(C, [B, C]) == Ballot(((ELECT, A, (B, C)),))


def test_the_departure_of_the_leader_starts_an_election():
    election = Election(B, candidate=True, leader=A)
    assert election.on_departure(A, [C]) == Ballot(((ELECT, B, (C,)),))
    assert election.leader is None


def test_the_departure_of_another_member_starts_no_election():
    election = Election(B, candidate=True, leader=A)
    assert election.on_departure(C, [A]) == Ballot()
    assert election.leader == A


def test_a_late_echo_does_not_elect_a_node_that_has_accepted_another():
    """Regression test: libzyre's echo arrived after its own LEADER, and both nodes called themselves leader."""
    election = Election(D, candidate=True)
    election.on_arrival(C, [C])
    assert election.on_leader(C, C, [C]).elected == C
    assert election.on_elect(C, D, [C]) == Ballot()
    assert election.leader == C


def test_the_wave_of_a_departed_member_is_outdated_until_it_returns():
    """Regression test: a slower member passed on the wave of the departed leader, which suppressed all others."""
    election = Election(D, candidate=True)
    election.on_departure(A, [B])
    assert election.is_outdated(A, [B])
    assert not election.is_outdated(B, [B])
    assert not election.is_outdated(A, [A, B])


def test_a_candidate_that_noticed_the_departure_first_gets_its_echo():
    """Regression test: libzyre's wave was ignored because that of the departed leader was stronger."""
    election = Election(D, candidate=True)
    election.on_elect(A, A, [A, B])
    assert election.on_elect(B, B, [A, B]) == Ballot()
    assert election.on_departure(A, [B]) == Ballot(((ELECT, B, (B,)),))


def test_the_wave_of_a_departed_candidate_is_dropped():
    election = Election(C, candidate=True)
    election.on_elect(A, A, [A, B])
    assert election.on_departure(A, [B]) == Ballot(((ELECT, C, (B,)),))


@pytest.mark.parametrize(
    ("election", "members", "elected"),
    [
        (Election(A, candidate=True), [], A),
        (Election(A, candidate=True), [B], None),
        (Election(A), [], None),
        (Election(A, candidate=True, leader=A), [], None),
    ],
)
def test_election_timeout(election, members, elected):
    assert election.on_timeout(members).elected == elected


def test_a_candidate_without_all_echoes_leads_after_the_timeout():
    election = Election(A, candidate=True)
    election.start([B])
    assert election.on_timeout([B]) == Ballot(((LEADER, A, (B,)),), elected=A)


# -- a group with fixed members, and messages in random order ----------------------------------------------------------


def run(ids, candidates, entropy):
    """Run an election. Candidates start at random times, some of them a second time after another's wave. Messages on
    one link stay in order, and the order between links is random. The election timeout passes when no messages are
    left."""
    elections = {peer: Election(peer, candidate=peer in candidates) for peer in ids}
    links = {}
    starting = sorted(candidates)
    steps = 0

    def others(peer):
        return [other for other in ids if other != peer]

    def send(peer, ballot):
        for message_id, candidate, voters in ballot.messages:
            for voter in voters:
                links.setdefault((peer, voter), deque()).append((message_id, candidate))

    def patience_over():
        running = [peer for peer in ids if elections[peer].is_running]
        for peer in running:
            send(peer, elections[peer].on_timeout(others(peer)))
        return bool(running)

    while starting or any(links.values()) or patience_over():
        steps += 1
        assert steps < 5000, "an election ends"
        busy = [key for key in sorted(links) if links[key]]
        if starting and (not busy or entropy.random() < 0.2):
            peer = starting.pop(entropy.randrange(len(starting)))
            send(peer, elections[peer].on_arrival(None, others(peer)))
            continue
        sender, receiver = entropy.choice(busy)
        message_id, candidate = links[sender, receiver].popleft()
        election = elections[receiver]
        handle = election.on_elect if message_id == ELECT else election.on_leader
        send(receiver, handle(sender, candidate, others(receiver)))
    return elections


@given(st.integers(2, 6), st.data())
def test_a_fixed_group_elects_its_lowest_candidate_in_any_order(size, data):
    """Invariant: the election ends, and all members have the lowest candidate as leader, in any order of messages."""
    ids = [peer_id(number) for number in range(1, size + 1)]
    candidates = data.draw(st.sets(st.sampled_from(ids), min_size=1))
    elections = run(ids, candidates, random.Random(data.draw(st.integers(0, 2**32))))
    assert {election.leader for election in elections.values()} == {min(candidates)}


@given(st.data())
def test_any_sequence_of_votes_is_handled(data):
    """Invariant: no sequence of inputs raises an exception, messages go only to members, and each input causes at most
    one message to each."""
    election = Election(B, candidate=data.draw(st.booleans()))
    members = [A, C]
    for _ in range(data.draw(st.integers(0, 20))):
        verb = data.draw(st.sampled_from(["elect", "leader", "arrive", "depart", "patience"]))
        who, candidate = data.draw(st.sampled_from([A, C, D])), data.draw(st.sampled_from([A, B, C, D]))
        if verb == "elect" and who in members:
            ballot = election.on_elect(who, candidate, members)
        elif verb == "leader" and who in members:
            ballot = election.on_leader(who, candidate, members)
        elif verb == "arrive":
            members = sorted({*members, who})
            ballot = election.on_arrival(who, members)
        elif verb == "depart" and who in members:
            members = [member for member in members if member != who]
            ballot = election.on_departure(who, members)
        else:
            ballot = election.on_timeout(members)
        assert len(ballot.messages) <= 2
        assert ballot.elected in (None, election.leader)
        assert ballot.elected != B or election.candidate, "who does not stand does not lead"


def test_the_old_wave_of_a_restarted_candidate_is_dropped_after_two_timeouts():
    """Late echoes return its old wave to all members, while it is present again with the same identity."""
    election = Election(peer_id(5), candidate=True)
    members = (peer_id(1), peer_id(7))
    election.on_elect(peer_id(7), peer_id(1), members)
    assert election.on_timeout(members) == Ballot()
    ballot = election.on_timeout(members)
    assert ballot.messages == ((ELECT, peer_id(5), members),)
    assert election.on_timeout(members).elected == peer_id(5)


def test_the_limit_of_foreign_votes_grows_with_the_group_and_begins_again_after_ten_seconds():
    election = Election(A)
    assert sum(election.accepts_foreign_vote(2, 0.0) for _ in range(300)) == 240
    assert [election.accepts_foreign_vote(2, now) for now in (9.0, 10.0)] == [False, True]
