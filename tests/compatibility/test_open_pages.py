"""A page stays open while its computer changes between a release and this version."""

import pytest
from tests.house.checks import ROOT
from tests.pages.content import needs_ffmpeg
from tests.pages.music.files import tagged
from tests.pages.test_music import AUDIO, TITLE
from tests.support.releases import LAST, released
from tests.web.phones import PAGE, open_phone, shows

WRITE = "[game.counter('n').add(), game.set({ [++number]: 1 }), log.append(number), log.append(-number)]"


@pytest.fixture(scope="module")
def earlier():
    return released("0dfd30be") / "src"


@pytest.mark.full
@pytest.mark.parametrize("is_upgrade", [True, False])
@pytest.mark.parametrize("commit", ["0dfd30be", LAST])
def test_an_open_page_loses_no_write(web, browser, commit, tmp_path, monkeypatch, is_upgrade):
    earlier = released(commit) / "src"

    def start(is_earlier, *options):
        monkeypatch.setenv("PYTHONPATH", str(earlier if is_earlier else ROOT / "src"))
        store = tmp_path / ("earlier" if is_upgrade or is_earlier else "later")  # stores are not read backwards
        return web(tmp_path / "class.html", "--no-reload", "--key", "opensesame", "--store", store, *options)

    (tmp_path / "class.html").write_text(PAGE)
    mia = open_phone(browser, (host := start(is_upgrade)).url)
    assert mia.run("'unstored' in room") == (commit == LAST or not is_upgrade)  # shows whose zyre.js the page has
    mia.run("room.log().then((log) => void Object.assign(window, { log, number: 0 }))")
    mia.run(f"cut('in'), room.show({{ team: 'red' }}), window.calls = {WRITE}, 0")
    host.stop()
    mia.run(f"calls.push(...{WRITE})")

    host = start(not is_upgrade, "--http", host.http)
    assert all(mia.run("mend(), Promise.all(calls)"))
    assert mia.run("game.set((now) => ({ 3: now[2] }))")
    tom = open_phone(browser, host.url, "Tom")
    shows(tom, "game", {"1": 1, "2": 1, "3": 1})
    shows(tom, "game.counter('n')", 2)
    assert tom.run("room.log().then(({ data }) => data.map(({ value }) => value))") == [1, -1, 2, -2]
    tom.until("room.people.data.some(({ team }) => team === 'red')")


@needs_ffmpeg
@pytest.mark.full
def test_two_computers_of_both_versions_share_their_music(web, browser, earlier, tmp_path, monkeypatch):
    new = browser.open(web("music", "--silent").url)
    monkeypatch.setenv("PYTHONPATH", str(earlier))
    monkeypatch.setenv("HOME", str(tmp_path))
    old = browser.open(web("music", "--silent").url)
    old.choose(tagged(tmp_path / "first.mp3", "Ebb", "Zoe"))
    new.until(TITLE("Ebb"))
    new.choose(tagged(tmp_path / "second.m4a", "Flood", "Zoe", "-c:a", "alac", seconds=300))
    old.tap("Play here")
    old.until(f"{TITLE('Flood')} && {AUDIO}.currentTime > 3")


@needs_ffmpeg
@pytest.mark.full
def test_an_open_page_adds_a_song_at_an_earlier_program(web, browser, earlier, tmp_path, monkeypatch):
    command = ("music", "--silent", "--key", "opensesame")
    phone = browser.open((host := web(*command)).url)
    phone.says("No song yet")
    host.stop()
    phone.says("has ended")
    monkeypatch.setenv("PYTHONPATH", str(earlier))
    monkeypatch.setenv("HOME", str(tmp_path))
    web(*command, "--http", host.http)
    phone.until("document.querySelector('.notice').hidden")
    phone.choose(tagged(tmp_path / "first.mp3", "Ebb", "Zoe"))
    phone.until(TITLE("first"))
