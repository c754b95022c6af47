"""Publishing and subscribing with real sockets, threads, event loops and processes."""

import asyncio
import subprocess
import sys
import threading

import numpy as np
import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import expect, in_threads, maker, meeting, until
from tests.support.patience import PATIENCE


def subscribed(sender, node, topic, *arguments):
    subscription = node.subscribe(topic, *arguments)
    until(lambda: sender.peers_in(topic), "the subscription")
    return subscription


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_a_flood_arrives_in_order(mode, caplog):
    count = 20_000
    with meeting("sensor", "display") as (sensor, display):
        numbers = subscribed(sensor, display, "t", int)
        got, _ = in_threads(
            lambda: [numbers.get(PATIENCE).value for _ in range(count)],
            lambda: [sensor.publish("t", number, mode=mode) for number in range(count)],
        )
        assert (got, display.statistics().unread, caplog.messages) == (list(range(count)), 0, [])


def test_a_large_array_arrives_live_and_retained():
    image = np.arange(3_000_000, dtype=np.uint32)
    with meeting("camera", "display") as (camera, display):
        live = subscribed(camera, display, "t", np.ndarray)
        camera.publish("t", image, retain=True)
        assert np.array_equal(live.get(PATIENCE).value, image)
        assert np.array_equal(display.subscribe("t").get(PATIENCE).value, image)


def test_subscriptions_during_a_flood_of_retained_values_get_each_once():
    with meeting("sensor", "display") as (sensor, display):
        first = subscribed(sensor, display, "t")
        later, _ = in_threads(
            lambda: [display.subscribe("t") for _ in range(10) if first.get(PATIENCE)],
            lambda: [sensor.publish("t", number, retain=True) for number in range(2000)],
        )
        for subscription in later:
            got = [subscription.get(PATIENCE).value]
            while got[-1] < 1999:
                got.append(subscription.get(PATIENCE).value)
            assert got == list(range(got[0], 2000))


def test_a_stuck_callback_holds_up_only_itself(caplog, monkeypatch):
    monkeypatch.setattr("zyre.services.callbacks.STUCK_AFTER", 0.0)
    entered, released, slow, quick = threading.Event(), threading.Event(), [], []
    with meeting("alone") as node:

        @node.subscribe("t")
        def stuck(value):
            entered.set()
            released.wait(PATIENCE)
            slow.append(value)

        node.subscribe("t", quick.append)
        node.publish("t", 1)
        assert entered.wait(PATIENCE)
        node.publish("t", 2)
        until(lambda: quick == [1, 2] and any("stands in stuck (" in message for message in caplog.messages))
        released.set()
        until(lambda: slow == [1, 2])


def test_close_ends_the_loop_of_another_thread():
    with meeting("alone") as node:
        subscription = node.subscribe("t")
        assert in_threads(lambda: list(subscription), subscription.close) == [[], None]


def test_a_certificate_limits_retained_values(tmp_path):
    keys = zyre.new_certificate(), zyre.new_certificate(groups="open/*")
    zyre.save_certificate(keys[1], tmp_path / "display.cert")
    with maker(interface="lo") as start:
        sensor = start("sensor", certificate=keys[0], access=tmp_path)
        sensor.publish("secret", 1, retain=True)
        sensor.publish("open/door", 2, retain=True)
        assert start("display", certificate=keys[1], access="*").subscribe("*").get(PATIENCE).topic == "open/door"


@pytest.mark.parametrize("loop", LOOPS)
async def test_tasks_read_and_are_called(loop, caplog):
    async with loops.meeting() as (alice, bob):
        got = []

        @bob.subscribe("t")
        async def invert(number: int):
            await loop.pause()
            got.append(1 / number)

        async with await bob.subscribe("t", int) as numbers:
            await loop.cancelled_when(numbers.get, lambda: alice.peers_in("t"))
            alice.publish("t", 0)
            assert (await anext(numbers)).sender == "alice"
            await bob.publish("t", 2, retain=True)
            assert (await numbers.get()).value == 2
        assert [message async for message in numbers] == []
        assert alice.subscribe("t").get(PATIENCE).value == 2
    assert (got, [record.exc_info[0] for record in caplog.records]) == ([0.5], [ZeroDivisionError])


