"""The TCP listener for relayed connections (circuits), and the loopback ports by which our own links enter them.

A connection to a relay must begin with a header (``wire.door.Call``) that names its circuit. libzmq can't send
anything before its own greeting. So a ZeroMQ link connects to an *entrance* instead: a port on loopback, where we add
the header and forward the bytes. Direct connections send the header themselves, so they avoid this extra hop.
"""

from __future__ import annotations

import asyncio
import itertools
import socket
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from queue import SimpleQueue
from typing import Final

from zyre.core.circuits.effects import DropCircuit, SetCircuit, TryPath
from zyre.endpoint import Endpoint
from zyre.engine.circuits.loop import SocketLoop, Tasks
from zyre.engine.circuits.switchboard import Switchboard
from zyre.engine.direct.streams import listen_tcp
from zyre.wire.door import DIRECT, LENT, Call

__all__ = ["CircuitListener"]

#: Seconds that we allow libzmq to connect to an entrance, or to stop trying after its socket was closed. libzmq does
#: both asynchronously.
_ZEROMQ_DELAY: Final = 0.05
_ANY_HOST: Final = {"*": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}


class CircuitListener:
    """Accepts relayed connections at ``hosts``, on one of ``ports`` if possible.

    ``inboxes`` has the ports of the node's ZeroMQ socket, by channel.

    Any thread may call the methods. The constructor raises OSError if it can't listen.
    """

    def __init__(
        self,
        hosts: Sequence[str],
        ports: Sequence[int],
        inboxes: Mapping[int, int],
        on_direct: Callable[[socket.socket], object],
    ) -> None:
        listeners = listen_tcp(hosts, ports)
        self.port: int = listeners[0].getsockname()[1]
        self._hosts, self._on_direct = hosts, on_direct
        with ExitStack() as after_failure:
            for listener in listeners:
                after_failure.enter_context(listener)
            self._loop = loop = SocketLoop()
            after_failure.callback(loop.stop)
            self._board = Switchboard(
                loop, lambda channel: (_ANY_HOST.get(self._hosts[0], self._hosts[0]), inboxes[channel]), self._deliver
            )
            after_failure.pop_all()
        self._listening: Tasks = {}
        self._entrances: dict[int, Tasks] = {}
        self._lent: dict[tuple[str, int], SimpleQueue[socket.socket | None]] = {}
        self._channels = itertools.count()
        loop.call(self._serve, listeners, self._board.on_caller, self._listening)

    def _serve(self, listeners: list[socket.socket], take: Callable[[socket.socket], object], tasks: Tasks) -> None:
        for listener in map(self._loop.adopt, listeners):
            self._loop.spawn(partial(self._loop.serve, listener, take), tasks, listener)

    def follow(self, hosts: Sequence[str]) -> None:
        """Listen at the node's new addresses, on the same port."""

        async def run() -> None:
            await _cancel(self._listening)
            self._serve(listen_tcp(self._hosts, (self.port,)), self._board.on_caller, self._listening)

        if hosts != self._hosts:
            self._hosts = hosts
            self._loop.call(self._loop.spawn, run)

    def set(self, circuit: SetCircuit) -> None:
        self._loop.call(self._board.set, circuit)

    def drop(self, circuit: DropCircuit) -> None:
        self._loop.call(self._loop.spawn, partial(self._board.drop, *circuit))

    def try_path(self, path: TryPath, on_success: Callable[[], object]) -> None:
        self._loop.call(self._board.try_path, path, on_success)

    # -- connections of this node --------------------------------------------------------------------------------

    def open_entrance(self, link: int, token: str, channel: int) -> Endpoint:
        """Open a loopback port that leads into the circuit ``token``, and return its endpoint for the ZeroMQ socket
        of ``link`` to connect to. Raises OSError.
        """
        listener = socket.create_server(("127.0.0.1", 0))
        endpoint, tasks = Endpoint("tcp", *listener.getsockname()), self._entrances.setdefault(link, {})
        if not self._loop.call(self._serve, [listener], partial(self._board.on_own_link, token, channel), tasks):
            listener.close()
            raise OSError("the door is closed")
        return endpoint

    def close_entrance(self, link: int, linger: float) -> None:
        """Close a link's loopback port after ``linger`` seconds.

        libzmq may still reconnect during that time. If we freed the port at once, the entrance of another link could
        get it, and the old link's messages would reach the wrong peer.
        """
        if (tasks := self._entrances.pop(link, None)) is not None:
            self._loop.call(self._loop.spawn, partial(_cancel, tasks, linger + _ZEROMQ_DELAY))

    def dial(self, token: str, channel: int, take: Callable[[socket.socket | None], object]) -> None:
        """Connect through the circuit ``token`` to a numbered channel that the node at its other end has reserved. The
        callback ``take`` gets the connected socket, or None on failure.
        """
        self._loop.call(self._loop.spawn, partial(self._board.dial, token, channel, take))

    @contextmanager
    def lend(self, token: str) -> Iterator[tuple[int, SimpleQueue[socket.socket | None]]]:
        """Reserve a channel on which the other end of a circuit can open one connection, for example for a file
        transfer.

        Yields the channel's number, and a queue in which the connection will arrive.
        """
        channel, arrivals = LENT[next(self._channels) % len(LENT)], SimpleQueue[socket.socket | None]()
        self._lent[token, channel] = arrivals
        try:
            yield channel, arrivals
        finally:
            self._lent.pop((token, channel), None)

    def _deliver(self, call: Call, connection: socket.socket) -> None:
        if call.channel == DIRECT:
            self._on_direct(connection)
        elif (arrivals := self._lent.pop((call.token, call.channel), None)) is not None:
            arrivals.put(connection)
        else:
            connection.close()

    # -- the end -------------------------------------------------------------------------------------------------

    def close(self, linger: float = 0.0) -> None:
        """Close all connections, as soon as our own have sent their last messages, or after ``linger`` seconds."""

        async def run() -> None:
            with suppress(TimeoutError):
                async with asyncio.timeout(linger):
                    await asyncio.sleep(_ZEROMQ_DELAY)
                    while self._board.outgoing:
                        await asyncio.wait(self._board.outgoing)
            self._loop.stop()

        self._loop.call(self._loop.spawn, run)

    def wait_closed(self, timeout: float) -> None:
        self._loop.thread.join(timeout)


async def _cancel(tasks: Tasks, delay: float = 0.0) -> None:
    await asyncio.sleep(delay)
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks)
