"""A virtual network for tests of services: state machines in virtual time, with lost messages, cuts and restarts.

    network = Network(seed=3, loss=0.05)
    one, other = network.add(Store()), network.add(Store())
    one.service.put("a", "1")
    network.run_for(5)
    assert other.service.get("a") == "1"

The network calls the methods of a ``ServiceMachine`` as the ``Runner`` of a real node does. A simulated minute takes
milliseconds, and the same seed repeats the same history.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable
from itertools import combinations
from random import Random
from typing import Any, Final, TypeAlias

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.custom_protocol import CustomServices
from zyre.services.machine import Frames, ServiceMachine
from zyre.services.service import Service

__all__ = ["Member", "Network"]

AnyMember: TypeAlias = "Member[Any]"
Members: TypeAlias = "AnyMember | Iterable[AnyMember]"

#: Seconds of silence after which a peer counts as gone, as in ``Timing.expired``.
_EXPIRY_TIMEOUT: Final = 10.0
#: Maximum delay in seconds until both sides notice a lost message, or until the other members notice a crashed process.
_MAX_DETECTION_DELAY: Final = 1.0
#: Timers fire this many seconds late. Otherwise, rounding errors could make a timer fire just before the member's own
#: clock has reached the timeout.
_TIMER_DELAY: Final = 1e-6
#: The group that all members with a ``Service`` join.
_GROUP: Final = "TEST"
#: If a machine has this many timeouts in a row without time passing, it is in a busy loop, and the test fails.
_MAX_CONSECUTIVE_TIMEOUTS: Final = 1000


class Member[M: "Service | ServiceMachine"]:
    """A node in a ``Network``, with one service."""

    service: M
    """The object that was passed to the network."""
    machine: ServiceMachine
    """The state machine of the service."""

    def __init__(self, network: Network, name: str, peer: PeerId, groups: Iterable[str], computer: int) -> None:
        self.name = name
        self.peer = peer
        """The identity under which the other members know this one."""
        self.groups = frozenset(groups)
        self.is_running = True
        self.after: Callable[[float], object] | None = None
        """Called with the time whenever the service has processed something, like ``after`` of a ``Runner``."""
        self._network = network
        self._computer = computer
        self._shown = self._set_at = 0.0
        self._speed = 1.0
        self._ways: dict[PeerId, _Way] = {}
        """For each other member, the latest connection on which this member sends to it."""
        self._known: dict[PeerId, _Way] = {}
        """The peers that the service has been notified of, each with the connection on which its messages arrive."""
        self._alarm = NEVER
        """The time at which ``_handle_timeout`` is planned."""
        self._timeouts = 0
        self._delayed: list[tuple[Callable[..., object], tuple[Any, ...]]] | None = None
        """The events that are held back until the simulated computer wakes up, or None while it is awake."""

    def __repr__(self) -> str:
        return f"<Member {self.name}>"

    @property
    def is_asleep(self) -> bool:
        """Whether the computer of this member sleeps; see ``Network.pause``."""
        return self._delayed is not None

    def now(self) -> float:
        """The time on the clock of this member, for the methods of its service. The clocks of all members differ, as
        those of real computers do."""
        return self._shown + (self._network.now - self._set_at) * self._speed

    def set_clock(self, time: float, speed: float = 1.0) -> None:
        """Let the clock of this member show ``time``, and run ``speed`` times as fast as the true time."""
        self._shown, self._set_at, self._speed = time, self._network.now, speed

    def _true_time(self, time: float) -> float:
        """The network's time when the clock of this member shows ``time``."""
        return self._set_at + (time - self._shown) / self._speed


class _Way:
    """One direction of a connection. It begins with a simulated HELLO, and everything on it arrives in order."""

    __slots__ = ("groups", "has_loss", "is_open", "last", "source", "target")

    def __init__(self, source: AnyMember, target: AnyMember) -> None:
        self.source = source
        self.target = target
        self.groups: frozenset[str] = frozenset()
        """The groups of the source, as far as the target has been notified of them."""
        self.is_open = True
        self.last = 0.0
        """The time at which the latest message arrives."""
        self.has_loss = False
        """Whether a call of the target's ``messages_lost`` is already scheduled."""


