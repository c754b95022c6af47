"""A simulated network for tests: real nodes in virtual time, with packet loss, delays and partitions.

    def test_my_program_survives_a_partition(lan):
        alice, bob = lan.node("alice", groups=["WORK"]), lan.node("bob", groups=["WORK"])
        lan.spawn(my_program, alice)                 # an ordinary program that takes a node
        lan.run_for(5)
        lan.partition([alice], [bob])
        lan.run_for(60)
        assert bob.uuid not in alice.peers

The nodes are ``zyre.Node`` objects, and run the same protocol code as on a real network. A simulated minute takes
milliseconds. All randomness comes from one seed, which a failing test prints together with a sequence chart.

A plain program may wait only through its node (``recv``, iteration, streams) or with ``lan.sleep``, not with
``time.sleep``. An ``async def`` program takes a node of ``lan.async_node``, and may also wait with asyncio.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from inspect import iscoroutine, iscoroutinefunction
from types import CellType, EllipsisType
from typing import TYPE_CHECKING, Any

from zyre.config import DISCOVERY_PORT, NodeConfig
from zyre.errors import UsageError
from zyre.node import Node
from zyre.node.base import BaseNode
from zyre.security.grants import Grant
from zyre.sim.checks.checkers import Checker, all_checkers, check_agreement
from zyre.sim.computer import Box
from zyre.sim.conditions import LAN, LOSSY_WIFI, PERFECT, WIFI, Conditions
from zyre.sim.tasks import Task
from zyre.sim.world import SimNode, World
from zyre.support.deadline import require_seconds
from zyre.valid_names import check_collection

if TYPE_CHECKING:
    from zyre.node.async_node import AsyncNode
    from zyre.sim.event_loop import SimLoop

__all__ = ["LAN", "LOSSY_WIFI", "PERFECT", "WIFI", "Conditions", "Lan", "Task", "simulated"]


def _require_conditions(conditions: object) -> Conditions:
    if not isinstance(conditions, Conditions):
        raise UsageError(f"{conditions!r} is no Conditions object: write WIFI, LOSSY_WIFI, ... of zyre.testing")
    return conditions


class Lan:
    """A simulated network for a test. ``lan.world`` is the underlying ``zyre.sim.World``, for everything that this
    class does not offer.
    """

    def __init__(self, seed: int = 0, conditions: Conditions = LAN, checkers: Iterable[Checker] | None = None) -> None:
        checks = all_checkers() if checkers is None else checkers
        self.world = World(seed, _require_conditions(conditions), checkers=checks, trace=False, chart=True)
        self._sims: dict[BaseNode, SimNode] = {}
        self._loop: SimLoop | None = None
        """The event loop for programs that belong to no node."""
        self._separated: list[set[Box]] = []
        """Groups of computers that are separated from all others, also from those that are added later."""

    @property
    def seed(self) -> int:
        """The number from which all randomness in this network is derived. An equal seed repeats a test exactly."""
        return self.world.seed

    # -- nodes -----------------------------------------------------------------------------------------------------

    def node(
        self,
        name: str,
        *,
        box: Box | None = None,
        interface: str | None = None,
        port: int = DISCOVERY_PORT,
        cluster: str | None = None,
        headers: Mapping[str, str] | None = None,
        groups: Iterable[str] = (),
        extensions: Iterable[str] | None = None,
        config: NodeConfig | None = None,
        store: bool = False,
        start: bool = True,
        paired: bool = True,
        paired_for: Iterable[str] = (),
        open: bool = False,
    ) -> Node:
        """Start a ``zyre.Node`` on a simulated computer of its own, or on the computer ``box`` (see ``lan.world.box``).

        With ``store=True``, the node has a simulated disk. It keeps all that a real store keeps: the node's uuid,
        durable messages, states, documents, event logs and jobs; see ``restart``.

        Simulated nodes are paired with each other. With ``paired=False``, the node is a stranger to the others. With
        ``paired_for``, it is their friend for these names, as after ``zyre pair --only``. Strangers and friends are
        paired among themselves only if they share a ``box``. ``open`` is the argument of ``zyre.Node``.
        """
        sim = self._add(
            name,
            box=box,
            interface=interface,
            port=port,
            cluster=cluster,
            headers=headers,
            groups=groups,
            extensions=extensions,
            config=config,
            store=store,
            start=start,
            paired=paired,
            paired_for=paired_for,
            open=open,
        )
        return self._node_of(sim, Node)

    def async_node(self, name: str, **options: Any) -> AsyncNode:
        """Start a ``zyre.AsyncNode``, for the ``async def`` programs of ``spawn``. The options are those of ``node``.

        The node has an asyncio event loop in virtual time, which also runs its functions and callbacks.
        """
        from zyre.node.async_node import AsyncNode

        return self._node_of(self._add(name, **options), AsyncNode)

    def _add(
        self, name: str, *, store: bool = False, paired: bool = True, paired_for: Iterable[str] = (), **options: Any
    ) -> SimNode:
        if not isinstance(store, bool):
            raise UsageError(
                f"store= of a simulated node is True or False, not {store!r}, because its disk is simulated: write "
                f"lan.node({name!r}, store=True), and lan.restart(node) to start it again with the same disk"
            )
        names = frozenset(check_collection("paired_for", paired_for))
        sim = self.world.node(name, store=store, grant=Grant(paired and not names, names), **options)
        for boxes in self._separated:
            if sim.box not in boxes:
                self.world.network.block(boxes, [sim.box])
                self.world.network.block([sim.box], boxes)
        return sim

    def _node_of[N: BaseNode](self, sim: SimNode, kind: type[N]) -> N:
        store = sim.host.store
        node = kind.on_host(sim.host, sim.host.profile.config, has_files=store is not None and store.has_files)
        self._sims[node] = sim
        return node

    def _sim(self, node: BaseNode) -> SimNode:
        try:
            return self._sims[node]
        except KeyError:
            raise UsageError(
                f"{node!r} is not a node of this network: pass the node that lan.node(...) or the last "
                "lan.restart(...) returned"
            ) from None

    def sims(self, nodes: BaseNode | Iterable[BaseNode]) -> list[SimNode]:
        """Return the objects of the simulator for one or several nodes. The methods of ``lan.world`` need them."""
        return [self._sim(node) for node in ([nodes] if isinstance(nodes, BaseNode) else nodes)]

    # -- time ------------------------------------------------------------------------------------------------------

    @property
    def now(self) -> float:
        """Virtual seconds since this network was created."""
        return self.world.now()

    def run_for(self, seconds: float) -> None:
        """Let ``seconds`` of virtual time pass. Raises the exceptions of spawned programs and callbacks, and
        CheckFailed if nodes break a rule of the protocol.
        """
        require_seconds(seconds, "seconds")
        self.world.run_for(seconds)

    def run_until(self, condition: Callable[[], object], within: float = 60.0) -> float:
        """Let virtual time pass until ``condition()`` is true. Returns how many virtual seconds this took. Raises
        TimeoutError after ``within`` seconds.
        """
        return self.world.run_until(lambda: bool(condition()), within)

    def sleep(self, seconds: float) -> None:
        """Wait in a simulated program. It replaces ``time.sleep``."""
        require_seconds(seconds, "seconds")
        self.world.scheduler.new_parker().park(seconds)

    def settle(self, within: float = 120.0) -> None:
        """Let virtual time pass until all running nodes of a cluster know each other and each other's groups.

        Raises CheckFailed if this takes longer than ``within`` seconds, for example because ``partition`` separates the
        nodes. If the topology of the network gives two nodes no way to reach each other, they are not expected to
        connect.
        """
        try:
            self.world.run_until(lambda: _agrees(self.world), within)
        except TimeoutError:
            check_agreement(self.world)

    def spawn(self, function: Callable[..., Any], *arguments: Any, on: BaseNode | EllipsisType | None = ...) -> Task:
        """Run a program in virtual time, in parallel to the test. Returns a task: when ``task.finished`` is true,
        ``task.result`` has the result of the program.

        The program belongs to a node: it pauses and dies together with the node's process. By default, this is the
        first node among the arguments, or else the only node that the program refers to. ``on`` selects another node,
        or None for a program that belongs to no node.

        An ``async def`` runs as an asyncio task in the event loop of its node, which must come from ``async_node``.
        """
        given: Any = function
        if iscoroutine(given):
            given.close()  # close the coroutine, because Python would warn that it was never awaited
            raise UsageError("lan.spawn takes a function, not a coroutine: write lan.spawn(program, node)")
        home = self._home_of(function, arguments) if isinstance(on, EllipsisType) else on
        sim = None if home is None else self._sim(home)
        if iscoroutinefunction(function):
            self._loop_of(sim)

        def program() -> Any:
            result = function(*arguments)
            if not iscoroutine(result):
                return result
            try:
                loop = self._loop_of(sim)
            except UsageError:
                result.close()
                raise
            return loop.run_program(result)

        program.__name__ = getattr(function, "__name__", "program")
        return self.world.spawn(program, on=sim)

    def _loop_of(self, sim: SimNode | None) -> SimLoop:
        if sim is None:
            from zyre.sim.event_loop import SimLoop  # most simulations do not need asyncio

            self._loop = self._loop or SimLoop(self.world.scheduler, "the test", None)
            return self._loop
        if sim.host.loop is None:
            raise UsageError(f"an async def program needs an AsyncNode: create it with lan.async_node({sim.name!r})")
        return sim.host.loop

    def _home_of(self, function: Callable[..., Any], arguments: Iterable[Any]) -> BaseNode | None:
        while isinstance(function, partial):
            arguments = (*function.args, *arguments, *function.keywords.values())
            function = function.func
        given = tuple(arguments)
        # Skip empty closure cells (variables that are not assigned yet), because reading them would raise ValueError.
        cells = [cell for cell in getattr(function, "__closure__", None) or () if cell != CellType()]
        holders = (getattr(function, "__self__", function), *given, *(cell.cell_contents for cell in cells))
        held = {
            node for thing in holders for node in self._nodes_among(thing, *getattr(thing, "__dict__", {}).values())
        }
        return next(iter(self._nodes_among(*given) or (held if len(held) == 1 else ())), None)

    def _nodes_among(self, *things: Any) -> list[BaseNode]:
        return [thing for thing in things if isinstance(thing, BaseNode) and thing in self._sims]

    # -- range -----------------------------------------------------------------------------------------------------

    def out_of_range(self, nodes: BaseNode | Iterable[BaseNode], others: BaseNode | Iterable[BaseNode]) -> None:
        """Let no packet pass between any of the ``nodes`` and any of the ``others``, as between distant radios or the
        clients of a guest Wi-Fi. Only ``in_range`` ends this, not ``heal``.
        """
        these, those = self.sims(nodes), self.sims(others)
        self.world.note(f"out of range: {_names(these)} | {_names(those)}")
        self.world.out_of_range([node.box for node in these], [node.box for node in those])

    def in_range(self, nodes: BaseNode | Iterable[BaseNode], others: BaseNode | Iterable[BaseNode]) -> None:
        """Undo ``out_of_range``."""
        these, those = self.sims(nodes), self.sims(others)
        self.world.note(f"in range: {_names(these)} | {_names(those)}")
        self.world.in_range([node.box for node in these], [node.box for node in those])

    # -- faults ----------------------------------------------------------------------------------------------------

    def partition(self, *sides: BaseNode | Iterable[BaseNode]) -> None:
        """Block all traffic between the ``sides``, each a node or several nodes. A single side is separated from all
        other nodes.
        """
        groups = [self.sims(side) for side in sides]
        if len(groups) == 1:
            boxes = {node.box for node in groups[0]}
            groups.append([node for node in self.world.nodes if node.box not in boxes])
            self._separated.append(boxes)
        self.world.note("partition: " + " | ".join(map(_names, groups)))
        self.world.partition(*groups)

    def one_way(self, sources: BaseNode | Iterable[BaseNode], targets: BaseNode | Iterable[BaseNode]) -> None:
        """Block all traffic from the sources to the targets. Traffic from the targets to the sources still arrives."""
        silenced, deaf = self.sims(sources), self.sims(targets)
        self.world.note(f"traffic from {_names(silenced)} to {_names(deaf)} is blocked")
        self.world.network.block([node.box for node in silenced], [node.box for node in deaf])

    def hide(self, node: BaseNode) -> None:
        """Let the node's computer accept no connections, as behind a NAT. It can still open connections."""
        box = self._sim(node).box
        self.world.note(f"{node.name} accepts no connections")
        box.hide(True)

    def heal(self) -> None:
        """End partitions and other faults, and let paused nodes continue. Killed nodes stay dead. Conditions that were
        set with ``weather`` stay.
        """
        self.world.note("healed")
        self._separated.clear()
        self.world.heal()

    def weather(self, conditions: Conditions) -> None:
        """Change the conditions of the network, such as loss and delay, until the next call."""
        _require_conditions(conditions)
        self.world.note(f"new conditions: {conditions}")
        self.world.change_weather(conditions)

    def kill(self, node: BaseNode) -> None:
        """Kill the node's process without a goodbye, together with the programs that belong to it (see ``spawn``).

        If such a program calls this method, the program ends in this call. The Node object cannot be used any more; its
        ``peers`` keep their last value.
        """
        self._kill(self._sim(node))
        self.world.scheduler.leave_if_killed()

    def _kill(self, sim: SimNode) -> None:
        self.world.note(f"{sim.name} is killed")
        sim.kill()

    def restart[N: BaseNode](self, node: N, *, same_identity: bool | None = None) -> N:
        """Start a node again on its computer. If it still runs, it is killed first.

        As on a real computer, a node with a store keeps its uuid and its data, and any other node gets a new uuid.
        ``same_identity=True`` keeps the uuid without a store. ``same_identity=False`` replaces the disk by an empty
        one.

        Returns a new Node; spawn its programs again. The old Node object cannot be used any more: the methods of this
        class raise UsageError for it.
        """
        sim = self._sim(node)
        if sim.alive:
            self._kill(sim)
        self.world.wake_up(sim.box)
        self.world.note(f"{node.name} starts again")
        same_identity = sim.host.store is not None if same_identity is None else same_identity
        again = self._node_of(self.world.restart(sim, same_identity=same_identity), type(node))
        del self._sims[node]
        self.world.scheduler.leave_if_killed()
        return again

    def stall(self, node: BaseNode, seconds: float) -> None:
        """Pause the node's process and its programs for ``seconds``."""
        require_seconds(seconds, "seconds")
        self.world.note(f"{node.name} stalls for {seconds:g} s")
        self._sim(node).stall(seconds)

    def suspend(self, node: BaseNode, seconds: float) -> None:
        """Suspend the node's computer for ``seconds``, like a closed laptop."""
        require_seconds(seconds, "seconds")
        box = self._sim(node).box
        self.world.note(f"{node.name} is suspended for {seconds:g} s")
        self.world.suspend(box, seconds)

    def unplug(self, node: BaseNode, seconds: float) -> None:
        """Unplug all network cables of the node's computer for ``seconds``."""
        require_seconds(seconds, "seconds")
        ports = self._sim(node).box.ports.values()
        self.world.note(f"{node.name} is unplugged for {seconds:g} s")
        for port in ports:
            self.world.unplug(port, seconds)

    def reset(self, one: BaseNode, other: BaseNode) -> None:
        """Break the connections between two nodes. Messages that are on their way are lost."""
        ends = self._sim(one), self._sim(other)
        self.world.note(f"the connections between {one.name} and {other.name} break")
        self.world.reset(*ends)

    # -- results ---------------------------------------------------------------------------------------------------

    def allow(self, *kinds: type[BaseException]) -> None:
        """Let exceptions of these classes pass in callbacks, functions and jobs, although no code handles them. The
        nodes then only log them, as real nodes do."""
        if not all(isinstance(kind, type) and issubclass(kind, BaseException) for kind in kinds):
            raise UsageError("lan.allow takes classes of exceptions, as in lan.allow(ValueError)")
        self.world.scheduler.unhandled.allowed += kinds

    def check(self) -> None:
        """Raise the first exception of a callback, function, job or asyncio task that no code has handled. The fixture
        ``lan`` and ``simulated`` call this at their end."""
        for loop in (self._loop, *(node.host.loop for node in self.world.nodes)):
            if loop is not None:
                loop.report_failed_tasks()
        self.world.scheduler.unhandled.check()

    def chart(self, *nodes: BaseNode, last: int = 60) -> str:
        """Return the latest messages and events of the given nodes, or of all nodes, as a sequence chart. PINGs and
        acknowledgements are left out.
        """
        return self.world.chart.text([node.name for node in nodes] or None, last=last)

    def close(self) -> None:
        """End all simulated programs that are still waiting."""
        self.world.close()


def _names(nodes: Iterable[SimNode]) -> str:
    return ", ".join(node.name for node in nodes)


def _agrees(world: World) -> bool:
    try:
        check_agreement(world)
    except AssertionError:
        return False
    return True


@contextmanager
def simulated(seed: int = 0, conditions: Conditions = LAN) -> Iterator[Lan]:
    """Create a simulated network for a ``with`` block, for use without pytest."""
    lan = Lan(seed, conditions)
    try:
        yield lan
        lan.check()
    finally:
        lan.close()
