"""Lets a request that the end of its server interrupts look like a cut in the network.

Pages, browsers and WebDAV clients repeat a request after a cut. They take an error status for a final answer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable

from starlette.requests import ClientDisconnect
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from zyre.web.http.idle_connections import PageConnection

__all__ = ["CutAtEnd"]


class CutAtEnd:
    """ASGI middleware around all that a server serves. ``connections`` returns the protocol objects of that server."""

    def __init__(
        self, app: ASGIApp, is_ending: Callable[[], bool], connections: Callable[[], Iterable[object]]
    ) -> None:
        self._app, self._is_ending, self._connections = app, is_ending, connections

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request to the application."""

        async def send_or_cut(message: Message) -> None:
            # The end may have caused any error: Ctrl-C also reaches the programs that a route has started.
            if self._is_ending() and message.get("status", 0) >= 400:
                self._cut(scope)
            await send(message)

        try:
            await self._app(scope, receive, send_or_cut if scope["type"] == "http" else send)
        except ClientDisconnect:
            pass  # a phone that leaves is no error of the program
        except asyncio.CancelledError:
            if not self._is_ending():
                raise
            self._cut(scope)

    def _cut(self, scope: Scope) -> None:
        for connection in self._connections():
            if isinstance(connection, PageConnection) and connection.scope is scope:
                connection.cycle.disconnected = True  # otherwise uvicorn logs that the answer is missing
                connection.transport.abort()
