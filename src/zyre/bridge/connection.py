"""One TCP connection between two bridges, with TLS 1.3."""

from __future__ import annotations

import asyncio
import errno
import socket
import ssl
from collections.abc import Callable, Iterable
from contextlib import suppress
from enum import Enum
from typing import Final

from zyre.bridge.flow_control import CongestionWindow
from zyre.bridge.keys import BridgeKeys
from zyre.bridge.site import Site
from zyre.bridge.wire import MAX_FRAME_BYTES, is_part, pack
from zyre.engine.listening import is_in_use
from zyre.engine.network.dns_lookup import is_address, resolve_in_background
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.errors import AddressInUse, DecodeError, ZyreError
from zyre.support.system.socket_options import tune

__all__ = [
    "Connection", "Preface", "dial", "dial_to_pair", "listening_socket", "read_preface", "refusal_of", "welcome",
]  # fmt: skip

#: Timeout in seconds for opening a connection, including the TLS handshake.
_CONNECT_TIMEOUT: Final = 10.0
#: Interval in seconds of the keep-alive messages on an idle connection. Some routers drop a connection that has been
#: idle for a minute.
_KEEPALIVE_INTERVAL: Final = 15.0
#: Seconds without any message after which a connection is closed, because it seems to be broken.
_IDLE_TIMEOUT: Final = 2.5 * _KEEPALIVE_INTERVAL
#: A received message is confirmed after this delay in seconds, so that one confirmation covers several messages.
_CONFIRM_DELAY: Final = 0.05
#: Limit for unsent bytes in the kernel's send buffer (TCP_NOTSENT_LOWAT). It is small, because an urgent message cannot
#: overtake data that the kernel already has.
_SEND_BUFFER_BYTES: Final = 64 << 10
#: Short messages are batched into one system call and one TLS record, until the batch has this many bytes. The batch is
#: small, because on a slow link an urgent message has to wait for it.
_BATCH_BYTES: Final = 2048


class Preface(Enum):
    """The first bytes of a connection, which tell its purpose."""

    PAIRING = b"ZYB1P"
    TRAFFIC = b"ZYB1T"


