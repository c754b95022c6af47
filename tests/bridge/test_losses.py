"""A value that is lost between two sites raises MessagesLost with its publisher, even if no other value follows."""

import pytest

from tests.bridge.simulation import Bridge, Line
from tests.guests.support import events_of
from tests.guests.test_losses import Listener, send
from tests.topics.test_lossless import Subscriber, publish, value
from zyre import NodeConfig, Shout
from zyre.bridge.route import Selection

MB = 1_000_000


class Sites:
    """A sensor at the farm, and a display in the town."""

    def __init__(self, lan, pattern="t"):
        self.lan = lan
        self.farm, self.town = Bridge(lan, "farm", "farm-bridge"), Bridge(lan, "town", "town-bridge")
        self.line = Line(lan, self.farm, self.town)
        self.sensor = lan.node("sensor", cluster="farm")
        self.display = Subscriber(lan, "display", pattern, config=NodeConfig(), cluster="town")
        self.other = Subscriber(lan, "", "u", node=self.display.node)
        lan.run_for(5)

    def limit_queue(self, capacity):
        self.line.links[self.farm].site.outbox._capacity = capacity

    def check(self, count, sender="sensor"):
        assert self.display.position() == count
        assert {loss.sender for loss in self.display.losses} == {sender}
        assert not self.other.losses


OUTAGES = {
    "the line": lambda sites: sites.line.cut_for(45),
    "the publisher": lambda sites: sites.lan.unplug(sites.sensor, 45),
    "the subscriber": lambda sites: sites.lan.unplug(sites.display.node, 45),
    "the first bridge": lambda sites: sites.lan.unplug(sites.farm.node, 45),
    "the second bridge": lambda sites: sites.lan.unplug(sites.town.node, 45),
}


@pytest.mark.parametrize("count", [40, 160, 280], ids=["ends early", "ends late", "goes on"])
@pytest.mark.parametrize("pattern", ["t", "t*"])
@pytest.mark.parametrize("outage", OUTAGES)
def test_each_value_of_a_long_outage_arrives_or_is_counted(lan, outage, pattern, count):
    sites = Sites(lan, pattern)
    sites.sensor.publish("u", value(0))
    publish(lan, sites.sensor, count, pause=0.25)
    lan.run_for(2.0001)
    OUTAGES[outage](sites)
    lan.run_for(100)
    assert sites.display.position() == count
    assert {loss.sender for loss in sites.display.losses} <= {"sensor"}
    assert sites.other.got == [0]


@pytest.mark.parametrize("outage", OUTAGES)
def test_an_outage_without_values_raises_nothing(lan, outage):
    sites = Sites(lan)
    publish(lan, sites.sensor, 3)
    lan.run_for(2)
    OUTAGES[outage](sites)
    lan.run_for(100)
    assert sites.display.got == [0, 1, 2]


@pytest.mark.parametrize("pattern", ["t", "t*"])
def test_the_first_values_of_a_publisher_count(lan, pattern):
    sites = Sites(lan, pattern)
    sites.line.cut_for(45)
    publish(lan, sites.sensor, 160, pause=0.25)
    lan.run_for(100)
    sites.check(160)


@pytest.mark.parametrize("end", ["sensor", "display"])
@pytest.mark.parametrize("seconds", [0, 3])
def test_a_short_fault_within_a_site_costs_nothing(lan, end, seconds):
    sites = Sites(lan)
    node, bridge = (sites.sensor, sites.farm) if end == "sensor" else (sites.display.node, sites.town)
    publish(lan, sites.sensor, 2000, pause=0.002)
    lan.run_for(2.0001)
    lan.unplug(node, seconds) if seconds else lan.reset(node, bridge.node)
    lan.run_for(30)
    assert sites.display.got == list(range(2000))


@pytest.mark.parametrize("size", [1000, 64_600, 100_000])
@pytest.mark.parametrize("count", [40, 80], ids=["ends", "goes on"])
def test_a_full_queue_reports_messages_of_any_size(lan, size, count):
    sites = Sites(lan)
    sites.limit_queue(size if size > 65_536 else 10 * size)
    publish(lan, sites.sensor, count, size, pause=0.25)
    lan.run_for(1.1)
    sites.line.cut_for(12)
    lan.run_for(40)
    sites.check(count)


def test_a_small_value_does_not_overtake_a_large_one(lan):
    sites = Sites(lan)
    sites.line.cut_for(3)
    lan.spawn(lambda: [sites.sensor.publish("t", value(n, (2 * MB, 4, 4)[n % 3])) for n in range(6)], on=sites.sensor)
    lan.run_for(20)
    assert sites.display.got == list(range(6))


