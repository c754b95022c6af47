"""An inbox whose copier runs step by step in virtual time, and a cloud on loopback."""

import io
import shutil
import threading
from contextlib import contextmanager
from socketserver import ThreadingMixIn
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

import pytest

from zyre.web.pages.inbox.backup.copier import Copier
from zyre.web.pages.inbox.contents import Contents

needs_rclone = pytest.mark.skipif(shutil.which("rclone") is None, reason="rclone is not installed")
TOKEN = "very-secret-token"


def files(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def fill(folder, contents):
    for name, content in contents.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


class Inbox:
    def __init__(self, folder, to, cable=None):
        self.folder, self.data, self.now = folder, folder.with_name("data"), 0
        for one in (self.folder, self.data):
            one.mkdir(exist_ok=True)
        self.contents = Contents(folder, is_copied=True)
        self.copier = Copier(self.contents, str(to), self.data, lambda *_, **fields: None, cable, lambda: self.now)

    def work(self, seconds=0):
        """Let time pass, and then do all work. Returns the safe files."""
        self.contents.expire()
        self.contents.refresh()
        for pause in (seconds, 2):  # new files have to settle
            self.now += pause
            assert not all(self.copier.step() for _ in range(100))
        return self.safe

    @property
    def safe(self):
        return {name for name, state in self.contents.files().items() if self.copier.ledger.is_safe(name, state)}

    @property
    def causes(self):
        """By the name of the file; the whole target has an empty name."""
        retries = self.copier.failures | {"": self.copier.outage}
        return {name: retry.problem.cause for name, retry in retries.items() if retry}


class Cloud:
    """A WebDAV server without hashes. ``stores`` may change an upload, and ``refuses`` may return a status."""

    def __init__(self, folder):
        from wsgidav.wsgidav_app import WsgiDAVApp

        folder.mkdir(exist_ok=True)
        self.folder, self.methods = folder / "Photos", []
        self.stores, self.refuses = lambda content: content, lambda method, path: None
        open_to_all = {"user_mapping": {"*": True}}
        settings = {"simple_dc": open_to_all, "logging": {"enable": False}, "verbose": 0}
        self._dav = WsgiDAVApp({"provider_mapping": {"/": str(folder)}, **settings})

    def __call__(self, environ, start_response):
        method, body = environ["REQUEST_METHOD"], environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"] or 0))
        if not environ["PATH_INFO"].endswith(".claim"):
            self.methods.append(method)
        if status := self.refuses(method, environ["PATH_INFO"]):
            start_response(status, [])
            return [f"not with {environ['HTTP_AUTHORIZATION']}".encode()]
        return self._dav(
            environ | {"wsgi.input": io.BytesIO(self.stores(body) if method == "PUT" else body)}, start_response
        )


class _Server(ThreadingMixIn, WSGIServer):
    request_queue_size = 64


class _Handler(WSGIRequestHandler):
    def log_message(self, *arguments):
        pass


@contextmanager
def serving(app):
    """Yields the address."""
    with make_server("127.0.0.1", 0, app, _Server, _Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
