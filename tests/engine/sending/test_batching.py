"""Batches of whispers, between real nodes."""

import asyncio
import threading
from types import SimpleNamespace

import pytest

import zyre
from tests.engine.helpers import open_batch
from tests.support.nodes import expect, in_threads, meeting, until
from zyre import Limits, NodeConfig, Shout, Timing, Whisper
from zyre.core.host import Lifecycle
from zyre.engine.sending.batching import MAX_SMALL_MESSAGE_BYTES, Batches, PeerBatch

MANY = 3000


def texts(node, count):
    return [expect(node, Whisper).content[0] for _ in range(count)]


def test_a_lone_message_is_sent_at_once(alice, bob):
    record = alice._host.machine.directory.by_id[bob.uuid]
    for number in range(1, 6):
        alice.whisper(bob, "alone")
        assert record.counters.offered == number
        assert texts(bob, 1) == [b"alone"]
    assert not alice._host.sending.peer_batches


@pytest.mark.parametrize("verb", [pytest.param("whisper", marks=pytest.mark.slow), "whisper_nowait"])
def test_rapid_messages_arrive_in_order_and_in_fewer_frames(alice, bob, verb, monkeypatch):
    monkeypatch.setattr("zyre.engine.sending.batching._MAX_GAP_SECONDS", 1.0)  # a busy machine cannot send within 30 us
    opening = open_batch(alice, bob.uuid)
    for number in range(MANY):
        assert getattr(alice, verb)(bob.uuid, b"%d" % number)
    assert texts(bob, opening + MANY)[opening:] == [b"%d" % number for number in range(MANY)]
    assert bob.statistics().messages_received < opening + MANY // 2
    until(lambda: alice.fates(bob).delivered == opening + MANY, "the books")
    assert alice.fates(bob).offered == opening + MANY


def test_a_batch_is_sent_even_if_no_message_follows(alice, bob):
    opening = open_batch(alice, bob.uuid)
    alice.whisper(bob, "the last")
    assert texts(bob, opening + 1)[-1] == b"the last"
    until(lambda: not alice._host.sending.peer_batches, "a closed lane")


def test_a_batch_is_sent_before_later_messages(alice, bob):
    bob.join("G")
    until(lambda: bob.uuid in alice.peers_in("G"))
    for say in (
        lambda: alice.shout("G", "behind"),
        lambda: alice.whisper(bob, bytes(MAX_SMALL_MESSAGE_BYTES + 1)),
        lambda: alice.whisper(bob, "two", "frames"),
        lambda: alice.whisper_many(bob, ["behind"]),
        lambda: alice.shout_many("G", ["behind"]),
        lambda: alice.whisper(bob, "behind", mode="reliable"),
        lambda: alice.whisper_nowait(bob, "behind", mode="reliable"),
        lambda: alice.join("H"),
    ):
        opening = open_batch(alice, bob.uuid)
        alice.whisper(bob, "before")
        say()
        heard = texts(bob, opening + 1)
        assert heard[-1] == b"before"
        expect(bob, (Shout, Whisper, zyre.Join))


def test_statistics_count_messages_in_a_batch(alice, bob):
    opening = open_batch(alice, bob.uuid)
    for sent in range(1, 300):
        alice.whisper(bob, "x")
        if sent % 100 == 0:
            assert alice.statistics().fates.offered == opening + sent


def test_several_threads_add_to_one_batch(alice, bob):
    """The batch opens and closes all the time. Nothing is lost, and the messages of each thread stay in order."""
    peer = bob.uuid

    def writer(thread):
        for number in range(MANY):
            assert alice.whisper(peer, b"%d %d" % (thread, number))

    def closer():
        for _ in range(200):
            with alice._host._lock:
                for send_batch in list(alice._host.sending.peer_batches.values()):
                    alice._host.sending.send_batches._close(send_batch)
            threading.Event().wait(0.0005)

    def reader():
        next_of = [0, 0, 0]
        for _ in range(3 * MANY):
            thread, number = map(int, expect(bob, Whisper).content[0].split())
            assert number == next_of[thread]
            next_of[thread] += 1

    in_threads(*(lambda number=number: writer(number) for number in range(3)), closer, reader)


