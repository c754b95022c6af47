"""Answers HTTP requests for the metrics, and asks the other processes of the computer for theirs."""

from __future__ import annotations

import asyncio
import ipaddress
import json
import socket
from collections.abc import Callable
from typing import Final

from zyre.engine.network.dns_lookup import is_address
from zyre.errors import DecodeError
from zyre.metrics.families import Report, Row, Sample
from zyre.metrics.text import CONTENT_TYPE, encode
from zyre.metrics.totals import Source, Totals
from zyre.metrics.wire import ANSWER, MAX_REPORT_BYTES, PROTOCOL, QUESTION, decode_report

__all__ = ["Server"]

#: Seconds that we wait for the reports of the other processes. Prometheus waits 10 s for the whole scrape.
_REPORT_TIMEOUT: Final = 2.0
#: Seconds that a client has for its request, and for reading the answer.
_CLIENT_TIMEOUT: Final = 10.0
#: Maximum number of client connections. A further one closes the oldest, so that idle clients cannot lock others out.
_MAX_CLIENTS: Final = 32

_INDEX: Final = (
    b"zyre metrics\n\n/metrics   all nodes of this computer, for Prometheus\n/targets   list for http_sd_configs\n"
)


class _Process(Source):
    """Another process of this computer, which is connected and reports its counters."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        super().__init__()
        self.writer = writer
        self.answered = asyncio.Event()
        """Set while the process has no unanswered request for a report."""
        self.answered.set()
        self._reader = reader

    def ask(self) -> bool:
        """Request a report, unless the last request is still unanswered. In that case, return False: the process is
        stopped or overloaded, and waiting for it would delay every scrape.
        """
        if not self.answered.is_set():
            return False
        self.answered.clear()
        self.writer.write(QUESTION)
        return True

    async def read(self) -> None:
        """Read reports until the connection ends. Raises IncompleteReadError, DecodeError, OSError."""
        while True:
            (size,) = ANSWER.unpack(await self._reader.readexactly(ANSWER.size))
            if size > MAX_REPORT_BYTES:
                raise DecodeError(f"a report of {size} bytes is too large")
            self.report = decode_report(await self._reader.readexactly(size))
            self.answered.set()


class Server:
    """The HTTP side of the process that has the port. ``own`` returns the report of this process."""

    #: Maximum size of an HTTP request line with its header fields, in bytes.
    MAX_HEAD_BYTES: Final = 16 * 1024

    def __init__(self, port: int, hosts: tuple[str, ...], own: Callable[[], Report]) -> None:
        self.replaced = asyncio.Event()
        """Set when we should hand the port over to another process, which wants to listen at more addresses
        than we do.
        """
        self._port = port
        self._hosts = hosts
        self._own = own
        self._self = Source()
        self._totals = Totals()
        self._processes: dict[_Process, None] = {}
        self._clients: dict[asyncio.StreamWriter, None] = {}
        self._turn = asyncio.Lock()

    def close(self) -> None:
        for process in self._processes:
            process.writer.close()
        for client in self._clients:
            client.close()

    async def on_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Handle a connection: one request of a client, or all reports of a process."""
        self._clients[writer] = None
        if len(self._clients) > _MAX_CLIENTS:
            next(iter(self._clients)).transport.abort()
        try:
            async with asyncio.timeout(_CLIENT_TIMEOUT):
                method, path, fields = _parse(await reader.readuntil(b"\r\n\r\n"))
                is_process = path == "/processes" and fields.get("upgrade") == PROTOCOL and _is_local(writer)
                if not is_process:
                    writer.write(await self._respond(method, path, writer.get_extra_info("sockname")[0]))
                    writer.close()
                    await writer.wait_closed()
            if is_process:
                del self._clients[writer]
                await self._admit(_Process(reader, writer), fields.get("x-listen", ""))
        except asyncio.IncompleteReadError, asyncio.LimitOverrunError, TimeoutError, DecodeError, OSError:
            writer.transport.abort()  # the client is slow, gone, or uses another protocol
        finally:
            self._clients.pop(writer, None)
            writer.close()

    # -- clients -----------------------------------------------------------------------------------------------------

    async def _respond(self, method: str, path: str, own_host: str) -> bytes:
        if method not in ("GET", "HEAD"):
            return _response("405 Method Not Allowed", b"use GET\n", method)
        if path == "/metrics":
            return _response("200 OK", encode(await self._collect()), method, CONTENT_TYPE)
        if path == "/targets":
            await self._collect()
            return _response("200 OK", self._targets(own_host), method, "application/json")
        return _response("200 OK" if path == "/" else "404 Not Found", _INDEX, method)

    async def _collect(self) -> dict[Row, float]:
        """Ask all other processes for their counters, and add them to those of this process."""
        async with self._turn:
            asked = [process for process in self._processes if process.ask()]
            self._self.report = self._own()
            waiting = [asyncio.ensure_future(process.answered.wait()) for process in asked]
            if waiting:
                await asyncio.wait(waiting, timeout=_REPORT_TIMEOUT)
            for task in waiting:
                task.cancel()
            silent = sum(not process.answered.is_set() for process in self._processes)
            present = [self._self, *self._processes]
            counts = {"answering": len(present) - silent, "silent": silent}
            about = Source()
            about.report = Report(
                tuple(Sample("", Row("zyre_processes", (kind,)), count) for kind, count in counts.items())
            )
            return self._totals.add([about, *present])

    def _targets(self, own_host: str) -> bytes:
        """Return the JSON for Prometheus' HTTP service discovery. It lists this computer, at the address that the
        client has used, and all other computers on which a node announces metrics.
        """
        own_host = own_host.removeprefix("::ffff:")
        found = {f"[{own_host}]:{self._port}" if ":" in own_host else f"{own_host}:{self._port}": socket.gethostname()}
        for source in (self._self, *self._processes):
            for address, name in source.report.targets:
                if not _is_of_this_computer(address):
                    found.setdefault(address, name)
        return json.dumps(
            [{"targets": [address], "labels": {"__meta_zyre_node": name}} for address, name in found.items()]
        ).encode()

    # -- other processes ---------------------------------------------------------------------------------------------

    async def _admit(self, process: _Process, hosts: str) -> None:
        """Read the reports of another process until it disconnects. But if it wants to listen at the additional
        addresses ``hosts``, and we listen only on loopback, hand the port over to it instead.
        """
        if hosts and not self._hosts:
            process.writer.write(b"HTTP/1.1 409 Conflict\r\n\r\n")
            await process.writer.drain()
            self.replaced.set()
            return
        served = ",".join(self._hosts)
        process.writer.write(
            f"HTTP/1.1 101 Switching Protocols\r\nUpgrade: {PROTOCOL}\r\nX-Listen: {served}\r\n\r\n".encode()
        )
        self._processes[process] = None
        try:
            await process.read()
        finally:
            self._processes.pop(process, None)
            process.answered.set()


