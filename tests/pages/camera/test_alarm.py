"""The alarm is heard when it must be, and the page says when it cannot warn."""

import signal

import pytest

from tests.pages.camera.ear import IS_SILENT, QUIET_ROOM, RINGS, armed_viewer
from tests.pages.content import needs_ffmpeg
from tests.pages.host import below
from tests.web.browser import PROJECTOR, Browser
from tests.web.engines import in_engines

pytestmark = [pytest.mark.slow, needs_ffmpeg]

NOISY_ROOM = ("--format", "lavfi", "color=red:size=160x120:rate=12[out0];sine=440,volume=0.1[out1]")
SLIDE = "limit.value = {}, limit.dispatchEvent(new Event('input'))".format
#: After ``hide()``, the page is hidden and none of its timers fires.
BACKGROUND = """for (const name of ["setTimeout", "setInterval"]) {
        const start = window[name];
        window[name] = (act, ...rest) => start((...values) => document.hidden || act(...values), ...rest);
    }
    window.hide = () => void Object.defineProperty(document, "hidden", { value: true });"""


@pytest.mark.full
def test_a_killed_computer_raises_the_alarm_without_any_timer(web, browser):
    host = web("camera", *QUIET_ROOM)
    phone = armed_viewer(browser, host.url, BACKGROUND)
    phone.until(IS_SILENT)
    phone.run("hide()")
    host.process.kill()
    phone.until(RINGS)


@pytest.mark.full
@in_engines("chromium", "webkit")
def test_the_alarm_can_be_tried_and_stopped_and_arms_itself_again(web, browser):
    host = web("camera", *QUIET_ROOM)
    phone = armed_viewer(browser, host.url)
    phone.tap("Try the alarm")
    phone.until(f"{RINGS} && hasVibrated")
    phone.until(IS_SILENT)
    host.process.send_signal(signal.SIGSTOP)
    try:
        phone.until(RINGS)
        phone.says("Alarm: the picture is lost")
        phone.tap("Stop the alarm")
        phone.until(IS_SILENT)
    finally:
        host.process.send_signal(signal.SIGCONT)
    phone.says("Live")
    phone.tap("Alarm off")
    phone.says("Live, but the alarm is off")
    phone.tap("Alarm only")
    host.stop()
    phone.until(f"{RINGS} && document.body.matches('.zyre-over')")
    phone.tap("Stop the alarm")
    phone.until(IS_SILENT)


@pytest.mark.full
@in_engines("chromium", "webkit")
def test_noise_over_the_mark_raises_the_alarm_although_nobody_listens(web, browser):
    phone = armed_viewer(browser, web("camera", *NOISY_ROOM).url, button="Alarm only")
    phone.until(f"Math.abs(meter.getAttribute('aria-valuenow') - 32) < 2 && {IS_SILENT}")  # -41 dB
    phone.run(SLIDE(20))
    phone.says("Alarm: the room got loud")
    phone.until(RINGS)
    phone.run(SLIDE(100))
    phone.says("noise raises no alarm")
    phone.tap("Stop the alarm")
    phone.until(IS_SILENT)


@pytest.mark.full
def test_the_page_says_why_it_cannot_warn_and_no_reload_disarms_it(web, browser):
    host = web("camera", "--format", "lavfi", "color=red:size=160x120")
    phone = armed_viewer(browser, host.url, "delete Navigator.prototype.wakeLock")
    phone.says("The camera sends no sound")
    phone.says("This screen may lock")
    phone.until("document.querySelector('video').readyState > 1 && !document.querySelector('video').paused")
    phone.run("sound.resume = async () => {}, sound.suspend()")
    phone.says("the browser allows no sound")
    phone.touch("#readiness")
    phone.says("The alarm is on")
    phone.run("Date.now = ((now) => () => now() + 600_000)(Date.now), 0")
    phone.says("was locked or asleep from")
    assert not phone.run("dispatchEvent(new Event('zyre-reload', { cancelable: true }))")
    phone.run("window.isOld = true, location.reload()")
    phone.until("!window.isOld && arm.innerText === 'Alarm off'")


@pytest.mark.full
def test_a_phone_as_the_camera_is_dark_and_no_viewer_and_its_lock_raises_the_alarm(web):
    keeps_track = """const ask = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
        navigator.mediaDevices.getUserMedia = async ({ video }) => (window.stream = await ask({ video })); 0"""
    with Browser("--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream", "--mute-audio") as browser:
        url = below(web("--only", "camera,chat").url, "camera")
        camera = browser.open(url)
        camera.tap("Sound on")
        camera.run(keeps_track)
        camera.tap("Be the camera")
        camera.says("Live, nobody is watching")
        assert camera.run("getComputedStyle(document.body).backgroundColor") == "rgb(0, 0, 0)"
        parent = armed_viewer(browser, url)
        browser.open(url, PROJECTOR).says("1 watching")
        camera.run("void Object.defineProperty(stream.getTracks()[0], 'muted', { value: true })")
        parent.until(RINGS)
        camera.says("No picture reaches")
        assert not camera.run("document.body.matches('.rings')"), "the camera does not wake the room"
        camera.run("stream.getTracks()[0].stop()")  # the page opens the camera again
        parent.until(IS_SILENT)


@pytest.mark.full
def test_a_missing_camera_is_named_in_the_terminal_and_on_the_page(web, browser, monkeypatch, tmp_path):
    failing = web("camera", "http://127.0.0.1:9/stream")
    monkeypatch.setenv("PATH", str(tmp_path))
    for host, cause in ((failing, "sends no picture"), (web("camera"), "lacks ffmpeg")):
        assert cause in host.record("obstacle")["text"]
        browser.open(host.url).says(cause)


def test_the_rules_in_virtual_time(web, browser):
    page = browser.open(below(web("--only", "camera,chat").url, "camera"))
    page.says("No camera yet")
    for module in ("alarm-rules", "noise"):
        page.run(f"import('./{module}.js').then((module) => void Object.assign(window, module))")

    def alarms(sample, pictures="true", sound="true"):
        """The second and the cause of each alarm within 80 s, for expressions of ``t``. Each is stopped at once."""
        return page.run(f"""{{
            const rules = new AlarmRules(), noise = new Noise(), found = [];
            for (let step = 0; step < 800; step++) {{
                const t = step / 10;
                if ({pictures}) rules.onPiece("picture", t);
                if ({sound}) rules.onPiece("sound", t);
                noise.add(new Float32Array(1600).map((_, index) => {sample}));
                if (noise.isLouderThan(50)) rules.onLoud(t);
                if (rules.cause(t)) found.push(`${{Math.floor(t)}} ${{rules.cause(t)}}`), rules.stop(t);
            }}
            found;
        }}""")

    cry = "0.2 * Math.sin(index / 5)"
    assert alarms("t % 2 === 0 ? Math.sin(index) : 0") == [], "clicks"
    assert alarms("0.3") == [], "the offset of a microphone"
    assert alarms(f"t >= 5 ? {cry} : 0") == ["5 noise", "65 noise"]
    assert alarms(f"[5, 20].includes(Math.floor(t)) ? {cry} : 0") == ["5 noise", "20 noise"]
    assert alarms("0", pictures="t % 2 === 0") == [], "a slow network"
    assert alarms("0", pictures="t % 40 <= 10", sound="t % 40 <= 10") == ["13 picture", "53 picture"]
    assert alarms("0", sound="t <= 10") == ["20 sound"]
    assert alarms("0", pictures="false", sound="false") == [], "no camera yet"
