"""Retained values for pages and for nodes behind bridges, in virtual time."""

import json

import pytest

import zyre
from tests.bridge.simulation import Bridge, Line
from tests.support.computers import overhear, unread
from tests.support.nodes import drain
from zyre.bridge import retained
from zyre.bridge.route import Crossing, Selection
from zyre.bridge.wire import Whisper
from zyre.guests.publishers import Publishers
from zyre.identity import PeerId
from zyre.sim import Conditions, Uniform
from zyre.topics.backlog import Batch
from zyre.topics.router import router_of
from zyre.web.access.invitation import Invitation
from zyre.web.connection.event_encoder import Encoder
from zyre.web.connection.session import Session
from zyre.web.connection.tab_groups import Tab
from zyre.web.limits import WebLimits
from zyre.wire.retained import Value, encode, topic_of_value

#: Simulated seconds in which all values arrive.
CALM = 4


class Page:
    """The real session of a page at a simulated gateway. The page itself drops no repeated value."""

    def __init__(self, lan, gateway, *, groups=("*",), limits=None, is_vouched=True):
        self.lan, self.node, self.frames, self.patterns, self.reads = lan, gateway, [], [], True
        uuid = PeerId(lan.world.new_identity())
        guest = gateway.guests._add("Mia", uuid, {}, (), self._on_event, is_vouched=is_vouched)
        tab, invitation = Tab(guest, [], lambda: None, guest.set_header), Invitation("key", frozenset(groups))
        self.session = Session(
            tab, invitation, gateway.uuid, Encoder(), limits or WebLimits(), Publishers(gateway, uuid)
        )
        self.load("first")
        lan.spawn(self._run, on=gateway)

    def _on_event(self, event):
        self.session.on_event(event)

    def load(self, page):
        self.session.connect(page, 0, self.lan.now)
        self._seen, self.patterns = 0, []

    def _send(self, **fields):
        self.session.receive(json.dumps(fields), self.lan.now)

    def _run(self):
        while True:
            while self.reads and (frame := self.session.next_frame(self.lan.now)) is not None:
                if (record := json.loads(frame))["type"] != "ack":
                    self.frames.append(record)
                    self._seen += 1
                    self._send(type="ack", seen=self._seen)
            self.lan.sleep(0.02)

    def subscribe(self, pattern):
        self.patterns.append(pattern)
        self._send(type="subscribe", patterns=self.patterns)
        start = len(self.frames)
        return lambda: [
            json.loads(frame["content"][0]) for frame in self.frames[start:] if pattern in frame.get("patterns", ())
        ]


class FarNode:
    def __init__(self, node):
        self.node = node

    def subscribe(self, pattern):
        subscription, got = self.node.subscribe(pattern), []

        def values():
            for _ in range(100):
                try:
                    while True:
                        got.append(subscription.get_nowait().value)
                except zyre.MessagesLost:
                    continue
                except zyre.WouldBlock:
                    break
            return got

        return values


class Scene:
    """A sensor, and a subscriber of some kind. ``cut`` separates the two for some seconds."""

    def __init__(self, lan, kind):
        self.lan, self.sensor = lan, lan.node("sensor", cluster="office")
        self.lines, self.ends, site = [], [], "office"
        for other in ("home", "club")[: kind.count("far")]:
            self.ends += Bridge(lan, site, f"{site} to {other}"), Bridge(lan, other, f"{other} to {site}")
            self.lines.append(Line(lan, *self.ends[-2:]))
            site = other
        self.node = self.sensor if "own" in kind else lan.node("gateway", cluster=site)
        self._member = self.node.subscribe("a/*") if "member" in kind else None
        self.subscriber = Page(lan, self.node) if "page" in kind else FarNode(self.node)
        lan.run_for(CALM)

    def subscribe(self, pattern):
        values = self.subscriber.subscribe(pattern)
        self.lan.run_for(CALM)
        return values

    def cut(self, seconds):
        if self.lines:
            self.lines[0].cut_for(seconds)
        else:
            self.lan.unplug(self.sensor, seconds)


