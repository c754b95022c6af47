"""A request that the end of the server interrupts looks like a cut."""

import asyncio
import signal
import socket
import threading
from contextlib import suppress

import httpx
import pytest
from starlette.responses import Response

from tests.pages.conftest import guest, stack, web  # noqa: F401, fixtures
from tests.support.patience import PATIENCE
from zyre.web.http.ports import listen
from zyre.web.http.server_thread import ServerThread


def rest_of(connection):
    data = b""
    with suppress(ConnectionResetError):
        while piece := connection.recv(1 << 20):
            data += piece
    return data


@pytest.mark.parametrize("status", [200, 409, 500, None])
def test_only_a_success_is_answered_during_the_end(status, caplog):
    has_begun = threading.Event()

    async def route(scope, receive, send):
        has_begun.set()
        while not (status and server.should_exit):
            await asyncio.sleep(0.01)
        await Response(status_code=status)(scope, receive, send)

    server = ServerThread(route, listener := listen("127.0.0.1", 0))
    with socket.create_connection(listener.getsockname(), PATIENCE) as phone:
        phone.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert has_begun.wait(PATIENCE)
        server.stop()
        assert rest_of(phone)[:12] == (b"HTTP/1.1 200" if status == 200 else b"")
    assert caplog.text == ""


@pytest.mark.full
@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGTERM])
def test_uploads_calls_and_downloads_are_cut_without_a_traceback(end, web, guest, stack, tmp_path):  # noqa: F811
    (folder := tmp_path / "shelf").mkdir()
    (folder / "index.html").write_text('<h1>Shelf</h1><a href="large.bin">')
    (folder / "large.bin").write_bytes(bytes(size := 30 << 20))
    host = web("--only", "photos,vote", "--add", folder)
    photos, vote = guest(host.url, "photos"), guest(host.url, "vote")

    def begin(method, path, headers=""):
        phone = stack.enter_context(socket.create_connection(("127.0.0.1", host.http), PATIENCE))
        phone.sendall(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{host.http}\r\n{headers}\r\n".encode())
        assert phone.recv(100)[9:12] == (b"100" if headers else b"200")
        return phone

    body = "Content-Length: 9\r\nContent-Range: bytes 0-8/9\r\nExpect: 100-continue\r\n"
    requests = [
        ("PUT", f"/photos/{photos.welcome['upload']}a.png?id={'a' * 32}"),
        ("POST", httpx.URL(vote.address("ask")).path),
        ("POST", "/zyre.qr"),
    ]
    for request in requests:
        begin(*request, body).close()
    phones, download = [begin(*request, body) for request in requests], begin("GET", "/shelf/large.bin")
    host.process.send_signal(end)
    error = host.end()[1]
    assert [rest_of(phone) for phone in phones] == [b""] * len(phones)
    assert len(rest_of(download)) < size
    assert [word for word in ("Traceback", "Cancel", "ASGI") if word in error] == []
