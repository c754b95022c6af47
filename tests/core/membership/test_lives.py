"""Nodes that keep their identity: restarts, lost and restored contact, and two nodes with the same identity."""

import pytest

from tests.support.seeds import seeds
from zyre.config import NodeConfig, Timing
from zyre.endpoint import Endpoint
from zyre.events import Collision, Enter, Exit, Gap, Join, Leave, Updated
from zyre.sim import World, all_checkers, check_agreement
from zyre.sim.checks.checkers import Lifecycle, ResourceLimits, Restarts
from zyre.sim.checks.message_accounts import GreetingLimit

QUICK = NodeConfig(timing=Timing.within(6))


def told(node, *kinds):
    return [event for event in node.events if isinstance(event, kinds)]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(5)))
@pytest.mark.parametrize("polite", [False, True])
def test_each_of_many_quick_restarts_is_one_exit_and_one_enter(seed, polite):
    world = World(seed, checkers=all_checkers())
    subscribers = [world.node(f"watcher{number}", groups=["G"]) for number in range(3)]
    node = world.node("busy", groups=["G"])
    world.run_for(2.0)
    for _ in range(60):
        if polite:
            node.stop()
        else:
            node.kill()
        world.run_for(0.05)
        node = world.restart(node, same_identity=True)
        world.run_for(0.25)
    world.run_for(3.0)
    check_agreement(world)
    for subscriber in subscribers:
        lives = [event for event in told(subscriber, Enter, Exit) if event.peer == node.uuid]
        entered, gone = lives[::2], lives[1::2]
        assert all(isinstance(event, Enter) for event in entered)
        assert {event.reason for event in gone if isinstance(event, Exit)} == {"left" if polite else "replaced"}
        assert len(entered) == len(gone) + 1 == 61
        assert told(subscriber, Collision) == []


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_a_one_way_outage_does_not_expire_the_other_peer(seed):
    """Bob cannot receive alice, so she expires there, while she still receives him."""
    world = World(seed, checkers=all_checkers())
    alice = world.node("alice", config=QUICK, headers={"load": "1"}, groups=["G"])
    bob = world.node("bob", config=QUICK, groups=["G"])
    world.run_for(2.0)
    world.network.block([alice.box], [bob.box])
    world.run_for(1.0)
    bob.host.set_header("load", "7")
    alice.join("H")
    world.run_for(8.0)
    assert [event.reason for event in told(bob, Exit) if isinstance(event, Exit)] != []
    world.heal()
    world.run_for(20.0)
    check_agreement(world)
    assert len(told(bob, Enter)) == 2
    if not told(alice, Exit):
        assert len(told(alice, Enter)) == 1
        assert [type(event) for event in told(alice, Join, Leave, Updated)] == [Join, Updated]


def pair_of_twins(seed):
    world = World(seed, checkers=(Lifecycle(), Restarts(), ResourceLimits(), GreetingLimit()))
    third, plain = world.node("third", groups=["G"]), world.node("plain", extensions=())
    early = world.node("early", groups=["G"])
    world.run_for(3.0)
    late = world.node("late", identity=early.uuid, groups=["G"])
    return world, third, plain, early, late


