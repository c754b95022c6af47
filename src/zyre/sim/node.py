"""The handle with which the simulator's own tests control a node. It offers non-blocking send methods, records the
node's events, and can kill or pause the node.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.config import Limits
from zyre.core.driver import Driver
from zyre.core.host import Lifecycle
from zyre.core.messaging.outcome import Outcome
from zyre.core.node import NodeMachine
from zyre.endpoint import Endpoint
from zyre.events import Event
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.payload import Frame, encode_frames
from zyre.roster import Roster
from zyre.security.grants import PAIRED, Grant
from zyre.sim.computer import Box, Power
from zyre.sim.host import SimHost
from zyre.sim.reader import Reader
from zyre.sim.transport import SimTransport
from zyre.valid_names import check_group

if TYPE_CHECKING:
    from zyre.sim.world import World

__all__ = ["Kept", "Posted", "Receipt", "SimNode"]

#: Outcomes for which a real program would wait or get an exception, so the node's statistics do not count the message.
#: A ``SimNode`` does neither, and instead counts the message as refused, under the name given here.
_NOT_TAKEN: Final = {Outcome.BLOCKED: "no_room", Outcome.UNABLE: "no_store", Outcome.BROKEN: "disk_full"}


class Receipt:
    """The outcome of a reliable or durable message. ``fate`` is None until the sender knows the outcome."""

    fate: Fate | None = None
    stored = False

    def store(self) -> None:
        """Called when the message is on disk."""
        self.stored = True

    def settle(self, fate: Fate) -> None:
        """Called when it is known what became of the message."""
        self.fate = fate

    def __bool__(self) -> bool:
        return self.fate is not Fate.REFUSED


class Kept(NamedTuple):
    """A durable message that a node's program has sent.

    ``at`` is the virtual time of sending, ``ttl`` the lifetime in seconds, and ``until`` the end of the lifetime by the
    node's own clock.
    """

    peer: PeerId
    content: tuple[bytes, ...]
    at: float
    ttl: float
    until: float
    receipt: Receipt


class Posted(NamedTuple):
    """A reliable message that a node's program has sent. ``at`` is the time of sending by the node's own clock."""

    peer: PeerId
    content: tuple[bytes, ...]
    at: float
    receipt: Receipt


class SimNode:
    """A simulated node, for tests that inspect its internal state. ``zyre.testing`` offers simulated nodes as
    ``zyre.Node``.
    """

    def __init__(self, world: World, host: SimHost, grant: Grant = PAIRED) -> None:
        self.world = world
        self.host = host
        self.grant = grant
        """The rights that this node and the paired nodes of the simulation give each other."""
        self.events: list[Event] = []
        """All events of the node, whether its program has read them or not."""
        self.kept: list[Kept] = []
        """The durable messages that the node's program has sent."""
        self.posted: list[Posted] = []
        """The reliable messages that the node's program has sent."""
        self.reader: Reader | None = None
        """The simulated program that reads the node's events; None if there is none."""
        self.not_taken: Counter[str] = Counter()
        """Number of refused messages for each reason in ``_NOT_TAKEN``. The node's own statistics do not count these
        messages."""
        self.idle_steps = 0
        """Number of scheduled faults and actions for this node that had no effect, because its process was paused or
        dead, or because its computer lacks the interface that the fault names.
        """
        self.contacts: tuple[str, ...] = ()
        """Names of the nodes to which this node connects when it starts."""

    # -- methods of zyre.Node ------------------------------------------------------------------------------------

    def start(self) -> None:
        self.host.start()
        if self.contacts:
            self.world.after(0.0, self._connect)  # deferred, so that all nodes starting now have an address first

    def _connect(self) -> None:
        latest = {node.name: node for node in self.world.nodes}
        for name in self.contacts:
            other = latest.get(name, self)
            # a node without a port has never been started, so it has no address
            if other is not self and self.alive and other.transport.tcp_port:
                self.connect(other)

    def stop(self) -> None:
        self.host.stop()

    def join(self, group: str) -> None:
        self.host.join(check_group(group))

    def leave(self, group: str) -> None:
        self.host.leave(check_group(group))

    def contest(self, group: str) -> None:
        """Become a candidate for the leader of a group."""
        self.host.contest(check_group(group))

    def connect(self, other: SimNode) -> None:
        """Keep a connection to another node, at its current or last address."""
        endpoint = Endpoint("tcp", other.address_for(self), other.transport.tcp_port)
        self.host.connect(endpoint, None)

    def whisper(self, peer: object, *frames: Frame) -> bool:
        """Send a message to one peer. Returns whether it was accepted at once."""
        return self._is_taken(self.host.sending.whisper_nowait(PeerId.parse(peer), encode_frames(frames)))

    def _is_taken(self, outcome: Outcome) -> bool:
        if outcome in _NOT_TAKEN:
            self.not_taken[_NOT_TAKEN[outcome]] += 1
        return outcome is Outcome.SENT

    def bundle(self, peer: object, contents: Sequence[bytes], group: str = "") -> int:
        """Send several messages of one frame each to one peer, packed together if the peer supports that. Returns how
        many were accepted.
        """
        settled, sent = self.host.sending.bundle_nowait(PeerId.parse(peer), group, [(content,) for content in contents])
        self.not_taken["no_room"] += len(contents) - settled
        return sent

    def shout_many(self, group: str, contents: Sequence[bytes]) -> int:
        """Send several messages of one frame each to a group. Returns how many were accepted."""
        sent, behind = self.host.sending.shout_many_nowait(group, [(content,) for content in contents])
        self.not_taken["no_room"] += sum(len(contents) - settled for _, settled in behind)
        self._note_empty(group, len(contents), sent)
        return sent

    def _note_empty(self, group: str, messages: int, sent: int) -> None:
        if not sent and not self.host.receivers(group):
            self.not_taken["empty_group"] += messages

    def post(self, peer: object, *frames: Frame) -> Receipt:
        """Send a reliable message to one peer. The returned receipt is false if the message was refused."""
        receipt, content = Receipt(), encode_frames(frames)
        self.posted.append(Posted(PeerId.parse(peer), content, self.box.clock.now(), receipt))
        if not self._is_taken(self.host.sending.post_nowait(PeerId.parse(peer), "", content, receipt)):
            receipt.settle(Fate.REFUSED)
        return receipt

    def keep(self, peer: object, *frames: Frame, group: str = "", ttl: float = 86_400.0) -> Receipt:
        """Send a durable message to one peer. The returned receipt is false if the message was refused."""
        receipt, content = Receipt(), encode_frames(frames)
        self.kept.append(Kept(PeerId.parse(peer), content, self.world.now(), ttl, self.box.clock.now() + ttl, receipt))
        if not self._is_taken(self.host.sending.keep(PeerId.parse(peer), group, content, ttl, receipt)):
            receipt.settle(Fate.REFUSED)
        return receipt

    def shout(self, group: str, *frames: Frame) -> int:
        """Send a message to a group. Returns how many peers it was sent to at once."""
        sent, blocked = self.host.sending.shout_nowait(check_group(group), encode_frames(frames))
        self.not_taken["no_room"] += len(blocked)
        self._note_empty(group, 1, sent)
        return sent

    def read_on(self, seconds: float) -> None:
        """Simulate a program that reads one event of this node every ``seconds``. It keeps reading after a restart."""
        if self.reader is None:
            self.reader = Reader(self.world.after, self.host, seconds)
        self.reader.seconds = seconds

    @property
    def uuid(self) -> PeerId:
        return self.host.machine.identity

    @property
    def name(self) -> str:
        return self.host.machine.name

    @property
    def peers(self) -> Roster:
        """The peers that this node regards as present."""
        return self.host.roster

    @property
    def alive(self) -> bool:
        """Whether the node runs: it was started, and has neither stopped nor died."""
        return self.host.lifecycle is Lifecycle.RUNNING

    @property
    def address(self) -> str:
        """The first address of the node's computer."""
        return next(iter(self.box.ports.values())).address

    def address_for(self, other: SimNode) -> str:
        """The address at which ``other`` can reach this node: the one in a shared network segment, if there is one."""
        way = self.world.network.topology.way
        addresses = (port.address for port in self.box.ports.values() if other.box.leads_to(port.segment))
        return next((address for address in addresses if way(other.box, address)), self.address)

    @property
    def box(self) -> Box:
        """The simulated computer on which the node runs."""
        return self.host.box

    @property
    def limits(self) -> Limits:
        return self.host.profile.config.limits

    @property
    def machine(self) -> NodeMachine:
        """The protocol code and state of the node."""
        return self.host.machine

    @property
    def driver(self) -> Driver:
        return self.host.driver

    @property
    def transport(self) -> SimTransport:
        return self.host.transport

    # -- faults --------------------------------------------------------------------------------------------------

    def kill(self) -> None:
        """Kill the node's process; its peers get no goodbye. Its computer stays on, and refuses connections to the
        node.
        """
        self.host.kill()

    def stall(self, seconds: float | None = None) -> None:
        """Pause the node's process for some seconds, or until ``resume``. Messages to the node wait, and its clock goes
        on.
        """
        self.host.stall()
        self.world.timed_faults.begin(("stalled", self), seconds, self.resume)

    def resume(self) -> None:
        """Let a paused process continue. If its computer is suspended, the process continues when the computer wakes
        up.
        """
        self.world.timed_faults.forget(("stalled", self))
        if self.box.power is not Power.SUSPENDED:
            self.host.resume()

    def __repr__(self) -> str:
        return f"<SimNode {self.name} {self.uuid.short}>"
