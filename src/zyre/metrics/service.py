"""``zyre.metrics.serve``: the nodes of this process, and the thread that serves their metrics."""

from __future__ import annotations

import asyncio
import ipaddress
import threading
from collections.abc import Iterable
from typing import Final

from zyre.core.host import Lifecycle
from zyre.errors import InvalidConfig, NetworkError, NodeNotStarted, UsageError
from zyre.metrics.port import LOOPBACK, SharedPort
from zyre.node.base import BaseNode
from zyre.process.forks import on_fork
from zyre.services.runtime import runtime_of
from zyre.support.closing import Closing
from zyre.support.system.loop_thread import LoopThread

__all__ = ["PORT", "Metrics", "serve"]

#: Default port of the metrics, next to the beacon port 5670. The range in which Prometheus exporters usually register
#: their ports is fully allocated.
PORT: Final = 5669

#: Timeout in seconds for the start and the end of the thread.
_THREAD_TIMEOUT: Final = 10.0
#: Seconds between two checks whether the nodes still run. When all have stopped, the port is released.
_NODE_POLL_INTERVAL: Final = 0.5

_guard = threading.Lock()
_running: Final[dict[int, Metrics]] = {}
"""The metrics that this process serves now, by port."""


def _after_fork() -> None:
    """Reset this module in a forked child, so that it can serve its own metrics. The lock is replaced, because a thread
    of the parent may have held it during the fork.
    """
    global _guard
    _guard = threading.Lock()
    _running.clear()


on_fork(in_child=_after_fork)


class Metrics(Closing):
    """Serves the metrics of this process's nodes at one port. Serving ends when the last node stops, when you call
    ``close``, or at the end of a ``with`` block.
    """

    def __init__(self, port: int, hosts: tuple[str, ...]) -> None:
        self._nodes: list[BaseNode] = []
        self._is_over = False
        """Whether all nodes have stopped, so that the thread ends."""
        self._lock = threading.Lock()
        """Protects ``_nodes`` and ``_is_over``: a program adds nodes while the thread removes stopped ones."""
        self._shared = SharedPort(port, hosts, self._present)
        self._ready = threading.Event()
        self._error: Exception | None = None
        self._thread = LoopThread("zyre metrics", self._main)

    @property
    def port(self) -> int:
        return self._shared.port

    @property
    def url(self) -> str:
        """The address of the metrics for programs of this computer."""
        return f"http://127.0.0.1:{self.port}/metrics"

    @property
    def is_answering(self) -> bool:
        """Whether this process has the port, and answers for all processes of the computer."""
        return self._shared.is_answering

    def close(self) -> None:
        """Stop serving the nodes of this process. Another process takes over the port."""
        with _guard:
            if _running.get(self.port) is self:
                del _running[self.port]
        self._thread.stop(_THREAD_TIMEOUT)

    def __repr__(self) -> str:
        return f"<Metrics {self.url}>"

    # -- used by ``serve``, which holds ``_guard`` -------------------------------------------------------------------

    def _add(self, node: BaseNode) -> bool:
        """Also serve this node. Returns False if the thread is ending, because all other nodes have stopped."""
        with self._lock:
            if not self._is_over and node not in self._nodes:
                self._nodes = [*self._nodes, node]
            return not self._is_over

    def _start(self) -> None:
        """Start the thread. If the thread cannot use the port, raise its error here."""
        self._thread.start(at_exit=self.close)
        if not self._ready.wait(_THREAD_TIMEOUT):
            self._thread.stop(_THREAD_TIMEOUT)
            raise NetworkError(f"port {self.port} is used by a process that does not answer: choose another port")
        if self._error is not None:
            self._thread.stop(_THREAD_TIMEOUT)
            raise self._error

    def _present(self) -> Iterable[BaseNode]:
        with self._lock:
            self._nodes = [node for node in self._nodes if runtime_of(node).host.lifecycle is Lifecycle.RUNNING]
            return self._nodes

    def _has_nodes(self) -> bool:
        """Whether any node still runs. If none does, mark this object as ended, so that ``_add`` refuses
        further nodes.
        """
        self._present()
        with self._lock:
            self._is_over = not self._nodes
            return not self._is_over

    # -- the thread --------------------------------------------------------------------------------------------------

    async def _main(self) -> None:
        sharing = asyncio.create_task(self._shared.run(self._ready.set))
        watching = asyncio.create_task(self._watch())
        await asyncio.wait((sharing, watching), return_when=asyncio.FIRST_COMPLETED)
        for task in (watching, sharing):
            task.cancel()
        ended = await asyncio.gather(sharing, watching, return_exceptions=True)
        if isinstance(ended[0], Exception):
            self._error = ended[0]
        self._ready.set()

    async def _watch(self) -> None:
        """Return when the metrics are closed, or when no node runs any more."""
        while self._has_nodes():
            self._shared.announce()
            try:
                async with asyncio.timeout(_NODE_POLL_INTERVAL):
                    await self._thread.stopping.wait()
                return
            except TimeoutError:
                pass


def serve(node: BaseNode, *, port: int = PORT, host: str = "127.0.0.1") -> Metrics:
    """Serve the metrics of a node at ``http://127.0.0.1:5669/metrics``, for Prometheus.

    Call this for each node, after starting it. All processes of a computer share the port: the first one serves the
    metrics of all, and another takes over when it ends. A node's metrics disappear when it stops.

    By default, only programs on this computer can read the metrics. To let others in, set ``host`` to one of this
    computer's IP addresses, or to ``"0.0.0.0"`` for all. Paired computers then list this one at ``/targets``, for
    Prometheus' service discovery.

    Raises NodeNotStarted, AddressInUse, InvalidConfig, UsageError.
    """
    if runtime_of(node).host.lifecycle is not Lifecycle.RUNNING:
        raise NodeNotStarted("zyre.metrics.serve")
    runtime_of(node).real_host("zyre.metrics.serve()")
    if type(port) is not int or not 0 < port < 65536:  # a port from an environment variable may still be a string
        raise InvalidConfig(f"port is {port!r}; it must be a number from 1 to 65535, the same for all programs")
    hosts = _hosts(host)
    with _guard:
        metrics = _running.get(port)
        if metrics is not None and metrics._thread.is_alive():
            if hosts and hosts != metrics._shared.hosts:
                raise UsageError(f"this program already serves metrics: give host={host!r} in its first call")
            if metrics._add(node):
                return metrics
        metrics = Metrics(port, hosts)
        metrics._add(node)
        metrics._start()
        _running[port] = metrics
    return metrics


def _hosts(host: str) -> tuple[str, ...]:
    """The addresses besides 127.0.0.1. Raises InvalidConfig."""
    try:
        address = ipaddress.ip_address(LOOPBACK if host == "localhost" else host)
    except ValueError:
        raise InvalidConfig(
            f"host is {host!r}; it must be an IP address of this computer, or 0.0.0.0 for all its addresses"
        ) from None
    return () if str(address) == LOOPBACK else (str(address),)
