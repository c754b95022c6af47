"""People, tabs, the clock, event logs and files in Chromium."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import zyre
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE
from tests.web.phones import PAGE, open_phone, reload
from zyre.web import WebLimits, serve
from zyre.web.stores.gateway_machine import runner_of

pytestmark = pytest.mark.slow

NAMES = "room.people.data.map(({ name }) => name).join()"


@pytest.fixture
def page(tmp_path):
    (tmp_path / "class.html").write_text(PAGE)
    return tmp_path / "class.html"


@pytest.fixture
def site(node, page):
    with serve(node, page, functions=["echo"]) as site:
        yield site


@pytest.mark.full
def test_people_of_all_gateways_have_one_order_and_show_fields(browser, node, page, port):
    with (
        serve(node, page, limits=WebLimits(patience=0.5)) as site,
        zyre.Node("b", interface="lo", port=port) as other,
        serve(other, page) as second,
        serve(other, page, groups=["ELSEWHERE"]) as third,
    ):
        until(lambda: other.clock.settled and node.clock.settled and other.peers)
        mia = open_phone(browser, site.url)
        until(lambda: len(other.peers) == 2)
        twin, stranger = open_phone(browser, second.url), open_phone(browser, third.url, "Eve")
        for phone in (mia, twin):
            phone.until(f"{NAMES} === 'Mia,Mia 2'")
        assert stranger.run(NAMES) == "Eve"
        assert mia.run("room.people.data.map(({ color }) => color)") == [
            phone.run("room.me.color") for phone in (mia, twin)
        ]
        assert mia.run("room.me.color") != twin.run("room.me.color")

        assert mia.run("for (let x = 0; x <= 500; x++) room.show({ x }); room.show({ y: 1 }); room.me.x") == 500
        twin.until("room.people.data[0].x === 500 && room.people.data[0].y === 1")
        assert "choose another name" in mia.run("refusal((async () => room.show({ name: 'Tom' }))())")
        assert "limit is 4096" in mia.run("refusal((async () => room.show({ a: 'x'.repeat(5000) }))())")
        mia.run("cut(), dispatchEvent(new Event('offline'))")
        twin.until(f"{NAMES} === 'Mia 2'")
        mia.run("mend()")
        twin.until(f"{NAMES} === 'Mia,Mia 2' && room.people.data[0].x === 500")


@pytest.mark.full
def test_a_disconnected_phone_is_away_and_its_name_stays_with_its_values(browser, node, page):
    with serve(node, page) as site:
        mia, tom = open_phone(browser, site.url), open_phone(browser, site.url, "Tom")
        assert mia.run("game.set({ seat: room.name })")
        mia.run("cut(), dispatchEvent(new Event('offline'))")
        tom.until("room.people.data[0].away")
        mia.run("mend()")
        tom.until("!room.people.data[0].away")
        mia.run("room.close()")
        tom.until(f"{NAMES} === 'Tom'")
        assert open_phone(browser, site.url).run("room.name") == "Mia 2"


def test_two_tabs_are_one_guest_and_both_work(browser, node, site):
    node.service("echo")(lambda request: request.text)
    first = open_phone(browser, site.url)
    second = open_phone(browser, site.url, "Tom", beside=first)
    assert first.run("[room.uuid, room.name]") == second.run("[room.uuid, room.name]")
    for number, tab in enumerate((first, second)):
        tab.run("window.heard = [], room.on('shout', ({ text }) => heard.push(text)), 1")
        tab.run("window.asked = 0, room.on('request', () => ++asked), 1")
        assert tab.run(f"game.set({{ [room.uuid]: {number} }})")
    assert (list(node.state("CLASS").values()), site.guests, first.run(NAMES)) == ([1], 1, "Mia")

    first.run("room.shout('own')")
    assert expect(node, zyre.Shout).name == "Mia"
    node.shout("CLASS", "all")
    second.until("heard.join() === 'own,all'")
    first.until("heard.join() === 'all'")
    assert node.request("Mia", "count", timeout=PATIENCE).text == "1"
    assert [tab.run("room.request(room.gateway, 'echo', 'a' + asked)") for tab in (first, second)] == ["a0", "a1"]

    reload(second)
    first.run("room.close()")
    until(lambda: len(list(site._app.gateway.sessions)) == 1)
    assert not [event for event in drain(node) if isinstance(event, zyre.Exit)]
    assert second.run("game.set({ still: 'here' })")
    assert second.run("join([], { single: false }).then(({ uuid }) => uuid !== room.uuid)")


@pytest.mark.full
def test_tabs_at_two_gateways_settle_on_one(browser, node, page, port):
    """Otherwise, the gateways take the guest from each other without end."""
    with zyre.Node("b", interface="lo", port=port) as other, serve(other, page):
        with serve(node, page, key="same") as site:
            first = open_phone(browser, site.url)
            first.until("frames_.some((frame) => frame.includes('zyre.ws'))")
        first.until(f"room.online && room.gateway === '{other.uuid}'")
        with serve(node, page, key="same", port=site.port):
            second = open_phone(browser, site.url, beside=first)
            for tab in (first, second):
                tab.until(f"room.online && room.gateway === '{node.uuid}'")


def test_a_phone_with_a_wrong_clock_has_the_time_of_the_cluster(browser, node, site, page):
    page.write_text(f"<script>const real = Date.now; Date.now = () => real() + 864e5;</script>{PAGE}")
    mia = open_phone(browser, site.url)
    mia.until("room.clock.error < Infinity")
    before, (time, error), after = node.clock.now(), mia.run("[room.clock.now(), room.clock.error]"), node.clock.now()
    assert before - error <= time <= after + error

    wait = "new Promise((end) => room.clock.at(moment, (late) => end([late, room.clock.now() - moment])))"
    late, passed = mia.run(
        f"window.moment = room.clock.now() + 0.2, room.clock.at(moment, () => (window.ran = 1))(), {wait}"
    )
    assert (0 <= late <= passed, mia.run("window.ran")) == (True, None)
    assert "in seconds" in mia.run("refusal((async () => room.clock.at(Date.now(), () => {}))())")

    # In a sleep, performance.now() stands still.
    mia.run("cut(), window.awake = performance.now.bind(performance), performance.now = () => awake() - 60e3, 1")
    assert mia.run("room.clock.error === Infinity")
    mia.run("mend()")
    mia.until("room.clock.error < Infinity")
    before, time, after = node.clock.now(), mia.run("room.clock.now()"), node.clock.now()
    assert before - 1 <= time <= after + 1


@pytest.mark.full
def test_phones_and_a_node_meet_at_a_barrier(browser, node, site, port):
    with zyre.Node("wall", interface="lo", port=port) as wall, ThreadPoolExecutor() as threads:
        mia, tom = open_phone(browser, site.url), open_phone(browser, site.url, "Tom")
        tab = open_phone(browser, site.url, beside=mia)
        until(lambda: len(wall.peers) == 3)
        starts = []
        for _ in range(2):
            waiting = threads.submit(wall.group("CLASS").barrier, "go", size=3, timeout=PATIENCE)
            for page in (mia, tab):
                page.run("window.start = room.clock.barrier('go', 3), 1")
            mia.run("mend()")  # a new connection is no second arrival
            before = node.clock.now()
            starts.append(tom.run("room.clock.barrier('go', 3)"))
            assert before < starts[-1] == waiting.result() == mia.run("start") == tab.run("start")
        assert starts[0] < starts[1]
        refusal = mia.run("refusal(room.clock.barrier('alone', 2, { timeout: 0.1 }))")
        assert refusal.startswith("barrier: 1 of 2")
        assert "Tom" in refusal


def test_pages_and_programs_share_an_event_log(browser, node, site, port):
    with zyre.Node("desk", interface="lo", port=port) as desk:
        log = desk.eventlog("CLASS")
        for content in ("old", "text", b"\xff", {"a": 1}):
            log.append(content)
        until(lambda: node.peers_in("CLASS"))
        mia = open_phone(browser, site.url)
        mia.run("room.log('CLASS', { latest: 3 }).then((log) => (window.log = log))")
        mia.until("log.data.length === 3")
        assert mia.run("log.data.map(({ name, value }) => [name, value])") == [
            ["desk", value] for value in ("text", {"0": 255}, {"a": 1})
        ]
        reading = log.read("now")
        mia.run("cut('in'), window.result = log.append({ points: 1 }), 1")
        record = reading.get(PATIENCE)
        assert (record.json(), record.json(1)["name"]) == ({"points": 1}, "Mia")
        assert mia.run("mend(), result.then(() => log.append('last'))")
        assert reading.get(PATIENCE).json() == "last"  # the repeated record was not appended again
        assert mia.run("log.data.map(({ value }) => value)") == [{"a": 1}, {"points": 1}, "last"]


@pytest.mark.full
def test_the_shared_folder_is_a_store(browser, node, page, tmp_path):
    with serve(node, page, files=tmp_path / "inbox") as site:
        mia, wall = open_phone(browser, site.url), open_phone(browser, site.invite(read_only=True).url, "Wall")
        assert wall.run("room.files.loaded.then(({ data }) => data)") == []
        assert mia.run("room.files.add(new File(['hello'], 'ä #1.txt'))") == "ä #1.txt"
        wall.until("room.files.data.length")
        assert wall.run("fetch(room.files.data[0].url).then((answer) => answer.text())") == "hello"
        assert "read-only" in wall.run("refusal(room.files.add(new File([], 'a')))")
        (tmp_path / "inbox" / "ä #1.txt").unlink()
        wall.until("!room.files.data.length")


def test_guests_with_one_name_and_colour_at_two_gateways_can_be_told_apart(browser, node, site):
    mia = open_phone(browser, site.url)
    with runner_of(node).use() as machine:
        twin = machine.people.present[mia.run("room.uuid")]
        machine.people.put("F" * 32, twin._replace(since=twin.since - 1), 0.0)
    mia.until(f"{NAMES} === 'Mia,Mia 2' && room.me.name === 'Mia 2' && room.me.color !== room.people.data[0].color")


def test_a_record_is_either_unsent_or_in_the_log_and_new_ids_are_in_order(browser, site):
    page = open_phone(browser, site.url)
    page.run("room.log().then((log) => void (window.log = log))")
    page.run("cut(), log.append('a'), log.append('a'), window.totals = new Set()")
    assert page.run("[log.data, log.unsent.data]") == [[], ["a", "a"]]
    page.run("room.subscribe(() => totals.add(log.data.length + log.unsent.data.length)), mend()")
    page.until("!room.unsent")
    assert page.run("[log.unsent.data, [...totals]]") == [[], [2]]
    ids = page.run("Array.from({ length: 100 }, room.newId)")
    assert ids == sorted(set(ids))
