"""Retained values for devices, with a real host."""

import pytest

import zyre.devices
from tests.devices.raw import RawDevice
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.guests.retained import RetainedValues

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def without_the_wait_for_peers(monkeypatch):
    monkeypatch.setattr("zyre.devices.host._DISCOVERY_DELAY", 0)


@pytest.fixture
def connect(running, port):
    def connect(host, life="1", groups=("HOME",), **fields):
        device = running(RawDevice(host))
        device.send("hello", name="bulb", life=life, groups=groups, port=port, **fields)
        device.welcome = device.read()
        return device

    return connect


def values(device, count):
    """Read so many shouts, and ignore reports of losses."""
    found = []
    while len(found) < count:
        if (head := device.next())["type"] != "gap":
            found.append((head["group"], head["content"][0].decode()))
    return found


def has_nothing_else(device, publisher):
    """Whether a further retained value comes next. It is judged after all earlier replies of its publisher."""
    publisher.publish("end", 0, retain=True)
    device.send("join", n=1000, group="end")
    return values(device, 1) == [("end", "0")]


@pytest.mark.parametrize("by", ["the host", "another node"])
def test_groups_and_patterns_get_their_values_once(host, laptop, connect, by):
    publisher = laptop if by == "another node" else host._node
    for topic in ("HOME", "a/1", "b/1"):
        publisher.publish(topic, 1, retain=True)
    device = connect(host, patterns=["a/*", "*/1x"])
    assert sorted(values(device, 2)) == [("HOME", "1"), ("a/1", "1")]
    device.send("subscribe", n=1, patterns=["a/*", "a/?"])
    shout = device.next()
    assert (shout["group"], shout["name"], shout["patterns"]) == ("a/1", publisher.name, ["a/?"])
    assert has_nothing_else(device, publisher)


def test_2000_values_do_not_overflow_the_mailbox(host, laptop, connect, monkeypatch):
    monkeypatch.setattr("zyre.devices.connection._ACK_COST", 0)
    for number in range(2000):
        laptop.publish(f"a/{number}", number, retain=True)
    device = connect(host, patterns=["a/*"])
    assert sorted(int(device.next()["content"][0]) for _ in range(2000)) == list(range(2000))
    assert has_nothing_else(device, laptop)


def test_a_restarted_device_gets_the_values_again(host, laptop, connect):
    laptop.publish("HOME", 1, retain=True)
    for life in "12":
        assert values(connect(host, life), 1) == [("HOME", "1")]


def test_a_device_that_was_given_up_gets_only_what_has_changed(host, laptop, connect, monkeypatch):
    for topic in ("a/same", "a/changed", "a/unconfirmed"):
        laptop.publish(topic, 1, retain=True)
    device = connect(host, patterns=["a/*"])
    assert len(values(device, 3)) == 3
    laptop.publish("a/unconfirmed", 2, retain=True)
    device.next(confirm=False)
    with monkeypatch.context() as patch:
        patch.setattr("zyre.devices.session._SESSION_TIMEOUT", 0.1)
        device.send("ack")
        until(lambda: "bulb" not in laptop.peers)
    laptop.publish("a/changed", 2, retain=True)
    device = connect(host, patterns=["a/*"], again=True)
    assert sorted(values(device, 2)) == [("a/changed", "2"), ("a/unconfirmed", "2")]
    assert has_nothing_else(device, laptop)


def test_a_device_from_another_host_gets_no_value_that_a_newer_one_has_replaced(host, laptop, connect):
    laptop.publish("a/replaced", 1, retain=True)
    laptop.publish("a/replaced", 2)
    laptop.publish("a/latest", 1, retain=True)
    device = connect(host, patterns=["a/*"], again=True)
    assert values(device, 1) == [("a/latest", "1")]
    assert has_nothing_else(device, laptop)


def test_a_value_that_the_mailbox_has_dropped_is_replaced(host, laptop, connect, monkeypatch, caplog):
    monkeypatch.setattr("zyre.devices.mailbox._MAX_DELIVERIES_PER_KIND", 3)
    laptop.publish("a/1", 1, retain=True)
    device = connect(host, patterns=["a/*"])
    first = device.next(confirm=False)
    laptop.publish("a/1", 2, retain=True)
    for _ in range(3):
        laptop.publish("HOME", 0)
    until(lambda: "a message is lost" in caplog.text)
    device.send("ack", seen=first["n"])
    assert values(device, 4)[-1] == ("a/1", "2")


def test_a_value_that_is_too_long_is_reported_once(host, laptop, connect):
    laptop.publish("HOME", "x" * 2000, retain=True)
    device = connect(host)
    assert device.next()["type"] == "gap"
    laptop.publish("end", 0, retain=True)
    device.send("join", n=1, group="end")
    assert device.next()["group"] == "end"


def test_the_value_waits_for_a_device_that_wakes(host, laptop, connect, monkeypatch):
    laptop.publish("HOME", 1, retain=True)
    device = connect(host)
    assert values(device, 1) == [("HOME", "1")]
    asked, prefetch = [], RetainedValues.prefetch
    monkeypatch.setattr(RetainedValues, "prefetch", lambda self: (prefetch(self), asked.append(self)))
    device.confirmed("sleep", n=1, seconds=60)
    until(lambda: asked[0]._replies, "the reply waits at the host")
    device = connect(host, life="2")
    assert device.welcome["waiting"] == 1, "so sync() waits for it"
    assert values(device, 1) == [("HOME", "1")]
    assert has_nothing_else(device, laptop)


def test_a_device_gets_only_its_permitted_and_public_groups(running, node, laptop, connect):
    hall = node("hall")
    hall.wait_for("laptop", timeout=PATIENCE)
    hall._host.make_private("a/private")
    for topic in ("a/private", "a/forbidden", "a/public"):
        laptop.publish(topic, 1, retain=True)
    device = connect(running(zyre.devices.serve(hall, ["a/private", "a/public", "end"])), groups=(), patterns=["a/*"])
    assert values(device, 1) == [("a/public", "1")]
    assert has_nothing_else(device, laptop)
