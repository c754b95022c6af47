"""Complete worlds: the same seed gives the same history, and all nodes find each other."""

import os
import subprocess
import sys

import pytest

from zyre.config import BASE_EXTENSIONS, NodeConfig, Timing
from zyre.events import Enter, Evasive, Exit, Gap, Leader, Returned, Shout, Silent, Whisper
from zyre.sim import LAN, LOSSY_WIFI, PERFECT, WIFI, Conditions, SimNode, World, all_checkers, check_agreement
from zyre.sim.checks.numbered_messages import message

QUICK = NodeConfig(timing=Timing.within(3.0))


def told(node, *kinds):
    return [type(event).__name__ for event in node.events if not kinds or isinstance(event, kinds)]


def eventful(seed, conditions=WIFI):
    """A history with messages, an election, a crash, a partition and a stop."""
    world = World(seed, conditions, checkers=all_checkers())
    nodes = [world.node(f"node{number}", groups=["A", "B", "C"], config=QUICK) for number in range(5)]
    nodes[0].contest("A")
    nodes[1].contest("A")
    world.run_for(2.0)
    nodes[2].shout("B", "hello")
    nodes[1].kill()
    world.partition(nodes[:1], nodes[2:])
    world.run_for(8.0)
    world.heal()
    nodes[3].stop()
    world.run_for(8.0)
    return world


# -- the same seed, the same history -----------------------------------------------------------------------------------


def test_the_same_seed_gives_the_same_history():
    one, other = eventful(7), eventful(7)
    assert one.trace == other.trace
    assert [node.events for node in one.nodes] == [node.events for node in other.nodes]


@pytest.mark.slow
def test_another_seed_gives_another_history():
    assert len({eventful(seed).trace for seed in range(4)}) == 4


def test_one_different_byte_gives_another_history():
    def history(text):
        world = World(1)
        alice, bob = world.node("alice"), world.node("bob")
        world.run_for(1.0)
        alice.whisper(bob, text)
        world.run_for(1.0)
        return world.trace

    assert history("x") == history("x") != history("y")


@pytest.mark.full
def test_the_history_is_the_same_in_another_process():
    """A regression test: sets of names were printed, and groups left, in the order of their hashes."""
    program = (
        "from zyre.sim import World\n"
        "world = World(3)\n"
        "nodes = [world.node(str(n), groups=['A', 'B', 'C', 'D']) for n in range(3)]\n"
        "for node in nodes: node.contest('A'), node.contest('B')\n"
        "world.run_for(3.0)\n"
        "nodes[0].stop()\n"
        "world.run_for(3.0)\n"
        "print(world.trace)"
    )
    runs = [
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        )
        for seed in ("1", "2")
    ]
    assert runs[0].stdout == runs[1].stdout != ""


def test_a_world_without_a_trace_has_the_same_events():
    def history(trace):
        world = World(4, trace=trace)
        nodes = [world.node(str(number)) for number in range(3)]
        world.run_for(2.0)
        assert bool(world.trace) is trace
        return [node.events for node in nodes]

    assert history(True) == history(False)


# -- discovery ---------------------------------------------------------------------------------------------------------


def test_two_nodes_meet_within_a_tenth_of_a_second():
    world = World()
    alice, bob = world.node("alice"), world.node("bob")
    took = world.run_until(lambda: bob.uuid in alice.peers and alice.uuid in bob.peers, within=1.0)
    assert took < 0.1


@pytest.mark.parametrize("conditions", [LAN, PERFECT, WIFI, LOSSY_WIFI, Conditions(loss=0.2)])
def test_eight_nodes_meet_on_any_network(conditions):
    for seed in range(3):
        world = World(seed, conditions, checkers=all_checkers())
        nodes = [world.node(f"node{number}", groups=["G"]) for number in range(8)]
        world.run_until(lambda nodes=nodes: all(len(node.peers.in_group("G")) == 7 for node in nodes), within=60.0)
        assert all(told(node, Enter) == ["Enter"] * 7 for node in nodes), "and each tells each once"


