"""Keeps the web server free for phones that ask for something. Browsers open connections in advance, and phones leave
the Wi-Fi without closing theirs. Such connections would use up the file descriptors of the process."""

from __future__ import annotations

import asyncio
import logging
import socket
import time
from typing import Any, Final

from uvicorn.protocols.http.h11_impl import H11Protocol

from zyre.support.system.socket_options import probe_when_idle
from zyre.web.http.descriptors import most_connections

__all__ = ["BACKLOG", "PageConnection", "detect_dead_peers", "report_loop_error"]

#: Connections that are accepted at once. With more, the server could run out of descriptors before it closes old ones.
BACKLOG: Final = 100
#: Seconds in which a client must send the headers of its request. A browser sends them at once.
_REQUEST_TIMEOUT: Final = 20.0
#: TCP keepalive: idle seconds before the first probe, seconds between probes, and their number. This detects a phone
#: that has left the Wi-Fi during an upload.
_KEEP_ALIVE: Final = {"idle": 60, "interval": 15, "probes": 4}
#: Seconds between two lines of the log about the same problem.
_LOG_INTERVAL: Final = 60.0

_log = logging.getLogger("zyre")
_reported_at = -_LOG_INTERVAL


class PageConnection(H11Protocol):
    """An HTTP connection that is closed if its client does not send a request in time. If there are too many
    connections, the one that has waited longest for a request is closed first."""

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Begin to wait for a request."""
        self.access_log = False  # uvicorn turns it on whenever the program has a log handler
        super().connection_made(transport)
        self._waits_since = time.monotonic()
        self._schedule_idle_check()
        if len(self.connections) > most_connections():
            waiting = [one for one in self.connections if isinstance(one, PageConnection) and one.is_waiting]
            min(waiting, key=lambda one: one._waits_since, default=self).transport.abort()

    def data_received(self, data: bytes) -> None:
        """Ignore data that arrives after the connection was closed. On Windows, asyncio still delivers a read that had
        already completed. uvicorn would take it for an invalid request, and fail with a traceback when it responds."""
        if not self.transport.is_closing():
            super().data_received(data)

    @property
    def is_waiting(self) -> bool:
        """Whether the connection is open, has not become a WebSocket, and has no request that is being answered."""
        is_http = self.transport.get_protocol() is self and not self.transport.is_closing()
        return is_http and (self.cycle is None or self.cycle.response_complete)

    def on_response_complete(self) -> None:
        """Wait for the next request."""
        self._waits_since = time.monotonic()
        super().on_response_complete()

    def _schedule_idle_check(self) -> None:
        asyncio.get_running_loop().call_later(_REQUEST_TIMEOUT, self._check_idle)

    def _check_idle(self) -> None:
        if self.transport.is_closing() or self.transport.get_protocol() is not self:
            return
        if self.is_waiting and time.monotonic() >= self._waits_since + _REQUEST_TIMEOUT:
            self.transport.abort()
        else:
            self._schedule_idle_check()


def detect_dead_peers(listener: socket.socket) -> None:
    """Let the system close the connections of phones that are gone. Accepted connections inherit these options."""
    probe_when_idle(listener, **_KEEP_ALIVE)


def report_loop_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Log an error of the event loop. If no connection can be accepted, asyncio reports this a hundred times a second,
    and the log gets one line a minute."""
    global _reported_at
    if "socket.accept()" not in context.get("message", ""):
        loop.default_exception_handler(context)
    elif time.monotonic() >= _reported_at + _LOG_INTERVAL:
        _reported_at = time.monotonic()
        _log.warning("the web server accepts no pages at the moment: %s; see 'ulimit -n'", context.get("exception"))
