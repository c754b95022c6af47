"""The interface of bridges for programs: a ``Trunk`` connects the local network of a node with those of other sites."""

from __future__ import annotations

import asyncio
import logging
import os
import secrets
import socket
import ssl
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from typing import Final

from zyre.bridge.connection import (
    Connection,
    Preface,
    dial,
    dial_to_pair,
    listening_socket,
    read_preface,
    refusal_of,
    welcome,
)
from zyre.bridge.keys import BridgeKeys
from zyre.bridge.own_node import OwnNode
from zyre.bridge.pairing import CodeInvitation, pair
from zyre.bridge.relay import Crossed, Link, Relay, SiteStatus
from zyre.bridge.route import Selection
from zyre.bridge.wire import BYE, NO_SESSION, Hello, decode, encode
from zyre.config import require_port
from zyre.core.host import Lifecycle
from zyre.engine.receiving.loop_reader import READING
from zyre.errors import DecodeError, InvalidConfig, NodeNotStarted, NodeStopped, StoreError, ZyreError
from zyre.node.base import BaseNode
from zyre.peer_versions import other_version
from zyre.services.runtime import runtime_of
from zyre.support.closing import Closing
from zyre.support.system.loop_thread import LoopThread
from zyre.valid_names import check_collection, check_group
from zyre.version import PROTOCOL

__all__ = ["PORT", "Crossed", "SiteStatus", "Trunk", "trunk"]

_log = logging.getLogger("zyre")

#: Default TCP port of a listening bridge. It is below the ports of nodes and metrics, because these may run on the same
#: computer.
PORT: Final = 5668
#: Interval in seconds at which the thread calls ``Relay.poll``, even if the node has no events.
_POLL_INTERVAL: Final = 0.5
#: Polling interval in seconds while the last messages wait for confirmation.
_FLUSH_POLL_INTERVAL: Final = 0.005
#: Retry delays in seconds for connecting to the listening bridge: the first one, which doubles each time, and the
#: longest.
_RETRY_DELAY: Final = 0.2
_MAX_RETRY_DELAY: Final = 15.0
#: Seconds to wait before accepting the first connection. After a restart, the other bridge may have messages queued for
#: peers of this site, so the node must discover these peers first.
_DISCOVERY_DELAY: Final = 0.5
#: Seconds for which a closing trunk waits for the other sites to confirm its last messages.
_FLUSH_TIMEOUT: Final = 0.5
#: Any program can connect to the port, so we limit the number of accepted connections that haven't yet authenticated as
#: a bridge.
_MAX_UNAUTHENTICATED_CONNECTIONS: Final = 32


