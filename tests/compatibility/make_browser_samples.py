"""Make the samples of the data that pages keep in a browser: localStorage and IndexedDB.

PYTHONPATH=CHECKOUT/src:CHECKOUT unshare -rn sh -c 'ip link set lo up; python make_browser_samples.py browser.json'
"""

import base64
import json
import os
import sys
import tempfile
from pathlib import Path

from tests.pages.content import ffmpeg
from tests.pages.films.content import close
from tests.pages.host import Host
from tests.pages.test_films import VIDEO, plays_after
from tests.pages.test_notes_drafts import append, open_notes
from tests.web.browser import PROJECTOR, Browser
from tests.web.phones import PAGE, STORED, open_phone

#: Stored keys contain the link.
LINK = ("--key", "opensesame", "--http", 8080)
DUMP = """(async () => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const plain = async (value) => {
        if (value instanceof Blob) {
            return { blob: btoa(String.fromCharCode(...new Uint8Array(await value.arrayBuffer()))), type: value.type };
        }
        if (value instanceof Object) for (const key in value) value[key] = await plain(value[key]);
        return value;
    };
    const databases = await indexedDB.databases();
    for (const database of databases) {
        const opened = await result(indexedDB.open(database.name));
        database.tables = [];
        for (const name of opened.objectStoreNames) {
            const table = opened.transaction(name).objectStore(name);
            const [keys, values] = await Promise.all([table.getAllKeys(), table.getAll()].map(result));
            database.tables.push({ name, keyPath: table.keyPath, keys, values: await plain(values) });
        }
    }
    return { local: { ...localStorage }, databases };
})()"""


def make_unsent(browser, folder):
    """Writes of each kind and messages, which the gateway never got."""
    (folder / "class.html").write_text(PAGE)
    with Host(folder / "class.html", *LINK, port=5670) as host:
        mia = open_phone(browser, host.url)
        mia.run("room.log().then((log) => void (window.log = log))")
        assert mia.run(STORED) == 0  # it loads a module, which needs the gateway
        host.process.kill()
        mia.until("!room.online")
        mia.run("""{
            game.set({ title: "Größe ✓", blob: new Uint8Array([0, 255]) });
            game.map("votes").set({ mia: "yes" });
            game.counter("likes").add(3);
            log.append("first");
            room.shout("text");
            room.shout(new Uint8Array([0, 255]));
        }""")
        assert mia.run(STORED) == 6
        return mia.run(DUMP) | {"uuid": mia.run("room.uuid")}


def make_films(browser, folder):
    """A kept film of thirty seconds."""
    (folder := folder / "films").mkdir()
    ffmpeg("-f", "lavfi", "-i", "color=red:size=64x48:rate=1:duration=30", "-pix_fmt", "yuv420p", folder / "Pippi.mp4")
    with Host("films", folder, *LINK, port=5670) as host:
        phone = browser.open(host.url)
        phone.tap("Pippi")
        phone.tap("Keep on this device")
        phone.run("import('./keep.js').then((module) => void (window.keep = module))")
        phone.until("[...keep.kept.values()].some(keep.copyOf)")
        return phone.run(DUMP)


def make_place(browser, folder):
    """The place in a film that was stopped after 30 of its 100 seconds, with the film's fingerprint, and the film."""
    (folder := folder / "long films").mkdir()
    film = folder / "Sea.mp4"
    ffmpeg("-f", "lavfi", "-i", "color=blue:size=64x48:rate=1:duration=100", "-pix_fmt", "yuv420p", film)
    with Host("films", folder, *LINK, port=5670) as host:
        phone = browser.open(host.url)
        phone.tap("Sea")
        plays_after(phone, 0.1)
        phone.run(f"{VIDEO}.currentTime = 30")
        plays_after(phone, 30)
        close(phone)
        phone.until("document.querySelector('#begun').innerText.includes('Sea')")
        return phone.run(DUMP) | {"film": base64.b64encode(film.read_bytes()).decode()}


def make_draft(browser, folder):
    """Text that was typed into the notes while the computer was off."""
    with Host("notes", folder / "notes.md", *LINK, port=5670) as host:
        phone = open_notes(browser, host.url)
        assert phone.run(STORED) == 0
        host.process.kill()
        append(phone, "Käse ✓")
        assert phone.run(STORED) == 1
        return phone.run(DUMP)


def make_alias(browser, folder):
    """The key behind the alias of a speaker's link, and the file in which the site has that key."""
    with Host("talk", *LINK, port=5670) as host:
        screen = browser.open(host.host_url, PROJECTOR)
        screen.until("location.hash.startsWith('#host-')")
        (links,) = folder.glob(".zyre-pages/talk-*/zyre-links.secret")
        files = {links.relative_to(folder).as_posix(): links.read_text()}
        return screen.run(DUMP) | {"alias": screen.run("location.hash"), "files": files}


def main(target):
    with tempfile.TemporaryDirectory() as home, Browser() as browser:
        os.environ["HOME"] = home
        steps = (make_unsent, make_films, make_place, make_draft, make_alias)
        made = {step.__name__.removeprefix("make_"): step(browser, Path(home)) for step in steps}
    Path(target).write_text(json.dumps(made, indent=1) + "\n")


if __name__ == "__main__":
    main(sys.argv[1])