@pytest.mark.full
def test_fifty_nodes_make_a_full_mesh():
    world = World(5, checkers=all_checkers())
    nodes = [world.node(f"node{number}") for number in range(50)]
    world.run_for(3.0)
    assert {len(node.peers) for node in nodes} == {49}
    assert {node.transport.link_count for node in nodes} == {49}
    check_agreement(world)


def test_plain_nodes_and_ours_meet():
    world = World(6, checkers=all_checkers())
    nodes = [world.node("plain", extensions=()), world.node("half", extensions=BASE_EXTENSIONS), world.node("ours")]
    world.run_for(1.0)
    check_agreement(world)
    nodes[0].stop()
    nodes[1].stop()
    world.run_for(1.0)
    assert told(nodes[2], Exit) == ["Exit", "Exit"]


# -- stops and crashes -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("extensions", [(), None])
@pytest.mark.parametrize(("end", "reason"), [(SimNode.stop, "left"), (SimNode.kill, "crashed")])
def test_the_end_of_a_node_is_one_exit_with_its_reason(end, reason, extensions):
    world = World(checkers=all_checkers())
    alice, bob = (world.node(name, extensions=extensions, config=QUICK) for name in ("alice", "bob"))
    world.run_for(1.0)
    end(bob)
    world.run_for(10.0)
    assert [event.reason for event in alice.events if isinstance(event, Exit)] == [reason]
    assert len(alice.peers) == 0


@pytest.mark.parametrize("same_identity", [True, False])
def test_a_restarted_node_replaces_itself(same_identity):
    world = World(checkers=all_checkers())
    alice, bob = world.node("alice", config=QUICK), world.node("bob", config=QUICK)
    world.run_for(1.0)
    bob.kill()
    again = world.restart(bob, same_identity=same_identity)
    world.run_for(2.0)
    assert told(alice) == ["Enter", "Exit", "Enter"]
    assert [event.reason for event in alice.events if isinstance(event, Exit)] == ["replaced"]
    assert alice.whisper(again, "hello")
    world.run_for(1.0)
    assert told(again) == ["Enter", "Whisper"]


def test_last_messages_arrive_before_the_goodbye():
    for seed in range(20):
        world = World(seed)
        alice, bob = world.node("alice", extensions=()), world.node("bob", extensions=())
        world.run_for(1.0)
        bob.whisper(alice, "last words")
        bob.stop()
        world.run_for(1.0)
        assert told(alice) == ["Enter", "Whisper", "Exit"], f"seed {seed}"


# -- partitions and resets ---------------------------------------------------------------------------------------------


def test_a_short_partition_makes_peers_silent():
    world = World(checkers=all_checkers())
    alice, bob = world.node("alice"), world.node("bob")
    world.run_for(1.0)
    world.partition([alice], [bob])
    world.run_for(8.0)
    world.heal()
    world.run_for(3.0)
    for node in (alice, bob):
        assert told(node, Evasive, Silent, Returned, Exit) == ["Evasive", "Silent", "Returned"]
    check_agreement(world)


def test_a_long_partition_makes_peers_expire():
    world = World(checkers=all_checkers())
    alice, bob = world.node("alice", config=QUICK), world.node("bob", config=QUICK)
    world.run_for(1.0)
    world.partition([alice], [bob])
    world.run_for(10.0)
    assert [len(node.peers) for node in (alice, bob)] == [0, 0]
    world.heal()
    world.run_for(5.0)
    check_agreement(world)
    assert told(alice, Enter, Exit) == ["Enter", "Exit", "Enter"]


@pytest.mark.full
def test_a_partitioned_network_merges_again():
    for seed in range(4):
        world = World(seed, checkers=all_checkers())
        nodes = [world.node(f"node{number}", groups=["G"], config=QUICK) for number in range(8)]
        world.run_for(2.0)
        world.partition(nodes[:3], nodes[3:])
        world.run_for(10.0)
        assert [len(node.peers) for node in nodes] == [2] * 3 + [4] * 5
        world.heal()
        world.run_for(10.0)
        check_agreement(world)


