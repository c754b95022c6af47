"""Requests as LocalSend's apps and browsers send them, and requests that no app sends."""

import http.client
import io
import json
import re
import select
import shutil
import socket
import ssl
import threading
from contextlib import closing, contextmanager, suppress
from urllib.parse import urlencode

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.disk import files_up_to, needs_file_limit, needs_links
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.errors import DecodeError
from zyre.localsend import Device, RemoteDevice, incoming
from zyre.localsend.certificate import Identity
from zyre.localsend.http_client import Connection
from zyre.localsend.http_server import Body, HttpServer, Refusal, Reply
from zyre.localsend.incoming import PinGuard

pytestmark = pytest.mark.lan

API = "/api/localsend/v2/"
INFO = {"alias": "Nice Orange", "version": "2.1", "fingerprint": "ab", "port": 53317, "protocol": "http"}


@pytest.fixture
def device(tmp_path):
    with Device("desk", interface="lo", encrypted=False, port=0) as device:
        device.inbox = device.receive(tmp_path / "in", accept="always")
        yield device


def ask(device, method, path, body=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", device.port, timeout=PATIENCE)
    try:
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read()
    finally:
        connection.close()


def offer(device, **files):
    described = {key: {"id": key, "fileType": "", **about} for key, about in files.items()}
    status, answer = ask(device, "POST", API + "prepare-upload", {"info": INFO, "files": described})
    return status, json.loads(answer)


def upload(device, session, file, body, **query):
    values = {"sessionId": session["sessionId"], "fileId": file, "token": session["files"].get(file, ""), **query}
    return ask(device, "POST", f"{API}upload?{urlencode(values)}", body)[0]


# -- transfers ---------------------------------------------------------------------------------------------------------


def test_an_upload_in_chunks(device, tmp_path):
    """Apps since 1.18 send no Content-Length."""
    status, session = offer(device, a={"fileName": "a.txt", "size": 11}, b={"fileName": "b.txt", "size": 0})
    assert status == 200
    assert upload(device, session, "a", iter([b"hello", b" ", b"world"])) == 200
    assert upload(device, session, "b", iter([])) == 200
    assert device.inbox.next(PATIENCE).progress[0:4:3] == (11, "done")
    assert (tmp_path / "in" / "a.txt").read_text() == "hello world"


def test_a_damaged_upload_leaves_nothing_and_can_be_repeated(device, tmp_path):
    digest = "b94d27b9934d3e08a52e52d7da7dabfac484efe37a5380ee9088f7ace2efcde9"
    _, session = offer(device, a={"fileName": "a.txt", "size": 11, "sha256": digest})
    assert [upload(device, session, "a", body) for body in (b"hello", b"hello world!")] == [500, 500]
    assert upload(device, session, "a", b"hello earth") == 422, "apps from 1.18 on then send it again"
    assert list((tmp_path / "in").iterdir()) == []
    assert upload(device, session, "a", b"hello world", token="00") == 403
    assert upload(device, session, "c", b"hello world", token="00") == 403
    assert upload(device, session, "a", b"hello world", sessionId="00") == 403
    assert upload(device, session, "a", b"hello world") == 200
    assert upload(device, session, "a", b"hello world") == 403
    assert [path.name for path in (tmp_path / "in").iterdir()] == ["a.txt"]


@pytest.mark.not_on_windows("cannot set the time of an open file")
def test_a_byte_that_changes_before_a_file_is_complete_is_noticed(device, tmp_path, monkeypatch):
    """The sender was told that the file had arrived, but it was damaged."""
    writing, written = incoming.WriteDetector.writing, []

    @contextmanager
    def write_and_tell(seal):
        """A change during the device's own write cannot be noticed."""
        with writing(seal):
            yield
        written.append(True)

    monkeypatch.setattr(incoming.WriteDetector, "writing", write_and_tell)
    _, session = offer(device, a={"fileName": "a.txt", "size": 10})

    def body():
        yield b"hello"
        until(lambda: written)
        (part,) = (tmp_path / "in").iterdir()
        with open(part, "r+b") as file:
            file.write(b"J")
        yield b"world"

    assert upload(device, session, "a", body()) == 422
    assert upload(device, session, "a", b"helloworld") == 200
    assert (tmp_path / "in" / "a.txt").read_bytes() == b"helloworld"


@needs_file_limit
def test_a_file_whose_end_does_not_fit_on_the_disk_is_not_complete(device, tmp_path):
    """If only the last bytes lacked room, they were missing in the file without an error."""
    _, session = offer(device, a={"fileName": "a.txt", "size": 1000})
    with files_up_to(999):
        assert upload(device, session, "a", bytes(1000)) == 500
    assert list((tmp_path / "in").iterdir()) == []


@needs_links
def test_names_stay_in_the_folder(device, tmp_path):
    (tmp_path / "in" / "out").symlink_to(tmp_path)
    for name in ("../a", "/etc/a", "x/../../a", "x//a", "out/a", "..", "a/", "a\0"):
        assert offer(device, a={"fileName": name, "size": 1})[0] == 400, name
    _, session = offer(device, a={"fileName": "out/a", "size": 1}, b={"fileName": "b", "size": 1})
    assert list(session["files"]) == ["b"]
    assert upload(device, session, "b", b"x") == 200
    _, session = offer(device, a={"fileName": ".ssh/.keys", "size": 1})
    assert upload(device, session, "a", b"x") == 200
    assert (tmp_path / "in" / "%2Essh" / "%2Ekeys").exists()
    _, session = offer(device, a={"fileName": "é" * 200, "size": 1})  # 400 bytes, too long for this disk
    assert upload(device, session, "a", b"x") == 200
    assert len([path for path in (tmp_path / "in").iterdir() if path.name.startswith("ééé")]) == 1
    for size in (1 << 60, shutil.disk_usage(tmp_path).free - (50 << 20)):  # other programs need some space
        answer = offer(device, a={"fileName": "large", "size": size})
        assert answer == (500, {"message": "there is not enough space on the disk"})


@pytest.mark.parametrize("path", ["/api/localsend/v1/info?fingerprint=ab", API + "info"])
def test_old_and_new_apps_find_a_device_by_its_address(device, path):
    status, answer = ask(device, "GET", path)
    assert (status, json.loads(answer)["alias"]) == (200, "desk")


def test_a_sender_cancels(device):
    _, session = offer(device, a={"fileName": "a", "size": 1})
    assert ask(device, "POST", f"{API}cancel?sessionId=00")[0] == 403
    assert ask(device, "POST", f"{API}cancel?sessionId={session['sessionId']}")[0] == 200
    incoming = device.inbox.next(PATIENCE)
    assert incoming.progress[3:] == ("cancelled", "cancelled by the sender")
    assert upload(device, session, "a", b"x") == 403


def test_requests_that_no_app_sends(device):
    for body in (b"", b"[]", b"{", b"\xff", b"[" * 100_000, b'{"info": {}}', b'{"info": {"alias": 1}, "files": {}}'):
        assert ask(device, "POST", API + "prepare-upload", body)[0] == 400
        assert ask(device, "POST", API + "register", body)[0] == 400
    for file in ({}, {"fileName": "a"}, {"fileName": "a", "size": -1}, {"fileName": "a", "size": True}, {"size": 1}):
        assert offer(device, a=file)[0] == 400
    assert offer(device)[0] == 400
    assert ask(device, "POST", API + "upload?fileId=a")[0] == 400
    assert ask(device, "GET", API + "nothing")[0] == 404
    assert ask(device, "PUT", API + "upload")[0] == 501
    assert ask(device, "POST", API + "register", b"", **{"Content-Length": "many"})[0] == 400
    assert ask(device, "GET", API + "info")[0] == 200


# -- downloads ---------------------------------------------------------------------------------------------------------


def test_a_browser_downloads_shared_files(tmp_path):
    (tmp_path / "&größe'.txt").write_text("hello")
    (tmp_path / "empty").touch()
    with Device("<desk>", interface="lo", encrypted=False, port=0, pin="12 3") as device:
        assert ask(device, "GET", "/")[0] == 403
        assert device.share(tmp_path / "&größe'.txt") == f"http://127.0.0.1:{device.port}"
        status, page = ask(device, "GET", "/")
        assert (status, b'name="pin"' in page, b"<desk>" in page) == (401, True, False)
        status, page = ask(device, "GET", "/?pin=12+3")
        assert (status, b"&amp;gr\xc3\xb6\xc3\x9fe&#x27;.txt" in page) == (200, True)
        (link,) = re.findall(r'href="([^"]+)"', page.decode())
        link = link.replace("&amp;", "&")
        assert ask(device, "GET", link) == (200, b"hello")
        assert ask(device, "GET", link.replace("fileId=0", "fileId=1"))[0] == 403
        device.share(tmp_path / "&größe'.txt", tmp_path / "empty")
        status, answer = ask(device, "POST", API + "prepare-download?pin=12+3")
        listed = json.loads(answer)
        assert [file["fileName"] for file in listed["files"].values()] == ["&größe'.txt", "empty"]
        assert ask(device, "POST", f"{API}prepare-download?sessionId={listed['sessionId']}")[0] == 200


# -- parts -------------------------------------------------------------------------------------------------------------


def test_apps_that_ask_for_a_certificate_get_one(tmp_path):
    """Apps since 1.18 refuse clients without one."""
    pytest.importorskip("cryptography", reason="the extra localsend is not installed")
    own, other = Identity(tmp_path / "own.pem"), Identity()
    other.server.verify_mode = ssl.CERT_REQUIRED
    other.server.load_verify_locations(tmp_path / "own.pem")
    server = HttpServer(("127.0.0.1", 0), {("POST", API + "info"): lambda request: Reply.json({})}, other.server)
    thread = threading.Thread(target=lambda: select.select([server], [], [], PATIENCE) and server.handle_request())
    thread.start()
    app = RemoteDevice("app", "127.0.0.1", server.server_address[1], fingerprint=other.fingerprint)
    connection = Connection(app, own.client, PATIENCE)
    assert connection.post("info") == (200, b"{}")
    connection.close()
    thread.join()
    server.close()
    own.close()


def test_a_client_keeps_its_connection_but_gets_none_beyond_the_limit(device, monkeypatch):
    monkeypatch.setattr("zyre.localsend.http_server._MAX_CONNECTIONS", 1)
    with closing(http.client.HTTPConnection("127.0.0.1", device.port, timeout=PATIENCE)) as connection:
        connection.request("POST", "/nothing", bytes(1 << 20))
        with connection.getresponse() as answer:
            assert (answer.status, answer.will_close, bool(answer.read())) == (404, False, True)
        with pytest.raises(ConnectionError):
            ask(device, "GET", API + "info")


def test_close_ends_a_connection_whose_thread_does_not_run_yet():
    may_run = threading.Event()

    class SlowServer(HttpServer):
        def finish_request(self, request, client_address):
            may_run.wait(PATIENCE)
            super().finish_request(request, client_address)

    asked = []

    def info(request):
        asked.append(request.address)
        return Reply.json({})

    server = SlowServer(("127.0.0.1", 0), {("GET", "/"): info}, None)
    with socket.create_connection(server.server_address[:2], PATIENCE) as client:
        assert select.select([server], [], [], PATIENCE)[0]
        server.handle_request()
        server.close()
        may_run.set()
        with suppress(OSError):  # the connection is closed already
            client.sendall(b"GET / HTTP/1.1\r\n\r\n")
            assert client.recv(1) == b""
    assert not asked


@given(st.lists(st.binary(min_size=1, max_size=50), max_size=5), st.booleans(), st.binary(max_size=5))
def test_a_body_ends_where_it_ends(blocks, is_chunked, rest):
    content = b"".join(blocks)
    if is_chunked:
        sent = b"".join(b"%x;x=y\r\n%s\r\n" % (len(block), block) for block in blocks) + b"0\r\nA: b\r\n\r\n"
    else:
        sent = content
    stream = io.BytesIO(sent + rest)
    body = Body(stream, str(len(content)), "Chunked" if is_chunked else "")
    assert body.read() == content
    assert stream.read() == rest
    if sent:
        truncated = io.BytesIO(sent[: -12 if is_chunked else -1])  # without the last chunk, or the last byte
        with pytest.raises(DecodeError):
            Body(truncated, str(len(content)), "chunked" if is_chunked else "").read()


@given(st.binary(max_size=100))
def test_any_chunks_are_read_or_refused(noise):
    try:
        Body(io.BytesIO(noise), "0", "chunked").read()
    except DecodeError:
        pass


def test_a_pasted_pin_admits_who_types_it():
    guard = PinGuard("\N{LEFT-TO-RIGHT MARK}12\N{NO-BREAK SPACE}34")
    guard.check("a", "12 34", 0)
    with pytest.raises(Refusal, match="wrong"):
        guard.check("a", "12 35", 0)


def test_pins_cannot_be_guessed():
    guard = PinGuard("1234")

    def status(pin, now, address="a"):
        try:
            guard.check(address, pin, now)
        except Refusal as refusal:
            return refusal.status
        return 200

    assert [status(pin, 0.0) for pin in ("", "1", "2", "", "1234", "1", "2", "3", "1234")] == [
        401, 401, 401, 401, 200, 401, 401, 401, 429,
    ]  # fmt: skip
    assert status("1234", 0.0, "b") == 200
    assert (status("1234", 60.0), status("1234", 61.0)) == (429, 200)
