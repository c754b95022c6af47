"""Every loss is told, and an answer that depends on a lease reads the clock."""

from random import Random

import pytest

import zyre
from tests.support.nodes import drain, until
from tests.support.patience import PATIENCE
from zyre.engine.receiving.drop_notices import DropNotices
from zyre.engine.receiving.event_queue import EventQueue
from zyre.identity import PeerId

PEERS = [PeerId.parse(bytes([number]) * 16) for number in (1, 2, 3)]


def full_queue(*, sheds_oldest=False):
    queue = EventQueue(zyre.Limits(mailbox_messages=20), lambda: None)
    queue.dropping, queue.drops_oldest = True, sheds_oldest
    return queue


@pytest.mark.parametrize("sheds_oldest", [False, True])
@pytest.mark.parametrize("seed", range(20))
def test_gaps_stand_where_a_full_queue_has_dropped_messages(sheds_oldest, seed):
    queue, chance, events = full_queue(sheds_oldest=sheds_oldest), Random(seed), []
    sent, told = dict.fromkeys(PEERS, 0), dict.fromkeys(PEERS, 0)
    for _ in range(200):
        batch = []
        for peer in chance.choices(PEERS, k=chance.randrange(1, 9)):
            batch.append(zyre.Whisper(peer, "", (b"%d" % sent[peer],)))
            sent[peer] += 1
        queue.put(batch)
        events += filter(None, (queue.poll() for _ in range(chance.choice((0, 0, 1, 8)))))
    for event in [*events, *iter(queue.poll, None)]:
        assert isinstance(event, zyre.Gap) or int(event.text) == told[event.peer]
        told[event.peer] += getattr(event, "missed", 1)
    assert told == sent
    assert queue.dropped


@pytest.mark.parametrize("sheds_oldest", [False, True])
def test_a_flood_takes_one_gap_and_one_warning(sheds_oldest, caplog):
    queue = full_queue(sheds_oldest=sheds_oldest)
    DropNotices(queue, print, warns=True)
    with zyre.Node(port=0, interface="lo"):  # its thread logs
        for _ in range(1000):
            queue.put([zyre.Whisper(PEERS[0], "camera", (b"",))])
        until(lambda: caplog.records)
    assert [event.missed for event in iter(queue.poll, None) if isinstance(event, zyre.Gap)] == [980]
    assert ["'camera'" in message for message in caplog.messages] == [True]


def test_gaps_from_the_network_take_one_warning(caplog):
    DropNotices(queue := full_queue(), print, warns=False)
    with zyre.Node(port=0, interface="lo"):
        queue.put([zyre.Gap(PEERS[1], "only shared data", 1)])
        for _ in range(10):
            queue.put([zyre.Whisper(PEERS[0], "camera", (b"",)), zyre.Gap(PEERS[0], "camera", 1)])
        until(lambda: caplog.records)
    assert ["'camera' were lost" in message for message in caplog.messages] == [True]


def test_a_paused_reader_gets_a_gap_for_what_the_sender_has_given_up(lan):
    sender = lan.node("sender", config=zyre.NodeConfig(limits=zyre.Limits(link_messages=10)))
    reader = lan.node("reader", groups=["G"])
    lan.run_for(3)
    lan.stall(reader, 4)
    taken = sum(sender.shout("G", bytes(50_000), mode="best_effort") for _ in range(1000))
    lan.run_for(10)
    events = drain(reader)
    assert sum(isinstance(event, zyre.Shout) for event in events) == taken < 1000
    assert told_of(events)[1] == 1000 - taken


def test_a_request_is_cancelled_by_the_clock():
    times = iter([0.0, 2.0])
    request = zyre.Request(PEERS[0], "caller", "work", None, (), 1.0, lambda: next(times))
    assert (request.cancelled, request.cancelled) == (False, True)


def small_queue(when_full):
    return zyre.NodeConfig(limits=zyre.Limits(mailbox_messages=8), when_full=when_full)


def told_of(events):
    """The numbers of messages that have arrived, and that gaps have replaced."""
    gaps = sum(event.missed for event in events if isinstance(event, zyre.Gap))
    return sum(isinstance(event, zyre.Whisper) for event in events), gaps


@pytest.mark.parametrize("when_full", ["drop_newest", "drop_oldest"])
@pytest.mark.parametrize("size", [10, 1_000_000])
def test_the_sender_counts_as_lost_what_a_full_queue_drops(port, when_full, size):
    place, config = {"port": port, "interface": "lo"}, small_queue(when_full)
    patient = zyre.NodeConfig(timing=zyre.Timing(send_patience=PATIENCE))
    with zyre.Node("reader", config=config, **place) as reader, zyre.Node(config=patient, **place) as sender:
        sender.wait_for("reader", timeout=PATIENCE)
        for _ in range(30):
            assert sender.whisper("reader", bytes(size))
        until(lambda: not (fates := sender.statistics().fates).in_flight and fates.delivered <= 8)
        until(lambda: sender.statistics().fates.lost == sum(reader.statistics().dropped.values()))
        fates = sender.statistics().fates
        assert told_of(drain(reader)) == (fates.delivered, fates.lost)
        assert fates.delivered + fates.lost == 30


