"""Delivery reports in the simulator: every message ends with the correct outcome, whatever the network does."""

import pytest

from tests.core.rig import Rig, fates
from tests.support.extensions import without
from zyre.config import Limits, NodeConfig, Timing
from zyre.core.peers.outqueue import byte_window_of
from zyre.events import Shout, Whisper
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.statistics import Fates
from zyre.wire import delivery_reports, zre


def pair(extensions=None):
    world = World(1, checkers=all_checkers())
    nodes = [world.node("alice", groups=["G"]), world.node("bob", groups=["G"], extensions=extensions)]
    world.run_for(2)
    return world, nodes


#: A peer without direct connections, which lose nothing.
ZEROMQ = tuple(without("direct", "durable"))


def test_arrived_messages_are_confirmed():
    world, (alice, bob) = pair()
    alice.whisper(bob, b"one")
    alice.shout("G", b"two")
    assert fates(alice) == Fates(offered=2, in_flight=2)
    world.run_for(3)
    assert fates(alice) == Fates(offered=2, delivered=2)
    assert alice.host.machine.transfers.fates(bob.uuid) == Fates(offered=2, delivered=2)
    assert fates(bob) == Fates()


@pytest.mark.parametrize(("extensions", "lost"), [(ZEROMQ, 5), (None, 0)], ids=["zeromq", "direct connection"])
def test_messages_lost_in_a_reset_are_reported_as_lost(extensions, lost):
    world, (alice, bob) = pair(extensions)
    alice.whisper(bob, b"#0")
    world.run_for(1)
    for number in range(1, 6):
        alice.whisper(bob, b"#%d" % number)
    world.reset(alice, bob)
    world.run_for(3)
    assert fates(alice) == Fates(offered=6, delivered=6 - lost, lost=lost)
    alice.whisper(bob, b"#6")
    world.run_for(3)
    assert fates(alice) == Fates(offered=7, delivered=7 - lost, lost=lost)


@pytest.mark.parametrize(("fault", "seconds"), [("reset", 3), ("crash", 40)])
def test_messages_lost_before_the_first_report_have_an_unknown_outcome(fault, seconds):
    world, (alice, bob) = pair()
    alice.whisper(bob, b"#0")
    world.reset(alice, bob) if fault == "reset" else bob.host.kill()
    world.run_for(seconds)
    assert fates(alice) == Fates(offered=1, unknown=1)


def test_a_message_to_an_absent_peer_is_refused():
    world, (alice, bob) = pair()
    bob.stop()
    world.run_for(3)
    alice.whisper(bob, b"hello?")
    assert fates(alice) == Fates(offered=1, refused=1)
    assert alice.host.machine.transfers.fates(bob.uuid) is None


def test_a_stopping_peer_sends_a_final_report():
    world, (alice, bob) = pair()
    for number in range(5):
        alice.whisper(bob, b"#%d" % number)
    world.run_for(0.05)
    bob.stop()
    world.run_for(1)
    assert fates(alice) == Fates(offered=5, delivered=5)


def test_plain_peers_are_not_asked_for_reports():
    world, (alice, bob) = pair(extensions=())
    alice.whisper(bob, b"hello")
    before = bob.host.statistics().messages_received
    world.run_for(3)
    assert fates(alice) == Fates(offered=1, unknown=1)
    assert bob.host.statistics().violations == {}
    assert before <= bob.host.statistics().messages_received <= before + 1


@pytest.mark.parametrize(("beacons", "deadlines"), [(100, 2), (1_000_000, 1)])
def test_frequent_beacons_replace_the_timer_for_reports(beacons, deadlines):
    """With many peers, beacons may come two seconds late, which is too rare for the reports."""
    timing = Timing(ask=5.0, evasive=5.0, silent=10.0, expired=30.0)
    world = World(1)
    node = world.node("alice", config=NodeConfig(timing=timing, limits=Limits(beacons=beacons)))
    world.run_for(5)
    assert len(node.machine.deadlines) == deadlines


def test_an_idle_node_requests_no_reports():
    world, (alice, bob) = pair()
    alice.whisper(bob, b"hello")
    world.run_for(4)
    sent = alice.host.statistics().messages_sent
    world.run_for(4)
    assert alice.host.statistics().messages_sent == sent


@pytest.mark.parametrize(
    "answer",
    [delivery_reports.Tallied(0, 9, 0, 9), delivery_reports.Tallied(0, 1, 0, 2), delivery_reports.Tallied(0, 0, 1, 0)],
)
def test_an_impossible_answer_is_a_violation(answer):
    rig = Rig(extensions=("tally",))
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "tally"})
    rig.machine.outgoing.whisper(peer.id, (b"x",))
    peer.send(delivery_reports.TALLIED, delivery_reports.encode_tallied(answer._replace(link=peer.link)))
    assert rig.count("tally_wrong") == 1
    peer.send(delivery_reports.TALLIED, delivery_reports.encode_tallied(answer._replace(link=peer.link + 1)))
    assert rig.count("tally_wrong") == 1, "that is about another link"
    peer.send(zre.PING)
    assert rig.machine.statistics(unread=0, mailbox_dropped=0, beacons_sent=0, beacons_failed=0).fates.balanced


@pytest.mark.parametrize("how", ["whisper", "shout", "bundle"])
def test_unconfirmed_bytes_are_limited_and_the_rest_is_queued_in_order(how):
    """The limit holds for large messages, too. It bounds the memory that unread messages use at the receiver."""
    world = World(1, checkers=all_checkers())
    limits = Limits(link_bytes=800_000)
    alice, bob = (world.node(name, groups=["G"], config=NodeConfig(limits=limits)) for name in ("alice", "bob"))
    world.run_for(2)
    sent = [b"%d" % number + bytes(10_000) for number in range(60)]
    for number in range(0, 60, 2):
        if how == "bundle":
            assert alice.bundle(bob, sent[number : number + 2]) == 2
        else:
            for content in sent[number : number + 2]:
                assert alice.whisper(bob, content) if how == "whisper" else alice.shout("G", content)
    record = alice.machine.directory.by_id[bob.uuid]
    assert record.queue
    window = byte_window_of(limits)
    assert window <= record.counters.unsettled_bytes < window + 30_000
    world.run_for(3)
    assert not record.queue
    assert record.counters.unsettled_bytes == 0
    assert [event.content[0] for event in bob.events if isinstance(event, (Whisper, Shout))] == sent
    assert fates(alice) == Fates(offered=60, delivered=60)
