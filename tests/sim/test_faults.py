"""Every fault and action has the described effect, never fails, and can be printed and compared."""

from dataclasses import replace

import pytest

from zyre.config import NodeConfig
from zyre.events import Exit, Silent
from zyre.events import Shout as Shouted
from zyre.events import Whisper as Whispered
from zyre.fates import Fate
from zyre.sim import LOSSY_WIFI, WIFI, Power, World, all_checkers
from zyre.sim.actions import Burst, Connect, Contest, Join, Keep, Leave, Post, RemoveHeader, SetHeader, Shout, Whisper
from zyre.sim.faults import (
    VERBS,
    Backup,
    BreakDirect,
    ClockJump,
    ClockRate,
    DiskFull,
    Hide,
    InRange,
    Kill,
    LinkDown,
    NewAddress,
    OneWay,
    OutOfRange,
    Partition,
    PowerOff,
    Reset,
    Restart,
    Restore,
    Stall,
    Stop,
    Suspend,
    Weather,
    apply,
    verb_of,
)
from zyre.sim.node_names import expand, nodes_named
from zyre.sim.scenarios.history import History, Member, Step, begin

NO_RELAY = NodeConfig(relay=False)
ONE_OF_EACH = (
    Partition(("a",), 5.0),
    OneWay("a", "b c", 5.0),
    OutOfRange("a", "b"),
    InRange("a", "*"),
    Hide("b", 5.0),
    Reset("a", "b"),
    LinkDown("c", 5.0),
    BreakDirect("a", "b"),
    NewAddress("a"),
    Weather("lossy wifi", seconds=5.0),
    Stall("b", 5.0),
    Suspend("a b", 5.0),
    Kill("c"),
    PowerOff("b"),
    Stop("a"),
    Restart("c", same_identity=True),
    ClockRate("a", 1.02),
    ClockJump("a", 3.0),
    DiskFull("b", 5.0),
    Backup("b"),
    Restore("b", behind=86400.0),
    Join("b", "G"),
    Leave("b", "G"),
    Contest("a", "G"),
    Whisper("a", "b", 3),
    Shout("b", "G", 3),
    Post("b", "a", 3),
    Burst("b", "a", "G", 3),
    Burst("b", "", "G", 3),
    Keep("a", "b c", count=3, octets=100, ttl=5.0),
    Keep("b", "", "G"),
    Connect("c", "a"),
    SetHeader("a", "load", "1"),
    RemoveHeader("a", "load"),
)


def trio(**options):
    world = World(seed=3, checkers=all_checkers(), **options)
    for name in "abc":
        world.node(name, groups=["G"])
    world.run_for(2.0)
    return world


@pytest.fixture
def world():
    return trio()


def peer_names(world, name):
    (node,) = nodes_named(world, name)
    return {peer.name for peer in node.peers}


def test_all_faults_are_tested():
    assert {type(fault) for fault in ONE_OF_EACH} == set(VERBS.values())


@pytest.mark.full
@pytest.mark.parametrize("second", ONE_OF_EACH, ids=verb_of)
def test_every_pair_of_faults_can_be_applied(second):
    for first in ONE_OF_EACH:
        world = trio()
        apply(first, world)
        world.run_for(0.5)
        apply(second, world)
        world.run_for(8.0)
        assert world.now() == pytest.approx(10.5)


@pytest.mark.parametrize("fault", ONE_OF_EACH, ids=verb_of)
def test_a_printed_fault_evaluates_to_an_equal_one(fault):
    assert eval(str(fault)) == fault
    assert hash(fault) == hash(eval(str(fault)))


@pytest.mark.parametrize("fault", ONE_OF_EACH, ids=verb_of)
def test_unknown_node_names_are_ignored(fault):
    apply(fault, World(seed=1))


def test_a_text_can_name_several_nodes():
    known = ["a", "n1", "n2", "n3"]
    assert expand("n1..n3, a", known) == ["n1", "n2", "n3", "a"]
    assert expand("*", known) == known
    assert expand("n3..n1", known) == ["n3", "n2", "n1"]
    assert expand("a a", known) == ["a"]
    assert expand("", known) == []


def test_names_may_have_spaces_and_leading_zeros():
    known = ["living room", "cam08", "cam09", "cam10"]
    assert expand("living room", known) == ["living room"]
    assert expand("cam08..cam10", known) == ["cam08", "cam09", "cam10"]
    assert expand("n01..n02", ["n1", "n2"]) == ["n1", "n2"]


def test_a_fault_of_a_missing_interface_is_counted(world):
    apply(LinkDown("a", interface="wlan0"), world)
    apply(NewAddress("b", "eth7"), world)
    assert [node.idle_steps for node in world.nodes] == [1, 1, 0]


def test_nodes_on_one_computer_describe_it_together():
    members = (
        Member("a", box="pc"),
        Member("b", box="pc", segments=("lan", "office"), clock_rate=1.01),
        Member("c"),
    )
    world = begin(History(members, 1.0))
    shared, own = world.nodes[1].box, world.nodes[2].box
    assert [port.segment for port in shared.ports.values()] == ["lan", "office"]
    assert (shared.clock.rate, own.clock.rate) == (1.01, 1.0)
    assert [port.segment for port in own.ports.values()] == ["lan"]


