"""Large messages that go in one piece, through shared memory or on a fast link, in the simulator."""

import pytest

from tests.core.messaging.test_chunks import SMALL, contents, keep_reading, pair, say, sizes
from tests.core.rig import fates
from tests.support.seeds import seeds
from zyre.config import Limits
from zyre.core.effects import DirectShared, LinkWritable, Pressure
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.messaging.link_speed import LinkSpeed
from zyre.core.messaging.outcome import Outcome
from zyre.fates import Fates
from zyre.large_content import LargeFrames
from zyre.wire import chunk, zre

WHISPER = bytes((zre.WHISPER,))


def linked(seed=1, *, shares=True, limits=SMALL):
    """Two nodes with a direct connection, and a list of the pieces and whole messages that arrive."""
    world, alice, bob = pair(seed, limits=limits)
    alice.whisper(bob, b"first")
    world.run_for(3)
    if shares:
        alice.transport.tell(DirectShared(alice.machine.directory.by_id[bob.uuid].link, True))
        world.run_for(0.1)
    arrived = []
    world.network.subscriber = lambda _, __, messages: arrived.extend(
        frames for frames in messages if frames[0][2] in (chunk.CHUNK, chunk.WHOLE)
    )
    bob.events.clear()
    return world, alice, bob, arrived


def ways(arrived):
    return [frames[0][2] for frames in arrived]


def test_shared_memory_gets_the_very_frames_of_several_messages_at_once():
    world, alice, bob, arrived = linked(limits=Limits(chunk_window=2000, kept_bytes=3000, link_bytes=3000))
    assert alice.peers["bob"].link == "shared memory"
    frame = memoryview(bytes(100_000))
    outcomes = [alice.host.sending.whisper_nowait(bob.uuid, (b"name", frame)) for _ in range(3)]
    assert outcomes == [Outcome.SENT, Outcome.SENT, Outcome.BLOCKED]
    assert thaw(freeze(alice.machine, contents=False)).receivers() == ["bob"]
    world.run_for(0.1)
    assert [frames[2] is frame for frames in arrived] == [True, True]
    assert fates(alice) == Fates(offered=3, delivered=3)


def test_received_views_reach_the_event():
    world, alice, bob, _ = linked()
    memory, record = bytes(5000), bob.machine.directory.by_id[alice.uuid]
    header = zre.pack_header(chunk.WHOLE, record.received + 1) + chunk.encode_whole(1, 0, WHISPER)
    bob.machine.receive_frames(LargeFrames([b"\x01" + alice.uuid.octets, header, memoryview(memory)]), world.now())
    assert bob.machine.take_events()[0].view[0].obj is memory


def test_a_flood_on_a_fast_link_changes_to_whole_messages_and_a_pause_ends_that():
    world, alice, bob, arrived = linked(shares=False)
    sent = [*range(5000, 5020), 100_000, *range(5020, 5030)]
    for size in sent:
        assert alice.whisper(bob, bytes(size))
    world.run_for(5)
    assert sizes(bob) == sent
    assert ways(arrived)[0] == chunk.CHUNK
    assert ways(arrived)[-11:] == [chunk.CHUNK] + [chunk.WHOLE] * 10
    alice.whisper(bob, bytes(5000))
    world.run_for(1)
    assert ways(arrived)[-1] == chunk.CHUNK


@pytest.mark.parametrize("seed", seeds(range(4)))
@pytest.mark.parametrize("is_reliable", [False, True])
def test_whole_messages_continue_in_pieces_after_a_break(seed, is_reliable):
    world, alice, bob, arrived = linked(seed, limits=Limits(chunk_window=40_000, link_bytes=300_000))
    sent = list(range(70_000, 70_030))
    for size in sent:
        assert (alice.post if is_reliable else alice.whisper)(bob, bytes(size))
    world.run_until(lambda: len(arrived) > 3 * (seed % 4), 1)
    world.reset(alice, bob)
    keep_reading(world, bob)
    world.run_for(10)
    assert sizes(bob) == sent
    assert set(ways(arrived)) == {chunk.WHOLE, chunk.CHUNK}
    assert fates(alice) == Fates(offered=31, delivered=31)
    assert str(alice.peers["bob"].link) == "direct"