@pytest.mark.parametrize("seconds", [12, 45])
def test_a_page_in_the_other_site_gets_a_gap(lan, seconds):
    sites = Sites(lan)
    mia = Listener(lan.node("gateway", cluster="town"))
    lan.run_for(5)
    sites.limit_queue(10_000)
    publish(lan, sites.sensor, 160, 1000, pause=0.25)
    lan.run_for(1.1)
    sites.line.cut_for(seconds)
    lan.run_for(100)
    sites.check(160)
    assert mia.position() == 160
    assert {gap.name for gap in mia.gaps} == {"sensor"}


@pytest.mark.parametrize("seconds", [12, 45])
def test_the_values_of_a_page_count(lan, seconds):
    sites = Sites(lan)
    mia = sites.sensor.guests.add("Mia")
    lan.run_for(2)
    sites.limit_queue(10_000)
    send(lan, sites.sensor, lambda *frames: mia.shout("t", *frames), 160, 1000)
    lan.run_for(1.1)
    sites.line.cut_for(seconds)
    lan.run_for(100)
    sites.check(160, "Mia")


def test_a_page_gets_a_gap_for_whispers(lan):
    sites = Sites(lan)
    mia = Listener(lan.node("gateway", cluster="town"), "v")
    lan.run_for(5)
    sites.limit_queue(10_000)
    send(lan, sites.sensor, lambda *frames: sites.sensor.whisper("Mia", *frames), 40, 1000)
    lan.run_for(1.1)
    sites.line.cut_for(12)
    lan.run_for(40)
    assert mia.gaps
    assert mia.position() == 40


def test_losses_count_only_for_groups_that_cross_and_under_their_local_names(lan):
    farm, town = Bridge(lan, "farm", "farm-bridge", Selection(("t",))), Bridge(lan, "town", "bridge", prefix="farm/")
    line = Line(lan, farm, town)
    sensor, display = lan.node("sensor", cluster="farm"), Subscriber(lan, "display", "farm/*", cluster="town")
    lan.run_for(5)
    for topic in ("t", "tu"):
        publish(lan, sensor, 160, pause=0.25, topic=topic)
    lan.run_for(2.0001)
    line.cut_for(45)
    lan.run_for(100)
    assert display.position() == 160


def test_a_subscriber_that_has_restarted_has_lost_nothing(lan):
    sites = Sites(lan)
    publish(lan, sites.sensor, 40, pause=0.25)
    lan.run_for(5)
    lan.kill(sites.display.node)
    lan.run_for(30)
    successor = Subscriber(lan, "", node=lan.restart(sites.display.node, same_identity=True))
    lan.run_for(10)
    assert (successor.got, "display" in sites.sensor.peers) == ([], True)


def test_a_bridge_that_subscribes_itself_forwards_what_was_kept_for_it(lan):
    sites = Sites(lan)
    own = Subscriber(lan, "", node=sites.farm.node)
    lan.run_for(2)
    publish(lan, sites.sensor, 160, pause=0.25)
    lan.run_for(2.0001)
    lan.unplug(sites.sensor, 25)
    lan.run_for(100)
    assert own.got == list(range(160))
    assert sites.display.position() == 160


def test_a_notice_crosses_a_third_site_and_reaches_no_plain_peer(lan):
    sites = Sites(lan)
    Line(lan, sites.town, Bridge(lan, "coast", "coast-bridge"))
    far = Subscriber(lan, "far", cluster="coast")
    plain = lan.node("plain", cluster="town", groups=["t"], extensions=())
    lan.run_for(5)
    sites.limit_queue(10_000)
    publish(lan, sites.sensor, 40, 1000, pause=0.25)
    lan.run_for(1.1)
    sites.line.cut_for(12)
    lan.run_for(40)
    assert (far.position(), len(far.losses)) == (40, 1)
    assert sum(isinstance(event, Shout) for event in events_of(plain)) == len(far.got) - 1


@pytest.mark.parametrize("pattern", ["t", "t*"])
@pytest.mark.parametrize("outage", OUTAGES)
def test_each_durable_shout_of_a_long_outage_arrives_or_is_counted(lan, outage, pattern):
    sites = Sites(lan, pattern)
    sites.sensor = till = lan.node("till", cluster="farm", store=True)
    lan.run_for(5)
    send(lan, till, lambda *frames: till.shout("t", *frames, mode="durable"), 70, pause=1)
    lan.run_for(2.0001)
    OUTAGES[outage](sites)
    lan.run_for(100)
    assert sites.display.position() == 70
    assert not sites.other.losses