def test_a_partition_ends_after_its_duration(world):
    apply(Partition(("a",), 40.0), world)
    world.run_for(39.0)
    assert peer_names(world, "a") == set()
    assert peer_names(world, "b") == {"c"}
    world.run_for(5.0)
    assert peer_names(world, "a") == {"b", "c"}


@pytest.mark.parametrize("seconds", [1.0, 3.1, 4.0, 6.3, 7.0, 9.0])
def test_messages_sent_during_an_outage_arrive_when_tcp_retries(seconds):
    """TCP doubles its retransmission timeout, so the next attempt comes within the duration of the outage."""
    world = World(1)
    alice, bob = world.node("alice"), world.node("bob")
    world.run_for(2.0)
    apply(Partition(("alice",), seconds), world)
    alice.whisper(bob, "meanwhile")
    world.run_for(2 * seconds + 0.1)
    assert [event.content for event in bob.events if isinstance(event, Whispered)] == [(b"meanwhile",)]
    assert not any(isinstance(event, Exit) for event in bob.events)


def test_one_of_several_interfaces_can_fail_or_change_its_address():
    """A node on both networks still receives the other one on the second network. A node on the failed network only
    reports it as silent."""
    world = World(seed=1, checkers=all_checkers())
    near, far = (
        world.node("near", box=world.box("near", segments=("lan", "cellar"))),
        world.node("far", config=NO_RELAY),
    )
    node = world.node("node", box=world.box("node", segments=("cellar", "lan")))
    world.run_for(2.0)
    before = [port.address for port in node.box.ports.values()]
    apply(NewAddress("node", "eth1"), world)
    apply(NewAddress("far", "eth1"), world)
    assert [port.address == old for port, old in zip(node.box.ports.values(), before, strict=True)] == [True, False]
    world.run_for(5.0)
    apply(LinkDown("node", 20.0, "eth1"), world)
    world.run_for(15.0)
    silent = [[event.name for event in one.events if isinstance(event, Silent)] for one in (near, far)]
    assert silent == [[], ["node"]]
    world.run_for(20.0)
    assert peer_names(world, "far") == {"near", "node"}


def test_a_clock_jump_does_not_expire_peers(world):
    apply(ClockJump("a", 3600.0), world)
    world.run_for(10.0)
    (a,) = nodes_named(world, "a")
    assert a.box.clock.now() > 3600.0
    assert not [event for node in world.nodes for event in node.events if isinstance(event, Exit)]


def test_a_full_disk_refuses_messages_until_it_has_room_again():
    world = World(seed=1, checkers=all_checkers())
    a, b = (world.node(name, store=True) for name in "ab")
    b.read_on(0.0)
    world.run_for(2.0)
    apply(DiskFull("a", 5.0), world)
    for _ in range(2):
        apply(Keep("a", "b"), world)
        world.run_for(6.0)
    assert [kept.receipt.fate for kept in a.kept] == [Fate.REFUSED, Fate.DELIVERED]


def test_one_way_blocks_one_direction(world):
    apply(Stop("c"), world)  # it would relay
    apply(OneWay("a", "b"), world)
    world.run_for(40.0)
    assert "a" not in peer_names(world, "b")


def test_a_hidden_node_accepts_no_connections():
    world = World(seed=3)
    a = world.node("a")
    apply(Hide("a"), world)
    b = world.node("b")
    world.run_for(3.0)
    assert not a.peers
    assert [peer.name for peer in b.peers] == ["a"]
    world.heal()
    world.run_for(10.0)
    assert [peer.name for peer in a.peers] == ["b"]


def test_a_disconnected_cable_stops_links(world):
    apply(LinkDown("a", 3.0), world)
    a, b, _ = world.nodes
    assert a.whisper(b.uuid, b"#1")
    world.run_for(2.0)
    assert not any(isinstance(event, Whispered) for event in b.events)
    world.run_for(3.0)
    assert any(isinstance(event, Whispered) for event in b.events)


def test_weather_changes_and_changes_back(world):
    before = world.network.conditions
    apply(Weather("lossy wifi", seconds=5.0), world)
    assert world.network.conditions == LOSSY_WIFI
    world.run_for(6.0)
    assert world.network.conditions == before


def test_overlapping_weather_ends_in_any_order(world):
    before = world.network.conditions
    apply(Weather(loss=0.75, seconds=20.0), world)
    world.run_for(10.0)
    apply(Weather("wifi", seconds=40.0), world)
    world.run_for(15.0)
    assert world.network.conditions == WIFI
    world.run_for(30.0)
    assert world.network.conditions == before


def test_weather_without_a_preset_changes_only_the_given_fields(world):
    apply(Weather("wifi", grain=0.01), world)
    apply(Weather(loss=0.25), world)
    assert world.network.conditions == replace(WIFI, loss=0.25, grain=0.01)


