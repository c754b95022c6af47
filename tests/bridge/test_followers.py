"""Patterns across bridges: senders in one site match the patterns of followers in another."""

import pytest

import zyre
from tests.bridge.simulation import Bridge, Line
from tests.bridge.test_sites import ring, texts
from tests.guests.support import events_of
from zyre.bridge.route import Selection
from zyre.services.interests import follow


def connect(lan, groups=("a/*",), prefix=""):
    """Connect the sites ``home`` and ``office``. The prefix is that of the office."""
    selection = Selection(groups)
    Line(lan, Bridge(lan, "home", "one", selection), Bridge(lan, "office", "two", selection, prefix=prefix))


def display_with(lan, pattern, site="office"):
    display = lan.node("display", cluster=site)
    follow(display, pattern)
    return display


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_a_far_follower_gets_all_messages_of_new_senders(lan, mode):
    connect(lan)
    display = display_with(lan, "a/*")
    lan.run_for(4)

    def send(node):
        for number in range(200):
            node.shout(f"a/{node.name}/{number % 3}", str(number), mode=mode)

    for name in "12345":
        lan.spawn(send, lan.node(name, cluster="home"))
    lan.run_for(5)
    events = events_of(display)
    for name in "12345":
        got = [int(event.text) for event in events if isinstance(event, zyre.Shout) and event.name == name]
        assert got == list(range(200))
    assert not [event for event in events if isinstance(event, zyre.Gap)]


@pytest.mark.parametrize(("prefix", "pattern"), [("", "*"), ("home/", "home/a/*"), ("home/", "*/1"), ("[h]", "?h?a*")])
def test_a_pattern_gets_only_the_groups_that_cross(lan, prefix, pattern):
    connect(lan, prefix=prefix)
    display, sensor = display_with(lan, pattern), lan.node("sensor", cluster="home")
    lan.run_for(4)
    for group in ("secret/1", "a/1"):
        sensor.shout(group, "x")
    lan.run_for(1)
    assert [event.group for event in events_of(display) if isinstance(event, zyre.Shout)] == [prefix + "a/1"]


def test_a_follower_of_other_groups_stays_invisible(lan):
    connect(lan)
    display, sensor = display_with(lan, "b/*"), lan.node("sensor", cluster="home")
    lan.run_for(4)
    assert display.uuid not in sensor.peers


def test_a_far_follower_gets_no_requests(lan):
    connect(lan)
    display, sensor = display_with(lan, "a/*"), lan.node("sensor", cluster="home")
    lan.run_for(4)
    assert not list(sensor.ask("a/1", "name"))
    sensor.shout("a/1", "x")
    lan.run_for(1)
    assert [event.content for event in events_of(display) if isinstance(event, zyre.Shout)] == [(b"x",)]


@pytest.mark.parametrize("bridges", [1, 2])
def test_each_follower_in_a_ring_gets_a_message_once(lan, bridges):
    members, _, _ = ring(lan, bridges=bridges)
    for node in members:
        follow(node, "a/*")
    lan.run_for(8)
    for text in "123":
        members[0].shout("a/1", text)
    lan.run_for(2)
    assert [texts(node, members[0].uuid) for node in members[1:]] == [list("123")] * 2
