"""The steps with which WebDAV clients store a file. Each must leave that file, with its date, and nothing else."""

import errno
from unittest.mock import Mock
from urllib.parse import quote

import httpx
import pytest

from tests.damage.service_formats import lone_node
from tests.pages.host import Guest
from tests.pages.inbox.places import files, fill
from tests.support.disk import needs_links
from tests.support.nodes import until
from zyre.cli.start.web.page_folders import PageFolders
from zyre.cli.start.web.run import _start_programs
from zyre.files import Trash
from zyre.files.trash.trash_bin import TrashBin
from zyre.web.access.link_history import LinkHistory
from zyre.web.access.new_links import new_invitation
from zyre.web.pages.inbox import contents, dav_files
from zyre.web.site.page import Surroundings
from zyre.web.site.page_routes import serve_pages
from zyre.web.site.server import Listening

pytestmark = pytest.mark.slow

NAME, PHOTO = "K\u00e4se; #1?.jpg", b"a whole photo"
DATE, SECONDS = "Sat, 13 Jul 2019 10:00:00 GMT", 1_563_012_000
LOCK = b'<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
QUOTA = b'<propfind xmlns="DAV:"><prop><quota-available-bytes/><quota-used-bytes/></prop></propfind>'


class Client:
    def __init__(self, guest, inbox):
        account = guest.call("account")
        self.guest, self.inbox, self.http, self.url = guest, inbox, guest.http, f"{guest.base}dav/"
        self.http.auth = self.login = account["user"], account["password"]

    def __call__(self, method, name, content=None, status=None, **headers):
        headers = {key.replace("_", "-"): value for key, value in headers.items()}
        answer = self.http.request(method, self.url + quote(name), content=content, headers=headers)
        assert answer.status_code == status if status else answer.is_success, (method, name, answer.text)
        return answer

    def lock(self, name):
        return self("LOCK", name, LOCK, Depth="0").headers["Lock-Token"]

    def move(self, name, new, **headers):
        self("MOVE", name, Destination=self.url + quote(new), **headers)

    def set(self, name, properties, **headers):
        spaces = 'xmlns="DAV:" xmlns:Z="urn:schemas-microsoft-com:"'
        values = "".join(f"<{key}>{value}</{key}>" for key, value in properties.items())
        body = f"<propertyupdate {spaces}><set><prop>{values}</prop></set></propertyupdate>"
        assert (
            "HTTP/1.1 4" not in self("PROPPATCH", name, iter([body.encode()]) if not headers else body, **headers).text
        )

    def shown(self):
        return [file["name"] for file in self.guest.call("overview")["files"]]


@pytest.fixture
def dav(tmp_path, stack):
    node = stack.enter_context(lone_node())
    surroundings = Surroundings(node, tmp_path, "secret", lambda *texts, **fields: None, False, False)
    folders = PageFolders(stack, surroundings.data, "", is_stored=False, is_direct=False)
    pages = _start_programs(stack, surroundings, folders, {"inbox": {"folder": tmp_path / "inbox"}}, ())
    site = stack.enter_context(serve_pages(pages, new_invitation(key="secret"), "host", Listening(0), LinkHistory())[0])
    return Client(stack.enter_context(Guest(site.url, "inbox")), tmp_path / "inbox")


def finder(dav):
    assert "2" in dav("OPTIONS", "").headers["DAV"]  # otherwise, it mounts read-only
    assert "404 Not" not in dav("PROPFIND", "", QUOTA, Depth="0").text
    for name in (f"._{NAME}", ".DS_Store", ".DS_Store", NAME):
        dav("PUT", name, b"")
        assert dav.shown() == []
        token = dav.lock(name)
        dav("PUT", name, iter([PHOTO[:4]]), 400, If=f"({token})", X_Expected_Entity_Length=str(len(PHOTO)))
        dav("PUT", name, iter([PHOTO]), If=f"({token})", X_Expected_Entity_Length=str(len(PHOTO)))
        dav("UNLOCK", name, Lock_Token=token)
    dav("DELETE", f"._{NAME}")
    dav("DELETE", ".DS_Store")


