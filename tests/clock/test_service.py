"""``node.clock`` on simulated and real nodes."""

import pytest

import zyre
from tests.support.nodes import drain, in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre.clock import Jumped


def test_a_lone_node_has_a_clock_of_its_own(lan):
    node = lan.node("alice")
    assert not node.clock.settled
    assert node.clock.error == float("inf")
    assert repr(node.clock).endswith(" not synchronized>")
    began = node.clock.wait()
    assert node.clock.reference == node.uuid
    lan.run_for(10)
    assert node.clock.now() - began == pytest.approx(10)
    assert (node.clock.age, node.clock.error < 1e-5) == (pytest.approx(12, abs=0.1), True)
    node.clock.sleep_until(began + 10.01)
    assert node.clock.now() - began == pytest.approx(10.01, abs=1e-4)


def test_the_lead_time_is_that_of_the_slowest_member(lan):
    alice, bob = (lan.node(name, groups=["WALL"]) for name in ("alice", "bob"))
    lan.run_for(3)
    alone, unknown = alice.clock.lead_time("EMPTY"), alice.clock.lead_time("WALL")
    bob.clock.wait()
    alice.clock.lead_time("WALL")
    lan.run_for(10)
    (peer,) = alice.clock.peers
    assert 0 < alone < alice.clock.lead_time("WALL") == alone + peer.round_trip < unknown


def test_simulated_nodes_share_the_time_when_the_reference_is_killed(lan):
    nodes = [lan.node(f"n{number}") for number in range(4)]
    lan.run_for(3)
    for node in nodes:
        node.clock.wait()
    while len(nodes) > 1:
        lan.run_for(30)
        times = [node.clock.now() for node in nodes]
        assert max(times) - min(times) <= 2 * max(node.clock.error for node in nodes)
        (reference,) = {node.clock.reference for node in nodes}
        (dead,) = [node for node in nodes if node.uuid == reference]
        nodes.remove(dead)
        lan.kill(dead)


def test_a_computer_that_slept_has_the_right_time_again(lan):
    """Its clock stopped for a minute. The other nodes must not follow it, although it was their reference."""
    nodes = [lan.node(f"n{number}") for number in range(3)]
    lan.run_for(3)
    for node in nodes:
        node.clock.wait()
    lan.run_for(20)
    (sleeper,) = [node for node in nodes if node.uuid == node.clock.reference]
    nodes.remove(sleeper)
    lan.world.suspend(lan.sims(sleeper)[0].box, 60, clock_counts=False)
    lan.run_for(100)
    assert sleeper.clock.now() == pytest.approx(nodes[0].clock.now(), abs=0.05)
    assert [event.seconds for event in events_of(sleeper, Jumped)] == [pytest.approx(60, abs=0.1)]
    assert not [event for node in nodes for event in events_of(node, Jumped)]


def events_of(node, kind):
    return [event for event in drain(node) if isinstance(event, kind)]


@pytest.mark.slow
def test_real_nodes_share_the_time():
    with meeting("alice", "bob", "carol") as nodes:
        for node in nodes:
            node.clock  # noqa: B018  # starts it
        in_threads(*(node.clock.wait for node in nodes))
        until(lambda: len({node.clock.reference for node in nodes}) == 1, "one reference")
        for _ in range(100):
            first = nodes[0].clock.now()
            between = nodes[1].clock.now()
            last = nodes[0].clock.now()
            error = nodes[0].clock.error + nodes[1].clock.error
            assert first - error <= between <= last + error


@pytest.mark.slow
def test_waiting_ends_with_the_node():
    with zyre.Node("alice", interface="lo", port=0) as node:
        clock = node.clock
        start = clock.wait(PATIENCE) + 0.01
        clock.sleep_until(start)
        assert clock.now() >= start
    with pytest.raises(zyre.NodeStopped):
        clock.sleep_until(clock.now() + 1000)
