"""Receipts and sending modes of Node and AsyncNode: what a send returns, and how to wait for the outcome."""

import pickle

import pytest

import zyre
from tests.support.loops import LOOPS
from tests.support.nodes import drain, expect, meeting, until
from tests.support.patience import PATIENCE
from zyre.config import Limits, NodeConfig
from zyre.events import ReliableShout, ReliableWhisper
from zyre.fates import Fate
from zyre.services.interests import follow
from zyre.testing import simulated
from zyre.waiting.receipts import REFUSED, TAKEN, Receipt


def test_a_receipt_is_true_unless_it_was_refused_and_counts_like_a_bool():
    assert TAKEN
    assert not REFUSED
    assert sum([TAKEN, REFUSED, TAKEN]) == 2
    assert (TAKEN.wait(0), REFUSED.wait(0)) == (Fate.UNKNOWN, Fate.REFUSED)
    assert repr(Receipt(None)) == "<Receipt pending>"


def test_in_threads():
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        receipt = alice.whisper(bob, "hello", mode="reliable")
        assert receipt.wait(PATIENCE) is Fate.DELIVERED
        assert isinstance(expect(bob, zyre.Whisper), ReliableWhisper)
        assert alice.shout("G", "all", mode="reliable") == 1
        assert isinstance(expect(bob, zyre.Shout), ReliableShout)
        assert alice.whisper_nowait(bob, "again", mode="reliable").wait(PATIENCE) is Fate.DELIVERED
        assert alice.shout_nowait("G", "all", mode="reliable") == 1
        assert alice.whisper("0" * 32, "nobody", mode="reliable").wait(0) is Fate.REFUSED
        until(lambda: alice.fates(bob) == zyre.Fates(offered=4, delivered=4))


def test_default_mode_of_the_node_and_of_a_group():
    config = NodeConfig(mode="reliable", group_modes={"FAST": "best_effort"})
    with meeting("alice", "bob", groups=["G", "FAST"], config=config) as (alice, bob):
        alice.whisper(bob, "1")
        alice.shout("G", "2")
        alice.shout("FAST", "3")
        alice.whisper(bob, "4", mode="best_effort")
        until(lambda: bob.statistics().unread == 4)
        kinds = {type(event) for event in drain(bob) if isinstance(event, (zyre.Whisper, zyre.Shout))}
        assert kinds == {ReliableWhisper, ReliableShout, zyre.Shout, zyre.Whisper}


def test_plain_peers_are_refused_with_a_remedy():
    with simulated() as lan:
        alice, plain = lan.node("alice", groups=["G"]), lan.node("plain", groups=["G"], extensions=())
        lan.run_until(lambda: len(alice.peers) == len(plain.peers) == 1)
        for send in (alice.whisper, alice.whisper_nowait):
            with pytest.raises(zyre.PlainPeer, match="best_effort"):
                send(plain, "x", mode="reliable")
        for shout in (alice.shout, alice.shout_nowait):
            with pytest.raises(zyre.PlainPeer, match="each member of the group"):
                shout("G", "x", mode="reliable")
        lan.node("bob", groups=["G"])
        lan.run_until(lambda: len(alice.peers_in("G")) == 2)
        assert alice.shout("G", "x", mode="reliable") == 1
        assert alice.statistics().dropped["plain_peer"] == 3


@pytest.mark.parametrize("wrong", ["fast", "", 1])
def test_unknown_mode_is_refused(wrong):
    with pytest.raises(zyre.InvalidConfig, match="choose from: lossless, best_effort, reliable"):
        NodeConfig(mode=wrong)
    node = zyre.Node("alice")
    with pytest.raises(zyre.InvalidConfig, match="choose from: lossless, best_effort, reliable"):
        node.whisper("0" * 32, "x", mode=wrong)


def fill(node, peer, mode):
    for _ in range(100):
        node.whisper_nowait(peer, "x", mode=mode)


def test_nonblocking_send_names_peers_with_full_queues():
    config = NodeConfig(limits=Limits(kept_messages=10, link_messages=10, inbox_messages=10))
    with simulated() as lan:
        alice, bob = (lan.node(name, groups=["G"], config=config) for name in ("alice", "bob"))
        lan.run_until(lambda: len(alice.peers) == len(bob.peers) == 1)
        lan.stall(bob, 60)
        for mode in ("best_effort", "reliable"):
            with pytest.raises(zyre.WouldBlock, match=r"the queue to .* is full") as caught:
                fill(alice, bob, mode)
            assert caught.value.peers == (bob.uuid,)
            with pytest.raises(zyre.WouldBlock) as caught:
                alice.shout_nowait("G", "x", mode=mode)
            assert caught.value.peers == (bob.uuid,)
        assert alice.statistics().fates.refused == 0


