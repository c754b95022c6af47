"""One awkward folder goes through every service: each file arrives or is named with a reason, and none stops others."""

import io
import os
import re
import subprocess
from html import unescape
from pathlib import Path
from urllib.parse import quote, urljoin
from xml.etree import ElementTree
from zipfile import ZipFile

import httpx
import pytest

from tests.files.conftest import send, write
from tests.files.test_left_out import by_share, publishing
from tests.house.checks import modules
from tests.pages.host import Guest, Host
from tests.pages.inbox.places import Inbox
from tests.support.disk import needs_raw_names
from tests.support.nodes import meeting, until, unused_port
from tests.support.patience import PATIENCE
from tests.systems.left_out import ON_WINDOWS
from tests.web.conftest import home  # noqa: F401, a fixture
from tests.web.http_client import LOCAL
from zyre.engine.security.certificate_files import CertificateStore, new_certificate, save_certificate
from zyre.localsend import Device
from zyre.support.folders.walk import files_in
from zyre.web import serve
from zyre.web.pages.films.posters import poster_of
from zyre.web.pages.films.subtitles import subtitles_of

#: The content of each file is the word by which it is found in a warning.
FILES = {
    "aaa": "aaa", "latin": "latin\udce9", "composed": "composed \xe9", "apart": "apart e\u0301", "twin": "twin \xe9",
    "twin ": "twin e\u0301", "control": "control\x1b",
    "feed": "feed\n", "signs": "signs #?%41&<'", "slash": "slash\\",
    "long": "long" + "g" * 246, "hidden": ".hidden", "apple": "._apple", "office": "~$office", "inner": "inner/inner",
    "old": "old\udcff/old", "zzz": "zzz",
}  # fmt: skip
LINKS = {"dangling": "nowhere", "circle": ".", "outside": "../secret"}
#: Windows forbids some of the names, and has no pipes. Few of its users may create links.
SPECIAL = () if ON_WINDOWS else (*LINKS, "itself", "fifo")
if ON_WINDOWS:
    FILES = {word: name.replace("?", "").replace("<", "") for word, name in FILES.items() if name.isprintable()}
    del FILES["slash"]


def fill(folder, ending):
    write(folder, **{name + ending: word.encode() for word, name in FILES.items()}, **{".zyre-1.part": b"secret"})
    (folder.parent / "secret").write_text("secret")
    os.utime(folder / f"aaa{ending}", (-1e9, -1e9))
    if SPECIAL:
        os.mkfifo(folder / f"fifo{ending}")
        for name, target in {**LINKS, "itself": f"itself{ending}"}.items():
            (folder / (name + ending)).symlink_to(target)
    return folder


def contents(copy):
    return [path.read_bytes() for pattern in ("*", "*/*", "*/*/*") for path in copy.glob(pattern) if path.is_file()]


def sent(folder, copy, patch):
    with meeting("a", "b") as (a, b):
        b.files.receive(copy, accept="always")
        send(a, "b", folder)
    return contents(copy), ""


def shared(folder, copy, patch):
    said = by_share(folder, copy, patch)
    return contents(copy), said


def published(folder, copy, patch):
    with publishing(folder, copy):
        until((copy / "zzz.txt").exists)
    return contents(copy), ""


def sent_to_app(folder, copy, patch):
    with Device("a", interface="lo", encrypted=False) as a, Device("b", interface="lo", encrypted=False) as b:
        b.receive(copy, "always")
        a.send("b", folder).wait(PATIENCE)
    return contents(copy), ""


def browsed(url, depth=2):
    answer = httpx.get(url, **LOCAL)
    links = re.findall('<a href="(.*?)"', answer.text) if depth else []
    return [answer.content, *(data for link in links for data in browsed(urljoin(url, unescape(link)), depth - 1))]


def offered_to_browsers(folder, copy, patch):
    with Device("a", interface="lo", encrypted=False) as device:
        return browsed(device.share(folder)), ""


def served(folder, copy, patch):
    with meeting("a") as node, serve(node, folder, open=True) as site:
        pages = browsed(f"http://127.0.0.1:{site.port}/")
    return pages, "circle" * (b"circle" in pages[0])


def page(name):
    def shown(folder, copy, patch):
        with Host(name, folder, port=unused_port()) as host:
            with Guest(host.url) as guest:
                found = [guest.file(quote(file["name"])).content for file in guest.file().json()]
                if name == "photos":
                    packed = ZipFile(io.BytesIO(guest.post("all").content))
                    assert set(map(packed.read, packed.namelist())) == set(found)
            return found, host.stop()

    return shown


def by_webdav(folder, copy, patch):
    def below(path):
        listing = ElementTree.fromstring(app.request("PROPFIND", path, headers={"Depth": "1"}).content)
        for link in [urljoin(path, one.text) for one in listing.iter("{DAV:}href")][1:]:
            yield from below(link) if link.endswith("/") and link.count("/") < 7 else [app.get(link).content]

    with Host("inbox", folder.parent, port=unused_port()) as host:
        with Guest(host.url) as guest:
            account = guest.call("account")
        folder.rename(folder.with_name(account["folder"]))
        with httpx.Client(auth=(account["user"], account["password"]), **LOCAL) as app:
            assert app.get(f"{guest.base}dav/fifo.txt").status_code == 403
            return list(below(f"{guest.base}dav/")), host.stop()


