"""The bytes that a phone loads at its first visit of each page: ``python -m bench.pages.sizes``.

Chromium counts the bodies of the page, its scripts and its styles, as they travelled and after decompression. Headers,
messages and content such as photos are not counted. After ``python -m bench.pages --install``, the sign-up list with
Socket.IO is measured, too.
"""

from __future__ import annotations

import argparse
import json
import os
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from examples.wishes.browser import PATIENCE, Browser, Page
from tests.pages import party
from tests.pages.host import Host, below

from bench.pages.__main__ import HERE, SIGNUP, WORK, serving
from zyre.cli import READY_PAGES

SMALLEST = HERE / "smallest" / "index.html"
#: A name for loopback to which Chromium offers the encodings that it offers in a Wi-Fi: gzip, but not Brotli.
COMPUTER = "computer.test"
#: Seconds without a further file after which a page counts as loaded. Pages import some modules after they have joined.
QUIET = 1.5


class Load(NamedTuple):
    files: int
    compressed: int
    uncompressed: int


def is_code(entry: dict[str, Any]) -> bool:
    """Whether a performance entry stands for the page, a script or a style."""
    if entry.get("initiatorType") == "fetch":  # a page without network probes its server with HEAD requests
        return False
    return entry["entryType"] == "navigation" or urlsplit(entry["name"]).path.endswith((".js", ".css"))


def loaded_by(page: Page) -> Load:
    """Return the sums of the files that have arrived so far."""
    entries = json.loads(page.run("JSON.stringify(performance.getEntries())"))
    files = [entry for entry in entries if is_code(entry)]
    assert all(file["responseStatus"] == 200 for file in files), "a file of the page is missing"
    compressed = sum(file["encodedBodySize"] for file in files)
    return Load(len(files), compressed, sum(file["decodedBodySize"] for file in files))


def measure(browser: Browser, url: str) -> Load:
    """Visit a page with an empty cache."""
    page = browser.open("about:blank")
    load = visit(page, url)
    page.go("about:blank")
    return load


def visit(page: Page, url: str) -> Load:
    """Open a page, join if it asks for a name, and wait until it loads no further file."""
    page.call("Page.enable")
    page.call("Page.addScriptToEvaluateOnNewDocument", source="window.prompt = () => 'Mia'")
    page.go(url)
    page.until("location.host && document.readyState === 'complete'")
    for _ in range(int(PATIENCE / QUIET)):
        before = loaded_by(page)
        time.sleep(QUIET)
        if page.run("document.querySelector('input#name')?.checkVisibility()"):
            page.fill("#name", "Mia")
            page.press()
        elif loaded_by(page) == before:
            return before
    raise TimeoutError(f"{url} does not finish loading")


def show(label: str, load: Load) -> None:
    sizes = f"{load.compressed / 1000:5.1f} kB loaded  {load.uncompressed / 1000:5.1f} kB uncompressed"
    print(f"{label:<24} {load.files:2} files  {sizes}", flush=True)


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    with tempfile.TemporaryDirectory() as folder, Browser(f"--host-resolver-rules=MAP {COMPUTER} 127.0.0.1") as browser:
        os.environ["HOME"] = folder
        for label, file in {"smallest own page": SMALLEST, "sign-up list": SIGNUP}.items():
            with Host(file, "--no-reload", port=0) as host:
                show(label, measure(browser, host.url))
        if (WORK / "node_modules").exists():
            with serving("socketio") as port:
                show("sign-up list, Socket.IO", measure(browser, f"http://{COMPUTER}:{port}/"))
        with Host(*party.prepare(Path(folder)), port=0) as host:
            show("home", measure(browser, host.url))
            for name in READY_PAGES:
                show(name, measure(browser, below(host.url, name)))


if __name__ == "__main__":
    main()
