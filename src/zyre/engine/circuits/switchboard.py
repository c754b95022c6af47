"""Routes each relayed connection to the next hop of its circuit or, at the end of the circuit, to this node.

Everything here runs in the thread of the ``SocketLoop``.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from zyre.core.circuits.effects import Hop, SetCircuit, TryPath
from zyre.engine.circuits.loop import OPEN_TIMEOUT, SocketLoop, Tasks
from zyre.engine.circuits.pump import Pump
from zyre.wire.door import CALL_SIZE, INBOX, PAIRED_INBOX, Call, Purpose, decode_call, encode_call, trial_words

__all__ = ["Switchboard"]

_INBOXES: Final = INBOX, PAIRED_INBOX

#: Maximum number of accepted connections that haven't said yet which circuit they belong to. If another one arrives,
#: the oldest is closed.
_MAX_UNIDENTIFIED_CONNECTIONS: Final = 64
#: Maximum number of connections through one circuit. Extra connections, such as file transfers, are refused once half
#: of this number is in use, so that they can't crowd out the ZeroMQ connections that carry messages.
_MAX_CONNECTIONS_PER_CIRCUIT: Final = 24
#: Maximum number of paths that are probed at the same time. If another probe starts, the oldest is cancelled.
_MAX_PATH_PROBES: Final = 128
#: Seconds before a failed standby connection is opened again.
_STANDBY_RETRY_DELAY: Final = 0.25


class _Circuit:
    """The connections of one circuit."""

    def __init__(self, circuit: SetCircuit) -> None:
        self.token = circuit.token
        self.hops = {Purpose.BACK: circuit.back, Purpose.FORTH: circuit.forth}
        self.is_last = circuit.forth is None
        self.is_end = self.is_last or circuit.back is None
        self.probe, self.probe_reply = trial_words(self.token, of_last=self.is_last)
        self.tasks: Tasks = {}
        self.standby: asyncio.Queue[socket.socket] = asyncio.Queue()
        self.callers: dict[Purpose, str] = {}
        """For each purpose, the IP address that first connected with this circuit's token. Other addresses are refused,
        because they may have learned the token by eavesdropping.
        """

    def clear_standby(self) -> None:
        while not self.standby.empty():
            self.standby.get_nowait().close()


class Switchboard:
    """Routes relayed connections by the token of their circuit.

    A connection that ends at this node goes to its ZeroMQ socket, at the address that ``inbox(channel)`` returns. If
    it asks for another channel, it is passed to ``deliver`` instead.
    """

    def __init__(
        self,
        loop: SocketLoop,
        inbox: Callable[[int], tuple[str, int]],
        deliver: Callable[[Call, socket.socket], object],
    ) -> None:
        self._loop, self._inbox, self._deliver = loop, inbox, deliver
        self._pump = Pump()
        self._circuits: dict[str, _Circuit] = {}
        self._unidentified: Tasks = {}
        self._path_probes: Tasks = {}
        self.outgoing: Tasks = {}
        """The tasks that carry this node's own messages."""

    def set(self, circuit: SetCircuit) -> None:
        if circuit.token not in self._circuits:
            entry = self._circuits[circuit.token] = _Circuit(circuit)
            if circuit.stands_by and circuit.back is not None:
                self._loop.spawn(partial(self._stand_by, circuit.token, circuit.back), entry.tasks)

    async def drop(self, token: str, linger: float) -> None:
        await asyncio.sleep(linger)
        if (circuit := self._circuits.pop(token, None)) is not None:
            circuit.clear_standby()
            for task in circuit.tasks:
                task.cancel()

    def _get_circuit(self, token: str) -> _Circuit:
        if token not in self._circuits:
            raise ConnectionRefusedError("the circuit is unknown")
        return self._circuits[token]

    # -- connections of others -----------------------------------------------------------------------------------

    def on_caller(self, connection: socket.socket) -> None:
        if len(self._unidentified) >= _MAX_UNIDENTIFIED_CONNECTIONS:
            del self._unidentified[oldest := next(iter(self._unidentified))]
            oldest.cancel()
        self._loop.spawn(partial(self._answer, connection), self._unidentified, connection)

    async def _answer(self, connection: socket.socket) -> None:
        call = decode_call(await self._loop.read(connection, CALL_SIZE))
        if call.purpose is Purpose.TRIAL:
            asked = (circuit for circuit in self._circuits.values() if circuit.is_end and circuit.probe == call.token)
            connection.send(next((circuit.probe_reply for circuit in asked), b""))
            return
        circuit, caller = self._get_circuit(call.token), connection.getpeername()[0]
        if circuit.callers.setdefault(call.purpose, caller) != caller:
            raise ConnectionRefusedError("the token belongs to another computer")
        if call.purpose is Purpose.STANDBY:
            circuit.clear_standby()
            circuit.standby.put_nowait(self._loop.take_over(connection))
        elif circuit.hops[call.purpose] is None and call.channel not in _INBOXES:
            self._deliver(call, socket.socket(fileno=connection.detach()))
        else:
            self._forward(circuit, call, self._loop.take_over(connection))

    def _forward(self, circuit: _Circuit, call: Call, connection: socket.socket) -> asyncio.Task[None]:
        is_extra = call.channel not in _INBOXES
        is_full = len(circuit.tasks) >= (
            _MAX_CONNECTIONS_PER_CIRCUIT // 2 if is_extra else _MAX_CONNECTIONS_PER_CIRCUIT
        )

        async def run() -> None:
            if is_full:
                raise ConnectionRefusedError("the circuit has too many connections")
            with self._loop.descriptors(2, spare=is_extra), await self._onward(call) as onward:
                await self._pump.join(connection, onward)

        return self._loop.spawn(run, circuit.tasks, connection)

    async def _onward(self, call: Call) -> socket.socket:
        hop = self._get_circuit(call.token).hops[call.purpose]
        return await (self._loop.connect(*self._inbox(call.channel)) if hop is None else self._call(hop, call))

    async def _call(self, hop: Hop, call: Call) -> socket.socket:
        if hop.standby:
            async with asyncio.timeout(OPEN_TIMEOUT):
                connection = await self._get_circuit(hop.standby).standby.get()
        else:
            connection = await self._loop.connect(hop.host, hop.port)
        # Ignore an error in sending the connection's header. Our caller notices that the connection is broken as soon
        # as it uses it.
        with suppress(OSError):
            connection.send(encode_call(call))
        return connection

    async def _stand_by(self, token: str, neighbour: Hop) -> None:
        """Keep an idle (standby) connection open to a neighbour, which uses it to reach us without
        connecting itself.
        """
        while True:
            try:
                with await self._call(neighbour, Call(Purpose.STANDBY, token)) as connection:
                    await self._loop.readable(connection)
                    if not connection.recv(1, socket.MSG_PEEK):
                        raise ConnectionResetError
                    self.on_caller(self._loop.take_over(connection))
            except OSError:
                await asyncio.sleep(_STANDBY_RETRY_DELAY)

    # -- connections of this node --------------------------------------------------------------------------------

    def _outward(self, token: str, channel: int) -> Call:
        return Call(Purpose.BACK if self._get_circuit(token).is_last else Purpose.FORTH, token, channel)

    def on_own_link(self, token: str, channel: int, connection: socket.socket) -> None:
        """Forward one of our own ZeroMQ connections to the other end of a circuit."""
        if token not in self._circuits:
            connection.close()
            return
        task = self._forward(self._circuits[token], self._outward(token, channel), connection)
        self.outgoing[task] = None
        task.add_done_callback(self.outgoing.pop)

    async def dial(self, token: str, channel: int, take: Callable[[socket.socket | None], object]) -> None:
        """Connect through the circuit ``token`` to a numbered channel that the node at its other end has reserved. The
        callback ``take`` gets the connected socket, or None on failure.
        """
        connection = None
        try:
            connection = socket.socket(fileno=(await self._onward(self._outward(token, channel))).detach())
        finally:
            take(connection)

    def try_path(self, path: TryPath, on_success: Callable[[], object]) -> None:
        async def run() -> None:
            probe, reply = trial_words(path.token, of_last=not self._get_circuit(path.token).is_last)
            with await self._call(Hop(path.host, path.door), Call(Purpose.TRIAL, probe)) as connection:
                if await self._loop.read(connection, len(reply)) != reply:
                    return
            # The relay listener has answered, but messages must also get to a ZeroMQ socket. So check that one
            # responds: the peer's if the path has a port, otherwise our own. Relayed connections reach our own socket
            # over loopback, so a circuit is useless if a firewall blocks loopback.
            place = (path.host, path.port) if path.port else self._inbox(INBOX)
            with await self._loop.connect(*place) as inbox:
                await self._loop.read(inbox, 1)
            on_success()

        if len(self._path_probes) >= _MAX_PATH_PROBES:
            del self._path_probes[oldest := next(iter(self._path_probes))]
            oldest.cancel()
        self._loop.spawn(run, self._path_probes)
