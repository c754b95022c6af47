"""The HTTP server of the captive portal, which redirects every request to the door's page. When an operating system's
connectivity check gets this redirect, the system opens its sign-in window."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Final

from starlette.requests import Request
from starlette.responses import HTMLResponse
from starlette.types import Receive, Scope, Send

from zyre.errors import AddressInUse, NetworkError
from zyre.support.closing import Closing
from zyre.support.markup import html
from zyre.web.files.languages import catalogues_in, shared_text
from zyre.web.http.ports import listen
from zyre.web.http.server_thread import ServerThread

__all__ = ["Portal"]

_HTTP_PORT: Final = 80
#: The port to use if 80 is not available. It is the last of the ports that pages try, so the first stays free for the
#: door's page.
_SPARE_PORT: Final = 8099
#: For browsers that do not follow the redirect.
_FALLBACK: Final = '<!doctype html><html lang="{language}" dir="auto"><title>{text}</title><a href="{link}">{text}</a>'


class Portal(Closing):
    """The redirecting server at ``address``. It accepts connections only from ``interface``, because the redirect
    reveals the key for guests. Raises AddressInUse, NetworkError."""

    def __init__(self, interface: str, address: str) -> None:
        try:
            self._listener = listen(address, _HTTP_PORT, interface=interface)
        except AddressInUse, NetworkError:
            self._listener = listen(address, None, _SPARE_PORT, interface)
        self.port: int = self._listener.getsockname()[1]
        self.url = f"http://{address}" if self.port == _HTTP_PORT else f"http://{address}:{self.port}"
        """A short address that leads guests back to the page."""
        self._link = ""
        self._catalogues = catalogues_in(Path(__file__).with_name("texts"))
        self._server: ServerThread | None = None

    @property
    def has_served(self) -> bool:
        """Whether ``lead_to`` was called, which means that the door has started successfully."""
        return self._server is not None

    def lead_to(self, link: str) -> None:
        """Redirect requests to ``link`` from now on. The first call starts the server; until then, connections wait in
        the listen backlog."""
        self._link = link
        self._server = self._server or ServerThread(self._answer, self._listener)

    async def _answer(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await send({"type": "websocket.close"})
            return
        # After admission, the device repeats its connectivity check, which must then reach the real server. So it must
        # neither cache this redirect nor reuse this connection.
        headers = {"Location": self._link, "Cache-Control": "no-store", "Connection": "close"}
        language, text = await asyncio.to_thread(shared_text, Request(scope), "get-internet", self._catalogues)
        body = html(_FALLBACK, language=language, text=text, link=self._link)
        await HTMLResponse(body, 302, headers)(scope, receive, send)

    def close(self) -> None:
        """Stop the server."""
        if self._server is not None:
            self._server.stop()
        self._listener.close()
