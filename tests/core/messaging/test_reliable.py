"""Reliable streams in the simulator: each message arrives once and in order, whatever the network does."""

import pytest

from tests.core.rig import LOCALITY, Foreign, Rig, fates, peer_id
from tests.support.seeds import seeds
from zyre.config import Limits, NodeConfig, Timing
from zyre.core.effects import LinkBlocked, LinkWritable, Pressure, Send
from zyre.core.messaging.outcome import Outcome
from zyre.events import ReliableShout, ReliableWhisper
from zyre.fates import Fate, Fates
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.sim.conditions import LOSSY_WIFI
from zyre.wire import batch, reliable, zre
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation


def pair(seed=1, *, conditions=None, **config):
    world = World(seed, *(() if conditions is None else (conditions,)), checkers=all_checkers(), trace=False)
    settings = NodeConfig(**config)
    alice, bob = (world.node(name, groups=["G"], config=settings) for name in ("alice", "bob"))
    world.run_until(lambda: len(alice.peers) == len(bob.peers) == 1, 10)
    return world, alice, bob


def numbers(node):
    return [int(event.content[0]) for event in node.events if isinstance(event, ReliableWhisper)]


class Pump:
    """Sends numbers as fast as possible, reads them at the other end, and resets the connections at intervals."""

    def __init__(self, world, source, target, count, every=None):
        self.world, self.source, self.target, self.count = world, source, target, count
        self.sent = 0
        self.reading = True
        self._run()
        if every is not None:
            self._reset(every)

    def _run(self):
        while self.sent < self.count and self.source.post(self.target, b"%d" % self.sent):
            self.sent += 1
        while self.reading and len(self.target.host.event_queue):
            self.target.host.event_queue.get_nowait()
        if self.sent < self.count or not self.reading:
            self.world.after(0.005, self._run)

    def _reset(self, every):
        self.world.reset(self.source, self.target)
        if self.sent < self.count:
            self.world.after(every, lambda: self._reset(every))


def test_an_arrived_message_completes_its_receipt():
    world, alice, bob = pair()
    receipt = alice.post(bob, b"0", b"more")
    assert receipt
    assert receipt.fate is None
    assert fates(alice) == Fates(offered=1, in_flight=1) == alice.machine.transfers.fates(bob.uuid)
    world.run_for(1)
    assert bob.events[-1] == ReliableWhisper(alice.uuid, "alice", (b"0", b"more"), 0)
    assert receipt.fate is Fate.DELIVERED
    assert fates(alice) == Fates(offered=1, delivered=1) == alice.machine.transfers.fates(bob.uuid)


def test_whispers_and_shouts_share_one_order():
    world, alice, bob = pair()
    for number in range(4):
        alice.host.sending.post_nowait(
            bob.uuid, "G" if number % 2 else "", (b"%d" % number,), alice.post(bob, b"between")
        )
    world.run_for(1)
    arrived = [event for event in bob.events if isinstance(event, (ReliableWhisper, ReliableShout))]
    assert [event.number for event in arrived] == list(range(8))
    assert b"".join(event.content[0][-1:] for event in arrived) == b"n0n1n2n3"
    assert [isinstance(event, ReliableShout) for event in arrived] == [False] * 3 + [True] + [False] * 3 + [True]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(3)))
def test_resets_cause_no_loss_and_no_duplicates(seed):
    world, alice, bob = pair(seed)
    Pump(world, alice, bob, 5000, every=0.05)
    world.run_until(lambda: fates(alice).delivered == 5000, 120)
    assert numbers(bob) == list(range(5000))
    assert fates(alice) == Fates(offered=fates(alice).offered, delivered=5000, refused=fates(alice).refused)


def test_streams_in_both_directions_work_over_a_bad_network():
    world, alice, bob = pair(5, conditions=LOSSY_WIFI)
    Pump(world, alice, bob, 2000, every=0.3)
    Pump(world, bob, alice, 2000)
    world.run_until(lambda: fates(alice).delivered == fates(bob).delivered == 2000, 300)
    assert numbers(bob) == numbers(alice) == list(range(2000))


