"""Lazy loading: starts a service of a node when the first message for it arrives.

This lets every node answer queries, for example about its counters, without any code in its program. Until a peer asks,
the service costs nothing: its code is not loaded, and it has no thread.
"""

from __future__ import annotations

import logging
import weakref
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, Protocol

from zyre.core.host import Host
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.process.late_imports import delaying_forks
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.wire.services import DOCUMENT, EVENTLOG, FENCE, STATE

__all__ = ["OnDemand", "Responder", "decline_fences"]


#: Largest number of messages that wait while the code of a service is loaded. Further ones are dropped.
_MAX_WAITING_MESSAGES: Final = 1000

_log = logging.getLogger("zyre")


class Responder(Protocol):
    """A service that is started when the first message for it arrives."""

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Receive a message of a peer, without the frame that names the service. This is called while the node's lock
        is held, so it must neither wait nor send."""


class OnDemand[N: ServiceNode]:
    """Receives the messages for one service of a node, and starts the service with the first message. ``start`` creates
    the service, or returns it if it exists.

    The service gets only the messages of peers that are admitted to the whole node, unless it ``checks_peers`` itself.
    """

    def __init__(self, node: N, service: int, start: Callable[[N], Responder], *, checks_peers: bool = False) -> None:
        self._host = runtime_of(node).host
        self._checks_peers = checks_peers
        self._node = weakref.ref(node)  # weak, so that the node still stops when its program drops it
        self._start = start
        self._responder: Responder | None = None
        self._has_failed = False
        self._waiting: list[tuple[PeerId, Sequence[bytes]]] = []
        # Register nothing if the node has stopped, or if this process is a forked child in which it does not run.
        if self._host.lifecycle.over:
            return
        with self._host.calling("start") as driver:
            driver.pass_service(service, self._receive)

    def start_soon(self) -> None:
        """Start the service in the background, although no message has arrived for it."""
        self._host.spawn(self._load)

    def _receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        if not (self._checks_peers or self._admits(peer)):
            return
        if self._responder is not None:
            self._responder.take(peer, frames)
            return
        if len(self._waiting) < _MAX_WAITING_MESSAGES:
            self._waiting.append((peer, frames))
        if len(self._waiting) == 1:
            self._host.spawn(self._load)

    def _admits(self, peer: PeerId) -> bool:
        machine = self._host.machine
        record = machine.directory.by_id.get(peer)
        return record is not None and machine.trust.admits(record)

    def _load(self) -> None:
        node = self._node()
        if node is None:
            return
        try:
            with delaying_forks():
                responder = self._start(node)
        except NodeStopped:
            return
        except Exception:
            # A peer's query must not crash the program, so only log the error.
            if not self._has_failed:
                _log.exception("a service of the node %s could not be started", node.name)
            self._has_failed = True
            self._waiting.clear()  # let the next message try again, because the error may be temporary
            return
        del node
        try:
            with self._host.calling("start"):
                self._responder = responder
                for peer, frames in self._waiting:
                    responder.take(peer, frames)
                self._waiting.clear()
        except NodeStopped:
            return


def decline_fences(host: Host) -> None:
    """Until a service of shared data starts, tell the holders of locks that they need not wait for this node."""

    def decline(service: int, peer: PeerId, frame: bytes) -> None:
        with delaying_forks():
            from zyre.services.fence import decline_fence

        decline_fence(host, service, peer, frame)

    def receive(service: int, peer: PeerId, frames: Sequence[bytes]) -> None:
        if len(frames) == 2 and frames[0] == FENCE:
            host.call_soon(partial(decline, service, peer, bytes(frames[1])))

    if not host.lifecycle.over:
        with host.calling("start") as driver:
            for service in {STATE, EVENTLOG, DOCUMENT} - driver.machine.dispatch.service_receivers.keys():
                driver.pass_service(service, partial(receive, service))