class Network:
    """Members with services, connected in virtual time.

    - ``loss`` is the share of lost messages. Within a second, ``messages_lost`` is called on both sides.
    - ``delay`` is the longest delay of a message in seconds; most delays are far shorter. It can also be a function
      that returns the delay of a message, and gets its sender and receiver.
    - ``drift`` is the largest error in the speed of clocks. The crystals of computers have up to 1e-4.

    ``loss`` and ``delay`` can be changed at any time. All randomness comes from ``seed``.
    """

    def __init__(
        self,
        seed: int = 0,
        *,
        loss: float = 0.0,
        delay: float | Callable[[AnyMember, AnyMember], float] = 0.02,
        drift: float = 0.0,
    ) -> None:
        self.random = Random(seed)
        """The source of all randomness, also for the choices of a test."""
        self.loss = loss
        self.delay = delay
        self.drift = drift
        self.now = 0.0
        """The true time in seconds since the network was created."""
        self.members: list[AnyMember] = []
        """The running members, in the order in which their computers were added."""
        self.messages = self.bytes = 0
        """The number and total size of the messages that all members have sent, including lost ones."""
        self.on_message: Callable[[AnyMember, AnyMember, Frames], object] | None = None
        """Called with sender, receiver and frames before a message is received."""
        self._planned: list[tuple[float, int, AnyMember | None, Callable[..., object], tuple[Any, ...]]] = []
        """A heap of events: time, serial number, the member that is concerned, function and arguments."""
        self._serial = 0
        self._computers = 0
        self._cuts: set[frozenset[int]] = set()

    # -- members -----------------------------------------------------------------------------------------------------

    def add[M: Service | ServiceMachine](
        self, service: M | Callable[[Member[M]], M], name: str = "", groups: Iterable[str] = (), *, late: float = 0.0
    ) -> Member[M]:
        """Start a node with a service, and connect it to all others.

        If a state machine needs the identity or the clock of its node, pass a function instead: it gets the new member,
        and returns the machine. With ``late``, the service starts that many seconds after the node, and messages that
        arrive for it before then are dropped.
        """
        self._computers += 1
        identity = PeerId.parse(self.random.randbytes(16))
        member: Member[M] = Member(self, name or f"node {self._computers}", identity, groups, self._computers)
        member.set_clock(self.random.uniform(0.0, 1e6), 1.0 + self.random.uniform(-self.drift, self.drift))
        if late:
            member._delayed = []
            self.call_later(late, self._begin, member)
        return self._start(member, service)

    def restart[M: Service | ServiceMachine](
        self, member: AnyMember, service: M | Callable[[Member[M]], M], *, same_identity: bool = False
    ) -> Member[M]:
        """Restart a node on its computer, and return the new member. It gets a new identity, unless ``same_identity``
        is true. If the node is still running, it is killed first; for a clean shutdown, call ``stop`` before."""
        if member.is_running:
            self.kill(member)
        identity = member.peer if same_identity else PeerId.parse(self.random.randbytes(16))
        again: Member[M] = Member(self, member.name, identity, member.groups, member._computer)
        again.set_clock(member.now(), member._speed)
        return self._start(again, service)

    def _start[M: Service | ServiceMachine](
        self, member: Member[M], service: M | Callable[[Member[M]], M]
    ) -> Member[M]:
        self._settle_all()
        made: Any = service if isinstance(service, (Service, ServiceMachine)) else service(member)
        member.service = made
        if isinstance(made, Service):
            member.groups |= {_GROUP}
            member.machine = machine = CustomServices(member.peer, member.now, is_strict=True)
            machine.start(made, _GROUP, member.now())
        else:
            member.machine = made
        for other in self.members:
            self._connect(member, other)
        self.members.append(member)
        self.members.sort(key=lambda member: member._computer)
        return member

    def _begin(self, member: AnyMember) -> None:
        """Start a service that was added with ``late``, and drop the messages that have arrived for it until now."""
        member._delayed = [event for event in member._delayed or () if event[0] != self._receive]
        self._wake(member, was_silent=False)

    def stop(self, member: AnyMember) -> None:
        """End a node. The others get its last messages and its goodbye."""
        for way in self._end(member):
            self._pass(way, self._exit, way)

    def kill(self, member: AnyMember) -> None:
        """End the process of a node. The others notice it within a second, and may not get its last messages."""
        for way in self._end(member):
            way.is_open = self.random.random() < 0.5
            self._plan(self.now + self.random.random() * _MAX_DETECTION_DELAY, way.target, self._exit, way)

    def _end(self, member: AnyMember) -> list[_Way]:
        """End a member, and return its open connections, on which the other members will notice that it is gone."""
        self._settle_all()
        self.members.remove(member)
        member.is_running = False
        return [way for way in member._ways.values() if way.is_open]

    def join(self, member: AnyMember, group: str) -> None:
        """Let a member join a group."""
        self._set_groups(member, member.groups | {group})

    def leave(self, member: AnyMember, group: str) -> None:
        """Let a member leave a group."""
        self._set_groups(member, member.groups - {group})

    def _set_groups(self, member: AnyMember, groups: frozenset[str]) -> None:
        self._settle_all()
        member.groups = groups
        for way in member._ways.values():
            self._pass(way, self._report_groups, way, groups)

    # -- faults ------------------------------------------------------------------------------------------------------

    def cut(self, one: Members, other: Members, *, unnoticed: float = 0.0) -> None:
        """Partition the network between ``one`` and ``other``, each of which is a member or several. Messages in flight
        are lost.

        By default, the services are notified at once that the peer has exited. With ``unnoticed``, they are notified
        about that many seconds later that the peer fell silent. If the partition heals before then, ``messages_lost``
        is called instead.
        """
        self._settle_all()
        others = [other] if isinstance(other, Member) else list(other)
        for here in [one] if isinstance(one, Member) else one:
            for there in others:
                self._cuts.add(frozenset((here._computer, there._computer)))
                if here.is_running and there.is_running:
                    for way in (here._ways.get(there.peer), there._ways.get(here.peer)):
                        if way is not None and way.is_open:
                            self._lose_sight(way, unnoticed)

    def _lose_sight(self, way: _Way, unnoticed: float) -> None:
        way.is_open = False
        if unnoticed:
            noticed = self.now + unnoticed * self.random.uniform(0.9, 1.1)
            self._plan(noticed, way.target, self._fall_silent, way)
            self._plan(self.now + 2 * _MAX_DETECTION_DELAY, way.target, self._report_late, way)
        else:
            self._plan(self.now, way.target, self._exit, way)

    def heal(self) -> None:
        """End all cuts."""
        self._settle_all()
        cuts, self._cuts = self._cuts, set()
        for one, other in combinations(self.members, 2):
            if frozenset((one._computer, other._computer)) in cuts:
                self._connect(one, other)

    def reset(self, one: AnyMember, other: AnyMember) -> None:
        """Break the connection between two members, and reconnect them at once. Messages in flight are lost."""
        self._settle_all()
        self._connect(one, other)

    def pause(self, member: AnyMember, seconds: float) -> None:
        """Suspend the computer of a member for ``seconds``. Its clock keeps running.

        If the pause lasts more than ten seconds, the services of the other members are notified that the member fell
        silent. The suspended member does not notice that, and only gets a call of ``messages_lost`` when it wakes up.
        """
        self._settle_all()
        if member._delayed is not None:
            raise ValueError(f"{member!r} sleeps already")
        member._delayed = []
        if seconds > _EXPIRY_TIMEOUT:
            for way in member._ways.values():
                self._plan(self.now + _EXPIRY_TIMEOUT, way.target, self._fall_silent, way)
        self._plan(self.now + seconds, None, self._wake, member, seconds > _EXPIRY_TIMEOUT)

    def _wake(self, member: AnyMember, was_silent: bool) -> None:
        delayed, member._delayed = member._delayed or (), None
        for action, arguments in delayed:
            if member.is_running:
                action(*arguments)
                self._settle(member)
        if was_silent and member.is_running:
            for other in self.members:
                if other is not member:
                    self._connect(member, other)

    # -- time --------------------------------------------------------------------------------------------------------

    def run_for(self, seconds: float) -> None:
        """Let ``seconds`` of virtual time pass."""
        self._settle_all()
        end = self.now + seconds
        planned = self._planned
        while planned and planned[0][0] <= end:
            when, _, member, action, arguments = heapq.heappop(planned)
            if when > self.now:
                self.now = when
            if member is None:
                action(*arguments)
                self._settle_all()
            elif member._delayed is not None:
                member._delayed.append((action, arguments))
            elif member.is_running:
                action(*arguments)
                self._settle(member)
        self.now = end

    def call_later(self, seconds: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call a function after ``seconds`` of virtual time, such as a program that uses a service."""
        self._plan(self.now + seconds, None, action, *arguments)

    def _plan(self, when: float, member: AnyMember | None, action: Callable[..., object], *arguments: Any) -> None:
        """Schedule an event. If it concerns a member, it is dropped if the member has stopped, and held back while the
        member is suspended."""
        self._serial += 1
        heapq.heappush(self._planned, (when, self._serial, member, action, arguments))

    def _settle_all(self) -> None:
        """Send the messages and schedule the timers that result from the test's direct calls to the services."""
        for member in self.members[:]:
            if member._delayed is None:
                self._settle(member)

    def _settle(self, member: AnyMember) -> None:
        """Do what a ``Runner`` does after each call of a service: send its messages, and plan its next timeout."""
        service = member.machine
        service.before_sending(member.now())
        if service.outbox:
            messages = service.outbox[:]
            service.outbox.clear()
            for peer, frames in messages:
                self._send(member, peer, frames)
        if member.after is not None:
            member.after(member.now())
        due = service.next_timeout
        if due < NEVER:
            when = max(self.now, member._true_time(due)) + _TIMER_DELAY
            if when < member._alarm:
                member._alarm = when
                self._plan(when, member, self._handle_timeout, member, when)

    def _handle_timeout(self, member: AnyMember, planned: float) -> None:
        if member._alarm != planned:  # an earlier timeout has replaced this one
            return
        member._alarm = NEVER
        now = member.now()
        if member.machine.next_timeout <= now:
            member.machine.handle_timeout(now)
            member._timeouts = member._timeouts + 1 if member.machine.next_timeout <= now else 0
            if member._timeouts == _MAX_CONSECUTIVE_TIMEOUTS:
                raise RuntimeError(
                    f"{member.name} would keep its processor busy: after {_MAX_CONSECUTIVE_TIMEOUTS} calls of "
                    "handle_timeout, next_timeout is still not later than now"
                )

    # -- connections -------------------------------------------------------------------------------------------------

    def _connect(self, one: AnyMember, other: AnyMember) -> None:
        """Connect two members, or replace their connection."""
        if frozenset((one._computer, other._computer)) in self._cuts:
            return
        for source, target in ((one, other), (other, one)):
            if (former := source._ways.get(target.peer)) is not None:
                former.is_open = False
            way = source._ways[target.peer] = _Way(source, target)
            self._pass(way, self._receive_hello, way, source.groups)

    def _pass(self, way: _Way, action: Callable[..., object], *arguments: Any) -> None:
        """Schedule ``action`` at the receiving end of a connection, after a network delay and after everything that was
        sent on it before."""
        delay = self.delay(way.source, way.target) if callable(self.delay) else self.delay * self.random.random() ** 3
        way.last = max(self.now + delay, way.last)
        self._plan(way.last, way.target, action, *arguments)

    def _send(self, source: AnyMember, peer: PeerId, frames: Frames) -> None:
        known = source._known.get(peer)
        if known is None:
            return
        self.messages += 1
        self.bytes += sum(map(len, frames))
        way = source._ways[peer]
        if not way.is_open or way.target is not known.source:
            # The connection is closed, or leads to a process that has been replaced, so the message is lost. The
            # service will learn of that when the peer reconnects or exits.
            return
        if self.random.random() >= self.loss:
            self._pass(way, self._receive, way, frames)
            return
        for lossy in (way, known.source._ways[source.peer]):
            if not lossy.has_loss:
                lossy.has_loss = True
                noticed = max(self.now + self.random.random() * _MAX_DETECTION_DELAY, lossy.last)
                self._plan(noticed, lossy.target, self._report_loss, lossy)

    def _receive(self, way: _Way, frames: Frames) -> None:
        source, target = way.source, way.target
        if way.is_open and target._known.get(source.peer) is way:
            if self.on_message is not None:
                self.on_message(source, target, frames)
            target.machine.receive(source.peer, frames, target.now())

    def _report_loss(self, way: _Way) -> None:
        way.has_loss = False
        target = way.target
        if way.is_open and target._known.get(way.source.peer) is way:
            target.machine.messages_lost(way.source.peer, target.now())

    def _report_late(self, way: _Way) -> None:
        target = way.target
        if target._known.get(way.source.peer) is way:
            target.machine.peer_is_late(way.source.peer, target.now())
            self._plan(self.now + _MAX_DETECTION_DELAY, target, self._report_late, way)

    def _receive_hello(self, way: _Way, groups: frozenset[str]) -> None:
        """Deliver the start of a connection: notify the target of a peer that is new, has restarted, or has
        reconnected."""
        if not way.is_open:
            return
        source, target = way.source, way.target
        known = target._known.get(source.peer)
        if known is not None and known.source is not source:
            if not source.is_running:
                # This is a delayed HELLO from a process that has since been replaced by a restart.
                return
            self._exit(known)
            known = None
        target._known[source.peer] = way
        if known is None:
            way.groups = groups
            target.machine.peer_entered(source.peer, source.name, groups, target.now())
        else:
            way.groups = known.groups
            self._report_groups(way, groups)
            target.machine.messages_lost(source.peer, target.now())

    def _report_groups(self, way: _Way, groups: frozenset[str]) -> None:
        peer, target = way.source.peer, way.target
        if way.is_open and target._known.get(peer) is way:
            for group in sorted(groups - way.groups):
                target.machine.peer_joined(peer, group, target.now())
            for group in sorted(way.groups - groups):
                target.machine.peer_left(peer, group, target.now())
            way.groups = groups

    def _exit(self, way: _Way) -> None:
        if self._forget(way):
            way.target.machine.peer_exited(way.source.peer, way.target.now())

    def _fall_silent(self, way: _Way) -> None:
        if way.source._ways.get(way.target.peer) is way and self._forget(way):
            way.target.machine.peer_fell_silent(way.source.peer, way.target.now())

    def _forget(self, way: _Way) -> bool:
        """Remove the sender of a connection from the receiver's peers. Returns False if it was already removed or
        replaced."""
        peer, target = way.source.peer, way.target
        known = target._known.get(peer)
        if known is None or known.source is not way.source:
            return False
        del target._known[peer]
        return True
