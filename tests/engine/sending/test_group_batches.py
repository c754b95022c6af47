"""Batches of shouts, between real nodes."""

import threading
from types import SimpleNamespace

import pytest

import zyre
from tests.support.nodes import expect, in_threads, meeting, until
from tests.support.patience import patience
from zyre import Limits, NodeConfig, Shout, Timing, Whisper
from zyre.engine.sending.batching import MAX_SMALL_MESSAGE_BYTES, Batches

MANY = 3000
SMALL_QUEUES = Limits(mailbox_messages=1000, mailbox_patience=1000, link_messages=200, inbox_messages=200)


@pytest.fixture
def crew(request):
    """Alice and two other members of her group, after all have found each other."""
    with meeting("alice", "bob", "carol", groups=["G"], **getattr(request, "param", {})) as nodes:
        yield nodes


def open_batch(node, message=b"opening"):
    """Shout until a batch opens, however slow the machine is. Return the number of messages."""
    sent = 0
    while "G" not in node._host.sending.group_batches:
        assert node.shout("G", message) == 2
        sent += 1
        assert sent < 100_000
    return sent


def texts(node, count):
    return [expect(node, Shout).content[0] for _ in range(count)]


def test_a_lone_shout_is_sent_at_once(crew):
    alice, bob, carol = crew
    for _ in range(5):
        assert alice.shout("G", "alone") == 2
        assert texts(bob, 1) == texts(carol, 1) == [b"alone"]
    assert not alice._host.sending.group_batches


@pytest.mark.slow
def test_rapid_messages_arrive_in_order_and_in_fewer_frames(crew):
    alice, *others = crew
    opening = open_batch(alice)
    for number in range(MANY):
        assert alice.shout("G", b"%d" % number) == 2
    for node in others:
        assert texts(node, opening + MANY)[opening:] == [b"%d" % number for number in range(MANY)]
        assert node.statistics().messages_received < opening + MANY // 2
        until(lambda node=node: alice.fates(node).delivered == opening + MANY, "the books")
    until(lambda: not alice._host.sending.group_batches, "a closed lane")


def test_a_batch_is_sent_before_later_messages(crew):
    alice, bob, _ = crew
    bob.join("H")
    until(lambda: bob.uuid in alice.peers_in("H"))
    for say in (
        lambda: alice.whisper(bob, "behind"),
        lambda: alice.whisper_nowait(bob, "behind"),
        lambda: alice.whisper_many(bob, ["behind"]),
        lambda: alice.shout("H", "behind"),
        lambda: alice.shout("G", bytes(MAX_SMALL_MESSAGE_BYTES + 1)),
        lambda: alice.shout("G", "two", "frames"),
        lambda: alice.shout_many("G", ["behind"]),
        lambda: alice.leave("H") if alice.join("H") else None,
    ):
        opening = open_batch(alice)
        alice.shout("G", "before")
        say()
        assert texts(bob, opening + 1)[-1] == b"before"
        expect(bob, (Shout, Whisper, zyre.Join))


def test_whispers_and_shouts_in_turn_stay_in_order(crew):
    """Long runs of both kinds, so that batches for peers and for the group open and close."""
    alice, bob, _ = crew
    number = 0
    for run in range(30):
        for _ in range(100):
            if run % 2:
                alice.whisper(bob.uuid, b"%d" % number)
            else:
                alice.shout("G", b"%d" % number)
            number += 1
    heard = [expect(bob, (Whisper, Shout)).content[0] for _ in range(number)]
    assert heard == [b"%d" % each for each in range(number)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "crew", [{"config": NodeConfig(limits=SMALL_QUEUES, timing=Timing(send_patience=1000))}], indirect=True
)
def test_a_blocked_member_blocks_the_sender_without_loss(crew):
    alice, bob, carol = crew
    amount = 20_000

    def write():
        for number in range(amount):
            assert alice.shout("G", b"%d" % number) == 2

    def read(node):
        assert texts(node, amount) == [b"%d" % number for number in range(amount)]

    def read_late():
        until(lambda: bob.statistics().unread > 500, "an event queue that is half full")
        read(bob)

    in_threads(write, read_late, lambda: read(carol))
    assert alice.statistics().dropped == {}


