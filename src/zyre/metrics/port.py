"""Lets all processes of a computer share one port for their metrics.

Each process tries to listen at the port. If another process already has it, this one connects to that process, and
sends it a report whenever Prometheus scrapes. When that connection ends, all processes try to listen again:

    listen ──port is free──> answer Prometheus, ask the other processes
       │  ^                        │
       │  └──connection ended──┐   └──a process wants to listen at more addresses──> listen, after a pause
       └──port is in use──> report to the process that has it
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Callable, Iterable
from contextlib import AsyncExitStack, suppress
from typing import Final

from zyre.engine.listening import is_in_use
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.errors import AddressInUse, InvalidConfig, NetworkError, ZyreError
from zyre.metrics.collector import PORT_HEADER, collect
from zyre.metrics.families import Report
from zyre.metrics.server import Server
from zyre.metrics.wire import ANSWER, PROTOCOL, QUESTION, encode_report
from zyre.node.base import BaseNode
from zyre.services.runtime import runtime_of

__all__ = ["LOOPBACK", "SharedPort"]

#: The address at which every process listens.
LOOPBACK: Final = "127.0.0.1"
#: After handing the port over to another process, we wait this many seconds before we try to listen again, so that the
#: other process gets it first.
_HAND_OVER_DELAY: Final = 0.2
#: Seconds between the first attempts to get the port. They are quick, because its last owner may just be closing it.
_QUICK_RETRY_DELAY: Final = 0.02
#: After ``_MAX_QUICK_ATTEMPTS`` failures in a row, we assume that an unrelated program has the port, and retry only
#: every ``_SLOW_RETRY_DELAY`` seconds.
_MAX_QUICK_ATTEMPTS: Final = 50
_SLOW_RETRY_DELAY: Final = 5.0

_log = logging.getLogger("zyre")


class SharedPort:
    """Serves the metrics of ``nodes()``, alone or together with other processes. ``hosts`` are the addresses at which
    it listens besides 127.0.0.1."""

    def __init__(self, port: int, hosts: tuple[str, ...], nodes: Callable[[], Iterable[BaseNode]]) -> None:
        self.port = port
        self.is_answering = False
        self.hosts = hosts
        self._nodes = nodes
        self._has_begun = False

    async def run(self, ready: Callable[[], object]) -> None:
        """Serve until the task is cancelled. ``ready`` is called as soon as the metrics can be read, and again whenever
        the port has changed hands.

        Raises AddressInUse if an unrelated program has the port at the start, and InvalidConfig if one of ``hosts`` is
        not an address of this computer.
        """
        self._ready = ready
        failures = 0
        while True:
            error: ZyreError = AddressInUse(f"port {self.port} for metrics")
            try:
                if await self._listen() or await self._join():
                    failures = 0
                    if not self.hosts:
                        # give a process that wants to listen at more addresses a head start
                        await asyncio.sleep(_QUICK_RETRY_DELAY)
                    continue
                failures += 1
            except ZyreError as defect:  # this error is probably lasting, so skip the quick attempts
                error, failures = defect, max(failures + 1, _MAX_QUICK_ATTEMPTS)
            if failures >= _MAX_QUICK_ATTEMPTS and not self._has_begun:
                raise error
            if failures == _MAX_QUICK_ATTEMPTS:
                _log.warning("metrics cannot be served at present: %s", error)
            await asyncio.sleep(_QUICK_RETRY_DELAY if failures < _MAX_QUICK_ATTEMPTS else _SLOW_RETRY_DELAY)

    def _begin(self) -> None:
        self._has_begun = True
        self._ready()

    # -- with the port -----------------------------------------------------------------------------------------------

    async def _listen(self) -> bool:
        """Listen at the port and serve requests, until we hand the port over to a process that wants more addresses.

        Returns False if the port is in use. Raises NetworkError, InvalidConfig.
        """
        try:
            sockets = self._open()
        except OSError as error:
            if is_in_use(error):
                return False
            raise NetworkError(f"metrics cannot use port {self.port}: {error.strerror}") from error
        server = Server(self.port, self.hosts, self._report)
        async with AsyncExitStack() as stack:
            stack.callback(server.close)
            for sock in sockets:
                listener = await asyncio.start_server(server.on_connection, sock=sock, limit=server.MAX_HEAD_BYTES)
                stack.callback(listener.close)
            stack.callback(self._withdraw)
            self.is_answering = True
            self.announce()
            self._begin()
            await server.replaced.wait()
        await asyncio.sleep(_HAND_OVER_DELAY)
        return True

    def _open(self) -> list[socket.socket]:
        """Listening sockets for all addresses. Raises OSError, InvalidConfig."""
        wide = next((host for host in self.hosts if host in ("0.0.0.0", "::")), None)
        opened: list[socket.socket] = []
        try:
            for host in (wide,) if wide else (LOOPBACK, *self.hosts):
                family = socket.AF_INET6 if ":" in host else socket.AF_INET
                refuse_overlap(host, self.port)
                opened.append(socket.create_server((host, self.port), family=family, dualstack_ipv6=host == "::"))
        except OSError as error:
            for sock in opened:
                sock.close()
            if error.errno == errno.EADDRNOTAVAIL:
                raise InvalidConfig(f"host is {host!r}, which is no address of this computer") from None
            raise
        return opened

    def announce(self) -> None:
        """If other computers can reach our metrics port, announce it in a header of each node of this process."""
        if self.is_answering and not all(ipaddress.ip_address(host).is_loopback for host in self.hosts):
            for node in self._nodes():
                with suppress(ZyreError):  # the node has stopped, or its headers are full
                    if PORT_HEADER not in node.headers:
                        runtime_of(node).host.restrict_header(PORT_HEADER)
                        node.headers[PORT_HEADER] = str(self.port)

    def _withdraw(self) -> None:
        self.is_answering = False
        for node in self._nodes():
            with suppress(ZyreError, KeyError):
                del node.headers[PORT_HEADER]

    def _report(self) -> Report:
        return collect(self._nodes())

    # -- without the port --------------------------------------------------------------------------------------------

    async def _join(self) -> bool:
        """Connect to the process that has the port, and send it our metrics on request until the connection ends.

        Returns False if that process does not reply. Raises AddressInUse if an unrelated program has the port.
        """
        try:
            reader, writer = await asyncio.open_connection(LOOPBACK, self.port)
        except OSError:
            return False
        joined = False
        try:
            writer.write(
                f"GET /processes HTTP/1.1\r\nHost: {LOOPBACK}:{self.port}\r\nConnection: Upgrade\r\n"
                f"Upgrade: {PROTOCOL}\r\nX-Listen: {','.join(self.hosts)}\r\n\r\n".encode()
            )
            async with asyncio.timeout(_SLOW_RETRY_DELAY):
                head = await reader.readuntil(b"\r\n\r\n")
            status = head.split(b" ", 2)[1:2]
            if status == [b"409"]:  # the other process now gives up the port for this one
                return True
            if status != [b"101"]:
                raise AddressInUse(f"port {self.port} for metrics")
            self._compare(head)
            joined = True
            self._begin()
            while True:
                await reader.readexactly(len(QUESTION))
                body = encode_report(self._report())
                writer.write(ANSWER.pack(len(body)) + body)
                await writer.drain()
        except AddressInUse:  # this is a subclass of OSError, so the next clause would swallow it
            raise
        except asyncio.IncompleteReadError, asyncio.LimitOverrunError, OSError:  # also after a timeout
            return joined
        finally:
            writer.close()

    def _compare(self, head: bytes) -> None:
        """Warn if the process with the port does not listen at the addresses that this program wants."""
        served = head.decode("latin-1").partition("X-Listen: ")[2].partition("\r\n")[0].split(",")
        if missing := set(self.hosts) - {*served}:
            _log.warning(
                "metrics: another program has the port, and listens at %s, not at %s",
                ", ".join(served),
                ", ".join(missing),
            )
