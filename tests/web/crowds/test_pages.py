"""zyre.js in a crowd, and at a full room."""

import shutil
import sys

import pytest

from tests.support.patience import patience
from tests.web.npm_setup import TOOLS
from tests.web.phones import PAGE, open_phone, reload, shows
from zyre.web import serve

CROWD = PAGE.replace("join([], {", 'join([], { crowd: location.search !== "?name=Ben",').replace(
    "window.changes = [];", 'window.changes = [], window.votes = game.map("votes");'
)
ENTERS = """<!doctype html><title>Room</title><main></main><script type="module">
  import { enter } from "./page.js";
  window.room = await enter({ asks: false });
</script>"""
TOM = "C" * 32


@pytest.fixture
def site(node, tmp_path):
    (tmp_path / "class.html").write_text(CROWD)
    with serve(node, tmp_path / "class.html") as site:
        yield site


def all_count(pages, kind, counts):
    for page in pages:
        page.until(f"[...votes.tally.data.{kind}].sort().join(' ') === {counts!r}")


@pytest.mark.slow
def test_pages_count_the_same_within_and_outside_a_crowd(node, site, browser):
    pages = mia, ben = open_phone(browser, site.url), open_phone(browser, site.url, "Ben")
    votes, uuid = node.state("CLASS").map("votes"), mia.run("room.uuid")
    votes.update({TOM: ["a", 2, "a"], f"{TOM} a b.jpg": True, "D" * 32: b"bytes", "title": "yes"})
    for page in pages:
        page.run("votes.set({ [room.uuid]: 'yes' })")
    all_count(pages, "values", "yes,2")
    all_count(pages, "items", "2,1 a,1")
    all_count(pages, "names", "a b.jpg,1")
    shows(mia, "votes", {uuid: "yes", "title": "yes"})
    ben.until("Object.keys(votes.data).length === 6 && room.people.data.length === 2 && room.peers.size === 2")
    mia.until("votes.tally.data.guests === 3 && room.people.data.length === 1 && room.peers.size === 1")

    mia.run("cut(), void votes.set({ [room.uuid]: 'no' })")
    all_count([mia], "values", "no,1 yes,1")
    ben.run("votes.set({ [room.uuid]: 'no' })")
    mia.run("mend()")
    all_count(pages, "values", "no,2")
    reload(mia)
    all_count(pages, "values", "no,2")
    votes[uuid] = {"is": "not counted"}
    shows(mia, "votes", {uuid: {"is": "not counted"}, "title": "yes"})
    votes[uuid] = None
    shows(mia, "votes", {uuid: None, "title": "yes"})
    votes.clear()
    all_count(pages, "values", "")


@pytest.mark.slow
def test_a_page_in_a_crowd_has_its_colour_and_decides_only_from_keys_that_it_gets(site, browser):
    ben, mia = open_phone(browser, site.url, "Ben"), open_phone(browser, site.url)
    ben.until(f"room.people.data[1]?.color === {mia.run('room.me.color')!r}")
    assert mia.run("votes.set((now) => !now[room.uuid] && !now.seat && { seat: 1 })") is True
    for read in ("Object.keys(now).length", f"now.{TOM} ?? 0"):
        assert mia.run(f"refusal(votes.set((now) => ({{ seat: {read} }})))").startswith("value: In a crowd")


@pytest.mark.full
def test_a_full_room_lets_a_waiting_phone_in(node, tmp_path, browser):
    (tmp_path / "class.html").write_text(ENTERS)
    with serve(node, tmp_path / "class.html", guests=1) as site:
        (mia := browser.open(site.url)).until("window.room")
        (ben := browser.open(site.url)).says("All 1 places are taken. Keep this page open")
        ben.run("window.isSameLoad = true")
        assert "Try again" in ben.run("import('./zyre.js').then(({ join }) => join()).catch(({ message }) => message)")
        mia.run("room.close()")
        ben.until("window.room?.online && isSameLoad && !document.body.innerText.includes('taken')")


@pytest.mark.full
@pytest.mark.timeout(patience(240))
@pytest.mark.skipif(sys.platform != "linux" or not TOOLS.exists(), reason="needs /proc, and the packages from npm")
@pytest.mark.parametrize("kind", ["vote", "talk", "photos"])
def test_all_phones_of_the_benchmark_show_the_exact_result(kind, tmp_path):
    from bench.pages.crowd.__main__ import measure, prepare

    shutil.copytree(TOOLS / "node_modules" / "ws", tmp_path / "node_modules" / "ws")
    (tmp_path / "package.json").write_text('{"type": "module"}')
    prepare(tmp_path)
    assert measure(kind, 20, 0, work=tmp_path).voting > 0
