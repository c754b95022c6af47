"""Performs the effects of ``core.circuits`` for one node. Until its door opens, this needs no socket and no thread."""

from __future__ import annotations

import secrets
import socket
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from zyre.config import peer_ports
from zyre.core.circuits import effects
from zyre.core.effects import Report
from zyre.endpoint import Endpoint
from zyre.engine.fallback import optional
from zyre.engine.transport.transport import ZmqTransport

if TYPE_CHECKING:
    from zyre.engine.circuits.door import Door

__all__ = ["NodeCircuits"]


class NodeCircuits:
    """``report`` passes a report to the node from any thread. ``nudge`` lets the inbox be read soon. Callers hold the
    node's lock, except for ``wait_closed``."""

    def __init__(
        self,
        transport: ZmqTransport,
        *,
        report: Callable[[Report], object],
        nudge: Callable[[], object],
    ) -> None:
        self._transport, self._report, self._nudge = transport, report, nudge
        self._ports = peer_ports(transport.beacon_port)
        self.door: Door | None = None
        self.on_direct: Callable[[socket.socket], object] = socket.socket.close
        """Takes the direct connections that come through circuits."""
        transport.dealers.entrance_of = self._entrance_of

    def perform(self, effect: effects.CircuitEffect) -> None:
        match effect:
            case effects.OpenDoor():
                self._open()
            case effects.Reply():
                self._transport.replies.append(effect)
                self._nudge()
            case effects.ReadReply(link):
                dealers = self._transport.dealers
                if message := dealers.read_reply(link):
                    self._report(effects.Replied(link, Endpoint.parse(dealers.endpoints[link]).host, message.hex()))
            case _ if self.door is not None:
                with optional("a relayed connection"):
                    self._perform_at(self.door, effect)

    def _perform_at(self, door: Door, effect: effects.CircuitEffect) -> None:
        match effect:
            case effects.SetCircuit():
                door.set(effect)
            case effects.DropCircuit():
                door.drop(effect)
            case effects.TryPath(token, host, _, port):
                door.try_path(effect, partial(self._report, effects.PathWorks(token, host, port)))
            case effects.CloseDoor():
                self.door = None
                door.close()

    def _open(self) -> None:
        with optional("relays"):
            from zyre.engine.circuits.door import Door  # it loads asyncio, which most nodes do not need

            self.door = Door(self._transport.listening_hosts(), self._ports, self._transport.port, self.on_direct)
        self._report(effects.DoorOpened(0 if self.door is None else self.door.port, secrets.token_hex()))

    def _entrance_of(self, link: int, circuit: Endpoint) -> Endpoint | None:
        entrance = None
        if self.door is not None:
            with optional("a relayed connection"):
                entrance = self.door.open_entrance(link, circuit.host)
        return entrance

    @property
    def _linger(self) -> float:
        return self._transport.dealers.flush_ms / 1000

    def on_link_closed(self, link: int) -> None:
        if self.door is not None:
            self.door.close_entrance(link, self._linger)

    def follow_addresses(self) -> None:
        if self.door is not None:
            self.door.follow(self._transport.listening_hosts())

    def close(self) -> None:
        if self.door is not None:
            self.door.close(self._linger)

    def wait_closed(self, timeout: float) -> None:
        """Wait until the node's last messages have left the process, which may end next."""
        if self.door is not None:
            self.door.wait_closed(timeout)

    def abandon(self) -> None:
        if self.door is not None:
            self.door.abandon()
            self.door = None
