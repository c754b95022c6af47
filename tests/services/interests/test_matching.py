"""Senders match the patterns of their peers. These tests run in the simulator."""

import pytest

import zyre
from tests.services.interests.test_joins import shouts
from tests.support.nodes import drain
from zyre.services.interests import follow, patterns_of, receivers

LARGE = zyre.NodeConfig(limits=zyre.Limits(mesh=4))


@pytest.fixture
def pair(lan):
    """A sensor, and a display that follows ``a/*``."""
    sensor, display = lan.node("sensor"), lan.node("display")
    follow(display, "a/*")
    lan.run_for(2)
    return sensor, display


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
@pytest.mark.parametrize("is_early", [True, False])
def test_a_follower_gets_all_messages_of_new_senders(lan, mode, is_early):
    display = lan.node("display", start=not is_early)
    follow(display, "a/*")
    if is_early:
        display.start()

    def send(node):
        for number in range(200):
            assert node.shout(f"a/{node.name}/{number % 7}", str(number), mode=mode) == 1

    for name in "12345":
        lan.spawn(send, lan.node(name))
    lan.run_for(5)
    got = shouts(display)
    for name in "12345":
        assert [int(text) for group, text in got if group[2] == name] == list(range(200))
    assert not display.groups


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_a_member_with_several_patterns_gets_a_message_once(lan, pair, mode):
    sensor, display = pair
    follow(display, "*/1")
    follow(display, "a/1")
    lan.run_for(1)
    sensor.shout("a/1", "x", mode=mode)
    sensor.shout_many("a/1", [b"y", b"z"], mode=mode)
    sensor.shout_many("a/2", [b"1", b"2"], mode=mode)
    lan.run_for(1)
    assert [text for _, text in shouts(display)] == [b"x", b"y", b"z", b"1", b"2"]


def test_other_groups_and_those_of_zyre_cost_a_follower_nothing(lan, pair):
    sensor, display = pair
    follow(display, "z*")
    lan.run_for(5)
    assert [sensor.shout(group, "x") for group in ("b/1", "a", "zyre.clock", "zoo")] == [0, 0, 0, 1]
    assert sensor.fates(display).offered == 1


def test_changes_of_patterns_count_at_once(lan, pair):
    sensor, display = pair
    ends = [follow(display, pattern) for pattern in ("b/*", "c d%20/*", "b/*")]
    lan.run_for(0.05)
    assert patterns_of(sensor.peers["display"]) == ("a/*", "b/*", "c d%20/*")
    assert list(receivers(sensor, "c d%20/1")) == [display.uuid]
    for end, expected in zip(ends, (1, 1, 0), strict=True):
        end()
        lan.run_for(0.05)
        assert sensor.shout("b/1", "x") == expected


def test_a_follower_is_no_member(lan, pair):
    sensor, display = pair
    member = lan.node("member", groups=["a/1"])
    served = []
    for node in (member, display):
        node.service("name")(lambda request, node=node: served.append(node.name) or node.name)
    lan.run_for(5)
    sensor.contest("a/1")
    assert [reply.name for reply in sensor.ask("a/1", "name")] == ["member"]
    lan.run_for(5)
    assert served == ["member"]
    assert list(sensor.peers_in("a/1")) == [member.uuid]
    assert not [event for event in drain(sensor) if isinstance(event, zyre.Join) and event.name == "display"]
    assert not [event for event in drain(display) if isinstance(event, zyre.Shout | zyre.Leader)]


def test_a_follower_counts_as_a_receiver(lan, caplog):
    follow(lan.node("display"), "a/*")
    sensor = lan.node("sensor")
    sensor.shout("a/1", "x", mode="reliable")
    sensor.stop()
    assert not caplog.records


def test_a_follower_without_a_store_does_not_break_a_durable_shout(lan, pair):
    sender = lan.node("sender", store=True)
    lan.run_for(2)
    assert sender.shout("a/1", "x", mode="durable") == 0


def test_a_follower_gets_the_last_and_the_newest_shout_of_a_live_group(lan, pair):
    sensor, display = pair
    sensor.group("b/1", keep_last=True).shout("last")
    follow(display, "b/*")
    lan.run_for(1)
    sensor.shout("b/1", "next")
    lan.run_for(1)
    assert shouts(display) == [("b/1", b"last"), ("b/1", b"next")]


def test_a_follower_gets_a_shout_for_a_certain_moment(lan, pair):
    sensor, display = pair
    sensor.shout("a/1", "x", at=sensor.clock.now() + 1)
    lan.run_for(3)
    assert shouts(display) == [("a/1", b"x")]


def test_a_follower_that_was_cut_off_gets_what_was_kept_and_a_gap_for_the_rest(lan, pair):
    sensor, display = pair
    lan.partition(sensor, display)
    lan.run_until(lambda: not sensor.peers)
    sensor.shout("a/1", "kept", mode="reliable")
    sensor.shout("a/2", "kept")
    for group in ("a/1", "a/2", "b"):
        sensor.shout(group, "lost", mode="best_effort")
    lan.heal()
    lan.run_for(15)
    events = drain(display)
    assert [event.content for event in events if isinstance(event, zyre.Shout)] == [(b"kept",)] * 2
    assert sum(event.missed for event in events if isinstance(event, zyre.Gap)) == 2


def test_shouts_from_and_to_guests_arrive_once(lan, pair):
    sensor, display = pair
    heard = []
    far = sensor.guests.add("far")
    near = display.guests.add("near", groups=["a/1"], on_event=heard.append)
    lan.run_for(1)
    for sender in (far, near, sensor):
        sender.shout("a/1", sender.name)
        lan.run_for(1)
    assert [text for _, text in shouts(display)] == [b"far", b"near", b"sensor"]
    assert [event.name for event in heard if isinstance(event, zyre.Shout)] == ["far", "sensor"]


@pytest.mark.parametrize("followers", [1, 12])
@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_followers_in_a_large_cluster(lan, followers, mode):
    sensor, *others = (lan.node(f"n{number}", config=LARGE) for number in range(24))
    lan.run_for(40)
    listed = [node for node in others if sensor.peers[node.uuid].link == "on demand"][:followers]
    assert len(listed) == followers
    for node in listed:
        follow(node, "a/*")
    lan.run_for(3)
    for number in range(5):
        assert sensor.shout(f"a/{number}", "x", mode=mode) == followers
    lan.run_for(5)
    for node in others:
        assert shouts(node) == [(f"a/{number}", b"x") for number in range(5) if node in listed]
        assert not node.groups


def test_a_set_may_have_any_letters(lan, pair):
    sensor, display = pair
    follow(display, "[日本α-ω]")
    lan.run_for(1)
    assert [sensor.shout(group, "x") for group in ("日", "β", "b", "a/1")] == [1, 1, 0, 1]
