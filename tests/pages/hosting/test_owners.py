"""Paired computers serve one site together. tests/strangers/test_pages.py has the neighbours."""

import asyncio
import json
import os
import ssl

import pytest
from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed

from tests.pages.host import at, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import READY_PAGES

pytestmark = pytest.mark.slow

PRIVATE = {"review", "camera", "door", "inbox"}


@pytest.fixture
def person(web, tmp_path, monkeypatch):
    """Starts ``zyre web`` in the home folder of a person, after writing ``files`` there."""

    def start(name, *arguments, files=None):
        (folder := tmp_path / name).mkdir(exist_ok=True)
        for path, content in (files or {}).items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_bytes(content.encode())
        monkeypatch.setenv("HOME", str(folder))
        monkeypatch.chdir(folder)
        return web(*arguments, "--name", name)

    return start


def with_own_files(person, name, *more):
    paths = ("notes.md", "slides.md", "Zyre/Films/film.mp4", f"Zyre/Photos/{name}.jpg", "Zyre/Review/photo.jpg")
    files = dict.fromkeys(paths, f"only for {name}\n")
    return person(name, "--notes", "notes.md", "--talk", "slides.md", "--hearts", "--silent", *more, files=files)


def open_pages(link):
    return {page for page in READY_PAGES if opens(link, page)}


def stored(guest, store=None):
    guest.send("open", store=store or f"state {guest.welcome['groups'][0]}")
    return guest.frame("store")["items"]


def text_of(guest):
    return "".join(edit[2] for edit in guest.call("sync", base="", text="")["edits"])


def test_paired_computers_share_all_but_private_pages(person, guest, tmp_path):
    desk, attic = (with_own_files(person, name) for name in ("desk", "attic"))
    until(lambda: opens(at(desk, attic.host_url)))
    assert open_pages(at(desk, attic.host_url)) == {*READY_PAGES} - PRIVATE
    assert desk.record("partner")["text"] == "attic serves this site, too."
    guest(attic.host_url, "talk").write({"slide": 2})
    listener = guest(desk.url, "talk")
    until(lambda: "slide" in json.dumps(stored(listener)))
    until(lambda: "attic" in (tmp_path / "desk/notes.md").read_text())
    until(lambda: len(list(tmp_path.glob("*/Zyre/Photos/*.jpg"))) == 4)


@pytest.mark.parametrize("page", ["photos", "films"])
def test_a_link_does_not_open_a_folder_of_another_name(person, page):
    files = {"Party/a.txt": "", "Family/a.txt": ""}
    family = person("family", page, "Family", files=files)
    party, spare = (person(name, page, "Party", files=files) for name in ("party", "spare"))
    until(lambda: opens(at(spare, party.url)))
    assert not opens(at(family, party.url))


def listed(guest):
    return {file["name"] for file in guest.file().json()}


def test_a_link_opens_only_the_copies_of_its_films_in_another_folder(person, guest, tmp_path):
    both = {"Cartoon.mp4": "both", "Series/1.mp4": "both"}
    front = person("front", "films", "Children", files={f"Children/{name}": text for name, text in both.items()})
    others = {"Thriller.mp4": "adults", "Series/1.mp4": "another film with this name"}
    boot = person("boot", "films", "All", files={f"All/{name}": text for name, text in (both | others).items()})
    until(lambda: opens(at(boot, front.url)) and guest(front.url).welcome["gateways"])
    mia = guest(at(boot, front.url))
    assert listed(mia) == {item[0] for item in stored(mia, "files")} == {"Cartoon.mp4"}
    assert mia.file("Cartoon.mp4").status_code != 404
    assert mia.call("fingerprint", name="Cartoon.mp4")
    for name in (*others, "Missing.mp4"):
        assert (mia.file(name).status_code, mia.post("fingerprint", name=name).status_code) == (404, 409)
    assert len(stored(guest(boot.url), "files")) == 3

    (tmp_path / "front/Children/Thriller.mp4").write_text("adults")
    until(lambda: "Thriller.mp4" in listed(mia))
    front.process.kill()
    third = person("third", "films", "All", "--http", 0, files={"All/Cartoon.mp4": "both", "All/Horror.mp4": ""})
    until(lambda: opens(at(third, front.url)))
    assert listed(guest(at(third, front.url))) == {"Cartoon.mp4"}


def test_walls_with_other_folders_share_nothing_but_the_rest_of_the_home_page(person, guest):
    party, family = (person(name, "--only", "chat,photos", "--photos", name) for name in ("party", "family"))
    until(lambda: opens(at(family, party.url), "chat") and guest(party.url, "chat").welcome["gateways"])
    assert not opens(at(family, party.url), "photos")
    mia, tom = guest(family.url, "photos", "Mia"), guest(party.url, "photos", "Tom")
    assert tom.welcome["gateways"] == []
    assert not mia.write({"baby.jpg": 1}, "hearts")
    granny = guest(person("granny", "--only", "chat,photos", "--photos", "family").url, "photos")
    until(lambda: "baby.jpg" in json.dumps(stored(granny)))
    assert "baby.jpg" not in json.dumps(stored(tom))
    assert {item[0] for item in stored(tom, "people PHOTOS")} == {tom.uuid}


