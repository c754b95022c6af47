"""An asyncio event loop for servers on Windows, where the standard loop mishandles clients that reset their connection.

If a client resets during ``accept``, asyncio's proactor loop closes the listening socket permanently. If a client
resets later, the loop logs a traceback and leaves the connection open. We cannot use the selector loop instead, because
on Windows it is limited to 512 sockets.
"""

from __future__ import annotations

import asyncio
import os
import socket
import sys
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final
from weakref import WeakSet

from zyre.support.system.socket_options import tune

__all__ = ["new_windows_loop", "run_server", "stop_accepting"]


#: Errors of Windows for a client that is gone: ERROR_NETNAME_DELETED, ERROR_CONNECTION_ABORTED, WSAENOTCONN.
#: Wine reports ERROR_UNEXP_NET_ERR for a client that has reset its connection before the ``accept``.
_CLIENT_IS_GONE: Final = (64, 1236, 10057, 59)

_stopped: WeakSet[socket.socket] = WeakSet()
"""The listening sockets for which ``stop_accepting`` was called on Windows. A pending ``accept`` cannot be paused
there, so new connections to these sockets are accepted and closed at once.
"""


def run_server[Result](main: Coroutine[Any, Any, Result]) -> Result:
    """Like ``asyncio.run``."""
    with asyncio.Runner(loop_factory=new_windows_loop) as runner:
        return runner.run(main)


def stop_accepting(listener: socket.socket) -> None:
    """Give the running loop no further connections from a listener that is about to be closed."""
    try:
        asyncio.get_running_loop().remove_reader(listener)
    except NotImplementedError:
        _stopped.add(listener)


class _Accepted(socket.socket):
    def __del__(self) -> None:
        self.close()  # asyncio abandons the socket of a failed or cancelled ``accept`` without closing it

    def shutdown(self, how: int) -> None:
        with suppress(OSError):  # it was reset
            super().shutdown(how)


def _is_reset(error: object) -> bool:
    return isinstance(error, ConnectionError) or getattr(error, "winerror", None) in _CLIENT_IS_GONE


async def _next_client(accept: Callable[[], Awaitable[tuple[socket.socket, Any]]]) -> tuple[socket.socket, Any]:
    while True:
        try:
            connection, address = await accept()
        except OSError as error:
            if not _is_reset(error):
                raise
        else:
            tune(connection, TCP_NODELAY=1)  # asyncio does so only on other systems
            return connection, address


new_windows_loop: Callable[[], asyncio.AbstractEventLoop] | None = None
"""None on other systems."""

if sys.platform == "win32" and os.name == "nt":  # pragma: no cover  (tests/systems/wine)

    class _Proactor(asyncio.IocpProactor):
        def accept(self, listener: socket.socket) -> asyncio.Future[Any]:
            return asyncio.ensure_future(self._accept_unless_stopped(listener))

        async def _accept_unless_stopped(self, listener: socket.socket) -> tuple[socket.socket, Any]:
            while True:
                connection, address = await _next_client(partial(super().accept, listener))
                if listener not in _stopped:
                    return connection, address
                connection.close()

        def _get_accept_socket(self, family: int) -> socket.socket:
            connection = _Accepted(family)
            connection.setblocking(False)
            return connection

    class _Loop(asyncio.ProactorEventLoop):
        def __init__(self) -> None:
            super().__init__(_Proactor())

        def call_exception_handler(self, context: dict[str, Any]) -> None:
            # asyncio also awaits each ``accept`` in a helper task, ``accept_coro``, and never retrieves that task's
            # exception. If the exception is only a reset by the client, do not log it.
            if not (_is_reset(context.get("exception")) and "accept_coro" in repr(context.get("future"))):
                super().call_exception_handler(context)

    new_windows_loop = _Loop
