"""The queue, with real tags, bad files, a TV, and a second computer."""

import random

import pytest

import zyre
from tests.pages.content import needs_ffmpeg, photo, song
from tests.pages.music.files import headerless, id3, tagged
from tests.pages.test_music import AUDIO, TITLE
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from tests.web.engines import in_engines

pytestmark = [pytest.mark.slow, needs_ffmpeg]

HAS_COVER = "document.querySelector('#cover img').naturalWidth === 480"


@pytest.mark.full
def test_tags_names_play_next_and_a_tv_that_has_no_vote(web, browser, tmp_path):
    url = web("music", "--silent").url
    tv, phone = browser.open(url, PROJECTOR), browser.open(url)
    first = tagged(tmp_path / "AUD-1.mp3", "<b>Tide</b>", "<img src=x>")
    phone.choose(first, song(tmp_path / "Dubstep.wav", 2), song(tmp_path / "Lullaby.wav", 2))
    tv.until(f"{TITLE('<b>Tide</b>')} && {HAS_COVER}")
    tv.says("<img src=x>")
    phone.fill("#nickname", "Mia")
    tv.says("Added by \u2068Mia")
    phone.tap("Play next: Lullaby")
    tv.until("document.querySelector('#queue li').innerText.includes('Lullaby')")
    phone.tap("Skip")
    tv.until(TITLE("Lullaby"))
    tv.click("Skip")  # so it is a laptop
    phone.says("1 of 2 votes")


def test_bad_files_are_named_on_the_page_and_in_the_terminal(web, guest, tmp_path):
    host = web("music", "--silent")
    mia = guest(host.url)
    bad = {
        "noise.mp3": random.Random(1).randbytes(50_000),
        "cut.m4a": song(tmp_path / "a.m4a", 2).read_bytes()[:4000],
        "photo.flac": photo(tmp_path / "a.jpg").read_bytes(),
    }
    for name, data in bad.items():
        mia.upload(name, data)
        assert "it is damaged" in mia.post("prepare", file=name, name=name).text
    assert "more than 500 MB" in mia.post("offer", name="huge.wav", size=10**9).text
    assert mia.file().json() == []
    tag = id3(TIT2=b"\0Tide", APIC=b"\0image/jpeg\0\3\0no picture")
    mia.upload("a.mp3", tag + headerless(tmp_path / "a.mp3").read_bytes())
    fields = mia.call("prepare", file="a.mp3", name="Tide.mp3")
    assert (fields["title"], round(fields["seconds"])) == ("Tide", 12)
    assert "The cover of Tide.mp3 cannot be read" in fields["warning"]
    terminal = host.stop()
    assert [name for name in (*bad, "huge.wav", "Tide.mp3") if name not in terminal] == []


@pytest.mark.full
@in_engines("chromium", "webkit")
@pytest.mark.parametrize("has_ffmpeg", [True, False])
def test_a_song_plays_beyond_the_guess_of_its_length(web, browser, tmp_path, monkeypatch, has_ffmpeg):
    path = headerless(tmp_path / "Old.mp3", 20)
    if not has_ffmpeg:
        monkeypatch.setenv("PATH", str(tmp_path))
    phone = browser.open(web("music", "--silent").url)
    phone.choose(path)
    phone.says("0:20")
    phone.tap("Play here")
    phone.until(f"{AUDIO}.currentTime > 15")
    phone.says("No song yet")


@pytest.mark.full
def test_songs_of_programs_are_measured_and_bad_ones_stall_nothing(web, guest, browser, tmp_path):
    host = web("music", "--silent")
    phone, program = browser.open(host.url), guest(host.url)
    program.upload("Text.mp3", b"no song")
    program.upload("Old.mp3", headerless(tmp_path / "Old.mp3", 200).read_bytes())
    for title, text in (("Gone", "does not have it"), ("Text", "Text cannot be read"), ("Old", "3:20")):
        program.write({title: {"file": f"{title}.mp3", "title": title, "seconds": 5, "at": 0}}, "queue")
        phone.says(text)
    assert "loudspeaker" in host.record("obstacle")["text"]
    phone.call("Network.enable")
    phone.call("Network.setBlockedURLs", urls=["*.mp3"])
    phone.tap("Play here")
    phone.says("Old cannot be read: the browser")
    phone.says("No song yet")


@pytest.mark.full
def test_a_second_computer_has_the_rewritten_song_and_its_cover(web, browser, tmp_path, monkeypatch):
    first = web("music", "--silent")
    monkeypatch.setenv("HOME", str(tmp_path))
    other = browser.open(web("music", "--silent").url)
    browser.open(first.url).choose(tagged(tmp_path / "a.m4a", "Tide", "Zoe", "-c:a", "alac", seconds=300))
    other.until(f"{TITLE('Tide')} && {HAS_COVER}")
    other.tap("Play here")
    other.until(f"{AUDIO}.currentTime > 1")
    first.process.kill()
    other.click("Pause")  # a tap could miss, because the line that names the first computer vanishes
    other.until(f"{AUDIO}.paused && {TITLE('Tide')}")


@pytest.mark.full
def test_a_song_returns_after_a_late_write_of_silence(web, guest, port, tmp_path):
    mia = guest(web("music", "--silent").url)
    mia.upload("a.mp3", song(tmp_path / "a.mp3", 2).read_bytes())
    mia.write({"a": {"file": "a.mp3", "title": "Tide", "seconds": 2, "at": 0, "isRead": True}}, "queue")
    with zyre.Node("late computer", interface="lo", port=port) as node:
        state = node.state("MUSIC")
        until(lambda: state.pop("now", None))
        until(lambda: state.get("now", {}).get("title") == "Tide")
