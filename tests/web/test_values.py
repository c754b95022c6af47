"""A dict means the same in Python and in Chromium, or its sender gets an error."""

import pytest

import zyre
from tests.pages.host import Host
from tests.support.nodes import expect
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


@pytest.mark.full
def test_a_rounded_integer_in_the_result_of_a_call_is_named(browser, port, tmp_path):
    (folder := tmp_path / "ids").mkdir()
    (folder / "index.html").write_text(phones.PAGE)
    (folder / "program.py").write_text(
        "def start(page):\n    @page.call\n    def draw(guest):\n        return {'id': 2**53 + 1}\n"
    )
    with Host("--add", folder, "--only", "none", port=port) as host:
        phones.open_phone(browser, host.url).run("room.call('draw')")
        assert "at ['id'] in the result of the call 'draw'" in host.stop()


def test_a_rounded_integer_is_named(browser, node, tmp_path, caplog):
    (tmp_path / "index.html").write_text(PAGE)
    node.service("count", codec="json")(lambda request: 2**53 + 1)
    with serve(node, tmp_path, groups=["G"], functions=["count"]) as site:
        page = browser.open(site.url)
        page.until("window.room")
        mia = node.wait_for("Mia", timeout=PATIENCE)
        node.whisper(mia, {"t": 2**53 + 1})
        node.whisper(mia, b'{"unchecked": 9007199254740993}')  # as from a plain peer, or from another site
        page.until("window.got?.unchecked === 2 ** 53")
        page.run(f"room.request('{node.uuid}', 'count', {{}}).then(() => (window.done = true)), 1")
        page.until("window.done")
    named = [message.split(" in ")[0] for message in caplog.messages if "pages round" in message]
    assert named == [f"pages round the integer{at}" for at in (" at ['t']", " at ['unchecked']", "")]


def test_a_rounded_integer_in_shared_data_is_named(browser, node, tmp_path, caplog):
    (tmp_path / "index.html").write_text(PAGE)
    with serve(node, tmp_path, groups=["G"]) as site:
        node.state("G")["started"] = 2**53 + 1
        node.eventlog("G").append({"t": 2**53 + 1})
        page = browser.open(site.url)
        page.until("window.room")
        page.run("Promise.all([room.state('G'), room.log('G')]).then(() => (window.done = true)), 1")
        page.until("window.done")
    assert "at ['started'] in the state of 'G'" in caplog.text
    assert "at ['t'] in the event log of 'G'" in caplog.text


def test_a_page_that_changes_a_value_leaves_its_integers_whole(browser, node, tmp_path):
    (tmp_path / "index.html").write_text(phones.PAGE)
    large = 2**60 + 1
    task = {"begin": large, "end": large + 1, "ids": [-large, 2**53 + 1, 10**30 + 1], "done": False}
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        (state := node.state("CLASS")).update(task=task, bare=large, alike=[large, large + 1])
        page = phones.open_phone(browser, site.url)
        page.run("game.set(({ task, bare }) => ({ task: { ...task, done: true }, bare: [bare, 7] }))")
        refusal = page.run("refusal(game.set({ alike: [...game.data.alike, 7] }))")
        assert f"cannot tell {large} from {large + 1}" in refusal
        assert state.copy() == {"task": task | {"done": True}, "bare": [large, 7], "alike": [large, large + 1]}
