"""Make the samples of files that pages store: run it in a checkout of the commit whose formats they are to show.

    cd CHECKOUT
    unshare -rn sh -c 'ip link set lo up; PYTHONPATH=. .venv/bin/python /path/to/make_page_samples.py FOLDER'

The folder must not exist. Only the command ``zyre web`` and its pages are used, on loopback.
"""

import json
import os
import shutil
import sys
from pathlib import Path

from tests.pages.content import photo
from tests.pages.host import Guest, Host
from tests.web.browser import Browser
from tests.web.phones import PAGE, open_phone

#: The secrets in the browsers of guests, by the page that each one has opened.
GUESTS = {"door": "5a" * 16, "inbox": "6b" * 16}
HOME_PAGE = ("--only", "door,inbox,notes,review")


def web(*arguments):
    return Host(*arguments, port=5670)


def key_of(url):
    return url.partition("#")[2]


def make_site():
    """A page with a state and a log, and the identity of a browser."""
    Path("class.html").write_text(PAGE)
    with web("class.html", "--store", "store") as host, Browser() as browser:
        mia = open_phone(browser, host.url)
        assert mia.run("game.set({ title: 'Größe ✓' })")
        assert mia.run("game.counter('likes').add(2)")
        mia.run("room.log().then((log) => log.append('first'))")
        kept = {"uuid": mia.run("room.uuid"), "localStorage": mia.run("({ ...localStorage })")}
        host.stop()
    Path("class.html").unlink()
    return {"key": key_of(host.url), **kept}


def make_home():
    """A home page with its default folders. One photo was turned and one deleted; ``before`` has both as they were."""
    for name in ("turned.jpg", "day 2/deleted.jpg"):
        photo(Path("before", name), size=(96, 64))
    shutil.copytree("before", "Zyre/Review")
    with web(*HOME_PAGE) as host:

        def call(page, function, **fields):
            with Guest(host.url, page, secret=GUESTS.get(page)) as mia:
                return mia.call(function, **fields)

        call("notes", "sync", base="", text="milk\nKäse ✓\n", ticket="1")
        call("review", "turn", name="turned.jpg")
        call("review", "rate", name="turned.jpg", stars=4)
        made = {
            "keys": [key_of(host.url), key_of(host.host_url)],
            "ticket": call("review", "delete", name="day 2/deleted.jpg"),
            "entry": call("door", "enter", name="Mia"),
            "account": call("inbox", "account"),
        }
        host.stop()
    return made | {"notes": Path("Zyre/Notes.md").read_text()}


def make_camera():
    with web("camera") as host:
        host.stop()
    return {"key": key_of(host.url)}


def make_household():
    with web("chat", "--encrypt") as host:
        host.stop()
    secret = Path(".zyre-pages/household/cluster.secret").read_text().strip()
    return {"fingerprint": host.serving["fingerprint"], "secret": secret}


def main(folder):
    expected = {}
    for step in (make_site, make_home, make_camera, make_household):
        name = step.__name__.removeprefix("make_")
        (folder / name).mkdir(parents=True)
        os.chdir(folder / name)
        os.environ["HOME"] = str(folder / name)
        expected[name] = step()
        for unwanted in ("Zyre/Results", ".cache", ".config", ".local", ".pki"):  # results, and files of the browser
            shutil.rmtree(unwanted, ignore_errors=True)
        print(name, flush=True)
    for lock in folder.rglob("*lock"):
        lock.unlink()
    (folder / "expected.json").write_text(json.dumps(expected, ensure_ascii=False, indent=1) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
