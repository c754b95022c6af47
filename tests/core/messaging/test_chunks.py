"""Large messages in chunks, in the simulator: other messages can go between them."""

import sys

import pytest

from tests.core.rig import fates
from tests.support.seeds import seeds
from zyre.config import Limits, NodeConfig, Timing
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.messaging.chunks import OutgoingTransfer
from zyre.core.messaging.outcome import Outcome
from zyre.events import DurableWhisper, Exit, ReliableWhisper, Shout, Whisper
from zyre.fates import Fate, Fates
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.sim.checks.message_accounts import MessageAccounts
from zyre.sim.checks.protocol_checker import OwnViolations
from zyre.wire import chunk, zre

#: Small limits, so that a message of a few thousand bytes counts as large.
SMALL = Limits(chunk_bytes=500, chunk_window=2000)


def pair(seed=1, *, plain=False, limits=SMALL, **more):
    """Two connected nodes. The simulator's delivery checkers are off: they follow whispers from link to link, which
    chunked messages do not have, and some tests send forged messages."""
    checkers = [checker for checker in all_checkers() if not isinstance(checker, (MessageAccounts, OwnViolations))]
    world = World(seed, checkers=checkers, trace=False)
    config = NodeConfig(limits=limits, timing=Timing.within(6))
    alice = world.node("alice", groups=["G"], config=config, **more)
    bob = world.node("bob", groups=["G"], config=config, extensions=() if plain else None, **more)
    world.run_until(lambda: len(alice.peers) == len(bob.peers) == 1, 10)
    return world, alice, bob


def body(size):
    return bytes(number % 251 for number in range(size))


def contents(node):
    return [event.content for event in node.events if isinstance(event, (Whisper, Shout))]


def sizes(node):
    return [sum(map(len, content)) for content in contents(node)]


def keep_reading(world, node):
    """Read all events of a node continuously."""
    while len(node.host.event_queue):
        node.host.event_queue.get_nowait()
    node.host.event_queue.finish()
    world.after(0.05, lambda: keep_reading(world, node))


@pytest.mark.parametrize(
    "frames",
    [
        (body(2001),),
        (body(100_000),),
        (b"", body(5000), b"", b"x", b""),
        tuple(body(number % 40) for number in range(1000)),
        (body(500), body(500), body(500), body(501)),
        (b"x",)
        * (
            chunk.MAX_TRANSFER_FRAMES + 1
        ),  # regression test: sent in one piece, because the receiver refused the chunks
    ],
    ids=["just", "large", "empty frames", "thousand", "even", "too many for chunks"],
)
def test_a_chunked_whisper_arrives_unchanged(frames):
    world, alice, bob = pair()
    assert alice.whisper(bob, *frames)
    assert fates(alice) == Fates(offered=1, in_flight=1)
    world.run_for(2)
    assert contents(bob) == [frames]
    assert type(bob.events[-1]) is Whisper
    assert fates(alice) == Fates(offered=1, delivered=1) == alice.machine.transfers.fates(bob.uuid)
    assert not alice.machine.counters.violations
    assert not bob.machine.counters.violations


def test_the_work_for_a_chunk_does_not_grow_with_the_number_of_frames():
    """Regression test: each chunk looked at all frames before it, so a message of 65,000 frames blocked its node for
    seconds."""
    transfer = OutgoingTransfer(1, b"", [bytes(100)] * 10_000, is_reliable=False)
    transfer.sent = transfer.acked = 990_000
    lines = 0

    def count(frame, event, argument):
        nonlocal lines
        lines += event == "line"
        return count

    before = sys.gettrace()
    sys.settrace(count)
    try:
        piece = transfer.take_chunk(500, 1000)
    finally:
        sys.settrace(before)
    assert piece is not None
    assert piece.octets == bytes(500)
    assert lines < 100


def test_a_chunked_shout_arrives_unchanged():
    world, alice, bob = pair()
    assert alice.shout("G", body(5000)) == 1
    world.run_for(2)
    assert bob.events[-1] == Shout(alice.uuid, "alice", "G", (body(5000),))


def test_small_messages_overtake_chunks_and_the_window_is_respected():
    world, alice, bob = pair()
    assert alice.whisper(bob, body(100_000))
    assert world.network.queued + alice.transport.waiting <= 5
    assert alice.whisper(bob, b"small")
    world.run_for(5)
    assert sizes(bob) == [5, 100_000]
    assert fates(alice).delivered == 2


