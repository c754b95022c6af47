"""Boards, programs in C and Java, and bundled pages of the last release work at today's hosts.

These clients are built into firmware and bundles, so they stay as they are when the computers are upgraded.
"""

import re
import shutil

import pytest

import zyre
import zyre.web
from tests.devices.boards import PROGRAMS, compile_module
from tests.devices.clients import puppets
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE
from tests.support.releases import LAST, ROOT, released
from tests.web.bundlers.project import Project
from tests.web.phones import PAGE, open_phone, shows

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.only_on_linux("cannot build the clients")]

RELEASE = released(LAST)


def build(client, folder):
    """Build the release's puppet of a client, and return its command."""
    sources = RELEASE / "tests/devices/clients"
    if client == "java":
        return [*puppets.compile_java(folder, sources / "Puppet.java"), "Puppet"]
    if client == "c":
        return [puppets.compile_c(folder / "puppet", sources / "puppet.c", include=RELEASE / "c")]
    compile_module(folder, RELEASE)
    return ["env", f"MICROPYPATH={folder}:.frozen", PROGRAMS / "micropython", sources / "micropython_puppet.py"]


@pytest.mark.parametrize("client", puppets.CLIENTS)
def test_a_device_has_topics_functions_and_state(client, stack, tmp_path, port, monkeypatch):
    monkeypatch.setattr(puppets, "ROOT", RELEASE)  # for java/Zyre.java
    command = build(client, tmp_path)
    laptop = stack.enter_context(zyre.Node("laptop", port=port, interface="lo", groups=["HOME"]))
    laptop.function(name="double")(lambda number: 2 * number)
    pressed, state = laptop.subscribe("bulb/pressed"), laptop.state("HOME")
    host = stack.enter_context(zyre.Node("host", port=port, interface="lo", open=True))  # its devices need no key
    host.wait_for("laptop", timeout=PATIENCE)
    stack.enter_context(zyre.devices.serve(host))
    bulb = stack.enter_context(puppets.Puppet(*command, "bulb", str(port), "-"))
    bulb.wait(lambda: bulb.events("ready"))
    laptop.wait_for("bulb", timeout=PATIENCE)

    assert laptop.remote("add", peer="bulb", timeout=PATIENCE)(1, 2) == 3
    assert bulb.do("call", "laptop", "double", "[21]") == 42

    bulb.do("publish", "bulb/pressed", "true")
    assert pressed.get(PATIENCE).value is True
    bulb.do("subscribe", "climate")
    until(lambda: laptop.publish("climate", 21.5))
    bulb.wait(lambda: ("climate", "laptop", 21.5) in bulb.messages())
    laptop.publish("mode", "eco", retain=True)
    bulb.do("subscribe", "mode")
    bulb.wait(lambda: ("mode", "laptop", "eco") in bulb.messages())

    state["light"] = True
    bulb.wait(lambda: True in bulb.changes("light"))
    bulb.do("set", "level", "7")
    until(lambda: state.get("level") == 7)


def test_a_bundled_page_has_messages_functions_and_stores(browser, tmp_path):
    """The module looks for its gateway beside itself, so the copies lie beside today's files, under other names."""
    for path in RELEASE.glob("src/zyre/web/pages/shared/*.js"):
        text = re.sub(r'"\./([\w-]+\.js)"', r'"./old-\1"', path.read_text("utf-8"))
        text = text.replace("import.meta.url", "import.meta.url.replace('/old-', '/')")
        (tmp_path / f"old-{path.name}").write_text(text, "utf-8")
    (tmp_path / "index.html").write_text('<title>Empty</title><script type="module" src="old-zyre.js"></script>')
    with (
        meeting("desk", groups=["A"]) as node,
        zyre.web.serve(node, tmp_path, groups=["A", "B"], functions=["double", "add"]) as site,
    ):
        node.service("double", codec="json")(lambda request: 2 * request.json())
        node.function(name="add")(lambda a, b: a + b)
        page = browser.open(site.url)
        page.until("document.title === 'Empty'")
        page.run("import('./old-zyre.js').then(async ({ join }) => void (window.room = await join('A')))")
        page.run("room.on('shout', ({ name, content }) => room.whisper(name, ...content)), room.set('team', 'red')")
        assert expect(node, zyre.Updated).changed == {"team": "red"}
        node.shout("A", b"\0\xff", "text")
        assert expect(node, zyre.Whisper).content == (b"\0\xff", b"text")
        assert page.run("room.request(room.gateway, 'double', 21)") == 42
        assert page.run("room.remote('add')(1, 2)") == 3
        use_topics(page, node)
        use_stores(page, node)


