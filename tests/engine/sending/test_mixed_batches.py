"""Batches of lossless shouts to several groups, between real nodes."""

import pytest

import zyre
from tests.support.nodes import expect, in_threads, maker, meeting, until
from tests.support.patience import PATIENCE
from zyre.services.interests import receivers
from zyre.sim.replay import Replay

COUNT = 6000
TOPICS = ("t/a", "t/b", "t/c")


def subscribed(sender, node, pattern, topic):
    subscription = node.subscribe(pattern, int)
    until(lambda: node.uuid in [peer.uuid for peer in receivers(sender, topic)], pattern)
    return subscription


def read(subscription, count):
    return [(message.topic, message.value) for message in (subscription.get(PATIENCE) for _ in range(count))]


def open_batch(node):
    """Publish to topics without subscribers until a mixed batch opens, however slow the machine is."""
    for number in range(100_000):
        if "" in node._host.sending.group_batches:
            return
        node.publish(f"opening/{number % 2}", 0)
    pytest.fail("no mixed batch has opened")


def flood(node, values):
    open_batch(node)
    for topic, value in values:
        node.publish(topic, value)


@pytest.fixture
def values():
    return [(TOPICS[number % 3], number) for number in range(COUNT)]


def test_each_subscriber_gets_only_its_topics_in_order(values):
    with meeting("sensor", "archive", "display") as (sensor, archive, display):
        everything, same_node = subscribed(sensor, archive, "t/*", "t/a"), subscribed(sensor, archive, "t/c", "t/c")
        one = subscribed(sensor, display, "t/b", "t/b")
        got = in_threads(
            lambda: read(everything, COUNT),
            lambda: read(one, COUNT // 3),
            lambda: read(same_node, COUNT // 3),
            lambda: flood(sensor, values),
        )
        assert list(got[:3]) == [values, values[1::3], values[2::3]]
        assert display.statistics().unread == 0


def test_large_values_and_whispers_keep_their_place():
    with meeting("alice", "bob", groups=TOPICS) as (alice, bob):
        sent = []
        for size in (10, 5000, 2_000_000):
            open_batch(alice)
            for text in (b"before", bytes(size), b"after"):
                for topic in TOPICS:
                    alice.shout(topic, text)
                    sent.append((topic, text))
            alice.whisper(bob.uuid, b"whisper")
            sent.append((None, b"whisper"))
        events = [expect(bob, (zyre.Shout, zyre.Whisper)) for _ in sent]
        assert [(getattr(event, "group", None), event.content[0]) for event in events] == sent


def test_a_plain_member_gets_its_shouts(values):
    with maker() as start:
        sensor, display, plain = start("sensor"), start("display"), start("plain", groups=["t/a"], extensions=())
        everything = subscribed(sensor, display, "t/*", "t/a")
        until(lambda: plain in sensor.peers_in("t/a"), "the plain member")
        flood(sensor, values[:300])
        assert [int(expect(plain, zyre.Shout).text) for _ in range(100)] == list(range(0, 300, 3))
        assert read(everything, 300) == values[:300]


def test_newest_has_the_last_value_of_each_topic(values):
    with meeting("sensor", "display") as (sensor, display):
        gauges, everything = display.subscribe("t/*", newest=True), subscribed(sensor, display, "t/*", "t/a")
        flood(sensor, values[:300])
        read(everything, 300)
        assert sorted(read(gauges, 3)) == values[297:300]


def test_the_journal_replays(values, tmp_path):
    with maker() as start:
        sensor, display = start("sensor", journal=tmp_path / "journal"), start("display")
        everything = subscribed(sensor, display, "t/*", "t/a")
        flood(sensor, values[:300])
        assert read(everything, 300) == values[:300]
    replay = Replay(tmp_path / "journal")
    list(replay)
    assert replay.stopped
