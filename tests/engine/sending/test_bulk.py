import asyncio

import pytest

import zyre
from tests.support.nodes import expect, meeting, until
from zyre import ReliableShout, ReliableWhisper, Shout, Whisper
from zyre.node.bulk import batches

MANY = 2000


def test_messages_are_batched_in_order_by_frame_count_and_size():
    assert list(batches([])) == []
    assert list(batches([b"a", b"b"])) == [[(b"a",), (b"b",)]]
    assert list(batches(["a", ("b", b"c"), [b"d", "e"]])) == [[(b"a",)], [(b"b", b"c"), (b"d", b"e")]]
    assert list(batches([b"a", (), b"b"])) == [[(b"a",)], [()], [(b"b",)]]
    assert list(batches([(b"x",) * 17] * 2)) == [[(b"x",) * 17], [(b"x",) * 17]]
    assert [len(batch) for batch in batches([bytes(1000)] * 600)] == [65] * 9 + [15]
    assert [len(batch) for batch in batches([bytes(100_000)] * 2)] == [1, 1]
    assert [len(batch) for batch in batches(b"%d" % number for number in range(1200))] == [512, 512, 176]


def test_invalid_message_is_refused_before_later_ones_are_read():
    with pytest.raises(zyre.InvalidFrame):
        list(batches([b"a", 5]))


def test_a_single_text_is_refused():
    with pytest.raises(zyre.InvalidType, match=r"'hi'.* \[text\]"):
        list(batches("hi"))


@pytest.mark.slow
def test_many_whispers_and_shouts_arrive_in_order():
    with meeting("alice", "bob", "carol") as (alice, bob, carol):
        bob.join("G")
        carol.join("G")
        until(lambda: len(alice.peers_in("G")) == 2)
        messages = [b"%d" % number for number in range(MANY)]
        assert alice.whisper_many(bob, messages) == MANY
        assert alice.shout_many("G", messages) == 2 * MANY
        assert [expect(bob, Whisper).content[0] for _ in messages] == messages
        for node in (bob, carol):
            assert [expect(node, Shout).content[0] for _ in messages] == messages
        until(lambda: alice.statistics().fates.delivered == 3 * MANY, "the books")
        assert bob.statistics().messages_received < 2 * MANY, "fewer than were sent"


def test_plain_peers_get_single_messages():
    with meeting("alice", "bob", extensions=()) as (alice, bob):
        assert alice.whisper_many(bob, ["a", ("b", "c"), ()]) == 3
        assert [expect(bob, Whisper).content for _ in range(3)] == [(b"a",), (b"b", b"c"), (b"",)]


def test_reliable_batches():
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        messages = [b"%d" % number for number in range(MANY)]
        assert alice.whisper_many(bob, [*messages, ("two", "frames")], mode="reliable") == MANY + 1
        assert alice.shout_many("G", messages, mode="reliable") == MANY
        assert [expect(bob, ReliableWhisper).content[0] for _ in messages] == messages
        assert expect(bob, ReliableWhisper).content == (b"two", b"frames")
        assert [expect(bob, ReliableShout).content[0] for _ in messages] == messages
        until(lambda: alice.fates(bob).delivered == 2 * MANY + 1, "the books")
        assert bob.statistics().messages_received < 2 * MANY, "fewer than were sent"
        with pytest.raises(zyre.InvalidConfig):
            alice.whisper_many(bob, ["x"], mode="hopeful")


def test_reliable_batches_from_a_task(port):
    async def main():
        config = zyre.NodeConfig(mode="reliable")
        async with zyre.AsyncNode("alice", port=port, interface="lo", config=config) as alice:
            while bob.uuid not in alice.peers or not alice.peers_in("G"):
                await alice.recv()
            assert await alice.whisper_many(bob, ["a", "b"]) == 2
            assert await alice.shout_many("G", ["c"]) == 1
            heard = [await asyncio.to_thread(expect, bob, kind) for kind in (ReliableWhisper, Whisper, ReliableShout)]
            assert [event.content[0] for event in heard] == [b"a", b"b", b"c"]

    with zyre.Node("bob", port=port, interface="lo", groups=["G"]) as bob:
        asyncio.run(main())


def test_absent_peer_and_empty_group():
    with meeting("alice") as alice:
        assert alice.whisper_many("A" * 32, ["a", "b"]) == 0
        assert alice.shout_many("G", ["a"]) == 0
        assert alice.statistics().fates.refused == 2
        with pytest.raises(zyre.InvalidPeer):
            alice.whisper_many("nobody", ["a"])


def test_slow_receiver_applies_backpressure():
    limits, timing = zyre.Limits(link_messages=100, inbox_messages=100), zyre.Timing(send_patience=1000)
    with meeting("alice", "bob", config=zyre.NodeConfig(limits=limits, timing=timing)) as (alice, bob):
        messages = [b"%d" % number for number in range(MANY)]
        assert alice.whisper_many(bob, messages) == MANY
        assert [expect(bob, Whisper).content[0] for _ in messages] == messages


def test_best_effort_messages_to_a_stuck_receiver_are_dropped_after_a_timeout():
    limits = zyre.Limits(mailbox_messages=100, mailbox_patience=1000, link_messages=100, inbox_messages=100)
    timing = zyre.Timing(send_patience=0.1)
    config = zyre.NodeConfig(limits=limits, timing=timing, mode="best_effort")
    with meeting("alice", "bob", config=config) as (alice, bob):
        messages = [b"%d" % number for number in range(MANY)]
        taken = alice.whisper_many(bob, messages)
        assert taken < MANY
        assert alice.statistics().dropped == {"peer_slow": MANY - taken}
        heard = [int(expect(bob, Whisper).content[0]) for _ in range(taken)]
        assert heard == sorted(set(heard))  # later ones are among them if the queue had room again
