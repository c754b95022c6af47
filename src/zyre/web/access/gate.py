"""The gate: ASGI middleware that enforces access control for every request and every WebSocket of a site.

A route must either present the client's key or token to ``entry_of(scope)``, or be wrapped in ``Public``. A route that
does neither can send only an error or a redirect. The gate checks the link again while data flows, so downloads,
uploads and WebSockets stop as soon as their link expires or is revoked.
"""

from __future__ import annotations

import asyncio
import secrets
from contextlib import suppress
from typing import Final
from urllib.parse import quote
from weakref import WeakKeyDictionary

from starlette.datastructures import MutableHeaders
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from zyre.web.access.link_validity import Access, Grant, Holder, NotAdmitted
from zyre.web.access.received_links import Right
from zyre.web.http.load_check import POLICY_QUERY, LoadCheck, policy_check
from zyre.web.http.proxy import arrival_of
from zyre.web.http.refusals import refused

__all__ = ["NOT_ADMITTED", "REPLACED", "Entry", "Gate", "Public", "entry_of"]

#: Close codes of a WebSocket. The page reads them.
REPLACED: Final = 4000
"""The page must connect again, has opened a newer connection, or is now connected through another node."""
NOT_ADMITTED: Final = 4003
"""The key in the page's link is invalid or has expired, or too many pages have joined. The reason in the close frame is
a sentence for the user."""

#: Seconds between two checks of the link of a WebSocket.
_LINK_CHECK_INTERVAL: Final = 0.5
#: Name of the cookie that identifies a browser. For a single-use link, it shows that a page's editor runs in the
#: browser that has used the link. The cookie grants no rights by itself.
_COOKIE: Final = "zyre-browser"
_COOKIE_RULES: Final = "Max-Age=31536000; HttpOnly; SameSite=Lax"
_ENTRY: Final = "zyre.entry"

_watched: Final[WeakKeyDictionary[asyncio.AbstractEventLoop, set[_Socket]]] = WeakKeyDictionary()
"""The open WebSockets of each event loop. One timer checks all their links, because waking the loop for each WebSocket
would take far longer than the checks themselves."""


class Entry:
    """Records which link authorizes one request or WebSocket. Methods raise NotAdmitted if the link is not valid."""

    def __init__(self, access: Access, browser: str) -> None:
        self.browser = browser
        self.is_public = False
        self.grant: Grant | None = None
        self._access = access
        self._holder: Holder | None = None
        self._first: Right | None = None

    def with_key(self, key: str, uuid: str = "") -> Right:
        """Authorize the request with the key of a link. ``uuid`` is the guest's identity, if the request has proven
        it."""
        self._holder = Holder(uuid, self.browser)
        return self.with_grant(self._access.admit(key, self._holder))

    def with_token(self, token: str, purpose: str) -> Right:
        """Authorize the request with the token in its URL."""
        return self.with_grant(self._access.grant_of(token, purpose))

    def with_grant(self, grant: Grant) -> Right:
        """Authorize the request with a link that was admitted earlier."""
        self._first, self.grant = self._access.right(grant), grant
        return self._first

    def use(self) -> None:
        """If the link is for a single use, bind it to this client. Call ``with_key`` first."""
        assert self.grant is not None
        assert self._holder is not None
        self._access.use(self.grant, self._holder)

    def is_unchanged(self) -> bool:
        """Whether the link still has the rights that it had when the request was authorized."""
        if self.grant is None or self._first is None:
            return True
        access, holder = self._access, self._holder
        return self._first.equals(access.right(self.grant) if holder is None else access.check(self.grant, holder))


def entry_of(scope: Scope) -> Entry:
    """Return the ``Entry`` through which a route authorizes a request."""
    entry: Entry = scope[_ENTRY]
    return entry


class Public:
    """Wraps an ASGI application that is served without a link. A page itself must be public: the link's key follows the
    ``#`` in the URL, so only the page's script can present it, after the page has loaded."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request."""
        entry_of(scope).is_public = True
        if scope["type"] != "http":
            raise NotAdmitted("There is no WebSocket at this path.")
        arrival = arrival_of(scope)
        is_checked = arrival.seems_proxied and arrival.is_navigation and scope["method"] == "GET"
        app = policy_check() if scope["query_string"] == POLICY_QUERY else self.app
        await app(scope, receive, LoadCheck(send) if is_checked else send)


