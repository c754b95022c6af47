"""The ways of apps up to 1.17, and of protocol 1."""

import json
import socket
import threading
from contextlib import closing
from types import SimpleNamespace

import pytest

from tests.files.conftest import write
from tests.localsend.test_http import API, ask, device, offer  # noqa: F401, a fixture
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.localsend import Device, RemoteDevice
from zyre.localsend.http_server import HttpServer, Reply
from zyre.localsend.wire import GROUP, PORT

# ruff: noqa: F811
pytestmark = pytest.mark.lan

OLD = "/api/localsend/v1/"
INFO = {"alias": "Old Pear", "deviceType": "mobile"}


@pytest.fixture
def app():
    """A server that notes its requests. It answers an offer of protocol 2 only at the end."""
    heard, end = {}, threading.Event()

    def route(path, answer):
        def reply(request):
            heard[path] = request.query, request.body.read()
            if path.endswith("prepare-upload"):
                end.wait(PATIENCE)
            return Reply.json(answer)

        return ("GET" if path.endswith("info") else "POST", path), reply

    answers = {OLD + "info": INFO, OLD + "register": INFO, OLD + "send-request": {"0": "t"}, OLD + "send": {}}
    answers |= {API + "prepare-upload": {}, API + "cancel": {}}
    with closing(HttpServer(("127.0.0.1", 0), dict(route(*pair) for pair in answers.items()), None)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield SimpleNamespace(heard=heard, port=server.server_address[1])
        end.set()
        server.shutdown()


def test_an_app_withdraws_its_offer_without_a_session(device, tmp_path):
    inbox = device.receive(tmp_path, lambda offer: ask(device, "POST", API + "cancel")[0] == 200)
    offer(device, a={"fileName": "a", "size": 1})
    assert inbox.next(PATIENCE).progress.state == "cancelled"


def test_an_app_is_told_of_a_withdrawn_offer(device, app):
    transfer = device.send(RemoteDevice("app", "127.0.0.1", app.port, False), __file__)
    until(lambda: app.heard)
    transfer.cancel()
    until(lambda: app.heard.get(API + "cancel") == ({}, b""))


def test_protocol_1_sends_and_cancels(device, tmp_path):
    files = {name: {"id": name, "fileName": name, "size": 1, "fileType": "other"} for name in "ab"}
    assert json.loads(ask(device, "GET", OLD + "info")[1])["deviceType"] == "desktop"
    tokens = json.loads(ask(device, "POST", OLD + "send-request", {"info": INFO, "files": files})[1])
    assert [ask(device, "POST", f"{OLD}send?fileId=a&token={tokens[name]}", b"a")[0] for name in "ba"] == [403, 200]
    assert ask(device, "POST", OLD + "cancel")[0] == 200
    assert (device.inbox.next(PATIENCE).progress.state, (tmp_path / "in/a").read_text()) == ("cancelled", "a")


def test_protocol_1_cannot_cancel_a_session(device):
    offer(device, a={"fileName": "a", "size": 1})
    assert ask(device, "POST", OLD + "cancel")[0] == 403


def test_protocol_1_is_answered_and_receives(device, app, tmp_path):
    hello = INFO | {"fingerprint": "a", "announcement": True, "version": "1.0", "port": app.port}
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
        sender.sendto(json.dumps(hello).encode(), (GROUP, PORT))
    until(lambda: OLD + "register" in app.heard)
    (tmp_path / "a.png").write_text("a")
    assert device.send("Old Pear", tmp_path / "a.png").wait(PATIENCE)
    assert json.loads(app.heard[OLD + "send-request"][1])["files"]["0"]["fileType"] == "image"
    assert (app.heard[OLD + "send"][0]["token"], app.heard[OLD + "send"][1]) == ("t", b"a")


@pytest.mark.slow
def test_protocol_1_is_found_by_its_address(device, app):
    assert device.find(f"127.0.0.1:{app.port}", 0).is_old


@pytest.mark.not_on_windows("gets the long name shortened")
def test_a_name_that_cannot_be_used_stops_no_other_file(device, caplog):
    _, session = offer(device, a={"fileName": "x" * 300 + "/a", "size": 1}, b={"fileName": "b", "size": 1})
    assert list(session["files"]) == ["b"]
    assert "x/a (File name too long)" in caplog.text


def test_a_large_file_that_cannot_be_written_stops_no_other(device, tmp_path):
    folder = write(tmp_path / "sent", **{"a/large": bytes(32 << 20), "b": b"b"})
    device.receive(tmp_path / "in", lambda offer: bool(write(tmp_path / "in" / "sent", a=b"no folder")))
    with Device("a", interface="lo", encrypted=False, port=0) as sender:
        (transfer := sender.send(RemoteDevice("desk", "127.0.0.1", device.port, False), folder)).wait(PATIENCE)
    assert "a/large" in transfer.progress.why
    assert (tmp_path / "in/sent/b").exists()
