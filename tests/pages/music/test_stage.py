"""The music on a TV, with only its remote control."""

import pytest

from tests.pages.content import needs_ffmpeg, song
from tests.pages.host import below
from tests.pages.music.files import tagged
from tests.pages.remote import press, unreachable
from tests.pages.test_music import AUDIO, TITLE
from tests.web.browser import PROJECTOR

pytestmark = [pytest.mark.slow, pytest.mark.full, needs_ffmpeg]

VISIBLE_CONTROLS = """[...document.querySelectorAll("button, .button")]
    .filter((one) => one.checkVisibility({ opacityProperty: true })).map((one) => one.id).join()"""
STAGE_FILES = r"performance.getEntriesByType('resource').filter(({ name }) => /\/stage\./.test(name)).length"
ALL_IS_ON_SCREEN = """[...document.querySelectorAll("#cover, #title, #skip, aside img, #queue li:first-child")]
    .map((one) => one.getBoundingClientRect())
    .every(({ top, bottom, left, right }) => top >= 0 && left >= 0 && bottom <= innerHeight && right <= innerWidth)"""


def test_ok_allows_sound_and_arrows_reach_each_control(web, browser, tmp_path, monkeypatch):
    monkeypatch.setenv("SDL_AUDIODRIVER", "missing")
    host = web("--only", "music,vote")
    tv, phone = browser.open(below(host.host_url, "music"), PROJECTOR), browser.open(below(host.url, "music"))
    first = tagged(tmp_path / "a.mp3", "Tide", "Zoe", seconds=300)
    phone.choose(first, *(song(tmp_path / f"Song {number}.mp3", 60) for number in range(5)))
    tv.says("Song 4")
    tv.until(f"{TITLE('Tide')} && cover.offsetHeight > innerHeight / 2 && {ALL_IS_ON_SCREEN}")
    assert (tv.run(STAGE_FILES), phone.run(STAGE_FILES)) == (2, 0)

    tv.until(f"{VISIBLE_CONTROLS} === 'plays'")
    press(tv, "Enter")
    tv.until(f"{AUDIO}.currentTime > 1 && {VISIBLE_CONTROLS} === ''")
    assert unreachable(tv) == []

    tv.run("pause.focus()")
    press(tv, "Enter")
    phone.says("Resume")
    assert phone.run("pause.dataset.icon") == "play-filled"

    tv.run("document.querySelector('#queue li:last-child .next').focus()")
    tv.until(f"queue.scrollLeft > 0 && {VISIBLE_CONTROLS} === ''")
    phone.tap("Skip")
    tv.until(f"{TITLE('Song 0')} && queue.scrollLeft === 0")
    press(tv, "Enter")
    tv.until("document.activeElement.id === 'pause' && pause.dataset.icon === 'play-filled'")
    stand_ins = "[...document.querySelectorAll('.cover')].map((one) => getComputedStyle(one).backgroundImage)"
    assert len(set(tv.run(stand_ins))) == 5
