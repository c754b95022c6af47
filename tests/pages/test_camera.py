"""``zyre web camera``."""

import io

import pytest
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms
from PIL import Image

from tests.cli.command import run
from tests.pages.content import needs_ffmpeg
from tests.support.nodes import until
from tests.web.browser import Browser
from tests.web.conftest import PARTY

pytestmark = [pytest.mark.slow, needs_ffmpeg]

SOURCE = ("--format", "lavfi", "color=red:size=320x240:rate=12[out0];sine=440[out1]")
PIXEL = "document.querySelector('canvas').getContext('2d').getImageData(9, 9, 1, 1).data"
#: Keeps the loudest sample that a page plays.
EAR = """window.loudest = 0, window.AudioBufferSourceNode = class extends AudioBufferSourceNode {
    start(at) { loudest = Math.max(loudest, ...this.buffer.getChannelData(0)); super.start(at); }
}, 1"""


def next_picture(viewer, last):
    while not (answer := viewer.post("next", kind="picture", last=last).content):
        pass
    assert len(answer) == 8 + int.from_bytes(answer[4:8]), "one picture"
    return int.from_bytes(answer[:4]), answer[8:]


def test_a_listener_gets_no_picture_and_a_slow_viewer_the_newest(web, guest):
    link, _, secret = web("camera", *SOURCE).url.rpartition(".")
    listener, fast = guest(link), guest(link)  # the key itself can be read in the network
    first, piece = next_picture(listener, 0)
    assert b"JFIF" not in piece
    assert b"Lavc" not in piece
    cipher = Cipher(algorithms.ChaCha20(secret.encode().ljust(32, b"\0"), bytes(4) + piece[:12]), None)
    assert Image.open(io.BytesIO(cipher.decryptor().update(piece[12:])[4:])).size == (320, 240)
    newest = first
    for _ in range(5):
        newest, _ = next_picture(fast, newest)
    assert next_picture(listener, first)[0] >= newest
    assert (
        listener.http.post(
            listener.address("put?kind=picture"), content=b"x", headers={"Content-Type": "application/octet-stream"}
        ).status_code
        == 409
    )


@pytest.mark.full
def test_a_page_without_a_certificate_shows_and_plays_the_room(web, browser):
    host = web("camera", *SOURCE, "--host", PARTY)
    secret = host.url.rpartition(".")[2]
    phone = browser.open("about:blank")
    phone.call("Page.enable")
    recorder = """window.sent = [];
        for (const [owner, name] of [[WebSocket.prototype, "send"], [window, "fetch"]]) {
            const send = owner[name];
            owner[name] = function (...all) { sent.push(JSON.stringify(all)); return send.apply(this, all); };
        }"""
    phone.call("Page.addScriptToEvaluateOnNewDocument", source=recorder)
    phone.go(host.url)
    phone.until(f"!isSecureContext && {PIXEL}[0] > 240 && {PIXEL}[1] < 20")
    phone.says("a listener in this Wi-Fi gets nothing")
    phone.run(EAR)
    phone.tap("Sound on")
    phone.until("loudest > 0.1 && loudest < 0.15")
    assert phone.run(f"[sent.length > 2, sent.join().includes({secret!r})]") == [True, False]
    browser.open(host.url.replace(secret, "a" * 20)).says("This link is not complete")
    host.process.kill()
    phone.says("No picture since")


@pytest.mark.full
def test_a_phone_is_the_camera(web):
    with Browser("--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream", "--mute-audio") as browser:
        url = web("--only", "camera,chat").url.replace("/#", "/camera/#")  # loopback counts as encrypted
        room, bar = browser.open(url), browser.open(url)
        bar.says("No camera yet")
        room.tap("Be the camera")
        bar.until(f"{PIXEL}[1] > 60")  # the picture of the fake device is green
        bar.run(EAR)
        bar.tap("Sound on")
        bar.until("loudest > 0.01")
        bar.tap("Be the camera")
        bar.says("Another device is the camera")


@pytest.mark.full
def test_a_camera_that_fails_is_named_without_its_password(web, guest):
    code, _, error = run("web", "camera", "webcam", "--interface", "lo", "--port", 0)
    assert (code, "there is no camera 'webcam'" in error) == (2, True)
    host = web("camera", "http://admin:hunter2@127.0.0.1:9/stream")
    line = host.process.stderr.readline().decode()
    assert ("the camera has no picture" in line, "hunter2" in line) == (True, False)
    until(lambda: guest(host.url.rpartition(".")[0]).post("next", kind="picture", last=0).content == b"")


@pytest.mark.full
def test_a_device_that_is_not_there_yet_is_waited_for(web):
    assert "sends no picture" in web("camera", "/dev/v4l/by-id/late").record("obstacle")["text"]