@pytest.mark.parametrize("loop", LOOPS)
async def test_in_tasks(loop):
    alice, bob = (zyre.AsyncNode(name, groups=["G"], interface="lo") for name in ("alice", "bob"))
    async with alice, bob:
        async for event in alice:
            if isinstance(event, zyre.Enter) and event.peer == bob.uuid:
                break
        receipt = await alice.whisper(bob, "hello", mode="reliable")
        assert await receipt is Fate.DELIVERED
        assert await alice.shout("G", "all", mode="reliable") == 1
        assert await (await alice.whisper("0" * 32, "x", mode="reliable")) is Fate.REFUSED
        assert await (await alice.whisper(bob, "x")) is Fate.UNKNOWN


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_wait_until_earlier_reliable_messages_are_confirmed(port, loop):
    async def main():
        config = NodeConfig(limits=Limits(kept_messages=2))
        async with zyre.AsyncNode("alice", port=port, interface="lo", config=config) as alice:
            until(lambda: "bob" in alice.peers)
            for number in range(100):
                assert await alice.whisper("bob", str(number), mode="reliable")

    with meeting("bob", port=port) as bob:
        loop.run(main)
        assert [expect(bob, zyre.Whisper).text for _ in range(100)] == [str(number) for number in range(100)]


@pytest.mark.parametrize("loop", LOOPS)
async def test_messages_to_absent_peers_leave_nothing_behind(loop):
    async with zyre.AsyncNode("alice", port=0, interface="lo") as alice:
        for _ in range(10):
            assert not await alice.whisper("0" * 32, "x", mode="reliable")
        assert alice._host._full_links.wakers == []


def test_each_reliable_shout_goes_to_the_members_of_its_moment():
    with meeting("alice", "bob", "carol") as (alice, bob, carol):
        bob.join("G")
        carol.join("H")
        until(lambda: alice.peers_in("G") and alice.peers_in("H"))

        def receivers(group):
            return set(alice.shout(group, "x", mode="reliable").receipts)

        assert [receivers(group) for group in "GGHG"] == [{bob.uuid}, {bob.uuid}, {carol.uuid}, {bob.uuid}]
        carol.join("G")
        until(lambda: len(alice.peers_in("G")) == 2)
        assert receivers("G") == {bob.uuid, carol.uuid}
        bob.leave("G")
        until(lambda: len(alice.peers_in("G")) == 1)
        assert receivers("G") == {carol.uuid}
        with pytest.raises(zyre.PlainPeer):  # carol has no store
            alice.shout("G", "x", mode="durable")
        for _ in range(2):
            with pytest.raises(zyre.InvalidName):
                alice.shout("", "x", mode="reliable")


def test_each_reliable_shout_goes_to_the_followers_of_its_moment():
    with meeting("alice", "bob", "carol", groups=["G"]) as (alice, bob, carol):

        def receivers(group):
            return set(alice.shout(group, "x", mode="reliable").receipts)

        follow(bob, "a/*")
        until(lambda: receivers("a/1") == {bob.uuid})
        carol.join("a/1")
        until(lambda: receivers("a/1") == {bob.uuid, carol.uuid})
        assert receivers("a/2") == {bob.uuid}
        follow(carol, "*/2")
        until(lambda: receivers("a/2") == {bob.uuid, carol.uuid})


def test_a_reliable_shout_has_a_receipt_of_each_member():
    with meeting("alice", "bob", "carol") as (alice, bob, carol):
        for node in (bob, carol):
            node.join("G")
        until(lambda: len(alice.peers_in("G")) == 2)
        sent = alice.shout("G", "hello", mode="reliable")
        assert sent == 2
        assert sent.wait(PATIENCE) == {bob.uuid: zyre.Fate.DELIVERED, carol.uuid: zyre.Fate.DELIVERED}
        assert alice.shout_nowait("G", "hello", mode="reliable").wait(PATIENCE).keys() == {bob.uuid, carol.uuid}
        plain = alice.shout("G", "hello")
        assert (plain, plain.receipts, plain.wait()) == (2, {}, {})
        assert pickle.loads(pickle.dumps(sent)) == 2
