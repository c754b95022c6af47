"""``room.state()`` in Chromium, beside Python nodes."""

import json
import time
from contextlib import ExitStack

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.phones import PAGE, open_phone, reload, shows
from tests.web.test_browser import start
from zyre.web import WebLimits, serve

pytestmark = pytest.mark.slow


@pytest.fixture
def page(tmp_path):
    (tmp_path / "class.html").write_text(PAGE)
    return tmp_path / "class.html"


@pytest.fixture
def site(node, page):
    with serve(node, page) as site:
        yield site


def test_pages_and_programs_share_values_maps_and_counters(browser, node, site, port):
    with zyre.Node("stage", interface="lo", port=port) as stage:
        state = stage.state("CLASS")
        state.update(scene=1, picture=b"\x00\xff")
        state.counter("likes").add(2)
        until(lambda: node.state("CLASS").get("scene"))
        mia = open_phone(browser, site.url)
        assert mia.run("[game.data.scene, [...game.data.picture], game.counter('likes').data]") == [1, [0, 255], 2]

        changes = state.map("votes").changes()
        assert mia.run("game.map('votes').set({ ['__proto__']: { a: [1.5, null, 'ü'] }, raw: Uint8Array.of(7) })")
        assert dict(state.map("votes")) == {"__proto__": {"a": [1.5, None, "ü"]}, "raw": b"\x07"}  # confirmed = copied
        assert changes.get(PATIENCE).name == "Mia"
        assert mia.run("Promise.all([1, 2, -0.5].map((amount) => game.counter('likes').add(amount)))") == [True] * 3
        assert state.counter("likes").value == mia.run("game.counter('likes').data") == 4.5
        assert mia.run("game.set({ picture: undefined, scene: 2 })")
        assert (state.copy(), list(state.maps), list(state.counters)) == ({"scene": 2}, ["votes"], ["likes"])

        state["scene"] = 3
        mia.until("game.data.scene === 3")
        assert mia.run("changes.at(-1)") == {"key": "scene", "value": 3, "name": "stage"}
        assert mia.run("game.data === game.data && Object.isFrozen(game.map('votes').data['__proto__'].a)")
        assert mia.run("game.map('votes').clear()")
        assert not state.map("votes")


def test_a_page_destroys_no_value_that_json_cannot_hold(browser, node, site):
    state = node.state("CLASS")
    state.update(rooms={1: "hall"}, odd={"level": float("inf")})
    mia = open_phone(browser, site.url)
    assert mia.run("game.set({ rooms: { ...game.data.rooms, 2: 'bar' } })")
    mia.run("game.set({ odd: { ...game.data.odd, name: 'x' } }).catch(() => false)")
    assert state.copy() == {"rooms": {1: "hall", 2: "bar"}, "odd": {"level": float("inf")}}


def test_mistakes_are_refused_with_a_sentence_and_change_nothing(browser, node, page):
    with serve(node, page, limits=WebLimits(keys=3)) as site:
        mia = open_phone(browser, site.url)
        mia.run("window.circle = {}, circle.self = circle, game.set({ a: 1 })")
        for call, expected in [
            ("game.set({ a: 2, b: NaN })", 'value: "b" was not written: JSON cannot express NaN'),
            ("game.set({ a: [undefined] })", "cannot express undefined"),
            ("game.set({ a: new Date() })", "cannot express a Date"),
            ("game.set({ a: { b: new Map() } })", "cannot express a Map"),
            ("game.set({ a: () => 1 })", "cannot express a Function"),
            ("game.set({ a: Symbol() })", "cannot express a Symbol"),
            ("game.set({ a: circle })", "contains itself"),
            ("game.set({ a: '\\ud83d'.repeat(9000) })", "value: 'a' was not written"),
            ("game.set({ ['\\ud83d'.repeat(200)]: 1 })", "the limit is 1,024"),
            ("game.set({ a: 'x'.repeat(65535) })", 'size: "a" was not written: the value has 65537 bytes'),
            ("game.set('a', 2)", "set() takes an object"),
            ("game.set(async () => ({ a: 2 }))", "must not be async"),
            ("game.set(() => { throw new Error('own mistake') })", "own mistake"),
            ("game.set({ a: 2, b: 1, c: 1, d: 1 })", "size: The shared state is full"),
            ("game.counter('n').add('1')", "give a number"),
            ("game.map('vote', { until: room.clock.now() - 1 }).set({ a: 1 })", 'closed: Too late: "vote"'),
            ("(async () => game.map('vote', { until: Date.now() }))()", "in seconds"),
            ("room.state('SECRET')", "does not include the group SECRET"),
            ("room.log('SECRET')", "does not include the group SECRET"),
            ("room.files.add(new File([], 'a'))", "--files"),
        ]:
            assert expected in mia.run(f"refusal({call})")
            assert mia.run("game.data") == node.state("CLASS").copy() == {"a": 1}
        assert mia.run("changes.filter(({ key }) => key === 'd').at(-1)") == {"key": "d", "lost": 1}
        assert mia.run("game.set({ a: 'x'.repeat(65534) })")
        assert "SECRET" not in node.groups