def test_a_stalled_whole_message_frees_its_link():
    world, alice, bob, _ = linked(shares=False)
    for _ in range(20):
        alice.whisper(bob, bytes(5000))
    world.run_until(lambda: not fates(alice).in_flight, 1)
    bob.host.stall()
    alice.whisper(bob, bytes(6000))
    world.run_until(lambda: alice.peers["bob"].link == "zeromq", 3)
    bob.resume()
    world.run_for(5)
    assert sizes(bob) == [5000] * 20 + [6000]
    assert fates(alice) == Fates(offered=22, delivered=22)


def test_a_stopped_reader_of_shared_memory_gets_no_whole_repetitions():
    world, alice, bob, arrived = linked()
    bob.host.stall()
    alice.whisper(bob, bytes(6000))
    world.run_for(6)
    bob.resume()
    world.run_for(3)
    assert ways(arrived).count(chunk.WHOLE) == 1
    assert sizes(bob) == [6000]


def test_shared_memory_waits_for_the_report_of_a_slow_reader_which_a_full_connection_keeps():
    """Regression test: a slow reader dropped frames, and floods in both directions stalled for a second."""
    world, alice, bob, _ = linked(limits=Limits(link_bytes=1 << 20, mailbox_bytes=4 << 20))
    bob.transport.tell(Pressure(True))
    for _ in range(25):
        alice.whisper(bob, bytes(100_000))
        world.run_for(0.01)
    assert len(sizes(bob)) == 21
    record = bob.machine.directory.by_id[alice.uuid]
    record.blocked = True
    bob.transport.tell(Pressure(False))
    bob.transport.tell(LinkWritable(record.link))
    world.run_for(0.05)
    assert len(sizes(bob)) == 25


def test_the_receivers_limit_refuses_a_message_and_keeps_the_connection():
    world, alice, bob, _ = linked(limits=Limits(chunk_window=2000, chunk_bytes=500, unfinished_bytes=10_000))
    for size in (4500, 11_000, 9000, 4600):
        alice.whisper(bob, bytes(size))
    world.run_for(5)
    assert sizes(bob) == [4500, 9000, 4600]
    assert fates(alice) == Fates(offered=5, delivered=4, refused=1)
    assert alice.peers["bob"].link == "shared memory"


@pytest.mark.parametrize("end", [Pressure(False), Pressure(True, asleep=True), None])
def test_a_slow_reader_pauses_its_sender_but_not_for_ever(end):
    world, alice, bob, _ = linked(limits=Limits(chunk_window=2000, mailbox_bytes=1_000_000))
    bob.transport.tell(Pressure(True))
    for size in (5000, 250_000, 6000, 5):
        alice.whisper(bob, bytes(size))
        world.run_for(0.05)
    assert sizes(bob) == [5000, 250_000, 5]
    if end is not None:
        bob.transport.tell(end)
    world.run_for(3 if end is None else 0.05)
    assert sizes(bob) == [5000, 250_000, 5, 6000]


def test_repeated_and_early_whole_messages_are_ignored():
    world, alice, bob, _ = linked()
    for number, previous in ((1, 0), (3, 2), (2, 1), (1, 0), (2, 0), (3, 2)):
        say(bob, alice, chunk.WHOLE, chunk.encode_whole(number, previous, WHISPER), b"%d" % number)
    say(bob, alice, chunk.CHUNK, *chunk.encode_chunk(chunk.Chunk(2, 0, b"2", WHISPER, (1,))))
    say(bob, alice, chunk.WHOLE, chunk.encode_whole(4, 3, b""), b"4")
    assert bob.machine.counters.violations == {"frame_malformed": 1}
    world.run_for(2)
    assert contents(bob) == [(b"1",), (b"2",), (b"3",)]


def test_an_acknowledgement_confirms_earlier_messages():
    _, alice, bob, _ = linked()
    for _ in range(3):
        alice.whisper(bob, bytes(5000))
    say(alice, bob, chunk.CHUNKED, chunk.encode_chunked(chunk.Chunked(0, 2, 5000)))
    assert alice.machine.transfers.fates(bob.uuid) == Fates(offered=4, delivered=3, in_flight=1)


def test_acknowledgements_that_are_read_together_prove_no_speed():
    speed = LinkSpeed()
    for second in range(5):
        for left in reversed(range(10)):
            speed.on_confirmed(1000, 1000 * left, 1000, second)
    assert not speed.is_fast