class Gate:
    """ASGI middleware around all routes."""

    def __init__(self, app: ASGIApp, access: Access) -> None:
        self._app, self._access = app, access

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request to its route."""
        if scope["type"] not in ("http", "websocket"):
            await self._app(scope, receive, send)
            return
        browser, cookie = "", []
        if self._access.has_tickets and not (browser := HTTPConnection(scope).cookies.get(_COOKIE, "")):
            browser = secrets.token_hex(16)
            cookie = [(b"set-cookie", f"{_COOKIE}={browser}; {_cookie_rules(scope)}".encode())]
        entry = Entry(self._access, browser)
        passage = (_Request if scope["type"] == "http" else _Socket)(entry, receive, send, cookie)
        await passage.run(self._app, {**scope, _ENTRY: entry})


def _cookie_rules(scope: Scope) -> str:
    """Return the attributes of the cookie. Its path keeps it from other applications behind the same proxy."""
    arrival = arrival_of(scope)
    is_secure = arrival.is_named and scope["scheme"] in ("https", "wss")
    return f"Path={quote(arrival.prefix, safe='/@:+,=')}/; {_COOKIE_RULES}" + "; Secure" * is_secure


class _Passage:
    """Forwards ASGI messages between the server and one route, and adds ``headers`` to the response."""

    def __init__(self, entry: Entry, receive: Receive, send: Send, headers: list[tuple[bytes, bytes]]) -> None:
        self._entry, self._receive, self._send, self._headers = entry, receive, send, headers
        self._has_begun = self._is_over = False

    async def _begin(self, message: Message) -> None:
        self._has_begun = True
        await self._send({**message, "headers": [*message.get("headers", ()), *self._headers]})


class _Request(_Passage):
    async def run(self, app: ASGIApp, scope: Scope) -> None:
        try:
            await app(scope, self.receive, self.send)
        except* NotAdmitted as refusals:
            # If the response has begun, we cannot send a 403; the server closes the connection instead.
            if not self._has_begun:
                first = refusals.exceptions[0]
                code = first.code if isinstance(first, NotAdmitted) else "not-admitted"
                await refused(403, code, str(first))(scope, self._receive, self._send)

    async def receive(self) -> Message:
        message = await self._receive()
        if message.get("body"):
            self._check()
        return message

    async def send(self, message: Message) -> None:
        # The client may already have the whole response, and be sending its next request. So the empty message at the
        # end must not close the connection.
        if message["type"] != "http.response.body" or message.get("body"):
            self._check()
        if message["type"] != "http.response.start":
            await self._send(message)
        elif self._entry.grant or self._entry.is_public or message["status"] >= 300:
            # A proxy must not cache the response, or it would still serve it after the link has ended.
            if self._entry.grant:
                MutableHeaders(scope=message).setdefault("Cache-Control", "private")
            await self._begin(message)
        else:
            raise NotAdmitted("This address needs a link.", code="link-needed")

    def _check(self) -> None:
        if not self._entry.is_unchanged():
            raise NotAdmitted("The rights of this link have changed. Try once more.", code="rights-changed")


def _check_sockets() -> None:
    loop = asyncio.get_running_loop()
    if not _watched[loop]:
        del _watched[loop]
        return
    loop.call_later(_LINK_CHECK_INTERVAL, _check_sockets)
    for socket in tuple(_watched[loop]):
        socket.check()


class _Socket(_Passage):
    _closer: asyncio.Task[None] | None = None

    async def run(self, app: ASGIApp, scope: Scope) -> None:
        if (loop := asyncio.get_running_loop()) not in _watched:
            loop.call_later(_LINK_CHECK_INTERVAL, _check_sockets)
        (watched := _watched.setdefault(loop, set())).add(self)
        try:
            await app(scope, self.receive, self.send)
        except NotAdmitted as refusal:
            await self._close(NOT_ADMITTED, str(refusal))
        finally:
            watched.discard(self)
            if self._closer is not None:
                self._closer.cancel()

    def check(self) -> None:
        """Close the WebSocket if its link has ended or changed."""
        try:
            if self._closer is None and not self._entry.is_unchanged():
                self._closer = asyncio.create_task(self._close(REPLACED, "the rights of this link have changed"))
        except NotAdmitted as refusal:
            self._closer = asyncio.create_task(self._close(NOT_ADMITTED, str(refusal)))

    async def _close(self, code: int, reason: str) -> None:
        with suppress(RuntimeError, OSError):  # the page has disconnected
            await self.send({"type": "websocket.close", "code": code, "reason": reason})

    async def receive(self) -> Message:
        message = await self._receive()
        return {"type": "websocket.disconnect", "code": NOT_ADMITTED} if self._is_over else message

    async def send(self, message: Message) -> None:
        if self._is_over:
            return
        if message["type"] == "websocket.accept":
            await self._begin(message)
        elif message["type"] == "websocket.send" and self._entry.grant is None:
            raise NotAdmitted("This address needs a link.", code="link-needed")
        else:
            self._is_over = message["type"] == "websocket.close"
            await self._send(message)
