"""Elections among simulated nodes: all members agree on one leader, in any order of starts and failures.

With libzyre's counting of echoes, up to one election in three ended without a result, because it waited for members
that had joined or left during the election, or counted them twice.
"""

from itertools import pairwise

import pytest

from zyre.config import NodeConfig, Timing
from zyre.core.elections.election import Ballot, Election
from zyre.events import Leader
from zyre.identity import PeerId
from zyre.sim.world import SimNode, World
from zyre.wire.zre import ELECT, LEADER

GROUP = "G"
CONFIG = NodeConfig(timing=Timing.within(3.0))
SEEDS = range(12)
STAGGER = (0.0, 0.0, 0.001, 0.01, 1.0)
"""Seconds between two starts. Within the network's latency, nodes meet while others are still electing."""


def gather(seed, candidates, members):
    """Start a group of nodes at about the same time, candidates first."""
    world = World(seed)
    nodes = [
        world.node(f"node {number}", groups=[GROUP], config=CONFIG, start=False)
        for number in range(candidates + members)
    ]
    for node in nodes[:candidates]:
        node.contest(GROUP)
    for node in nodes:
        node.start()
        world.run_for(world.entropy.choice(STAGGER))
    world.run_for(2 * CONFIG.timing.alone)
    return world, nodes


def leaders(nodes):
    return {node.machine.leases.leader(GROUP) for node in nodes}


@pytest.mark.full
@pytest.mark.parametrize(("candidates", "members"), [(1, 1), (2, 0), (2, 1), (3, 0), (3, 2), (2, 3), (5, 3)])
def test_all_members_elect_the_lowest_candidate(candidates, members):
    for seed in SEEDS:
        _, nodes = gather(seed, candidates, members)
        assert leaders(nodes) == {min(node.uuid for node in nodes[:candidates])}, f"seed {seed}"


ENDS = {
    "is killed": SimNode.kill,
    "stops": SimNode.stop,
    "leaves the group": lambda node: node.leave(GROUP),
}


@pytest.mark.full
@pytest.mark.parametrize("end", ENDS.values(), ids=ENDS)
@pytest.mark.parametrize(("candidates", "members"), [(2, 0), (2, 1), (3, 2), (2, 3)])
def test_all_members_elect_a_new_leader_when_the_old_one(candidates, members, end):
    for seed in SEEDS:
        world, nodes = gather(seed, candidates, members)
        leader = min(nodes[:candidates], key=lambda node: node.uuid)
        end(leader)
        world.run_for(CONFIG.timing.expired + 2 * CONFIG.timing.alone)
        rest = [node for node in nodes if node is not leader]
        following = min(node.uuid for node in nodes[:candidates] if node is not leader)
        assert leaders(rest) == {following}, f"seed {seed}"


def test_a_member_without_elections_only_delays_the_result():
    """A node such as zeromq-pyre ignores elections. The candidate stops waiting for its echo after the timeout."""
    world = World()
    candidate, deaf = (world.node(name, groups=[GROUP], config=CONFIG) for name in ("candidate", "deaf"))
    world.run_for(1.0)
    deaf.stall()
    candidate.contest(GROUP)
    world.run_for(CONFIG.timing.alone + 0.1)
    assert deaf.uuid in candidate.peers
    assert candidate.machine.leases.leader(GROUP) == candidate.uuid


@pytest.mark.slow
def test_each_leader_is_reported_once():
    for seed in SEEDS:
        _, nodes = gather(seed, candidates=3, members=1)
        for node in nodes:
            told = [event.peer for event in node.events if isinstance(event, Leader)]
            assert all(before != after for before, after in pairwise(told)), f"seed {seed}"


def test_a_late_wave_of_a_crashed_candidate_is_dropped():
    """A member that has not noticed the candidate's crash may pass its wave on, and a low id suppresses other waves."""
    dead, member, own = (PeerId(digit * 32) for digit in "123")
    election = Election(own, candidate=True)
    election.start([member])
    election.on_elect(member, dead, [member])
    assert not election.is_running
    assert election.on_timeout([member]) == Ballot(((ELECT, own, (member,)),))
    assert election.on_timeout([member]) == Ballot(((LEADER, own, (member,)),), elected=own)