def test_an_offline_phone_goes_on_and_the_later_write_wins(browser, node, site):
    state = node.state("CLASS")
    mia, tom = open_phone(browser, site.url), open_phone(browser, site.url, "Tom")
    for phone in (mia, tom):
        phone.run("cut()")
    mia.run("window.results = [game.set({ early: 'Mia' }), game.set({ only: 'Mia' }), game.counter('n').add(2)], 1")
    assert mia.run("[game.data, game.counter('n').data]") == [{"early": "Mia", "only": "Mia"}, 2]
    time.sleep(0.01 + mia.run("room.clock.error") + tom.run("room.clock.error"))
    tom.run("window.results = [game.set({ only: 'Tom' }), game.counter('n').add(3)], 1")
    state["early"] = "teacher"
    for phone, results in ((mia, [False, True, True]), (tom, [True, True])):  # Tom's write arrives after Mia's
        assert phone.run("mend(), Promise.all(results)") == results
    for phone in (mia, tom):
        shows(phone, "game", {"early": "teacher", "only": "Tom"})
        shows(phone, "game.counter('n')", 5)
    assert mia.run("changes.filter(({ lost }) => lost)") == [
        {"key": "early", "value": "teacher", "name": "teacher", "lost": "Mia"}
    ]


def test_a_key_can_be_written_while_its_deletion_is_on_its_way(browser, node, site):
    mia = open_phone(browser, site.url)
    assert mia.run("game.set({ a: 1 })")
    mia.run("cut(), game.clear(), new Promise(setTimeout)")
    assert mia.run("(window.result = game.set({ a: 2 })), mend(), result")
    assert node.state("CLASS").copy() == {"a": 2}


def test_writes_count_once_if_their_answers_are_lost_and_survive_a_reload(browser, node, site):
    state, mia = node.state("CLASS"), open_phone(browser, site.url)
    mia.run(
        "cut('in'), window.result = game.set(({ n = 0 }) => ({ n: n + 1 })), window.next = game.counter('c').add(), 1"
    )
    until(lambda: state.get("n"))
    assert mia.run("mend(), Promise.all([result, next])") == [True, True]
    mia.run("cut('in'), game.counter('c').add(10), 1")
    until(lambda: state.counter("c").value > 10)
    mia.run("game.counter('c').add(100), game.set({ unsent: true }), 1")
    reload(mia)
    assert mia.run("game.counter('c').add(1000)")
    assert (state.copy(), state.counter("c").value) == ({"n": 1, "unsent": True}, 1111)
    assert mia.run("game.counter('c').data") == 1111


def test_unsent_writes_of_closed_tabs_are_sent_by_the_next_one(browser, node, site):
    first = open_phone(browser, site.url)
    second = open_phone(browser, site.url, beside=first)
    for number, tab in enumerate((first, second), 1):
        assert tab.run(f"cut(), game.set({{ a: {number} }}), game.counter('n').add({number}), room.unsent") == 2
    for tab in (first, second):
        tab.run("dispatchEvent(new Event('pagehide'))")  # it stays, and sends the same writes later
    third = open_phone(browser, site.url, beside=first)
    for tab in (third, first, second):
        tab.run("mend()")
        tab.until("room.online && !room.unsent")
    assert (node.state("CLASS").copy(), node.state("CLASS").counter("n").value) == ({"a": 2}, 3)


def test_a_phone_that_wakes_up_gets_only_what_it_misses(browser, node, page):
    state = node.state("CLASS")
    state.update({f"key {number}": "x" * 100 for number in range(5000)})
    with serve(node, page, limits=WebLimits(patience=0.1)) as site:
        mia = open_phone(browser, site.url)
        assert mia.run("Object.keys(game.data).length") == 5000
        mia.run("cut(), dispatchEvent(new Event('offline')), frames_.length = changes.length = 0")
        until(lambda: site.guests == 0)  # it sleeps for longer than its session stays
        for number in range(1000):
            state["key 1"] = number
        del state["key 2"]
        tom = open_phone(browser, site.url, "Tom")
        tom.until("game.data['key 1'] === 999 && !game.data['key 2']")
        mia.run("mend()")
        mia.until("changes.length")
        frames = [json.loads(frame) for frame in mia.run("frames_") if frame[0] == "{"]
        items = [item for frame in frames if frame.get("store") == "state CLASS" for item in frame["items"]]
        assert [item[1] for item in items] == mia.run("changes.map(({ key }) => key)") == ["key 1", "key 2"]


