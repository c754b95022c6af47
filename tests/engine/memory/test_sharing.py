"""Large frames between real nodes of one process: what arrives, and which memory it takes."""

import asyncio
import errno
import gc
import random
import socket
from contextlib import suppress

import numpy as np
import pytest

import zyre
from tests.engine.direct.helpers import SECRET, connected, connection_of
from tests.engine.memory.helpers import SHARED, frame, mappings, place_of, shared_bytes, sharing, whispered
from tests.support.extensions import without
from tests.support.nodes import drain, expect, in_threads, maker, meeting, until
from tests.support.patience import PATIENCE
from zyre.engine.memory import borrower, pool, shared_memory
from zyre.engine.sending import batching
from zyre.sim.replay import Replay

pytestmark = pytest.mark.lan
PATIENT = zyre.NodeConfig(timing=zyre.Timing(send_patience=PATIENCE), limits=zyre.Limits(mailbox_patience=PATIENCE))


@pytest.fixture(autouse=True)
def no_earlier_segments():
    if mappings():
        gc.collect()


@pytest.fixture
def floods(monkeypatch):
    """Let batches open on a machine of any speed."""
    monkeypatch.setattr(batching, "_MAX_LARGE_GAP_SECONDS", PATIENCE)


@pytest.mark.parametrize("secret", ["", SECRET])
def test_large_frames_arrive_as_read_only_views_and_as_bytes(secret):
    with meeting("alice", "bob", secret=secret) as (alice, bob):
        sharing(alice, bob)
        for size in (65536, 1 << 20, 6_220_800):
            event = whispered(alice, bob, b"name", frame(size, size), b"", frame(1))
            assert [bool(place_of(view)) for view in event.view] == [False, True, False, True]
            assert all(view.readonly for view in event.view)
            assert event.content == (b"name", frame(size, size), b"", frame(1))
            assert set(map(type, event.content)) == {bytes}
        assert bob.peers[alice.uuid].link == SHARED


def test_small_messages_begin_no_sharing(alice, bob):
    connected(alice, bob)
    alice.whisper_many(bob, [bytes(4000)] * 200 + [b"end"])
    expect(bob, zyre.Whisper, content=(b"end",))
    whispered(bob, alice, b"back")
    assert str(alice.peers[bob.uuid].link) == "direct"


def test_a_message_with_many_medium_frames_takes_the_socket(alice, bob):
    sharing(alice, bob)
    content = (frame(1), *(frame(number, 60_000) for number in range(5)))
    assert whispered(alice, bob, *content).content == content
    assert place_of(whispered(alice, bob, frame(2)).view[0])


@pytest.mark.parametrize("message", [frame(7), frame(7, 3 << 20), np.ones((500, 500))], ids=["bytes", "whole", "array"])
def test_a_shout_to_four_readers_is_written_once(message):
    with meeting(*"sabcd", groups=["camera"]) as (sender, *readers):
        sharing(sender, *readers)
        sender.shout("camera", message)
        (place,) = {place_of(expect(reader, zyre.Shout).view[0]) for reader in readers}
        assert place


def test_a_peer_has_no_segment_with_frames_for_others():
    with meeting(*"sab", groups=["camera"]) as (sender, stays, leaves):
        sharing(sender, stays, leaves)
        sender.shout("camera", frame(1))
        known, _ = place_of(expect(leaves, zyre.Shout).view[0])
        expect(stays, zyre.Shout)
        leaves.leave("camera")
        expect(sender, zyre.Leave)
        for _ in range(30):
            sender.shout("camera", frame(2))
            assert place_of(expect(stays, zyre.Shout).view[0])[0] != known
            assert place_of(whispered(sender, stays, frame(3)).view[0])[0] != known


def test_slots_are_used_again_but_never_under_a_slice_or_an_array(alice, bob, monkeypatch):
    monkeypatch.setattr(pool, "ROTATION_BYTES", 0)
    sharing(alice, bob)
    image = np.full(75_000, 1, np.uint32)
    corner = whispered(alice, bob, image).unpack(copy=False)[-10:]
    part = whispered(alice, bob, frame(2)).view[0][:8]
    unread = whispered(alice, bob, frame(3))
    for number in range(4, 200):
        image[:] = number
        assert whispered(alice, bob, image).unpack(copy=False)[-1] == number
    assert shared_bytes() < 16 << 20
    whispered(alice, bob, b"the event queue keeps the last event")
    alice.stop()
    bob.stop()
    assert (corner.tolist(), part, unread.content) == ([1] * 10, frame(2, 8), (frame(3),))
    del corner, part, unread
    until(lambda: not mappings(), "the release of all segments")


def test_a_reader_that_keeps_all_views_gets_copies_until_it_drops_them():
    with meeting("alice", "bob", config=zyre.NodeConfig(limits=zyre.Limits(shared_bytes=16 << 20))) as (alice, bob):
        sharing(alice, bob)
        views = [whispered(alice, bob, frame(number)).view[0] for number in range(100)]
        assert all(bytes(view) == frame(number) for number, view in enumerate(views))
        assert shared_bytes() <= 16 << 20
        assert 0 < sum(len(view) for view in views if place_of(view)) <= 8 << 20
        views.clear()
        assert place_of(whispered(alice, bob, frame(0)).view[0])
        assert whispered(alice, bob, frame(1, 17 << 20)).content == (frame(1, 17 << 20),)


