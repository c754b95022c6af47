"""Paired computers serve one site together. tests/strangers/test_pages.py has the neighbours."""

import asyncio
import json
import os
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed

from tests.pages.host import at, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import READY_PAGES

pytestmark = pytest.mark.slow

PRIVATE = {"review", "camera", "door", "inbox"}
#: The pages that show no file, folder or question of their command.
COMMON = {"chat", "game", "music", "map"}
#: For each other page, its arguments for the subject "work" or "party".
SUBJECTS = {
    "notes": lambda name: [f"{name}/todo.md"],
    "talk": lambda name: [f"{name}/todo.md"],
    "vote": lambda name: ["Where?", name, "elsewhere"],
    "photos": lambda name: [name],
    "films": lambda name: [name],
}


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
    paths = ("Zyre/Notes.md", "Zyre/Films/film.mp4", f"Zyre/Photos/{name}.jpg", "Zyre/Review/photo.jpg")
    files = dict.fromkeys(paths, f"only for {name}\n")
    return person(name, "--talk", "slides.md", "--hearts", "--silent", *more, files=files | {"slides.md": "# Bees"})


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
    until(lambda: "attic" in (tmp_path / "desk/Zyre/Notes.md").read_text())
    until(lambda: len(list(tmp_path.glob("*/Zyre/Photos/*.jpg"))) == 4)


@pytest.mark.parametrize("page", ["photos", "films"])
def test_a_link_does_not_open_a_folder_of_another_name(person, page):
    files = {"Party/a.txt": "", "Family/a.txt": ""}
    family = person("family", page, "Family", files=files)
    party, spare = (person(name, page, "Party", files=files) for name in ("party", "spare"))
    until(lambda: opens(at(spare, party.url)))
    assert not opens(at(family, party.url))


def test_each_ready_page_has_a_rule_for_two_computers():
    assert sorted([*PRIVATE, *COMMON, *SUBJECTS]) == sorted(READY_PAGES)


@pytest.mark.parametrize("page", sorted({*READY_PAGES} - PRIVATE - COMMON))
def test_a_page_is_shared_with_a_copy_and_not_with_another_subject(person, guest, tmp_path, page):
    def start(name, subject):
        return person(name, page, *SUBJECTS[page](subject), files={f"{subject}/todo.md": f"All about {subject}\n"})

    work, party = start("work", "work"), start("party", "party")
    assert not guest(work.host_url if page in ("talk", "vote") else work.url).write({"secret": 1}, "likes")
    spare = start("spare", "work")
    until(lambda: opens(at(spare, work.url)) and opens(at(work, spare.url)))
    until(lambda: "secret" in json.dumps(stored(guest(spare.url))))
    assert not opens(at(party, work.url))
    assert not opens(at(work, party.url))
    assert "secret" not in json.dumps(stored(mia := guest(party.url)))
    assert mia.welcome["gateways"] == []
    for name, subject in (("work", "work"), ("spare", "work"), ("party", "party")):
        assert (tmp_path / name / subject / "todo.md").read_text() == f"All about {subject}\n"


@pytest.mark.parametrize("texts", [("report\n", "cake\n"), ("# To do\n", "# To do\n")], ids=["other", "blank"])
def test_notes_that_start_together_on_one_computer_stay_apart(web, guest, tmp_path, texts):
    paths = [tmp_path / name / "todo.md" for name in ("work", "party")]
    for path, text in zip(paths, texts, strict=True):
        path.parent.mkdir()
        path.write_text(text)
    with ThreadPoolExecutor() as pool:
        hosts = list(pool.map(lambda path: web("notes", path, "--http", 0), paths))
    time.sleep(2)  # for a merge that must not happen
    for host, text, more in zip(hosts, texts, ("call Ann\n", "candles\n"), strict=True):
        guest(host.url).call("sync", base=text, text=text + more, ticket="1")
    assert [host.stop() for host in hosts] == ["", ""]
    assert [path.read_text() for path in paths] == [texts[0] + "call Ann\n", texts[1] + "candles\n"]


def test_a_guest_gets_no_digest_of_other_notes(person, guest):
    arguments = ("--only", "chat,notes", "--notes", "todo.md")
    mia = guest(person("work", *arguments, files={"todo.md": "report\n"}).url, "chat")
    party = person("party", *arguments, files={"todo.md": "cake\n"})
    guest(party.url, "notes").call("sync", base="cake\n", text="cake\n" * 20, ticket="1")
    frames = []
    with suppress(TimeoutError):
        for _ in range(100):
            frames.append(mia.socket.recv(2))
    assert [frame for frame in frames if '"party"' in frame]
    assert [frame for frame in frames if "X-WEB-" in frame] == []


def test_notes_with_the_same_key_are_merged(person, tmp_path):
    for name in ("desk", "attic"):
        person(name, "notes", "todo.md", "--key", "w7hq3mzk", files={"todo.md": f"{name}\n"})
    for name in ("desk", "attic"):
        until(lambda name=name: sorted((tmp_path / name / "todo.md").read_text().split()) == ["attic", "desk"])


def test_a_later_copy_joins_the_notes_and_a_replaced_file_leaves_them(person, guest, tmp_path):
    desk, text = person("desk", "notes", "todo.md", files={"todo.md": "milk\n"}), "milk\n" + "more tea\n" * 8
    guest(desk.url).call("sync", base="milk\n", text=text, ticket="1")
    attic = person("attic", "notes", "todo.md", files={"todo.md": text})
    until(lambda: opens(at(attic, desk.url)))
    guest(at(attic, desk.url)).call("sync", base=text, text=text + "jam\n", ticket="2")
    until(lambda: (tmp_path / "desk/todo.md").read_text() == text + "jam\n")
    attic.stop()
    attic = person("attic", "notes", "todo.md", files={"todo.md": "cake\n"})
    time.sleep(2)  # for a merge that must not happen
    assert not opens(at(attic, desk.url))
    assert [text_of(guest(host.url)) for host in (desk, attic)] == [text + "jam\n", "cake\n"]


def test_a_talk_is_shared_only_while_its_slides_and_pictures_are_copies(person, tmp_path):
    def start(name, drawing):
        return person(name, "talk", "a.md", files={"a.md": "![](1.svg)", "1.svg": drawing})

    desk, other, spare = start("desk", "<svg/>"), start("other", "<svg></svg>"), start("spare", "<svg/>")
    until(lambda: opens(at(spare, desk.url)))
    assert not opens(at(other, desk.url))
    (tmp_path / "spare/a.md").write_text("# Salaries")
    until(lambda: not opens(at(spare, desk.url)))
    (tmp_path / "desk/a.md").write_text("# Salaries")
    until(lambda: opens(at(spare, desk.url)))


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