def test_large_messages_are_queued_up_to_a_limit():
    world, alice, bob = pair(limits=Limits(chunk_bytes=500, chunk_window=2000, kept_bytes=12_000))
    assert alice.whisper(bob, body(5000))
    assert alice.whisper(bob, body(6000))
    assert alice.host.sending.whisper_nowait(bob.uuid, (body(7000),)) is Outcome.BLOCKED
    assert alice.whisper(bob, b"small")
    world.run_for(5)
    assert alice.whisper(bob, body(7000))
    world.run_for(5)
    assert sizes(bob) == [5, 5000, 6000, 7000]


def test_a_sender_waits_for_room_until_its_timeout():
    world, alice, bob = pair(limits=Limits(chunk_bytes=500, chunk_window=2000, kept_bytes=12_000))
    sent = []

    def program():
        sent.append(alice.host.sending.whisper(bob.uuid, (body(10_000),)))
        sent.append(alice.host.sending.whisper(bob.uuid, (body(10_000),)))
        bob.host.stall()
        sent.append(alice.host.sending.whisper(bob.uuid, (body(10_000),)))
        sent.append(alice.host.sending.whisper(bob.uuid, (body(10_000),)))

    world.spawn(program)
    world.run_until(lambda: len(sent) == 4, 20)
    assert sent == [True, True, False, False]
    bob.resume()
    world.run_for(5)
    assert sizes(bob) == [10_000] * 2
    assert fates(alice) == Fates(offered=4, delivered=2, refused=2)
    assert alice.host.statistics().dropped["peer_slow"] == 2


def test_peers_without_chunk_support_get_one_message():
    world, alice, bob = pair(plain=True)
    assert alice.whisper(bob, body(5000))
    world.run_for(1)
    assert contents(bob) == [(body(5000),)]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(4)))
def test_a_large_message_arrives_exactly_once_despite_resets(seed):
    world, alice, bob = pair(seed)
    assert alice.whisper(bob, body(1_000_000))
    for tenth in range(5):
        world.after(0.01 + tenth * seed / 10, lambda: world.reset(alice, bob))
    world.run_for(40)
    assert contents(bob) == [(body(1_000_000),)]
    assert fates(alice) == Fates(offered=1, delivered=1)


def test_a_crash_during_a_transfer_loses_it_and_frees_its_memory():
    world, alice, bob = pair()
    alice.whisper(bob, body(500_000))
    bob.whisper(alice, body(500_000))
    world.run_for(0.01)
    parts = [alice.machine._handlers[chunk.CHUNK].__self__, bob.machine._handlers[chunk.CHUNK].__self__]
    assert all(part._expected == 500_000 for part in parts)
    bob.kill()
    world.run_until(lambda: any(isinstance(event, Exit) for event in alice.events), 20)
    assert fates(alice) == Fates(offered=1, lost=1)
    assert (parts[0]._expected, parts[0]._incoming, parts[0]._queues) == (0, {}, {})


def test_a_message_above_the_receivers_limit_is_refused():
    world, alice, bob = pair(limits=Limits(chunk_bytes=500, chunk_window=2000, unfinished_bytes=10_000))
    alice.whisper(bob, body(11_000))
    alice.whisper(bob, body(9000))
    world.run_for(5)
    assert sizes(bob) == [9000]
    assert fates(alice) == Fates(offered=2, delivered=1, refused=1)
    assert bob.host.statistics().dropped == {"too_large": 1}


@pytest.mark.parametrize("reset", [False, True])
@pytest.mark.parametrize("durable", [False, True])
def test_a_stream_skips_a_message_that_its_receiver_never_accepts(durable, reset):
    limits = Limits(chunk_bytes=500, chunk_window=2000, unfinished_bytes=10_000)
    world, alice, bob = pair(limits=limits, store=durable)
    sent = [b"before", body(4000), body(4000), body(4000), body(11_000), b"between", body(12_000), b"behind"]
    for content in sent:
        assert (alice.keep if durable else alice.post)(bob, content)
    if reset:
        world.after(0.01, lambda: world.reset(alice, bob))

    keep_reading(world, bob)
    world.run_until(lambda: fates(alice).in_flight == 0, 20)
    assert sizes(bob) == [6, 4000, 4000, 4000, 7, 6]
    assert fates(alice) == Fates(offered=8, delivered=6, refused=2)
    numbers = [event.number for event in bob.events if isinstance(event, (ReliableWhisper, DurableWhisper))]
    assert numbers == ([1, 2, 3, 4, 6, 8] if durable else list(range(6)))


