"""Performs the effects of ``core.circuits`` (connections through relays) for one node.

No socket or thread is created until the protocol code asks for the listener, with the effect ``OpenDoor``.
"""

from __future__ import annotations

import os
import socket
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from zyre.config import peer_ports
from zyre.core.circuits import effects
from zyre.core.effects import Report
from zyre.endpoint import Endpoint
from zyre.engine.fallback import optional
from zyre.engine.threads import spawn
from zyre.engine.transport.replies import read_reply
from zyre.engine.transport.transport import ZmqTransport
from zyre.process.late_imports import delaying_forks
from zyre.wire.door import INBOX, PAIRED_INBOX

if TYPE_CHECKING:
    from zyre.engine.circuits.listener import CircuitListener

__all__ = ["NodeCircuits"]


def _is_listener_loaded() -> bool:
    return hasattr(sys.modules.get("zyre.engine.circuits.listener"), "CircuitListener")


class NodeCircuits:
    """Opens the listener for relayed connections on demand, and passes the effects of the protocol code to it.

    Callers hold the node's ``lock``, except for ``wait_closed``. The callback ``report`` passes a report to the node
    from any thread, and ``nudge`` wakes the thread that reads the node's ZeroMQ socket.
    """

    def __init__(
        self,
        transport: ZmqTransport,
        lock: threading.Lock,
        *,
        report: Callable[[Report], object],
        nudge: Callable[[], object],
    ) -> None:
        self._transport, self._report, self._nudge = transport, report, nudge
        self._lock = lock
        self._is_loading = False
        """Whether a thread is importing the listener's module, and should open the listener afterwards."""
        self._ports = peer_ports(transport.beacon_port)
        self.listener: CircuitListener | None = None
        self.on_direct: Callable[[socket.socket], object] = socket.socket.close
        """Called with each direct connection that arrives through a circuit."""
        transport.dealers.entrance_of = self._entrance_of

    def perform(self, effect: effects.CircuitEffect) -> None:
        match effect:
            case effects.OpenDoor():
                self._is_loading = not _is_listener_loaded() and spawn(self._load_and_open)
                if not self._is_loading:
                    self._open()
            case effects.CloseDoor() if self._is_loading:
                self._is_loading = False
            case effects.Reply():
                self._transport.replies.append(effect)
                self._nudge()
            case effects.ReadReply(link):
                if (reply := read_reply(self._transport.dealers, link)) is not None:
                    self._report(reply)
            case _ if self.listener is not None:
                with optional("a relayed connection"):
                    self._perform_at(self.listener, effect)

    def _perform_at(self, listener: CircuitListener, effect: effects.CircuitEffect) -> None:
        match effect:
            case effects.SetCircuit():
                listener.set(effect)
            case effects.DropCircuit():
                listener.drop(effect)
            case effects.TryPath(token, host, _, port):
                listener.try_path(effect, partial(self._report, effects.PathWorks(token, host, port)))
            case effects.CloseDoor():
                self.listener = None
                listener.close()

    def _load_and_open(self) -> None:
        """Import the listener's module, then open the listener. The module imports asyncio, which takes long enough to
        stall the node, so this method runs in a thread of its own.
        """
        with delaying_forks(), suppress(Exception):  # ``_open`` tries again, and reports the failure
            import zyre.engine.circuits.listener  # noqa: F401
        with self._lock:
            if self._is_loading:
                self._is_loading = False
                self._open()

    def _open(self) -> None:
        with optional("relays"):
            from zyre.engine.circuits.listener import CircuitListener

            inboxes = {INBOX: self._transport.port, PAIRED_INBOX: self._transport.paired_port}
            self.listener = CircuitListener(self._transport.listening_hosts(), self._ports, inboxes, self.on_direct)
        self._report(effects.DoorOpened(0 if self.listener is None else self.listener.port, os.urandom(32).hex()))

    def _entrance_of(self, link: int, circuit: Endpoint) -> Endpoint | None:
        entrance = None
        if self.listener is not None:
            with optional("a relayed connection"):
                entrance = self.listener.open_entrance(
                    link, circuit.host, PAIRED_INBOX if circuit.is_paired_port else INBOX
                )
        return entrance

    @property
    def _linger(self) -> float:
        return self._transport.dealers.flush_ms / 1000

    def on_link_closed(self, link: int) -> None:
        if self.listener is not None:
            self.listener.close_entrance(link, self._linger)

    def follow_addresses(self) -> None:
        if self.listener is not None:
            self.listener.follow(self._transport.listening_hosts())

    def close(self) -> None:
        self._is_loading = False
        if self.listener is not None:
            self.listener.close(self._linger)

    def wait_closed(self, timeout: float) -> None:
        """Wait until our last relayed messages are sent. They pass through a thread of this process, so they would be
        lost if the process exited now.
        """
        if (listener := self.listener) is not None:
            listener.wait_closed(timeout)

    def abandon(self) -> None:
        self.listener = None  # the listener's ``LoopThread`` closes the inherited sockets itself