class Connection(asyncio.Protocol):
    """Sends and receives messages, after ``start_tls``. Each message is preceded by its length in four bytes."""

    def __init__(self, tcp: asyncio.Transport) -> None:
        self._tcp = tcp
        self._tls: asyncio.WriteTransport
        self.certificate = ""
        """That of the other side, in PEM format."""
        self._has_room = asyncio.Event()
        """Set while the system accepts more bytes, and when the connection has ended."""
        self._has_room.set()
        self._received = b""
        self._position = 0
        """Number of bytes of ``_received`` that were processed."""
        self._process: Callable[[bytes], bool] | None = None
        self._has_input = asyncio.Event()
        """Wakes ``receive``: set when data has arrived, and when the connection has ended."""
        self._has_ended = False
        self._error: Exception | None = None
        self._bell = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        self._end: asyncio.Future[None] = self._loop.create_future()
        self._congestion_window = CongestionWindow(self._loop.time())
        self._confirmation: asyncio.TimerHandle | None = None
        self._last_seen = 0.0

    async def start_tls(self, context: ssl.SSLContext, *, is_server: bool) -> None:
        """Agree on keys with the other side, and check its certificate. Raises OSError."""
        try:
            tls = await self._loop.start_tls(self._tcp, self, context, server_side=is_server)
            if tls is None:
                raise ConnectionResetError
        except BaseException as error:
            self._tcp.abort()
            if isinstance(error, ConnectionError):  # a bridge that refuses our certificate just disconnects
                raise ssl.SSLEOFError("the other side has ended the TLS handshake") from error
            raise
        # An urgent message cannot overtake bytes in asyncio's buffers, so we stop writing as soon as they have any.
        self._tcp.set_write_buffer_limits(0)
        tls.set_write_buffer_limits(1)
        self._tls = tls
        self.certificate = ssl.DER_cert_to_PEM_cert(tls.get_extra_info("ssl_object").getpeercert(binary_form=True))

    def send(self, encoded: bytes) -> None:
        if not self._tcp.is_closing():
            self._tls.write(pack(encoded))

    def pause_writing(self) -> None:
        self._has_room.clear()

    def resume_writing(self) -> None:
        self._has_room.set()

    def data_received(self, data: bytes) -> None:
        self._last_seen = self._loop.time()
        is_processed = self._position == len(self._received)
        self._received, self._position = data if is_processed else self._received[self._position :] + data, 0
        if self._process is None:
            self._has_input.set()
        else:
            self._process_received(self._process)

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended, self._error = True, None if isinstance(error, ConnectionError) else error
        self._has_input.set()
        self._has_room.set()
        if not self._end.done():
            self._end.set_result(None)

    async def receive(self) -> bytes:
        """Wait for the first message, and return it. Raises DecodeError, OSError, IncompleteReadError."""
        while (encoded := self._take()) is None:
            if self._has_ended:
                raise self._error or asyncio.IncompleteReadError(b"", None)
            self._has_input.clear()
            try:
                async with asyncio.timeout(_IDLE_TIMEOUT):
                    await self._has_input.wait()
            except TimeoutError:
                raise ConnectionAbortedError(errno.ETIMEDOUT, "the other bridge is silent") from None
        return encoded

    async def receive_all(self, process: Callable[[bytes], bool]) -> None:
        """Call ``process`` with each further message, until it returns False or the connection ends. Raises the
        exceptions of ``process``, DecodeError, OSError."""
        self._process, self._end = process, self._loop.create_future()
        self._process_received(process)  # messages that arrived together with the first message
        while not self._end.done() and not self._has_ended:
            await asyncio.wait((self._end,), timeout=_KEEPALIVE_INTERVAL)
            if not self._end.done() and self._loop.time() > self._last_seen + _IDLE_TIMEOUT:
                raise ConnectionAbortedError(errno.ETIMEDOUT, "the other bridge is silent")
        if self._end.done():
            self._end.result()

    def _process_received(self, process: Callable[[bytes], bool]) -> None:
        try:
            while not self._end.done() and (encoded := self._take()) is not None:
                if not process(encoded):
                    self._end.set_result(None)
        except Exception as error:  # raised again in the task that has called ``receive_all``
            if not self._end.done():
                self._end.set_exception(error)

    def _take(self) -> bytes | None:
        """Return the next received message, or None if it is not complete."""
        start = self._position + 4
        if len(self._received) < start:
            return None
        size = int.from_bytes(self._received[start - 4 : start], "big")
        if not 0 < size <= MAX_FRAME_BYTES:
            raise DecodeError(f"the other bridge announces a message of {size} bytes")
        if len(self._received) < start + size:
            return None
        self._position = start + size
        return self._received[start : self._position]

    # -- the messages of a site ------------------------------------------------------------------------------------

    def hurry(self, site: Site, rate: float | None) -> None:
        """Send the waiting messages for ``site`` at once, until the system's send buffer is full. ``send_all`` sends
        the rest. If ``rate`` limits the connection, this method leaves all messages to ``send_all``."""
        outbox = site.outbox
        if outbox.has_long or self._congestion_window.is_measuring:
            self._congestion_window.confirmed(outbox.confirmed, self._loop.time())
            outbox.window, outbox.piece = self._congestion_window.window, self._congestion_window.piece
        if rate is None:
            while self._has_room.is_set():
                if self._send_next(site) < _BATCH_BYTES:
                    break
            else:
                self._bell.set()
        elif site.outbox.size or site.has_unconfirmed:  # waking it for nothing would postpone its keep-alives
            self._bell.set()
        if site.has_unconfirmed and self._confirmation is None:
            self._confirmation = self._loop.call_later(_CONFIRM_DELAY, self._confirm, site)

    def _send_next(self, site: Site) -> int:
        """Send some waiting messages together, and return their size in bytes. Returns 0 if no message waits, or if the
        connection has ended."""
        packed, size = [], 0
        while size < _BATCH_BYTES and not self._tcp.is_closing():
            encoded = site.confirmation() or site.outbox.next()
            if encoded is None:
                break
            packed.append(pack(encoded))
            size += len(encoded)
            if is_part(encoded):
                self._congestion_window.sent(site.outbox.last_sent, self._loop.time())
        if packed:
            self._tls.write(b"".join(packed))
        return size

    def _confirm(self, site: Site) -> None:
        self._confirmation = None
        if site.has_unconfirmed and not self._tcp.is_closing():
            self.send(site.heartbeat())

    async def send_all(self, site: Site, rate: float | None) -> None:
        """Run until cancelled: send the messages that ``hurry`` has left in the outbox, and keep-alives when the
        connection is idle. ``rate`` is the limit in bytes per second."""
        if rate is not None:
            self._congestion_window.rate = rate
        while True:
            try:
                async with asyncio.timeout(_KEEPALIVE_INTERVAL):
                    await self._bell.wait()
            except TimeoutError:
                self.send(site.heartbeat())
            self._bell.clear()
            while size := self._send_next(site):
                await self._has_room.wait()
                if rate is not None:
                    await asyncio.sleep(size / rate)

    async def flush(self) -> None:
        """Wait until the system accepts more bytes."""
        await self._has_room.wait()

    def close(self) -> None:
        """Close the connection at once. Messages that were not sent stay in the outbox for the next connection."""
        if self._confirmation is not None:
            self._confirmation.cancel()
        self._tcp.abort()
        self.connection_lost(None)  # from now on, messages that have arrived already are not processed


def listening_socket(port: int) -> socket.socket:
    """Return a socket that accepts connections by IPv4 and IPv6. Raises AddressInUse, OSError."""
    is_dual = socket.has_dualstack_ipv6()
    try:
        refuse_overlap("", port)
        listener = socket.create_server(
            ("", port), family=socket.AF_INET6 if is_dual else socket.AF_INET, dualstack_ipv6=is_dual
        )
    except OSError as error:
        if is_in_use(error):
            raise AddressInUse(f"tcp://*:{port}") from None
        raise
    listener.setblocking(False)
    return listener


