"""A page in Chromium follows the rules that programs have for shared data."""

import threading

import pytest

from tests.support.nodes import until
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
