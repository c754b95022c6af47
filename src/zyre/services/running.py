"""Runs the services of a program on its node; see ``zyre.services``."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from zyre.core.host import require_started
from zyre.errors import NodeStopped, UsageError
from zyre.services.bell import Bell
from zyre.services.custom_protocol import CustomServices, Exchange
from zyre.services.group_limit import GroupLimit
from zyre.services.meeting.pairing_hint import PairingHint
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.service import Service
from zyre.services.trust import open_item, require_flag
from zyre.support.signals import ShieldedLock

__all__ = ["Running", "start"]


#: Name under which services join groups; see ``Host.join``.
_USER: Final = "services"


class _Services:
    """The services of a program on one node. All of them share one thread."""

    def __init__(self, node: ServiceNode) -> None:
        self.host = require_started(runtime_of(node).host, "start")
        self.guard = ShieldedLock()
        """Held while a service starts or stops, so that no thread leaves a group while another one is starting a
        service in it."""
        self.running: list[_Started] = []
        hint = PairingHint(node, CustomServices.kind)
        self.machine = CustomServices(node.uuid, self.host.unadjusted_time, hint=hint, on_error=self.host.note_raised)
        self.limit = self.machine.limit = GroupLimit(node, "zyre.services.start")
        self.runner = Runner(self.host, self.machine, self._after)
        runtime_of(node).last_messages.add(self.runner.send_rest)

    @contextmanager
    def use(self) -> Iterator[None]:
        """Lock all custom services of the node for a ``with`` block. The same thread may nest such blocks."""
        if self.machine.is_in_use:
            yield
        else:
            with self.runner.use(), self.machine.used():
                yield

    def refuse_in_use(self, call: str) -> None:
        """Raise UsageError if this thread holds the services' lock. ``call`` names a method that blocks, and would
        deadlock in that case."""
        if self.machine.is_in_use:
            raise UsageError(f"{call}() was called in a use() block, or in a method of a service: call it outside")

    def _after(self, now: float) -> None:
        """Wake the threads that wait for a change."""
        for running in self.running:
            running.tell(self.runner.over)


class _Started:
    """The part of ``Running`` that the node holds. It must not refer to the node, or the node would never be freed and
    stop."""

    def __init__(self, exchange: Exchange, bell: Bell) -> None:
        self._exchange, self._bell = exchange, bell

    def tell(self, is_over: bool) -> None:
        if self._exchange.has_changed or is_over:
            self._exchange.has_changed = False
            self._bell.ring()


class ServiceStopped(NodeStopped):
    """Raised if the program uses a service after stopping it. ``name`` is the name of the service."""

    def __init__(self, name: str) -> None:
        super().__init__("use")
        self.args = (name,)
        self.name = name

    def __str__(self) -> str:
        return f"the service {self.name} was stopped; start a new object of its class"


class Running[S: Service]:
    """A service that runs on a node. ``start`` returns it."""

    def __init__(self, services: _Services, service: S, exchange: Exchange) -> None:
        self._services, self._service, self._exchange = services, service, exchange
        self._bell = Bell(services.host)
        self._started = _Started(exchange, self._bell)
        self._kept_node = services.host.owner()
        self._is_over = False

    @contextmanager
    def use(self) -> Iterator[S]:
        """Get exclusive access to the service for a ``with`` block. During the block, no other thread can use any
        service of this node. Messages that the service sends in the block go out at its end. Raises NodeStopped."""
        self._require_running()
        self._exchange.has_changed = True
        with self._services.use():
            yield self._service

    def wait(self, condition: Callable[[S], bool], timeout: float | None = None) -> bool:
        """Wait until ``condition`` returns True for the service. It is checked after each change. Returns False after
        ``timeout`` seconds. Raises NodeStopped, and UsageError in a ``use`` block, which would prevent all changes."""
        self._services.refuse_in_use("wait")
        return self._bell.wait(lambda: self._check(condition), timeout)

    async def wait_async(self, condition: Callable[[S], bool], timeout: float | None = None) -> bool:
        """Like ``wait``, for a task of asyncio or trio."""
        self._services.refuse_in_use("wait_async")
        return await self._bell.wait_async(lambda: self._check(condition), timeout)

    def stop(self) -> None:
        """Stop the service on this node. It also leaves the group, unless the program or another service needs it."""
        services, group = self._services, self._exchange.group
        services.refuse_in_use("stop")
        with services.guard, suppress(NodeStopped):
            with services.runner.use() as machine:
                if self._is_over:
                    return
                self._is_over = True
                machine.stop(self._exchange)
                services.running.remove(self._started)
                self._bell.ring()
                is_needed = bool(machine.protocols(group))
            if not is_needed:
                services.runner.other_versions.unwatch(group)
                services.host.release_group(group, _USER)

    def _check(self, condition: Callable[[S], bool]) -> bool:
        self._require_running()
        with self._services.use():
            return condition(self._service)

    def _require_running(self) -> None:
        if self._services.runner.over:
            raise NodeStopped("use")
        if self._is_over:
            raise ServiceStopped(self._exchange.name)


def start[S: Service](node: ServiceNode, service: S, group: str, *, open: bool = False) -> Running[S]:
    """Join a group, and run a service on the node. The members of the group that run it, too, exchange its messages.
    Only paired computers take part, unless both sides pass ``open=True``.

    Raises InvalidName, NodeNotStarted, NodeStopped, UsageError. In a group with more than ``Limits.mesh`` other nodes,
    this call and messages to all members raise UsageError.
    """
    if not isinstance(service, Service):
        raise UsageError(f"{service!r} is no service: pass an object of a subclass of zyre.services.Service")
    if service._exchange is not None:
        raise UsageError(f"this {type(service).__name__} was already started: create a new one for each node and group")
    require_flag(open)
    group = runtime_of(node).joinable(group)
    services = service_of(node, "services", _Services)
    services.refuse_in_use("start")
    services.limit.require_now(group)
    with services.guard, services.runner.use() as machine:
        exchange = machine.start(service, group, services.host.unadjusted_time(), is_open=open)
        running = Running(services, service, exchange)
        services.running.append(running._started)
        if open:
            open_item(services.host, machine.kind, exchange.item)
        services.host.join(group, _USER, (machine.kind, exchange.item))
        services.runner.other_versions.watch(group, exchange.subject)
    return running
