"""Runs a web server in a thread with an event loop of its own."""

from __future__ import annotations

import asyncio
import logging
import socket
import threading
from collections.abc import Awaitable, Callable
from typing import Final

import uvicorn
from starlette.types import ASGIApp

from zyre.errors import NetworkError
from zyre.support.log_shield import escape_record
from zyre.support.system.loop_thread import LoopThread
from zyre.support.system.server_loop import stop_accepting
from zyre.web.http.direct_socket import DirectSocket
from zyre.web.http.idle_connections import BACKLOG, PageConnection, report_loop_error
from zyre.web.http.interrupted_requests import CutAtEnd
from zyre.web.http.tls_files import CertificateWatch

__all__ = ["ServerThread"]

#: Timeout in seconds for the start and for the end of the server.
_PATIENCE: Final = 10.0
#: Turns of the event loop after which each accepted connection has reached uvicorn.
_ACCEPTING: Final = 5
#: Connections that the system keeps until they are accepted. A whole hall asks for a new slide at the same moment, and
#: each connection beyond this number would be delayed by seconds.
_UNACCEPTED: Final = 4096
#: Calls of ``on_tick`` in a second.
_TICKS: Final = 10
_THREAD: Final = "zyre web"
#: The complaints of uvicorn about a download that the gate has ended, and about requests that run at the end.
_CUT: Final = ("ASGI callable returned without completing response.", "Cancel %s running task")

_warnings: set[str] = set()
"""The warnings of uvicorn that were logged."""


class ServerThread(uvicorn.Server):
    """Serves ``app`` until ``stop``. ``tls`` are the files of a certificate and its key, and ``largest`` is the size
    limit of a WebSocket frame. The event loop calls ``begin`` first, and ``farewell`` before it closes the connections.
    It calls ``tick`` once a second. Raises NetworkError."""

    def __init__(
        self,
        app: ASGIApp,
        listener: socket.socket,
        tls: tuple[str, str] | None = None,
        largest: int = 1 << 16,
        begin: Callable[[], None] = lambda: None,
        farewell: Callable[[], Awaitable[None]] = lambda: asyncio.sleep(0),
        tick: Callable[[], None] = lambda: None,
    ) -> None:
        config = uvicorn.Config(
            CutAtEnd(app, self),
            lifespan="off",
            loop="asyncio",
            http=PageConnection,
            backlog=BACKLOG,
            ws=DirectSocket,
            ws_per_message_deflate=False,  # each frame would be compressed again for each guest
            ws_max_size=largest,
            log_config=None,
            access_log=False,
            proxy_headers=False,  # uvicorn would believe every program on this computer
            server_header=False,
            timeout_graceful_shutdown=1,  # otherwise the server would wait for pages to disconnect
        )
        if tls is not None:
            config.ssl_certfile, config.ssl_keyfile = tls
        for logger in ("uvicorn.error", "uvicorn.access"):
            logging.getLogger(logger).addFilter(_is_for_program)
        super().__init__(config)
        self._is_ready = threading.Event()
        self._begin, self._farewell, self._tick = begin, farewell, tick
        self._certificate = None if tls is None else CertificateWatch(*tls)
        self._thread = LoopThread(_THREAD, lambda: self.serve([listener]))
        self._thread.own(listener)
        self._thread.start()
        if not self._is_ready.wait(_PATIENCE):
            raise NetworkError("the web server did not start")

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Begin to accept connections."""
        asyncio.get_running_loop().set_exception_handler(report_loop_error)
        self._begin()
        await super().startup(sockets)
        for listener in sockets or ():
            listener.listen(_UNACCEPTED)
        self._is_ready.set()

    async def on_tick(self, counter: int) -> bool:
        """Do the periodic work. Returns whether the server should end."""
        if counter % _TICKS == 0:
            self._tick()
            if self._certificate is not None and self.config.ssl is not None:
                self._certificate.update(self.config.ssl)
        return await super().on_tick(counter)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Close all connections."""
        # asyncio leaves a connection open if its server is closed just after accepting it, and pages reconnect at once.
        for listener in sockets or ():
            stop_accepting(listener)
        for _ in range(_ACCEPTING):
            await asyncio.sleep(0)
        await self._farewell()
        await super().shutdown(sockets)
        await self._farewell()  # for pages that have connected during the first one
        for connection in list(self.server_state.connections):  # a slow phone would wait for the rest of its answer
            connection.transport.abort()

    @property
    def is_inherited(self) -> bool:
        """Whether the server runs in the parent of this forked process."""
        return self._thread.is_inherited

    def stop(self) -> None:
        """Stop the server, and wait for its end."""
        self.should_exit = True
        self._thread.stop(_PATIENCE)


def _is_for_program(record: logging.LogRecord) -> bool:
    """Whether a log line of uvicorn may reach the program's log. Lines about connections of pages may not: their logger
    is called ``uvicorn.error``, so they look like errors. A warning may appear once, because any program in the network
    can cause it again and again. Other uvicorn servers in this process are not affected."""
    if record.threadName != _THREAD:
        return True
    if escape_record(record) and record.exc_text:
        return True
    if record.levelno < logging.WARNING or record.msg in _warnings or str(record.msg).startswith(_CUT):
        return False
    _warnings.add(str(record.msg))
    return True
