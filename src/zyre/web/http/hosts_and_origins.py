"""Refuses requests that a page of another web site has made in a user's browser.

Any page can let the browser send requests to this server. The browser then names the page's site in the header
``Origin``. An attacker could also let the name of that site point to the address of this server (DNS rebinding). Then
the browser sends this name in the header ``Host``.
"""

from __future__ import annotations

import socket
from collections.abc import Callable, Collection, Iterable
from shlex import quote
from typing import Final
from urllib.parse import urlsplit

from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from zyre.core.own_addresses import is_loopback
from zyre.engine.network.dns_lookup import without_mapping
from zyre.errors import InvalidConfig

__all__ = ["Guard"]

_SAFE: Final = [(b"x-content-type-options", b"nosniff"), (b"referrer-policy", b"no-referrer")]
_PERMITS: Final = [
    (b"access-control-allow-methods", b"GET, POST, PUT"),
    (b"access-control-allow-headers", b"content-range, content-type, range"),
    (b"access-control-expose-headers", b"content-range"),
    (b"vary", b"origin"),
]


class Guard:
    """ASGI middleware that refuses requests from pages of other web sites. ``hosts`` are additional names of this
    server. ``origins`` returns the addresses of other nodes that serve the same site: pages that were loaded there may
    connect."""

    def __init__(self, app: ASGIApp, hosts: Collection[str], origins: Callable[[], Iterable[str]]) -> None:
        wrong = [host for host in hosts if not isinstance(host, str)]
        if wrong:
            raise InvalidConfig(f"hosts contains {wrong[0]!r}; it must contain names, such as hosts=['room.example']")
        name = socket.gethostname().lower()
        self._app = app
        self._names = {"localhost", name, f"{name}.local", *(host.lower() for host in hosts)}
        self._origins = origins
        self.local_name = ""
        """The name that the site announces by multicast DNS."""
        self.is_waiting = False
        """Whether only this computer is served, because the interface that the user has selected is not there yet."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request to the application, or answer with status 403."""
        if scope["type"] not in ("http", "websocket"):
            await self._app(scope, receive, send)
            return

        headers = Headers(scope=scope)
        origin = headers.get("origin", "")
        # The page of a gateway that has died continues here, also with its uploads and calls.
        permits = [(b"access-control-allow-origin", origin.encode()), *_PERMITS] if origin in self._origins() else []

        async def send_safely(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [*message.get("headers", ()), *_SAFE, *permits]
            await send(message)

        refusal = self.refusal(headers, (scope.get("server") or ("",))[0])
        if not refusal and permits and scope.get("method") == "OPTIONS":
            await Response(status_code=204)(scope, receive, send_safely)
        elif not refusal:
            await self._app(scope, receive, send_safely)
        elif scope["type"] == "http":
            await PlainTextResponse(refusal, 403)(scope, receive, send)
        else:
            await receive()
            # Closing a WebSocket before it was accepted makes the server answer with status 403.
            await send({"type": "websocket.close", "code": 1008, "reason": ""})

    def refusal(self, headers: Headers, own_address: str) -> str:
        """Return the reason for refusing a request, or an empty text if the request is allowed. ``own_address`` is the
        address at which the request arrived."""
        host, origin = headers.get("host", "").lower(), headers.get("origin")
        name = _host_name(host)
        if self.is_waiting and not is_loopback(own_address):
            return "This server waits for the network that --interface names.\n"
        is_known = name in self._names or name.removesuffix(".") == self.local_name != ""
        if name != without_mapping(own_address.lower()) and not is_known:
            remedy = f"Start it with --host {quote(name)}, or use its address."
            return f"This server does not know itself as {name!r}. {remedy}\n"
        if origin is not None and origin.lower().partition("://")[2] != host and origin not in self._origins():
            return "This request comes from a page of another site.\n"
        return ""


def _host_name(host: str) -> str:
    """Return the name or address in a Host header, without port and brackets."""
    try:
        return urlsplit(f"//{host}").hostname or ""
    except ValueError:
        return ""
