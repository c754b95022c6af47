"""Membership in a large cluster, with crashes, pauses and cuts."""

import random

import pytest

from tests.support.extensions import without
from zyre.config import Limits, NodeConfig
from zyre.core.effects import FewDescriptors, LinkFailed, LinkLost, PeerRefused
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.events import Collision, Evasive, Exit, Join, Leave, Updated
from zyre.sim import Conditions, Fixed
from zyre.wire.discovery.beacon import Beacon, encode_beacon

from .cluster import Cluster, events, gone, identity, names


@pytest.mark.slow
def test_all_know_all_with_eight_connections_each():
    cluster = Cluster(100).settled()
    assert cluster.most_links() == 8
    assert not gone(cluster.nodes)
    assert sum(peer.link == "on demand" for peer in cluster.nodes[0].peers) >= 91
    assert cluster.nodes[0].host.statistics().peers == 99


def test_a_small_cluster_is_a_full_mesh_without_a_roster():
    cluster = Cluster(30, config=NodeConfig()).settled()
    assert {node.transport.link_count for node in cluster.nodes} == {29}
    assert not any(node.machine.overlay.is_running for node in cluster.nodes)


def test_a_cluster_that_grows_slowly_closes_connections_without_an_event():
    cluster = Cluster(2)
    for number in range(38):
        cluster.world.run_for(1.0)
        cluster.nodes.append(cluster.add(f"later{number}"))
    cluster.settled()
    assert cluster.most_links() == 8
    assert not gone(cluster.nodes)


@pytest.mark.full
def test_a_small_cluster_that_starts_at_once_becomes_a_full_mesh():
    cluster = Cluster(40, config=NodeConfig(limits=Limits(mesh=48))).settled()
    assert cluster.most_links() == 8
    cluster.world.run_for(10.0)
    assert {node.transport.link_count for node in cluster.nodes} == {39}
    assert not gone(cluster.nodes)


def test_invalid_datagrams_do_not_make_a_cluster_large():
    node = Cluster(3, config=NodeConfig()).settled().nodes[0]
    node.host.on_datagrams([(b"junk", ("10.0.0.200", 40000))] * 256)
    assert not node.machine.overlay.is_running


def test_beacons_of_nodes_that_do_not_exist_hide_neither_invalid_datagrams_nor_a_new_node():
    cluster, chance = Cluster(3, config=NodeConfig()).settled(), random.Random(1)
    source = ("10.0.0.200", 40000)
    for _ in range(20):
        for node in cluster.nodes:
            ghosts = [
                (encode_beacon(Beacon(chance.randbytes(16), chance.randrange(1, 60000))), source) for _ in range(40)
            ]
            node.host.on_datagrams([*ghosts, *[(b"junk", source)] * 100])
        cluster.world.run_for(0.25)
    for node in cluster.nodes:
        assert node.machine.counters.violations["beacon_malformed"] == 2000
        assert not node.machine.overlay.samples_beacons()
    cluster.add("new")
    assert cluster.agree() < 1.5
    cluster.world.run_for(30.0)
    assert {node.transport.link_count for node in cluster.world.alive} == {3}
    assert not gone(cluster.nodes)


def test_a_new_node_greets_few_others_while_their_answers_are_late():
    cluster = Cluster(50, config=NodeConfig()).settled()
    cluster.world.change_weather(Conditions(Fixed(1.5)), 6.0)
    new = cluster.add("new")
    cluster.world.run_for(2.9)
    assert 2 <= new.transport.link_count <= 8
    cluster.agree()
    assert not gone(cluster.nodes)


@pytest.mark.full
@pytest.mark.parametrize("report", [PeerRefused("no descriptors", "10.0.0.1"), FewDescriptors(), None])
def test_only_a_lack_of_descriptors_makes_a_small_cluster_keep_to_neighbours(report):
    cluster = Cluster(40, config=NodeConfig()).settled()
    node = cluster.nodes[0]
    link = next(iter(node.machine.directory)).link
    node.host.on_report(LinkFailed(link) if report is None else report)
    cluster.world.run_for(30.0)
    assert cluster.most_links() == (39 if report is None else 8)


@pytest.mark.full
def test_nodes_without_beacons_meet_through_one_address():
    cluster = Cluster(broadcasts=False)
    for node in cluster.nodes[1:]:
        node.connect(cluster.nodes[0])
    cluster.settled().world.run_for(5.0)
    assert cluster.most_links() == 8
    assert not gone(cluster.nodes)


@pytest.mark.parametrize(("end", "reason"), [("kill", "crashed"), ("stop", "left")])
def test_all_know_within_a_second_when_a_tenth_ends(end, reason):
    cluster = Cluster(40).settled()
    for node in cluster.nodes[:4]:
        getattr(node, end)()
    assert cluster.agree() < 1.0
    assert {event.reason for node in cluster.nodes[4:] for event in events(node, Exit)} == {reason}
    assert gone(cluster.nodes[4:]) == names(cluster.nodes[:4])