@pytest.mark.slow
def test_a_short_absence_loses_no_messages():
    """The peer times out and returns without a restart, and the stream continues."""
    world, alice, bob = pair(2, timing=Timing.within(6))
    pump = Pump(world, alice, bob, 20_000)
    world.partition([alice], [bob])
    world.run_for(20)
    assert not alice.peers
    assert fates(alice).in_flight > 0
    world.heal()
    world.run_until(lambda: pump.sent == fates(alice).delivered == 20_000, 60)
    assert numbers(bob) == list(range(20_000))


def test_messages_expire_during_a_long_absence():
    world, alice, bob = pair(2, timing=Timing(evasive=1, silent=2, expired=6, keep=10))
    world.partition([alice], [bob])
    receipt = alice.post(bob, b"0")
    world.run_for(10)
    assert receipt.fate is None
    world.run_for(10)
    assert receipt.fate is Fate.EXPIRED
    assert fates(alice).expired == 1


def test_a_restarted_peer_gets_only_messages_that_were_not_sent_before():
    world, alice, bob = pair(3, timing=Timing.within(6), limits=Limits(window_messages=50))
    alice.post(bob, b"0")
    world.run_for(1)
    bob.host.stall()
    sent = [alice.post(bob, b"%d" % number) for number in range(1, 200)]
    world.run_for(1)
    bob.kill()
    again = world.restart(bob, same_identity=True)
    world.run_for(20)
    known = [receipt.fate for receipt in sent]
    assert known == [Fate.UNKNOWN] * known.count(Fate.UNKNOWN) + [Fate.DELIVERED] * known.count(Fate.DELIVERED)
    assert known.count(Fate.UNKNOWN) < len(known), "beyond the window nothing had left"
    assert numbers(again) == list(range(known.count(Fate.UNKNOWN) + 1, 200))


def test_a_restarted_sender_starts_a_new_stream():
    world, alice, bob = pair(3)
    alice.post(bob, b"0")
    world.run_for(1)
    alice.kill()
    again = world.restart(alice, same_identity=True)
    world.run_until(lambda: bool(again.peers), 20)
    again.post(bob, b"1")
    world.run_for(1)
    assert numbers(bob) == [0, 1]


def test_a_sender_continues_after_its_computer_was_restarted(rig, peer):
    """Regression test: streams were numbered by the time since the start of the computer. After a restart, peers took
    the new streams for older ones, and ignored their messages."""
    for life, since_boot in ((1, 9000.0), (2, 30.0)):
        sender = Rig(extensions=("reliable",), incarnation=life, start=False)
        sender.now = since_boot
        sender.machine.start(LOCALITY, since_boot)
        receiver = sender.ready(headers={"X-ZYRE-EXT-2": "reliable"})
        sender.effects()
        sender.machine.reliable.post(receiver.id, 1, "", (b"%d" % life,), sender.now)
        for effect in sender.effects():
            assert isinstance(effect, Send)
            message_id, _ = zre.unpack_header(effect.frames[0])
            peer.send(message_id, effect.frames[0][zre.HEADER_SIZE :], *effect.frames[1:])
    assert [event.content for event in rig.events()] == [(b"1",), (b"2",)]


def test_streams_of_an_earlier_process_do_not_count():
    """Regression test: after a restart with a clock that was set back, streams have lower numbers, and were ignored."""
    made = Rig(extensions=("reliable", "incarnation"))
    peer = Foreign(made)
    for life, content in ((9, b"a"), (3, b"b")):
        peer.hello(headers={"X-ZYRE-EXT-2": "reliable incarnation", INCARNATION_HEADER: format_incarnation(life)})
        peer.send(reliable.OPEN, reliable.encode_open(life, 0, 0))
        send_batch(peer, 0, content, stream=life)
    assert [event.content for event in made.events() if isinstance(event, ReliableWhisper)] == [(b"a",), (b"b",)]


