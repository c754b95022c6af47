"""The retained messages of a real broker reach peers that come after the bridge."""

import pytest

import zyre
from tests.bridge.mqtt.broker import Broker
from tests.bridge.mqtt.test_bridge import new_bridge, new_device
from tests.devices.raw import RawDevice
from tests.support.nodes import expect, maker, until
from tests.support.patience import PATIENCE
from zyre.bridge.mqtt import retained_messages
from zyre.bridge.wire import Whisper
from zyre.identity import PeerId
from zyre.wire.retained import Ask, decode, encode


@pytest.fixture
def broker(tmp_path):
    broker = Broker(tmp_path)
    yield broker
    broker.stop()


@pytest.fixture
def node(stack, port):
    return stack.enter_context(maker(port=port, interface="lo"))


@pytest.mark.slow
@pytest.mark.lan
def test_later_subscribers_get_the_last_retained_message(broker, stack, node, port):
    sensor = new_device(stack, broker, "unused")
    sensor.publish("zyre/group/SENSORS", "20", retain=True)
    bridge = new_bridge(stack, hall := node("hall"), broker)
    until(lambda: bridge.statistics().received == 1)
    first = node("first").subscribe("SENSORS")
    message = first.get(PATIENCE)
    assert (message.value, message.retained) == (20, True)

    sensor.publish("zyre/group/SENSORS", "21", retain=True)
    sensor.publish("zyre/group/SENSORS", "22")
    assert [first.get(PATIENCE).value for _ in range(2)] == [21, 22]
    assert node("second").subscribe("SENS*").get(PATIENCE).value == 21
    assert hall.subscribe("SENSORS").get(PATIENCE).value == 21
    with zyre.devices.serve(node("host")) as host, RawDevice(host) as bulb:
        bulb.send("hello", name="bulb", life="1", groups=["SENSORS"], port=port)
        assert [bulb.next()["content"] for _ in range(2)] == [[], [b"21"]]


@pytest.mark.slow
def test_later_members_get_those_of_mapped_topics(broker, stack, node):
    sensor = new_device(stack, broker, "unused")
    for room in ("attic", "cellar"):
        sensor.publish(f"home/{room}", "20", retain=True)
    bridge = new_bridge(stack, node("hall"), broker, subscribe={"home/+": "HOME"})
    sensor.publish("home/attic", "", retain=True)
    sensor.publish("home/cellar", "21", retain=True)
    until(lambda: bridge.statistics().received >= 4)
    assert expect(node("late", groups=["HOME"]), zyre.Whisper).content == (b"home/cellar", b"21")


def test_the_oldest_messages_are_forgotten(monkeypatch):
    monkeypatch.setattr(retained_messages, "_MAX_BYTES", 2)
    kept = retained_messages.RetainedMessages()
    for group in "abac":
        kept.note(group, "", (b"1",), 0.0, is_retained=True)
    query = Whisper(PeerId("A" * 32), PeerId("B" * 32), encode(Ask("*")))
    assert [decode(answer.content[1:]).topic for answer in kept.answers(query, 1.0)] == ["a", "c"]
