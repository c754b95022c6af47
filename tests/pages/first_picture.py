"""Draw the picture at the top of the README: ``python -m tests.pages.first_picture``.

The command runs in a terminal in a private network, guests vote, and Chromium shows the terminal's text beside
screenshots of two phones.
"""

import base64
import html
import io
import os
import re
import select
import shlex
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from PIL import Image

from tests.pages.host import Guest
from tests.pages.pictures import TARGET
from tests.support.network import add_veth, enter_private_network
from tests.support.patience import PATIENCE
from tests.web.browser import Browser
from zyre.web.pages.questions import answers_name, new_question
from zyre.web.site.qr import qr_svg

COMMAND = 'zyre web vote "Where do we eat?" Pizza Ramen Falafel'
VOTES = ["Pizza"] * 7 + ["Ramen"] * 10 + ["Falafel"] * 5
SIZE = (1280, 440)
SCENE = """<!doctype html><meta charset="utf-8"><style>
  body {{ margin: 0; height: 100vh; display: flex; gap: 28px; align-items: center; justify-content: center;
         background: #dcefeb; }}
  .terminal {{ width: 610px; padding: 26px; border-radius: 16px; background: #14181f; color: #e8ecf1;
              font: 18px/1.5 "DejaVu Sans Mono", monospace; white-space: pre-wrap; }}
  b {{ color: #5fd4c4; }}
  svg {{ display: block; width: 200px; margin: 10px 0; }}
  img {{ width: 234px; border: 9px solid #1d2430; border-radius: 32px; }}
</style><div class="terminal">$ <b>{command}</b>\n{text}</div>{phones}"""


def read_until(terminal, pattern, text=""):
    while not re.search(pattern, text):
        assert select.select([terminal], [], [], PATIENCE)[0], text
        text += os.read(terminal, 65536).decode(errors="replace")
    return text


def as_html(output, url):
    """The terminal from the caption of the code on. The code is a drawing, because fonts leave gaps between lines."""
    lines = [line.rpartition("\r")[2] for line in output.rstrip().split("\r\n")]
    lines = [re.sub(r"\x1b\[[\d;?]*\w", "", line) for line in lines]
    caption = next(line for line in lines if line.startswith("Scan"))
    return html.escape(caption) + qr_svg(url) + html.escape(f"{url}\n{lines[-1]}")


def screenshot(page):
    return page.call("Page.captureScreenshot", format="png")["data"]


def scene(stack, browser):
    terminal, device = os.openpty()
    words = shlex.split(COMMAND)
    process = stack.enter_context(subprocess.Popen([sys.executable, "-m", *words], stdout=device, stderr=device))
    stack.callback(process.terminate)
    output = read_until(terminal, "Ctrl-C")
    url = re.search(r"http://192[\w.:/#]+", output)[0]
    for choice in VOTES:
        guest = stack.enter_context(Guest(url))
        guest.write({guest.uuid: choice}, answers_name(new_question(words[3], words[4:])))
    phones = [browser.open(url, (340, 560)), browser.open(url, (340, 560))]
    phones[1].tap("Ramen")
    phones[1].says("Yours counts")
    phones[0].says("Ramen")
    output = read_until(terminal, f"{len(VOTES) + 2} phones, {len(VOTES) + 1} votes", output)
    phones[1].until("document.getAnimations().length === 0")
    pictures = "".join(f'<img src="data:image/png;base64,{screenshot(phone)}">' for phone in phones)
    return SCENE.format(command=html.escape(COMMAND), text=as_html(output, url), phones=pictures)


def main():
    if not (network := enter_private_network()):
        sys.exit(network.reason)
    add_veth("wlan0", "air", "192.168.1.20/24")
    with tempfile.TemporaryDirectory() as folder, Browser("--hide-scrollbars") as browser, ExitStack() as stack:
        os.environ |= {"HOME": folder, "ZYRE_INTERFACE": "wlan0", "TERM": "xterm", "COLUMNS": "80"}
        (file := Path(folder, "scene.html")).write_text(scene(stack, browser))
        page = browser.open(file.as_uri(), SIZE)
        page.until("document.images.length && [...document.images].every((one) => one.complete)")
        with Image.open(io.BytesIO(base64.b64decode(screenshot(page)))) as picture:
            picture.convert("RGB").save(TARGET / "first.png", optimize=True)


if __name__ == "__main__":
    main()
