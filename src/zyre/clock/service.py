"""``node.clock``: the same time on all nodes."""

from __future__ import annotations

import logging
import math
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from zyre.clock.barriers import Key, Wait, barrier_item
from zyre.clock.events import Jumped, event_of
from zyre.clock.machine import GROUP
from zyre.clock.schedule import Timed
from zyre.clock.tree_clock import TreeClock
from zyre.core.admission.trust import WHOLE_NODE
from zyre.core.host import Host, require_started, why_not
from zyre.core.messaging.outcome import Outcome
from zyre.core.timers import NEVER
from zyre.engine.node_host import NodeHost
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.held_events import HeldEvents
from zyre.errors import BarrierBroken, InvalidConfig, NodeStopped, RecvTimeout, UsageError
from zyre.identity import PeerId
from zyre.services.ending import PEER_TIMEOUT, End, Rest, Steps, Work, counted
from zyre.services.feed import Feed
from zyre.services.group_admission import is_admitted
from zyre.services.group_limit import GroupLimit
from zyre.services.meeting.absence import add_refusal
from zyre.services.meeting.pairing_hint import PairingHint, is_unpaired
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.tree.uses import uses_of
from zyre.services.trust import advice_on_members, open_item, require_flag
from zyre.support.deadline import deadline_of, seconds_until
from zyre.valid_names import check_group, check_text
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import SILENCE, checkpoint, explain_wait, new_async_parker, take_in_task

if TYPE_CHECKING:
    from zyre.clock.system_time import SystemTime
    from zyre.roster import Peer

__all__ = ["Clock", "ClockPeer", "clock_of"]

#: ``sleep_until`` waits at most this number of seconds at once, and then reads the clock again, because the clock may
#: have been corrected.
_MAX_SLEEP_SECONDS: Final = 1.0
#: A message for a certain moment is put into the event queue this number of seconds early. A busy computer needs
#: several milliseconds to wake the program's thread, which then waits for the exact moment itself.
_AHEAD: Final = 0.02
#: Seconds that ``lead_time`` adds to the duration of the transmission, because nodes need time to process a message.
_PROCESSING: Final = 0.02
#: Assumed round trip in seconds to a peer that was not measured yet.
_DEFAULT_ROUND_TRIP: Final = 0.1
#: Maximum number of nodes at one barrier. Each node sends the list of all arrivals to the others, so the traffic grows
#: steeply with the number of nodes.
_MAX_BARRIER_NODES: Final = 1000
#: If a program gives a time that is further from now than this number of seconds, the call fails: it is probably a
#: mistake.
_YEAR: Final = 366 * 86400.0
#: Seconds between two comparisons with the clock of the operating system.
_SYSTEM_CLOCK_POLL_INTERVAL: Final = 8.0

#: Seconds for which an ending node waits for a receiver to adopt its timescale, before it hands over its messages.
_TIMESCALE_TIMEOUT: Final = 0.5

_log = logging.getLogger("zyre")


class ClockPeer(NamedTuple):
    """Another node that runs a clock, as this node knows it."""

    peer: PeerId
    name: str
    reference: PeerId
    """The node with the clock that this peer follows."""
    error: float
    """The largest possible error of this peer's clock in seconds, according to its last report."""
    round_trip: float | None
    """Duration of the last request to this peer in seconds; None if there was none."""


