"""A full event queue blocks its senders, but heartbeats and membership still arrive, unless they are behind a peer's
own messages in one connection."""

import threading
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import zyre
from tests.engine.helpers import instant_engine
from tests.peers.harness import ReferencePeer, unused_port
from tests.support.nodes import drain, expect, in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre import Join, Limits, NodeConfig, Timing, Whisper
from zyre.core.effects import Pressure
from zyre.core.timers import NEVER
from zyre.engine.receiving import backpressure
from zyre.engine.receiving.backpressure import Backpressure, estimate_buffered_bytes, receive_one_per_peer

pytestmark = pytest.mark.lan

#: The timeout is longer than a test may take: tests that wait for it fail. A sip of three messages uses less of
#: the reserve than its pause of 20 ms uses of the timeout.
ROOM = Limits(mailbox_messages=20_000, inbox_messages=100, mailbox_patience=PATIENCE)
FLOOD = 40_000


def index_of(event):
    return int.from_bytes(bytes(event.content[0][:8]), "big")


def is_paused(node):
    return bool(node._host._backpressure.paused)


@contextmanager
def asleep(kind, limits):
    """A node whose program does not read, a peer that sends to it without pause, and their port."""
    port, config = unused_port(), NodeConfig(limits=limits, timing=zyre.Timing(stall=PATIENCE))
    with (
        ReferencePeer(kind, name="noisy", port=port, interface="va") as noisy,
        zyre.Node("sleeper", port=port, interface="va", config=config) as sleeper,
    ):
        expect(sleeper, zyre.Enter, peer=noisy.uuid)
        noisy.wait_for("ENTER", peer=sleeper.uuid)
        yield sleeper, noisy, port


@pytest.mark.full
def test_quiet_peers_are_heard_while_others_are_blocked():
    with asleep("libzyre", ROOM) as (sleeper, noisy, port):
        noisy.flood(sleeper.uuid, FLOOD)
        until(lambda: is_paused(sleeper), "a full event queue")
        with zyre.Node("quiet", port=port, interface="va") as quiet:
            until(lambda: quiet.uuid in sleeper.peers, "who comes is seen")
            for number in range(5):
                quiet.join(f"G{number}")
                until(lambda n=number: f"G{n}" in sleeper.peer_groups)
                quiet.leave(f"G{number}")
                until(lambda n=number: f"G{n}" not in sleeper.peer_groups)
        until(lambda: quiet.uuid not in sleeper.peers, "who goes is seen")
        statistics = sleeper.statistics()
        assert is_paused(sleeper)
        assert statistics.dropped == {}
        assert ROOM.mailbox_messages * 7 // 8 <= statistics.unread <= ROOM.mailbox_messages, "the others wait"
        for number in range(FLOOD):
            assert index_of(expect(sleeper, Whisper)) == number


@pytest.mark.full
def test_heartbeats_behind_a_peers_own_data_are_delayed():
    """A plain peer sends everything in one connection, as 36/ZRE specifies."""
    with asleep("libzyre", ROOM) as (sleeper, noisy, _):
        noisy.flood(sleeper.uuid, FLOOD)
        noisy.join("behind")
        until(lambda: is_paused(sleeper), "a full event queue")
        assert "behind" not in sleeper.peer_groups
        for number in range(FLOOD):
            assert index_of(expect(sleeper, Whisper)) == number
        expect(sleeper, Join, group="behind")
        assert sleeper.statistics().dropped == {}


@pytest.mark.slow
def test_heartbeats_of_peers_with_this_library_are_not_delayed():
    """The peer is told to hold back messages before the queue is full. After the timeout it does not wait for a program
    that reads nothing."""
    limits = Limits(mailbox_messages=40_000, mailbox_patience=0.5)
    with meeting("noisy", "sleeper", config=NodeConfig(limits=limits)) as (noisy, sleeper):
        ended = threading.Event()

        def flood():
            while not ended.is_set():
                noisy.whisper(sleeper, bytes(32))

        def look():
            try:
                until(lambda: sleeper.statistics().unread > 20_000, "an event queue that is half full")
                dropped = 0
                while not dropped:
                    assert not is_paused(sleeper)
                    noisy.join("G")
                    until(lambda: "G" in sleeper.peer_groups)
                    noisy.leave("G")
                    until(lambda: "G" not in sleeper.peer_groups)
                    dropped = sleeper.statistics().dropped.get("mailbox_full", 0)
            finally:
                ended.set()

        in_threads(flood, look)


