"""A page in Chromium follows the rules that programs have for shared data."""

import json
import threading

import pytest

from tests.support.nodes import until
from tests.web.page_client import PageClient
from tests.web.phones import PAGE, open_phone, shows
from zyre.services.meeting.initial_sync import InitialSync
from zyre.web import serve

pytestmark = pytest.mark.slow


@pytest.fixture
def site(node, tmp_path):
    (tmp_path / "class.html").write_text(PAGE)
    with serve(node, tmp_path / "class.html") as site:
        yield site


def test_a_lost_update_is_reported(browser, node, site):
    state = node.state("CLASS")
    state["n"] = 1
    mia, tom = open_phone(browser, site.url), open_phone(browser, site.url, "Tom")
    mia.run("cut()")
    assert tom.run("game.set({ n: game.data.n + 1 })")
    mia.run("window.call = game.set({ n: game.data.n + 1 }), 0")
    assert mia.run("mend(), call") is False
    mia.until("changes.some(({ key, lost }) => key === 'n' && lost === 2)")
    assert all(mia.run("Promise.all([1, 2, 3].map(() => game.set({ n: game.data.n + 1 })))"))
    assert state["n"] == 5


def test_each_update_of_two_busy_pages_counts_or_is_reported(browser, node, site):
    pages = [open_phone(browser, site.url, name) for name in ("Mia", "Tom")]
    for page in pages:
        page.run("""window.done = (async (calls = []) => {
            for (let round = 0; round < 300; round++) {
                calls.push(game.set({ n: (game.data.n ?? 0) + 1 }));
                await new Promise((resolve) => setTimeout(resolve, Math.random() * 4));
            }
            return (await Promise.all(calls)).filter(Boolean).length;
        })(), 0""")
    saved = sum(page.run("done") for page in pages)
    assert node.state("CLASS")["n"] == saved


def test_a_write_without_a_read_still_wins_if_it_is_later(browser, node, site):
    mia = open_phone(browser, site.url)
    mia.run("cut()")
    node.state("CLASS")["n"] = 1
    assert mia.run("new Promise((go) => setTimeout(go, 200)).then(() => [game.set({ n: 2 }), mend()][0])")
    assert node.state("CLASS")["n"] == 2


def write_and_show(node, page, value):
    """Let another writer set the key ``n``, and wait until a page's listener has displayed the value."""
    node.state("CLASS")["n"] = value
    page.until(f"shown === {json.dumps(value)}")


@pytest.mark.parametrize(
    ("old", "other", "own", "is_saved"),
    [
        (1, 5, "old + 1", False),
        (None, 5, "(old ?? 0) + 1", False),
        ("a", "ab", "old + 'c'", False),
        ("long " * 9, "other", "'short'", False),
        ("red", "blue", "'green'", True),
        (1, 5, "true", True),
    ],
)
def test_a_late_write_is_an_update_unless_it_is_a_choice(browser, node, site, old, other, own, is_saved):
    node.state("CLASS").update({} if old is None else {"n": old})
    mia = open_phone(browser, site.url)
    mia.run("game.subscribe(() => (window.shown = game.data.n)), window.old = game.data.n, 0")
    write_and_show(node, mia, other)
    write = f"game.set({{ n: {own} }})"
    assert mia.run(f"new Promise((go) => setTimeout(go, 600)).then(() => {write})") is is_saved
    assert (node.state("CLASS")["n"] == other) is not is_saved
    assert mia.run(write)  # the read is forgotten


def test_two_tabs_of_one_guest_lose_no_update(node, site):
    node.state("CLASS")
    with PageClient(site) as page:
        page.send("open", store="state CLASS")
        page.read("store")
        failures = []
        for tab, number in (("a", 1), ("a", 2), ("b", 1)):
            write = {"values": [["n", number]], "at": 1 << 52, "bases": {"n": 0}}
            page.send("write", store="state CLASS", page=tab, id=number, writes=[write])
            failures.append(len(page.read("written")["failures"]))
    assert failures == [0, 0, 1]


def test_a_write_from_old_data_of_a_listener_is_an_update(browser, node, site):
    node.state("CLASS")["n"] = 1
    mia = open_phone(browser, site.url)
    mia.run("game.subscribe((data) => ((window.shown = data.n), (window.first ??= data))), 0")
    write_and_show(node, mia, 5)
    assert mia.run("game.set({ n: first.n + 1 })") is False


@pytest.mark.parametrize(
    "display",
    [
        "game.subscribe(({ n }) => (window.shown = n))",
        "room.subscribe(() => (window.shown = game.data.n))",
        "game.subscribe((data) => queueMicrotask(() => (window.shown = data.n)))",  # as a framework renders
        "game.subscribe(window.draw = () => (window.shown = game.data.n)), draw()",
    ],
)
def test_a_slider_that_displays_its_key_writes_blindly(browser, node, site, display):
    node.state("CLASS").update(n=1, title="Hall")
    mia = open_phone(browser, site.url)
    mia.run(f"{display}, game.data.title")
    write_and_show(node, mia, 2)
    mia.run("cut(), document.body.onclick = () => (window.call = game.set({ n: 9 })), 0")
    node.state("CLASS")["n"] = 3
    assert mia.run("new Promise((go) => setTimeout(go, 200)).then(() => (document.body.click(), mend(), call))")
    assert node.state("CLASS")["n"] == 9


