"""A write that a page has accepted is delivered once, or its program is told."""

import json
from urllib.parse import urlsplit

import pytest

from tests.support.nodes import until
from tests.web.engines import in_engines
from tests.web.phones import PAGE, STORED, crash, open_phone, reload, shows
from tests.web.test_browser import start
from zyre.web import WebLimits, serve

pytestmark = pytest.mark.slow

LISTEN = "window.told = [], room.on('refused', (event) => told.push(event)); window.game ="
OFFLINE = "cut(), dispatchEvent(new Event('offline'))"
FILL = """for (let size = 1 << 22, number = 0; size; number++)
    try { localStorage[number] = "x".repeat(size); } catch { size >>= 1; }"""


@pytest.fixture
def page(tmp_path):
    (tmp_path / "class.html").write_text(PAGE.replace("window.game =", LISTEN))
    return tmp_path / "class.html"


@pytest.fixture
def site(node, page):
    with serve(node, page, limits=WebLimits(keys=8)) as site:
        yield site


def test_close_sends_what_waits_and_ends_every_promise(browser, node, site):
    mia, state = open_phone(browser, site.url), node.state("CLASS")
    calls = "window.calls = [game.set({ a: 1 }), game.set(({ a }) => ({ b: a + 1 })), game.counter('n').add()]"
    assert mia.run(f"{calls}, room.close(), Promise.all([...calls, room.online])") == [True, True, True, False]
    assert state.copy() == {"a": 1, "b": 2}
    assert mia.run("refusal(game.set({ a: 2 }))").startswith("left: ")

    reload(mia)
    mia.run(f"{OFFLINE}, {calls}, room.shout('hello'), calls.push(room.sent(), room.log())")
    errors = mia.run("room.close(), Promise.all(calls.map(refusal))")
    assert [error.partition(":")[0] for error in errors] == ["kept", "left", "kept", "kept", "left"]
    mia.run("mend(), join().then(() => 0)")  # it opens no store
    until(lambda: state.counter("n").value == 2)


@pytest.mark.full
@pytest.mark.parametrize("full", [{"local"}, {"database"}, {"local", "database"}], ids=["local", "database", "both"])
def test_a_write_survives_one_full_storage_and_the_program_hears_of_two(browser, node, site, full):
    mia = browser.open(site.url.partition("#")[0] + "zyre.css")
    mia.until("location.host")
    if "database" in full:
        mia.call("Storage.overrideQuotaForOrigin", origin=f"http://{urlsplit(site.url).netloc}", quotaSize=1)
    if "local" in full:
        mia.run(FILL)
    tab = open_phone(browser, site.url, beside=mia)
    tab.run(f"{OFFLINE}, game.set({{ a: 1 }}), 0")
    if len(full) == 2:
        tab.until("room.unstored && told[0].what === 'storage'")
        tab.run("mend()")
        tab.until("!room.unstored")
    else:
        crash(tab)
        tab = open_phone(browser, site.url, beside=mia)
    until(lambda: node.state("CLASS").get("a"))
    until(lambda: not tab.run(STORED))


@pytest.mark.full
def test_the_next_page_hears_of_refused_and_damaged_writes_and_sends_the_others(browser, node, site):
    mia = open_phone(browser, site.url)
    mia.run("cut(), game.set({ ...[...'too many keys'] }), game.set({ cut: 1 }), game.set({ whole: 1 }), 0")
    mia.run("""import("./zyre-storage.js").then(async ({ load, store }) => {
        for (const [key, text] of await load("")) if (text.includes("cut")) store(key, text.slice(0, 40));
    })""")
    reload(mia)
    mia.until("told.length === 2")
    damaged, refused = mia.run("told")
    assert "damaged" in damaged["why"]
    assert ("is full" in refused["why"], refused["write"]["values"][0]) == (True, ["0", "t"])
    assert node.state("CLASS").copy() == mia.run("game.data") == {"whole": 1}


@pytest.mark.full
def test_a_tab_learns_of_a_refusal_that_another_tab_got_for_it(browser, site):
    mia = open_phone(browser, site.url)
    mia.run("cut(), window.result = refusal(game.set({ ...[...'too many keys'] })), 0")
    mia.run(STORED)
    second = open_phone(browser, site.url, beside=mia)
    second.until("told.length")
    mia.run("game.set({ a: 1 }), 0")
    second.until("game.data.a && !room.unsent")
    assert mia.run("mend(), result").startswith("size: ")


@pytest.mark.full
def test_batches_of_the_earlier_form_count_once_and_leave_local_storage(browser, node, site):
    mia = open_phone(browser, site.url)
    add = {"section": "+n", "base": [0, 0], "at": 1, "size": 300}
    stores = {
        "state CLASS": [[add | {"amount": 1}], [add | {"amount": 10}]],
        "log CLASS": [[{"value": "a", "size": 3}, {"value": "b", "size": 3}], [{"value": "c", "size": 3}]],
    }
    for _ in range(2):
        for store, writes in stores.items():
            batches = [{"page": "ab", "id": id, "made": 1, "writes": some} for id, some in enumerate(writes, 1)]
            owner = f"JSON.stringify([localStorage.zyre.slice(0, 8), location.hash.slice(1), {store!r}])"
            mia.run(f"localStorage[`zyre-writes ${{{owner}}} ab`] = {json.dumps(batches)!r}")
        mia.until("!Object.keys(localStorage).some((name) => name.startsWith('zyre-writes'))")
    assert node.state("CLASS").counter("n").value == 11
    assert [record.json() for record in node.eventlog("CLASS").read().at_hand()] == ["a", "b", "c"]
    mia.run(f"""localStorage['zyre-writes ["ab","replaced","log CLASS"] ab'] = {json.dumps(batches)!r}""")
    reload(mia)
    mia.until("told.map(({ what, write }) => what[0] + write.value).join() === 'sa,sb,sc'")