@pytest.mark.parametrize("size", [300_000, 3 << 20])
def test_a_reader_that_has_stopped_costs_bounded_memory_and_time(size):
    with meeting("alice", "bob", config=zyre.NodeConfig(timing=zyre.Timing(send_patience=0.05))) as (alice, bob):
        sharing(alice, bob)
        image = bytearray(size)
        with bob._host.event_reader.reading:
            accepted = [bool(alice.whisper(bob, image, mode="best_effort")) for _ in range(200)]
            assert shared_bytes() < 48 << 20
        assert not accepted[-1]
        assert all(expect(bob, zyre.Whisper).content == (image,) for _ in range(sum(accepted)))


@pytest.mark.parametrize("size", [300_000, 3 << 20])
def test_lossless_frames_for_a_reader_that_has_stopped_leave_shared_memory(size):
    config = zyre.NodeConfig(timing=zyre.Timing(stall=0.2, tally=0.1))
    with meeting("alice", "bob", config=config) as (alice, bob):
        sharing(alice, bob)
        frames = [bytes([number]) * size for number in range((60 << 20) // size)]
        with bob._host.event_reader.reading:
            assert all(alice.whisper(bob, frame) for frame in frames)
            assert shared_bytes() < 48 << 20
        assert all(expect(bob, zyre.Whisper).content == (frame,) for frame in frames)


def test_a_burst_that_fits_into_the_event_queue_needs_no_reading_program():
    with meeting("alice", "bob", config=PATIENT) as (alice, bob):
        sharing(alice, bob)
        for number in range(50):
            assert alice.whisper(bob, bytes(1 << 20))
            if number == 20:  # a receiver that takes 32 MiB in one read sends no report, and lets the sender wait
                until(lambda: (fates := alice.fates(bob)).delivered == fates.offered)
        until(lambda: not alice._host.sending.has_unsent())
        assert all(expect(bob, zyre.Whisper) for _ in range(50))


@pytest.mark.full
def test_a_burst_that_fits_into_the_event_queue_reaches_a_busy_program():
    limits = zyre.Limits(mailbox_patience=10 * PATIENCE)
    config = zyre.NodeConfig(limits=limits, timing=zyre.Timing(tally=1000), mode="best_effort")
    with meeting("alice", "bob", config=config) as (alice, bob):
        sharing(alice, bob)
        drain(bob)
        for number in range(50):
            assert alice.whisper(bob, bytes(1 << 20))
            if number < 32:  # decide the race: the queue is half full before the request for a report at 32 MiB
                until(lambda number=number: len(bob._host.event_queue) > number)
                bob._host._engine.call(lambda: None, PATIENCE)
        until(lambda: not alice._host.sending.has_unsent(), "the burst has left")
        assert all(expect(bob, zyre.Whisper) for _ in range(50))


def test_unused_memory_is_freed_at_both_ends(alice, bob, monkeypatch):
    monkeypatch.setattr(shared_memory, "_SEGMENT_IDLE_TIMEOUT", 0.1)
    sharing(alice, bob)
    for number in range(2):
        assert whispered(alice, bob, bytearray(frame(number))).content == (frame(number),)
        until(lambda: not mappings(), "the release of all segments")


@pytest.mark.parametrize("kind", [zyre.Whisper, zyre.Shout])
def test_a_flood_of_mixed_sizes_keeps_its_order_while_the_connection_breaks(floods, kind):
    sizes = random.Random(1).choices([8, 65536, 70_000, 300_000], [2, 30, 10, 1], k=900)
    with meeting("alice", "bob", groups=["camera"], config=PATIENT) as (alice, bob):
        sharing(alice, bob)

        def send():
            for number, size in enumerate(sizes):
                message = (bytes, bytearray)[number % 2](frame(number, size))
                assert alice.shout("camera", message) if kind is zyre.Shout else alice.whisper(bob, message)

        def read():
            for number, size in enumerate(sizes):
                assert expect(bob, kind).content == (frame(number, size),)
                if number == 400:
                    connection_of(bob, alice).socket.shutdown(socket.SHUT_RDWR)

        in_threads(send, read)


def test_a_batch_of_shouts_is_written_once_into_one_slot(floods, monkeypatch):
    monkeypatch.setattr(batching, "_LARGE_CHECK_INTERVAL", 0.2)
    with meeting(*"sab", groups=["camera"]) as (sender, *readers):
        sharing(sender, *readers)
        # On a busy machine, ``sharing`` whispers so often that a batch opens. No other one opens beside it.
        until(lambda: not sender._host.sending.peer_batches)
        for number in range(60):
            sender.shout("camera", frame(number, 65536))
        one, other = ([expect(reader, zyre.Shout).view[0] for _ in range(60)] for reader in readers)
        assert list(map(place_of, one)) == list(map(place_of, other))
        assert len(set(map(place_of, one))) < 40
        assert list(map(bytes, one)) == [frame(number, 65536) for number in range(60)]


def test_a_shout_does_not_overtake_a_batch_of_whispers_that_waits_for_room(floods, monkeypatch):
    monkeypatch.setattr(batching, "_LARGE_CHECK_INTERVAL", PATIENCE)
    with meeting("alice", "bob", groups=["camera"], config=PATIENT) as (alice, bob):
        sharing(alice, bob)
        with bob._host.event_reader.reading:
            with suppress(zyre.WouldBlock):
                for sent in range(1000):
                    alice.whisper_nowait(bob, frame(sent, 65536))
            with pytest.raises(zyre.WouldBlock):
                alice.shout_nowait("camera", b"end")
        assert alice.shout("camera", b"end")
        assert all(expect(bob, zyre.Whisper).content == (frame(number, 65536),) for number in range(sent))
        expect(bob, zyre.Shout)


def test_reliable_messages_keep_their_order_at_any_size(alice, bob):
    sharing(alice, bob)
    messages = [frame(number, size) for number, size in enumerate([3 << 20, 8, 300_000, 8] * 3)]
    receipts = [alice.whisper(bob, message, mode="reliable") for message in messages]
    arrived = [expect(bob, zyre.Whisper).content[0] for _ in messages]
    assert arrived == messages
    assert set(map(type, arrived)) == {bytes}
    assert {receipt.wait(PATIENCE) for receipt in receipts} == {zyre.Fate.DELIVERED}


def test_a_message_for_a_moment_arrives_as_bytes(alice, bob):
    sharing(alice, bob)
    bob.clock.now()
    alice.whisper(bob, bytearray(frame(1)), at=alice.clock.now())
    assert list(map(type, expect(bob, zyre.Whisper, content=(frame(1),)).content)) == [bytes]


def test_tasks_send_arrays_through_shared_memory(port):
    async def talk(bob):
        async with zyre.AsyncNode("alice", port=port, interface="lo") as alice, asyncio.timeout(PATIENCE):
            await alice.wait_for("bob")
            while True:
                await alice.whisper(bob, np.arange(50_000))
                event = await asyncio.to_thread(expect, bob, zyre.Whisper)
                if place_of(event.view[0]):
                    return event.unpack()

    with meeting("bob", port=port) as bob:
        assert (asyncio.run(talk(bob)) == np.arange(50_000)).all()


def test_journals_of_both_ends_replay(tmp_path, floods):
    messages = [frame(number, size) for number, size in enumerate([65536] * 40 + [2 << 20])]
    with maker(interface="lo") as make:
        alice, bob = (make(name, journal=tmp_path / name) for name in ("alice", "bob"))
        alice.wait_for(bob, PATIENCE)
        sharing(alice, bob)
        for message in messages:
            alice.whisper(bob, bytearray(message))
        assert [expect(bob, zyre.Whisper).content[0] for _ in messages] == messages
    events = [event for name in ("alice", "bob") for moment in Replay(tmp_path / name) for event in moment.events]
    assert [event.content[0] for event in events if isinstance(event, zyre.Whisper)][-41:] == messages


def test_a_node_without_the_extension_uses_the_socket():
    with maker(interface="lo") as make:
        alice, bob = make("alice"), make("bob", extensions=without("memory"))
        alice.wait_for(bob, PATIENCE)
        connected(alice, bob)
        assert not any(place_of(whispered(alice, bob, frame(number)).view[0]) for number in range(20))
        assert str(alice.peers[bob.uuid].link) == "direct"


def test_an_offer_to_a_node_that_sees_another_user_keeps_the_connection(alice, bob, monkeypatch):
    monkeypatch.setattr(bob._host._direct, "_allow_memory", lambda connection, identity: None)
    connection = connected(alice, bob)
    assert not any(place_of(whispered(alice, bob, frame(number)).view[0]) for number in range(20))
    assert connection is connection_of(alice, bob)


@pytest.mark.parametrize(("module", "step"), [(pool, "create_segment"), (borrower, "map_segment")])
def test_after_a_refusal_of_the_system_frames_take_the_socket_for_a_while(alice, bob, monkeypatch, module, step):
    def refuse(*arguments):
        raise OSError(errno.ENOMEM, "Cannot allocate memory")

    sharing(alice, bob)
    with monkeypatch.context() as patch:
        patch.setattr(module, step, refuse)
        for number in range(10):
            alice.whisper(bob, frame(number))
        assert [expect(bob, zyre.Whisper).content[0] for _ in range(10)] == list(map(frame, range(10)))
        until(lambda: whispered(alice, bob, frame(0)) and str(alice.peers[bob.uuid].link) == "direct")
    for node in (alice, bob):
        node._host._direct.memory._paused_until = 0.0
        node._host._direct._check_memory()
    sharing(alice, bob)