def test_a_stopping_peer_acknowledges_and_the_rest_is_lost():
    world, alice, bob = pair()
    first = alice.post(bob, b"0")
    world.run_for(1)
    second = alice.post(bob, b"1")
    bob.stop()
    world.run_for(1)
    assert (first.fate, second.fate) == (Fate.DELIVERED, Fate.LOST)
    assert fates(alice) == Fates(offered=2, delivered=1, lost=1)


def test_stopping_the_sender_completes_all_receipts():
    _, alice, bob = pair()
    bob.host.stall()
    receipt = alice.post(bob, b"0")
    alice.stop()
    assert receipt.fate is Fate.UNKNOWN
    assert fates(alice) == Fates(offered=1, unknown=1)


def test_reliable_messages_to_plain_peers_are_refused():
    world = World(1, checkers=all_checkers())
    alice, plain = world.node("alice"), world.node("plain", extensions=())
    world.run_for(2)
    before = plain.host.statistics().messages_received
    assert alice.host.sending.post_nowait(plain.uuid, "", (b"x",), alice.post("0" * 32)) is Outcome.PLAIN
    world.run_for(1)
    assert plain.host.statistics().messages_received == before
    assert alice.host.statistics().dropped == {"plain_peer": 1, "absent": 1}
    assert fates(alice) == Fates(offered=2, refused=2)


def test_stored_messages_are_limited_and_waiting_senders_are_woken():
    world, alice, bob = pair(limits=Limits(kept_messages=100, kept_bytes=1000))
    bob.host.stall()
    taken = sum(bool(alice.post(bob, b"%d" % number)) for number in range(200))
    assert taken == 100
    assert fates(alice).refused == 0, "nothing was taken, so nothing is refused"
    room = []
    alice.host.sending.on_capacity(lambda: room.append(world.now()))
    bob.resume()
    world.run_for(2)
    assert room
    big = [bool(alice.post(bob, bytes(600))) for _ in range(3)]
    assert big == [True, False, False]


@pytest.mark.slow
def test_a_slow_reader_slows_its_senders_without_loss():
    """At most half of the event queue and a few windows are filled at the receiver, and nothing is dropped."""
    world, alice, bob = pair(limits=Limits(mailbox_messages=1000, kept_messages=200))
    pump = Pump(world, alice, bob, 5000)
    pump.reading = False
    world.run_for(60)
    unread = len(bob.host.event_queue)
    assert 500 < unread <= 1000 // 2 + 2 * 1000 // 10
    assert pump.sent <= unread + 200
    assert len(bob.peers) == len(alice.peers) == 1
    pump.reading = True
    world.run_until(lambda: fates(alice).delivered == 5000, 60)
    assert numbers(bob) == list(range(5000))
    assert bob.host.statistics().dropped == {}


def test_a_tiny_link_queue_only_causes_delay():
    world, alice, bob = pair(4, limits=Limits(link_messages=3, inbox_messages=3))
    Pump(world, alice, bob, 1000, every=1.0)
    world.run_until(lambda: fates(alice).delivered == 1000, 120)
    assert numbers(bob) == list(range(1000))


# -- a single machine with a misbehaving peer ------------------------------------------------------------------------


@pytest.fixture
def rig():
    return Rig(extensions=("reliable",))


@pytest.fixture
def peer(rig):
    return rig.ready(headers={"X-ZYRE-EXT-2": "reliable"})


def send_batch(peer, first, *contents, stream=7):
    fields, *frames = batch.encode_batch(stream, first, [("", (content,)) for content in contents])
    peer.send(batch.BATCH, fields, *frames)


def test_messages_of_unknown_or_old_streams_are_ignored(rig, peer):
    send_batch(peer, 0, b"x")
    peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
    send_batch(peer, 0, b"x", stream=6)
    peer.send(reliable.OPEN, reliable.encode_open(6, 0, 0))
    send_batch(peer, 0, b"y", stream=6)
    assert rig.events() == []
    send_batch(peer, 0, b"z")
    send_batch(peer, 0, b"z")
    assert [event.content for event in rig.events()] == [(b"z",)]


