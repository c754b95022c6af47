"""``zyre web inbox``, with rclone as a backup app."""

import base64
import os
import shutil
import socket
import subprocess
import sys

import httpx
import pytest

from tests.pages.content import photo
from tests.pages.inbox.places import files
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL
from zyre.files import Trash


@pytest.fixture
def app(stack):
    """Returns a client for the account of a guest."""

    def client(guest):
        account = guest.call("account")
        auth = (account["user"].title(), account["password"] + " ")  # as a phone's keyboard types it
        return stack.enter_context(httpx.Client(base_url=f"{guest.base}dav/", auth=auth, **LOCAL))

    return client


@pytest.mark.slow
def test_each_phone_has_its_own_folder_and_loses_nothing(web, guest, app, tmp_path):
    (tmp_path / "mia").mkdir()
    host = web("--only", "inbox,chat", "--inbox", tmp_path)
    mia, ben = app(guest(host.url, "inbox")), app(guest(host.url, "inbox", name="../Ben"))
    assert mia.request("MKCOL", "2024").status_code == 201
    assert mia.put("2024/\u00e4 b.jpg", content=b"one", headers={"X-OC-Mtime": "1720000000"}).status_code == 201
    assert (tmp_path / "Mia 2" / "2024" / "\u00e4 b.jpg").stat().st_mtime == 1_720_000_000
    assert "/inbox/dav/2024/%C3%A4%20b.jpg" in mia.request("PROPFIND", "2024/", headers={"Depth": "1"}).text
    for content in (b"one", b"two"):
        mia.put("2024/\u00e4 b.jpg", content=content)
    mia.put("part.tmp", content=b"<script>")
    assert mia.request("MOVE", "part.tmp", headers={"Destination": f"{mia.base_url}page.html"}).is_success
    assert mia.get("page.html").headers["content-disposition"] == "attachment"
    assert [mia.delete("2024").is_success, mia.delete("").is_success] == [True, False]
    for path in ("%2e%2e/Mia 2/page.html", "..%2FMia 2%2Fpage.html", "page.html", ".zyre-trash/"):
        assert ben.get(path).status_code in (403, 404)
    assert ben.get("", auth=("mia", "wrong")).status_code == ben.get("", auth=None).status_code == 401
    assert (tmp_path / "Mia 2" / "page.html").read_bytes() == b"<script>"
    assert sorted(os.listdir(tmp_path / "Mia 2")) == ["page.html"]
    kept = [(file.path, file.by, file.content.read_bytes()) for file in Trash(tmp_path).files()]
    assert kept == [("Mia 2/2024/\u00e4 b.jpg", "Mia 2", content) for content in (b"two", b"one")]
    assert host.stop() == ""


@pytest.mark.slow
def test_a_broken_upload_leaves_no_file_and_replaces_none(web, tmp_path):
    (tmp_path / "old.jpg").write_bytes(b"whole")
    host = web("inbox", tmp_path)
    account = base64.b64encode(f"zyre:{host.record('webdav')['password']}".encode()).decode()
    for name in ("old.jpg", "new.jpg"):
        with socket.create_connection(("127.0.0.1", host.http)) as phone:
            head = (
                f"PUT /dav/{name} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Basic {account}\r\nContent-Length: 99"
            )
            phone.sendall(f"{head}\r\n\r\nhalf".encode())
            until(lambda: len(os.listdir(tmp_path)) == 2)
        until(lambda: os.listdir(tmp_path) == ["old.jpg"])
    assert files(tmp_path) == {"old.jpg": b"whole"}
    assert host.stop() == ""