REMOTE = ["page", "page at a member", "far node", "far page", "far far node"]
ALL = pytest.mark.parametrize("kind", ["own page", *REMOTE])
CUTS = pytest.mark.parametrize(("kind", "seconds"), [(kind, seconds) for kind in REMOTE for seconds in (3, 45)])


@ALL
@pytest.mark.parametrize("pattern", ["a/1", "a/*"])
def test_a_late_subscriber_gets_the_last_value_once(lan, kind, pattern):
    scene = Scene(lan, kind)
    for topic, value in (("a/1", 1), ("a/1", 2), ("b/1", 3)):
        scene.sensor.publish(topic, value, retain=True)
    lan.run_for(CALM)
    values = scene.subscribe(pattern)
    assert values() == [2]
    scene.sensor.publish("a/1", 2, retain=True)
    lan.run_for(CALM)
    assert values() == [2, 2]


@ALL
def test_a_second_subscription_gets_the_value_and_the_first_one_nothing(lan, kind):
    scene = Scene(lan, kind)
    scene.sensor.publish("a/1", 1, retain=True)
    first = scene.subscribe("a/*")
    scene.sensor.publish("a/1", 2)
    lan.run_for(CALM)
    second = scene.subscribe("a/1")
    assert (first(), second()) == ([1, 2], [1])


@ALL
@pytest.mark.parametrize("mode", ["lossless", "reliable", "best_effort"])
def test_a_subscription_that_begins_during_a_stream_misses_and_repeats_nothing(lan, kind, mode):
    scene = Scene(lan, kind)

    def publish():
        for number in range(200):
            scene.sensor.publish("a/1", number, retain=True, mode=mode)
            lan.sleep(0.002)

    lan.spawn(publish, on=scene.sensor)
    lan.run_for(0.1)
    values = scene.subscribe("a/1")()
    assert values == sorted(set(values))
    assert values[-100:] == list(range(100, 200))


@CUTS
def test_after_a_cut_only_changed_values_come_again(lan, kind, seconds):
    scene = Scene(lan, kind)
    for topic in ("same", "changed", "replaced"):
        scene.sensor.publish(f"a/{topic}", topic, retain=True)
    values = scene.subscribe("a/*")
    scene.sensor.publish("a/replaced", "not retained")
    lan.run_for(CALM)
    scene.cut(seconds)
    lan.run_for(seconds - 1)
    scene.sensor.publish("a/changed", "new", retain=True)
    lan.run_for(30)
    assert values() == ["same", "changed", "replaced", "not retained", "new"]


@CUTS
def test_values_never_run_backwards_through_a_cut(lan, kind, seconds):
    scene = Scene(lan, kind)
    values = scene.subscribe("a/*")
    scene.cut(seconds)
    for number in range(4 * seconds - 2):
        scene.sensor.publish("a/1", number, retain=True)
        lan.run_for(0.25)
    lan.run_for(30)
    assert values() == sorted(set(values()))
    assert values()[-1] == number


@pytest.mark.parametrize("kind", ["page", "far node", "far page"])
@pytest.mark.parametrize("side", ["sensor", "subscriber"])
@pytest.mark.parametrize("seconds", [0, 2, 8, 45])
def test_a_value_that_is_lost_within_a_site_is_replaced(lan, kind, side, seconds):
    scene = Scene(lan, kind)
    scene.sensor.publish("a/1", "old", retain=True)
    values = scene.subscribe("a/*")
    node = scene.sensor if side == "sensor" else scene.node
    ends = (scene.ends[0].node, scene.ends[-1].node) if scene.ends else (scene.node, scene.sensor)
    other = ends[side == "subscriber"]
    lan.partition(node, other)
    scene.sensor.publish("a/1", "new", retain=True)
    lan.run_for(0.2)
    lan.world.reset(*lan.sims([node, other]))
    lan.run_for(seconds)
    lan.heal()
    lan.run_for(30)
    assert values() == ["old", "new"]