class Trunk(Closing):
    """Connects the local network of a node with other sites, until ``close`` or the end of the node; see the function
    ``trunk``."""

    def __init__(
        self,
        node: BaseNode,
        host: str | None,
        groups: Selection,
        port: int,
        keys: str | os.PathLike[str],
        code: str | None,
        rate: float | None,
        joins: bool,
        prefix: str,
    ) -> None:
        self._keys = BridgeKeys(keys)
        if not any(groups):
            raise InvalidConfig("a bridge needs the groups that may cross, such as groups=['lab-*']")
        if prefix:
            check_group(prefix)
        self._node = node
        self._address = (host or "", port)
        self._rate = rate
        self._typed_code = code
        self._listener = listening_socket(port) if host is None else None
        self._invitation = CodeInvitation(self._keys, node.name) if host is None else None
        self.port = port if self._listener is None else int(self._listener.getsockname()[1])
        """TCP port on which this bridge listens, or to which it connects."""
        self.problem = ""
        """A sentence for the user: why there is no connection, and what to do. Empty if there is one."""
        self.is_refused = False
        """Whether the code was wrong. This trunk does not try it again, because the code becomes invalid after three
        wrong tries."""
        self._thread = LoopThread("zyre bridge", self._main, watches_sockets=True)
        if self._listener is not None:
            self._thread.own(self._listener)
        self._is_closed = False
        self._bell = asyncio.Event()
        self._is_called = False
        """Whether the bridge's thread has been woken for new events of the node, but has not processed them yet."""
        self._own_node = OwnNode(node, self._wake)
        new_session = partial(secrets.token_bytes, 16)
        self._relay = Relay(self._own_node, node.name, groups, new_session, prefix=prefix, joins=joins)
        self._connections: dict[Link, Connection] = {}
        self._checked: tuple[tuple[int, ...], tuple[Connection, ...]] = (), ()
        """The state of the stored certificates, and the connections that were last compared with them."""
        runtime_of(node).last_messages.add(self._finish)
        self._thread.start(at_exit=self.close)

    # -- for the program -----------------------------------------------------------------------------------------

    @property
    def code(self) -> str | None:
        """The code that a new bridge needs for its first connection to this listening bridge. None after it was
        used."""
        return None if self._invitation is None else self._invitation.code

    @property
    def has_ended_code(self) -> bool:
        """Whether the code is invalid because three wrong ones were entered."""
        return self._invitation is not None and self._invitation.has_ended

    @property
    def sites(self) -> tuple[SiteStatus, ...]:
        """All other sites that this bridge has been connected to in the last 30 seconds."""
        return tuple(link.status for link in tuple(self._relay.links.values()))

    def statistics(self) -> Crossed:
        """Message counts since the start, for all other sites together."""
        return self._relay.statistics()

    @property
    def is_closed(self) -> bool:
        """Whether the trunk has ended, by ``close`` or with its node."""
        return not self._thread.is_alive()

    def close(self) -> None:
        """Say goodbye to the other sites, and end the thread. A second call does nothing."""
        self._is_closed = True
        self._wake()
        self._thread.stop()
        if not (self._own_node.is_ended or self._thread.is_inherited):
            # If the bridge's event loop was reading the node's messages, another thread must take that over.
            self._own_node.attend()

    def _finish(self, timeout: float) -> None:
        """Before the node stops, wait up to ``timeout`` seconds until the other sites have its last messages."""
        self._thread.wait_for(self._send_rest, timeout)

    def _wake(self) -> None:
        """Let the bridge's thread process the events that the node has for it. Called from any thread."""
        if self._thread.takes_calls and not self._is_called:
            self._is_called = True
            thread = threading.get_ident()
            if thread != self._thread.ident:
                self._thread.call(self._poll)
            elif thread in READING:  # call it right after this read, not in the next pass of the event loop
                READING[thread].append(self._poll)
            else:
                self._thread.loop.call_soon(self._poll)

    # -- in the thread -------------------------------------------------------------------------------------------

    async def _main(self) -> None:
        connecting = asyncio.create_task(self._connect() if self._listener is None else self._listen())
        try:
            await self._work()
        finally:
            with suppress(TimeoutError):
                async with asyncio.timeout(_FLUSH_TIMEOUT):
                    await self._send_rest()
            farewells = [self._bid_farewell(connection) for connection in self._connections.values()]
            await asyncio.gather(*farewells, return_exceptions=True)
            connecting.cancel()
            await asyncio.gather(connecting, return_exceptions=True)
            with suppress(NodeStopped):
                self._own_node.close()
            runtime_of(self._node).last_messages.remove(self._finish)
            await asyncio.sleep(0)  # lets asyncio release the sockets of closed connections

    async def _work(self) -> None:
        """Poll for changes until the trunk or the node ends."""
        while not self._is_closed and not self._own_node.is_ended:
            self._bell.clear()
            self._close_removed()
            self._poll()
            try:
                async with asyncio.timeout(_POLL_INTERVAL):
                    await self._bell.wait()
            except TimeoutError:
                pass

    def _close_removed(self) -> None:
        """End the connections of bridges whose certificates the user has removed."""
        state = self._keys.state(), tuple(self._connections.values())
        if state != self._checked:
            self._checked, known = state, self._keys.known().values()
            for connection in state[1]:
                if connection.certificate not in known:
                    connection.close()

    def _poll(self) -> None:
        """Pass the node's events to the other sites."""
        has_events, self._is_called = self._is_called, False
        if self._is_closed or self._own_node.is_ended:
            self._bell.set()
            return
        try:
            self._relay.poll(time.monotonic())
        except NodeStopped:
            self._bell.set()
            return
        for link, connection in self._connections.items():
            connection.hurry(link.site, self._rate)
        if has_events:
            self._own_node.attend()

    async def _send_rest(self) -> None:
        """Send the last messages of the node, and wait until the connected bridges have confirmed them."""
        with suppress(NodeStopped):
            with runtime_of(self._node).host.calling("bridge"):
                pass  # entering the node makes it hand us the messages that it has batched
            self._relay.poll(time.monotonic())
        for link, connection in self._connections.items():
            connection.hurry(link.site, self._rate)
        while any(link.site.outbox.size for link in self._connections):
            await asyncio.sleep(_FLUSH_POLL_INTERVAL)

    # -- connections -----------------------------------------------------------------------------------------------

    async def _connect(self) -> None:
        """Keep a connection to the listening bridge."""
        link, delay = self._relay.new_link(), _RETRY_DELAY
        while True:
            try:
                if self._typed_code is not None and not await self._is_paired(self._typed_code):
                    return
                self._typed_code = None
                connection = await dial(*self._address, self._keys.context(is_server=False))
                try:
                    session = link.site.session
                    connection.send(link.site.hello())
                    first = await connection.receive()
                    if link.site.session == session:  # if our session changed during the handshake, reconnect
                        link.site.begin(first)
                        delay = _RETRY_DELAY
                        await self._serve(link, connection)
                finally:
                    connection.close()
            except (OSError, ZyreError, asyncio.IncompleteReadError) as error:
                self.problem = refusal_of(error, *self._address, self._keys)
            except Exception as error:
                self.problem = f"the bridge has failed, and tries again: {type(error).__name__}: {error}"
                _log.exception("the bridge has failed")
            await asyncio.sleep(delay * (0.5 + secrets.randbelow(1000) / 1000))
            delay = min(2 * delay, _MAX_RETRY_DELAY)

    async def _is_paired(self, code: str) -> bool:
        """Pair with the listening bridge, and return whether it has accepted the code. Raises OSError."""
        reader, writer = await dial_to_pair(*self._address)
        try:
            await pair(reader, writer, code, self._keys, self._node.name)
            return True
        except ZyreError as error:
            self.problem, self.is_refused = str(error), True
            return False
        finally:
            writer.close()

    async def _listen(self) -> None:
        assert self._listener is not None
        loop, unknown = asyncio.get_running_loop(), dict[asyncio.Task[None], None]()
        await asyncio.sleep(_DISCOVERY_DELAY)
        while True:
            try:
                connected, _ = await loop.sock_accept(self._listener)
            except OSError:  # this process has too many open files: try again a moment later
                await asyncio.sleep(_POLL_INTERVAL)
                continue
            # A real bridge authenticates quickly, so drop the oldest connection.
            if len(unknown) >= _MAX_UNAUTHENTICATED_CONNECTIONS:
                oldest = next(iter(unknown))
                oldest.cancel()
                del unknown[oldest]
            task = asyncio.create_task(self._welcome(connected, unknown))
            unknown[task] = None
            task.add_done_callback(partial(self._end_unknown, unknown, connected))

    @staticmethod
    def _end_unknown(
        unknown: dict[asyncio.Task[None], None], connected: socket.socket, task: asyncio.Task[None]
    ) -> None:
        """Close an accepted socket when its task is done. The task can't do that itself, because it may be cancelled
        before it starts."""
        unknown.pop(task, None)
        connected.close()

    async def _welcome(self, connected: socket.socket, unknown: dict[asyncio.Task[None], None]) -> None:
        """Handle an accepted connection: either pair with the other bridge, or exchange messages with it."""
        connection, address = None, "another computer"
        try:
            address = connected.getpeername()[0].removeprefix("::ffff:")
            if await read_preface(connected) is Preface.PAIRING:
                await self._pair(connected)
                return
            connection = await welcome(connected, self._keys.context(is_server=True))
            first = await connection.receive()
            hello = decode(first)
            if not isinstance(hello, Hello):
                raise DecodeError("the other side is no bridge of this package")
            # This is only a diagnostic query (see ``check``): reply with our HELLO, and start no session.
            if hello.session == NO_SESSION:
                connection.send(self._relay.new_link().site.hello())
                await connection.flush()
                await connection.receive_all(lambda message: False)  # wait until the client disconnects
                return
            if hello.protocol != PROTOCOL:
                self.problem = other_version(f"the bridge {hello.name!r} at {address}", hello.protocol)
                connection.send(self._relay.new_link().site.hello())  # so that the other bridge can tell its user
                return
            link = self._relay.link_to(hello)
            if (former := self._connections.get(link)) is not None:
                former.close()  # the old connection is broken, but only the other side has noticed
            connection.send(link.site.hello())
            link.site.begin(first)
            task = asyncio.current_task()
            assert task is not None
            unknown.pop(task, None)
            await self._serve(link, connection)
        except (ssl.SSLError, StoreError) as error:
            self._refuse(error, address)
        except OSError, ZyreError, asyncio.IncompleteReadError:
            pass  # any program can connect here
        finally:
            if connection is not None:
                connection.close()

    def _refuse(self, error: OSError, address: str) -> None:
        """Set ``problem`` after a failed connection. A TLS failure is only reported while no other bridge is
        connected."""
        if isinstance(error, StoreError):
            self.problem = str(error)
        elif not self._connections:
            code = (
                "the code of this bridge" if self.code else "a new code, which this bridge shows when it is restarted"
            )
            self.problem = f"this bridge and the one at {address} do not know each other: there, use --pair and {code}"

    async def _pair(self, connected: socket.socket) -> None:
        """Exchange certificates with a bridge that has the code."""
        assert self._invitation is not None
        reader, writer = await asyncio.open_connection(sock=connected)
        try:
            await self._invitation.answer(reader, writer)
            async with asyncio.timeout(_POLL_INTERVAL):
                await reader.read(1)  # wait until the other side has the answer and disconnects
        finally:
            writer.transport.abort()

    async def _serve(self, link: Link, connection: Connection) -> None:
        """Exchange messages until the connection ends."""
        self._relay.connected(link)
        self._connections[link] = connection
        self.problem = ""
        self._bell.set()
        sending = asyncio.create_task(connection.send_all(link.site, self._rate))

        def process(encoded: bytes) -> bool:
            is_open = self._relay.receive(link, encoded, time.monotonic())
            connection.hurry(link.site, self._rate)
            if link.site.has_changed:
                self._bell.set()
            return is_open

        try:
            await connection.receive_all(process)
        finally:
            sending.cancel()
            connection.close()
            if self._connections.get(link) is connection:
                del self._connections[link]
                self._relay.disconnected(link, time.monotonic())
            self._bell.set()

    async def _bid_farewell(self, connection: Connection) -> None:
        async with asyncio.timeout(1.0):
            connection.send(encode(BYE))
            await connection.flush()