@pytest.mark.full
def test_nothing_from_before_a_fresh_start_returns(browser, page, port):
    command, url = start(page, "--http", port, "--no-reload", port=0)
    with command:
        mia, tom = open_phone(browser, url), open_phone(browser, url, "Tom")
        mia.run("game.counter('n').add(5)")
        for phone in (mia, tom):
            phone.run("cut(), window.result = refusal(game.counter('n').add(10)), game.set({ old: 1 }), 0")
        crash(tom)
    command, url = start(page, "--http", port, "--no-reload", "--fresh", port=0)
    with command:
        assert mia.run("mend(), result").startswith("fresh: ")
        tom = open_phone(browser, url, "Tom", beside=tom)
        tom.until("told.length === 2")
        assert mia.run("game.counter('n').add()")
        shows(tom, "game.counter('n')", 1)
        assert tom.run("game.data") == {}


def test_snapshots_of_a_large_map_stay_as_they_were_and_take_any_key(browser, node, page):
    node.state("CLASS").update({f"k{number}": number for number in range(6000)})
    with serve(node, page) as site:
        mia = open_phone(browser, site.url)
        mia.run("""window.all = [...Array(600).keys()].map((number) => {
            game.set({ [`k${number}`]: undefined, a: number });
            return game.data;
        }), 0""")
        assert mia.run("all.every((data, at) => data.a === at && !(`k${at}` in data) && data[`k${at + 1}`])")
        expected = {"a": 300} | {f"k{number}": number for number in range(301, 6000)}
        assert mia.run("Object.entries(all[300])") == sorted(map(list, expected.items()))
        assert mia.run("Object.isFrozen(all[1]) && all[2].hasOwnProperty('a') && all[3].constructor === Object")
        for word in ("constructor", "__proto__", "hasOwnProperty"):
            assert mia.run(f"game.set((now) => !now.hasOwnProperty('b') && {{ a: '{word}' }})")
            claim = f"game.set((now) => !now['{word}'] && {{ ['{word}']: 1 }})"
            assert [mia.run(claim), mia.run(claim)] == [True, False]


@pytest.mark.full
def test_a_page_hears_of_writes_that_it_cannot_send(browser, node, site):
    mia = open_phone(browser, site.url)
    mia.run("cut(), game.set({ a: 1 }), game.set(() => ({ b: 1 })), 0")
    crash(mia)
    other_link = open_phone(browser, site.invite().url, beside=mia)
    other_link.until("told[0].what === 'stranded'")
    assert not node.state("CLASS")
    same_link = open_phone(browser, site.url, beside=mia)
    same_link.until("told[0].write.isDecision && !room.unsent")
    assert node.state("CLASS").copy() == {"a": 1}


@pytest.mark.full
@in_engines()
def test_each_engine_keeps_writes_in_its_database_and_those_of_the_last_moment(browser, node, site):
    mia, state = open_phone(browser, site.url), node.state("CLASS")
    mia.run("cut(), game.counter('n').add(1), 0")
    assert (mia.run(STORED), mia.run("Object.keys(localStorage).some((key) => key.includes('unsent'))")) == (1, False)
    mia.run("addEventListener('pagehide', () => game.counter('n').add(10)), 0")
    reload(mia)
    until(lambda: state.counter("n").value == 11 and not mia.run(STORED))


@pytest.mark.full
def test_an_open_page_stores_its_writes_again_when_the_database_is_deleted(browser, site):
    mia = open_phone(browser, site.url)
    assert mia.run(f"cut(), game.set({{ a: 1 }}), {STORED}") == 1
    mia.call("Storage.clearDataForOrigin", origin=mia.run("origin"), storageTypes="indexeddb")
    until(lambda: mia.run(STORED) == 1)
    mia.run("new Promise((resolve) => (indexedDB.deleteDatabase('zyre').onsuccess = () => resolve()))")
    crash(mia)
    shows(open_phone(browser, site.url, beside=mia), "game", {"a": 1})


@pytest.mark.full
def test_the_writes_of_two_offline_tabs_keep_their_order(browser, site):
    tabs = [first := open_phone(browser, site.url), open_phone(browser, site.url, beside=first)]
    for tab in tabs:
        tab.run(f"room.log().then((log) => ((window.log = log), {OFFLINE}))")
    made = 0
    for number, tab in enumerate(tabs * 2):
        tab.until(f"room.clock.now() > {made}")
        made = tab.run(f"log.append({number}), game.set({{ a: [0, 1, 2][{number}] }}), room.clock.now()")
    assert first.run("refusal(room.clock.barrier('go', 2, { timeout: 0.1 }))").startswith("barrier: ")
    crash(first)
    tab.run("mend()")
    tab.until("log.data.length === 4 && !room.unsent")
    assert tab.run("game.data") == {}, "an earlier write of another tab does not undo the deletion"
    assert tab.run("log.data.map(({ value }) => value)") == [0, 1, 2, 3]


@pytest.mark.full
def test_a_new_record_follows_those_from_before_the_clock_went_back(browser, node, site, monkeypatch):
    log = node.eventlog("CLASS")
    with monkeypatch.context() as patch:
        patch.setattr(log, "_next_time", lambda: int((node.clock.now() + 3600) * 1e6))
        log.append(0)
    mia = open_phone(browser, site.url)
    mia.run("room.log().then((log) => void (window.log = log))")
    mia.until("log.data.length")
    assert mia.run("log.append(1), log.append(2).then(() => log.data.map(({ value }) => value))") == [0, 1, 2]