def by_backup(folder, copy, patch):
    Inbox(folder, copy).work()
    return contents(copy), ""


def way(module, function, *marks, ending=".txt"):
    return pytest.param(function, ending, id=module, marks=[getattr(pytest.mark, mark) for mark in marks])


WAYS = [
    way("files.service", sent),
    way("share.disk", shared),
    way("filemq.folder", published),
    way("localsend.device", sent_to_app, "lan"),
    way("localsend.sharing", offered_to_browsers, "lan"),
    way("web.files.folder_index", served, "slow"),
    way("web.pages.photos.program", page("photos"), "slow", ending=".jpg"),
    way("web.pages.films.program", page("films"), "slow", ending=".mp4"),
    way("web.pages.review.program", page("review"), "slow", ending=".jpg"),
    way("web.pages.inbox.dav_files", by_webdav, "slow"),
    way("web.pages.inbox.contents", by_backup, "slow"),
]
OTHERS = {
    "a part of a way above": {
        "files.source",
        "files.outgoing",
        "localsend.outgoing",
        "share.keeper",
        "share.together.repository_snapshots",
        "web.files.shared_listing",
        "web.files.twins",
        "web.pages.inbox.accounts",
        "web.pages.inbox.backup.disk",
    },
    "passes no file on, and says no if one is left out": {"web.pages.inbox.fingerprints"},
    "passes no file on": {
        "share.ignoring.ignored_files",
        "share.ignoring.preview",
        "share.ignoring.upgrade",
        "share.programs.git_branches",
        "share.programs.git_history",
        "web.pages.inbox.storage",
    },
    "tested below": {"engine.security.certificate_files", "web.pages.films.posters", "web.pages.films.subtitles"},
    "reads only its own files": {
        "cli.watch_and_test.dir_files",
        "files.trash.nesting",
        "web.pages.music.program",
        "web.pages.review.originals",
    },
    "the reader": {"support.folders.walk"},
}


def test_no_service_is_forgotten():
    calls = ("Walk(", "files.source import", "page.share(")
    readers = {name for name, path in modules().items() if any(map(path.read_text("utf-8").__contains__, calls))}
    assert readers.difference([one.id for one in WAYS], *OTHERS.values()) == set()


@pytest.mark.parametrize("depth", [0, pytest.param(1100, marks=pytest.mark.full)])
@pytest.mark.parametrize(("function", "ending"), WAYS)
@pytest.mark.not_on_macos("allows only UTF-8 in file names")
def test_each_file_arrives_or_is_named(function, ending, depth, tmp_path, monkeypatch, caplog):
    (place := tmp_path / "place").mkdir()
    folder = fill(place / "source", ending)
    try:  # Python can neither create nor delete so many levels
        if depth:
            subprocess.run(["mkdir", "-p", folder / ("d/" * depth)], check=True)
        for level in {min(800, depth), depth}:
            (folder / ("d/" * level) / f"deep{ending}").write_text("deep")
        arrived, said = function(folder, place / "copy", monkeypatch)
    finally:
        if depth:
            subprocess.run(["rm", "-rf", place], check=True)
    assert {b"aaa", b"composed", b"apart", b"signs", b"long", b"zzz"} <= set(arrived)
    assert b"secret" not in arrived
    said = " ".join([said, *caplog.messages]).replace(str(tmp_path), "")
    assert "Traceback" not in said
    missing = [word for word in (*FILES, *SPECIAL) if word.encode() not in arrived]
    assert [word for word in missing if not re.search(rf"(?<![a-z])(?<!like a ){word}", said)] == []


@needs_raw_names
def test_certificates_are_found_among_awkward_files(tmp_path, caplog):
    folder, certificate = fill(tmp_path / "keys", ".cert"), new_certificate()
    save_certificate(certificate, tmp_path / "mia.cert")
    (folder / "mia.cert").symlink_to("../mia.cert")
    assert CertificateStore(folder).scan().keys() == {certificate.public_key}
    assert "fifo.cert (a device, pipe or socket)" in caplog.text
    assert {"mia", "fifo", "._apple", "dangling"} & {path.stem for path in files_in(folder, ".cert")} == {"mia"}


@needs_raw_names
def test_subtitles_are_found_in_either_unicode_form_among_awkward_files(tmp_path):
    write(tmp_path, **{"e\u0301.en.srt": b"", "\xe9.fran\udce7ais.srt": b"", "\xe9.folder.srt/a": b""})
    os.mkfifo(tmp_path / "\xe9.fifo.srt")
    assert list(subtitles_of(Path(tmp_path, "\xe9.mp4"))) == ["en"]


@pytest.mark.not_on_macos("allows only UTF-8 in file names")
def test_only_a_plain_file_is_a_poster(tmp_path):
    folder = fill(tmp_path / "films", ".jpg")
    assert poster_of(folder / "apart \xe9.mp4").read_bytes() == b"apart"
    films = [folder / f"{name}.mp4" for name in SPECIAL]
    assert list(map(poster_of, films)) == films
