"""Clock synchronisation: all nodes follow the clock of one node, the *reference*. As in NTP (RFC 1059), a node polls
its source of time with timestamped requests. Unlike in NTP, no server is configured: the nodes choose the reference
among themselves. ``offset`` turns the measurements into error bounds, and ``steering`` corrects the time.

A *timescale* is the common time of the nodes that follow one reference. A node that is alone is its own reference. When
two clusters merge, one of their references asks the other for the time, and decides which timescale continues. The
nodes of the other cluster then switch to that timescale. When a reference is gone, the remaining node with the lowest
UUID takes its place, and continues the timescale with its own clock.

In a small cluster, each node sends a report about its clock (``Here``) to every new peer. In a large cluster, it
reports only to the *anchor*, which is the peer with the lowest UUID among those with a clock. References then discover
each other through the anchor's replies. If many nodes have a clock, only the root of their tree contacts the anchor;
see ``TreeClock``.

In a large cluster, the error adds up over about ten hops of the tree, and settles within 6 s.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import chain
from typing import Final, NamedTuple

from zyre.clock.barriers import Barriers, Key, barrier_item
from zyre.clock.offset import DRIFT, RESOLUTION, Bounds, Tracker
from zyre.clock.schedule import Schedule, Timed
from zyre.clock.steering import JUMP, Segments, jump, local_at, stand_still, steer, time_at
from zyre.clock.wire import (
    CLAIM,
    CODEC,
    GREETING,
    Answer,
    Arrivals,
    Ask,
    Delayed,
    Here,
    Standing,
)
from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine, changed_groups
from zyre.wire.services import CLOCK

__all__ = ["GROUP", "SYSTEM", "ClockMachine", "Reading"]

#: A node begins to follow a new source of time with a burst of this many requests, ``_BURST_INTERVAL`` seconds apart.
#: It takes several samples because the fastest reply gives the most exact time.
BURST: Final = 8
_BURST_INTERVAL: Final = 0.03
#: After the burst, this many requests are sent at intervals of one second.
_REQUESTS_AFTER_BURST: Final = 8
#: Seconds between two requests for the time in steady state, after the burst and the requests at one-second intervals.
POLL_INTERVAL: Final = 8.0
#: Seconds without a reply after which a source of time counts as gone. The first value applies until this node has
#: adopted the source's time, and the second afterwards.
_SOURCE_TIMEOUTS: Final = (3.0, 10.0)
#: Seconds that a new node waits to discover other clocks. Until then, programs cannot rely on its time, which may jump.
_SETTLING_DELAY: Final = 2.0
#: When two clusters merge, the older timescale continues if it is older by at least this many seconds. Otherwise the
#: UUIDs of the two references decide.
_MIN_AGE_DIFFERENCE: Final = 0.5
#: For this number of seconds after a node has become the reference, it still reports the error that its time had
#: before, because some nodes may still follow the former reference.
_HANDOVER: Final = 30.0
#: If this node's clock is ahead by up to this many seconds, it stops until the correct time has reached it. If it is
#: ahead by more, it jumps back.
_MAX_STANDSTILL_SECONDS: Final = 10.0
#: If a timed message comes from a node with another timescale, its delivery time is converted only if the two clocks
#: differ by more than this many seconds. A smaller difference may be just the network delay.
_FAR_APART: Final = 1.0
#: Peers can redirect a node to each other in a loop, without ever giving it the time. After this many redirects, the
#: node delays its next request.
_MAX_REDIRECTS: Final = 4
#: Maximum number of hops from a node to the reference, like the stratum in NTP. A node that is not connected to the
#: reference gets the time through other nodes.
_MAX_HOPS: Final = 4
#: Maximum number of requests that await a reply. If there are more, the oldest request is forgotten.
_MAX_PENDING_REQUESTS: Final = 1000
#: Shortest time in seconds between two requests to a peer that is not this node's source of time.
MIN_PROBE_INTERVAL: Final = 1.0
#: Identifies the timescale of nodes that use their operating system's synchronised clock. It began in 1970, so it is
#: older than all others and always continues.
SYSTEM: Final = b"\0system\0"
#: The group that nodes with a clock join in a large cluster, so that they know each other without connections.
GROUP: Final = "zyre.clock"


class Reading(NamedTuple):
    """The data with which the cluster's time is calculated from the local clock. It is immutable, so threads can read
    the time without a lock."""

    segments: Segments
    bounds: Bounds

    def time(self, local: float) -> float:
        """The cluster's time when the local clock shows ``local``."""
        return time_at(self.segments, local)

    def error(self, local: float) -> float:
        """The largest possible difference between ``time`` and the time of the reference."""
        bounds, apart = self.bounds.moved(local), self.time(local) - local
        return max(apart - bounds.low, bounds.high - apart) + RESOLUTION