def test_large_reliable_messages_do_not_hold_up_durable_ones():
    """Regression test: a program that kept sending large reliable messages blocked all its durable ones, until they
    expired."""
    world, alice, bob = pair(store=True)
    receipts = [alice.post(bob, body(70_000)) for _ in range(10)]
    for _ in range(3):
        alice.keep(bob, body(70_000))
    keep_reading(world, bob)
    for _ in range(40):  # ten reliable messages are always on their way
        world.run_until(lambda: receipts[-10].fate is not None, 20)
        receipts.append(alice.post(bob, body(70_000)))
    assert sum(isinstance(event, DurableWhisper) for event in bob.events) == 3


@pytest.mark.parametrize("seed", seeds(range(3)))
@pytest.mark.parametrize("durable", [False, True])
def test_a_stream_with_large_messages_stays_in_order(seed, durable):
    world, alice, bob = pair(seed, store=durable)
    send = alice.keep if durable else alice.post
    sent = [body(100_000) if number % 5 == 2 else b"%d" % number for number in range(20)]
    for content in sent:
        assert send(bob, content)
    for tenth in range(5):
        world.after(0.01 + tenth * seed / 10, lambda: world.reset(alice, bob))

    keep_reading(world, bob)
    world.run_until(lambda: fates(alice).delivered == 20, 60)
    kind = DurableWhisper if durable else ReliableWhisper
    assert [event.content[0] for event in bob.events if isinstance(event, kind)] == sent


def say(node, sender, message_id, fields, *octets):
    record = node.machine.directory.by_id[sender.uuid]
    header = zre.pack_header(message_id, record.received + 1)
    node.machine.receive_frames([b"\x01" + sender.uuid.octets, header + fields, *octets], node.box.clock.now())


def test_invalid_chunks_are_counted_and_use_no_memory():
    world, alice, bob = pair()
    for transfer, head in enumerate((bytes((zre.HELLO,)), bytes((chunk.CHUNK,)), b"\xff"), 1):
        say(bob, alice, chunk.CHUNK, *chunk.encode_chunk(chunk.Chunk(transfer, 0, b"abc", head, (3,))))
    assert bob.machine.counters.violations == {"frame_malformed": 3}
    say(bob, alice, chunk.CHUNK, *chunk.encode_chunk(chunk.Chunk(9, 0, b"abc", bytes((zre.WHISPER,)), (5,))))
    say(bob, alice, chunk.CHUNK, *chunk.encode_chunk(chunk.Chunk(9, 3, b"abcdef")))
    assert bob.machine.counters.violations == {"frame_malformed": 4}
    assert contents(bob) == []
    assert bob.machine._handlers[chunk.CHUNK].__self__._expected == 0
    alice.whisper(bob, body(5000))
    world.run_for(1)
    assert sizes(bob) == [5000]


def test_acknowledging_more_than_was_sent_is_a_violation():
    world, alice, bob = pair()
    alice.whisper(bob, body(50_000))
    say(alice, bob, chunk.CHUNKED, chunk.encode_chunked(chunk.Chunked(0, 1, 60_000)))
    assert alice.machine.counters.violations == {"ack_wrong": 1}
    world.run_for(5)
    assert sizes(bob) == [50_000]


def test_stopping_a_node_ends_its_transfers():
    world, alice, bob = pair()
    alice.whisper(bob, body(500_000))
    alice.stop()
    assert fates(alice) == Fates(offered=1, unknown=1)
    world.run_for(5)
    assert contents(bob) == []
    assert Fate.UNKNOWN in alice.machine.counters.ledger.ends


def test_a_checkpoint_contains_unfinished_transfers():
    world, alice, bob = pair()
    pieces = [chunk.Chunk(1, 0, body(700), bytes((zre.WHISPER,)), (1000, 0, 400)), chunk.Chunk(1, 700, body(700))]
    say(bob, alice, chunk.CHUNK, *chunk.encode_chunk(pieces[0]))
    thawed = thaw(freeze(bob.machine))
    told = []
    for machine in (bob.machine, thawed):
        record = machine.directory.by_id[alice.uuid]
        fields, octets = chunk.encode_chunk(pieces[1])
        header = zre.pack_header(chunk.CHUNK, record.received + 1)
        machine.receive_frames([b"\x01" + alice.uuid.octets, header + fields, octets], world.now())
        told.append(machine.take_events())
    assert told[0] == told[1]
    whole = body(700) + body(700)
    assert told[0][0].content == (whole[:1000], b"", whole[1000:])
