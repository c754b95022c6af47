"""The ready pages in Chromium: ``python -m bench.pages.situations``.

films    jumps in a film of 2 GB that is not in the computer's cache, beside ``rclone serve http``, a file server in Go;
         then three tablets play it at different places
review   the time from a photo's arrival in the folder until the page shows it
camera   the age of the picture on the page, for a camera that sends JPEG over TCP
music    the distance between two pages that play one song
"""

from __future__ import annotations

import argparse
import io
import os
import random
import socket
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from examples.wishes.browser import TABLET, Browser, Page
from PIL import Image
from tests.pages.content import ffmpeg, photo, song
from tests.pages.host import Host

VIDEO = "document.querySelector('video')"
#: The time from a jump until the picture at its target is on the screen.
JUMP = """new Promise((done) => {{
    const video = document.querySelector("video"), began = performance.now();
    const check = (_, {{ mediaTime }}) =>
        Math.abs(mediaTime - {0}) < 1 ? done(performance.now() - began) : video.requestVideoFrameCallback(check);
    video.requestVideoFrameCallback(check);
    video.currentTime = {0};
}})"""
#: The camera's picture is grey, and its brightness is the time in steps of 10 ms.
AGE = (
    """(Date.now() - 10 * document.querySelector("canvas").getContext("2d").getImageData(9, 9, 1, 1).data[0]) % 2560"""
)


def show(label: str, values: list[float]) -> None:
    print(f"{label:<44} median {statistics.median(values):5.0f} ms, longest {max(values):5.0f} ms", flush=True)


def make_film(path: Path, size: int) -> float:
    """Make a film with 720 lines, 4 Mbit/s and a key frame every 2 s, and return its seconds."""
    scene = path.with_name(".scene.mp4")
    sources = ("-f", "lavfi", "-i", "testsrc2=size=1280x720:rate=24,noise=alls=12:allf=t", "-f", "lavfi", "-i", "sine")
    ffmpeg(*sources, "-t", 10, "-g", 48, "-pix_fmt", "yuv420p", "-preset", "veryfast", "-b:v", "4M", scene)
    ffmpeg("-stream_loop", (count := size // scene.stat().st_size), "-i", scene, "-c", "copy", path)
    return 10.0 * count


def forget(path: Path) -> None:
    """Take a file out of the computer's cache."""
    with path.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def file_server(folder: Path) -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    with subprocess.Popen(["rclone", "serve", "http", "--addr", address, "--config", "", folder]) as process:
        try:
            yield f"http://{address}/"  # it runs long before it is needed
        finally:
            process.kill()


def films(browser: Browser, folder: Path, size: int, count: int) -> None:
    seconds, chance = make_film(path := folder / "Film.mp4", size), random.Random(1)
    targets = [round(chance.uniform(10, seconds - 40), 2) for _ in range(count)]
    with Host("films", folder, port=0) as host, file_server(folder) as other:

        def watch() -> Page:
            (page := browser.open(host.url, TABLET)).tap("Film")
            return page

        for label, start in {
            "zyre web films": watch,
            "rclone serve http": lambda: browser.open(f"{other}Film.mp4", TABLET),
        }.items():
            (page := start()).until(f"{VIDEO}?.readyState > 2")
            forget(path)
            show(f"jump in {path.stat().st_size / 1e9:.1f} GB, {label}", [page.run(JUMP.format(at)) for at in targets])
            page.go("about:blank")
        forget(path)
        tablets = [watch() for _ in range(3)]
        for tablet, target in zip(tablets, targets, strict=False):
            tablet.until(f"{VIDEO}.readyState > 2")
            tablet.run(JUMP.format(target))
        for tablet in tablets:
            tablet.run(f"window.stalls = 0, {VIDEO}.onwaiting = () => stalls++")
            tablet.run(f"window.from = [{VIDEO}.currentTime, Date.now()]")
        time.sleep(count)
        for number, tablet in enumerate(tablets, 1):
            speed, stalls = tablet.run(f"[1000 * ({VIDEO}.currentTime - from[0]) / (Date.now() - from[1]), stalls]")
            print(f"tablet {number} of 3 plays {speed:.2f} s in a second, with {stalls} stalls in {count} s")
        for tablet in tablets:
            tablet.go("about:blank")


def review(browser: Browser, folder: Path, count: int) -> None:
    noise = Image.effect_noise((4000, 3000), 40).convert("RGB")
    with Image.open(photo(folder / ".photo.jpg", noise.size)) as picture:
        Image.blend(picture, noise, 0.15).save(data := io.BytesIO(), "JPEG", quality=92)
    with Host("review", folder, port=0) as host:
        (page := browser.open(host.url, TABLET)).says("Waiting")
        times = []
        for number in range(count):
            time.sleep(random.uniform(0.3, 0.6))
            (folder / f"{number}.jpg").write_bytes(data.getvalue())
            began = time.monotonic()
            page.until(f"document.querySelector('#picture [alt=\"{number}.jpg\"]')?.complete")
            times.append(1000 * (time.monotonic() - began))
        show(f"review, 12 megapixels in {len(data.getvalue()) / 1e6:.1f} MB", times)
        page.go("about:blank")


def camera(browser: Browser, count: int) -> None:
    def film(listener: socket.socket) -> None:
        with suppress(OSError), listener.accept()[0] as connection:
            while True:
                time.sleep(0.04 - time.time() % 0.04)
                Image.new("RGB", (640, 480), (int(time.time() * 100) % 256,) * 3).save(data := io.BytesIO(), "JPEG")
                connection.sendall(data.getvalue())

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=film, args=(listener,), daemon=True).start()
        with Host("camera", "--format", "mjpeg", f"tcp://127.0.0.1:{listener.getsockname()[1]}", port=0) as host:
            (page := browser.open(host.url)).says("Live")
            time.sleep(3)
            show("camera, age of the picture", [time.sleep(0.13) or page.run(AGE) for _ in range(5 * count)])
            page.go("about:blank")


def music(browser: Browser, folder: Path, count: int) -> None:
    with Host("music", "--silent", port=0) as host:
        pages = [browser.open(host.url) for _ in range(2)]
        pages[0].choose(song(folder / "Song.mp3"))
        for page in pages:
            page.tap("Play here")
            page.until("document.querySelector('audio').currentTime > 2")
        time.sleep(5)
        begin = "Date.now() - 1000 * document.querySelector('audio').currentTime"
        distances = [time.sleep(0.2) or abs(pages[0].run(begin) - pages[1].run(begin)) for _ in range(2 * count)]
        show("music, distance of two players", distances)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bytes", type=int, default=2 * 10**9, help="size of the film")
    parser.add_argument("--count", type=int, default=20, help="jumps, photos, and seconds of playing")
    options = parser.parse_args()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.environ["HOME"] = str(folder / ".home")
        browser = stack.enter_context(Browser("--mute-audio", "--autoplay-policy=no-user-gesture-required"))
        films(browser, folder, options.bytes, options.count)
        review(browser, folder, options.count)
        camera(browser, options.count)
        music(browser, folder, options.count)


if __name__ == "__main__":
    main()
