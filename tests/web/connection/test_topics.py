"""Pages that subscribe, publish and call functions, with real nodes."""

import json
from contextlib import ExitStack

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.page_client import PageClient
from zyre.services.interests import receivers
from zyre.web import serve
from zyre.web.access.page_groups import keep_from_strangers


@pytest.fixture
def running():
    with ExitStack() as stack:
        yield stack.enter_context


@pytest.fixture
def sensor(node, port):
    with zyre.Node("sensor", interface="lo", port=port) as sensor:
        sensor.wait_for("teacher", PATIENCE)
        node.wait_for("sensor", PATIENCE)
        yield sensor


def subscribe(page, *patterns):
    """Set the patterns of a page, and return the reasons of the refusals."""
    page.send("subscribe", patterns=[*patterns, "zyre.end"])
    reasons = list(iter(lambda: page.read("refused")["why"], "'zyre.end' names a group of zyre itself"))
    page.send("subscribe", patterns=patterns)
    return reasons


def reaches(node, topic):
    return any(peer.name == "Mia" for peer in receivers(node, topic))


def next_value(page):
    frame = page.read("publication")
    return frame["group"], frame["content"][0]


@pytest.mark.parametrize("mode", [{}, {"mode": "reliable"}], ids=["plain", "reliable"])
def test_the_first_message_to_each_new_topic_arrives(node, sensor, running, mode):
    page = running(PageClient(running(serve(node, groups=["*"], port=0))))
    assert subscribe(page, "climate/*") == []
    until(lambda: reaches(sensor, "climate/any"))
    for sender in (sensor, node):
        sender.publish("doors/front", 0, **mode)
        for number in range(20):
            sender.publish(f"climate/{sender.name}/{number}", number, **mode)
        assert [next_value(page) for _ in range(20)] == [(f"climate/{sender.name}/{n}", f"{n}") for n in range(20)]
    subscribe(page)
    until(lambda: not reaches(sensor, "climate/any"))


@pytest.mark.parametrize("read_only", [False, True])
def test_a_pattern_gets_only_the_groups_of_the_link(node, sensor, running, read_only):
    site = running(serve(node, groups=["CLASS", "climate/hall"], read_only=read_only, port=0))
    page = running(PageClient(site, groups=["CLASS"], headers={"X-PATTERNS": "*"}))
    assert subscribe(page, "*", "climate/safe") == ["this link includes no group that matches 'climate/safe'"]
    page.send("header", name="X-PATTERNS", value="*")
    assert page.read("refused")["what"] == "header"
    until(lambda: reaches(sensor, "climate/hall"))
    assert not reaches(sensor, "climate/safe")
    sensor.publish("climate/safe", 1)
    sensor.publish("climate/hall", 2)
    assert next_value(page) == ("climate/hall", "2")
    subscribe(page)
    until(lambda: not reaches(sensor, "climate/hall"))
    assert reaches(sensor, "CLASS")


def test_a_wildcard_leaves_out_private_pages_and_the_groups_of_zyre(node, running):
    site = running(serve(node, groups=["*"], port=0))
    keep_from_strangers(node, "notes 0a0b0c")
    keep_from_strangers(node, "photos")
    page = running(PageClient(site))
    subscribe(page, "*")
    for group in ("notes 0a0b0c", "photos", "zyre.other", "open"):
        node.shout(group, "1")
    assert next_value(page) == ("open", "1")


def test_patterns_are_bounded(node, running):
    page = running(PageClient(running(serve(node, groups=["*"], port=0))))
    assert len(subscribe(page, "x" * 300, "*a" * 20, "", "good/*")) == 3
    for patterns in ([f"{n}/*" for n in range(65)], [f"{n}{'x' * 200}*" for n in range(20)]):
        page.send("subscribe", patterns=patterns)
        assert "at most 64 patterns" in page.read("refused")["why"]
    node.publish("good/one", 1)
    assert next_value(page) == ("good/one", "1")


def test_each_tab_has_its_own_subscriptions_until_it_is_reloaded(node, running):
    site = running(serve(node, groups=["*"], port=0))
    first = running(PageClient(site, tab="a"))
    subscribe(first, "a/*")
    second = running(PageClient(site, guest=first.guest, tab="b", page="2"))
    subscribe(second, "b/*")
    for topic in ("a/1", "b/1"):
        first.send("shout", group=topic, content=["1"], echo=True)
    assert [next_value(first), next_value(second)] == [("a/1", "1"), ("b/1", "1")]
    running(PageClient(site, guest=first.guest, tab="a", page="3")).read("welcome")
    assert [reaches(node, "a/1"), reaches(node, "b/1")] == [False, True]


def test_pages_reach_subscribers_at_their_own_gateway_and_at_another(node, sensor, running):
    sites = [running(serve(gateway, groups=["*"], port=0)) for gateway in (node, sensor)]
    listener = running(PageClient(sites[0]))
    subscribe(listener, "climate/*")
    until(lambda: reaches(sensor, "climate/any"))
    for number, site in enumerate(sites):
        running(PageClient(site, "Ben")).send("shout", group=f"climate/{number}", content=["1"])
        assert next_value(listener) == (f"climate/{number}", "1")