async def dial(host: str, port: int, context: ssl.SSLContext) -> Connection:
    """Connect to a listening bridge. Raises OSError."""
    loop, addresses = asyncio.get_running_loop(), await _look_up(host)
    async with asyncio.timeout(_CONNECT_TIMEOUT):
        connected = await _connect(addresses, port, Preface.TRAFFIC)
        try:
            # The other side sends one byte when it is ready for the TLS handshake.
            if not await loop.sock_recv(connected, 1):
                raise asyncio.IncompleteReadError(b"", 1)
        except BaseException:
            connected.close()
            raise
        tcp, _ = await loop.create_connection(asyncio.Protocol, sock=connected)
        connection = Connection(tcp)
        await connection.start_tls(context, is_server=False)
        return connection


async def dial_to_pair(host: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to a listening bridge, to exchange certificates; see zyre.bridge.pairing. Raises OSError."""
    addresses = await _look_up(host)
    async with asyncio.timeout(_CONNECT_TIMEOUT):
        return await asyncio.open_connection(sock=await _connect(addresses, port, Preface.PAIRING))


async def _look_up(host: str) -> tuple[str, ...]:
    """Return the addresses of a host. Raises gaierror.

    We use our own resolver thread, because a slow DNS query in one of asyncio's threads would delay the exit of the
    program.
    """
    if is_address(host):
        return (host,)
    loop = asyncio.get_running_loop()
    found: asyncio.Future[tuple[str, ...]] = loop.create_future()

    def tell(host: str, addresses: tuple[str, ...]) -> None:
        with suppress(RuntimeError):  # the event loop has ended
            loop.call_soon_threadsafe(lambda: None if found.done() else found.set_result(addresses))

    resolve_in_background(host, tell)
    with suppress(TimeoutError):
        async with asyncio.timeout(_CONNECT_TIMEOUT):
            if addresses := await found:
                return addresses
    raise socket.gaierror(socket.EAI_NONAME, "no address is known")


async def _connect(addresses: Iterable[str], port: int, preface: Preface) -> socket.socket:
    """Connect to the first address that answers, and send the preface, which says whether we want to pair or to
    exchange messages."""
    loop, refused = asyncio.get_running_loop(), OSError(errno.EHOSTUNREACH, "no address answers")
    for address in addresses:
        connected = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
        try:
            connected.setblocking(False)
            await loop.sock_connect(connected, (address, port))
            _tune(connected)
            await loop.sock_sendall(connected, preface.value)
            return connected
        except OSError as error:
            connected.close()
            refused = error
        except BaseException:
            connected.close()
            raise
    raise refused


async def read_preface(connected: socket.socket) -> Preface:
    """Read the first bytes of an accepted connection, which tell its purpose. The other side can be any program. Raises
    DecodeError, OSError."""
    async with asyncio.timeout(_CONNECT_TIMEOUT):
        start = b""
        while len(start) < len(Preface.TRAFFIC.value):
            received = await asyncio.get_running_loop().sock_recv(connected, len(Preface.TRAFFIC.value) - len(start))
            if not received:
                raise ConnectionResetError(errno.ECONNRESET, "the connection has ended")
            start += received
    try:
        return Preface(start)
    except ValueError:
        raise DecodeError("that is no bridge") from None


async def welcome(connected: socket.socket, context: ssl.SSLContext) -> Connection:
    """Start TLS on an accepted connection, after ``read_preface``. Raises OSError."""
    async with asyncio.timeout(_CONNECT_TIMEOUT):
        _tune(connected)
        tcp, _ = await asyncio.get_running_loop().connect_accepted_socket(asyncio.Protocol, connected)
        tcp.write(b"\n")
        connection = Connection(tcp)
        await connection.start_tls(context, is_server=True)
        return connection


def _tune(connected: socket.socket) -> None:
    tune(connected, TCP_NODELAY=1, TCP_NOTSENT_LOWAT=_SEND_BUFFER_BYTES)


def refusal_of(error: Exception, host: str, port: int, keys: BridgeKeys) -> str:
    """Return a sentence for the user: why connecting to a bridge has failed, and what to do."""
    place, is_paired = f"{host} at TCP port {port}", bool(keys.known())
    if isinstance(error, socket.gaierror):
        return f"no address is known for {host}: check its spelling, or use an address in digits"
    if isinstance(error, ConnectionRefusedError):
        return f"nothing listens on {place}: run 'zyre bridge --listen' there"
    if isinstance(error, ssl.SSLError) or (
        isinstance(error, asyncio.IncompleteReadError) and (is_paired or keys.damaged)
    ):
        remedy = "use --pair (in a program: code=) and the code that 'zyre bridge --listen' shows there"
        if keys.damaged:
            return f"no certificate of {host} can be used, because {next(iter(keys.damaged))} is damaged: {remedy}"
        return f"{host} does not know this computer: {remedy}"
    if isinstance(error, asyncio.IncompleteReadError):
        return f"what listens on {place} is no bridge: give the port that 'zyre bridge --listen' shows there"
    if isinstance(error, TimeoutError):
        return f"{place} does not answer: its firewall must admit this port, and its router must forward it"
    if isinstance(error, ZyreError):
        return str(error)
    return f"no connection to {place}: {error}"
