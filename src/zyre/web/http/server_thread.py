"""Runs a web server in a thread with an event loop of its own.

This module, ``PageConnection`` and ``DirectSocket`` use undocumented parts of uvicorn. So pyproject.toml has an upper
bound on uvicorn's version.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import threading
from collections.abc import Awaitable, Callable
from typing import Any, Final

import uvicorn
from starlette.types import ASGIApp

from zyre.errors import NetworkError
from zyre.process.loggers import filter_logger_for
from zyre.process.users import remove_user
from zyre.support.log_shield import escape_record
from zyre.support.system.loop_thread import LoopThread
from zyre.support.system.server_loop import stop_accepting
from zyre.web.http.direct_socket import DirectSocket
from zyre.web.http.idle_connections import BACKLOG, PageConnection, report_loop_error
from zyre.web.http.interrupted_requests import CutAtEnd
from zyre.web.http.tls_files import CertificateWatch

__all__ = ["ServerThread"]

#: Timeout in seconds for the start and for the end of the server.
_START_STOP_TIMEOUT: Final = 10.0
#: Iterations of the event loop that it takes for an accepted connection to reach uvicorn.
_ACCEPT_LOOP_ITERATIONS: Final = 5
#: Length of the kernel's accept queue. A whole audience requests a new slide at the same moment, and each connection
#: that does not fit into the queue is delayed by seconds.
_LISTEN_BACKLOG: Final = 4096
#: Seconds between two calls of ``tick``.
_TICK_INTERVAL: Final = 1.0
#: Seconds between two checks whether uvicorn has started, for which it has no event.
_START_POLL_INTERVAL: Final = 0.001
_THREAD: Final = "zyre web"
#: Log messages of uvicorn that we suppress. They appear when the gate aborts a download, and when requests are still
#: running at shutdown.
_CUT: Final = ("ASGI callable returned without completing response.", "Cancel %s running task")

_warnings: set[str] = set()
"""The warnings of uvicorn that were logged."""


class _QuietConfig(uvicorn.Config):
    """uvicorn's settings, but without its changes to the logging of the whole process. Even with ``log_config=None``,
    uvicorn would add a log level. And ``access_log=False`` would remove the handlers of the access log, which the
    program's own uvicorn server may need."""

    def configure_logging(self) -> None:
        """Leave the loggers as they are."""


class ServerThread:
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
        self.should_exit = False
        """Whether ``stop`` was called."""
        config = _QuietConfig(
            CutAtEnd(app, lambda: self.should_exit, self._connections),
            http=PageConnection,
            ws=DirectSocket,
            lifespan="off",
            loop="asyncio",
            backlog=BACKLOG,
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
        self._server = uvicorn.Server(config)
        self._is_ready = threading.Event()
        self._begin, self._farewell, self._tick = begin, farewell, tick
        self._certificate = None if tls is None else CertificateWatch(*tls)
        self._thread = LoopThread(_THREAD, lambda: self._run(listener), on_end=lambda: remove_user(self))
        self._thread.own(listener)
        for logger in ("uvicorn.error", "uvicorn.access"):
            filter_logger_for(self, logger, _is_for_program)
        self._thread.start()
        if not self._is_ready.wait(_START_STOP_TIMEOUT):
            raise NetworkError("the web server did not start")

    def _connections(self) -> list[Any]:
        """Return the protocol objects of the open connections, each with its ``transport``."""
        return list(self._server.server_state.connections)

    async def _run(self, listener: socket.socket) -> None:
        """Run uvicorn's server in a task. Its methods for the start and the end are undocumented, so none of them is
        overridden."""
        asyncio.get_running_loop().set_exception_handler(report_loop_error)
        self._begin()
        serving = asyncio.create_task(self._server.serve([listener]))
        while not (self._server.started or serving.done()):
            await asyncio.wait([serving], timeout=_START_POLL_INTERVAL)
        if serving.done():
            return serving.result()  # raises the cause
        listener.listen(_LISTEN_BACKLOG)
        self._is_ready.set()
        stopping = asyncio.create_task(self._thread.stopping.wait())
        while not (stopping.done() or serving.done()):
            self._do_periodic_work()
            await asyncio.wait([stopping, serving], timeout=_TICK_INTERVAL, return_when=asyncio.FIRST_COMPLETED)
        await self._close(listener, serving)

    def _do_periodic_work(self) -> None:
        self._tick()
        context = self._server.config.ssl
        if self._certificate is not None and context is not None:
            self._certificate.update(context)

    async def _close(self, listener: socket.socket, serving: asyncio.Task[None]) -> None:
        # If asyncio accepts a connection just before its server closes, that connection stays open. This is likely
        # here, because pages reconnect at once. So stop accepting first, and let accepted connections reach uvicorn.
        stop_accepting(listener)
        for _ in range(_ACCEPT_LOOP_ITERATIONS):
            await asyncio.sleep(0)
        await self._farewell()
        self._server.should_exit = True
        await serving
        await self._farewell()  # again, for pages that connected during the first call
        for connection in self._connections():  # a slow phone would wait for the rest of its answer
            connection.transport.abort()

    @property
    def is_inherited(self) -> bool:
        """Whether the server runs in the parent of this forked process."""
        return self._thread.is_inherited

    def stop(self) -> None:
        """Stop the server, and wait for its end."""
        self.should_exit = True
        self._thread.stop(_START_STOP_TIMEOUT)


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