@pytest.mark.full
@pytest.mark.parametrize("when_full", ["drop_newest", "drop_oldest"])
def test_membership_is_not_delayed_where_messages_are_dropped(when_full):
    limits = Limits(mailbox_messages=1000)
    with asleep("libzyre", limits) as (sleeper, noisy, port):
        sleeper.stop()
        config = NodeConfig(limits=limits, when_full=when_full)
        with zyre.Node("other", port=port, interface="va", config=config) as other:
            expect(other, zyre.Enter, peer=noisy.uuid)
            noisy.wait_for("ENTER", peer=other.uuid)
            noisy.flood(other.uuid, FLOOD)
            noisy.join("behind")
            until(lambda: "behind" in other.peer_groups)
            statistics = other.statistics()
            assert statistics.unread + statistics.dropped["mailbox_full"] == FLOOD


@pytest.mark.slow
def test_without_a_reserve_membership_waits_until_the_timeout():
    """One message uses up the reserve: nothing is read until the timeout, and then everything."""
    limits = Limits(mailbox_messages=100, mailbox_reserve=0.01, inbox_messages=10, mailbox_patience=0.5)
    with asleep("libzyre", limits) as (sleeper, noisy, port):
        noisy.flood(sleeper.uuid, 5000)
        with zyre.Node("quiet", port=port, interface="va", groups=["G"]) as quiet:
            until(lambda: quiet.uuid in sleeper.peers and "G" in sleeper.peer_groups)
            until(lambda: sleeper.statistics().unread + sleeper.statistics().dropped.get("mailbox_full", 0) == 5000)
            kept = [index_of(event) for event in drain(sleeper) if isinstance(event, Whisper)]
            assert len(kept) + sleeper.statistics().dropped["mailbox_full"] == 5000


@pytest.mark.full
def test_plain_peers_are_blocked_by_their_connection():
    """Sips read much less than the peer could send, so it is blocked until the program reads on."""
    config = NodeConfig(limits=replace(ROOM, mailbox_messages=2000), timing=Timing(send_patience=100))
    with meeting("noisy", "sleeper", config=config, extensions=()) as (noisy, sleeper):
        sent = 0

        def fill():
            nonlocal sent
            try:
                while True:
                    noisy.whisper_nowait(sleeper, sent.to_bytes(8, "big") + bytes(1000))
                    sent += 1
            except zyre.WouldBlock:
                return is_paused(sleeper)

        until(fill, "a full event queue, and no room on the way there")

        def write():
            for number in range(sent, sent + 10_000):
                assert noisy.whisper(sleeper, number.to_bytes(8, "big") + bytes(1000))

        def read():
            for number in range(sent + 10_000):
                assert index_of(expect(sleeper, Whisper)) == number

        in_threads(write, read)
        assert sleeper.statistics().dropped == {}


def test_plain_peers_with_large_messages_are_not_blocked():
    """libzmq would hold a hundred of these messages, more than the event queue may contain."""
    limits = replace(ROOM, mailbox_bytes=4 << 20, mailbox_patience=10 * PATIENCE)
    config = NodeConfig(limits=limits, timing=Timing(send_patience=100))
    with meeting("noisy", "sleeper", config=config, extensions=()) as (noisy, sleeper):
        for _ in range(200):
            assert noisy.whisper(sleeper, bytes(100_000))

        def books():
            statistics = sleeper.statistics()
            return statistics.unread + statistics.dropped.get("mailbox_full", 0)

        until(lambda: books() == 200, "everything is read, long before patience is over")
        assert sleeper.statistics().unread < 60, "what the event queue takes, and a batch"
        assert not is_paused(sleeper)


def test_a_pause_of_the_process_is_not_time_to_read(monkeypatch):
    """After the pause, the program has the whole timeout again to read its events."""
    clock = SimpleNamespace(now=lambda: now)
    now = 100.0
    monkeypatch.setattr("zyre.engine.receiving.backpressure.clock", clock)
    monkeypatch.setattr(
        "zyre.engine.receiving.backpressure.shared_engine", lambda: SimpleNamespace(call_soon=lambda call: call())
    )
    reports = []
    config = NodeConfig(limits=Limits(mailbox_messages=8, mailbox_patience=1.0), timing=zyre.Timing(stall=1.0))
    backpressure = Backpressure(
        config,
        lambda: None,
        resume_reading=lambda: None,
        trickle_read=lambda: None,
        report=reports.append,
        limits_bytes=lambda _: True,
        is_held_up=lambda idle: False,
    )
    backpressure.event_queue.put([Whisper(zyre.PeerId("0" * 32), "noisy", (b"",))] * 8)
    backpressure.check([])
    now = 160.0
    backpressure.alarm.callback()
    assert backpressure.paused
    assert not backpressure.event_queue.dropping
    while now < 161.0:
        assert reports == [Pressure(True, is_full=True)]
        now = backpressure.alarm.deadline
        backpressure.alarm.callback()
    assert reports == [Pressure(True, is_full=True), Pressure(True, asleep=True, is_full=True)]
    assert backpressure.event_queue.dropping


