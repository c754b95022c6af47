"""Reliable streams in the simulator: each message arrives once and in order, whatever the network does."""

import pytest

from tests.core.rig import fates
from tests.support.seeds import seeds
from zyre.config import Limits, NodeConfig, Timing
from zyre.core.messaging.outcome import Outcome
from zyre.events import ReliableShout, ReliableWhisper
from zyre.fates import Fate, Fates
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.sim.conditions import LOSSY_WIFI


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
    world, alice, bob = pair(3, timing=Timing.within(6))
    alice.post(bob, b"0")
    world.run_for(1)
    bob.host.stall()
    sent = [alice.post(bob, b"%d" % number, bytes(2_000_000 * (number == 50))) for number in range(1, 200)]
    world.run_for(1)
    bob.kill()
    again = world.restart(bob, same_identity=True)
    world.run_for(20)
    known = [receipt.fate for receipt in sent]
    assert known == [Fate.UNKNOWN] * known.count(Fate.UNKNOWN) + [Fate.DELIVERED] * known.count(Fate.DELIVERED)
    assert known.count(Fate.UNKNOWN) < len(known), "nothing had left behind the large message"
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
    world, alice, bob = pair(limits=Limits(kept_messages=100, kept_bytes=30_000))
    bob.host.stall()
    taken = sum(bool(alice.post(bob, b"%d" % number)) for number in range(200))
    assert taken == 100
    assert fates(alice).refused == 0, "nothing was taken, so nothing is refused"
    room = []
    alice.host.sending.on_capacity(lambda: room.append(world.now()))
    bob.resume()
    world.run_for(2)
    assert room
    big = [bool(alice.post(bob, bytes(20_000))) for _ in range(3)]
    assert big == [True, False, False]


@pytest.mark.slow
def test_a_slow_reader_slows_its_senders_without_loss():
    """At most half of the event queue and one window are filled at the receiver, and nothing is dropped."""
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


def test_only_messages_in_quick_succession_are_batched():
    world, alice, bob = pair()
    for number in range(100):
        alice.post(bob, b"%d" % number)
        assert alice.machine.lossless.streams[bob.uuid].is_current, "each alone"
        world.run_for(0.001)
    received = bob.host.statistics().messages_received
    for number in range(100, 400):
        alice.post(bob, b"%d" % number)
    assert alice.machine.lossless.streams[bob.uuid].collected, "the last wait for others"
    world.run_for(0.01)
    assert numbers(bob) == list(range(400))
    assert bob.host.statistics().messages_received - received < 50


@pytest.mark.parametrize(("end", "seconds"), [("stop", 1), ("reset", 10)])
def test_an_incomplete_batch_survives_a_stop_and_a_reset(end, seconds):
    world, alice, bob = pair()
    for number in range(50):
        alice.post(bob, b"%d" % number)
    assert alice.machine.lossless.streams[bob.uuid].collected
    alice.stop() if end == "stop" else world.reset(alice, bob)
    world.run_for(seconds)
    assert numbers(bob) == list(range(50))
