"""Leaders in a large cluster."""

import pytest

from tests.core.overlay.rig import lost
from zyre.events import Leader
from zyre.wire import zre

from .cluster import Cluster, events, identity


def leaders(nodes):
    return {events(node, Leader)[-1].peer if events(node, Leader) else None for node in nodes}


@pytest.mark.slow
def test_a_small_group_elects_a_leader_and_another_one_after_a_crash():
    cluster = Cluster().settled()
    members = sorted(cluster.nodes[:5], key=identity)
    for node in members:
        node.host.driver.contest("few")
    cluster.world.run_for(70.0)  # long enough for the connections to close
    assert leaders(members) == {identity(members[0])}
    members[0].kill()
    cluster.world.run_for(5.0)
    assert leaders(members[1:]) == {identity(members[1])}


@pytest.mark.full
def test_a_group_that_is_too_large_connects_not_everyone_and_elects_when_it_has_shrunk():
    cluster = Cluster(100)
    for node in cluster.nodes:
        node.host.driver.contest("all")
        node.host.driver.claim("all", "lock", 5.0, 0)
    cluster.settled()
    assert sum(node.transport.link_count for node in cluster.nodes) < 100 * 35
    rest = sorted(cluster.nodes[:10], key=identity)
    for node in cluster.nodes[10:]:
        node.host.driver.leave("all")
    cluster.world.run_for(15.0)
    assert leaders(rest) == {identity(rest[0])}


def test_an_election_waits_until_its_group_is_small_enough(rig, peer):
    rig.learn(2, 3)
    rig.machine.contest("all", rig.now)
    rig.run_for(3.0)
    assert not rig.told(zre.ELECT)
    rig.table.merge([lost(2), lost(3)])
    rig.run_for(1.0)
    assert rig.told(zre.ELECT, peer)
