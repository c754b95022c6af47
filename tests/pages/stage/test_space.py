"""Where Space has a meaning, a click on a control does not change it. talk/test_keys.py checks a talk."""

import re

import pytest

from tests.pages.content import film, needs_ffmpeg, photo, song
from tests.pages.talk.test_keys import click
from tests.web.browser import PROJECTOR
from zyre.web.files.client_folder import CLIENT
from zyre.web.site.app import PAGES

#: Counts the presses of buttons that follow a key. The music page presses "Pause" by a script, which is not counted.
COUNT_PRESSES = """window.presses = 0, addEventListener(
    "click", ({ isTrusted, detail }) => { presses += isTrusted && !detail; }, true)"""
SHOWS_PLAY = "document.querySelector('#pause, #toggle').dataset.icon === 'play-filled'"


def open_films(web, browser, folder):
    film(folder / "Otter.mp4", 120)
    laptop = browser.open(web("films", folder).url, PROJECTOR)
    laptop.says("Otter")
    click(laptop, "document.querySelector('.tile')")
    laptop.until("document.querySelector('video').currentTime > 0")
    return laptop, "#transport button, #mute, #full-screen"


def open_music(web, browser, folder):
    laptop = browser.open(web("music", "--silent").url, PROJECTOR)
    laptop.choose(*(song(folder / f"Song {number}.mp3", 300) for number in range(3)))
    laptop.says("Song 2")
    return laptop, "#pause, #skip, #plays, #whole"


def open_photos(web, browser, folder):
    for number in range(3):
        photo(folder / f"{number}.jpg", (300, 200 + number))
    laptop = browser.open(web("photos", folder).url, PROJECTOR)
    laptop.until("document.querySelectorAll('#wall li').length === 3")
    laptop.click("Slide show")
    laptop.until("document.querySelector('#slides img')")
    return laptop, "#show button:not(#show-close)"


OPENERS = {"films": open_films, "music": open_music, "photos": open_photos}


def test_each_script_that_uses_space_asks_the_shared_module():
    paths = (*CLIENT.glob("*.js"), *PAGES.glob("*/*.js"), *PAGES.glob("*/*.html"))
    scripts = {path: path.read_text("utf-8") for path in paths}
    space = re.compile(r'key [!=]== " "|" ": |" ", "Enter"|"Space"')
    users = [path for path, text in scripts.items() if space.search(text) and path.name != "zyre-keys.js"]
    assert {path.parent.name for path in users} == {*OPENERS, "talk"}
    assert [path for path in users if "./zyre-keys.js" not in scripts[path]] == []


@needs_ffmpeg
@pytest.mark.slow
@pytest.mark.full
@pytest.mark.parametrize("name", OPENERS)
def test_space_pauses_after_each_click_and_presses_a_button_after_tab(name, web, browser, tmp_path):
    (folder := tmp_path / "content").mkdir()
    laptop, selector = OPENERS[name](web, browser, folder)
    laptop.run(COUNT_PRESSES)
    ids = laptop.run(f"[...document.querySelectorAll({selector!r})].filter((b) => b.offsetWidth).map((b) => b.id)")
    assert len(ids) >= 3
    for button in sorted(filter(None, ids), key=lambda one: one in ("whole", "full-screen")):  # these move the others
        is_paused = laptop.run(SHOWS_PLAY) != (button in ("pause", "toggle"))
        click(laptop, f"document.getElementById({button!r})")
        laptop.until(f"({SHOWS_PLAY}) == {int(is_paused)}")
        laptop.press(" ")
        laptop.until(f"({SHOWS_PLAY}) != {int(is_paused)}")
        laptop.press("Enter")  # it pauses too, except for the music
        laptop.until(f"({SHOWS_PLAY}) == {int(is_paused != (name == 'music'))}")
        assert laptop.run("presses") == 0, button
    laptop.press("Tab")
    laptop.run("document.querySelector('#pause, #toggle').focus()")
    for count, key in enumerate((" ", "Enter"), 1):
        laptop.press(key)
        laptop.until(f"presses === {count}")