def _parse(head: bytes) -> tuple[str, str, dict[str, str]]:
    """The method, the path and the header fields of a request. Raises DecodeError."""
    first, *lines = head.decode("latin-1").split("\r\n")
    parts = first.split(" ")
    if len(parts) != 3 or not parts[2].startswith("HTTP/"):
        raise DecodeError("this is no HTTP request")
    fields = (line.partition(":") for line in lines if line)
    return parts[0], parts[1].partition("?")[0], {name.strip().lower(): text.strip() for name, _, text in fields}


def _response(status: str, body: bytes, method: str, content: str = "text/plain; charset=utf-8") -> bytes:
    head = f"HTTP/1.1 {status}\r\nContent-Type: {content}\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    return head.encode() + (b"" if method == "HEAD" else body)


def _is_of_this_computer(target: str) -> bool:
    """Whether the address ``target`` belongs to this computer. Such targets appear in the reports, because the nodes of
    this computer are each other's peers, and must not be listed twice.
    """
    host = target.rpartition(":")[0].strip("[]")
    if not is_address(host):  # looking up a name would take time
        return False
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((host, 0))  # only a local address can be bound; nothing is sent
        except OSError:
            return False
    return True


def _is_local(writer: asyncio.StreamWriter) -> bool:
    """Whether the other end of a connection is on this computer."""
    host = writer.get_extra_info("peername")[0]
    address = ipaddress.ip_address(host.removeprefix("::ffff:"))
    return address.is_loopback