def test_messages_after_a_gap_are_ignored_and_the_gap_is_reported_once(rig, peer):
    peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
    rig.effects()
    send_batch(peer, 1, b"b")
    send_batch(peer, 2, b"c")
    (said,) = [effect.frames[0] for effect in rig.effects()]
    assert reliable.decode_ack(said)[:1] == (reliable.GAP,)
    assert reliable.decode_ack(said).expected == 0
    send_batch(peer, 0, b"a", b"b", b"c")
    assert len(rig.events()) == 3


def test_messages_beyond_the_window_are_a_violation_and_ignored(rig, peer):
    peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
    send_batch(peer, 0, *[b""] * 20_000)
    assert rig.count("credit_exceeded") == 1
    assert rig.events() == []


def test_acknowledging_unsent_messages_is_a_violation(rig, peer):
    rig.machine.reliable.post(peer.id, 1, "", (b"x",), rig.now)
    opening = next(
        effect.frames[0] for effect in rig.effects() if zre.unpack_header(effect.frames[0])[0] == reliable.OPEN
    )
    stream = reliable.decode_open(opening)[0]
    peer.send(reliable.ACK, reliable.encode_ack(reliable.Ack(0, stream, 1, 5, 100, 100)))
    peer.send(reliable.ACK, reliable.encode_ack(reliable.Ack(0, stream + 1, 1, 1, 100, 100)))
    assert rig.count("ack_wrong") == 1
    assert rig.machine.settled == []
    peer.send(reliable.ACK, reliable.encode_ack(reliable.Ack(0, stream, 1, 1, 100, 100)))
    assert rig.machine.settled == [(1, Fate.DELIVERED)]


def test_only_messages_in_quick_succession_are_batched():
    world, alice, bob = pair()
    flow = None
    for number in range(100):
        alice.post(bob, b"%d" % number)
        flow = alice.machine.reliable._outgoing[bob.uuid]
        assert flow.sent == flow.next, "each alone"
        world.run_for(0.001)
    assert flow is not None
    received = bob.host.statistics().messages_received
    for number in range(100, 400):
        alice.post(bob, b"%d" % number)
    assert flow.sent < flow.next, "the last wait for others"
    world.run_for(0.01)
    assert numbers(bob) == list(range(400))
    assert bob.host.statistics().messages_received - received < 50


@pytest.mark.parametrize(("end", "seconds"), [("stop", 1), ("reset", 10)])
def test_an_incomplete_batch_survives_a_stop_and_a_reset(end, seconds):
    world, alice, bob = pair()
    for number in range(50):
        alice.post(bob, b"%d" % number)
    assert alice.machine.reliable._outgoing[bob.uuid].is_batching
    alice.stop() if end == "stop" else world.reset(alice, bob)
    world.run_for(seconds)
    assert numbers(bob) == list(range(50))


def test_a_returning_peer_is_asked_for_its_position_at_once(rig, peer):
    rig.machine.reliable.post(peer.id, 1, "", (b"x",), rig.now)
    rig.machine._membership.remove(peer.record, "crashed")
    rig.effects()
    peer.hello(headers={"X-ZYRE-EXT-2": "reliable"})
    messages = [zre.unpack_header(effect.frames[0])[0] for effect in rig.effects() if isinstance(effect, Send)]
    assert messages == [zre.HELLO, reliable.OPEN]


def acks(rig):
    return [reliable.decode_ack(frame) for frame in rig.frames(reliable.ACK)]


def batches(rig):
    """The first number and the size of each new batch."""
    return [batch.range_of(frame[zre.HEADER_SIZE :])[1:] for frame in rig.frames(batch.BATCH)]


def post(peer, size=1):
    return peer.rig.machine.reliable.post(peer.id, 0, "", (bytes(size),), peer.rig.now)


def open_stream(peer):
    """Post a first message, and confirm it. Returns a function that sends further acknowledgements."""
    post(peer)
    stream = reliable.decode_open(peer.rig.frames(reliable.OPEN)[0])[0]

    def acknowledge(expected, flags=0):
        peer.send(reliable.ACK, reliable.encode_ack(reliable.Ack(flags, stream, 1, expected, 1000, 1 << 20)))

    acknowledge(0, reliable.ANSWER)
    acknowledge(1)
    peer.rig.effects()
    return acknowledge


