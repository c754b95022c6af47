"""Double taps, a crash of the computer, and a reload of the TV."""

import pytest

from tests.pages.content import needs_ffmpeg, song
from tests.pages.music.test_rights import TITLES
from tests.pages.remote import open_on_tv, press
from tests.pages.stage.test_focus import HAS_FADED, shows_focus
from tests.pages.taps import double_tap, in_one_moment, place_of, tap_at
from tests.pages.test_music import AUDIO, TITLE
from tests.web.browser import timers_held
from zyre.files.trash.restoring import Trash

pytestmark = [pytest.mark.slow, needs_ffmpeg]

#: Refuses sound until the next key, as the browsers of TVs do.
NEEDS_A_KEY = """const { play } = HTMLMediaElement.prototype;
    addEventListener("keydown", () => (HTMLMediaElement.prototype.play = play), true);
    HTMLMediaElement.prototype.play = () => Promise.reject(new DOMException("", "NotAllowedError"));"""


def songs(folder, titles, seconds=3):
    content = song(folder / "any.mp3", seconds).read_bytes()
    for title in titles:
        (folder / f"{title}.mp3").write_bytes(content)
    return [folder / f"{title}.mp3" for title in titles]


def test_turns_rights_and_the_trash_survive_a_crash_and_no_tap_hits_another_song(web, browser, home, tmp_path):
    host = web("music", "--silent")
    mia, ben = browser.open(host.url), browser.open(host.url)
    mia.choose(*songs(tmp_path, "ABCD"))
    mia.says("4 songs added")
    ben.choose(*songs(tmp_path, "XY"))
    mia.until(f"{TITLES} === 'XBYCD'")
    double_tap(mia, "[aria-label='Remove C']", f"{TITLES} === 'XBYD'")
    ben.tap("Remove X")
    mia.until(f"{TITLES} === 'BYD' && !document.querySelector('.gone')")

    host.process.kill()
    host.end()
    trash = Trash(next(home.rglob("songs")))
    assert len(trash.files()) == 2
    mia.says("Connection lost")
    web("music", "--silent", "--http", host.http)
    for phone in (mia, ben):
        phone.until("document.querySelector('.notice').hidden")
    mia.until("!document.querySelector('.toast')")  # after a quick restart, the "Undo" of C still covers a row
    with timers_held(mia):
        mia.tap("Remove D")
        double_tap(mia, ".toast button", f"{TITLES} === 'BYD'")
    mia.tap("Remove D")
    mia.tap("Removed and skipped songs")
    mia.tap("Put back: C")
    ben.until(f"{TITLES} === 'BYC'")
    assert len(trash.files()) == 2
    mia.tap("Close")
    mia.until("!document.querySelector('.toast')")  # its "Undo" would cover a row

    ben.tap("Skip")
    mia.says("1 of 2 votes")
    with in_one_moment(ben):
        double_tap(mia, "#skip", TITLE("B"))
        ben.until(f"{TITLE('B')} && !document.querySelector('.gone')")
        for control in ("#skip", "[aria-label='Remove Y']"):
            tap_at(ben, place_of(ben, control))
    mia.tap("Play next: C")
    ben.until(f"{TITLES} === 'CY' && votes.innerText === '0 of 2 votes'")


def test_a_double_tap_passes_neither_into_nor_out_of_the_list_of_removed_songs(web, browser, tmp_path):
    mia = browser.open(web("music", "--silent").url)
    mia.choose(*songs(tmp_path, "ABC", 600))
    mia.tap("Remove C")
    mia.until("!document.querySelector('.toast, .gone')")
    mia.tap("Removed and skipped songs")
    mia.until("removed.open")
    mia.run("window.taps = 0, document.addEventListener('click', () => taps++)")
    double_tap(mia, "#close-removed", "!removed.open")
    assert mia.run("taps") == 1
    with in_one_moment(mia):
        tap_at(mia, place_of(mia, "#show-removed"))
        tap_at(mia, place_of(mia, "#removed li button"))
    assert mia.run("taps") == 2


def test_a_reloaded_tv_plays_on_or_asks_for_one_key_and_ok_never_ends_the_sound(web, browser, tmp_path):
    url = web("music", "--silent").url
    tv = open_on_tv(browser, url)
    browser.open(url).choose(*songs(tmp_path, "A", 600))
    tv.until(TITLE("A"))
    shows_focus(tv, "#plays")
    press(tv, "Enter")
    tv.until(f"{AUDIO}.currentTime > 1 && {HAS_FADED}")
    with timers_held(tv):
        press(tv, "Enter")
        shows_focus(tv, "#pause")
    assert tv.run("[plays.ariaPressed, pause.innerText]") == ["true", "Pause"]

    tv.run("window.isOld = true, location.reload()")
    tv.until(f"!window.isOld && {AUDIO}.currentTime > 1 && !{AUDIO}.paused")

    tv.before_load(NEEDS_A_KEY)
    tv.run("location.reload()")
    tv.says("To allow sound on this device")
    shows_focus(tv, "#plays")
    press(tv, "Enter")
    tv.until(f"{AUDIO}.currentTime > 1 && !{AUDIO}.paused")
