"""A wrong argument to a function for the authors of pages is used or reported, and never ignored in silence."""

import re
import shutil

import pytest

from tests.support.nodes import until
from zyre.web import serve
from zyre.web.files.client_folder import CLIENT

SHARED = CLIENT
DECLARATIONS = re.sub(r"(?s)/\*\*.*?\*/", "", "".join(path.read_text() for path in sorted(SHARED.rglob("*.d.ts"))))
#: A function or method, and its parameters.
SIGNATURE = re.compile(r"(?m)^(?:export (?:default )?function |  )(\w+)(?:<.*?>)?\(((?:[^()]|\([^()]*\))*)\):")
#: A parameter with options, an event, or one of some words.
FIXED = re.compile(r'\b(?:options|props)\??:|: (?:Type|Tag)\b|: "\w+" \|')
#: A call of each such function. ARGUMENT stands for its options, and WORD for its word.
CALLS = {
    "join": "join([], { ...ARGUMENT, single: false }).then((other) => other.close())",
    "enter": "enter({ ...ARGUMENT, single: false, asks: false })",
    "on": "room.on(WORD, () => {})",
    "off": "room.off(WORD, () => {})",
    "log": "room.log(undefined, ARGUMENT)",
    "remote": "room.remote('add', ARGUMENT)",
    "barrier": "room.clock.barrier('start', 1, ARGUMENT)",
    "map": "state.map('votes', ARGUMENT)",
    "add": "room.files.add(new File(['a'], 'a.txt'), ARGUMENT)",
    "upload": "upload(room, new File(['b'], 'b.txt'), ARGUMENT)",
    "make": "make(WORD)",
    "number": "format.number(1, ARGUMENT)",
    "date": "format.date(1, ARGUMENT)",
    "unit": "format.unit(1, 'meter', WORD)",
    "zyre": "vite(ARGUMENT)",
    "RoomProvider": "hooks.RoomProvider(ARGUMENT)",
    "useSharedState": "hooks.useSharedState(ARGUMENT)",
    "useSharedMap": "hooks.useSharedMap('votes', ARGUMENT)",
    "useCounter": "hooks.useCounter('taps', ARGUMENT)",
    "useLog": "hooks.useLog(ARGUMENT)",
    "useRoomEvent": "hooks.useRoomEvent(WORD, () => {})",
}
#: As much of React as one render of a hook needs.
REACT = """export const createContext = () => ({}), createElement = () => {}, useInsertionEffect = () => {};
export const useContext = () => ({ joined: { room, state } }), useRef = (current) => ({ current });
export const useCallback = (call) => call, useMemo = (call) => call(), useEffect = (call) => call();
export const useState = () => [undefined, () => {}], useReducer = useState, useSyncExternalStore = () => {};"""
PAGE = """<!doctype html><meta charset="utf-8"><main></main>
<script type="importmap">{"imports": {"react": "./react.js"}}</script>
<script type="module">
  import { upload } from "./files.js";
  import * as hooks from "./package/npm/react.js";
  import vite from "./package/npm/vite.js";
  import { enter, format, make } from "./page.js";
  import { join } from "./zyre.js";
  const said = [];
  console.warn = (text) => said.push(text);
  const room = await enter({ asks: false, hideKey: true });
  const state = await room.state();
  Object.assign(window, { upload, hooks, vite, enter, format, make, join, said, room, state });
</script>"""
USED = {
    'make("ul", [make("li")]).outerHTML': "<ul><li></li></ul>",
    'make("li", "Milk", "!").outerHTML': "<li>Milk!</li>",
    'make("ul", {}, [make("li"), [make("li")]], null).outerHTML': "<ul><li></li><li></li></ul>",
    'make("p", {}, make("b", {}, make("i"), "a").childNodes).outerHTML': "<p><i></i>a</p>",
    'make("p", {}, ["Mia", "Tom"], 0).textContent': "Mia,Tom0",
    'make("p", { class: ["a", false, "b"] }).className': "a b",
    'make("p", { className: { a: true, b: false } }).className': "a",
    'make("p", { style: { width: 100, opacity: 0, color: null } }).style.cssText': "width: 100px; opacity: 0;",
    'make("select", { value: "b" }, make("option", "a"), make("option", "b")).value': "b",
    'make("input", { type: "range", value: 150, max: 200 }).value': "150",
}
REPORTED = {
    '"p", { style: { colour: "red" } }': "colour",
    '"p", { style: { width: "wide" } }': "wide",
    '"p", { text: "Hi" }': "textContent",
    '"p", { "data-item": {} }': "data-item",
    '"p", {}, { id: 1 }': "child",
    '"p", {}, false': "false",
    '"select", { value: "c" }, make("option", "a")': '"c"',
}