def test_a_short_stall_loses_no_message():
    world = World(checkers=all_checkers())
    alice, bob = world.node("alice"), world.node("bob")
    world.run_for(1.0)
    bob.stall(3.0)
    for number in range(10):
        alice.whisper(bob, *message(number))
    world.run_for(10.0)
    assert told(bob, Whisper, Gap) == ["Whisper"] * 10
    assert told(alice, Exit) == []


def test_a_connection_reset_loses_no_peer():
    world = World(checkers=all_checkers())
    alice, bob = world.node("alice"), world.node("bob")
    world.run_for(1.0)
    alice.whisper(bob, "#1")
    world.reset(alice, bob)
    world.run_for(1.0)
    alice.whisper(bob, "#2")
    world.run_for(1.0)
    assert told(bob) == ["Enter", "Gap", "Whisper"], "what was in flight is lost, and said to be"


# -- messages ----------------------------------------------------------------------------------------------------------


def test_messages_of_one_sender_arrive_once_and_in_order():
    world = World(2, WIFI, checkers=all_checkers())
    nodes = [world.node(f"node{number}", groups=["G"]) for number in range(4)]
    world.run_for(5.0)
    for number in range(50):
        for node in nodes:
            assert node.shout("G", *message(number)) == 3
        world.run_for(0.01)
    world.run_for(5.0)
    assert {len(told(node, Shout)) for node in nodes} == {150}


def test_a_leader_is_elected_and_followed():
    world = World(9, checkers=all_checkers())
    nodes = [world.node(f"node{number}", config=QUICK) for number in range(4)]
    world.run_for(1.0)
    for node in nodes:
        node.contest("G")
    world.run_for(3.0)
    first, second = sorted(nodes, key=lambda node: node.uuid)[:2]
    assert {node.machine.leases.leader("G") for node in nodes} == {first.uuid}
    first.kill()
    world.run_for(10.0)
    assert {node.machine.leases.leader("G") for node in nodes if node is not first} == {second.uuid}
    assert [event.peer for event in second.events if isinstance(event, Leader)][-1] == second.uuid


# -- the world itself --------------------------------------------------------------------------------------------------


def test_run_until_returns_the_time_or_raises_timeout():
    world = World()
    world.after(2.0, lambda: None)
    assert world.run_until(lambda: world.now() >= 2.0, within=5.0) == 2.0
    with pytest.raises(TimeoutError, match="within 3 s"):
        world.run_until(lambda: False, within=3.0)


def test_run_until_waits_for_a_moment_at_which_nothing_happens():
    world = World()
    assert world.run_until(lambda: world.now() >= 5, within=10) >= 5
    with pytest.raises(TimeoutError):
        world.run_until(lambda: False, within=10)
    assert world.now() == 20


def test_nodes_on_one_computer_have_different_ports():
    world = World(checkers=all_checkers())
    box = world.box()
    alice, bob = world.node("alice", box=box), world.node("bob", box=box)
    world.run_for(1.0)
    check_agreement(world)
    assert alice.transport.tcp_port != bob.transport.tcp_port
    assert alice.address == bob.address


def test_a_node_on_two_networks_has_an_address_on_each():
    world = World(checkers=all_checkers())
    router = world.node("router", box=world.box(segments=("left", "right")))
    left, right = (
        world.node("left", box=world.box(segments=("left",))),
        world.node("right", box=world.box(segments=("right",))),
    )
    world.run_for(2.0)
    assert (len(left.peers), len(right.peers), len(router.peers)) == (2, 2, 2)
    ports = router.box.ports
    assert ports["eth0"].address in left.peers["router"].address
    assert ports["eth1"].address in right.peers["router"].address