def test_overlapping_faults_do_not_end_each_other(world):
    a, b = world.nodes[:2]
    apply(Partition(("a",), 20.0), world)
    apply(Hide("a", 20.0), world)
    apply(LinkDown("b", 20.0), world)
    apply(Stall("b", 20.0), world)
    world.run_for(5.0)
    for fault in (OneWay("a", "b", 5.0), Hide("a", 5.0), LinkDown("b", 5.0), Suspend("b", 5.0)):
        apply(fault, world)
    world.run_for(7.0)
    assert b.box.power is Power.ON
    assert b.host.stalled
    assert a.box.hidden
    assert not b.box.ports["eth0"].up
    assert (a.box, b.box) in world.network.blocked
    world.run_for(10.0)
    assert not b.host.stalled
    assert not a.box.hidden
    assert b.box.ports["eth0"].up
    assert not world.network.blocked


def test_an_old_fault_does_not_end_a_new_one(world):
    """A fault that was healed early must not end a later one when its own time is over."""
    a, b = world.nodes[:2]
    for seconds in (5.0, 20.0):
        apply(Partition(("a",), seconds), world)
        apply(Hide("a", seconds), world)
        world.run_for(2.0)
        if seconds == 5.0:
            world.heal()
    world.run_for(10.0)
    assert a.box.hidden
    assert (a.box, b.box) in world.network.blocked


def test_a_suspended_computer_that_was_powered_off_stays_off(world):
    apply(Suspend("a", 5.0), world)
    apply(PowerOff("a"), world)
    world.run_for(6.0)
    assert world.nodes[0].box.power is Power.OFF


def test_a_process_does_not_run_while_its_computer_is_suspended(world):
    apply(Stall("a", 2.0), world)
    apply(Suspend("a", 5.0), world)
    world.run_for(3.0)
    assert world.nodes[0].host.stalled
    world.run_for(3.0)
    assert not world.nodes[0].host.stalled


def test_a_clock_never_goes_back(world):
    clock = world.nodes[0].box.clock
    apply(Suspend("a", 5.0), world)
    apply(Suspend("a", 1.0), world)
    apply(ClockRate("a", 1.03), world)
    shown = []
    for _ in range(20):
        world.run_for(0.5)
        if world.nodes[0].box.power is Power.ON:
            shown.append(clock.now())
    assert shown == sorted(shown)


def test_a_restarted_node_has_its_old_port(world):
    apply(Kill("a"), world)
    apply(Kill("a"), world)
    world.run_for(1.0)
    port = world.nodes[0].transport.tcp_port
    apply(Restart("a"), world)
    world.run_for(3.0)
    again = nodes_named(world, "a")[0]
    assert again is not world.nodes[0]
    assert again.transport.tcp_port == port
    assert peer_names(world, "b") == {"a", "c"}


def test_actions_of_programs(world):
    a, b, c = world.nodes
    for action in (Leave("b", "G"), Contest("c", "G"), Whisper("a", "b", 2), Shout("a", "G")):
        apply(action, world)
        world.run_for(0.1)
    world.run_for(3.0)
    assert len([event for event in b.events if isinstance(event, Whispered)]) == 2
    assert len([event for event in c.events if isinstance(event, Shouted)]) == 1
    assert not any(isinstance(event, Shouted) for event in b.events)
    assert a.machine.leases.leader("G") == c.uuid
    apply(Stop("c"), world)
    world.run_for(1.0)
    assert any(isinstance(event, Exit) and event.reason == "left" for event in a.events)


def test_nodes_that_change_addresses_together_stay_connected(world):
    """As after the restart of a router."""
    apply(NewAddress("a b c"), world)
    world.run_for(20.0)
    assert not any(isinstance(event, (Exit, Silent)) for node in world.nodes for event in node.events)


@pytest.mark.slow
def test_a_burst_can_exceed_one_frame(world):
    apply(Burst("a", "b", count=2000), world)
    world.run_for(1.0)
    assert sum(isinstance(event, Whispered) for event in world.nodes[1].events) == 2000


def test_a_step_ends_with_its_history():
    assert Step(5.0, Stall("a", 10.0)).within(8.0) == Step(5.0, Stall("a", 3.0))
    assert Step(5.0, Kill("a")).within(8.0) == Step(5.0, Kill("a"))


def test_begin_creates_the_world_of_a_history():
    members = (Member("a", box="desk"), Member("b", box="desk", plain=True), Member("c", late=True, clock_rate=1.01))
    history = History(members, 5.0, (Step(2.0, Restart("c")), Step(3.0, Join("a", "G"))))
    world = begin(history)
    world.run_for(1.5)
    a, b, c = world.nodes
    assert a.box is b.box
    assert not c.alive
    assert c.box.clock.rate == 1.01
    world.run_for(3.5)
    assert peer_names(world, "c") == {"a", "b"}
    assert a.host.machine.own_groups == {"G"}
    assert "Restart(node='c', same_identity=False)" in history.text()
