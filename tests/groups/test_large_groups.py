"""Leaders and locks in groups with more members than ``Limits.mesh``."""

import errno
from unittest.mock import Mock, patch

import pytest

import zyre
from tests.groups.crowd import CONFIG, crowd, links
from tests.support.extensions import without
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre.core.elections.lease_state import Claim, VoterState
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.errors import DecodeError
from zyre.wire.elections.polls import CODEC, Answer, Outcome, Poll
from zyre.wire.zre import HEADER_SIZE

pytestmark = pytest.mark.slow
both_kinds = pytest.mark.parametrize("size", [None, 25], ids=["lowest", "majority"])


def leaders(nodes):
    return {node.leader("ALL") for node in nodes}


def elect(lan, nodes, size):
    for node in nodes:
        node.group("ALL").contest(size=size)
    lan.run_for(5)
    (leader,) = (node for node in nodes if {node.uuid} == leaders(nodes))
    return leader


def sent(nodes):
    return sum(node._host.machine.counters.sent for node in nodes)


def warnings_of(node):
    """A list that gets the warnings of a node's core, which the simulator drops."""
    node._host.driver._warn = (texts := []).append
    return texts


def told(lan, node):
    return [event for event in lan.sims(node)[0].events if isinstance(event, (zyre.Leader, zyre.Leaderless))]


@both_kinds
def test_all_contest_over_few_connections_and_a_newcomer_follows(lan, size):
    nodes = crowd(lan, 24, 12)
    leader = elect(lan, nodes, size)
    before = sent(nodes)
    lan.run_for(4)
    assert sent(nodes) - before < 4 * 24 * (4 + 4), "signs of life, and a tree instead of floods"
    assert links(nodes) < 9
    assert leaders(crowd(lan, 1, 5)) == {leader.uuid}
    assert {len(told(lan, node)) for node in nodes} == {1}


@pytest.mark.parametrize("size", [None, 9])
def test_leader_and_holder_stay_while_the_group_grows_and_shrinks(lan, size):
    nodes = crowd(lan, 6)
    leader, lock = elect(lan, nodes, size), nodes[0].group("ALL").lock("door", size=9, lease=3)
    holding = lan.spawn(lock.acquire, on=nodes[0])
    before = told(lan, leader)
    late = crowd(lan, 3, 8)
    waiting = lan.spawn(nodes[1].group("ALL").lock("door", size=9, lease=3).acquire, on=nodes[1])
    assert leaders(nodes + late) == {leader.uuid}
    for node in late:
        lan.kill(node)
    lan.run_for(8)
    assert (leaders(nodes), told(lan, leader)) == ({leader.uuid}, before)
    assert (lock.token, waiting.finished) == (holding.result, False)


def test_votes_of_the_small_group_are_released_when_it_has_grown(lan):
    nodes, late = crowd(lan, 4, 0), crowd(lan, 5, 12, groups=[])
    lan.spawn(nodes[0].group("ALL").lock("door", size=30).acquire, on=nodes[0])
    lan.run_for(0.1)
    vote = lan.sims(nodes[1])[0].machine.leases.voter_state("ALL", "door")
    assert vote.holder == nodes[0].uuid
    for node in late:
        node.join("ALL")
    lan.run_for(2)
    assert vote.holder is None


def test_voters_of_a_failed_claim_support_the_leader_again(lan):
    nodes = crowd(lan, 13, 8)
    leader = elect(lan, nodes, 13)
    others = [node for node in nodes if node is not leader]
    lan.partition(others[:4])
    lan.run_for(5)
    lan.heal()
    lan.run_for(12)
    for node in others[4:8]:
        lan.kill(node)
    lan.run_for(6)
    assert leaders(others[:4]) == {leader.uuid}
    assert len(told(lan, leader)) == 1


def test_a_leader_that_leaves_and_joins_at_once_is_replaced(lan):
    first, *others = nodes = sorted(crowd(lan, 16, 10), key=lambda node: node.uuid)
    elect(lan, nodes, None)
    first.leave("ALL")
    first.join("ALL")
    lan.run_for(5)
    assert leaders(nodes) == {others[0].uuid}


def test_all_take_turns_at_a_lock_without_floods(lan):
    nodes, tokens = crowd(lan, 24, 12), []

    def program(node):
        with node.group("ALL").lock("door") as token:
            tokens.append(token)
            lan.sleep(0.05)

    before = sent(nodes)
    for node in nodes:
        lan.spawn(program, node)
    lan.run_until(lambda: len(tokens) == 24, within=8)
    assert tokens == sorted(set(tokens))
    assert sent(nodes) - before < 24 * 24 * 8


def test_a_holder_that_stops_frees_the_lock(lan):
    first, second, *_ = crowd(lan, 20, 12)
    lan.spawn(first.group("ALL").lock("door").acquire, on=first)
    lan.run_for(1)
    waiting = lan.spawn(second.group("ALL").lock("door").acquire, on=second)
    lan.run_for(1)
    assert not waiting.finished
    first.stop()
    lan.run_until(lambda: waiting.finished, within=4)


def test_a_node_without_roster_takes_part_up_to_the_limit_and_is_named_above_it(lan):
    (old,), nodes = crowd(lan, 1, 0, extensions=without("roster")), crowd(lan, 9)
    texts, leader = warnings_of(nodes[0]), elect(lan, nodes[:2], 10)
    (text,) = texts
    assert "take no part in its leaders and locks: n0. Run them with this version" in text
    assert old.leader("ALL") is None
    for call in (old.group("ALL").contest, old.group("ALL").lock("door").acquire):
        with pytest.raises(zyre.UsageError, match="has 9 other nodes"):
            call()
    for node in nodes[6:]:
        node.leave("ALL")
    lan.run_until(lambda: old.leader("ALL") == leader.uuid, within=5)


