"""The wall on a TV, and in a language from right to left."""

import re

import pytest

from tests.pages.content import film, needs_ffmpeg
from tests.pages.languages import open_in
from tests.pages.photos.test_wall import album, slide
from tests.pages.remote import press, unreachable
from tests.pages.test_photos import shows
from tests.web.browser import PROJECTOR, timers_held
from zyre.web.site.app import PAGES

FOCUSED_TILE = "document.activeElement.querySelector('img')?.alt"
IS_SEEN = "document.querySelector({!r}).checkVisibility({{ opacityProperty: true }})"
#: The direction of each part of the tiles.
DIRECTIONS = "[...document.querySelectorAll('#wall :is(li, button, h2)')].map((one) => getComputedStyle(one).direction)"


@pytest.mark.parametrize("path", [*PAGES.glob("photos/*.css"), *PAGES.glob("review/*.css")], ids=lambda path: path.name)
def test_styles_name_no_physical_side(path):
    style = path.read_text("utf-8")
    assert re.findall(r".*\b(?:left|right)\b.*[;:].*", style) == []
    sides = [found.split() for found in re.findall(r"(?:inset|margin|padding): ([^;(]+);", style)]
    assert [values for values in sides if len(values) == 4 and values[1] != values[3]] == []


@needs_ffmpeg
@pytest.mark.full
def test_all_parts_of_a_tile_are_mirrored_in_arabic(web, browser, tmp_path):
    film(tmp_path / "VID_0001.mp4", 1)
    phone = open_in(browser, web("photos", tmp_path, "--hearts").url, "ar")
    phone.until("document.dir === 'rtl' && document.querySelector('#wall .film img')")
    assert set(phone.run(DIRECTIONS)) == {"rtl"}


@pytest.mark.slow
def test_a_remote_control_reaches_the_wall_the_viewer_and_the_slide_show(web, browser, tmp_path):
    names = [path.name for path in album(tmp_path, 10)]
    tv = browser.open(web("photos", tmp_path, "--hearts").url, PROJECTOR)
    tv.until("document.querySelector('.zyre-stage aside img') && document.querySelector('#wall img')")
    shows(tv, *reversed(names))  # the last times may still be on their way, and no tile moves while keys are pressed
    tv.until(" && ".join("!" + IS_SEEN.format(control) for control in ("#play", "#select", "#all", "#add label")))
    assert unreachable(tv) == []
    assert not tv.run(IS_SEEN.format("#all"))

    tv.run("document.querySelector('#wall .open').focus()")
    press(tv, "Enter", "ArrowLeft", "ArrowDown")
    tv.until("title.textContent === '000.jpg' && document.activeElement.closest('#viewer .bar')")
    assert unreachable(tv) == []
    name = tv.run("title.textContent")
    press(tv, "Back of webOS")
    tv.until(f"!viewer.open && {FOCUSED_TILE} === {name!r} && history.state === null")

    tv.run("play.focus()")
    with timers_held(tv):
        press(tv, "Enter")
        slide(tv, "000.jpg")
        press(tv, "Enter", "ArrowRight")
    slide(tv, "001.jpg")
    tv.says("Paused")
    assert unreachable(tv) == []
    press(tv, "Back of Tizen")
    tv.until("!show.open")


@pytest.mark.full
def test_a_laptop_can_save_and_a_tv_cannot(web, browser, tmp_path):
    album(tmp_path, 1)
    screen = browser.open(url := web("photos", tmp_path).url, PROJECTOR)
    screen.tap("Select")
    screen.says("as ZIP")
    screen.call("Emulation.setUserAgentOverride", userAgent="SmartTV")
    screen.go("about:blank")
    screen.go(url)
    screen.says("Slide show")
    assert not re.search("Add pictures|Select|ZIP", screen.text())
