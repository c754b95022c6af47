"""In a large cluster, other nodes forward the published values. Each hole among them raises MessagesLost."""

import pytest

import zyre
from tests.topics.test_lossless import Subscriber, publish

#: Each node has copies of about 100 kB of forwarded shouts.
LARGE = zyre.NodeConfig(limits=zyre.Limits(mesh=2, link_bytes=200_000))
COUNT = 100

FAULTS = {
    "short cut": lambda lan, sensor, node: lan.unplug(node, 5),
    "long cut": lambda lan, sensor, node: lan.unplug(node, 40),
    "very long cut": lambda lan, sensor, node: lan.unplug(node, 100),
    "cut at the sender": lambda lan, sensor, node: lan.unplug(sensor, 40),
    "pause": lambda lan, sensor, node: lan.stall(node, 40),
    "closed laptop": lambda lan, sensor, node: lan.suspend(node, 100),
}


def check(got):
    """Check that the values are in order, and that none is missing before the exceptions have counted it."""
    expected = counted = missing = 0
    for item in [*got, COUNT]:
        if isinstance(item, zyre.MessagesLost):
            assert item.sender == "sensor"
            counted += item.count
        else:
            assert item >= expected
            missing += item - expected
            assert missing <= counted, f"values before {item} are missing without an exception"
            expected = item + 1
    assert missing or not counted


@pytest.mark.slow
@pytest.mark.parametrize("link", ["on demand", "connected"])
@pytest.mark.parametrize(("pattern", "pause", "start"), [("t*", 0.1, 0), ("t", 1.2, 2)], ids=["first values", "later"])
@pytest.mark.parametrize("fault", FAULTS)
def test_each_hole_raises(lan, fault, pattern, pause, start, link):
    sensor = lan.node("sensor", config=LARGE)
    displays = [Subscriber(lan, f"display{number}", pattern, config=LARGE) for number in range(13)]
    lan.run_for(40)
    display = next(
        one for one in displays if (sensor.peers[one.node.uuid].link == "on demand") == (link == "on demand")
    )
    other = Subscriber(lan, "", "u", node=display.node)
    lan.run_for(3)
    lan.world.after(start + 0.0001, lambda: FAULTS[fault](lan, sensor, display.node))
    lan.run_for(0.001)
    publish(lan, sensor, COUNT, 10_000, pause)
    lan.run_for(170)
    check(display.got)
    assert not other.got
