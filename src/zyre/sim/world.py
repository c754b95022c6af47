"""A simulation: computers, a network between them, and nodes on them, in virtual time and in one thread.

The nodes run the same protocol code as on a real network. A given seed leads to the same events on every machine.
``World.trace``, a checksum of all inputs and events, shows whether two runs were equal.
"""

from __future__ import annotations

import random
import zlib
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, cast

from zyre.config import DISCOVERY_PORT, NodeConfig
from zyre.core.driver import Tap
from zyre.core.profile import NodeProfile
from zyre.errors import UsageError
from zyre.events import Event
from zyre.identity import PeerId
from zyre.security.grants import PAIRED, STRANGER, Grant
from zyre.sim.clock import Agenda, BoxClock
from zyre.sim.computer import Box, Port, Power
from zyre.sim.conditions import LAN, Conditions
from zyre.sim.host import SimHost
from zyre.sim.network import Network
from zyre.sim.node import SimNode
from zyre.sim.reports.chart import Chart, Mark, Note, describe_event, spell_event
from zyre.sim.store import SimStore
from zyre.sim.tasks import Task, TaskScheduler
from zyre.sim.timed_faults import TimedFaults
from zyre.sim.transport import SimTransport
from zyre.support.deadline import require_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from zyre.sim.checker import Checker

__all__ = ["CROWD", "SimNode", "World"]

#: A simulation with at least this many nodes counts as a crowd. It has millions of objects and events.
CROWD: Final = 100
#: A thousand nodes that discover each other produce millions of events. So in a crowd, the chart records only the last
#: few events of each batch that a node delivers. This is their number.
_MAX_CHARTED_EVENTS: Final = 10