class ClockMachine(ServiceMachine):
    """The state machine for the cluster clock of one node.

    ``read`` returns the current time of the local clock. Replies are stamped with it instead of ``now``, because a
    request may have been queued before ``receive`` is called. ``guests`` returns the guests in a group. ``is_large``
    returns whether the cluster is too large to contact every peer.
    """

    service = CLOCK
    has_items = True  # barriers are items; the time itself is only for peers that are admitted to the whole node

    def __init__(
        self,
        me: PeerId,
        timescale: bytes,
        time: float,
        now: float,
        read: Callable[[], float],
        guests: Callable[[Key], Collection[PeerId]] = lambda key: (),
        is_large: Callable[[], bool] = lambda: False,
        has_other_time: Callable[[PeerId], bool] = lambda party: False,
    ) -> None:
        super().__init__()
        self.was_large = False
        """Whether the cluster is large, or once was. This node must then be a member of ``GROUP``."""
        self._is_large = is_large
        self._anchor: PeerId | None = None
        self._seeks_anchor = False
        self.me = me
        self.members: dict[PeerId, frozenset[str]] = {}
        """Peers that support services and are admitted to the whole node, and their groups."""
        self._outsiders: dict[PeerId, frozenset[str]] = {}
        """The groups of friends and strangers. They may take part in barriers, but are never asked for the time."""
        self.names: dict[PeerId, str] = {}
        self.standings: dict[PeerId, Standing] = {}
        """The last report of each peer about its clock."""
        self.running: set[PeerId] = set()
        """Peers with programs that use the cluster clock."""
        self.round_trips: dict[PeerId, float] = {}
        """Duration of the last request to each peer, in seconds."""
        self.source: PeerId | None = None
        """The peer that this node asks for the time. None if this node is the reference."""
        self.settled = False
        """Whether programs can rely on the time."""
        self.has_system_time = False
        """Whether this node follows the clock of its operating system, and never another node."""
        self.holds = 0
        """Number of open ``with`` blocks of ``Clock.hold``, in which the time must not jump."""
        self.jumps: list[float] = []
        """Jumps of the clock in seconds that were not reported to the program yet."""
        self.schedule = Schedule()
        self.moved = 0.0
        """Seconds by which the clock has jumped since ``Clock`` last checked. ``Clock`` must shift the timed messages
        that it has already taken out of ``schedule`` by this amount."""
        self._shown = timescale
        """The timescale that programs read. During a hold, it can differ from ``timescale``."""
        self.wake_at = NEVER
        """Local time at which ``Clock`` wants to be called, even if the machine has nothing to do."""
        self.due: list[Timed] = []
        """Messages that are due. ``Clock`` passes them to the program, or sends them."""
        self.barriers = Barriers(me, self.send, self._nodes_at, guests, has_other_time)
        self.timescale, self.born, self.reference, self.term, self.hops = timescale, time, me, 0, 0
        self.reading = Reading(jump(now, time, 1.0), Bounds(now, time - now, time - now, 0.0, 0.0))
        self._read = read
        self._reign_began = now
        self._handover_ends = NEVER
        self._settles_at = now + _SETTLING_DELAY
        self._is_open = False
        self._merging = False
        self._tracker = Tracker()
        self._followed: tuple[bytes, PeerId, int] | None = None
        """The timescale, the reference and its term that were valid for the measurements in ``_tracker``."""
        self._adopted = True
        self._followed_at = now
        self._detours = 0
        """Number of peers that this node has tried as ``source`` since it last got the time from one."""
        self._asks = self._answers = self._unanswered = 0
        self._last_reply_at = now
        self._next_ask = now + POLL_INTERVAL
        self._asked: dict[float, PeerId] = {}
        self._met: dict[PeerId, float] = {}
        self._followers: dict[PeerId, float] = {}
        self._last_asked = PeerId("")

    # -- peers ---------------------------------------------------------------------------------------------------------

    def open(self) -> None:
        """Called once at the start, after ``peer_entered`` was called for all peers that were already connected."""
        self._is_open = True

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        if peer in self.restricted:
            self._outsiders[peer] = frozenset(groups)
            return
        self.members[peer] = frozenset(groups)
        self.names[peer] = name
        if GROUP in groups:
            self._add_clock(peer)
        self._welcome(peer, now)

    def _welcome(self, peer: PeerId, now: float) -> None:
        if self._is_large():
            self._seeks_anchor |= not self.was_large
            self.was_large = True
            return
        # At its start, this node reports to all peers, because their clocks may have been running for a long time. When
        # two nodes discover each other later, it is enough that the one with the lower UUID begins the exchange.
        if not self._is_open or self.me < peer:
            self._send_report(peer, GREETING, now)

    def _add_clock(self, peer: PeerId) -> None:
        self.running.add(peer)
        self._seeks_anchor |= self._anchor is None or peer < self._anchor

    def before_sending(self, now: float) -> None:
        """Report to the anchor if it may have changed. Doing that here sends only one report when many peers enter
        together."""
        if self._seeks_anchor and self.was_large:
            self._report_to_anchor(now)

    def _report_to_anchor(self, now: float) -> None:
        self._seeks_anchor = False
        self._anchor = min(self.running, default=None)
        if self._anchor is not None:
            self._send_report(self._anchor, GREETING, now)
            if self.source is None:
                self._next_ask = min(self._next_ask, now + MIN_PROBE_INTERVAL)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        self.members.pop(peer, None)
        self._outsiders.pop(peer, None)
        self.names.pop(peer, None)
        self._asked = {time: asked for time, asked in self._asked.items() if asked != peer}
        self._forget(peer)
        self.barriers.peer_exited(peer)
        if peer == self.source:
            self._replace_source(now)

    def _forget(self, peer: PeerId) -> None:
        self.running.discard(peer)
        self._seeks_anchor |= peer == self._anchor
        for known in (self.standings, self.round_trips, self._met, self._followers):
            known.pop(peer, None)

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        peers = self._outsiders if peer in self.restricted else self.members
        peers[peer] = changed_groups(peers[peer], group, True)
        if group == GROUP and peer in self.members:
            self._add_clock(peer)

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        peers = self._outsiders if peer in self.restricted else self.members
        peers[peer] = changed_groups(peers[peer], group, False)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        if peer not in self.restricted:
            self._send_report(peer, GREETING, now)

    # -- messages ------------------------------------------------------------------------------------------------------

    def standing(self, now: float) -> Standing:
        """The report about this node's clock, which other nodes get."""
        bounds = self.reading.bounds.moved(now)
        reign = max(0.0, now - self._reign_began)
        own = (self.timescale, self.born, self.reference, self.term, reign, self.hops)
        return Standing(*own, bounds.radius, now + bounds.middle)

    def _send_report(self, peer: PeerId, flags: int, now: float) -> None:
        self.send(peer, CODEC.encode(Here(self.standing(now), flags)))

    def _ask(self, peer: PeerId, now: float) -> None:
        if len(self._asked) >= _MAX_PENDING_REQUESTS:
            del self._asked[next(iter(self._asked))]
        while now in self._asked:  # a reply is matched to its request by this timestamp, so it must be unique
            now += RESOLUTION
        self._asked[now] = peer
        self.send(peer, CODEC.encode(Ask(self.standing(now), now)))

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        try:
            message = CODEC.decode(frames[0])
        except DecodeError:
            return  # ignore it: a later version also sends the messages that this version knows
        if isinstance(message, Arrivals):
            # The sender does not count as ``running``, because it may admit this node only to the barrier.
            if self._may_wait(peer, (message.group, message.name)):
                self.barriers.receive(peer, message, self.reading.time(now))
            return
        if peer in self.restricted:
            return
        self.running.add(peer)
        if isinstance(message, Delayed):
            self._on_delayed(peer, message, frames, now)
        else:
            self._on_time(peer, message, now)

    def _on_delayed(self, peer: PeerId, delayed: Delayed, frames: Frames, now: float) -> None:
        moment, group, timescale, their_time = delayed
        time, origin = self.reading.time(now), (timescale, moment)
        if timescale != self._shown and abs(time - their_time) > _FAR_APART:
            moment += time - their_time
        late = max(0.0, time - moment)
        message = Timed(moment, peer, self.names[peer], group, tuple(map(bytes, frames[1:])), late=late, origin=origin)
        if late:
            self.due.append(message)
        else:
            self.schedule.add(message)

    def _on_time(self, peer: PeerId, message: Here | Ask | Answer, now: float) -> None:
        is_new = peer not in self.standings
        self.standings[peer] = message.standing
        if is_new and self.settled:
            self.hand_over()
        if isinstance(message, Ask):
            received = now + self.reading.bounds.moved(now).middle
            if message.standing.reference == self.me:
                self._followers[peer] = now
            leaving = self.standing(max(now, self._read()))
            self.send(peer, CODEC.encode(Answer(leaving, message.asked, received)))
        elif isinstance(message, Here):
            self._on_here(peer, message, now)
        elif self._asked.get(message.asked) == peer:
            del self._asked[message.asked]
            self._on_answer(peer, message, now)

    def _on_here(self, peer: PeerId, message: Here, now: float) -> None:
        if message.flags & GREETING:
            self._send_report(peer, 0, now)
        if message.flags & CLAIM and peer != self.source and not self.has_system_time:
            self._follow(peer, now)
        elif self.source is None:
            self._contact_rival(peer, message.standing, now)
        elif peer == self.source and message.standing.reference != self.reference:
            self._next_ask = now

    def _on_answer(self, peer: PeerId, answer: Answer, now: float) -> None:
        self.round_trips[peer] = now - answer.asked
        if peer == self.source:
            self._take_time(peer, answer, now)
        elif self.source is None and answer.standing.reference != self.me:
            rival = answer.standing.reference
            if self.has_system_time and answer.standing.timescale == SYSTEM:
                return
            if (rival != peer and rival in self.members) or (rival == peer and peer < self.me):
                self._contact_rival(peer, answer.standing, now)
            elif self._wins(answer, now):
                self._follow(peer, now)
            else:
                self._send_report(peer, CLAIM, now)

    # -- several references --------------------------------------------------------------------------------------------

    def _contact_rival(self, peer: PeerId, standing: Standing, now: float) -> None:
        """Handle the report of a peer that follows a different reference, while this node is a reference itself. Of the
        two references, the one with the lower UUID asks the other for the time, and then decides which timescale
        continues."""
        rival = standing.reference
        if rival == self.me or (self.has_system_time and standing.timescale == SYSTEM):
            return
        target = rival if rival in self.members else peer
        if now - self._met.get(target, -NEVER) < MIN_PROBE_INTERVAL:
            return
        self._met[target] = now
        if self.me < target or target != rival:
            self._ask(target, now)
        else:
            self._send_report(target, 0, now)

    def _wins(self, answer: Answer, now: float, *, is_parent: bool = False) -> bool:
        """Whether the peer that sent ``answer`` has the better time, so that this node must give up its own and follow
        that peer. If the peer is this node's parent in a tree (``is_parent``), its time wins unless it is clearly
        worse."""
        if self.has_system_time:
            return False
        own, other = self.standing(now), answer.standing
        their_time = (other.time + answer.received + now - answer.asked) / 2
        if other.timescale != own.timescale:
            lead = (their_time - other.born) - (own.time - own.born)
            return lead > 0 if abs(lead) >= _MIN_AGE_DIFFERENCE else is_parent or other.reference < self.me
        # After a network partition, one timescale can have two references: the original one, and a successor with a
        # higher term. Normally the original wins. But if their times differ by more than clock drift can explain, the
        # original's clock must have stopped for a while, and the successor is right.
        explained = 2 * DRIFT * min(own.reign, other.reign) + own.error + other.error + JUMP
        if is_parent:
            return other.term >= own.term or abs(their_time - own.time) <= explained + now - answer.asked
        if other.term != own.term:
            return (other.term > own.term) == (abs(their_time - own.time) > explained)
        return other.reference < self.me

    # -- following a reference -----------------------------------------------------------------------------------------

    def _follow(self, peer: PeerId, now: float) -> None:
        """Begin to follow the clock of a peer: ask it regularly, and use its time after the first answers."""
        self.source = peer
        self._tracker = Tracker()
        self._followed = None
        self._adopted = False
        self._asks = self._answers = self._unanswered = 0
        self._followed_at = self._last_reply_at = self._next_ask = now
        self._detours += 1
        # If not all nodes are connected to each other, they may redirect this node in a loop. Slow down in that case.
        if self._detours > _MAX_REDIRECTS:
            self._next_ask = now + MIN_PROBE_INTERVAL

    def _take_time(self, peer: PeerId, answer: Answer, now: float) -> None:
        standing = answer.standing
        if standing.reference == self.me and self.reference != self.me:
            self._lead(now)  # the peer follows this node, which must then be the reference
            return
        if standing.reference != peer and standing.reference in self.running:
            self._follow(standing.reference, now)
            return
        if standing.hops >= _MAX_HOPS:
            self._forget(peer)
            self._replace_source(now)
            return
        self._measure_source(peer, answer, now)

    def _measure_source(self, peer: PeerId, answer: Answer, now: float) -> None:
        standing = answer.standing
        followed = standing.timescale, standing.reference, standing.term
        if followed != self._followed:  # the earlier measurements belong to another reference
            if self._followed is not None:
                self._follow(peer, now)
            self._followed = followed
        self._answers += 1
        self._unanswered = 0
        self._last_reply_at = now
        low, high = standing.time - now, answer.received - answer.asked + DRIFT * (now - answer.asked)
        self._tracker.add(low - standing.error, high + standing.error, now)
        if self._adopted or self._answers >= BURST or now - self._followed_at > _SETTLING_DELAY / 2:
            self._adopt(standing, now)

    def _adopt(self, standing: Standing, now: float) -> None:
        self._merging = self._merging or standing.timescale != self.timescale
        self.timescale, self.born, self.reference, self.term = standing[:4]
        self._reign_began = now - standing.reign
        self.hops = standing.hops + 1
        if not self._adopted:
            self._adopted = True
            self._detours = 0
            self._notify_followers(now)
        assert self._tracker.bounds is not None
        self._show(self._tracker.bounds, now)

    def _notify_followers(self, now: float) -> None:
        followers, self._followers = self._followers, {}
        for follower in followers:
            self._send_report(follower, 0, now)

    def _show(self, bounds: Bounds, now: float) -> None:
        """Correct the time that programs read. A small error is slewed away. For a large error, the clock steps, or it
        stands still if it is only a few seconds ahead."""
        segments, time, speed = self.reading.segments, now + bounds.middle, 1.0 + bounds.rate
        apart = time - time_at(segments, now)
        if not self.settled:
            self._merging = False
            segments = jump(now, time, speed)
            self._move_messages(apart)
        elif abs(apart) <= JUMP:
            self._merging = False
            segments = steer(segments, now, time, speed)
        elif not self.holds:
            if apart < 0 and not self._merging and -apart <= _MAX_STANDSTILL_SECONDS:
                segments = stand_still(segments, now, time, speed)
            else:
                segments = jump(now, time, speed)
                self.jumps.append(apart)
                if self._merging:
                    self._move_messages(apart)
                self._merging = False
        self.reading = Reading(segments, bounds)
        if not self._merging:
            self._shown = self.timescale
        if (
            not self.settled
            and self.source is not None
            and time - self.born > _SETTLING_DELAY
            and self._may_settle(now)
        ):
            self._settle()

    def _move_messages(self, seconds: float) -> None:
        self.schedule.move(seconds, self.timescale)
        self.moved += seconds

    def _may_settle(self, now: float) -> bool:
        return True

    def _settling_pause(self) -> float:
        """Seconds until the next check whether the clock can settle."""
        return _BURST_INTERVAL

    def _settle(self) -> None:
        self.settled = True
        self.hand_over()

    def _replace_source(self, now: float) -> None:
        """Choose a new source of time, because the current one is gone or unusable. The new source is the reference if
        it is connected, and otherwise the node with the lowest UUID, which becomes the reference."""
        # This node was about to give up being the reference, and now stays it.
        if not self._adopted and self.reference == self.me:
            self.source, self._adopted, self._next_ask = None, True, now + POLL_INTERVAL
            return
        successor = self.reference if self.reference in self.running else min(self.running | {self.me})
        if successor == self.me:
            self._lead(now)
        else:
            self._follow(successor, now)

    def _lead(self, now: float) -> None:
        """Become the reference: continue the timescale with the local clock."""
        middle, error = (bounds := self.reading.bounds.moved(now)).middle, bounds.radius
        self.source, self.reference, self.hops, self._adopted = None, self.me, 0, True
        self.term += 1
        # Only a node with a synchronised system clock can continue this timescale, so begin a new one.
        if self.timescale == SYSTEM:
            self.timescale, self.born = self.me.octets[:8], now + middle
        self._reign_began = now
        self._handover_ends = now + _HANDOVER
        self._next_ask = now + MIN_PROBE_INTERVAL
        self._show(Bounds(now, middle - error, middle + error, 0.0, 0.0), now)

    def follow_system(self, low: float, high: float, now: float) -> None:
        """Follow the clock of the operating system from now on. Its difference from the local clock is between ``low``
        and ``high``."""
        if not self.has_system_time:
            self.has_system_time = self._adopted = self._merging = True
            self.source, self._tracker = None, Tracker()
            self.timescale, self.born, self.reference, self.term, self.hops = SYSTEM, 0.0, self.me, 0, 0
            self._reign_began = self._next_ask = now  # look for nodes with other timescales at once
            self._handover_ends = NEVER
        self._tracker.add(low, high, now)
        assert self._tracker.bounds is not None
        self._show(self._tracker.bounds, now)
        self.settled = True

    def _nodes_at(self, barrier: Key) -> list[PeerId]:
        peers = chain(self.members.items(), self._outsiders.items())
        return [peer for peer, groups in peers if barrier[0] in groups and self._may_wait(peer, barrier)]

    def _may_wait(self, peer: PeerId, barrier: Key) -> bool:
        return self.may_use(peer, "group", barrier[0]) or self.may_use(peer, *barrier_item(barrier))

    # -- for programs --------------------------------------------------------------------------------------------------

    def measure(self, peers: Collection[PeerId], now: float) -> list[float | None]:
        """Return the last round trip time to each peer in seconds, or None if it is unknown. Also send a request to the
        peers that use the cluster clock, so that the next call has newer values."""
        for peer in peers:
            if peer in self.running and now - self._met.get(peer, -NEVER) > POLL_INTERVAL:
                self._met[peer] = now
                self._ask(peer, now)
        return [self.round_trips.get(peer) for peer in peers]

    def send_timed(
        self,
        peers: Collection[tuple[PeerId, str]],
        group: str,
        content: tuple[bytes, ...],
        moment: float,
        *,
        waits: bool = False,
    ) -> int:
        """Send a message that programs get at ``moment``. Peers that use the cluster clock get the message now, and
        keep it until ``moment``. For other peers, or for all peers with ``waits``, this node keeps the message and
        sends it at ``moment``. Returns the number of peers for which it was accepted."""
        accepted = 0
        for peer, name in peers:
            if peer in self.running and not waits:
                self._send_delayed(peer, moment, group, content)
                accepted += 1
            else:
                accepted += self.schedule.add(Timed(moment, peer, name, group, content, is_ours=True, stays=waits))
        return accepted

    def hand_over(self, is_ending: bool = False) -> None:
        """Send this node's scheduled messages to the receivers that can hold them until they are due. The messages are
        then delivered even if this node stops.

        A peer that has just started may still have its own timescale, and would deliver a message at the wrong time. So
        a peer with a different timescale gets its messages only if this node is stopping (``is_ending``).
        """
        receivers = {
            peer
            for peer in self.running
            if is_ending or (peer in self.standings and self.standings[peer].timescale == self.timescale)
        }
        for message in self.schedule.take_own(receivers):
            self._send_delayed(message.peer, message.moment, message.group, message.content)

    def _send_delayed(self, peer: PeerId, moment: float, group: str, content: tuple[bytes, ...]) -> None:
        self.send(peer, CODEC.encode(Delayed(moment, group, self._shown, self.reading.time(self._read()))), *content)

    # -- time ----------------------------------------------------------------------------------------------------------

    def hold(self, now: float) -> None:
        """Do not let the time jump until ``release``."""
        self.holds += 1

    def release(self, now: float) -> None:
        """Undo one ``hold``. If a jump of the time was delayed, it now happens, unless there are other holds."""
        self.holds -= 1
        if not self.holds:
            self._show(self.reading.bounds.moved(now), now)

    @property
    def next_timeout(self) -> float:
        settles_at = NEVER if self.settled else self._settles_at
        moment = min(self.schedule.next_moment, self.barriers.next_moment)
        # Without the addition, rounding could make the clock show a time slightly before the moment.
        reached = local_at(self.reading.segments, moment) + RESOLUTION
        return min(self._next_ask, settles_at, self._handover_ends, reached, self.wake_at)

    def handle_timeout(self, now: float) -> None:
        time = self.reading.time(now)
        self.due += self.schedule.take(time)
        if time >= self.barriers.next_moment:
            self.barriers.handle_time(time)
        if now >= self._settles_at and not self.settled:
            self._settles_at = now + self._settling_pause()
            if self._adopted and self._may_settle(now):
                self._settle()
        if now >= self._handover_ends:
            self._handover_ends = NEVER
            if self.source is None:
                middle = self.reading.bounds.middle
                self._show(Bounds(now, middle, middle, 0.0, 0.0), now)
        if now >= self._next_ask:
            self._next_ask = now + POLL_INTERVAL
            if self.source is None:
                self._probe_next_peer(now)
            else:
                self._ask_source(self.source, now)

    def _probe_next_peer(self, now: float) -> None:
        """Poll the next peer in turn for its time. A reference does this periodically to discover other references."""
        self._followers = {peer: at for peer, at in self._followers.items() if now - at < 3 * POLL_INTERVAL}
        anchor = self._anchor
        if anchor is not None and anchor in self.standings and not self._shares_time(self.standings[anchor]):
            self._ask(anchor, now)
            self._next_ask = now + MIN_PROBE_INTERVAL
        elif peers := self._possible_rivals():
            later = [peer for peer in peers if peer > self._last_asked]
            peer = self._last_asked = min(later or peers)
            if peer in self.running:
                self._ask(peer, now)
            else:  # our first report to this peer may have been lost
                self._send_report(peer, GREETING, now)

    def _possible_rivals(self) -> Collection[PeerId]:
        """The peers that may have another reference."""
        return self.running if self._is_large() else self.members.keys()

    def _shares_time(self, standing: Standing) -> bool:
        return standing.reference == self.me or (self.has_system_time and standing.timescale == SYSTEM)

    def _ask_source(self, source: PeerId, now: float) -> None:
        if self._unanswered > 3 and now - self._last_reply_at > _SOURCE_TIMEOUTS[self._adopted]:
            self._forget(source)
            self._replace_source(now)
            return
        self._ask(source, now)
        if self._asks < BURST:
            self._next_ask = now + _BURST_INTERVAL
        elif self._asks < BURST + _REQUESTS_AFTER_BURST or self._unanswered > 1:
            self._next_ask = now + 1.0
        self._asks += 1
        self._unanswered += 1