def trunk(
    node: BaseNode,
    host: str | None = None,
    *,
    groups: Iterable[str] = (),
    port: int = PORT,
    keys: str | os.PathLike[str] = "~/.zyre-bridges",
    code: str | None = None,
    rate: float | None = None,
    joins: bool = False,
    incoming: Iterable[str] = (),
    outgoing: Iterable[str] = (),
    prefix: str = "",
) -> Trunk:
    """Connect the node's local network with that of another site. Both sites need a bridge: one listens (without
    ``host``), the other one connects to it.

        with zyre.bridge.trunk(node, "office.example.org", groups=["lab-*"], code=code):
            microscope = node.wait_for("microscope", timeout=30)        # a peer at the other site
            node.request(microscope, "focus", "42")

    ``groups`` are patterns such as ``lab-*``. If the name of a group matches a pattern at both ends, the group is
    connected: its members see each other. The first connection needs the ``code`` that the listening bridge has as
    ``trunk.code``; afterwards the certificates in the directory ``keys`` are used. ``rate`` limits the connection, in
    bytes per second. With ``joins`` the node itself joins all connected groups, so that plain 36/ZRE peers reach the
    other site, too.

    ``incoming`` and ``outgoing`` are patterns for one direction: shouts cross only into this site, or only out of it.
    With ``prefix="home/"``, the other site's group ``lab-1`` is called ``home/lab-1`` here.

    Raises NodeNotStarted, InvalidConfig, AddressInUse, StoreError, OSError.
    """
    if runtime_of(node).host.lifecycle is Lifecycle.NEW:
        raise NodeNotStarted("zyre.bridge.trunk")
    runtime_of(node).real_host("zyre.bridge.trunk()")
    require_port("port", port)
    if rate is not None and not rate > 0:
        raise InvalidConfig(f"rate is {rate!r}; it must be a number of bytes per second above 0")
    selection = Selection(
        check_collection("groups", groups),
        check_collection("incoming", incoming),
        check_collection("outgoing", outgoing),
    )
    return Trunk(node, host, selection, port, keys, code, rate, joins, prefix)
