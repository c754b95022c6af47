"""Publishing and subscribing, in the simulator."""

from dataclasses import dataclass

import pytest

import zyre
from tests.support.nodes import drain

SMALL = zyre.NodeConfig(limits=zyre.Limits(mailbox_messages=400))


@dataclass
class Reading:
    celsius: float


def messages(subscription):
    found = []
    while True:
        try:
            found.append(subscription.get_nowait())
        except zyre.WouldBlock:
            return found


def values(subscription):
    return [message.value for message in messages(subscription)]


def shouts(node):
    return [event for event in drain(node) if isinstance(event, zyre.Shout)]


@pytest.fixture
def pair(lan):
    nodes = lan.node("sensor"), lan.node("display", config=SMALL)
    lan.run_for(2)
    return nodes


def subscribed(lan, node, *arguments):
    subscription = node.subscribe(*arguments)
    lan.run_for(0.1)
    return subscription


def test_a_value_arrives_with_its_type_topic_and_sender(lan):
    readings = lan.node("display").subscribe("climate/kitchen", Reading)
    sensor = lan.node("sensor")
    assert sensor.publish("climate/kitchen", Reading(21.5)) == 1
    assert readings.get(1) == zyre.Message("climate/kitchen", Reading(21.5), "sensor", sensor.uuid)


def test_a_pattern_gets_the_first_value_of_each_new_sender(lan):
    display = lan.node("display")
    readings = display.subscribe("climate/*")
    for name in "abc":
        sensor = lan.node(name)
        sensor.publish(f"climate/{name}", name)
        sensor.publish("other", name)
        sensor.stop()
    lan.run_for(1)
    assert (values(readings), shouts(display)) == (["a", "b", "c"], [])


def test_a_live_group_reaches_a_subscription(lan, pair):
    sensor, display = pair
    sensor.group("t", live=True)
    subscription = subscribed(lan, display, "t")
    for number in range(5):
        sensor.publish("t", number)
        assert subscription.get(1).value == number


def test_each_matching_subscription_of_the_own_node_gets_a_value_once(lan, caplog):
    node = lan.node("alone")
    exact, wide, other = node.subscribe("a/1"), node.subscribe("a/*"), node.subscribe("b/*")
    node.publish("a/1", [1])
    assert (values(exact), values(wide), values(other)) == ([[1]], [[1]], [])
    node.stop()
    assert not caplog.messages


def test_plain_nodes_exchange_values_as_json_shouts(lan):
    new, plain = lan.node("new"), lan.node("plain", groups=["out"], extensions=())
    readings = new.subscribe("in", Reading)
    lan.run_for(2)
    new.publish("out", Reading(1.5), retain=True)
    plain.shout("in", '{"celsius": 2}')
    assert readings.get(1).value == Reading(2.0)
    lan.run_for(1)
    events = [event for event in drain(plain) if isinstance(event, zyre.Shout | zyre.Whisper)]
    assert [event.content for event in events] == [(b'{"celsius":1.5}',)]


def test_bad_values_are_skipped_with_few_warnings(lan, pair, caplog):
    sensor, display = pair
    readings = subscribed(lan, display, "t", Reading)
    for number in range(50):
        sensor.publish("t", {"celsius": f"warm {number}"})
    sensor.shout("t", b"\xff")
    sensor.shout("t")
    sensor.publish("t", Reading(3))
    assert (readings.get(1).value, readings.rejected) == (Reading(3), 52)
    assert len(caplog.messages) == 10
    assert all(word in caplog.messages[0] for word in ("'sensor'", "'t'", "value.celsius"))


def test_only_groups_that_the_program_has_joined_give_events(lan, pair):
    sensor, display = pair
    display.join("both")
    both, only = display.subscribe("both"), subscribed(lan, display, "only")
    sensor.publish("both", 1)
    sensor.publish("only", 2)
    lan.run_for(1)
    assert (values(both), values(only), [event.group for event in shouts(display)]) == ([1], [2], ["both"])


@pytest.mark.parametrize("joins", [False, True])
def test_unread_events_never_fill_their_queue(lan, pair, joins, caplog):
    sensor, display = pair
    if joins:
        display.join("t")
    got = []
    subscribed(lan, display, "t", got.append)
    for number in range(1000):
        sensor.publish("t", number)
        lan.run_for(0.001)
    lan.run_for(1)
    assert (got, display.statistics().unread <= 100, caplog.messages) == (list(range(1000)), True, [])


def test_a_request_to_a_subscribed_group_is_answered(lan, pair):
    sensor, display = pair
    subscription = subscribed(lan, display, "t")
    display.service("echo")(lambda request: "here")
    assert [reply.content for reply in sensor.ask("t", "echo")] == [(b"here",)]
    assert (values(subscription), subscription.rejected) == ([], 0)


def test_the_end_of_a_subscription_leaves_its_group(lan, pair, caplog):
    sensor, display = pair
    with subscribed(lan, display, "t") as subscription:
        sensor.publish("t", 1)
    display.subscribe("ignored")
    lan.run_for(1)
    assert (list(subscription), display.groups, shouts(display)) == ([], frozenset(), [])
    assert ["was not used" in message for message in caplog.messages] == [True]


def test_a_loop_ends_after_the_last_message_of_a_stopped_node(lan):
    node = lan.node("alone")
    subscription = node.subscribe("t")
    node.publish("t", 1)
    node.stop()
    assert [message.value for message in subscription] == [1]


@pytest.mark.parametrize(("pattern", "ours"), [("a/+/b", "a/*/b"), ("a/#", "a/*"), ("a.>", "a.*"), ("C++", "")])
def test_foreign_wildcards_get_a_warning(lan, pattern, ours, caplog):
    lan.node("display").subscribe(pattern).close()
    assert [repr(ours) in message for message in caplog.messages] == [True] * bool(ours)