@pytest.mark.full
def test_no_place_is_given_twice_by_several_gateways(browser, node, site, page, port):
    take = """window.results = Promise.all([...Array(30).keys()].map((number) => game.map("places").set(
        (now) => Object.keys(now).length < 50 && { [`${room.name} ${number}`]: Object.keys(now).length }))), 1"""
    with ExitStack() as stack:
        others = [stack.enter_context(zyre.Node(name, interface="lo", port=port)) for name in ("second", "third")]
        sites = [site, *(stack.enter_context(serve(other, page)) for other in others)]
        until(lambda: all(len(one._app.gateway.access.site.others) == 2 for one in sites))
        phones = [open_phone(browser, one.url, f"P{number}") for number, one in enumerate(sites * 2)]
        for phone in phones:
            phone.run(take)
        assert sum(sum(phone.run("results")) for phone in phones) == 50
        until(lambda: len(node.state("CLASS").map("places")) == 50)
        assert sorted(node.state("CLASS").map("places").values()) == list(range(50))


def test_links_write_all_only_their_own_or_nothing(browser, node, site):
    node.state("CLASS")["title"] = "Trip"
    own, nothing = site.invite(rights="own").url, site.invite(read_only=True).url
    host, mia, tom = (open_phone(browser, *one) for one in ((site.url, "Host"), (own, "Mia"), (own, "Tom")))
    wall = open_phone(browser, nothing, "Wall")
    assert [page.run("room.rights") for page in (host, mia, wall)] == ["all", "own", "nothing"]
    assert mia.run("game.set({ seat: 1 }).then(() => game.set({ seat: 2 }))")
    tom.until("game.data.seat === 2")
    assert "'seat' belongs to Mia" in tom.run("refusal(game.set({ free: 1, seat: 3 }))")
    assert "'seat' belongs to Mia" in tom.run("refusal(game.set(() => ({ seat: undefined })))")
    assert "'title' belongs to the host" in tom.run("refusal(game.set({ title: 'Mine' }))")
    assert "another guest" in tom.run(f"refusal(game.set({{ '{mia.run('room.uuid')}': 'no' }}))")
    assert tom.run("game.set((now) => ({ ...now, bench: 1 }))")
    assert "read-only" in wall.run("refusal(game.set({ free: 1 }))")
    assert host.run("game.set({ seat: undefined })")
    shows(wall, "game", {"bench": 1, "title": "Trip"})
    shows(tom, "game", {"bench": 1, "title": "Trip"})


@pytest.mark.full
def test_pages_go_on_when_the_program_closes_the_state(browser, node, site, tmp_path):
    mia = open_phone(browser, site.url)
    with node.state("CLASS") as state:
        state["gone"] = 1
        mia.until("game.data.gone")
    assert mia.run("game.set({ new: 1 })")
    shows(mia, "game", {"new": 1})


def test_a_killed_gateway_loses_nothing_that_was_confirmed(browser, page, port):
    command, url = start(page, "--http", port, port=0)
    with command:
        mia = open_phone(browser, url)
        mia.run("room.log().then((log) => (window.log = log))")
        assert mia.run("Promise.all([game.set({ a: 1 }), game.counter('n').add(5), log.append('one')])") == [True] * 3
        command.process.kill()
        mia.until("!room.online")
        mia.run("window.later = Promise.all([game.set({ b: 2 }), game.counter('n').add(), log.append('two')]), 1")
    command, same = start(page, "--http", port, port=0)
    with command:
        assert (same, mia.run("later")) == (url, [True] * 3)
        other = open_phone(browser, url)
        assert other.run("[game.data, game.counter('n').data]") == [{"a": 1, "b": 2}, 6]
        assert other.run("room.log().then(({ data }) => data.map(({ name, value }) => name + value))") == [
            "Miaone",
            "Miatwo",
        ]
    command, same = start(page, "--http", port, "--fresh", port=0)
    with command:
        shows(mia, "game", {})


@pytest.mark.full
@pytest.mark.only_on_linux("cannot limit the files of another process")
def test_a_full_disk_refuses_writes_until_there_is_room(browser, page, port):
    import resource

    command, url = start(page, "--http", port, port=0)
    with command:
        mia = open_phone(browser, url)
        mia.run("room.log().then((log) => (window.log = log))")
        assert mia.run("game.set({ a: 1 })")
        usual = resource.prlimit(command.process.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(command.process.pid, resource.RLIMIT_FSIZE, (1, usual[1]))
        for call in ("game.set({ a: 2 })", "game.counter('n').add()", "log.append(1)", "log.append(2)"):
            assert mia.run(f"refusal({call})").startswith("disk: ")
        assert mia.run("[game.data, game.counter('n').data]") == [{"a": 1}, 0]
        resource.prlimit(command.process.pid, resource.RLIMIT_FSIZE, usual)
        until(lambda: mia.run("refusal(game.counter('n').add(7))") is True)
        command.process.kill()
    command, url = start(page, "--http", port, port=0)
    with command:
        assert open_phone(browser, url).run("[game.data, game.counter('n').data]") == [{"a": 1}, 7]