def test_a_subscription_learns_what_its_page_has_missed(node, sensor, running):
    page = running(PageClient(running(serve(node, groups=["*"], port=0))))
    subscribe(page, "climate/*", "doors/*")
    until(lambda: reaches(sensor, "climate/any"))
    for number in range(100):
        sensor.publish("climate/hall", [number, "x" * 30_000])
    until(lambda: sensor.statistics().fates.in_flight == 0)
    expected, gaps = 0, set()
    for _ in range(200):
        if expected == 100:
            break
        frame = page.read("publication", "gap")
        page.send("ack", seen=page.seen)
        if frame["type"] == "gap":
            gaps.add((frame["name"], frame["group"], *frame["subscriptions"]))
            expected += frame["missed"]
        else:
            assert json.loads(frame["content"][0])[0] == expected
            expected += 1
    assert (expected, gaps) == (100, {("sensor", "climate/hall", "climate/*")})


def call(page, name):
    page.send("request", id=1, service=name, content=["[]"])
    answer = page.read("answer")
    return answer.get("error") or answer["content"][0]


def test_a_read_only_page_calls_nothing(node, running):
    node.function(lambda: 1, name="who")
    page = running(PageClient(running(serve(node, groups=["CLASS"], functions=["who"], read_only=True, port=0))))
    assert call(page, "who") == "this link is read-only"


@pytest.mark.slow
def test_a_browser_subscribes_publishes_and_calls(browser, node, sensor, tmp_path):
    @node.function
    def add(x: int, y: int) -> int:
        return x + y

    @node.function
    def count():
        yield 1

    node.function(lambda: float("nan"), name="nothing")
    functions = ["add", "count", "nothing"]
    script = "import { join } from './zyre.js'; window.room = await join(['CLASS'], { name: 'Mia' })"
    (tmp_path / "index.html").write_text(f'<!doctype html><script type="module">{script}</script>')
    with serve(node, tmp_path, groups=["*"], functions=functions, key="the-same-key-twice", port=0) as site:
        page = browser.open(site.url)
        page.until("window.room")
        page.run("window.got = [], window.shouts = [], room.on('shout', ({ group }) => shouts.push(group)), 1")
        page.run("window.gaps = [], room.on('gap', (gap) => gaps.push(gap)), 1")
        page.run("window.end = room.subscribe('climate/*', (value, m) => got.push([m.topic, m.sender, value])), 1")
        until(lambda: reaches(sensor, "climate/any"))
        sensor.shout("climate/hall", "no JSON")
        sensor.publish("climate/hall", {"celsius": 21.5})
        page.until("got.length === 1")

        readings = sensor.subscribe("climate/g*", str)
        until(lambda: any(peer.name == "sensor" for peer in receivers(node, "climate/garden")))
        page.run("room.publish('climate/garden', '12'), 1")
        assert readings.get(PATIENCE).value == "12"
        page.until("got.length === 2")
        assert page.run("got") == [["climate/hall", "sensor", {"celsius": 21.5}], ["climate/garden", "Mia", "12"]]
        assert page.run("shouts") == []

        assert page.run("room.remote('add')(1, 2)") == 3
        assert "y must be int" in page.run("room.remote('add', { peer: 'teacher' })(1, 'two').catch(String)")
        assert "NaN, bytes or arrays" in page.run("room.remote('nothing')().catch(String)")
        assert "generator" in page.run("room.remote('count')().catch(String)")
        web_port = site.port

    until(lambda: not reaches(sensor, "climate/any"))
    with serve(node, tmp_path, groups=["*"], key="the-same-key-twice", port=web_port):
        until(lambda: reaches(sensor, "climate/any"))
        sensor.publish("climate/cellar", 9)
        page.until("got.length === 3")
        assert page.run("gaps") == [{"type": "gap", "missed": 0, "group": "*"}], "the session has ended"
        page.run("end(), 1")
        until(lambda: not reaches(sensor, "climate/any"))


@pytest.mark.slow
def test_each_listener_of_a_browser_gets_a_retained_value_once(browser, node, sensor, tmp_path):
    script = """import { join } from './zyre.js';
        window.room = await join(['CLASS']);
        window.listen = (name, pattern) => {
          window[name] = [];
          room.subscribe(pattern, (value, { retained }) => window[name].push([value, retained]));
        }"""
    (tmp_path / "index.html").write_text(f'<!doctype html><script type="module">{script}</script>')
    sensor.publish("a/changed", "old", retain=True)
    sensor.publish("a/replaced", "kept", retain=True)
    node.publish("a/same", "own", retain=True)
    for number in range(2000):
        sensor.publish(f"many/{number}", number, retain=True)
    retained = [["kept", True], ["old", True], ["own", True]]
    with serve(node, tmp_path, groups=["*"], key="the-same-key-twice", port=0) as site:
        page, web_port = browser.open(site.url), site.port
        page.until("window.listen")
        page.run("listen('first', 'a/*'), 1")
        page.until("first.length === 3")
        sensor.publish("a/replaced", "live")
        page.until("first.length === 4")
        page.run("listen('second', 'a/*'), listen('third', 'a/same'), 1")
        page.until("second.length === 3 && third.length === 1")
        assert sorted(page.run("second")) == retained

    until(lambda: not any(peer.via for peer in sensor.peers))
    sensor.publish("a/changed", "new", retain=True)
    with serve(node, tmp_path, groups=["*"], key="the-same-key-twice", port=web_port):
        page.until("first.length >= 5 && second.length >= 4")
        page.run("listen('many', 'many/*'), 1")
        page.until("many.length >= 2000")
        assert sorted(value for value, _ in page.run("many")) == list(range(2000))
        first = page.run("first")
        assert (sorted(first[:3]), first[3:]) == (retained, [["live", False], ["new", True]])
        assert (page.run("second")[3:], page.run("third")) == ([["new", True]], [["own", True]])

        page.run("window.listen = undefined, location.reload(), 1")
        page.until("window.listen")
        page.run("listen('first', 'a/changed'), 1")
        page.until("first.length === 1")
