"""Accepts the connections of devices, and reads their hellos."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections import Counter
from contextlib import suppress
from typing import Final

from zyre.devices.admission import Admission
from zyre.devices.connection import Connection
from zyre.devices.gateway import Gateway
from zyre.devices.hello import MAX_HELLO_BYTES, read_hello
from zyre.devices.problems import Problems
from zyre.devices.records import read_record
from zyre.errors import ZyreError
from zyre.support.system.socket_options import tune

__all__ = ["Listener"]

#: Seconds that a device has for the TLS handshake and its hello. This is generous, because elliptic-curve cryptography
#: is slow on a microcontroller.
_HELLO_TIMEOUT: Final = 15.0
#: Maximum number of connections that haven't sent a hello yet. Each uses a file descriptor, and macOS allows only 256
#: by default.
_MAX_PENDING_CONNECTIONS: Final = 128
#: Seconds to wait after ``accept`` fails, for example because the process is out of file descriptors.
_ACCEPT_RETRY_DELAY: Final = 0.1
#: The first byte from a TLS client. No hello begins with it; see ``MAX_HELLO_BYTES``.
_TLS_HANDSHAKE: Final = b"\x16"
#: Seconds between two looks for that byte. We poll, because the event loop of Windows cannot wait without reading.
_PEEK_INTERVAL: Final = 0.01


class Listener:
    """Runs one task for each connection."""

    def __init__(self, gateway: Gateway, admission: Admission, problems: Problems) -> None:
        self._gateway, self._admission, self._problems = gateway, admission, problems
        self._tasks: set[asyncio.Task[None]] = set()
        self._strangers: dict[socket.socket, tuple[str, asyncio.Task[None]]] = {}
        """The connections that haven't sent a hello yet, oldest first, each with its address and task."""

    async def accept(self, tcp: socket.socket) -> None:
        """Accept connections until the task is cancelled."""
        while True:
            try:
                accepted, (address, _) = await asyncio.get_running_loop().sock_accept(tcp)
            except OSError:
                await asyncio.sleep(_ACCEPT_RETRY_DELAY)
                continue
            if self._admission.admits(address):
                self._start(accepted, address)
            else:
                accepted.close()
                self._problems.report(f"at {address}", "outside the interface, scope or address rules of this node")
            await asyncio.sleep(0)

    def _start(self, accepted: socket.socket, address: str) -> None:
        if len(self._strangers) >= _MAX_PENDING_CONNECTIONS:
            # Drop the oldest connection of the address that has the most, so that one client can't lock out the others.
            ((busiest, _),) = Counter(source for source, _ in self._strangers.values()).most_common(1)
            oldest = next(one for one, (source, _) in self._strangers.items() if source == busiest)
            self._strangers.pop(oldest)[1].cancel()
        task = asyncio.create_task(self._serve(accepted, address))
        self._strangers[accepted] = address, task
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _serve(self, accepted: socket.socket, address: str) -> None:
        connection, device, why = None, f"at {address}", ""
        try:
            async with asyncio.timeout(_HELLO_TIMEOUT):
                connection = await self._open(accepted, address)
                head, _ = await read_record(connection.reader, MAX_HELLO_BYTES)
            self._strangers.pop(accepted, None)
            hello = read_hello(head)
            device = hello.name
            self._admission.check_target(head)
            await self._gateway.serve(hello, connection)
        except ZyreError as error:
            why = str(error)
            self._problems.report(device, why)
        except ssl.SSLError as error:
            self._problems.report(device, f"no key of this cluster, or a record was changed ({error.reason})")
        except OSError, asyncio.IncompleteReadError:  # the device has disconnected, and will reconnect by itself
            pass
        finally:
            self._strangers.pop(accepted, None)
            if connection is not None:
                await connection.close(why)

    async def _open(self, accepted: socket.socket, address: str) -> Connection:
        loop, reader, keyring = asyncio.get_running_loop(), asyncio.StreamReader(), self._admission.keyring
        tune(accepted, TCP_NODELAY=1)
        tls = None
        if keyring is not None and (self._admission.needs_key or await _first_byte(accepted) == _TLS_HANDSHAKE):
            tls = keyring.tls
        transport, protocol = await loop.connect_accepted_socket(
            lambda: asyncio.StreamReaderProtocol(reader), accepted, ssl=tls
        )
        return Connection(reader, asyncio.StreamWriter(transport, protocol, reader, loop), address)


async def _first_byte(accepted: socket.socket) -> bytes:
    """Wait for the first byte of a connection, without taking it. Closes the socket if that fails or is cancelled."""
    try:
        while True:
            with suppress(BlockingIOError):
                return accepted.recv(1, socket.MSG_PEEK)
            await asyncio.sleep(_PEEK_INTERVAL)
    except BaseException:
        accepted.close()
        raise