@pytest.fixture
def page(browser, node, tmp_path):
    folder = tmp_path / "site"
    shutil.copytree(SHARED, folder / "package")
    (folder / "index.html").write_text(PAGE)
    (folder / "react.js").write_text(REACT)
    (tmp_path / "files").mkdir()
    with serve(node, folder, groups=["CLASS"], files=tmp_path / "files", develop=True) as site:
        page = browser.open(site.url)
        page.until("window.said")
        yield page


def reports(page, call):
    """The warnings and the error of a call."""
    return page.run(f"(async () => (said.length = 0, await {call}, said))().catch((error) => [`thrown ${{error}}`])")


def members(interface):
    return set(re.findall(r"(?m)^  (\w+)\??:", re.search(rf"(?s)interface {interface}\b.*?\n}}", DECLARATIONS)[0]))


def test_each_declared_place_has_a_call():
    assert {name for name, parameters in SIGNATURE.findall(DECLARATIONS) if FIXED.search(parameters)} == set(CALLS)


@pytest.mark.slow
def test_each_place_reports_an_unknown_name_once_with_the_valid_ones(page):
    declared = {name: set(re.findall(r"[{;]\s+(\w+)\?:", text)) for name, text in SIGNATURE.findall(DECLARATIONS)}
    declared |= {"join": members("JoinOptions"), "on": members("Events"), "zyre": members("Options")}
    declared["enter"] |= declared["join"]
    declared["RoomProvider"] = members("RoomProviderProps")
    for name, call in CALLS.items():
        call = call.replace("ARGUMENT", "{ wrong: 1 }").replace("WORD", f"'wrong{name}'")
        [report] = reports(page, call)
        assert "wrong" in report, name
        if name == "unit":
            assert report.startswith("thrown RangeError")
            continue
        assert f"{'on' if name == 'useRoomEvent' else name}(): unknown" in report
        assert declared[name] <= set(re.findall(r"\w+", report.partition("Use")[2]))
        assert reports(page, call) == []
    assert reports(page, "room.log(undefined, 5)") == ["room.log(): give the options as { latest }."]


@pytest.mark.slow
def test_make_uses_what_is_plainly_meant_and_reports_the_rest(page):
    for call, result in USED.items():
        assert (reports(page, call), page.run(call)) == ([], result)
    for arguments, word in REPORTED.items():
        [report] = reports(page, f"make({arguments})")
        assert report.startswith("make(): ")
        assert word in report


@pytest.mark.slow
def test_clear_with_a_key_does_not_delete_all_keys(page):
    page.run("state.set({ a: 1, b: 2 })")
    [report] = reports(page, "state.clear('a').then(() => state.clear(['a']))")
    assert "set({ key: undefined })" in report
    assert page.run("({ ...state.data })") == {"a": 1, "b": 2}
    assert reports(page, "state.clear(new Event('click'))") == []
    assert page.run("({ ...state.data })") == {}


@pytest.mark.slow
def test_the_terminal_shows_the_line_of_the_mistake(caplog, request):
    request.getfixturevalue("page")  # only now, because caplog misses what is logged between the setup and the test
    until(lambda: 'index.html:11: Warning: enter(): unknown option "hideKey"' in caplog.text)
