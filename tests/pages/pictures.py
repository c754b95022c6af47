"""Draw the pictures of the ready pages in the documentation: ``python -m tests.pages.pictures``.

The commands run in a private network, and Chromium shows their pages. It needs the extra ``test``, and ffmpeg.
"""

import base64
import io
import os
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from PIL import Image

import zyre
from tests.pages import party
from tests.pages.content import photo
from tests.pages.host import Host, below
from tests.support.network import enter_private_network
from tests.web.browser import PROJECTOR, Browser

TARGET = Path(__file__).parents[2] / "docs" / "pictures"
PORT = 5670
GAP = 12
MEMBERS = {
    "camera-1": ["CAMERAS", "LAB"],
    "camera-2": ["CAMERAS"],
    "microscope": ["LAB"],
    "printer": ["LAB", "OFFICE"],
    "office": ["OFFICE"],
}


def shot(page, width):
    data = base64.b64decode(page.call("Page.captureScreenshot", format="png")["data"])
    with Image.open(io.BytesIO(data)) as picture:
        return picture.convert("RGB").resize((width, round(picture.height * width / picture.width)))


def save(name, pictures):
    """Save pictures side by side, in few colours."""
    width, height = pictures[0].size
    sheet = Image.new("RGB", (len(pictures) * (width + GAP) - GAP, height), "#8b939e")
    for number, picture in enumerate(pictures):
        sheet.paste(picture, (number * (width + GAP), 0))
    sheet.quantize(256, Image.Quantize.FASTOCTREE).save(path := TARGET / f"web-{name}.png", optimize=True)
    print(f"{path}, {path.stat().st_size / 1000:.0f} kB")


def stage(browser, host, phones):
    for phone in phones:
        phone.go(below(host.url, "vote"))
    screen = browser.open(below(host.url, "vote"), PROJECTOR)
    screen.says("3 people")
    screen.until("document.querySelector('aside img').naturalWidth && !document.getAnimations().length")
    shot(screen, 640).save(TARGET / "web-stage.png", optimize=True)  # few colours would band its background
    screen.go("about:blank")


def pages(browser, folder):
    for name in ("Pippi/poster", "Sea", "The.Long.Way.Home", party.NAMES[2]):
        photo(folder / "films" / f"{name}.jpg", (400, 600))
    with Host(*party.prepare(folder), port=PORT) as host:
        _, phone, _ = phones = party.celebrate(browser, host, folder)
        stage(browser, host, phones)
        phone.go(below(host.url, "photos"))
        phone.choose(*(photo(folder / f"IMG_210{number}.jpg", (900, 600)) for number in range(2)))
        phone.says("11 pictures")
        for other in phones:
            other.go("about:blank")
        pictures = []
        for name, text in {"": "pictures", "photos": "3", "films": "Pippi", "vote": "votes", "review": "IMG"}.items():
            phone.look((390, 700), "dark" if name in ("films", "review") else "light")
            phone.go(below(host.url, name) if name else host.url)
            phone.says(text)
            time.sleep(3)  # for the pictures, and until the scroll bars have faded
            pictures.append(shot(phone, 260))
        save("pages", pictures)


def cluster_map(browser):
    with ExitStack() as stack:
        nodes = [
            stack.enter_context(zyre.Node(name, interface="lo", groups=groups)) for name, groups in MEMBERS.items()
        ]
        screen = browser.open(stack.enter_context(Host("map", "--name", "map", port=PORT)).url, (800, 500))
        screen.says("6 nodes")
        for _ in range(30):
            for node in nodes[::2]:
                node.shout(min(node.groups), "hello")
            time.sleep(0.1)
        save("map", [shot(screen, 800)])


def main():
    if not (network := enter_private_network()):
        sys.exit(network.reason)
    with tempfile.TemporaryDirectory() as folder:
        os.environ |= {"HOME": folder, "SDL_AUDIODRIVER": "disk", "SDL_DISKAUDIOFILE": os.devnull}
        with Browser("--mute-audio", "--hide-scrollbars") as browser:
            pages(browser, Path(folder))
            cluster_map(browser)


if __name__ == "__main__":
    main()
