"""Fewer messages while all is well and under overload, and losses are still noticed."""

import pytest

from zyre.events import Evasive

from .cluster import Cluster, events, gone, identity, names


@pytest.fixture
def cluster():
    return Cluster(26).settled()


def links(node):
    return node.machine.overlay.connections.links


def trusted(cluster, node):
    return [one for one in cluster.nodes if (link := links(node).get(identity(one))) and link.is_trusted]


def received(cluster, seconds):
    before = sum(node.machine.counters.received for node in cluster.nodes)
    cluster.world.run_for(seconds)
    return sum(node.machine.counters.received for node in cluster.nodes) - before


def test_an_idle_cluster_sends_less_than_half(cluster, monkeypatch):
    with_trust = received(cluster, 22.0)
    monkeypatch.setattr("zyre.core.overlay.heartbeats.HeartbeatPolicy._deserves_trust", lambda *_: False)
    assert with_trust < 0.45 * received(Cluster(26).settled(), 22.0)


def test_a_node_that_falls_silent_with_both_its_watchers_is_noticed(cluster):
    node = cluster.nodes[0]
    watchers = node.machine.overlay.table.rings.neighbours(1)
    lost = [node, *(one for one in cluster.nodes if identity(one) in watchers)]
    others = [one for one in cluster.nodes if one not in lost]
    cluster.world.partition(lost, others)
    cluster.agree(others, within=18.0)
    assert gone(others) == names(lost)


@pytest.mark.parametrize(("is_used", "seconds"), [(True, 6.0), (False, 29.0)])
def test_a_broken_connection_to_a_trusted_neighbour_is_noticed(cluster, is_used, seconds):
    node = cluster.nodes[0]
    other = trusted(cluster, node)[0]
    cluster.world.partition([node], [other])
    if is_used:
        node.whisper(other, "hello")
    cluster.world.run_for(seconds)
    assert [event.name for event in events(node, Evasive)] == [other.name]
    assert not gone(cluster.nodes)


def test_news_waits_while_many_start_under_overload_but_a_crash_does_not(cluster):
    exchanges = [(node.machine.overlay.exchange, node.box.clock) for node in cluster.nodes]
    for node in cluster.nodes:
        node.stall(1.5)
    cluster.world.run_for(2.0)
    assert not any(exchange.is_throttled(clock.now()) for exchange, clock in exchanges)
    for number in range(20):
        cluster.add(f"new{number}")
    cluster.agree()
    cluster.world.run_for(1.2)
    assert sum(exchange.is_throttled(clock.now()) for exchange, clock in exchanges) > 13
    cluster.nodes[0].kill()
    cluster.agree(within=2.0)