@pytest.mark.full
@pytest.mark.skipif(shutil.which("rclone") is None, reason="rclone is not installed")
def test_rclone_backs_up_with_the_dates(web, tmp_path):
    for number in range(12):
        os.utime(
            photo(tmp_path / "phone" / f"Day {number % 3}" / f"#{number} \u00e4.jpg", (60, 40)), (0, 1_720_000_000)
        )
    account = web("inbox", tmp_path / "inbox").record("webdav")
    options = {"check": True, "text": True, "capture_output": True, "env": os.environ | {"NO_PROXY": "*"}}
    password = subprocess.run(["rclone", "obscure", account["password"]], **options).stdout.strip()
    server = [
        "--webdav-url",
        account["url"],
        "--webdav-user",
        "zyre",
        "--webdav-pass",
        password,
        "--webdav-vendor",
        "owncloud",
    ]
    subprocess.run(["rclone", "copy", tmp_path / "phone", ":webdav:Camera", *server], timeout=PATIENCE, **options)
    assert files(tmp_path / "inbox" / "Camera") == files(tmp_path / "phone")
    assert {path.stat().st_mtime for path in (tmp_path / "inbox").rglob("*.jpg")} == {1_720_000_000}


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells who has a file")
def test_a_file_that_a_program_writes_is_locked(web, tmp_path):
    (tmp_path / "logs").mkdir()
    host = web("inbox", tmp_path)
    account = host.record("webdav")
    with httpx.Client(base_url=account["url"], auth=("zyre", account["password"]), **LOCAL) as client:

        def to(name):
            return {"Destination": f"{client.base_url}{name}"}

        assert client.put("draft", content=b"draft").is_success
        with (tmp_path / "logs/today").open("ab", buffering=0) as log:
            log.write(b"one")
            answers = [
                client.put("logs/today", content=b"other"),
                client.put("logs/today", content=b"one"),
                client.delete("logs/today"),
                client.delete("logs"),
                client.request("MOVE", "logs/today", headers=to("yesterday")),
                client.request("MOVE", "draft", headers=to("logs/today")),
                client.request("COPY", "draft", headers=to("logs/today")),
            ]
            assert [answer.status_code for answer in answers] == [423] * len(answers)
            log.write(b" two")
        assert files(tmp_path) == {"draft": b"draft", "logs/today": b"one two"}
        assert client.put("logs/today", content=b"other").is_success


@pytest.mark.slow
@pytest.mark.parametrize(
    "starts",
    [
        [(), ("--new-link",)],
        pytest.param([("--key", "first-key"), ("--key", "other-key"), ("--key", "first-key")], marks=pytest.mark.full),
    ],
    ids=["new link", "another key and back"],
)
def test_a_new_link_ends_all_passwords_and_a_phone_keeps_its_files(web, guest, tmp_path, starts):
    def statuses(logins):
        return [phone.http.request("PROPFIND", f"{phone.base}dav/", auth=login).status_code for login in logins]

    ended = []
    for options in starts:
        host = web("inbox", tmp_path / "inbox", *options)
        phone = guest(host.url, secret="1" * 32)
        valid = [(one["user"], one["password"]) for one in (phone.call("account"), host.record("webdav"))]
        assert (statuses(valid), statuses(ended)) == ([207, 207], [401] * len(ended))
        assert phone.call("overview")["total"] == bool(ended)
        phone.http.put(f"{phone.base}dav/a.jpg", auth=valid[0], content=b"photo")
        ended += valid
        host.stop()


@pytest.mark.slow
def test_a_new_link_with_the_same_key_ends_the_password_of_the_host(web, tmp_path):
    passwords = []
    for options in (), (), ("--new-link",):
        host = web("inbox", tmp_path, "--key", "the printed code", *options)
        passwords.append(host.record("webdav")["password"])
        host.stop()
    assert passwords[0] == passwords[1] != passwords[2]


@pytest.mark.slow
def test_an_upload_to_a_killed_inbox_leaves_no_file_after_the_restart(web, tmp_path):
    host = web("inbox", tmp_path)
    account = base64.b64encode(f"zyre:{host.record('webdav')['password']}".encode()).decode()
    with socket.create_connection(("127.0.0.1", host.http)) as phone:
        head = f"PUT /dav/a.jpg HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Basic {account}\r\nContent-Length: 99"
        phone.sendall(f"{head}\r\n\r\nhalf".encode())
        until(lambda: os.listdir(tmp_path))
        host.process.kill()
        host.end()
    web("inbox", tmp_path)
    until(lambda: not os.listdir(tmp_path))