def test_a_callback_follows_its_node_to_the_next_event_loop(port):
    node, got = zyre.AsyncNode(port=port, interface="lo"), []
    node.subscribe("t", got.append)

    async def publish(value):
        await node.publish("t", value)
        while value not in got:
            await node.run(0.01)

    for step in (node.start(), publish(1), publish(2), node.stop()):
        asyncio.run(asyncio.wait_for(step, PATIENCE))
    assert got == [1, 2]


# -- the shortest programs -------------------------------------------------------------------------------------------


def program(port, text):
    code = f"import asyncio, zyre\nOPTIONS = dict(port={port}, interface='lo')\n{text}"
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=PATIENCE)


def test_a_sensor_may_end_at_once(port):
    display = zyre.Node("display", port=port, interface="lo")
    readings = display.subscribe("t")
    with pytest.raises(zyre.NodeNotStarted):
        readings.get()
    with display:
        assert program(port, "with zyre.Node(**OPTIONS) as node: node.publish('t', 21.5)").stderr == ""
        assert readings.get(PATIENCE).value == 21.5


MISTAKES = {
    "with zyre.Node(**OPTIONS) as node: node.subscribe('t', print)": "end it with node.run()",
    "node = zyre.Node(**OPTIONS); node.subscribe('t', print); node.start()": "end it with node.run()",
    "node = zyre.Node(**OPTIONS); node.subscribe('t', print)": "never started",
    "zyre.Node(**OPTIONS).publish('t', 1)": "node.publish() needs a running node",
    "zyre.AsyncNode(**OPTIONS).publish('t', 1)": "never awaited",
    "for _ in zyre.AsyncNode(**OPTIONS).subscribe('t'): pass": "needs 'async for'",
    "with zyre.Node(**OPTIONS) as node: node.publish('t', 1, mode='durable')": "no mode 'durable'",
}


@pytest.mark.parametrize("text", MISTAKES)
def test_a_short_mistake_is_loud(port, text):
    assert MISTAKES[text] in program(port, text).stderr


def test_a_generator_is_no_callback_and_run_needs_a_started_node():
    node = zyre.Node(interface="lo", port=0)
    with pytest.raises(zyre.UsageError, match="leave out 'yield'"):
        node.subscribe("doors", lambda value: (yield value))
    with pytest.raises(zyre.NodeNotStarted, match=r"node\.run\(\) needs a running node"):
        node.run()


@pytest.mark.slow
@pytest.mark.parametrize("form", ["room/{}", "room/{}/*"])
def test_each_of_ten_thousand_subscriptions_gets_its_value(form):
    with meeting("sensor", "display") as (sensor, display):
        subscriptions = [display.subscribe(form.format(number)) for number in range(10_000)]
        subscribed(sensor, display, "last")
        for number in range(10_000):
            sensor.publish(form.format(number).replace("*", "x"), number)
        assert [one.get(PATIENCE).value for one in subscriptions] == list(range(10_000))


def test_values_that_arrive_together_reach_a_subscription_and_a_member_past_an_unfit_one():
    frames = [b"1", b"22", b'"three"', b"4"]
    with meeting("sensor", "display", groups=["t"]) as (sensor, display):
        display.function(abs)
        numbers = display.subscribe("t", int)
        sensor.shout_many("t", frames)
        messages = [numbers.get(PATIENCE) for _ in range(3)]
        assert [(one.topic, one.value, one.sender) for one in messages] == [("t", n, "sensor") for n in (1, 22, 4)]
        assert numbers.rejected == 1
        assert [expect(display, zyre.Shout).content for _ in frames] == list(zip(frames))