@ALL
def test_the_newer_of_two_publishers_has_the_last_word(lan, kind):
    scene, other = Scene(lan, kind), lan.node("other", cluster="office")
    lan.run_for(CALM)
    other.publish("a/1", "older", retain=True)
    other.publish("a/2", "only", retain=True)
    lan.run_for(1)
    scene.sensor.publish("a/1", "newer", retain=True)
    values = scene.subscribe("a/*")
    before = [value for value in values() if value != "only"]
    assert before in (["newer"], ["older", "newer"])
    assert values().count("only") == 1
    count = len(values())
    lan.unplug(other, 45)
    lan.run_for(44)
    other.publish("a/1", "newest", retain=True)
    lan.run_for(30)
    assert values()[count:] == ["newest"]


@pytest.mark.parametrize("kind", ["page", "far node"])
def test_two_publishers_of_one_moment_repeat_nothing(lan, kind):
    scene, other = Scene(lan, kind), lan.node("other", cluster="office")
    lan.run_for(CALM)
    for number in range(300):
        for publisher in (scene.sensor, other):
            publisher.publish(f"a/{number}", f"{publisher.name} {number}", retain=True)
    lan.run_for(CALM)
    lan.weather(Conditions(Uniform(0.001, 0.05)))
    values = scene.subscribe("a/*")()
    assert len(values) == len(set(values)) >= 300


def test_a_delayed_copy_of_a_reply_does_not_count_as_newer(lan):
    display = lan.node("display")
    with display.subscribe("a") as values:
        (reader,) = router_of(display).routes["a"]
        for sender, published_at in (("A", 1.0), ("B", 1.1), ("A", 1.2), ("A", 60.0)):
            reader.add_retained(Batch([zyre.Shout(PeerId(sender * 32), sender, "a", (b"1",))], 1), published_at)
        assert [message.sender for message in unread(values)] == ["A", "B", "A"]


@ALL
def test_2000_topics_arrive(lan, kind):
    scene = Scene(lan, kind)
    for number in range(2000):
        scene.sensor.publish(f"a/{number}", [number, "x" * 1000], retain=True)
    lan.run_for(CALM)
    values = scene.subscribe("a/*")
    lan.run_for(CALM)
    assert sorted(value[0] for value in values()) == list(range(2000))


@ALL
def test_an_idle_publisher_sends_its_subscriber_nothing(lan, kind):
    scene = Scene(lan, kind)
    scene.sensor.publish("a/1", "kept", retain=True)
    scene.subscribe("a/*")
    heard = overhear(lan, scene.node)
    lan.run_for(60)
    assert b"a/" not in heard