def test_an_assignment_throws_also_outside_strict_mode(browser, node, site):
    values = {"cast": ["Ann"], "light": {"level": 0}}
    node.state("CLASS").update(values)
    mia = open_phone(browser, site.url)
    for target in ("light", "light.level", "cast[0]"):
        sloppy = f"Function('data', 'try {{ data.{target} = 1 }} catch (error) {{ return error.message }}')"
        assert "read-only" in mia.run(f"{sloppy}(game.data)")
        assert "read-only" in mia.run(f"new Promise((go) => game.set((now) => void go({sloppy}(now))))")
    assert mia.run("structuredClone(game.data)") == json.loads(mia.run("JSON.stringify(game.data)")) == values
    assert mia.run("game.data.cast instanceof Array && game.data.light instanceof Object")
    assert mia.run("game.set({ copy: game.data })")
    assert node.state("CLASS")["copy"] == values


def test_bytes_that_a_page_changes_in_place_are_written(browser, node, site):
    state = node.state("CLASS")
    state["raw"] = bytes(3)
    mia = open_phone(browser, site.url)
    mia.run("game.subscribe(({ raw }) => (window.shown = raw.join())), window.held = game.data.raw, held[0] = 1")
    until(lambda: state["raw"] == b"\1\0\0")
    mia.run("held[1] = 2")
    until(lambda: state["raw"] == b"\1\2\0")
    assert mia.run("game.set(({ raw }) => (raw[2]++, { raw }))")
    assert state["raw"] == b"\1\2\1"

    mia.run("held = game.data.raw, 0")
    state["raw"] = b"\7"
    mia.until("shown === '7'")
    mia.run("held[0] = 9")
    mia.until("changes.some(({ lost }) => lost?.[0] === 9)")
    mia.run("structuredClone(0, { transfer: [game.data.raw.buffer] })")
    assert mia.run("game.data.raw.join()") == "7"
    mia.run("game.data.raw[0]++, room.close()")
    until(lambda: state["raw"] == b"\10")


@pytest.mark.parametrize("change", ["data.cast.push('Bo')", "data.light.level = 1", "delete data.cast"])
def test_a_change_of_a_value_that_was_read_throws(browser, node, site, change):
    node.state("CLASS").update(cast=["Ann"], light={"level": 0})
    mia = open_phone(browser, site.url)
    assert mia.run(f"((data) => {{ 'use strict'; try {{ {change} }} catch (e) {{ return e.name }} }})(game.data)") == (
        "TypeError"
    )
    shows(mia, "game", {"cast": ["Ann"], "light": {"level": 0}})


def test_a_page_gets_no_state_while_the_node_does_not_know_it(browser, node, site, monkeypatch):
    has_answered = threading.Event()
    monkeypatch.setattr(InitialSync, "_expects_more", lambda self, now: not has_answered.is_set())
    monkeypatch.setattr("zyre.services.meeting.initial_sync._FETCH_TIMEOUT", 0.1)
    mia = browser.open(site.url)
    mia.until("window.room")
    assert not mia.run("new Promise((go) => setTimeout(go, 1500)).then(() => Boolean(window.game))")
    has_answered.set()
    mia.until("window.game")


def test_records_that_a_page_skips_are_a_gap(browser, node, site):
    log, mia = node.eventlog("CLASS"), open_phone(browser, site.url)
    mia.run("""room.log('CLASS', { latest: 3 }).then((log) => {
        window.seen = [];
        log.subscribe((_, records) => seen.push(...records.map(({ value }) => value)));
        room.on('gap', (gap) => gap.log && seen.push(gap.group));
    })""")
    for number in range(5):
        log.append(number, codec="json")
        mia.until(f"seen.at(-1) === {number}")
    mia.run("cut()")
    for number in range(5, 20):
        log.append(number, codec="json")
    until(lambda: open_phone(browser, site.url, "Tom").run("room.log().then(({ data }) => data.length)") == 20)
    mia.run("mend()")
    mia.until("seen.at(-1) === 19")
    assert mia.run("seen") == [0, 1, 2, 3, 4, "CLASS", 17, 18, 19]


def test_records_that_the_gateway_has_missed_are_a_gap(browser, node, site):
    log, mia = node.eventlog("CLASS", keep=2), open_phone(browser, site.url)
    mia.run("""room.log('CLASS').then((log) => {
        window.seen = [];
        log.subscribe((_, records) => seen.push(...records.map(({ value }) => value)));
        room.on('gap', (gap) => gap.log && seen.push('gap'));
    })""")
    for number in range(1000):
        log.append(number, codec="json")
    mia.until("seen.at(-1) === 999")
    assert "gap" in mia.run("seen")
