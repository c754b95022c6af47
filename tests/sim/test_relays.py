"""Relayed links in simulated networks. More histories: ``python -m zyre.sim.swarm --relayed --seeds 0:5000``."""

from dataclasses import replace
from itertools import pairwise

import pytest

from zyre.core.circuits.effects import TryPath
from zyre.core.peers.peer import PeerRecord
from zyre.events import Exit, ReliableWhisper
from zyre.fates import Fate
from zyre.sim import all_checkers
from zyre.sim.circuits import SimCircuits
from zyre.sim.faults import InRange, Kill, LinkDown, OutOfRange, PowerOff, Stall, Stop
from zyre.sim.scenarios.history import History, Member, Segment, Step, begin
from zyre.sim.scenarios.relayed_history import LAYOUTS, Layout, relayed_history
from zyre.sim.swarm import examine, run
from zyre.vitals import Watch

BATCH = 50


def meet(layout):
    world = begin(History(layout.members, 15.0, segments=layout.segments), all_checkers(), trace=False)
    world.run_until(lambda: all(len(node.peers) == len(world.nodes) - 1 for node in world.nodes), 15.0)
    world.run_for(1.0)
    return world


def post_through(world, sender, receiver, fault):
    """Send reliable messages before, during and after a fault. Each must arrive once, and in order."""
    earlier, receipts = len(receiver.events), []
    for number in range(60):
        receipts.append(sender.post(receiver.uuid, str(number)))
        if number == 3:
            fault.apply(world)
        world.run_for(0.4)
    events = receiver.events[earlier:]
    assert [int(event.text) for event in events if isinstance(event, ReliableWhisper)] == list(range(60))
    assert {receipt.fate for receipt in receipts} == {Fate.DELIVERED}
    assert not [event for event in events if isinstance(event, Exit) and event.peer == sender.uuid]


@pytest.mark.parametrize("name", LAYOUTS)
def test_all_nodes_meet(name):
    has_relays = any(peer.link == "relayed" for node in meet(LAYOUTS[name]).nodes for peer in node.peers)
    assert has_relays == (name != "routed") or name in (
        "nat",
        "nat in nat",
        "router",
    )  # there, connecting back is enough


def test_a_node_behind_a_router_needs_one_connection_and_no_relay():
    members = Member("a"), Member("c", segments=("home",), connect="a")
    world = meet(Layout(members, (Segment("home", nat="router"),)))
    a, c = world.nodes
    receipts = a.post(c.uuid, "in"), c.post(a.uuid, "out")
    world.run_until(lambda: all(receipt.fate is Fate.DELIVERED for receipt in receipts), 5.0)
    assert a.peers["c"].relay is None


@pytest.mark.slow
@pytest.mark.parametrize("fault", [Kill, Stop, PowerOff, Stall, LinkDown])
def test_the_second_relay_takes_over(fault):
    world = meet(LAYOUTS["two relays"])
    a, b, c, d = world.nodes
    first, second = (b, d) if a.peers["c"].relay == b.uuid else (d, b)
    post_through(world, a, c, fault(first.name))
    assert a.peers["c"].relay == c.peers["a"].relay == second.uuid


@pytest.mark.slow
def test_a_pair_follows_a_direct_path_that_appears_and_vanishes():
    world = meet(LAYOUTS["line"])
    a, b, c, _ = world.nodes
    post_through(world, a, c, InRange("a", "c"))
    assert a.peers["c"].link == c.peers["a"].link == "direct"
    post_through(world, a, c, OutOfRange("a", "c"))
    assert a.peers["c"].relay == c.peers["a"].relay == b.uuid


def line(lan, names):
    nodes = [lan.node(name, groups=["ALL"], start=False) for name in names]
    for index, node in enumerate(nodes):
        lan.out_of_range(node, nodes[index + 2 :])
        node.start()
    lan.settle()
    return nodes