class TestPages:
    def test_a_reloaded_page_gets_the_values_again(self, lan):
        scene = Scene(lan, "page")
        scene.sensor.publish("a/1", 1, retain=True)
        assert scene.subscribe("a/*")() == [1]
        scene.subscriber.load("second")
        assert scene.subscribe("a/*")() == [1]

    def test_a_value_that_a_slow_page_has_lost_is_replaced(self, lan):
        sensor = lan.node("sensor")
        page = Page(lan, sensor, limits=WebLimits(waiting=2000))
        sensor.publish("a/1", "old", retain=True)
        values = page.subscribe("a/*")
        lan.run_for(CALM)
        page.reads = False
        sensor.publish("a/1", "new", retain=True)
        for number in range(100):
            sensor.publish("a/2", number)
        lan.run_for(CALM)
        page.reads = True
        lan.run_for(CALM)
        assert [value for value in values() if isinstance(value, str)] == ["old", "new"]

    def test_more_values_than_may_wait_arrive_in_several_rounds(self, lan, monkeypatch):
        monkeypatch.setattr("zyre.guests.retained._MAX_WAITING_REPLIES", 10)
        sensor = lan.node("sensor")
        for number in range(35):
            sensor.publish(f"a/{number}", number, retain=True)
        values = Page(lan, sensor).subscribe("a/*")
        lan.run_for(20)
        assert sorted(values()) == list(range(35))

    def test_values_that_the_gateway_has_dropped_are_fetched_again(self, lan, monkeypatch):
        sensor = lan.node("sensor")
        sensor.publish("a/1", 1, retain=True)
        page = Page(lan, sensor)
        with monkeypatch.context() as patch:
            patch.setattr("zyre.guests.feed.MAX_QUEUED_MESSAGES", 0)
            values = page.subscribe("a/*")
            lan.run_for(CALM)
        lan.run_for(CALM)
        assert values() == [1]

    def test_a_value_does_not_overtake_the_shouts_that_were_kept_for_the_gateway(self, lan):
        sensor = lan.node("sensor", config=zyre.NodeConfig(limits=zyre.Limits(kept_bytes=10_000)))
        gateway = lan.node("gateway", groups=["a/0", "a/1"])
        values = Page(lan, gateway).subscribe("a/*")
        lan.run_for(CALM)
        lan.unplug(gateway, 45)
        lan.run_for(40)
        for number in range(500):
            sensor.publish(f"a/{number // 490}", [number, "x" * 1000], retain=True)
        lan.run_for(30)
        assert [value[0] for value in values()] == list(range(500))

    def test_a_page_gets_only_the_topics_of_its_link(self, lan):
        sensor, gateway = lan.node("sensor"), lan.node("gateway")
        sensor.publish("a/1", "allowed", retain=True)
        sensor.publish("a/2", "secret", retain=True)
        heard = overhear(lan, gateway)
        values = Page(lan, gateway, groups=["a/1"]).subscribe("*")
        lan.run_for(CALM)
        assert (values(), b"secret" in heard) == (["allowed"], False)

    def test_a_stranger_neither_learns_of_a_private_group_nor_fills_it(self, lan):
        eve, gateway = lan.node("eve", paired=False), lan.node("gateway")
        gateway._host.make_private("a/private")
        for topic in ("a/private", "a/public"):
            eve.publish(topic, topic, retain=True)
        heard = overhear(lan, eve)
        values = Page(lan, gateway, groups=["a/private", "a/public"]).subscribe("a/*")
        lan.run_for(CALM)
        assert (values(), b"a/private" in heard) == (["a/public"], False)

    def test_a_guest_of_a_program_gets_only_shouts(self, lan):
        sensor, events = lan.node("sensor", cluster="office"), []
        office, home = Bridge(lan, "office", "office"), Bridge(lan, "home", "home")
        Line(lan, office, home)
        sensor.publish("a/1", 1, retain=True)
        for node in (sensor, home.node):
            node.guests.add("Mia", groups=["a/1"], on_event=events.append)
        lan.run_for(CALM)
        assert not [event for event in events if isinstance(event, zyre.Whisper | zyre.Shout)]


class TestStrangers:
    @pytest.mark.parametrize("at", ["the publisher", "another node"])
    def test_a_guest_without_a_key_gets_a_value_only_in_its_network(self, lan, at):
        laptop = lan.node("laptop")
        gateway = laptop if at == "the publisher" else lan.node("gateway")

        def late_values(**options):
            values = Page(lan, gateway, **options).subscribe("a/*")
            lan.run_for(15)
            return values()

        laptop.publish("a/1", "old", retain=True)
        assert late_values(is_vouched=False) == ["old"]
        lan.world.change_address(lan.sims(laptop)[0].box)
        assert (late_values(is_vouched=False), late_values()) == ([], ["old"])

    def test_a_stranger_behind_a_bridge_gets_a_value_only_in_its_network(self, lan):
        laptop = lan.node("laptop", cluster="office")
        Line(lan, Bridge(lan, "office", "office"), Bridge(lan, "home", "home"))

        def late_values(name, **options):
            with lan.node(name, cluster="home", **options).subscribe("a/*") as values:
                lan.run_for(15)
                return [message.value for message in unread(values)]

        laptop.publish("a/1", "old", retain=True)
        assert late_values("neighbour", paired=False) == ["old"]
        lan.world.change_address(lan.sims(laptop)[0].box)
        assert (late_values("eve", paired=False), late_values("desk")) == ([], ["old"])

    @pytest.mark.parametrize("where", ["sensor", "office", "home"])
    def test_a_private_group_is_kept_from_a_stranger_behind_a_bridge(self, lan, where):
        sensor, eve = lan.node("sensor", cluster="office"), lan.node("eve", cluster="home", paired=False)
        office, home = Bridge(lan, "office", "office"), Bridge(lan, "home", "home")
        Line(lan, office, home)
        {"sensor": sensor, "office": office.node, "home": home.node}[where]._host.make_private("a/private")
        for topic in ("a/private", "a/public"):
            sensor.publish(topic, topic, retain=True)
        heard, values = overhear(lan, eve), FarNode(eve).subscribe("a/*")
        lan.run_for(15)
        assert (values(), b'"a/private"' in heard) == (["a/public"], False)


