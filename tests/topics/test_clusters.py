"""Published values and streams in other kinds of clusters, and with other implementations."""

import random
from collections.abc import Iterator

import pytest

import zyre
from tests.interop.kinds import LIBZYRE
from tests.interop.scenarios import meeting
from tests.support.nodes import maker, until
from tests.support.patience import PATIENCE
from tests.topics.test_subscriptions import values
from zyre.sim import Conditions, Uniform

LARGE = zyre.NodeConfig(limits=zyre.Limits(mesh=4))
MODES = ["best_effort", "reliable"]


def count(end: int) -> Iterator[int]:
    yield from range(end)


def exchange(sensor, display, mode):
    """Send a retained value, live values and a stream."""
    sensor.function(count)
    sensor.publish("a/kept", -1, retain=True, mode=mode)
    numbers = display.subscribe("a/*", int)
    assert numbers.get(PATIENCE).value == -1
    for number in range(50):
        sensor.publish(f"a/{number % 3}", number, mode=mode)
    assert [numbers.get(PATIENCE).value for _ in range(50)] == list(range(50))
    assert list(display.call("count", 1500)) == list(range(1500))
    assert values(numbers) == []


def large_cluster(lan):
    """Return a sensor, its neighbours, and the nodes that have no connection to it."""
    sensor, *others = (lan.node(f"n{number}", config=LARGE) for number in range(20))
    lan.run_for(40)
    far = [node for node in others if sensor.peers[node.uuid].link == "on demand"]
    return sensor, [node for node in others if node not in far], far


@pytest.mark.parametrize("mode", MODES)
def test_in_a_secured_cluster(mode):
    with maker(interface="lo", access="*") as start:
        exchange(*(start(name, certificate=zyre.new_certificate()) for name in ("sensor", "display")), mode)


@pytest.mark.slow
@pytest.mark.parametrize("mode", MODES)
def test_in_a_large_cluster(lan, mode):
    sensor, _, far = large_cluster(lan)
    exchange(sensor, far[0], mode)


@pytest.mark.parametrize("mode", MODES)
def test_through_a_relay(lan, mode):
    sensor, display = (lan.node(name, start=False) for name in ("sensor", "display"))
    lan.out_of_range(sensor, display)
    relay = lan.node("relay")
    sensor.start()
    display.start()
    lan.run_until(lambda: len(sensor.peers) == len(display.peers) == 2)
    exchange(sensor, display, mode)
    assert sensor.peers["display"].relay == relay.uuid


@pytest.mark.slow
@pytest.mark.parametrize(("pattern", "seed"), [("a/1", 0), ("a/*", 2)])
def test_a_retained_value_does_not_overtake_relayed_shouts(lan, pattern, seed):
    sensor, neighbours, far = large_cluster(lan)
    subscriptions = [node.subscribe(pattern) for node in far[:6]]
    lan.run_for(3)
    lan.weather(Conditions(Uniform(0.005, 0.05)))
    chance = random.Random(seed)
    for number in range(30):
        sensor.publish("a/1", number, retain=True)
        if number % 5 == 4:
            for node in neighbours:  # this delays the copies, but not a new connection
                lan.stall(node, chance.uniform(0.1, 1))
        if number % 3 == 2:
            subscriptions.append(chance.choice(far).subscribe(pattern))
        lan.run_for(chance.choice([0.001, 0.03, 0.3]))
    lan.run_for(15)
    assert sensor._host.machine.counters.ledger.relayed
    assert [values(subscription) for subscription in subscriptions[:6]] == [list(range(30))] * 6
    for got in map(values, subscriptions[6:]):  # these may lack values from before the sensor has learnt of them
        assert (got, got[-1]) == (sorted(set(got)), 29)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pattern", "retains", "expected"), [("a/1", True, [1, 2]), ("a/*", True, [1, 2]), ("a/*", False, [1])]
)
def test_a_late_copy_does_not_hide_the_retained_value(lan, pattern, retains, expected):
    sensor, neighbours, far = large_cluster(lan)
    for node in far[:6]:
        node.join("a/1")
    lan.run_for(3)
    sensor.publish("a/1", 0, retain=True)
    lan.run_for(40)
    late = next(node for node in far[6:] if sensor.peers[node.uuid].link == "on demand")
    for node in (*neighbours, *far):
        if node is not late:
            lan.stall(node, 1)
    sensor.publish("a/1", 1, retain=retains)
    sensor.whisper(late.uuid, "from now on, copies are not for you")
    sensor.publish("a/1", 2, retain=retains)
    subscription = late.subscribe(pattern)
    lan.run_for(10)
    assert values(subscription) == expected


@pytest.mark.interop
@pytest.mark.slow
def test_values_go_to_libzyre_and_back():
    with meeting(LIBZYRE, theirs={"groups": ["a/down", "a/up"]}) as (ours, peer):
        readings = ours.node.subscribe("a/u*")
        peer.wait_for("JOIN", peer=ours.uuid, group="a/up")
        until(lambda: ours.node.peers_in("a/down"))
        ours.node.publish("a/down", [1], retain=True)
        peer.wait_for("SHOUT", group="a/down", content=[b"[1]"])
        peer.shout("a/up", b'{"celsius": 21.5}')
        assert readings.get(PATIENCE).value == {"celsius": 21.5}
        peer.never("WHISPER", within=0.2)
        peer.never("EXIT", within=0)
        assert ours.node.statistics().violations == {}