def test_a_thread_that_adds_to_a_closing_batch_sends_it():
    emptied = []
    send_batch = PeerBatch(zyre.PeerId("A" * 32), 8, emptied.append)

    class Closing(list[tuple[bytes, ...]]):
        def append(self, content):
            super().append(content)
            send_batch.capacity = 0

    send_batch.pending = Closing()
    assert send_batch.take((b"x",))
    assert emptied == [send_batch]
    assert not send_batch.take((b"y",))


def test_messages_in_a_batch_for_a_leaving_peer_are_dropped_and_counted(alice, bob):
    opening = open_batch(alice, bob.uuid)
    peer = bob.uuid
    bob.stop()
    while alice.whisper(peer, "x"):
        opening += 1
    assert not alice._host.sending.peer_batches
    fates = alice.statistics().fates
    assert fates.balanced
    assert fates.offered == opening + 1


def test_stopping_a_node_sends_its_batches(alice, bob):
    opening = open_batch(alice, bob.uuid)
    alice.whisper(bob, "the last")
    alice.stop()
    assert alice._host.lifecycle is Lifecycle.STOPPED
    assert texts(bob, opening + 1)[-1] == b"the last"


def test_a_blocked_receiver_blocks_its_sender_without_loss():
    limits = Limits(mailbox_messages=1000, mailbox_patience=1000, link_messages=200, inbox_messages=200)
    config = NodeConfig(limits=limits, timing=Timing(send_patience=1000))
    with meeting("alice", "bob", config=config) as (alice, bob):
        peer = bob.uuid

        def write():
            for number in range(20_000):
                assert alice.whisper(peer, b"%d" % number)

        def read():
            until(lambda: bob.statistics().unread > 500, "an event queue that is half full")
            for number in range(20_000):
                assert expect(bob, Whisper).content[0] == b"%d" % number

        in_threads(write, read)
        assert alice.statistics().dropped == bob.statistics().dropped == {}


@pytest.mark.slow
def test_sending_to_a_blocked_receiver_times_out():
    limits = Limits(mailbox_messages=1000, mailbox_patience=1000, link_messages=200, inbox_messages=200)
    config = NodeConfig(limits=limits, timing=Timing(send_patience=0.05), mode="best_effort")
    with meeting("alice", "bob", config=config) as (alice, bob):
        peer, taken = bob.uuid, 0
        while alice.whisper(peer, b"%d" % taken):
            taken += 1
        dropped = alice.statistics().dropped["peer_slow"]
        kept = taken + 1 - dropped
        numbers = [int(text) for text in texts(bob, kept)]
        assert numbers == sorted(set(numbers) & set(range(taken)))  # a pause of the machine can drop an earlier batch
        reader = threading.Thread(target=texts, args=(bob, 1))  # and more room
        reader.start()
        until(lambda: alice.whisper(peer, b"again"), "room again")
        reader.join()
        until(lambda: alice.fates(bob).delivered == kept + 1, "the books")
        assert alice.statistics().fates.refused >= dropped


def test_a_task_whispers_in_order_through_a_batch(port):
    async def main():
        async with zyre.AsyncNode("alice", port=port, interface="lo") as alice:
            while bob.uuid not in alice.peers:
                await alice.recv()
            for number in range(MANY):
                assert await alice.whisper(bob.uuid, b"%d" % number)
            heard = await asyncio.to_thread(texts, bob, MANY)
            assert heard == [b"%d" % number for number in range(MANY)]

    with zyre.Node("bob", port=port, interface="lo") as bob:
        asyncio.run(main())


@pytest.mark.parametrize(
    ("pause", "is_packed", "is_flood"), [(1e-4, False, False), (1e-4, True, True), (1e-3, True, False)]
)
def test_the_packing_of_arrays_does_not_hide_a_flood(monkeypatch, pause, is_packed, is_flood):
    """On a slow processor, the header of an array took longer than the allowed pause, so no batch opened."""
    times = iter((1.0, 1.0 + pause))
    monkeypatch.setattr("zyre.engine.sending.batching.clock", SimpleNamespace(now=lambda: next(times)))
    batches = Batches(driver=None, alarm=None, on_late_append=None)
    batches.end_large()
    assert batches.begin_large(is_packed=is_packed) == is_flood