class TestBridges:
    def sites(self, lan, groups, prefix=""):
        sensor, display = lan.node("sensor", cluster="office"), lan.node("display", cluster="home")
        home = Bridge(lan, "home", "home", prefix=prefix)
        return sensor, display, Line(lan, Bridge(lan, "office", "office", groups), home)

    @pytest.mark.parametrize("groups", [Selection(("a/1",)), Selection(("a/1",), incoming=("a/*",))])
    def test_only_the_values_of_topics_that_are_sent_cross(self, lan, groups):
        sensor, display, _ = self.sites(lan, groups)
        hidden = lan.node("hidden", cluster="office")
        hidden.publish("a/2", "secret", retain=True)
        sensor.publish("a/1", "shared", retain=True)
        values = FarNode(display).subscribe("a/*")
        lan.run_for(15)
        assert (values(), "hidden" in display.peers) == (["shared"], False)
        assert not [event for event in drain(display) if isinstance(event, zyre.Gap)]

    def test_a_prefix_applies_to_values_and_queries(self, lan):
        sensor, display, line = self.sites(lan, Selection(("*",)), "office/")
        sensor.publish("a/1", "old", retain=True)
        first = FarNode(display).subscribe("office/a/*")
        lan.run_for(15)
        with display.subscribe("office/a/*") as second, display.subscribe("a/*") as local:
            lan.run_for(CALM)
            (message,) = unread(second)
            assert (message.topic, message.sender, message.retained) == ("office/a/1", "sensor", True)
            assert unread(local) == []
        line.cut_for(45)
        lan.run_for(44)
        sensor.publish("a/1", "new", retain=True)
        lan.run_for(15)
        assert first() == ["old", "new"]

    def test_a_value_that_takes_another_route_keeps_its_topic(self):
        crossing = Crossing(Selection(("*",)), Selection(("*",)), "home/")
        whisper = Whisper(PeerId("A" * 32), PeerId("B" * 32), encode(Value(0, "home/a", (b"1",))), 0)
        sent = retained.outgoing(whisper, crossing)
        assert (topic_of_value(sent.content), retained.taken_back(sent, crossing)) == ("a", whisper)

    def test_a_long_value_that_changes_only_at_its_end_is_replaced(self, lan):
        scene, start = Scene(lan, "far node"), "x" * 10_000
        scene.sensor.publish("a/1", start + "1", retain=True)
        values = scene.subscribe("a/1")
        scene.cut(45)
        lan.run_for(44)
        scene.sensor.publish("a/1", start + "2", retain=True)
        lan.run_for(15)
        assert [value[-1] for value in values()] == ["1", "2"]

    def test_whispers_around_a_retained_value_have_no_gap(self, lan):
        scene = Scene(lan, "far node")
        scene.sensor.publish("a/1", 1, retain=True)
        for _ in range(3):
            assert scene.subscribe("a/1")() == [1]
            scene.sensor.whisper("gateway", "hello")
        lan.run_for(CALM)
        kinds = [type(event) for event in drain(scene.node) if isinstance(event, zyre.Whisper | zyre.Gap)]
        assert kinds == [zyre.Whisper] * 3