def test_the_estimate_uses_the_largest_message_of_each_plain_peer():
    messages = [[b"plain", b"12", b"3"], [b"plain", b"1"], [b"ours", bytes(1000)], [b"other", b"1234"]]
    assert estimate_buffered_bytes(messages, lambda sender: sender == b"ours", 10) == 10 * (3 + 4)
    assert estimate_buffered_bytes([], lambda sender: False, 10) == 0


def test_a_sip_reads_one_message_of_each_peer():
    def of(*speakers):
        waiting = [[[speaker, b"xx"]] for speaker in speakers]
        took = receive_one_per_peer(lambda limit: waiting.pop(0) if waiting else [], 10, 100)
        return [speaker for speaker, _ in took]

    assert of() == []
    assert of(b"a") == [b"a"]
    assert of(b"a", b"b", b"c") == [b"a", b"b", b"c"]
    assert of(b"a", b"b", b"a", b"b") == [b"a", b"b", b"a"]
    assert len(of(*(bytes([number]) for number in range(50)))) == 10
    assert len(receive_one_per_peer(lambda limit: [[bytes(60), b""]], 10, 100)) == 2
    assert len(receive_one_per_peer(lambda limit: [[bytes([0]), bytes(1000)]], 10, 100)) == 1


def flooded(messages, largest=1, **config):
    """The backpressure of a node with unread messages, and its calls. The queue has room for 70, and 10 in reserve."""
    limits, calls = Limits(mailbox_messages=80, mailbox_bytes=160_000, inbox_messages=10), Mock()
    config, calls.is_held_up = NodeConfig(limits=limits, **config), lambda idle: False
    made = backpressure.Backpressure(
        config, print, calls.read_on, calls.sip, calls.tell, lambda sender: False, lambda idle: calls.is_held_up(idle)
    )
    made.engine = instant_engine()
    for _ in range(messages):
        made.event_queue.put([Whisper(zyre.PeerId("1" * 32), "peer", (b"",))])
    made.check([[b"sender", bytes(largest)]])
    return made, calls


def test_the_reserve_is_spread_over_the_patience_and_then_messages_are_dropped(virtual):
    time = virtual(backpressure)
    made, calls = flooded(75)
    assert (made.paused, made.alarm.deadline) == (True, 100.5)
    time.ring(made.alarm)
    assert (calls.sip.call_count, made.alarm.deadline) == (1, 100.52)
    made.event_queue.get_nowait()
    time.at = 101.0
    made.alarm.callback()
    assert (made.paused, made.event_queue.dropping, calls.read_on.call_count) == (False, True, 1)


def test_a_program_is_asleep_after_five_whole_seconds_without_reading(virtual):
    time = virtual(backpressure)
    made, calls = flooded(50)
    assert not made.paused
    made.event_queue.get_nowait()
    for at, is_asleep in ((105.0, False), (110.0, True)):
        time.ring(made.alarm)
        assert (time.at, calls.tell.call_args.args) == (at, (Pressure(True, is_asleep),))
    assert flooded(50, when_full="drop_oldest")[0].alarm.deadline == NEVER


def test_a_program_is_not_asleep_while_it_waits_for_a_receiver(virtual):
    time = virtual(backpressure)
    made, calls = flooded(50)
    calls.is_held_up = lambda idle: idle < 12
    for at, report in ((105.0, Pressure(True, is_waiting=True)), (110.0, Pressure(True, is_waiting=True))):
        time.ring(made.alarm)
        assert (time.at, calls.tell.call_args.args) == (at, (report,))
    made.event_queue.get_nowait()
    for at, is_waiting in ((115.0, False), (120.0, True), (125.0, True)):
        time.ring(made.alarm)
        assert (time.at, calls.tell.call_args.args) == (at, (Pressure(True, is_waiting=is_waiting),))
    time.ring(made.alarm)
    assert calls.tell.call_args.args == (Pressure(True, asleep=True),)


@pytest.mark.parametrize(("largest", "is_paused"), [(1000, True), (1001, False)])
def test_reading_goes_on_if_libzmq_would_hold_too_many_bytes(largest, is_paused):
    assert flooded(75, largest)[0].paused == is_paused


def test_a_sip_ends_at_its_limit_of_bytes():
    senders = iter([b"a", b"b", b"c"])
    assert len(backpressure.receive_one_per_peer(lambda limit: [[next(senders), bytes(9)]], 3, 20)) == 2