def explorer(dav):
    dav.http.headers["User-Agent"] = "Microsoft-WebDAV-MiniRedir/10.0.19045"
    assert dav.http.options(httpx.URL(dav.url).join("/"), auth=None).headers["DAV"]
    dav.http.auth = httpx.DigestAuth("mia", "wrong")
    dav("PROPFIND", "", status=401)
    dav.http.auth = httpx.DigestAuth(*dav.login)
    assert dav.http.request("PROPFIND", dav.url[:-1], headers={"Depth": "0"}).status_code == 207
    dav("PUT", NAME, b"")
    token = dav.lock(NAME)
    dav("PUT", NAME, PHOTO, If=f"({token})")
    dav.set(NAME, {"Z:Win32LastModifiedTime": DATE, "Z:Win32FileAttributes": "00000020"}, If=f"({token})")
    dav("UNLOCK", NAME, Lock_Token=token)
    return SECONDS


def gnome(dav):
    assert dav.http.options(dav.url[:-1]).headers["DAV"]
    for _ in range(2):
        dav("PUT", ".goutputstream-A1B2C3", iter([PHOTO]))
        dav.move(".goutputstream-A1B2C3", NAME)


def davfs2(dav):
    dav("DELETE", NAME, If=f"({dav.lock(NAME)})")  # the lock ends with its file
    token = dav.lock(NAME)
    dav("PUT", NAME, b"of another program", 423)
    dav("LOCK", NAME, If=f"({token})")
    dav("PUT", NAME, PHOTO, If=f"({token})", If_Match=dav("HEAD", NAME).headers["ETag"])
    dav("UNLOCK", NAME, Lock_Token=token)


def office(dav):
    for _ in range(2):
        token = dav.lock("A1.tmp")
        dav("PUT", "A1.tmp", PHOTO, If=f"({token})")
        dav.move("A1.tmp", NAME, If=f"<{dav.url}A1.tmp> ({token})")


def app_with_a_temporary_name(dav):
    dav("PUT", f"{NAME}.tacitpart", PHOTO)
    assert dav.shown() == []
    dav.move(f"{NAME}.tacitpart", NAME)
    dav.set(NAME, {"creationdate": "2019-07-13T10:00:00Z", "getlastmodified": "2019-07-13T12:00:00+02:00"})
    return SECONDS


def preview(dav):
    dav("MKCOL", folder := f"{NAME}.sb-1a2b3c4d-Xy12Zq")
    dav("PUT", f"{folder}/{NAME}", PHOTO)
    assert dav.shown() == []
    dav.move(f"{folder}/{NAME}", NAME)
    dav("DELETE", folder)
    assert not (dav.inbox / ".zyre-trash").exists()


def cyberduck(dav):
    dav("HEAD", "")
    dav("PUT", draft := f"{NAME}-0b6f1c2e-4a5d-4e6f-8a7b-9c0d1e2f3a4b", PHOTO)
    assert dav.shown() == []
    dav.move(draft, NAME)


def app_for_owncloud(dav):
    answer = dav("PUT", NAME, PHOTO, X_OC_Mtime="1720000000.5")
    assert (answer.headers["X-OC-Mtime"], answer.headers["ETag"]) == ("accepted", dav("HEAD", NAME).headers["ETag"])
    dav.set(NAME, {"lastmodified": SECONDS})
    return SECONDS


@pytest.mark.full
@pytest.mark.parametrize(
    "steps", [finder, explorer, gnome, davfs2, office, preview, cyberduck, app_with_a_temporary_name, app_for_owncloud]
)
def test_a_client_leaves_only_its_file(dav, steps):
    date = steps(dav)
    assert (files(dav.inbox), dav.shown()) == ({f"Mia/{NAME}": PHOTO}, [NAME])
    assert date in (None, (dav.inbox / "Mia" / NAME).stat().st_mtime)


@pytest.mark.full
def test_both_forms_of_an_accent_are_one_name(dav):
    dav("MKCOL", "Zo\u00eb")
    dav("PUT", "Zoe\u0308/a\u0308", PHOTO)
    assert dav("GET", "Zo\u00eb/\u00e4").content == PHOTO
    dav.move("Zo\u00eb/a\u0308", "Zo\u00eb/\u00e4")
    assert files(dav.inbox) == {"Mia/Zo\u00eb/\u00e4": PHOTO}