# -- callbacks -------------------------------------------------------------------------------------------------------


def test_a_callback_gets_what_its_annotation_names(lan):
    node, got = lan.node("alone"), {}

    @node.subscribe("t")
    def value(reading: Reading):
        got["value"] = reading

    @node.subscribe("t")
    def message(message: zyre.Message[Reading]):
        got["message"] = message.topic, message.value

    node.subscribe("t", lambda plain: got.update(plain=plain))
    node.subscribe("t", Reading, lambda typed: got.update(typed=typed))
    node.publish("t", Reading(1))
    lan.run_for(1)
    assert got == {"value": Reading(1), "message": ("t", Reading(1)), "plain": {"celsius": 1}, "typed": Reading(1)}


def test_a_callback_that_raises_gets_the_next_message(lan, caplog):
    lan.allow(ZeroDivisionError)
    node, got = lan.node("alone"), []
    node.subscribe("t", lambda number: got.append(1 / number))
    node.publish("t", 0)
    node.publish("t", 2)
    node.stop()
    assert (got, [record.exc_info[0] for record in caplog.records]) == ([0.5], [ZeroDivisionError])


def test_wrong_callbacks_are_refused_and_leave_no_subscription(lan):
    node = lan.node("alone")

    async def coroutine(value): ...

    for function, text in [(lambda topic, value: None, "one argument"), (coroutine, "AsyncNode")]:
        with pytest.raises(zyre.UsageError, match=text):
            node.subscribe("t", function)
    with pytest.raises(TypeError, match="needs a topic"):
        node.subscribe(coroutine)
    assert not node.groups


@pytest.mark.parametrize(
    "cell",
    [
        "@node.subscribe('t')\ndef show(value): got.append(value)",
        "node.subscribe('t', lambda value: got.append(value))",
    ],
)
def test_a_cell_that_runs_again_replaces_its_callback(lan, cell):
    names = {"__name__": "__main__", "node": lan.node("alone"), "got": []}
    for _ in range(3):
        exec(compile(cell, "<cell>", "exec"), names)
    names["node"].publish("t", 1)
    lan.run_for(1)
    assert names["got"] == [1]


# -- retained values -------------------------------------------------------------------------------------------------


def test_each_late_subscription_gets_the_last_value_of_each_topic_once(lan):
    sensor = lan.node("sensor")
    for topic, value in [("a/1", "old"), ("a/1", 1), ("a/2", 2), ("b", 3)]:
        sensor.publish(topic, value, retain=True)
    sensor.publish("a/3", "not retained")
    display = lan.node("display")
    first = display.subscribe("a/*")
    lan.run_for(2)
    second, own = display.subscribe("a/*"), sensor.subscribe("a/*")
    lan.run_for(2)
    for subscription in (first, second, own):
        assert [(one.value, one.retained) for one in messages(subscription)] == [(1, True), (2, True)]


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
@pytest.mark.parametrize("delay", [0, 0.001, 0.3])
@pytest.mark.parametrize("pattern", ["t", "t*"])
def test_a_retained_value_never_comes_twice_or_after_a_newer_one(lan, mode, delay, pattern):
    display, sensor = lan.node("display"), lan.node("sensor")
    first = display.subscribe(pattern)

    lan.run_for(delay)
    sensor.publish("t", -1, retain=True, mode=mode)
    later = []
    for number in range(100):
        sensor.publish("t", number, retain=True, mode=mode)
        if number % 5 == 0:
            later.append(display.subscribe(pattern))
        lan.run_for(0.0003)
    lan.run_for(2)
    assert values(first) == list(range(-1, 100))
    for got in map(values, later):
        assert got == list(range(got[0], 100))


def test_a_large_cluster_gives_retained_values(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=8))
    nodes = [lan.node(f"n{number}", config=config) for number in range(24)]
    lan.run_for(20)
    nodes[0].publish("a/1", "kept", retain=True)
    lan.run_for(5)
    subscriptions = [node.subscribe("a/*") for node in nodes]
    lan.run_for(5)
    nodes[0].publish("a/1", "live", retain=True)
    lan.run_for(5)
    assert [values(one) for one in subscriptions] == [["kept", "live"]] * len(nodes)


def test_an_older_value_of_another_sender_does_not_follow(lan):
    old, new = lan.node("old"), lan.node("new")
    old.publish("t", "old", retain=True)
    lan.run_for(1)
    new.publish("t", "new", retain=True)
    subscription = new.subscribe("t")
    lan.run_for(2)
    assert values(subscription) == ["new"]


def test_a_healed_partition_brings_only_values_that_were_missed(lan, pair):
    sensor, display = pair
    same, changed = display.subscribe("same"), subscribed(lan, display, "changed")
    sensor.publish("same", 1, retain=True)
    sensor.publish("changed", 1, retain=True)
    lan.run_for(1)
    lan.partition([sensor], [display])
    lan.run_for(30)
    sensor.publish("changed", 2, retain=True)
    lan.heal()
    lan.run_for(30)
    assert (values(same), values(changed)) == ([1], [1, 2])


def test_a_new_callback_is_not_compared_with_those_of_its_own_script(lan, monkeypatch):
    """Ten thousand subscriptions with one function took 40 seconds."""
    compared = []
    monkeypatch.setattr("zyre.topics.callback._replaces", lambda *readers: compared.append(readers))
    node = lan.node("display")
    for number in range(50):
        node.subscribe(f"rooms/{number}", print)
    assert compared == []