def test_messages_in_quick_succession_are_collected_until_a_batch_is_full_or_old(rig, peer):
    open_stream(peer)
    for _ in range(16 + 64 + 3):
        post(peer)
    rig.run_for(0.0)
    assert [size for _, size in batches(rig)] == [1] * 16 + [64]
    rig.run_for(0.001)
    assert batches(rig) == [(81, 3)]


def test_messages_are_sent_again_after_a_gap_or_a_full_connection(rig, peer):
    acknowledge = open_stream(peer)
    for _ in range(4):
        post(peer, 32768)
    rig.report(LinkBlocked(*rig.effects()[-1]))
    rig.report(LinkWritable(peer.link))
    acknowledge(2)
    assert batches(rig) == [(4, 1)]
    acknowledge(2, reliable.GAP)
    assert batches(rig) == [(2, 2), (4, 1)], "a batch ends at 64 KiB"
    assert rig.machine.reliable.receivers() == ["peer1"]
    peer.send(zre.GOODBYE)
    assert rig.machine.reliable.receivers() == []


def test_a_silent_receiver_is_asked_with_backoff(rig, peer):
    acknowledge = open_stream(peer)
    post(peer)
    post(peer)
    rig.run_for(0.125)
    acknowledge(2)
    asked = []
    for _ in range(9):
        rig.run_for(0.25)
        asked.append(len(rig.frames(reliable.OPEN)))
    assert asked == [0, 1, 1, 0, 1, 0, 0, 0, 1]


def test_only_unacknowledged_bytes_count_towards_the_limit():
    peer = Rig(extensions=["reliable"], limits=Limits(kept_bytes=100)).ready(headers={"X-ZYRE-EXT-2": "reliable"})
    open_stream(peer)
    assert [post(peer, size) for size in (50, 50, 1)] == [Outcome.SENT, Outcome.SENT, Outcome.BLOCKED]


def test_a_sender_stops_when_its_credit_of_bytes_is_used(rig, peer):
    open_stream(peer)
    post(peer, (1 << 20) - 1)
    post(peer)
    assert batches(rig) == [(1, 1)]


@pytest.mark.parametrize("quarter", [[b""] * 25, [bytes(25_000)]], ids=["messages", "bytes"])
def test_an_acknowledgement_is_delayed_until_more_than_a_quarter_of_the_window_is_used(quarter):
    rig = Rig(extensions=["reliable"], limits=Limits(window_messages=100, window_bytes=100_000))
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "reliable"})
    peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
    rig.effects()
    send_batch(peer, 0, *quarter)
    rig.run_for(0.0)
    assert acks(rig) == []
    send_batch(peer, len(quarter), b"x")
    assert [ack.expected for ack in acks(rig)] == [len(quarter) + 1]


def test_under_pressure_a_sender_gets_only_its_first_credit(rig, peer):
    rig.report(Pressure(True))
    peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
    for number in (0, 0, 1):
        send_batch(peer, number, bytes(reliable.INITIAL_CREDIT_BYTES))
    assert (len(rig.events()), rig.count("credit_exceeded")) == (1, 1)
    rig.effects()
    rig.report(Pressure(False))
    assert [ack.octets for ack in acks(rig)] == [reliable.INITIAL_CREDIT_BYTES + Limits().window_bytes]


def test_the_stream_of_an_absent_sender_makes_room_for_a_new_one():
    rig = Rig(extensions=["reliable"], limits=Limits(peers=2))
    for number in (1, 2, 3):
        peer = rig.ready(number, headers={"X-ZYRE-EXT-2": "reliable"})
        peer.send(reliable.OPEN, reliable.encode_open(7, 0, 0))
        if number == 2:
            peer.send(zre.GOODBYE)
    assert list(rig.machine.reliable._incoming) == [peer_id(1), peer_id(3)]