CHUNKS = {
    "index.html": '<title>Chunks</title><script type="module" src="src/early.js"></script>',
    "src/early.js": 'import("./room.js");',
    "src/room.js": """import { join } from "zyre";
        join("LUNCH").then(async (room) => (await import("./late.js")).greet(room));""",
    "src/late.js": 'export const greet = (room) => room.shout("hello");',
}


@pytest.mark.full
def test_a_build_of_vite_loads_its_chunks_before_and_after_it_joins(browser, tmp_path):
    """The release's module knows nothing of the cookie for a served folder."""
    project = Project(tmp_path)
    shutil.rmtree(package := project.folder / "node_modules/zyre")
    shutil.copytree(RELEASE / "src/zyre/web/pages/shared", package)
    project.write(CHUNKS)
    project.build()
    assert {"room", "late"} <= {path.name.partition("-")[0] for path in project.dist.glob("assets/*.js")}
    with meeting("desk", groups=["LUNCH"]) as node, zyre.web.serve(node, project.dist) as site:
        browser.open(site.url)
        assert expect(node, zyre.Shout).text == "hello"


def use_topics(page, node):
    page.run("void room.subscribe('A', (value) => (window.heard = value))")
    until(lambda: node.publish("A", 21.5) and page.run("window.heard ?? null") == 21.5)
    node.publish("B", "kept", retain=True)
    page.run("void room.subscribe('B', (value) => (window.kept = value))")
    page.until("window.kept === 'kept'")
    subscription = node.subscribe("A")
    page.run("void room.publish('A', { pressed: true })")
    assert subscription.get(PATIENCE).value == {"pressed": True}


def use_stores(page, node):
    page.run("Promise.all([room.state(), room.log()]).then(([game, log]) => void Object.assign(window, { game, log }))")
    game = node.state("A")
    game["scene"] = 1
    page.until("game.data.scene === 1")
    assert page.run("game.set(({ scene }) => ({ scene: scene + 1 }))")
    assert all(page.run("Promise.all([game.counter('n').add(3), game.map('m').set({ a: 4 }), log.append('first')])"))
    until(lambda: (game["scene"], game.counter("n").value, dict(game.map("m"))) == (2, 3, {"a": 4}))
    assert node.eventlog("A").read(since="beginning").get(PATIENCE).json() == "first"
    page.until("log.data[0]?.value === 'first' && room.clock.error < Infinity && room.people.data.length === 1")


WRITE = "[game.counter('n').add(), game.set({ [++number]: 1 }), log.append(number), log.append(-number)]"


@pytest.mark.full
def test_a_page_that_stays_open_during_the_upgrade_loses_no_write(web, browser, tmp_path, monkeypatch):
    def start(checkout, *options):
        monkeypatch.setenv("PYTHONPATH", str(checkout / "src"))
        return web(tmp_path / "class.html", "--no-reload", "--key", "opensesame", "--store", tmp_path / "s", *options)

    (tmp_path / "class.html").write_text(PAGE)
    mia = open_phone(browser, (host := start(RELEASE)).url)
    mia.run("room.log().then((log) => void Object.assign(window, { log, number: 0 }))")
    mia.run(f"cut('in'), room.show({{ team: 'red' }}), window.calls = {WRITE}, 0")
    host.stop()
    mia.run(f"calls.push(...{WRITE})")

    host = start(ROOT, "--http", host.http)
    assert all(mia.run("mend(), Promise.all(calls)"))
    assert mia.run("game.set((now) => ({ 3: now[2] }))")
    tom = open_phone(browser, host.url, "Tom")
    shows(tom, "game", {"1": 1, "2": 1, "3": 1})
    shows(tom, "game.counter('n')", 2)
    assert tom.run("room.log().then(({ data }) => data.map(({ value }) => value))") == [1, -1, 2, -2]
    tom.until("room.people.data.some(({ team }) => team === 'red')")