@pytest.mark.full
def test_a_neighbour_that_has_missed_a_crash_tests_the_peer_when_it_is_reported():
    cluster = Cluster().settled()
    watcher = cluster.nodes[0]
    victim = next(node for node in cluster.nodes[1:] if node not in cluster.strangers(watcher))
    watcher.machine._report_handlers[LinkLost] = lambda lost, now: None
    victim.kill()
    assert cluster.agree() < 1.5


@pytest.mark.slow
def test_the_rest_agrees_after_most_have_crashed():
    cluster = Cluster(100).settled()
    for node in cluster.nodes[20:]:
        node.kill()
    cluster.agree()
    assert gone(cluster.nodes[:20]) == names(cluster.nodes[20:])


@pytest.mark.slow
@pytest.mark.parametrize("same_identity", [False, True])
def test_a_restarted_node_replaces_its_former_process(same_identity):
    cluster = Cluster().settled()
    cluster.nodes[0].kill()
    cluster.world.restart(cluster.nodes[0], same_identity=same_identity)
    cluster.world.run_for(2.0)
    assert all(len(events(node, Exit)) == 1 for node in cluster.nodes[1:])
    cluster.settled().agree(within=0)
    assert {len(events(node, Exit)) for node in cluster.nodes[1:]} == {1}


def test_of_two_nodes_with_one_identity_the_later_one_stays():
    cluster = Cluster().settled()
    first, *others = cluster.nodes
    second = cluster.add("twin", identity=identity(first))
    cluster.world.run_for(15.0)
    assert [event.lost for event in events(first, Collision)] == [True]
    cluster.agree([second, *others], within=0)


@pytest.mark.full
@pytest.mark.parametrize(("seconds", "is_gone"), [(7.0, False), (13.0, True)])
def test_paused_nodes_are_gone_only_after_ten_seconds_and_come_back(seconds, is_gone):
    cluster = Cluster().settled()
    paused = cluster.nodes[:6]
    for node in paused:
        node.host.stall()
    cluster.world.run_for(seconds)
    cluster.world.heal()
    cluster.settled().agree(within=0)
    assert gone(cluster.nodes[6:]) == (names(paused) if is_gone else set())
    assert not gone(paused)


@pytest.mark.full
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("few", [1, 8, 40])
def test_both_sides_of_a_cut_lose_only_each_other_and_learn_of_changes_afterwards(few, seed):
    cluster = Cluster(80, seed).settled()
    here, there = cluster.nodes[:few], cluster.nodes[few:]
    cluster.world.partition(here, there)
    assert cluster.agree(here, there) < 25.0
    here[0].host.driver.set_header("role", "new")
    there[0].join("late")
    cluster.world.heal()
    cluster.settled().agree(within=0)
    assert (gone(here), gone(there)) == (names(there), names(here))
    assert all(node.peers[identity(here[0])].headers["role"] == "new" for node in there)
    assert all("late" in node.peers[identity(there[0])].groups for node in here)


@pytest.mark.full
def test_a_short_cut_of_one_node_removes_no_peer():
    cluster = Cluster().settled()
    cluster.world.partition(cluster.nodes[:1], cluster.nodes[1:])
    cluster.world.run_for(6.5)
    cluster.world.heal()
    cluster.world.run_for(20.0)
    assert not gone(cluster.nodes)


@pytest.mark.full
def test_nodes_that_cannot_reach_each_other_are_not_reported_as_gone():
    cluster = Cluster().settled()
    cluster.world.partition(cluster.nodes[:10], cluster.nodes[10:20])
    cluster.world.run_for(40.0)
    assert not gone(cluster.nodes)


def test_a_change_of_headers_and_groups_causes_one_event_at_each_node():
    cluster = Cluster().settled()
    node, *others = cluster.nodes
    node.host.driver.set_header("load", "7")
    node.join("new")
    node.leave("all")
    cluster.world.run_for(1.0)
    for other in others:
        assert [dict(event.changed) for event in events(other, Updated)] == [{"load": "7"}]
        assert [event.peer for event in events(other, Join) if event.group == "new"] == [identity(node)]
        assert [event.group for event in events(other, Leave)] == ["all"]


@pytest.mark.full
@pytest.mark.parametrize("extensions", [(), without("roster")], ids=["plain", "without roster"])
def test_a_peer_without_the_roster_sees_all_and_is_seen_by_all(extensions):
    cluster = Cluster().settled()
    outsider = cluster.add("outsider", extensions=extensions)
    cluster.agree(within=6.0)
    cluster.nodes.append(cluster.add("later"))
    cluster.agree(within=6.0)
    cluster.world.run_for(30.0)
    assert not events(outsider, Exit, Evasive)
    assert max(node.transport.link_count for node in cluster.nodes) == 9
    outsider.kill()
    assert cluster.agree() < 1.0


@pytest.mark.full
def test_a_checkpoint_of_a_member_has_all_peers():
    machine = Cluster().settled().nodes[0].machine
    assert thaw(freeze(machine)).roster == machine.roster