@pytest.mark.full
def test_the_page_adds_files_by_their_content(dav):
    sent = (("a.jpg", b"1"), ("a.jpg", b"2"), ("a.jpg", b"2"), ("tempImageAb12Cd.jpg", b"1"))
    answers = [dav("PUT", *file, X_Zyre_Add="1", X_OC_Mtime="7").headers["X-Zyre-Add"] for file in sent]
    assert (answers, files(dav.inbox)) == (["new", "new", "known", "known"], {"Mia/a.jpg": b"1", "Mia/a (2).jpg": b"2"})


@pytest.mark.full
def test_a_full_disk_is_named(dav, monkeypatch, caplog):
    def fail(descriptor):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(dav_files, "sync", fail)
    dav("PUT", "a.jpg", PHOTO, 507)
    assert (files(dav.inbox), "a.jpg was not stored" in caplog.text) == ({}, True)


#: Each request that takes the content of Mia/old/a.jpg away, with its method, source and destination.
LOSSES = [
    ("PUT", "old/a.jpg", ""),
    ("DELETE", "old/a.jpg", ""),
    ("DELETE", "old", ""),
    *((method, *pair) for method in ("MOVE", "COPY") for pair in (("new/a.jpg", "old/a.jpg"), ("new", "old"))),
    *((method, "new/a.jpg", "old") for method in ("MOVE", "COPY")),
]


def test_whatever_a_client_removes_is_restored_singly_from_the_trash(dav):
    for number, (method, source, destination) in enumerate(LOSSES):
        fill(dav.inbox / "Mia" / str(number), {"old/a.jpg": PHOTO, "old/day/b.jpg": b"other", "new/a.jpg": b"new"})
        headers = {"Destination": f"{dav.url}{number}/{destination}"} if destination else {}
        dav(method, f"{number}/{source}", b"new" if method == "PUT" else None, **headers)
        assert PHOTO not in files(dav.inbox / "Mia" / str(number)).values()
        restored = Trash(dav.inbox).restore(name := f"Mia/{number}/old/a.jpg")
        assert (restored.files, (dav.inbox / name).read_bytes()) == ([dav.inbox / name], PHOTO), LOSSES[number]


@needs_links
def test_a_folder_with_a_link_is_not_deleted(dav):
    fill(dav.inbox, kept := {"Mia/old/a.jpg": PHOTO})
    (link := dav.inbox / "Mia" / "old" / "link").symlink_to("elsewhere")
    dav("DELETE", "old", status=403)
    assert (files(dav.inbox), link.is_symlink()) == (kept, True)


def test_a_file_stays_if_the_trash_has_no_room(dav, monkeypatch):
    dav("PUT", "a.jpg", PHOTO)
    monkeypatch.setattr(TrashBin, "_open_list", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
    dav("PUT", "a.jpg", b"other", 507)
    dav("DELETE", "a.jpg", status=507)
    assert (files(dav.inbox / "Mia"), dav.shown()) == ({"a.jpg": PHOTO}, ["a.jpg"])


def test_every_name_that_the_page_sends_is_listed_or_refused(dav):
    names = ["scan.upload", "a.tmp", "b.PART", "#party#", "~$1.jpg", ".pending-1-a.jpg", ".hidden"]
    for name in names:
        dav("PUT", name, PHOTO, X_Zyre_Add="1")
    for name in ("._a.jpg", "Thumbs.db", ".a.swp", ".zyre-a.jpg"):
        dav("PUT", name, PHOTO, 403, X_Zyre_Add="1")
    assert sorted(dav.shown()) == sorted(files(dav.inbox / "Mia")) == sorted(names)


def test_a_file_that_an_app_leaves_under_a_temporary_name_is_listed(dav, monkeypatch):
    dav("MKCOL", "#party#")
    for name in ("scan.upload", "#party#/a.jpg", ".DS_Store"):
        dav("PUT", name, PHOTO)
    monkeypatch.setattr(contents, "_IDLE_SECONDS", 0.1)
    until(lambda: sorted(dav.shown()) == ["#party#/a.jpg", "scan.upload"])
