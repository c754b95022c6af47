"""How a host serves wildcard subscriptions, and calls that name no peer."""

import pytest

from tests.devices.raw import RawDevice
from tests.objects.supplies import Supply
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.services.interests import patterns_of

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def without_the_wait_for_peers(monkeypatch):
    monkeypatch.setattr("zyre.devices.host._DISCOVERY_DELAY", 0)


@pytest.fixture
def connect(running, laptop, port):
    def connect(host, **fields):
        device = running(RawDevice(host))
        device.send("hello", name="bulb", life="1", groups=["HOME"], port=port, **fields)
        assert device.read()["type"] == "welcome"
        laptop.wait_for("bulb", timeout=PATIENCE)
        return device

    return connect


def bulb_in(laptop):
    return laptop.peers.named("bulb")[0]


def test_patterns_are_announced_and_replaced(host, laptop, connect):
    device = connect(host, patterns=["a/*", "*/1"])
    until(lambda: laptop.publish("a/1", 7))
    shout = device.next()
    assert (shout["group"], shout["patterns"], shout["content"]) == ("a/1", ["a/*", "*/1"], [b"7"])
    device.send("subscribe", n=1, patterns=["*" * 17, "b/*"])
    assert "too complex" in device.next()["why"]
    until(lambda: patterns_of(bulb_in(laptop)) == ("b/*",))
    device.send("subscribe", n=2, patterns=[f"{number}*" for number in range(17)])
    assert "at most 16" in device.next()["why"]
    connect(host)
    until(lambda: patterns_of(bulb_in(laptop)) == ())


def test_a_pattern_gets_no_requests_to_a_group(host, laptop, connect):
    device = connect(host, patterns=["*"])
    host._node.join("WORK")
    host._node.service("hour")(lambda request: "23")
    until(lambda: laptop.peers_in("WORK") and patterns_of(bulb_in(laptop)))
    assert [reply.text for reply in laptop.ask("WORK", "hour", timeout=PATIENCE)] == ["23"]
    laptop.publish("WORK", 1)
    assert device.next()["type"] == "shout"


def test_patterns_reach_only_the_permitted_groups(new_host, laptop, connect):
    host = new_host(groups=["HOME", "a/1", "a/2"])
    device = connect(host, patterns=["a/*", "b/*"], headers={"X-PATTERNS": "*"})
    assert "no group that matches 'b/*'" in device.next()["why"]
    until(lambda: bulb_in(laptop).groups == {"HOME", "a/1", "a/2"})
    assert patterns_of(bulb_in(laptop)) == ()
    device.confirmed("leave", n=1, group="a/1")
    device.confirmed("join", n=2, group="a/2")
    assert laptop.publish("a/3", 0) == 0
    laptop.publish("a/1", 1)
    assert device.next()["patterns"] == ["a/*"]
    device.confirmed("subscribe", n=3, patterns=[])
    until(lambda: bulb_in(laptop).groups == {"HOME", "a/2"})


def test_calls_take_turns_among_the_providers_in_the_permitted_groups(node, new_host, laptop, connect):
    for provider in laptop, node("desk", groups=["HOME"]), node("office"):
        provider.function(name="who")(lambda name=provider.name: name)
    host = new_host(groups=["HOME"])
    until(lambda: sum("X-FUNCTIONS" in peer.headers for peer in host._node.peers) == 3)
    device, names = connect(host), []
    for number in range(1, 5):
        device.send("request", n=number, id=number, service="who")
        names += device.next()["content"]
    assert sorted(names) == [b'"desk"', b'"desk"', b'"laptop"', b'"laptop"']
    device.send("request", n=5, id=5, service="what")
    assert device.next()["error"] == "no node in the permitted groups offers the function 'what'"


def test_a_call_never_chooses_among_the_providers_of_an_object(node, new_host, laptop, connect):
    for provider in laptop, node("desk", groups=["HOME"]):
        provider.object(Supply(), name="psu")
    host = new_host(groups=["HOME"])
    until(lambda: sum("X-FUNCTIONS" in peer.headers for peer in host._node.peers) == 2)
    device = connect(host)
    device.send("request", n=1, id=1, service="psu")
    assert "2 nodes offer the object 'psu'" in device.next()["error"]


def test_a_value_that_is_too_long_leaves_a_gap_at_its_place(host, laptop, connect):
    device = connect(host)
    until(lambda: laptop.peers_in("HOME"))
    for value in (0, 1, 2, "x" * 2000, 4):
        laptop.publish("HOME", value)
    got = [device.next() for _ in range(5)]
    assert [head["content"] for head in got] == [[b"0"], [b"1"], [b"2"], [], [b"4"]]
    assert (got[3]["type"], got[3]["missed"], got[3]["name"]) == ("gap", 1, "laptop")
