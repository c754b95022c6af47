"""No tap switches the alarm off by accident or erases its history, and viewers go on after a crash."""

import pytest

from tests.pages.camera.ear import QUIET_ROOM
from tests.pages.content import needs_ffmpeg
from tests.pages.taps import double_tap, in_one_moment, place_of, tap_at

pytestmark = [pytest.mark.slow, needs_ffmpeg]


def test_double_taps_and_a_crash(web, browser):
    host = web("camera", *QUIET_ROOM)
    phone = browser.open(host.url)
    phone.says("Live")
    double_tap(phone, "#arm", "arm.innerText === 'Alarm off'")
    phone.says("The alarm is on")
    with in_one_moment(phone):
        host.process.kill()
        host.end()
        tap_at(phone, place_of(phone, "#stop"))
        assert "Alarm: the picture is lost" in phone.text()
    phone.run("new Promise((done) => setTimeout(done, 2000))")  # a shorter loss gets no line
    assert web("camera", *QUIET_ROOM, "--http", host.http).url == host.url
    phone.until("alarm.hidden && readiness.matches('.ready')")
    phone.says("The picture was missing")
    phone.tap("Alarm off")
    phone.run("window.isOld = true, location.reload()")
    phone.until("!window.isOld && document.body.innerText.includes('The picture was missing')")
