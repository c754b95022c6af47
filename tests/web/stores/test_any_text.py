"""Any text is a key or a value, in each call of a page that takes one."""

import json

import pytest

from tests.pages.host import Host
from tests.support.nodes import until
from tests.web.phones import PAGE, open_phone
from zyre.web import serve
from zyre.web.frames import decode_frame, encode_frame, json_text

INHERITED = ["constructor", "__proto__", "toString", "valueOf"]
NAMES = [*INHERITED, "toJSON", "then", "length", "007", "7", "a\ud83c", "a\ud83d", "\udf82", "a\ufffd", "\\ud83c", "🎂"]
TEXTS = [*NAMES, "hasOwnProperty", "", "a\0b", "\u2028\x1b[2J"]

#: For each place: its texts, a call of one page with the text ``t``, and a condition that then holds in another page.
STORED = {
    "key": (TEXTS, "game.set({ [t]: 1 })", "game.data[t] === 1"),
    "value": (TEXTS, "game.map('v').set({ [i]: t })", "game.map('v').data[i] === t"),
    "nested": (TEXTS, "game.map('n').set({ [i]: [{ [t]: t }] })", "game.map('n').data[i]?.[0][t] === t"),
    "decided": (TEXTS, "game.map('d').set((now) => ({ [t]: [now[t] === 1] }))", "game.map('d').data[t]?.[0] === false"),
    "map": (NAMES, "game.map(t).set({ i })", "game.map(t).data.i === i"),
    "counter": (NAMES, "game.counter(t).add(i + 1)", "game.counter(t).data === i + 1"),
    "record": (TEXTS, "log.append({ [t]: t })", "log.data.some(({ value }) => value[t] === t)"),
}
PASSING = {
    "show": (TEXTS, "room.show({ [t]: t })", "room.people.data.some((one) => one[t] === t)"),
    "header": (NAMES, "room.set(t, t)", "[...room.peers.values()].some(({ headers }) => headers[t] === t)"),
    "text": (TEXTS, "room.shout(t)", "heard.some(({ text }) => text === t)"),
    "object": (TEXTS, "room.shout({ [t]: t })", "heard.some(({ json }) => json?.[t] === t)"),
    "service": (NAMES, "room.request('Tom', t)", "heard.some(({ service }) => service === t)"),
    "barrier": (NAMES, "room.clock.barrier(t, 1)", "true"),
    "event": (TEXTS, "room.on(t, () => {})", "true"),
    "file": (NAMES[:9], "room.files.add(new Blob([t]), { name: t })", "room.files.data.some((f) => f.name === t)"),
    "cut name": (["b\ud83c"], "room.files.add(new Blob([t]), { name: t })", "room.files.data.at(-1).name[0] === 'b'"),
}
LISTEN = """room.log().then((log) => {
  Object.assign(window, { log, heard: [] });
  for (const type of ["shout", "request"]) room.on(type, (message) => heard.push(message));
})"""


def test_each_half_is_valid_text_in_python_and_returns_as_it_was():
    texts = [*TEXTS, "\\\ud83c", "\ud83c🎂\udf82", *map(chr, range(0xD800, 0xE000))]
    record, content = decode_frame(json.dumps({"texts": texts, "content": [json.dumps(texts), "[\\ud83c"]}))
    assert len({text.encode() for text in record["texts"]}) == len(set(texts))
    assert (json.loads(content[0]), content[1]) == (record["texts"], b"[\\ud83c")
    for frame in (json_text(record).encode(), encode_frame(record).encode(), encode_frame(record, [b"\xff"])[4:-1]):
        assert json.loads(frame)["texts"] == texts


def listening(browser, url, name):
    page = open_phone(browser, url, name)
    page.run(LISTEN)
    return page


def has_all(page, places):
    for texts, _, condition in places.values():
        page.until(f"{json.dumps(texts)}.every((t, i) => {condition})")


@pytest.mark.slow
@pytest.mark.full
def test_texts_reach_other_pages_and_survive_a_restart(browser, port, tmp_path):
    (page := tmp_path / "class.html").write_text(PAGE)
    (tmp_path / "files").mkdir()
    with Host(page, "--files", tmp_path / "files", port=port) as host:
        mia, tom = (listening(browser, host.url, name) for name in ("Mia", "Tom"))
        for texts, call, _ in (STORED | PASSING).values():
            mia.run(f"(async () => {{ for (const [i, t] of {json.dumps(texts)}.entries()) await {call}; }})()")
        has_all(tom, STORED | PASSING)
        for name in ("", "..", "a/b"):
            assert "another name" in mia.run(f"refusal(room.files.add(new Blob([1]), {{ name: {name!r} }}))")
        assert "Error" not in host.stop()
    with Host(page, port=port) as host:
        has_all(listening(browser, host.url, "Ada"), STORED)


@pytest.mark.slow
def test_decisions_inherit_no_keys_and_programs_get_valid_text(browser, node, tmp_path):
    (page := tmp_path / "class.html").write_text(PAGE)
    state = node.state("CLASS")
    state["words"] = {"a": 1}
    with serve(node, page) as site:
        mia = open_phone(browser, site.url)
        assert mia.run("game.data.words.constructor === Object && game.map('copy').set(game.data)")
        for word in INHERITED * 2:
            mia.run(f"game.map('count').set((now) => ({{ [{word!r}]: (now[{word!r}] ?? 0) + 1 }}))")
        assert dict(mia.run("Object.entries(game.map('count').data)")) == dict.fromkeys(INHERITED, 2)
        uses = "[`${words}`, words.hasOwnProperty('a'), words instanceof Object, structuredClone(words)]"
        assert mia.run(f"window.words = game.data.words, {uses}") == ["[object Object]", True, True, {"a": 1}]

        mia.run("game.set({ best: 'a\\ud83c', 'a\\ud83c': words })")
        assert state["best"].encode().startswith("a\ufffd".encode())
        assert state[state["best"]] == {"a": 1}
        mia.run("join([], { name: 'Tom\\ud83c', headers: { a: '\\ud83c' }, single: false }).then(() => {})")
        until(lambda: "Tom" in [peer.name for peer in node.peers])


@pytest.mark.full
def test_texts_reach_the_program_of_a_page_and_return(browser, port, tmp_path):
    (folder := tmp_path / "echo").mkdir()
    (folder / "index.html").write_text(PAGE)
    (folder / "program.py").write_text(
        "def start(page):\n"
        "    @page.call\n"
        "    def echo(guest, /, body=b'', **fields):\n"
        "        return {name: text.encode().decode() for name, text in fields.items()}\n"
    )
    texts = [*TEXTS, "func", "self", "guest"]
    with Host("--add", folder, "--only", "none", port=port) as host:
        mia = open_phone(browser, host.url)
        for body in ("undefined", "new Uint8Array(1)"):
            call = f"async (t) => (await room.call('echo', {{ [t]: t, body: {body} }}))[t] === t"
            assert all(mia.run(f"Promise.all({json.dumps(texts)}.map({call}))"))