class Clock:
    """The cluster's clock on one node: see ``node.clock``. Its methods may be called from any thread."""

    def __init__(self, node: ServiceNode) -> None:
        host = self._host = runtime_of(node).host
        if host.lifecycle.over:
            raise why_not(host.lifecycle, "clock")
        self._local = host.unadjusted_time
        is_real = isinstance(host, NodeHost)
        born = time.time() if is_real else host.now()  # simulations must be reproducible
        # Real nodes use ``time.sleep``, because it is more precise than a parker. It cannot be interrupted, which is
        # acceptable because each sleep lasts a second at most.
        self._sleep: Callable[[float], object] = time.sleep if is_real else self._park
        me = node.uuid
        self._limit = GroupLimit(node, "group.barrier")
        self._has_joined = False
        self._hint = PairingHint(node, "")
        self._machine = TreeClock(
            me,
            me.octets[:8],
            born,
            self._local(),
            self._local,
            self._guests_at,
            self._is_large,
            self._has_other_time,
            uses_of(node),
        )
        self._event_queue: EventQueue | None = None
        """The event queue of the node, in which messages can wait for their moments; None in simulations."""
        if isinstance(host, NodeHost):
            self._event_queue = host.event_queue
            self._event_queue.held = HeldEvents(self.now)
            # Only the event queue can hold a message back. A subscription would deliver it at once.
            runtime = runtime_of(node)
            self._machine.schedule.ahead = lambda group: 0.0 if group and runtime.subscriptions_of(group) else _AHEAD
        self._system: SystemTime | None = None
        """The clock of the operating system, if this node follows it."""
        self._next_measurement = NEVER
        self._has_warned = self._has_reported_drop = False
        if is_real and runtime_of(node).config.clock == "system":
            from zyre.clock.system_time import SystemTime  # imported here, because ctypes loads slowly

            self._system = SystemTime(self._local, runtime_of(node).config.clock_error)
            self._next_measurement = self._local()
        self._places: list[_Place[Any]] = []
        """The threads and tasks that wait for the clock."""
        self._runner = Runner(host, self._machine, self._after)
        runtime_of(node).last_messages.add_work(Work.SCHEDULED_MESSAGES, self._rest)
        with self._runner.use() as machine:
            machine.open()

    def _is_large(self) -> bool:
        """Whether the cluster is large. The number of listed peers is checked first because it is cheap, whereas the
        second check needs the roster, which is copied after each change."""
        return len(self._host.machine.directory.listed) > self._limit.max_members or self._limit.is_large_cluster()

    def _guests_at(self, barrier: Key) -> list[PeerId]:
        guests = (peer for peer in self._host.roster.in_group(barrier[0]) if peer.via is not None)
        return [guest.uuid for guest in guests if self._may_wait(guest, barrier)]

    def _may_wait(self, peer: Peer, barrier: Key) -> bool:
        return is_admitted(self._host, peer, barrier[0]) or barrier_item(barrier) in self._host.machine.trust.opened

    def _has_other_time(self, party: PeerId) -> bool:
        roster = self._host.roster
        peer = roster.get(party)
        if peer is not None and peer.via is not None:  # a guest has the time of its gateway
            peer = roster.get(peer.via)
        return peer is not None and is_unpaired(self._host, peer)

    def _rest(self, end: End) -> Steps:
        """Wait until this node's scheduled messages are sent, or are with receivers that can hold them."""
        began, last_moment = self._host.now(), None
        while True:
            with self._runner.use() as machine:
                if not end.is_orderly or self._host.now() > began + _TIMESCALE_TIMEOUT:
                    machine.hand_over(is_ending=True)
                own = machine.schedule.own()
            roster = self._host.roster
            # A member that is gone needs no shouts.
            own = [message for message in own if not message.group or roster.get(message.peer)]
            if not own:
                return
            last_moment = last_moment or max(message.moment for message in own)
            is_coming = self.now() < last_moment and any(roster.get(message.peer) for message in own)
            names = ", ".join(sorted({message.name for message in own}))
            what = f"{counted(len(own), 'message')} with at= for {names}"
            yield Rest(what, self.now() if is_coming else None, PEER_TIMEOUT)

    def _after(self, now: float) -> None:
        """Called after each change of the state machine, in the thread that has changed it."""
        machine = self._machine
        if machine.was_large and not self._has_joined:
            self._has_joined = True
            with suppress(NodeStopped):
                self._host.join(GROUP, "clock", WHOLE_NODE)
        while machine.due:
            self._deliver(machine.due.pop(0))
        if now >= self._next_measurement:
            self._measure(now)
        machine.wake_at = min(self._local() + self._release(), self._next_measurement)
        while machine.jumps:
            self._put(Jumped(machine.me, self._host.machine.name, machine.jumps.pop(0)))
        if machine.schedule.dropped and not self._has_reported_drop:
            self._has_reported_drop = True
            _log.warning(
                "a message with at= was dropped, because too many wait for their moments or a peer's queue is full. "
                "node.clock.dropped counts further ones; send fewer, or closer to their moments"
            )
        for place in self._places[:]:
            place.check()

    def _measure(self, now: float) -> None:
        """Compare the clock with that of the operating system."""
        assert self._system is not None
        self._next_measurement = now + _SYSTEM_CLOCK_POLL_INTERVAL
        bounds = self._system.measure()
        if bounds is not None:
            self._machine.follow_system(*bounds, now)
        elif not (self._machine.has_system_time or self._has_warned):
            self._has_warned = True
            _log.warning(
                "the clock of this computer is not synchronised, so node.clock follows the other nodes until it is; "
                "'timedatectl' shows the state (chrony needs the setting rtcsync)"
            )

    def _deliver(self, message: Timed) -> None:
        if not message.is_ours:
            self._give(message)
            return
        sending, peer, group, content = self._host.sending, message.peer, message.group, message.content
        try:
            outcome = sending.shout_to_nowait(peer, group, content) if group else sending.whisper_nowait(peer, content)
        except NodeStopped:
            return
        self._machine.schedule.dropped += outcome is not Outcome.SENT

    def _give(self, message: Timed) -> None:
        """Pass a message to the program: at its moment or, if that has passed, now."""
        if self._event_queue is None or message.late:
            self._put(event_of(message))
            return
        with suppress(NodeStopped), self._host.calling("clock"):
            self._event_queue.hold(message.moment, event_of(message))

    def _release(self) -> float:
        """Wake the program if messages have reached their moment, and no thread waits for them. Returns the number of
        seconds after which this method must be called again."""
        queue = self._event_queue
        moved, self._machine.moved = self._machine.moved, 0.0
        if queue is not None and queue.held:
            if moved < 0:  # shift only for a backward jump: after a forward jump, a reader may have taken the messages
                queue.held.move(moved)
            with suppress(NodeStopped), self._host.calling("clock"):
                return queue.release()
        return NEVER

    def _put(self, event: object) -> None:
        """Add an event to the program's queue."""
        queue: Any = self._host.event_queue
        with suppress(NodeStopped), self._host.calling("clock"):
            queue.put([event])

    # -- reading -------------------------------------------------------------------------------------------------------

    def now(self) -> float:
        """Return the time in seconds: the same on all nodes, within ``error``. It never goes back, unless two clusters
        merge.

        It is close to ``time.time()`` when the cluster starts, and does not follow later changes of that clock.
        """
        local = self._local()
        for until, at, value, speed in self._machine.reading.segments:
            if local < until:
                return value + (local - at) * speed
        raise AssertionError("the last segment has no end")

    @property
    def error(self) -> float:
        """The largest possible difference in seconds between ``now()`` and the time of the ``reference``. Infinite
        while the clock is not ``settled``."""
        return self._machine.reading.error(self._local()) if self._machine.settled else math.inf

    @property
    def settled(self) -> bool:
        """Whether the node had time to meet others and to follow their clock. False for up to two seconds after the
        first use of ``node.clock``, and a few more if hundreds of nodes begin together."""
        return self._machine.settled

    @property
    def reference(self) -> PeerId:
        """The identity of the node that sets the time: all others follow its clock. It may be this node."""
        return self._machine.reference

    @property
    def timescale(self) -> str:
        """A text that identifies the cluster's timescale. It changes only when two clusters merge."""
        return self._machine.timescale.hex()

    @property
    def age(self) -> float:
        """Age of the cluster's timescale in seconds."""
        return self.now() - self._machine.born

    @property
    def peers(self) -> tuple[ClockPeer, ...]:
        """The peers that run a clock, too. In a large cluster, only those that have talked to this node."""
        with self._runner.use() as machine:
            return tuple(
                ClockPeer(peer, machine.names[peer], about.reference, about.error, machine.round_trips.get(peer))
                for peer, about in machine.standings.items()
            )

    def lead_time(self, group: str) -> float:
        """Return how many seconds early a message for a certain moment should be sent to the group, so that it reaches
        all members in time."""
        members = [peer.uuid for peer in self._host.roster.in_group(check_group(group))]
        with self._runner.use() as machine:
            trips = machine.measure(members, self._local())
        return _PROCESSING + max((_DEFAULT_ROUND_TRIP if trip is None else trip for trip in trips), default=0.0)

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Keep the time from jumping inside the ``with`` block, for example during a recording. If clusters merge in
        that time, the clock jumps at the end of the block."""
        with self._runner.use() as machine:
            machine.hold(self._local())
        try:
            yield
        finally:
            with self._runner.use() as machine:
                machine.release(self._local())

    # -- acting together -----------------------------------------------------------------------------------------------

    def send(self, peers: Collection[PeerId], group: str, content: tuple[bytes, ...], moment: float) -> int:
        """Send a message that the receiving programs get at ``moment``; see ``Node.whisper``. Returns the number of
        peers for which it was accepted.

        A peer that has not used ``node.clock``, or a plain 36/ZRE node, cannot hold a message until it is due. For such
        a peer, this node holds the message and sends it at ``moment``. An orderly end waits for that.
        """
        self.check("at", moment)
        roster = self._host.roster
        known = [found for peer in peers if (found := roster.get(peer)) is not None]
        if not group:
            with self._runner.use() as machine:
                return machine.send_timed([(peer.uuid, peer.name) for peer in known], group, content, moment)
        # Guests get a shout through their gateway, the node that represents them. If the gateway got the message early,
        # it would hold it for its own program, and not forward it. So the message is sent to a gateway only when it is
        # due.
        gateways = {peer.via for peer in known if peer.via is not None}
        receivers = Counter(peer.uuid if peer.via is None else peer.via for peer in known)
        names = {peer.uuid: peer.name for peer in known}
        with self._runner.use() as machine:
            return sum(
                count
                * machine.send_timed([(node, names.get(node, ""))], group, content, moment, waits=node in gateways)
                for node, count in receivers.items()
            )

    @property
    def dropped(self) -> int:
        """Number of messages for a certain moment that were lost, because too many were waiting or a queue was full."""
        return self._machine.schedule.dropped

    def barrier(self, group: str, name: str, size: int, timeout: float | None = None, *, open: bool = False) -> float:
        """Wait until ``size`` nodes wait at this barrier, and return a common start time; see ``Group.barrier``."""
        return run(self._barrier_for(None, group, name, size, timeout, blocking(self._host), is_open=open))

    async def barrier_async(
        self, group: str, name: str, size: int, timeout: float | None = None, *, open: bool = False
    ) -> float:
        """Like ``barrier``, for a task of asyncio or trio."""
        await checkpoint()
        return await self._barrier_for(None, group, name, size, timeout, is_open=open)

    async def _barrier_for(
        self,
        guest: PeerId | None,
        group: str,
        name: str,
        size: int,
        timeout: float | None,
        new_parker: NewParker = new_async_parker,
        *,
        is_open: bool = False,
    ) -> float:
        """Wait at a barrier as this node, or in the name of one of its guests."""
        now = self._host.now
        deadline = deadline_of(now, timeout)
        key = self._approach(group, name, size, is_open)
        try:
            await self._settle(timeout, new_parker)
        except RecvTimeout:
            raise self._broken(key, self._machine.barriers.alone(size)) from None
        with self._barrier(key, size, guest) as (place, wait):
            if timeout is None and guest is None:
                with suppress(RecvTimeout):
                    return await take_in_task(place.get_nowait, place, now, SILENCE, new_parker)
                self._explain(key, wait)
            try:
                return await take_in_task(place.get_nowait, place, now, seconds_until(now, deadline), new_parker)
            except RecvTimeout:
                if wait.start == NEVER:
                    raise
            # The timeout has expired, but the start is already decided, and other nodes may rely on it. So do not break
            # the barrier, and wait for the result, which takes at most 0.2 s more.
            return await take_in_task(place.get_nowait, place, now, None, new_parker)

    def _approach(self, group: str, name: str, size: int, is_open: bool) -> Key:
        if isinstance(size, bool) or not isinstance(size, int) or not 1 <= size <= _MAX_BARRIER_NODES:
            raise InvalidConfig(
                f"size is {size!r}; it must be the number of nodes that wait, from 1 to {_MAX_BARRIER_NODES}"
            )
        key = check_group(group), check_text("barrier", name)
        require_started(self._host, "barrier")
        if self._limit.is_large_cluster():  # count ``size``, too, because some nodes may not have joined yet
            self._limit.require_count(group, max(self._limit.count(group), size - 1 - len(self._guests_at(key))))
        if require_flag(is_open):
            open_item(self._host, *barrier_item(key))
        self._host.join(group)
        return key

    @contextmanager
    def _barrier(self, key: Key, size: int, guest: PeerId | None = None) -> Iterator[tuple[_Place[float], Wait]]:
        with self._runner.use() as machine:
            wait = machine.barriers.enter(key, size, self.now(), guest)
        if wait is None:
            raise UsageError(f"this node waits at the barrier {key[1]!r} already")
        try:
            with self._place(lambda: wait.start if wait.is_over else None) as place:
                yield place, wait
        except RecvTimeout:
            raise self._broken(key, wait) from None
        finally:
            with self._runner.use() as machine:
                machine.barriers.leave(key, wait, self.now(), guest)
        if wait.start == NEVER:
            raise self._broken(key, wait)

    def _explain(self, key: Key, wait: Wait) -> None:
        if len(wait.arrivals) < wait.size:
            explain_wait(self._broken(key, wait))

    def _broken(self, key: Key, wait: Wait) -> BarrierBroken:
        members = self._host.roster.in_group(key[0])
        missing = tuple(sorted(peer.name for peer in members if peer.uuid not in wait.arrivals))
        if len(wait.arrivals) >= wait.size:  # all nodes have arrived, but one gave up before it knew of all arrivals
            missing = ()
        nodes = self._host.roster.nodes.in_group(key[0])
        advice = advice_on_members(nodes, (peer for peer in nodes if not self._may_wait(peer, key)))
        error = BarrierBroken(*key, len(wait.arrivals), wait.size, missing, advice)
        if len(wait.arrivals) + len(missing) < wait.size:  # a node is not in the group, or not in the cluster
            add_refusal(error, self._host.statistics().violations)
        return error

    # -- waiting -------------------------------------------------------------------------------------------------------

    def wait(self, timeout: float | None = None) -> float:
        """Wait until the clock is ``settled``, and return the time. Raises RecvTimeout, NodeNotStarted,
        NodeStopped."""
        run(self._settle(timeout, blocking(self._host)))
        self._hint.give_if_alone("this node's clock")
        return self.now()

    async def wait_async(self, timeout: float | None = None) -> float:
        """Like ``wait``, for a task of asyncio or trio."""
        await checkpoint()
        await self._settle(timeout, new_async_parker)
        self._hint.give_if_alone("this node's clock")
        return self.now()

    async def _settle(self, timeout: float | None, new_parker: NewParker) -> None:
        with self._place(lambda: self.settled or None) as place:
            await take_in_task(place.get_nowait, place, self._host.now, timeout, new_parker)

    @contextmanager
    def _place[T](self, condition: Callable[[], T | None]) -> Iterator[_Place[T]]:
        require_started(self._host, "clock.wait")
        place = _Place(self._host, condition)
        with self._runner.use():  # leaving this block evaluates the condition for the first time
            self._places.append(place)
        try:
            yield place
        finally:
            self._places.remove(place)

    def check(self, name: str, moment: object) -> None:
        """Raise InvalidConfig if the argument ``name`` is not a plausible time of this clock. Typical mistakes are a
        duration, or a time in milliseconds."""
        if isinstance(moment, bool) or not isinstance(moment, (int, float)):
            problem = ""
        elif not (now := self.now()) - _YEAR < moment < now + _YEAR:  # also NaN
            problem = ", more than a year from now"
        else:
            return
        raise InvalidConfig(
            f"{name} is {moment!r}{problem}; it must be a time of node.clock in seconds, such as node.clock.now() + 0.5"
        )

    def sleep_until(self, moment: float) -> None:
        """Wait until ``now()`` has reached ``moment``. Raises NodeStopped, InvalidConfig."""
        self.check("moment", moment)
        while (left := self._left(moment)) > 0:
            self._sleep(left)

    def _park(self, seconds: float) -> None:
        self._host.new_parker().park(seconds)

    async def sleep_until_async(self, moment: float) -> None:
        """Like ``sleep_until``, for a task of asyncio or trio."""
        self.check("moment", moment)
        await checkpoint()
        while (left := self._left(moment)) > 0:
            await new_async_parker().park(left)

    def _left(self, moment: float) -> float:
        if self._host.lifecycle.over:
            raise NodeStopped("clock.sleep_until")
        return min(moment - self.now(), _MAX_SLEEP_SECONDS)

    def __repr__(self) -> str:
        error = self.error
        place = f"within {error * 1000:.3f} ms of {self.reference.short}"
        return f"<Clock {self.now():.6f} {place if error < float('inf') else 'not synchronized'}>"


class _Place[T](Feed[T]):
    """One thread or task that waits for a result. ``condition`` is called after each change of the clock, and returns
    the result, or None if there is none yet."""

    def __init__(self, host: Host, condition: Callable[[], T | None]) -> None:
        super().__init__(host)
        self._condition = condition

    def check(self) -> None:
        """Evaluate the condition, and end the wait if there is a result. The caller must hold the lock of the state
        machine."""
        if self.is_closed:
            return
        if (result := self._condition()) is not None:
            self.put(result)
        if result is not None or self._host.lifecycle.over:
            self.close(partial(NodeStopped, "clock"))


def clock_of(node: ServiceNode) -> Clock:
    """Return the cluster clock of a node. The first call starts it."""
    return service_of(node, "clock", Clock)
