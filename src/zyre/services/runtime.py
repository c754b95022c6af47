"""The interface that services use to reach their node. The node imports its services, but no service imports the node.

A service gets a ``ServiceNode``, which is a small part of a node's public interface. ``runtime_of`` returns the node's
internals, which programs do not see, and ``service_of`` returns another service of the same node.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sized
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol, cast

from zyre.config import PRIVATE, NodeConfig
from zyre.core.host import Host, require_own_process
from zyre.errors import UsageError
from zyre.services.ending import Work
from zyre.services.last_messages import LastMessages
from zyre.valid_names import check_group
from zyre.waiting.watchdog import Watchdog

if TYPE_CHECKING:
    from zyre.engine.node_host import NodeHost
    from zyre.engine.security.curve_protection import Protection
    from zyre.identity import PeerId
    from zyre.payload import Codec
    from zyre.requests.async_services import Runner
    from zyre.requests.dispatcher import Calls
    from zyre.roster import Roster
    from zyre.statistics import Statistics
    from zyre.support.event_loop import TaskStarter

__all__ = ["Runtime", "ServiceNode", "runtime_of", "service_of"]


class Runtime:
    """The internals of one node that its services may use. It has no reference to the node object, so that the node can
    still stop when the program drops it."""

    def __init__(self, host: Host, config: NodeConfig, protection: Protection | None, *, is_async: bool) -> None:
        self.host = host
        self.config = config
        self.limits = config.limits
        self.protection = protection
        """The node's keys and access rules; None without encryption."""
        self.hides_texts = PRIVATE in host.machine.extensions
        """Whether peers that inspect this node may see only its counters, as with ``Node(private=True)``."""
        self.is_async = is_async
        """Whether the program uses the node from an event loop, so that its calls must not block."""
        self.last_messages = LastMessages(host)
        self.watchdog = Watchdog(host)
        self.services: dict[object, Any] = {}
        self.replicators: list[Callable[[Callable[[Any], None]], bool]] = []
        """For each service of shared data: a function that passes its state machine to a lock's fence, at once or soon
        in another thread. It returns False if the calling thread must not wait for that machine."""
        self.before_write: Callable[[], None] | None = None
        """Raises if the calling thread or task must not write to a state, because it has lost its lock."""
        self.made_calls: Calls | None = None
        """The value of ``calls``, or None before its first use."""
        self.runner: Runner | None = None
        """Runs the coroutine functions that answer requests, in the program's event loop."""
        self.tasks: TaskStarter | None = None
        """Starts tasks in the program's event loop. None until an ``AsyncNode`` has started."""
        self.on_loop: dict[Callable[[], object], None] = {}
        """Functions that are called whenever ``tasks`` has been set."""
        self.subscriptions_of: Callable[[str], Sized] = lambda topic: ()
        """Returns the node's subscriptions that match a topic."""
        self._calls_guard = threading.Lock()
        self._services_guard = threading.RLock()  # reentrant, because a new service may create another one
        host.before_exit = self.last_messages.finish_alone
        host.stop_with_services = self.last_messages.stop_node

    @property
    def calls(self) -> Calls:
        """The node's dispatcher for requests and replies, created on first use. Until then, the program receives
        requests from peers as ordinary events."""
        calls = self.made_calls
        if calls is None:
            from zyre.requests.dispatcher import Calls  # imported here because most programs make no requests
            from zyre.services.running_calls import running_calls

            with self._calls_guard:
                calls = self.made_calls
                if calls is None:
                    calls = Calls(self.host, self.limits, self.watchdog, self.runner)
                    self.last_messages.add(calls.refuse_all)
                    self.last_messages.add_work(Work.CALLS, partial(running_calls, calls, self.last_messages))
                    self.made_calls = calls
        return calls

    def report_failure(self, error: Exception) -> None:
        """Pass an error that occurred in the background to the program: ``run`` raises it, or else the node's orderly
        end. See ``Failures`` for several errors. Any thread may call this, even with the node's lock."""
        self.last_messages.failures.report(error)

    def real_host(self, what: str) -> NodeHost:
        """Return the node's host, for a feature that needs real sockets. If the node is simulated, raise UsageError,
        because the feature ``what`` would open a port that simulated peers cannot reach."""
        # Import the engine here, so that simulated nodes do not have to load it. A real node has loaded it already.
        from zyre.engine.node_host import NodeHost

        if not isinstance(self.host, NodeHost):
            raise UsageError(f"{what} needs real sockets, but this node runs in the simulator")
        require_own_process(self.host, what)
        return self.host

    def joinable(self, group: str) -> str:
        """Check that the node can join a group, and return its name. Raises InvalidName, and InvalidConfig if the node
        would have too many groups."""
        self.host.machine.require_space(check_group(group))
        return group


class ServiceNode(Protocol):
    """The part of ``Node`` and ``AsyncNode`` that services may use. See those classes for the meaning of the
    members."""

    _node_runtime: Runtime

    @property
    def uuid(self) -> PeerId: ...
    @property
    def name(self) -> str: ...
    @property
    def endpoint(self) -> str: ...
    @property
    def headers(self) -> Mapping[str, str]: ...
    @property
    def groups(self) -> frozenset[str]: ...
    @property
    def peers(self) -> Roster: ...
    def join(self, group: str, *, newest: bool | None = None) -> None: ...
    def leave(self, group: str) -> None: ...
    def statistics(self) -> Statistics: ...
    def service[F: Callable[..., object]](
        self, name: str, *, codec: str | Codec | None = None, at_once: int | None = None
    ) -> Callable[[F], F]: ...
    def _stand_in(self) -> ServiceNode: ...


def runtime_of(node: ServiceNode) -> Runtime:
    """Return the runtime of a node. If the process forks before the node has started, the node gets a new runtime in
    the child."""
    return node._node_runtime


def service_of[T](node: ServiceNode, key: object, make: Callable[[ServiceNode], T]) -> T:
    """Return the service that a node keeps under ``key``. The first call creates it with ``make``.

    ``make`` gets a proxy for the node that does not keep it alive. So the service may store the proxy, and the node
    still stops when the program drops it.
    """
    runtime = node._node_runtime
    require_own_process(runtime.host, key if isinstance(key, str) else "service")
    service = runtime.services.get(key)
    if service is None:
        with runtime._services_guard, runtime.host.opening_turn():
            service = runtime.services.get(key)
            if service is None:
                service = runtime.services[key] = make(node._stand_in())
    return cast("T", service)
