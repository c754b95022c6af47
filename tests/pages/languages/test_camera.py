"""The baby monitor warns in the language of the phone."""

import pytest

from tests.pages.camera.ear import QUIET_ROOM, RINGS, armed_viewer
from tests.pages.content import needs_ffmpeg
from tests.pages.languages import MADE_UP, flaws, open_in

pytestmark = [pytest.mark.slow, pytest.mark.full, needs_ffmpeg]


def test_no_text_is_forgotten_and_the_warning_is_in_sight_with_large_text(web, browser):
    host = web("camera", *QUIET_ROOM)
    phone = open_in(browser, host.url, MADE_UP)
    phone.until("!live.hidden")
    assert flaws(phone) == []
    phone.run("document.documentElement.style.fontSize = '200%'")
    assert phone.run("readiness.getBoundingClientRect().bottom <= arm.parentNode.getBoundingClientRect().top")
    phone.touch("#sound")
    phone.until("readiness.matches('.ready') && !live.hidden")
    host.process.kill()
    phone.until("!alarm.hidden")
    assert flaws(phone) == []


def test_a_change_of_the_language_leaves_the_alarm_on(web, browser):
    host = web("camera", *QUIET_ROOM)
    phone = armed_viewer(browser, host.url)
    phone.run("window.firstSound = sound, 0")
    phone.run("document.querySelector('.zyre-language').click(), document.querySelector('dialog [lang=de]').click()")
    phone.says("Der Alarm ist an")
    phone.until("alarm.hidden && !document.querySelector('.zyre-language').click()")
    host.process.kill()
    phone.until(f"{RINGS} && sound === firstSound")
    phone.tap("Alarm stoppen")  # the list of languages has closed