@pytest.mark.slow
def test_at_most_three_relays_are_in_a_row(lan):
    nodes = line(lan, "abcdef")
    lan.run_for(30)
    assert [len(node.peers) for node in nodes] == [4, 5, 5, 5, 5, 4]


def test_a_watched_node_reports_its_relays(lan):
    a, b, c = line(lan, "abc")
    with Watch(b) as watch:
        watch.open(a.uuid)
        lan.run_for(3)
        links = {link.peer: (link.link, link.relay) for link in watch.vitals(a.uuid).links}
    assert links == {b.uuid: ("direct", None), c.uuid: ("relayed", b.uuid)}


@pytest.mark.slow
def test_a_lock_has_one_holder_while_its_relay_dies(lan):
    a, _, c = line(lan, "abc")
    relays = {node.uuid: node for node in (_, lan.node("d", groups=["ALL"]))}
    lan.settle()
    turns = []

    def work(node):
        while True:
            with node.group("ALL").lock("door", size=4):
                began = lan.now
                lan.sleep(0.5)
                turns.append((began, lan.now, node.name))
            lan.sleep(1.0)

    lan.spawn(work, a)
    lan.spawn(work, c)
    lan.run_until(lambda: len(turns) > 3)
    lan.kill(relays[a.peers["c"].relay])
    lan.run_until(lambda: {name for *_, name in turns[10:]} == {"a", "c"})
    assert all(earlier[1] <= later[0] for earlier, later in pairwise(turns))


@pytest.mark.slow
def test_the_checkers_find_a_link_that_hides_its_relay(monkeypatch):
    to_public = PeerRecord.to_public
    monkeypatch.setattr(PeerRecord, "to_public", lambda record: replace(to_public(record), relay=None))
    assert examine(History(LAYOUTS["line"].members, 15.0)).rule == "relayed links are honest and bounded"


@pytest.mark.slow
@pytest.mark.parametrize(("ignored", "rule"), [(TryPath, "no needless relay"), (tuple, "rosters agree")])
def test_the_checkers_find_a_host_that_ignores_effects(ignored, rule, monkeypatch):
    perform = SimCircuits.perform
    monkeypatch.setattr(SimCircuits, "perform", lambda own, effect: isinstance(effect, ignored) or perform(own, effect))
    assert rule in examine(History(LAYOUTS["line"].members, 11.0, (Step(10.0, InRange("a", "c")),), settle=15.0)).rule


@pytest.mark.full
@pytest.mark.parametrize("seed", range(len(LAYOUTS)))
def test_a_history_in_each_layout_breaks_no_rule(seed):
    assert run(seed, relayed_history).what == ""


@pytest.mark.full
@pytest.mark.parametrize("first", range(0, 300, BATCH))
def test_many_histories_break_no_rule(first):
    outcomes = (run(seed, relayed_history) for seed in range(first, first + BATCH))
    assert [outcome for outcome in outcomes if outcome.failed] == []


@pytest.mark.slow
def test_a_routed_peer_returns_soon_after_a_sleep():
    """Regression test: its questions about the closed direct connection were ignored for half a minute."""
    world = meet(LAYOUTS["routed"])
    a, _, c, _ = world.nodes
    c.whisper(a.uuid, "opens a direct connection")
    world.run_for(20.0)
    world.suspend(c.box, 30.0)
    world.run_for(29.0)
    Kill("b d").apply(world)
    world.run_until(lambda: "c" in a.peers, 6.0)


@pytest.mark.parametrize("hub", [("lan", "lab"), ("lan",)], ids=["two networks", "isolated clients"])
def test_a_newcomer_expects_far_peers_at_once(hub):
    """A command such as ``zyre shout`` waits only a moment for further peers."""
    far = [Member(name, segments=hub[-1:], out_of_range="a c d") for name in "cd"]
    world = begin(History((Member("a", late=True), Member("b", segments=hub), *far), 5.0), all_checkers())
    world.run_for(3.0)
    world.nodes[0].start()
    world.run_until(lambda: world.nodes[0].machine.circuits.expects_peers, 0.05)
