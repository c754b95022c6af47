"""Data that has waited on its way is no sign of life."""

import signal

import pytest

from tests.pages.camera.ear import QUIET_ROOM, RINGS, armed_viewer
from tests.pages.content import film, needs_ffmpeg
from tests.pages.host import below
from tests.support.nodes import until

pytestmark = [pytest.mark.slow, pytest.mark.full, needs_ffmpeg]

#: The next picture waits in the decoder, as in a busy browser. ``release()`` returns when the page has drawn its state.
BUSY = """{
    const decode = createImageBitmap;
    window.createImageBitmap = (jpeg) => decode(jpeg).then((picture) => new Promise((resolve) => {
        window.release = () => new Promise((drawn) => {
            window.createImageBitmap = decode;
            resolve(picture);
            setTimeout(() => drawn(document.body.click()));
        });
    }));
}"""


@pytest.mark.parametrize("end", ["SIGKILL", "SIGSTOP"])
def test_a_picture_from_before_the_end_of_the_computer_ends_no_alarm(web, browser, end):
    host = web("camera", *QUIET_ROOM)
    phone = armed_viewer(browser, host.url)
    phone.until("!live.hidden")
    phone.run(BUSY)
    phone.until("window.release")
    host.process.send_signal(getattr(signal, end))
    try:
        phone.says("Alarm: the picture is lost")
        assert phone.run("release().then(() => [alarm.hidden, live.hidden])") == [False, True]
        phone.until(RINGS)
    finally:
        host.process.kill()


def test_late_pieces_in_virtual_time(web, browser):
    page = browser.open(below(web("--only", "camera,chat").url, "camera"))
    page.says("No camera yet")

    def time_left(kind, *pieces):
        """The seconds until the alarm after each piece, which is given by its arrival and its age."""
        return page.run(f"""import("./alarm-rules.js").then(({{ AlarmRules }}) => {{
            const rules = new AlarmRules();
            return {[*map(list, pieces)]}.map(([now, age]) => (rules.onPiece({kind!r}, now, age), rules.timeLeft(now)));
        }})""")

    assert time_left("picture", (2, 2), (4, 2), (6, 2)) == [3, 3, 3], "a slow network"
    assert time_left("picture", (0, 0), (2, 3), (3, 60)) == [3, 2, 1], "a growing delay"
    assert time_left("picture", (0, 0), (4, 1.5), (20, 3), (21, 1)) == [3, 0, 0, 3]
    assert time_left("sound", (0, 0), (11, 1.5), (20, 3), (21, 1)) == [10, 0, 0, 10]


def test_a_viewer_learns_that_the_picture_of_a_phone_has_waited(web, guest):
    phone = guest(web("--only", "camera,chat").url, "camera")

    def put(query=""):
        headers = {"Content-Type": "application/octet-stream"}
        return phone.http.post(phone.address(f"put?kind=picture{query}"), content=b"x", headers=headers).json()

    def is_dated_back():
        put(f"&taken={put() - 60}")
        return float(phone.post("next", kind="picture", last=0).headers.get("Zyre-Taken", 0)) <= -60

    until(is_dated_back)


def test_the_home_page_calls_no_camera_live_without_its_computer(web, browser, tmp_path):
    film(path := tmp_path / "room.mp4", 2)
    host = web("--only", "camera,chat", "--camera", path)
    phone = browser.open(host.url)
    phone.says("camera is live")
    host.process.kill()
    phone.until("!tiles.innerText.includes('live')")
