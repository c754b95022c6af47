"""A subscriber that is paused while its publisher ends learns whether it has missed the last values."""

import pytest

import zyre
from tests.guests.support import events_of
from tests.guests.test_losses import Listener
from tests.topics.test_lossless import Subscriber, value

PAUSE = 90


@pytest.fixture
def sensor(lan):
    return lan.node("sensor")


def end_during_pause(lan, sensor, paused, topics, seconds_before=15):
    """Pause a node, publish one value to each of the topics after some seconds, and end the publisher."""
    lan.run_for(3)
    lan.stall(paused, PAUSE)
    lan.run_for(seconds_before)
    with sensor:
        for number, topic in enumerate(topics):
            sensor.publish(topic, value(number))
    lan.run_for(PAUSE + 20)


def losses_of(subscriber):
    return [(loss.sender, loss.count) for loss in subscriber.losses]


@pytest.mark.parametrize("pattern", ["t", "t*", "[st]", "*"])
@pytest.mark.parametrize("seconds_before", [15, 40])
def test_a_missing_tail_raises(lan, sensor, pattern, seconds_before):
    display = Subscriber(lan, "display", pattern)
    end_during_pause(lan, sensor, display.node, "ttt", seconds_before)
    assert losses_of(display) == [("sensor", None)]


def test_the_exception_follows_the_values_that_have_arrived(lan, sensor):
    display = Subscriber(lan, "display", config=zyre.NodeConfig())
    lan.run_for(3)
    lan.stall(display.node, PAUSE)
    with sensor:
        for number in range(30):
            sensor.publish("t", value(number))
            lan.sleep(1)
    lan.run_for(PAUSE)
    *values, loss = display.got
    assert (values, type(loss)) == (list(range(len(values))), zyre.MessagesLost)
    assert 0 < len(values) < 30


def test_only_the_subscriptions_concerned_raise(lan, sensor):
    exact = Subscriber(lan, "display", "a")
    others = [Subscriber(lan, "", pattern, node=exact.node) for pattern in ("b*", "c", "d*")]
    awake = Subscriber(lan, "awake", "a")
    end_during_pause(lan, sensor, exact.node, ["a", "b1", "b2"])
    assert [len(one.losses) for one in (exact, *others)] == [1, 1, 0, 0]
    assert awake.got == [0]


def test_losses_in_more_topics_than_the_notices_can_name(lan, sensor):
    node, topics = lan.node("display"), [f"t{number}" for number in range(40)]
    subscribers = [Subscriber(lan, "", topic, node=node) for topic in topics]
    end_during_pause(lan, sensor, node, topics)
    assert [losses_of(one) for one in subscribers] == [[("sensor", None)]] * 40


def test_each_of_many_paused_subscribers_is_told(lan, sensor):
    displays = [Subscriber(lan, f"display {number}") for number in range(20)]
    lan.run_for(3)
    for display in displays[1:]:
        lan.stall(display.node, PAUSE + 3)
    end_during_pause(lan, sensor, displays[0].node, "t")
    assert [losses_of(one) for one in displays] == [[("sensor", None)]] * 20


def test_a_publisher_that_has_retained_its_value_is_not_told_to_retain_it(lan, sensor, caplog):
    sensor.publish("level", 1, retain=True)
    lan.run_for(10)
    sensor.stop()
    assert "no other node had subscribed" not in caplog.text


def test_a_publisher_is_not_told_that_its_absent_subscriber_never_subscribed(lan, sensor, caplog):
    end_during_pause(lan, sensor, Subscriber(lan, "display").node, "t")
    assert "no other node had subscribed" not in caplog.text


def test_values_that_have_waited_in_the_socket_raise_nothing(lan, sensor):
    display = Subscriber(lan, "display")
    end_during_pause(lan, sensor, display.node, "ttt", seconds_before=0)
    assert display.got == [0, 1, 2]


@pytest.mark.parametrize("end", ["stop", "crash"])
def test_a_subscriber_that_has_missed_nothing_gets_no_exception(lan, sensor, end):
    display = Subscriber(lan, "display")
    lan.run_for(3)
    sensor.publish("t", value(0))
    lan.run_for(0.01)
    lan.stall(display.node, PAUSE)
    lan.run_for(15)
    sensor.publish("other", value(1))
    sensor.stop() if end == "stop" else lan.kill(sensor)
    lan.run_for(PAUSE + 20)
    assert display.got == [0]


def test_a_subscriber_that_has_seen_the_publisher_exit_still_learns_of_its_loss(lan, sensor):
    display = Subscriber(lan, "display")
    lan.run_for(3)
    lan.unplug(display.node, 30)
    lan.run_for(20)
    sensor.publish("t", value(0))
    lan.stall(sensor, 10)
    lan.run_for(10)
    sensor.stop(0)
    lan.run_for(20)
    assert losses_of(display) == [("sensor", None)]


def test_events_and_guests_get_a_gap(lan, sensor):
    gateway = lan.node("gateway")
    gateway.join("t")
    mia, tom, ada = Listener(gateway, "u"), Listener(gateway, "v*", "Tom"), Listener(gateway, "w", "Ada")
    end_during_pause(lan, sensor, gateway, ["t", "u", "v1"])
    gaps = [event for event in events_of(gateway) if isinstance(event, zyre.Gap)]
    assert [(gap.name, ("t", 0) in gap.groups) for gap in gaps] == [("sensor", True)]
    assert [len(one.gaps) for one in (mia, tom, ada)] == [1, 1, 0]


def test_values_that_are_not_acknowledged_at_a_quick_end_raise_nothing(lan, sensor):
    display = Subscriber(lan, "display")
    lan.run_for(3)
    sensor.publish("t", value(0))
    sensor.stop(0)
    lan.run_for(20)
    assert display.got == [0]


def test_a_restarted_subscriber_is_not_told_of_the_losses_of_its_former_process(lan, sensor):
    former = Subscriber(lan, "display")
    lan.run_for(3)
    lan.kill(former.node)
    lan.run_for(3)
    sensor.publish("t", value(0))
    lan.partition(sensor, node := lan.restart(former.node, same_identity=True))
    display = Subscriber(lan, "", node=node)
    lan.heal()
    sensor.stop(0)
    lan.run_for(20)
    assert display.got == []
