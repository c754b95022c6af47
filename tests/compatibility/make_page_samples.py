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
WALL = ("photos", "--hearts", "--keep-link")
#: The program of a private page.
DIARY = """
def start(page):
    page.keep_private()
    log, stars, file = page.node.eventlog(page.group), page.state.counter("stars"), page.data / "own.txt"

    @page.call
    def write(guest, text):
        page.state["entry"] = page.state.map("days")["monday"] = text
        stars.add(2)
        file.write_text(text)
        return log.append(text).wait_stored(60)

    @page.call
    def read(guest):
        records = [record.text for record in log.read(since="beginning").at_hand()]
        return [dict(page.state), dict(page.state.map("days")), stars.value, records, file.read_text()]
"""


class Diary(Host):
    """Serves a private page from the working directory. The names of its files depend on the host name and the home
    folder, so it runs in namespaces in which these are the same on each computer."""

    HOME = "/srv"

    def __init__(self, host_name, port):
        self._host_name = host_name
        Path("diary").mkdir(exist_ok=True)
        Path("diary/index.html").write_text("<title>Diary</title>")
        Path("diary/program.py").write_text(DIARY)
        super().__init__("--add", f"{self.HOME}/diary", "--only", "none", port=port)

    def _start(self, command, **options):
        script = f'hostname "$0" && mount --bind . {self.HOME} && HOME={self.HOME} exec "$@"'
        namespaces = ["unshare", "--map-root-user", "--uts", "--mount", "sh", "-c", script, self._host_name]
        return super()._start([*namespaces, *command], **options)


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


def make_wall():
    """A photo vote. The guest of the door has added a picture, and given it a heart."""
    with web(*WALL) as host:
        with Guest(host.url, secret=GUESTS["door"]) as mia:
            mia.upload("my photo.jpg", photo(Path("sent.jpg"), size=(96, 64)).read_bytes())
            key = next((f"{file['look'][1]} " for file in mia.call("about")["first"] if "look" in file), "")
            assert not mia.write({f"{mia.uuid} {key}my photo.jpg": True}, "hearts")
        host.stop()
    Path("sent.jpg").unlink()
    shutil.rmtree("Zyre/Photos/.zyre-share")
    return {"key": key_of(host.url)}


def make_camera():
    with web("camera") as host:
        host.stop()
    return {"key": key_of(host.url)}


def make_household():
    with web("chat", "--encrypt") as host:
        host.stop()
    return {"fingerprint": host.serving["fingerprint"]}


def make_private():
    """A user's page with ``keep_private()``, which has a state, an event log and a file of its own."""
    with Diary("sample", port=5670) as host:
        with Guest(host.url) as mia:
            assert mia.call("write", text="Größe ✓")
            data = mia.call("read")
        host.stop()
    shutil.rmtree("diary")
    return {"key": key_of(host.url), "data": data}


def main(folder):
    expected = {}
    for step in (make_site, make_home, make_wall, make_camera, make_household, make_private):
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
