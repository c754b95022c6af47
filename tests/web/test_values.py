"""A dict means the same in Python and in Chromium, or its sender gets an error."""

import json

import pytest

import zyre
from tests.pages.host import Host
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.web import phones
from zyre.web import serve

pytestmark = pytest.mark.slow

PAGE = """<script type="module">
import { join } from "./zyre.js";
window.room = await join(["G"], { name: "Mia" });
room.on("whisper", (event) => (window.got = event.json));
</script>"""


def test_both_directions(browser, node, tmp_path):
    numpy = pytest.importorskip("numpy")
    (tmp_path / "index.html").write_text(PAGE)
    with serve(node, tmp_path, groups=["G"]) as site:
        node.join("G")
        page = browser.open(site.url)
        page.until("window.room")
        mia = node.wait_for("Mia", timeout=PATIENCE)
        with pytest.raises(zyre.InvalidPayload, match="nan at"):
            node.whisper(mia, {"t": float("nan")})
        node.whisper(mia, {"t": numpy.float32(1.5), "on": numpy.bool_(True), "icon": "\U0001f321"})
        page.until("window.got")
        assert page.run("got") == {"t": 1.5, "on": True, "icon": "\U0001f321"}
        assert 'NaN, as in "t"' in page.run(
            "(() => { try { room.shout({ t: NaN }) } catch (e) { return e.message } })()"
        )
        page.run("room.shout(got), 1")
        assert expect(node, zyre.Shout).json() == page.run("got")


LARGE = {"t": 2**60 + 1, "ids": [-(2**53) - 1, 2**53, 10**30 + 1], "float": 1e20, "text": f'"[{2**60 + 1}]\\'}
IS_LARGE = """(({ t, ids, float }) => t === 2n ** 60n + 1n && ids[0] === -(2n ** 53n) - 1n && ids[1] === 2 ** 53
    && ids[2] === 10n ** 30n + 1n && float === 1e20)"""


def assert_is_large(value):
    assert json.dumps(value) == json.dumps(LARGE)  # unlike ==, this tells 1e20 from 10**20


@pytest.mark.full
def test_a_call_keeps_large_integers(browser, port, tmp_path):
    (folder := tmp_path / "ids").mkdir()
    (folder / "index.html").write_text(phones.PAGE)
    (folder / "program.py").write_text(
        "def start(page):\n    @page.call\n    def after(guest, id: int):\n        return id + 1\n"
    )
    with Host("--add", folder, "--only", "none", port=port) as host:
        page = phones.open_phone(browser, host.url)
        assert page.run("room.call('after', { id: 2n ** 60n }).then(String)") == str(2**60 + 1)


def test_messages_keep_large_integers(browser, node, tmp_path, caplog):
    (tmp_path / "index.html").write_text(PAGE)
    node.function(name="after")(lambda number: number + 1)
    with serve(node, tmp_path, groups=["G"], functions=["after"]) as site:
        node.join("G")
        page = browser.open(site.url)
        page.until("window.room")
        node.whisper(node.wait_for("Mia", timeout=PATIENCE), LARGE)
        page.until(f"window.got && {IS_LARGE}(got)")
        page.run("room.shout(got), 1")
        assert_is_large(expect(node, zyre.Shout).json())
        assert page.run("room.remote('after')(2n ** 60n).then(String)") == str(2**60 + 1)
    assert not caplog.messages


def test_shared_data_keeps_large_integers(browser, node, tmp_path):
    (tmp_path / "index.html").write_text(phones.PAGE)
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        (state := node.state("CLASS")).update(task=LARGE, alike=[2**60 + 1, 2**60 + 2])
        node.eventlog("CLASS").append(LARGE)
        page = phones.open_phone(browser, site.url)
        assert page.run(f"{IS_LARGE}(game.data.task)")
        assert page.run(f"room.log().then(({{ data }}) => {IS_LARGE}(data[0].value))")
        assert page.run("game.set(({ alike }) => ({ alike: [...alike, alike[1] + 1n, 7n] }))")
        assert state["alike"] == [2**60 + 1, 2**60 + 2, 2**60 + 3, 7]
        page.run("room.show(game.data.task)")
        other = phones.open_phone(browser, site.url, "Tom")
        other.until(f"room.people.data.some((one) => one.ids && {IS_LARGE}(one))")
        page.run("cut(), void game.set({ copy: game.data.task })")
        phones.reload(page)  # the next page sends the stored write
        until(lambda: "copy" in state)
        assert_is_large(state["copy"])


def test_an_older_page_that_changes_a_value_leaves_its_integers_whole(browser, node, tmp_path):
    """Such a page rounds what it reads, and doesn't mark its batches as exact."""
    (tmp_path / "index.html").write_text(phones.PAGE)
    large = 2**60 + 1
    task = {"begin": large, "end": large + 1, "ids": [-large, 2**53 + 1, 10**30 + 1], "done": False}
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        (state := node.state("CLASS")).update(task=task, bare=large, alike=[large, large + 1])
        page = phones.open_phone(browser, site.url)
        page.run("""{
            const { send } = WebSocket.prototype;
            WebSocket.prototype.send = function (frame) {
                send.call(this, JSON.stringify({ ...JSON.parse(frame), exact: undefined }));
            };
        }; 0""")
        page.run("game.set(({ task, bare }) => ({ task: { ...task, done: true }, bare: [bare, 7] }))")
        refusal = page.run("refusal(game.set({ alike: [...game.data.alike, 7] }))")
        assert f"cannot tell {large} from {large + 1}" in refusal
        assert state.copy() == {"task": task | {"done": True}, "bare": [large, 7], "alike": [large, large + 1]}
