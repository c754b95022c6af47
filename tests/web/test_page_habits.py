"""Properties of zyre.js that pages rely on without naming them. The tests share one browser and one site."""

import shutil
import subprocess

import pytest

from tests.pages.host import Host
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT
from tests.web.browser import Browser
from tests.web.conftest import chromium_options
from tests.web.phones import PAGE, open_phone, reload

pytestmark = pytest.mark.full

#: The page has a module of its own, with the name of one that zyre.js loads.
OWN_MODULE = "zyre-storage.js"
#: A phone is locked for ten minutes, in which performance.now() stands still.
SLEEP = """{
  const wall = Date.now;
  const hide = (value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  };
  hide(true);
  Date.now = () => wall() + 6e5;
  hide(false);
}"""
PROGRAM = """
const { join } = await import(process.argv[1]);
const room = await join([], { url: process.argv[2] });
const [game, log] = [await room.state(), await room.log()];
room.clock.barrier("start", 2);
room.close();
game.set({ late: 1 }), game.counter("late").add(), log.append(1);
setTimeout(() => console.log("went on"));
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    (folder / "index.html").write_text(PAGE)
    (folder / OWN_MODULE).write_text("export const score = 3;")
    store = tmp_path_factory.mktemp("store")
    with Host(folder, "--group", "GAME", "--no-reload", "--store", store, port=unused_port()) as host:
        yield host


@pytest.fixture(scope="module")
def shared_browser():
    with Browser(*chromium_options()) as browser:
        yield browser


@pytest.fixture(scope="module")
def mia(shared_browser, site):
    return open_phone(shared_browser, site.url)


def test_a_page_gets_its_own_module(mia):
    assert mia.run(f"import('./{OWN_MODULE}').then(({{ score }}) => score ?? null)") == 3


def test_data_people_and_headers_are_plain_objects(mia):
    objects = "[game.data, game.map('m').data, room.me, room.peers.get(room.gateway).headers]"
    assert mia.run(f"{objects}.map((one) => Object.getPrototypeOf(one) === Object.prototype)") == [True] * 4
    assert mia.run("game.set((now) => ({ text: now.toString() })).then(() => game.data.text)") == "[object Object]"


def test_a_large_map_can_be_cloned(mia):
    fill = "game.map('pixels').set({ ...Array(5001).fill(0) })"
    assert mia.run(f"{fill}.then(() => Object.keys(structuredClone(game.map('pixels').data)).length)") == 5001


@pytest.mark.parametrize(
    ("is_done", "write"),
    [("game.data.host", "game.set((now) => !now.host && { host: room.uuid })"), ("log.data.length", "log.append(1)")],
)
def test_a_listener_of_the_room_is_not_called_again_by_its_own_unsent_write(mia, is_done, write):
    script = f"""room.log().then(async (log) => {{
      let calls = 0;
      const stop = room.subscribe(() => {is_done} || (++calls < 5 && {write}));
      for (let step = 0; step < 20; step++) await null;
      stop();
      return calls;
    }})"""
    assert mia.run(script) == 1


def test_shown_fields_end_with_a_reload(mia):
    mia.run("room.show({ typing: true }), game.counter('shown').add()")
    reload(mia)
    assert mia.run("room.show({ seat: 1 }), [room.me.seat, 'typing' in room.me]") == [1, False]


def test_an_alarm_rings_in_a_phone_that_wakes_up_offline(mia):
    mia.run(f"cut(); room.clock.at(room.clock.now() + 590, () => (window.rang = true)); {SLEEP}")
    mia.until("window.rang")
    mia.run("mend()")


@pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js")
def test_a_program_survives_the_calls_that_end_with_its_room(site):
    module = (ROOT / "src/zyre/web/client/zyre.js").as_uri()
    command = ["node", "--experimental-websocket", "--input-type=module", "-e", PROGRAM, module, site.url]
    result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert (result.returncode, result.stdout) == (0, "went on\n"), result.stderr
    assert result.stderr.count("The room was closed") == 1