@pytest.mark.parametrize("when_full", ["block", "drop_newest", "drop_oldest"])
def test_a_simulated_queue_tells_both_sides(lan, when_full):
    sender, reader = lan.node("sender"), lan.node("reader", config=small_queue(when_full))
    lan.run_for(3)
    for _ in range(30):
        sender.whisper("reader", "text")
    lan.run_for(30)
    fates = sender.statistics().fates
    assert told_of(drain(reader)) == (fates.delivered, fates.lost) == (8, 22)


@pytest.mark.parametrize("away", [45, 100])
def test_reliable_shouts_wait_for_a_member_that_is_cut_off(lan, away):
    sender, reader = lan.node("sender"), lan.node("reader", groups=["G"])
    lan.run_for(3)
    lan.partition(sender, reader)
    for number in range(away):
        sender.shout("G", str(number), mode="reliable")
        lan.run_for(1)
    assert not sender.peers
    lan.heal()
    lan.run_for(10)
    events = drain(reader)
    numbers = [int(event.text) for event in events if isinstance(event, zyre.Shout)]
    assert numbers == list(range(away))
    assert not any(isinstance(event, zyre.Gap) for event in events)


def test_a_lease_ends_by_the_clock_before_any_timer_runs(lan):
    nodes = [lan.node(name, groups=["G"]) for name in "abc"]
    for node in nodes:
        node.group("G").contest(size=3, lease=2.0)
    lan.run_for(10)
    (leader,) = (node for node in nodes if node.leader("G") == node.uuid)
    lock = leader.group("G").lock("door", size=3, lease=2.0)
    lock.acquire()
    lan.stall(leader, 5)
    lan.run_for(4)
    assert (leader.group("G").leader_now, lock.held, lock.token) == (None, False, None)


def test_after_a_pause_a_simulated_program_runs_before_or_after_the_timers(lan):
    node, other = lan.node("node"), lan.node("other")
    lan.run_for(3)
    beacons = []

    def program():
        for _ in range(30):
            before = node.statistics().beacons_sent
            lan.sleep(2)
            beacons.append(node.statistics().beacons_sent - before)

    lan.spawn(program, on=node)
    for _ in range(30):
        lan.run_for(0.001)
        lan.stall(node, 2.5)
        lan.run_for(2.5)
    assert other.peers
    assert set(map(bool, beacons)) == {False, True}


def shout_through_a_cut(lan, sender, reader, seconds):
    lan.partition(sender, reader)
    for _ in range(seconds):
        sender.shout("G", "text", mode="best_effort")
        sender.shout("others", "text", mode="best_effort")
        lan.run_for(1)
    lan.heal()
    lan.run_for(40)


@pytest.mark.parametrize("before", [0, 3])
def test_nodes_that_have_given_each_other_up_get_a_gap(lan, before):
    sender, reader = lan.node("sender"), lan.node("reader", groups=["G"])
    lan.run_for(3)
    for seconds in (45, 100, 20):
        for _ in range(before):
            sender.whisper("reader", "text")
        lan.run_for(1)
        shout_through_a_cut(lan, sender, reader, seconds)
        events = drain(reader)
        assert [type(event) for event in events[-3:]] == [zyre.Exit, zyre.Enter, zyre.Gap]
        assert told_of(events) == (before, seconds)
    lan.unplug(reader, 45)
    lan.run_for(90)
    assert told_of(drain(reader)) == told_of(drain(sender)) == (0, 0)


def test_a_reader_that_has_forgotten_the_sender_gets_no_gap_for_messages_that_it_had(lan):
    sender, reader = lan.node("sender"), lan.node("reader", config=zyre.NodeConfig(limits=zyre.Limits(peers=2)))
    lan.run_for(3)
    sender.whisper("reader", "text")
    lan.run_for(1)
    lan.unplug(sender, 100)
    lan.run_for(20)
    for name in "abc":
        visitor = lan.node(name)
        lan.run_for(3)
        lan.unplug(visitor, 1000)
        lan.run_for(20)
    lan.run_for(40)
    assert "sender" in reader.peers
    assert told_of(drain(reader)) == (1, 0)


def test_an_expired_reliable_whisper_is_a_gap_and_a_durable_shout_is_not(lan):
    sender, reader = lan.node("sender", store=True), lan.node("reader", groups=["G"], store=True)
    lan.run_for(3)
    lan.unplug(reader, 100)
    sender.whisper("reader", "text", mode="reliable")
    lan.run_for(40)
    sender.shout("G", "text", mode="durable")
    lan.run_for(100)
    events = drain(reader)
    assert sum(isinstance(event, zyre.Shout) for event in events) == 1
    assert told_of(events) == (0, 1)