class World:
    """A simulated network with nodes and a clock.

    >>> world = World(seed=1)
    >>> alice, bob = world.node("alice"), world.node("bob")
    >>> world.run_for(1.0)
    >>> [peer.name for peer in alice.peers]
    ['bob']

    Args:
        seed: start value of the random number generator.
        conditions: latency and losses of the network; see ``zyre.sim.conditions``.
        checkers: rules of the protocol to check; see ``zyre.sim.checks.checkers``. ``run_for`` raises CheckFailed when
            a node breaks one.
        trace: whether to update the checksum ``World.trace``; costs a little time for each input.
        chart: whether to record the latest messages and events in ``World.chart``, or the Chart to record them in.
    """

    def __init__(
        self,
        seed: int = 0,
        conditions: Conditions = LAN,
        *,
        checkers: Iterable[Checker] = (),
        trace: bool = True,
        chart: Chart | bool = False,
    ) -> None:
        self.seed = seed
        self.entropy = random.Random(seed)
        self.agenda = Agenda()
        self.scheduler = TaskScheduler(self.agenda)
        self.network = Network(self.agenda, self.entropy, conditions)
        self.network.on_lost = self._on_lost
        self.timed_faults = TimedFaults(self.agenda)
        """The temporary faults of computers, interfaces and processes that are currently active."""
        self._weathers = {0: conditions}
        self.nodes: list[SimNode] = []
        self.boxes: dict[str, Box] = {}
        self.trace = 0
        """A checksum of everything that the nodes have processed, and of their events. Two equal runs have equal
        checksums."""
        self.checkers = tuple(checkers)
        self.chart = chart if isinstance(chart, Chart) else Chart()
        """The latest messages and events; empty unless requested."""
        self._charting = chart is not False
        if self._charting:
            self.network.subscriber = self._on_arrival
        self._tracing = trace
        self.numbers = count(1)
        """The counter from which actions take the unique numbers of their messages; see ``zyre.sim.actions``."""
        self._by_host: dict[SimHost, SimNode] = {}
        self._unpaired: list[SimNode] = []

    # -- computers and nodes -------------------------------------------------------------------------------------

    def box(
        self,
        name: str | None = None,
        *,
        segments: Iterable[str] = ("lan",),
        clock_offset: float | None = None,
        clock_rate: float = 1.0,
    ) -> Box:
        """Add a simulated computer with one interface in each of the network ``segments``. By default, its clock starts
        at a random value.
        """
        name = name or f"box{len(self.boxes) + 1}"
        offset = self.entropy.uniform(0, 100_000) if clock_offset is None else clock_offset
        box = self.boxes[name] = Box(name, BoxClock(self.agenda, offset, clock_rate))
        for segment in segments:
            self.plug_in(box, segment)
        return box

    def plug_in(self, box: Box, segment: str) -> None:
        """Give a computer a further interface. Only nodes that start later use it."""
        self.network.plug_in(box.add_port(f"eth{len(box.ports)}", self.new_address(segment), 16, segment))

    def segment(self, name: str, *, routed: bool = True, broadcasts: bool = True, nat: Box | None = None) -> None:
        """Describe a network segment, before a computer is added to it. Raises UsageError.

        Args:
            routed: whether a router connects it with all other routed segments.
            broadcasts: False for a VPN. Its interfaces have no broadcast address.
            nat: the computer behind which the segment is hidden. It gets an interface there, with the address
                172.17.0.1. Connections leave the segment through this computer, and none come in.
        """
        if nat is not None and any(self._on(nat)):
            raise UsageError(f"{nat.name!r} runs a node already: describe the segment {name!r} before the node starts")
        self.network.topology.add_segment(name, routed=routed, broadcasts=broadcasts, nat=nat)
        if nat is not None:
            self.plug_in(nat, name)

    def out_of_range(self, boxes: Iterable[Box], others: Iterable[Box]) -> None:
        """Let no packet pass between any of the ``boxes`` and any of the ``others``, until ``in_range``."""
        self.network.topology.set_range(boxes, others, apart=True)

    def in_range(self, boxes: Iterable[Box], others: Iterable[Box]) -> None:
        """Undo ``out_of_range``."""
        self.network.topology.set_range(boxes, others, apart=False)

    def new_address(self, segment: str) -> str:
        """An unused address. Each segment has its own subnet."""
        return self.network.topology.new_address(segment)

    def node(
        self,
        name: str,
        *,
        box: Box | None = None,
        identity: PeerId | None = None,
        interface: str | None = None,
        port: int = DISCOVERY_PORT,
        cluster: str | None = None,
        headers: Mapping[str, str] | None = None,
        groups: Iterable[str] = (),
        extensions: Iterable[str] | None = None,
        config: NodeConfig | None = None,
        incarnation: int | None = None,
        store: SimStore | bool = False,
        start: bool = True,
        grant: Grant = PAIRED,
        open: bool = False,
    ) -> SimNode:
        """Add a node, by default on a computer of its own. With ``store``, it has a simulated disk. With another
        ``grant``, it is a stranger or a friend of the paired nodes.
        """
        profile = NodeProfile.make(
            identity or self.new_identity(),
            name,
            port=port,
            cluster=cluster,
            headers=headers,
            groups=groups,
            extensions=extensions,
            config=config,
            incarnation=self._new_incarnation() if incarnation is None else incarnation,
            durable=store is not False,
            is_open=open,
        )._replace(presumes_paired=grant.everything)
        host = SimHost(
            self.network,
            box or self.box(),
            self.scheduler,
            profile,
            interface,
            self._on_events,
            self._tap_for(profile),
            SimStore(self.agenda) if store is True else store or None,
        )
        node = SimNode(self, host, grant)
        self._pair(node)
        host.sending.on_blocked = partial(self._on_blocked, node)
        self.nodes.append(node)
        self._by_host[host] = node
        self.chart.names[name] = None
        if start:
            node.start()
        return node

    def _pair(self, new: SimNode) -> None:
        """Tell a new node and the others their rights. Two paired nodes presume each other's, and need no entries."""
        for other in self._unpaired if new.grant.everything else self.nodes:
            if new.grant.everything or other.grant.everything:
                grant = other.grant if new.grant.everything else new.grant
            else:
                grant = PAIRED if new.box is other.box else STRANGER
            for node, peer in ((new, other), (other, new)):
                node.machine.trust.grants = {**node.machine.trust.grants, peer.uuid: grant}
        if not new.grant.everything:
            self._unpaired.append(new)

    def new_identity(self) -> PeerId:
        """Return a random identity for a node, which depends only on the seed. Its UUID version field is 0, so it
        cannot be mistaken for a standard random UUID (RFC 4122, version 4).
        """
        octets = bytearray(self.entropy.randbytes(16))
        octets[6] &= 0x0F
        return PeerId.parse(octets)

    def _new_incarnation(self) -> int:
        """Return a unique incarnation number for one start of a node. Peers detect a restart by a change of this
        number.
        """
        return int((1e6 + self.now()) * 1e9) + len(self.nodes)

    def restart(
        self, node: SimNode, *, same_identity: bool = False, name: str | None = None, behind: float = 0.0
    ) -> SimNode:
        """Start a node again after it has stopped or died, on its computer. It also gets its former TCP port, unless
        another node has taken this port.

        If ``same_identity`` is true, the node keeps its identity and its disk. Otherwise it gets a new identity, and an
        empty disk if it had one. ``behind`` simulates a wrong date: at this start, the computer's date is that many
        seconds in the past.
        """
        node.host.wait_for_files()
        self.turn_on(node.box)
        profile, port = node.host.profile, node.transport.tcp_port
        again = self.node(
            name or profile.name,
            box=node.box,
            identity=profile.identity if same_identity else None,
            interface=node.transport.interface,
            port=profile.cluster.port,
            cluster=profile.cluster.name,
            headers=profile.headers,
            groups=profile.groups,
            extensions=profile.extensions,
            config=profile.config,
            incarnation=max(len(self.nodes), self._new_incarnation() - int(behind * 1e9)),
            store=(node.host.store or False) if same_identity else node.host.store is not None,
            start=False,
            grant=node.grant,
            open=profile.is_open,
        )
        if port and port not in node.box.inboxes:
            again.transport.wanted_port = port
        if node.reader is not None:
            again.read_on(node.reader.seconds)
        again.contacts = node.contacts
        again.start()
        return again

    # -- time ----------------------------------------------------------------------------------------------------

    def now(self) -> float:
        """Virtual time in seconds since the simulation began."""
        return self.agenda.now()

    def run_for(self, seconds: float) -> None:
        """Simulate this many seconds. Raises CheckFailed if a rule is broken, and the exceptions of simulated
        programs.
        """
        self.scheduler.require_own_thread()
        self.agenda.run_until(self.agenda.now() + seconds)
        for checker in self.checkers:
            checker.on_pause(self)

    def run_until(self, condition: Callable[[], bool], within: float) -> float:
        """Simulate until ``condition()`` is true. Returns the virtual seconds that this took. Raises TimeoutError after
        ``within`` virtual seconds.
        """
        require_seconds(within, "within")
        self.scheduler.require_own_thread()
        begin, end = self.now(), self.now() + within
        while not condition():
            if self.agenda.next_at <= end:
                self.agenda.step()
            elif self.now() < end:  # nothing happens until then, but the condition may depend on the time
                self.agenda.run_until(end)
            else:
                raise TimeoutError(f"it did not happen within {within:g} s of the simulated world (seed {self.seed})")
        return self.now() - begin

    def after(self, seconds: float, action: Callable[[], object]) -> None:
        """Run an action after this many virtual seconds."""
        self.agenda.at(self.now() + seconds, action)

    def spawn(self, function: Callable[..., Any], *arguments: Any, on: SimNode | None = None) -> Task:
        """Run an ordinary blocking program in virtual time. With ``on``, the program belongs to the process of that
        node: it pauses and dies with the node.
        """
        name = getattr(function, "__name__", "program")
        return self.scheduler.spawn(name, function, *arguments, home=None if on is None else on.host)

    def close(self) -> None:
        """End all simulated programs that still wait, and delete the files of the simulated disks."""
        self.scheduler.end()
        for node in self.nodes:
            node.host.close_files()
        for node in self.nodes:
            if node.host.store is not None:
                node.host.store.delete_files()

    # -- faults --------------------------------------------------------------------------------------------------

    def partition(self, *sides: Iterable[SimNode]) -> None:
        """Drop all packets between the ``sides``, in both directions."""
        boxes = [[node.box for node in side] for side in sides]
        for side in boxes:
            for other in boxes:
                if other is not side:
                    self.network.block(side, other)

    def change_weather(self, conditions: Conditions, seconds: float | None = None) -> None:
        """Change the network conditions, for some seconds or permanently. If several changes overlap, the latest one
        applies.
        """
        number = max(self._weathers) + 1
        self._weathers[number] = self.network.conditions = conditions
        if seconds is not None:
            self.after(seconds, lambda: self._end_weather(number))

    def _end_weather(self, number: int) -> None:
        del self._weathers[number]
        self.network.conditions = self._weathers[max(self._weathers)]

    def heal(self) -> None:
        """End all faults: let all packets pass, and repair every computer, process and disk."""
        self.network.unblock_all()
        self.timed_faults.clear()
        for box in self.boxes.values():
            box.hide(False)
            for port in box.ports.values():
                port.switch(True)
            if box.power is Power.SUSPENDED:
                self.wake_up(box)
        for node in self.nodes:
            if node.host.stalled:
                node.resume()
            if node.host.store is not None:
                node.host.store.broken = ""

    def reset(self, one: SimNode, other: SimNode) -> None:
        """Break the connections between two nodes, in both directions. Messages in flight are lost."""
        one.transport.reset_links(other.transport.is_end_of, told=True)
        other.transport.reset_links(one.transport.is_end_of, told=True)

    def unplug(self, port: Port, seconds: float | None = None) -> None:
        """Turn an interface off, and on again after some seconds."""
        port.switch(False)
        self.timed_faults.begin(("unplugged", port), seconds, lambda: port.switch(True))

    def suspend(self, box: Box, seconds: float | None = None, *, clock_counts: bool = True) -> None:
        """Suspend a computer, and wake it up after some seconds. Does nothing if the computer is off.

        By default, the computer's monotonic clock keeps counting during the suspend, like the clocks that nodes use on
        Linux, macOS and Windows. If ``clock_counts`` is false, the clock stops.
        """
        if box.power is Power.OFF:
            return
        self.timed_faults.begin(("asleep", box), seconds, lambda: self.wake_up(box, clock_counts=clock_counts))
        if box.power is Power.ON:
            box.turn(Power.SUSPENDED)
            box.asleep_since = self.now()
            for node in self._on(box):
                node.host.stall()

    def wake_up(self, box: Box, *, clock_counts: bool = True) -> None:
        """Wake up a computer. Does nothing if the computer is not suspended.

        If ``clock_counts`` is false, the computer's monotonic clock continues from the time at which it was suspended.
        """
        if box.power is not Power.SUSPENDED:
            return
        self.timed_faults.forget(("asleep", box))
        if not clock_counts:
            box.clock.stand_still_since(box.asleep_since)
        box.turn(Power.ON)
        for node in self._on(box):
            if ("stalled", node) not in self.timed_faults:
                node.host.resume()

    def turn_on(self, box: Box) -> None:
        """Turn on a computer, or wake it up. Does nothing if it runs."""
        self.wake_up(box)
        box.turn(Power.ON)

    def power_off(self, box: Box) -> None:
        """Cut the power of a computer. Its nodes die without a goodbye to their peers."""
        box.turn(Power.OFF)
        self.timed_faults.forget(("asleep", box))
        for node in self._on(box):
            node.kill()

    def change_address(self, box: Box, port: str = "eth0", address: str | None = None) -> str:
        """Change the address of a computer's interface. Its connections break, and its nodes are informed. Returns the
        new address.
        """
        interface = box.ports[port]
        address = address or self.new_address(interface.segment)
        self.network.topology.readdress(interface, address)
        for node in self._on(box):
            node.transport.reset_links(lambda link: True)
            node.host.on_locality()
        return address

    def _on(self, box: Box) -> Iterator[SimNode]:
        return (node for node in self.nodes if node.box is box and node.alive)

    # -- events and messages for checkers and the chart ----------------------------------------------------------

    @property
    def alive(self) -> list[SimNode]:
        """All running nodes."""
        return [node for node in self.nodes if node.alive]

    def _on_events(self, host: SimHost, events: list[Event]) -> None:
        node = self._by_host[host]
        node.events.extend(events)
        if self._charting:
            charted = events if len(self.nodes) < CROWD else events[-_MAX_CHARTED_EVENTS:]
            self.chart.forgotten += len(events) - len(charted)
            for event in charted:
                self.chart.add(Mark(self.now(), node.name, describe_event(event)))
        if self._tracing:
            self._follow("".join(map(spell_event, events)).encode())
        for checker in self.checkers:
            checker.on_events(self, node, events)

    def _on_arrival(self, sender: SimTransport, target: SimTransport, messages: Iterable[Sequence[bytes]]) -> None:
        for frames in messages:
            self.chart.add_message(self.now(), sender.host.name, target.host.name, frames)

    def note(self, text: str) -> None:
        """Add a text to the chart, if one is recorded."""
        if self._charting:
            self.chart.add(Note(self.now(), text))

    def _on_lost(self, sender: SimTransport, messages: Sequence[Sequence[bytes]]) -> None:
        for checker in self.checkers:
            checker.on_lost(self, sender.host.name, sender.identity, messages)

    def _on_blocked(self, node: SimNode, peer: PeerId) -> None:
        for checker in self.checkers:
            checker.on_blocked(self, node, peer)

    def _tap_for(self, profile: NodeProfile) -> Tap | None:
        """Return a callback that passes each input of a node to the checkers and adds it to the ``trace`` checksum.
        Returns None if tracing is off and no checker wants inputs.
        """
        listeners = [checker.on_input for checker in self.checkers if checker.wants_inputs]
        if not self._tracing and not listeners:
            return None
        mark, number = profile.identity.octets, len(self.nodes)

        def tap(now: float, what: str, arguments: tuple[object, ...]) -> None:
            if self._tracing:
                self._follow(mark + what.encode() + repr(arguments).encode())
            if what == "lossless":  # the checkers see such a call in its best-effort form
                _, what, arguments = cast("tuple[int, str, tuple[object, ...]]", arguments)
            for listen in listeners:
                listen(self, self.nodes[number], what, arguments)

        return tap

    def _follow(self, happening: bytes) -> None:
        self.trace = zlib.crc32(happening, self.trace ^ hash(self.agenda.now()) & 0xFFFFFFFF)
