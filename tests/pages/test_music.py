"""``zyre web music``."""

import array

import pytest

import zyre
from tests.pages.content import needs_ffmpeg, song
from tests.support.nodes import until

pytestmark = [pytest.mark.slow, needs_ffmpeg]

AUDIO = "document.querySelector('audio')"
TITLE = "document.querySelector('#title').innerText === {!r}".format


@pytest.mark.full
def test_a_majority_skips_and_phones_play_in_step(web, browser, port, tmp_path):
    (tmp_path / "letter.mp3").write_text("no song")
    host = web("music", "--silent")
    dad, mia, ben = phones = [browser.open(host.url) for _ in range(3)]
    dad.choose(song(tmp_path / "Dubstep.mp3", 600), tmp_path / "letter.mp3")
    dad.says("letter.mp3: This is no song")
    mia.choose(song(tmp_path / "Gangnam_Style.m4a", 300))
    ben.says("Gangnam Style")
    ben.says("No loudspeaker")
    ben.until(TITLE("Dubstep"))
    mia.tap("0 of 2 votes")
    ben.tap("1 of 2 votes")
    for phone in phones:
        phone.until(TITLE("Gangnam Style"))
    for phone in (dad, mia):
        phone.tap("Play here")
    with zyre.Node("listener", interface="lo", port=port) as node:
        state = node.state("MUSIC")
        until(lambda: "start" in state.get("now", {}))
        for phone in (dad, mia):  # all clocks of this test are one
            position = f"(Date.now() / 1000 - {state['now']['start']})"
            phone.until(f"{AUDIO}.currentTime > 1 && Math.abs({AUDIO}.currentTime - {position}) < 0.05")
    assert ben.run(f"{AUDIO}.paused")
    ben.tap("Pause")
    dad.until(f"{AUDIO}.paused")
    assert "letter.mp3" in host.stop()


@pytest.mark.full
def test_the_computer_plays_one_song_after_the_other(web, browser, home, tmp_path, monkeypatch):
    monkeypatch.setenv("SDL_DISKAUDIOFILE", str(sound := tmp_path / "sound.raw"))
    host = web("music")
    phone = browser.open(host.url)
    phone.choose(song(tmp_path / "Short.ogg", 1), song(tmp_path / "Long.mp3", 300))
    phone.until(TITLE("Long"))
    phone.says("Playing on the computer")

    def is_loud():
        data = sound.read_bytes() if sound.exists() else b""
        return len(data) > 88_200 and max(array.array("h", data[: len(data) // 2 * 2])) > 1000

    until(is_loud)
    assert [path.suffix for path in home.rglob("songs/[!.]*")] == [".mp3"]
    host.stop()
    assert len(list(home.rglob("*.mp3"))) == 1  # for the next run


def test_a_restart_keeps_the_queue_and_clears_away_unused_files(web, browser, home, tmp_path):
    host = web("music", "--silent")
    phone = browser.open(host.url)
    phone.choose(song(tmp_path / "First.mp3", 60))
    phone.until(TITLE("First"))
    phone.choose(song(tmp_path / "Second.mp3", 60))
    phone.says("Second")
    phone.tap("Play here")
    phone.until(f"{AUDIO}.currentTime > 1")
    (next(home.rglob("songs")) / "removed.mp3").write_bytes(b"sound")
    host.stop()
    assert len(list(home.rglob("*.mp3"))) == 2

    phone = browser.open(web("music", "--silent").url)
    phone.until(TITLE("First"))
    phone.says("Second")
    phone.tap("Play here")
    phone.until(f"{AUDIO}.currentTime > 2")


@pytest.mark.full
def test_a_computer_without_sound_asks_for_a_loudspeaker(web, browser, tmp_path, monkeypatch):
    monkeypatch.setenv("SDL_AUDIODRIVER", "missing")
    host = web("music")
    assert "No loudspeaker yet" in host.record("obstacle")["text"]
    phone = browser.open(host.url)
    phone.choose(song(tmp_path / "Long.mp3", 300))
    phone.until(TITLE("Long"))
    phone.says("No loudspeaker")