def test_walls_with_the_same_key_are_one_site_whatever_their_folders_are_called(person, guest):
    front, boot = (person(name, "photos", name, "--key", "w7hq3mzk") for name in ("front", "boot"))
    until(lambda: opens(at(boot, front.host_url)) and guest(front.url).welcome["gateways"])


def test_a_copy_of_the_notes_does_not_double_them(person, guest, tmp_path):
    def start(name, text=None):
        return person(name, "notes", "notes.md", files=text and {"notes.md": text})

    def has(name, text):
        until(lambda: (tmp_path / name / "notes.md").read_text() == text)

    start("desk", "milk\n").stop()  # so the two documents have different histories
    desk, attic = start("desk", "milk\ntea\n"), start("attic", "milk\ntea\n")
    until(lambda: opens(at(attic, desk.url)))
    (mia := guest(at(attic, desk.url))).call("sync", base="milk\ntea\n", text="milk\ntea\njam\n", ticket="1")
    has("desk", "milk\ntea\njam\n")
    desk.stop()
    mia.call("sync", base="milk\ntea\njam\n", text="tea\njam\n", ticket="2")
    start("desk")
    has("desk", "tea\njam\n")


def test_a_new_link_ends_pages_addresses_and_accounts_on_all_computers(person, guest):
    arguments = ("--only", "photos,inbox")
    desk, attic = person("desk", *arguments), person("attic", *arguments)
    old = guest(desk.url, "inbox", secret="1" * 32).call("account")
    until(lambda: opens(at(attic, desk.url)))
    thief = guest(at(attic, desk.url), "photos")
    desk.stop()
    assert thief.upload("a.jpg", b"picture").status_code == 201
    again = person("desk", *arguments, "--new-link")
    until(lambda: thief.socket.close_code == 4003)
    assert {one.status_code for one in (thief.file("a.jpg"), thief.upload("b.jpg", b"1"), thief.post("all"))} == {403}
    assert not any(opens(at(host, url)) for host in (again, attic) for url in (desk.url, desk.host_url))
    mia = guest(again.url, "inbox", secret="1" * 32)

    def status(account):
        return mia.http.put(f"{mia.base}dav/a", auth=(account["user"], account["password"]), content=b"1").status_code

    assert (status(old), status(new := mia.call("account")), new["folder"]) == (401, 201, old["folder"])
    again.stop()
    assert at(again, person("desk", *arguments).url) == again.url


@pytest.mark.full
def test_damaged_files_are_named_and_the_home_page_starts(person, guest, tmp_path):
    first = person("ann", "--only", "door,inbox,notes", files={"Zyre/Notes.md": "milk\n"})
    guest(first.url, "door").call("enter", name="Mia")
    guest(first.url, "notes").call("sync", base="milk\n", text="milk\ntea\n")
    first.stop()
    patterns = ("*.door", "accounts.secret", "*.document", "zyre-history.secret")
    paths = [next(tmp_path.rglob(pattern)) for pattern in patterns]
    for path in paths:
        os.truncate(path, path.stat().st_size - 9)
    again = person("ann", "--only", "door,inbox,notes")
    assert all(opens(at(again, first.url), page) for page in ("door", "inbox", "notes"))
    said = again.stop()
    assert [path.name for path in paths if path.name not in said] == []
    assert (tmp_path / "ann/Zyre/Notes.md").read_text() == "milk\ntea\n"


@pytest.mark.full
def test_a_talk_goes_on_at_a_computer_with_the_same_slides(person, browser):
    first, second = (person(name, "talk", "a.md", files={"a.md": "# Bees\n---\n# Wax"}) for name in ("ann", "bob"))
    first.record("partner")
    speaker, listener = browser.open(first.host_url), browser.open(first.url)
    for phone in (speaker, listener):
        phone.says("1 / 2")
    first.process.kill()
    speaker.tap("Next")
    listener.says("Wax")
    assert second.stop() == ""


def test_a_household_needs_the_link(web, home):
    host, trust = web("chat", "--encrypt"), ssl.create_default_context()
    trust.load_verify_locations(home / ".zyre-pages/household/authority.pem")
    base, _, key = host.url.replace("http", "ws", 1).partition("#")

    # The blocking client of websockets sometimes hangs with TLS 1.3: see tests/web/proxies/servers.py.
    async def welcome(key):
        async with connect(f"{base}zyre.ws", ssl=trust, proxy=None, open_timeout=PATIENCE) as socket:
            await socket.send(json.dumps({"type": "hello", "guest": "1" * 32, "key": key}))
            return await asyncio.wait_for(socket.recv(), PATIENCE)

    assert json.loads(asyncio.run(welcome(key)))["type"] == "welcome"
    with pytest.raises(ConnectionClosed, match="not valid"):
        asyncio.run(welcome("guess"))


@pytest.mark.full
def test_another_key_ends_both_links_for_good(web):
    (first := web("talk")).record("host")
    first.stop()
    for more in (["--key", "family"], []):
        again = web("talk", *more)
        assert not any(opens(at(again, url)) for url in (first.url, first.host_url))
        again.stop()
