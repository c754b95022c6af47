"""zyre.js and micropython/zyre.py keep the names of each release, and the released zyre.js works at today's gateway."""

import ast
import json
import re

import pytest
from tests.compatibility.interface import losses
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE
from tests.support.releases import RELEASES, ROOT, released

import zyre
import zyre.web

pytestmark = pytest.mark.slow

SHARED = "src/zyre/web/client"
MODULES = ("zyre.js", "page.js", "files.js")
WITH_PAGES = RELEASES[1:]
#: The types of 0dfd30be contain the members and options of eb1b977c.
WITH_TYPES = RELEASES[2:]
WITH_DEVICES = RELEASES[3:]
#: Makes an object of each declared type.
OBJECTS = """(async () => {
    const state = await room.state(), log = await room.log();
    const change = new Promise((resolve) => state.subscribe((_, [change]) => change && resolve(change)));
    await Promise.all([state.set({ a: 1 }), log.append(1), room.files.loaded]);
    const first = (store) => new Promise((resolve) => store.subscribe(([item]) => item && resolve(item)));
    const message = new Promise((resolve) => room.on("whisper", resolve));
    await room.request(room.gateway, "greet");
    window.objects = {
        Room: room, Clock: room.clock, Store: room.people, Person: room.me, Peer: room.peers.get(room.gateway),
        State: state, Section: state, StateMap: state.map("a"), Counter: state.counter("a"), Change: await change,
        Log: log, LogRecord: await first(log), Files: room.files, SharedFile: await first(room.files),
        Message: await message,
    };
})()"""


def declarations(path):
    """Maps each export in a file of types to its text."""
    text = re.sub(r"(?s)/\*.*?\*/|//[^\n]*", "", path.read_text("utf-8"))
    return dict(re.findall(r"(?ms)^export (?:default )?\w+ (\w+)(.*?)(?=^export |\Z)", text))


def javascript_names(root):
    """The entries of the package, its exports, their members, and the options, fields and fixed texts of these."""
    names = set(json.loads((root / SHARED / "package.json").read_text("utf-8"))["exports"])
    for path in (root / SHARED).rglob("*.d.ts"):
        for export, text in declarations(path).items():
            parts = re.split(r"(?m)^  (?!extends )(?:readonly )?(\w+)", text)
            for member, rest in zip(["", *parts[1::2]], parts[::2], strict=True):
                inner = re.findall(r"[{;]\s+(?:readonly )?(\w+)\??:", rest) + re.findall(r'"\w+"', rest)
                names |= {f"{path.name} {export} {member} {name}".strip() for name in ["", *inner]}
    return names


@pytest.mark.parametrize("commit", WITH_TYPES)
def test_the_types_of_javascript_have_all_their_names(commit):
    names = javascript_names(released(commit))
    assert {"zyre.d.ts Room log latest", "zyre.d.ts JoinOptions single"} <= names
    assert names - javascript_names(ROOT) == set()


def test_a_page_finds_all_exports_and_members(browser, tmp_path, home):
    (tmp_path / "index.html").write_text("<title>Empty</title>")
    (home / "plan.txt").write_text("plan")
    with meeting("desk", groups=["A"]) as node, zyre.web.serve(node, tmp_path, groups=["A"], files=home) as site:
        node.service("greet")(lambda request: node.whisper(request.peer, "1") and None)
        page = browser.open(site.url)
        page.until("document.title === 'Empty'")
        for module in MODULES:
            texts = "".join((released(commit) / SHARED / module).read_text("utf-8") for commit in WITH_PAGES)
            exports = {*re.findall(r"(?m)^export (?:async )?\w+ (\w+)", texts)}
            exports |= {*re.findall(r"(\w+)(?:,| })", "".join(re.findall(r"(?m)^export {.*?}", texts)))}
            assert exports - {*page.run(f"import('./{module}').then(Object.keys)")} == set()
        page.run("import('./zyre.js').then(async ({ join }) => void (window.room = await join()))")
        page.run(OBJECTS)
        for commit in WITH_TYPES:
            declared = declarations(released(commit) / SHARED / "zyre.d.ts")
            for kind in page.run("Object.keys(objects)"):
                members = re.findall(r"(?m)^  (?:readonly )?(\w+)[:(<]", declared[kind])
                assert members
                assert page.run(f"{members}.filter((name) => objects.{kind}[name] === undefined)") == [], kind


@pytest.mark.parametrize("commit", WITH_PAGES)
def test_the_released_module_works_at_todays_gateway(commit, browser, tmp_path):
    """As in a page that was bundled with it. The module looks for its gateway beside itself, so the copies lie beside
    today's files, under other names."""
    for path in (released(commit) / SHARED).glob("*.js"):
        text = re.sub(r'"\./([\w-]+\.js)"', r'"./old-\1"', path.read_text("utf-8"))
        text = text.replace("import.meta.url", "import.meta.url.replace('/old-', '/')")
        (tmp_path / f"old-{path.name}").write_text(text, "utf-8")
    (tmp_path / "index.html").write_text("<title>Empty</title>")
    with meeting("desk", groups=["A"]) as node, zyre.web.serve(node, tmp_path, groups=["A"]) as site:
        node.service("double", codec="json")(lambda request: 2 * request.json())
        page = browser.open(site.url)
        page.until("document.title === 'Empty'")
        page.run("import('./old-zyre.js').then(async ({ join }) => void (window.room = await join('A')))")
        page.run("room.on('shout', ({ name, content }) => room.whisper(name, ...content)), room.set('team', 'red')")
        assert expect(node, zyre.Updated).changed == {"team": "red"}
        node.shout("A", b"\0\xff", "text")
        assert expect(node, zyre.Whisper).content == (b"\0\xff", b"text")
        assert page.run("room.request(room.gateway, 'double', 21)") == 42
        if commit in WITH_TYPES:
            use_stores(page, node)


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


def describe_micropython(root):
    """The module in the form of `interface.describe`, from its source: only MicroPython can import it."""
    classes = {}
    for kind in ast.parse((root / "micropython/zyre.py").read_text("utf-8")).body:
        if isinstance(kind, ast.ClassDef) and kind.name[0] != "_":
            members = dict.fromkeys(re.findall(r"\bself\.([a-z]\w*)", ast.unparse(kind)), "value")
            for method in kind.body:
                if isinstance(method, ast.FunctionDef) and not re.match("_[a-z]", method.name):
                    members[method.name] = "value" if method.decorator_list else f"({ast.unparse(method.args)})"
            classes[kind.name] = {"has": members, "bases": list(map(ast.unparse, kind.bases))}
    return {"python": {"zyre": classes}, "commands": {"parameters": {}}}


@pytest.mark.parametrize("commit", WITH_DEVICES)
def test_the_module_for_micropython_has_all_its_names_and_defaults(commit):
    then = describe_micropython(released(commit))
    assert "request" in then["python"]["zyre"]["Device"]["has"]
    assert losses(then, describe_micropython(ROOT)) == []