@pytest.mark.parametrize(
    "crew",
    [{"config": NodeConfig(mode="best_effort", limits=SMALL_QUEUES, timing=Timing(send_patience=patience(0.2)))}],
    indirect=True,
)
def test_after_a_timeout_only_the_blocked_member_loses_messages(crew):
    alice, bob, carol = crew
    heard = []

    def read():
        while not heard or heard[-1] != b"end":
            heard.append(expect(carol, Shout).content[0])

    reader = threading.Thread(target=read)
    reader.start()
    sent = 0
    while not alice.statistics().dropped and sent < 1_000_000:
        for _ in range(100):
            alice.shout("G", b"%d" % sent)
            sent += 1
    alice.shout("G", b"end")
    reader.join()
    assert heard == [b"%d" % number for number in range(sent)] + [b"end"]
    kept = bob.statistics().unread
    assert kept > 500
    assert texts(bob, kept) == [b"%d" % number for number in range(kept)], "what it has is in order and without a gap"


def test_stopping_a_node_sends_its_batches(crew):
    alice, bob, carol = crew
    opening = open_batch(alice)
    alice.shout("G", "the last")
    alice.stop()
    for node in (bob, carol):
        assert texts(node, opening + 1)[-1] == b"the last"


def test_a_member_that_left_is_not_counted(crew):
    alice, bob, carol = crew
    open_batch(alice)
    carol.stop()
    until(lambda: alice.shout("G", "x") == 1, "the others only")
    bob.leave("G")
    until(lambda: alice.shout("G", "x") == 0, "nobody")
    assert not alice._host.sending.group_batches
    assert alice.statistics().fates.balanced


def test_several_threads_shout_and_whisper_at_once(crew):
    """Batches of both kinds open and close all the time. Nothing is lost, and the messages of each thread stay in
    order."""
    alice, bob, _ = crew

    def shouter(thread):
        for number in range(MANY):
            assert alice.shout("G", b"%d %d" % (thread, number)) == 2

    def whisperer():
        for number in range(MANY):
            assert alice.whisper(bob.uuid, b"2 %d" % number)

    def reader():
        next_of = [0, 0, 0]
        for _ in range(3 * MANY):
            thread, number = map(int, expect(bob, (Whisper, Shout)).content[0].split())
            assert number == next_of[thread]
            next_of[thread] += 1

    in_threads(lambda: shouter(0), lambda: shouter(1), whisperer, reader)


class LargeGroup:
    """Stands for the driver of a node with ``size`` members in its group."""

    def __init__(self, size):
        self.machine = SimpleNamespace(bundles=SimpleNamespace(members=lambda group: (tuple(range(size)), ())))
        self.machine.outgoing = SimpleNamespace(large=Limits().chunk_window)
        self.sent = 0

    def shout_many(self, group, contents, join, care):
        self.sent += len(contents)
        return len(contents), []


@pytest.mark.parametrize(("members", "shouts", "checks"), [(2, 18, 1), (10, 18, 2), (50, 6, 6)])
def test_batches_for_large_groups_open_early_and_close_late(monkeypatch, members, shouts, checks):
    """The woken members of a large group slow the sender down, which looks like a pause of the program."""
    monkeypatch.setattr("zyre.engine.clock.now", lambda: 1.0)
    driver = LargeGroup(members)
    batches = Batches(driver, SimpleNamespace(set=lambda deadline: None), lambda batch: None)
    for number in range(shouts):
        assert not batches.groups, number
        batches.record_shout("G", (b"x",), 1.0, members)
    for number in range(checks):
        assert batches.groups["G"].take((b"x",)), number
        batches.check()
        assert driver.sent == number + 1, "a message waits for one check at most"
    assert not batches.groups