@pytest.mark.parametrize("seed", seeds(range(10)))
def test_of_two_nodes_with_one_identity_the_later_one_stays(seed):
    world, third, plain, early, late = pair_of_twins(seed)
    world.run_for(10.0)
    (mine,), (theirs,), (seen,) = (told(node, Collision) for node in (late, early, third))
    assert isinstance(mine, Collision)
    assert (mine.name, mine.rival_name, mine.lost) == ("late", "early", False)
    assert (theirs.name, theirs.rival_name, theirs.lost) == ("late", "early", True)
    assert (seen.name, seen.rival_name, seen.lost) == ("late", "early", False)
    assert (mine.rival_address, seen.address) == (early.host.endpoint, late.host.endpoint)
    assert {event.reason for event in told(early, Exit)} == {"collision"}
    assert len(early.peers) == 0
    assert {peer.name for peer in late.peers} == {"third", "plain"}
    for other in (third, plain):
        assert other.peers[late.uuid].name == "late"
    assert [event.reason for event in told(third, Exit)] == ["replaced"]
    assert third.machine._groups.connected("G").keys() == {late.uuid}
    early.stop()
    world.run_for(40.0)
    assert third.peers[late.uuid].name == plain.peers[late.uuid].name == "late"
    assert len(told(third, Exit)) == 1


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_two_nodes_with_one_identity_meet_after_a_partition(seed):
    world = World(seed, checkers=(Lifecycle(), Restarts(), ResourceLimits(), GreetingLimit()))
    third, early = world.node("third", config=QUICK), world.node("early", config=QUICK)
    world.run_for(2.0)
    late = world.node("late", identity=early.uuid, config=QUICK, start=False)
    world.partition([third, early], [late])
    late.start()
    world.run_for(10.0)
    assert third.peers[early.uuid].name == "early"
    world.heal()
    world.run_for(30.0)
    assert third.peers[late.uuid].name == "late"
    assert len(early.peers) == 0
    assert [len(told(node, Collision)) for node in (early, late)] == [1, 1]


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_without_beacons_a_third_node_reveals_the_collision(seed):
    world = World(seed, checkers=(Lifecycle(), Restarts(), ResourceLimits(), GreetingLimit()))
    third = world.node("third", port=0, config=QUICK)
    early = world.node("early", port=0, config=QUICK)
    late = world.node("late", port=0, identity=early.uuid, config=QUICK)
    from zyre.sim.actions import Connect

    for name in ("early", "late"):
        Connect(name, "third").apply(world)
        world.run_for(2.0)
    world.run_for(60.0)
    assert third.peers[late.uuid].name == "late"
    assert [event.lost for event in told(early, Collision)] == [True]
    assert [event.lost for event in told(late, Collision)] == [False]


@pytest.mark.parametrize("seed", seeds(range(3)))
def test_a_clock_set_back_only_delays_a_restart(seed):
    world = World(seed, checkers=all_checkers())
    subscriber, node = world.node("watcher", config=QUICK), world.node("node", config=QUICK)
    world.run_for(2.0)
    node.kill()
    again = world.node("node", box=node.box, identity=node.uuid, config=QUICK, incarnation=1)
    world.run_until(lambda: len(told(subscriber, Enter)) == 2 and bool(again.peers), 40.0)
    check_agreement(world)


def two_in_both_networks(seed):
    world = World(seed, checkers=all_checkers())
    networks = ("lan", "cellar"), ("cellar", "lan")
    one, other = (
        world.node(name, box=world.box(name, segments=each)) for name, each in zip("ab", networks, strict=True)
    )
    world.run_for(3.0)
    return world, one, other


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_a_new_node_at_an_old_port_is_recognised_on_every_interface(seed):
    """Otherwise there would be two links to the new node, and libzmq accepts only one of two connections with the same
    identity."""
    world, subscriber, node = two_in_both_networks(seed)
    node.kill()
    again = world.restart(node)
    world.run_for(3.0)
    assert [event.reason for event in told(subscriber, Exit) if isinstance(event, Exit)] == ["replaced"]
    assert [peer.uuid for peer in subscriber.peers] == [again.uuid]
    assert subscriber.transport.link_count == 1


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_a_known_peer_gets_no_second_link_to_its_other_interface(seed):
    world, one, other = two_in_both_networks(seed)
    for port in other.box.ports.values():
        one.host.connect(Endpoint("tcp", port.address, other.transport.tcp_port), None)
    world.run_for(60.0)
    assert one.transport.link_count == other.transport.link_count == 1
    assert told(one, Gap, Exit) == told(other, Gap, Exit) == []


@pytest.mark.parametrize("seed", seeds(range(5)))
def test_an_answered_explicit_connection_becomes_the_link_to_the_peer(seed):
    """Also if the peer was known at another address. The peer counts the messages on the link with the latest HELLO."""
    world = World(seed, checkers=all_checkers())
    hub = world.node("hub", box=world.box("hub", segments=("lan", "cellar")))
    node, helper = world.node("node", port=0, box=world.box("node", segments=("lan", "cellar"))), world.node("helper")
    ports = [Endpoint("tcp", port.address, hub.transport.tcp_port) for port in hub.box.ports.values()]
    node.host.connect(ports[0], hub.uuid)
    world.run_until(lambda: bool(node.peers), 10)
    node.host.connect(ports[1], None)
    world.run_for(60.0)
    assert node.peers[hub.uuid].address == str(ports[1])
    assert node.transport.link_count == len(node.peers)
    assert told(hub, Gap, Exit) == told(node, Gap, Exit) == []
    assert helper.peers