def test_a_leader_without_roster_gets_no_second_one_beside_it(lan):
    old, nodes = crowd(lan, 1, 0, extensions=without("roster")), crowd(lan, 3)
    leader = elect(lan, old, None)
    nodes += crowd(lan, 6)
    for node in nodes:
        node.contest("ALL")
    lan.run_for(6)
    assert leaders(nodes) == {leader.uuid, None}
    lan.kill(leader)
    lan.run_for(8)
    assert leaders(nodes) == {min(node.uuid for node in nodes)}


def test_a_size_that_counts_only_the_candidates_is_named(lan):
    texts = warnings_of(elect(lan, crowd(lan, 3), 3))
    group = crowd(lan, 6)[0].group("ALL")
    assert ["members, but size=3" in text for text in texts] == [True]
    for call in (lambda: group.contest(size=3), group.lock("door", size=3).acquire):
        with pytest.raises(zyre.UsageError, match="has 9 members, but size=3"):
            call()


@pytest.mark.parametrize("size", [None, 9])
def test_an_election_waits_for_a_descriptor_to_load_its_code(lan, size):
    nodes = crowd(lan, 9)
    with patch("zyre.core.elections.polling.large_groups._load", Mock(side_effect=OSError(errno.EMFILE, "none left"))):
        nodes[0].group("ALL").contest(size=size)
        lan.run_for(3)
    assert leaders(nodes) == {None}
    lan.run_until(lambda: leaders(nodes) == {nodes[0].uuid}, within=5)


def test_a_checkpoint_keeps_the_polls(lan):
    nodes = crowd(lan, 9)
    for node in nodes:
        node.contest("OTHER")
    elect(lan, nodes, 9)
    for sim in lan.sims(nodes):
        copy = thaw(freeze(sim.machine))
        for machine in (copy, sim.machine):
            machine.handle_timeout(sim.box.clock.now() + 2)
        assert copy.take_effects() == sim.machine.take_effects()


def test_a_vote_counts_once_and_only_for_a_member(lan):
    node, *others = crowd(lan, 9, 8)
    node.group("ALL").contest(size=9)
    (sim,) = lan.sims(node)
    campaigns = sim.machine.leases._campaigns
    own = campaigns._topics["ALL", ""].own_round

    def receive(message):
        record = sim.machine.directory.by_id[own.awaited[0]]
        campaigns.receive(record, bytes(HEADER_SIZE) + CODEC.encode(message), sim.box.clock.now())

    def vote(*voters):
        receive(Answer(*own.poll[:4], 0, len(voters), 0, None, b"".join(voters)))

    vote(*[other.uuid.octets for other in others[:3]] * 2, bytes(16))
    with pytest.raises(DecodeError):
        vote(b"short")
    with pytest.raises(DecodeError):
        receive(Poll("ALL", "", others[0].uuid, 1, 0, 1 << 44, 1000))
    assert node.leader("ALL") is None
    vote(others[3].uuid.octets)
    assert node.leader("ALL") == node.uuid


def test_a_release_follows_a_poll_that_it_has_crossed(lan):
    """A neighbour that had the release before the poll kept its vote for a whole lease."""
    sim, *others = lan.sims(crowd(lan, 9, 12))
    campaigns, origin = sim.machine.leases._polling(), lan.world.new_identity()
    first, second, *rest = campaigns._large.electorate("ALL").neighbours
    campaigns._topic("ALL", "door", sim.box.clock.now()).pruned.update(rest)
    poll, release = Poll("ALL", "door", origin, 1, 0, 5, 10_000), Outcome("ALL", "door", origin, 1, 0, 5, 0, None)
    for peer, message in ((first, poll), (second, release)):
        record = sim.machine.directory.by_id[peer]
        campaigns.receive(record, bytes(HEADER_SIZE) + CODEC.encode(message), sim.box.clock.now())
    sim.driver._settle()
    lan.run_for(1)
    votes = [other.machine.leases.voter_state("ALL", "door") for other in others]
    assert {(vote.highest, vote.holder) for vote in votes} == {(5, None)}


def test_backing_a_holder_neither_breaks_a_vote_nor_repeats_a_term():
    voter = VoterState()
    assert voter.vote("rival", 9, 3, 0, True)
    assert not voter.back("holder", 5, 3, 2, True)
    assert not voter.back("holder", 5, 3, 4, False)
    assert voter.back("holder", 5, 3, 4, True)
    assert not voter.vote("rival", 10, 3, 5, True)
    assert not voter.vote("holder", 9, 3, 5, True)
    assert not voter.back("holder", 4, 3, 5, True)
    assert not voter.release("holder", 4)
    assert voter.release("holder", 5)


def test_a_late_majority_neither_shortens_nor_revives_a_lease():
    claim = Claim("ALL", "door", 10, 0, held=True, held_until=12)
    assert not claim.extend(asked_at=2, now=5)
    assert not claim.extend(asked_at=11, now=12)
    assert claim.extend(asked_at=11, now=11.5)


@pytest.mark.full
def test_real_nodes_elect_and_lock():
    def program(node):
        node.contest("ALL")
        lock = node.group("ALL").lock("door", size=12, lease=3)
        token = lock.acquire(3 * PATIENCE)
        lock.release()
        return token

    with meeting(*"abcdefghijkl", groups=["ALL"], config=CONFIG) as nodes:
        tokens = in_threads(*(lambda node=node: program(node) for node in nodes), timeout=4 * PATIENCE)
        assert len(set(tokens)) == 12
        until(lambda: leaders(nodes) == {min(node.uuid for node in nodes)})
