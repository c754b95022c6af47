"""On a TV, the arrows, OK and Back of a remote control do everything."""

import pytest

from tests.pages.content import film, needs_ffmpeg, photo
from tests.pages.films.content import reads, reopen, srt
from tests.pages.films.test_keeping import HAS_FALLBACK, switch_off
from tests.pages.remote import open_on_tv, press, unreachable, wait_for_navigation
from tests.pages.test_films import VIDEO, plays_after
from tests.support.nodes import until
from tests.web.browser import PROJECTOR, timers_held

pytestmark = [needs_ffmpeg, pytest.mark.slow]
CONTROLS = "getComputedStyle(document.querySelector('#player .bar')).opacity"
SIZES = "[...document.querySelectorAll('.poster')].map((one) => `${one.offsetWidth} ${one.offsetHeight}`)"


def focuses(page, selector):
    page.until(f"document.activeElement.matches({selector!r})")


def test_a_remote_control_browses_plays_and_returns_to_its_tile(web, browser, tmp_path):
    content = film(tmp_path / "Sea.mp4", 600).read_bytes()
    (tmp_path / "Sea.en.srt").write_text(srt("Hello").replace("00:01:00", "00:10:00"))
    photo(tmp_path / "Sea.jpg", (200, 300))
    (tmp_path / "Otter").mkdir()
    for name in ("1.mp4", "2.mp4"):
        (tmp_path / "Otter" / name).write_bytes(content)
    tv = browser.open(web("films", tmp_path).url, PROJECTOR)
    focuses(tv, ".folder")
    press(tv, "Enter")
    focuses(tv, "[title='1.mp4']")
    press(tv, "Enter")
    plays_after(tv, 0.1)
    tv.run(f"{VIDEO}.currentTime = 595")
    press(tv, "ArrowRight")
    focuses(tv, "#next")
    press(tv, "ArrowRight", "Enter")
    tv.says("Otter · 2")
    wait_for_navigation(tv)
    press(tv, "Back of webOS")
    tv.until("!history.state.isPlaying")
    focuses(tv, "[title='1.mp4']")
    press(tv, "Back of webOS")
    focuses(tv, ".folder")
    press(tv, "ArrowRight", "Enter")
    plays_after(tv, 0.1)
    reads(tv, "Hello")
    press(tv, "Enter")
    tv.until(f"{VIDEO}.paused")
    second = tv.run(f"{VIDEO}.currentTime")
    press(tv, "ArrowRight", "ArrowRight", "ArrowRight", "ArrowLeft")
    assert tv.run(f"{VIDEO}.currentTime") == pytest.approx(second + 20, abs=0.1)
    with timers_held(tv):
        press(tv, "ArrowDown", "ArrowRight", "ArrowRight", "Enter")
    focuses(tv, "#menu [aria-pressed=true]")
    press(tv, "ArrowUp", "Enter")
    reads(tv)
    assert unreachable(tv) == []
    tv.until(f"{CONTROLS} === '0'")
    with timers_held(tv):
        press(tv, "Enter")
        tv.until(f"{CONTROLS} === '1' && !{VIDEO}.paused")
    press(tv, "Back of Tizen")
    tv.says("Continue watching")
    tv.until("!history.state.isPlaying")
    focuses(tv, "#shelf [title='Sea.mp4']")
    assert len(set(tv.run(SIZES))) == 1
    assert unreachable(tv) == []


def test_back_from_the_full_screen_returns_to_the_tile(web, browser, tmp_path):
    (tmp_path / "Sea.mp4").write_bytes(film(tmp_path / "Lake.mp4", 600).read_bytes())
    tv = open_on_tv(browser, web("films", tmp_path).url)
    focuses(tv, "[title='Lake.mp4']")
    wait_for_navigation(tv)
    press(tv, "ArrowRight")
    for key in ("Back of Tizen", "Back of webOS"):
        press(tv, "Enter")
        plays_after(tv, 0.1)
        with timers_held(tv):
            press(tv, "ArrowDown")
            tv.run("document.querySelector('#full-screen').focus()")
            press(tv, "Enter")
            tv.until("document.fullscreenElement")
        press(tv, key)
        tv.until("!document.fullscreenElement && !history.state.isPlaying")
        focuses(tv, "#shelf [title='Sea.mp4']")


@pytest.mark.full
def test_a_laptop_has_its_controls_without_the_computer_and_a_marked_film_leaves_the_row(web, browser, tmp_path):
    film(tmp_path / "Sea.mp4", 300)
    host = web("films", tmp_path)
    laptop = browser.open(host.url, PROJECTOR)
    laptop.click("Sea")
    laptop.click("Keep on this device")
    laptop.says("open the link again")
    until(lambda: laptop.run(HAS_FALLBACK))
    switch_off(host)
    reopen(laptop, host.url)
    laptop.says("The computer is away")
    focuses(laptop, ".tile")
    press(laptop, "Enter")
    plays_after(laptop, 0.1)
    press(laptop, "ArrowRight", "ArrowDown", "ArrowRight", "ArrowRight")
    focuses(laptop, "#watched:not([data-settling])")
    press(laptop, "Enter", "Escape")
    laptop.until("document.querySelector('.tile.watched') && document.querySelector('#begun').hidden")
