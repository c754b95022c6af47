"""A WebDAV server for backup apps and file managers, with wsgidav."""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote, unquote

from a2wsgi import WSGIMiddleware
from starlette.responses import PlainTextResponse
from starlette.types import Message, Receive, Scope, Send

from zyre.web.access.link_validity import NotAdmitted
from zyre.web.http.proxy import arrival_of, host_name
from zyre.web.pages.inbox.contents import Contents
from zyre.web.pages.inbox.dav_files import ANSWER_HEADERS, STAND_INS, Provider, is_forbidden, request
from zyre.web.pages.inbox.logins import Logins
from zyre.web.pages.inbox.storage import Storage
from zyre.web.site.page_trash import PageTrash

__all__ = ["Dav"]

#: Size limit, in bytes, of an XML request body with chunked transfer encoding. Real clients send a few hundred bytes.
_MAX_XML_BYTES: Final = 1 << 20
#: Number of transfers at the same time.
_THREADS: Final = 16
_SANDBOX: Final = [
    (b"content-security-policy", b"sandbox; default-src 'none'"),
    (b"content-disposition", b"attachment"),
]


def _shorten_destination(environ: dict[str, Any]) -> None:
    """Reduce the Destination header of a MOVE or COPY to its path. Behind a proxy, the header has the proxy's scheme
    and port, and wsgidav would take it for the URL of another server."""
    target = re.fullmatch("https?://([^/]+)(/.*)", environ.get("HTTP_DESTINATION", ""))
    arrival = arrival_of(environ["asgi.scope"])
    if target and host_name(target[1]) in (host_name(arrival.host), host_name(arrival.public_host)):
        environ["HTTP_DESTINATION"] = target[2]
    if "HTTP_DESTINATION" in environ:
        # Some clients send raw UTF-8 instead of percent-encoding it.
        path = unquote(environ["HTTP_DESTINATION"].encode("latin-1"))
        environ["HTTP_DESTINATION"] = quote(path.translate(STAND_INS))


def _measure_xml(environ: dict[str, Any]) -> None:
    """Read a chunked XML body in advance, and set its Content-Length. wsgidav treats a body without a length as
    empty."""
    if environ["REQUEST_METHOD"] in ("PROPFIND", "PROPPATCH", "LOCK") and "HTTP_TRANSFER_ENCODING" in environ:
        body = b""
        with suppress(ConnectionError):
            body = environ["wsgi.input"].read(_MAX_XML_BYTES)
        environ["wsgi.input"], environ["CONTENT_LENGTH"] = io.BytesIO(body), str(len(body))


def _new_app(storage: Storage) -> Any:
    from wsgidav.error_printer import ErrorPrinter  # imported late, so that the program starts quickly
    from wsgidav.request_resolver import RequestResolver
    from wsgidav.wsgidav_app import WsgiDAVApp

    settings = {
        "provider_mapping": {"/": Provider(storage)},
        "middleware_stack": [ErrorPrinter, RequestResolver],
        "property_manager": True,
        "suppress_version_info": True,
        "block_size": 1 << 18,
        "logging": {"enable": False},
        "verbose": 0,
    }
    return WsgiDAVApp(settings)


class Dav:
    """The WebDAV server, as an ASGI application. After each upload, ``on_file`` is called with the folder of the
    account."""

    def __init__(self, contents: Contents, trash: PageTrash, logins: Logins, on_file: Callable[[Path], None]) -> None:
        self._contents, self._trash, self._logins, self._on_file = contents, trash, logins, on_file
        self._apps: dict[Path, Any] = {}
        self._threads: Any = WSGIMiddleware(self._answer, workers=_THREADS)

    def _answer(self, environ: Any, start_response: Any) -> Iterable[bytes]:
        folder = environ["asgi.scope"]["zyre.folder"]
        request.mount_path = environ["asgi.scope"]["root_path"]
        _shorten_destination(environ)
        _measure_xml(environ)
        try:
            if folder == self._contents.folder:
                # Only check the inbox itself, and don't create it: it may be missing because its disk is unplugged.
                folder.stat()
            else:
                folder.mkdir(exist_ok=True)
        except OSError as error:
            start_response("507 Insufficient Storage", [("Content-Type", "text/plain; charset=utf-8")])
            return [f"The computer cannot store files: {error.strerror}.\n".encode()]
        if folder not in self._apps:
            storage = Storage(folder, self._contents, self._trash, lambda: self._on_file(folder))
            # Another thread may have created the application at the same time; if so, keep that one.
            self._apps.setdefault(folder, _new_app(storage))
        environ["wsgidav.auth.user_name"] = environ["wsgidav.user_name"] = folder.name
        environ[ANSWER_HEADERS] = []

        def start(status: str, headers: list[tuple[str, str]], error: object = None) -> Any:
            return start_response(status, headers + environ[ANSWER_HEADERS], error)

        answer: Iterable[bytes] = self._apps[folder](environ, start)
        return answer

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request that has the user and the password of an account."""
        if scope["type"] != "http":
            raise NotAdmitted("There is no WebSocket at this path.")
        folder = self._logins.check(scope)
        if not isinstance(folder, Path):
            await folder(scope, receive, send)
            return

        if is_forbidden(scope["path"]):
            await PlainTextResponse("This name is not accepted.\n", 403)(scope, receive, send)
            return

        async def receive_all() -> Message:
            message = await receive()
            if message["type"] == "http.disconnect":
                # Raise, because a2wsgi would take a disconnect for the end of the body, and the truncated upload would
                # be stored.
                raise ConnectionResetError
            return message

        refusal: NotAdmitted | None = None

        async def send_safely(message: Message) -> None:
            nonlocal refusal
            if refusal is not None:
                return
            if message["type"] == "http.response.start" and scope["method"] == "GET":
                message["headers"] = [*message["headers"], *_SANDBOX]
            try:
                await send(message)
            except NotAdmitted as error:
                # Save the error and raise it at the end. If we raised it here, a2wsgi's thread would block while it
                # tries to send the rest of the response.
                refusal = error

        await self._threads({**scope, "zyre.folder": folder}, receive_all, send_safely)
        if refusal is not None:
            raise refusal

    def close(self) -> None:
        """Let the threads end."""
        self._threads.executor.shutdown(wait=False)
