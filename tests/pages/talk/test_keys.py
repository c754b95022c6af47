"""The speaker's keys are those of presentation programs, whatever was clicked before."""

import json
import re

import pytest

from tests.pages import remote
from tests.web.browser import PROJECTOR
from zyre.web.site.app import PAGES

pytestmark = pytest.mark.full

SOURCE = (PAGES / "talk" / "keys.js").read_text("utf-8")
FORWARD, BACKWARD = (json.loads(re.search(rf"const {name} = (.*);", SOURCE)[1]) for name in ("FORWARD", "BACKWARD"))
BUTTONS = "[...document.querySelectorAll('button')].filter((one) => one.checkVisibility())"
IS_BLANK = "getComputedStyle(document.body, '::after').backgroundColor === 'rgb(0, 0, 0)'"
ALT, SHIFT = 1, 8


@pytest.fixture
def talk(web, tmp_path):
    (tmp_path / "slides.md").write_text("\n---\n".join(f"# Slide {number}\n- [ ] Yes" for number in range(1, 21)))
    return web("talk", tmp_path / "slides.md")


def press(page, key, **fields):
    text = {"text": {"Enter": "\r"}.get(key, key)} if key == "Enter" or len(key) == 1 else {}
    page.call("Input.dispatchKeyEvent", type="keyDown", key=key, **text, **fields)
    page.call("Input.dispatchKeyEvent", type="keyUp", key=key, **fields)


def click(page, element):
    box = page.run(f"{element}.getBoundingClientRect().toJSON()")
    place = {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2}
    for kind in ("mouseMoved", "mousePressed", "mouseReleased"):
        page.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **place)


def is_at(page, number):
    page.until(f"document.querySelector('#number').textContent === '{number} / 20'")


def test_each_key_turns_the_slides_and_no_click_changes_that(talk, browser):
    projector = browser.open(talk.host_url, PROJECTOR)
    is_at(projector, 1)
    number = 1
    for step, keys in ((1, FORWARD), (-1, BACKWARD)):
        for key in keys:
            press(projector, key)
            is_at(projector, number := number + step)
    count = projector.run(f"{BUTTONS}.length")
    assert count >= 7
    for index in reversed(range(count)):  # "Full screen" is early in the list, and disappears
        for key in (" ", "Enter"):
            for digit_or_enter in ("1", "0", "Enter"):
                press(projector, digit_or_enter)
            is_at(projector, 10)
            step = projector.run(f"({{ back: -1, next: 1 }})[{BUTTONS}[{index}].id] ?? 0")
            opens_dialog = not projector.run(f"{BUTTONS}[{index}].matches('#back, #next, #whole, .options *')")
            click(projector, f"{BUTTONS}[{index}]")
            is_at(projector, 10 + step)
            if opens_dialog:
                projector.until("document.querySelector('dialog[open]')")
                projector.run("document.querySelector('dialog[open]').close()")
            projector.press(key)
            is_at(projector, 11 + step)
            assert not projector.run("!!document.querySelector('dialog[open]')")


def test_the_other_keys_of_a_clicker_and_a_keyboard(talk, browser):
    projector = browser.open(talk.host_url, PROJECTOR)
    is_at(projector, 1)
    press(projector, "End")
    is_at(projector, 20)
    press(projector, " ", modifiers=SHIFT)
    is_at(projector, 19)
    press(projector, "PageUp", modifiers=ALT)
    for key, code in (("b", "KeyB"), (".", "Period"), ("\N{CYRILLIC SMALL LETTER I}", "KeyB")):
        press(projector, key, code=code)
        projector.until(IS_BLANK)
        press(projector, "PageDown")
        projector.until(f"!({IS_BLANK})")
    is_at(projector, 19)
    press(projector, "b")
    projector.until(IS_BLANK)
    browser.open(talk.host_url).tap("Back")
    projector.until(f"!({IS_BLANK})")
    press(projector, "F5")
    projector.until("document.fullscreenElement")
    press(projector, "Home")
    is_at(projector, 1)
    projector.press("Tab")
    projector.run("document.querySelector('#ask').focus()")
    projector.press(" ")
    projector.until("asking.open")
    is_at(projector, 1)


def test_a_remote_control_turns_the_slides_and_reaches_the_buttons(talk, browser):
    tv = browser.open("about:blank", PROJECTOR)
    tv.call("Emulation.setUserAgentOverride", userAgent="Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0)")
    tv.go(talk.host_url)
    is_at(tv, 1)
    remote.press(tv, "ArrowRight", "Enter")
    is_at(tv, 3)
    assert remote.unreachable(tv) == []
    is_at(tv, 3)
    remote.press(tv, "Back of Tizen", "ArrowRight")
    is_at(tv, 4)
    remote.press(tv, "ArrowDown")
    tv.until("document.activeElement.matches('button')")
    tv.until("!document.documentElement.matches('.zyre-pointing')")
    remote.press(tv, "Enter")
    is_at(tv, 5)
    for number, back in enumerate(remote.BACK_OF_TVS, 6):
        remote.press(tv, "ArrowDown")
        tv.until("document.activeElement.matches('button')")
        remote.press(tv, back, "ArrowRight")
        is_at(tv, number)
