"""The chat on a TV."""

import pytest

from tests.pages.remote import open_on_tv, press, unreachable, wait_for_navigation
from tests.pages.stage.test_focus import shows_focus

pytestmark = pytest.mark.full

SEND = "document.querySelector('#room input').value = {!r}, document.querySelector('#room form').requestSubmit()"


def test_a_remote_control_reaches_all_controls_and_earlier_messages(web, browser):
    tv = open_on_tv(browser, web("chat").url)
    wait_for_navigation(tv)
    shows_focus(tv, "#name")
    tv.fill("#name", "Mia")
    press(tv, "ArrowDown", "Enter")
    shows_focus(tv, "#room input")
    tv.run(SEND.format("See http://127.0.0.1/menu"))
    assert unreachable(tv) == []

    tv.run(SEND.format("A long message." + " ⏎ More" * 100))
    press(tv, "ArrowUp", has_names=False)
    bottom = tv.run("log.scrollTop")
    for arrow, distance in (("ArrowUp", "log.scrollTop"), ("ArrowDown", f"{bottom} - log.scrollTop")):
        assert tv.run(distance) > 0
        for _ in range(10):
            if tv.run(distance) > 0:
                press(tv, arrow, has_names=False)
        assert tv.run(distance) == 0
        shows_focus(tv, "#log")
    press(tv, "ArrowDown")
    shows_focus(tv, "#room form *")
    press(tv, "Back of webOS")
    tv.until("location.href === 'about:blank'")
