"""The replication protocol for timelines. A *plan* is the state of one timeline: its commands, such as "play from 0:30
at 12:00". Each plan is a last-writer-wins register: if two nodes give commands concurrently, the later command wins.

A node sends each new plan to all other nodes. When two nodes discover each other, or messages between them were lost,
they compare their plans (anti-entropy). ``DigestForwarder`` schedules all further comparisons. In a large cluster, a
node forwards each new plan only to its *branches*, which are its neighbours in a spanning tree. Peers that are not
admitted to the whole node get single timelines; see ``outsiders``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.group_limit import CLUSTER
from zyre.services.machine import Frames
from zyre.services.meeting.answers import SyncProgress
from zyre.services.tree.machine import SharedMachine
from zyre.services.tree.routes import ReplicaProtocol
from zyre.timeline.outsiders import Outsiders
from zyre.timeline.plan import Cue, Plan, Rank
from zyre.timeline.wire import ANSWER, CODEC, OUTSIDE, Digest, NamedPlan
from zyre.wire.services import TIMELINE

__all__ = ["MAX_TIMELINES", "TimelineMachine"]

#: Maximum number of timelines that a node remembers. If there are more, all nodes evict the same timeline: a paused one
#: if possible, and among those the one with the oldest command.
MAX_TIMELINES: Final = 1000
#: A plan is ignored if the time of its last command is more than this number of seconds in the future, because it would
#: replace all other plans until then. Either the sender's clock is wrong, or the common time has jumped back after two
#: clusters have merged.
_MAX_FUTURE_SECONDS: Final = 60.0
#: Seconds between two checks whether the common time is known, while commands wait for it.
_CLOCK_POLL_INTERVAL: Final = 0.05


class _Early(NamedTuple):
    """A command that was given before the common time was known. ``given`` and the times of ``cue`` are those of the
    local clock."""

    name: str
    cue: Cue
    given: float


class Plans(ReplicaProtocol):
    """The timelines of one node.

    ``time`` returns the common time of the cluster, which may jump until ``is_settled`` returns True. After that, it
    jumps only when this cluster merges with another one and adopts its ``timescale``. All plans are then shifted by the
    jump, so that playback continues smoothly. ``admits`` returns whether an outsider is admitted to a timeline.
    """

    def __init__(
        self,
        me: PeerId,
        time: Callable[[], float],
        is_settled: Callable[[], bool],
        timescale: Callable[[], str],
        send: Callable[..., object],
        admits: Callable[[str, PeerId], bool],
    ) -> None:
        super().__init__(me, "a timeline")
        self._send_frames = send
        self._compared: set[PeerId] = set()
        """The peers that have sent a digest of their plans."""
        self._awaited: dict[PeerId, dict[str, Rank]] = {}
        """For each tree neighbour, the plans that are newer than ours according to its digest, and that it has not sent
        yet."""
        self.plans: dict[str, Plan] = {}
        self._early: tuple[_Early, ...] = ()
        self._me = me
        self._empty = Plan(0.0, me)
        self._time = time
        self._is_settled = is_settled
        self._timescale = timescale
        self._known: tuple[str, float] | None = None
        """The last known timescale, and the difference between its time and the local clock."""
        self._peers: dict[PeerId, None] = {}  # simulations need a fixed order, which a set does not have
        self._check_at = NEVER
        self._users: dict[PeerId, None] = {}
        """The peers that have answered. Others do not use timelines."""
        self._has_received = self._was_taken = False
        self._last_gone: PeerId | None = None
        self.outsiders = Outsiders(time, lambda: self.plans, admits, send)

    def plan(self, name: str, now: float) -> Plan:
        """The present plan of a timeline."""
        plan = self.plans.get(name, self._empty)
        if plan is not self._empty and (jumped := self._jumped(now)):
            plan = plan.moved(jumped)
        for command in self._early:
            if command.name == name:
                plan = plan.with_cue(*self._in_common_time(command, now))
        return plan

    def add(self, name: str, cue: Cue, now: float) -> None:
        """Add a command to the plan of a timeline, and send the plan to all peers. Until the common time is known, the
        command waits."""
        self._follow_time(now)
        time = self._time()
        if self._is_settled():
            self._add_early(now)
            self._add(name, cue, self._me, time, now)
        else:
            self._early += (_Early(name, cue._replace(at=cue.at - time + now), now),)
            self._check_at = now + _CLOCK_POLL_INTERVAL

    def _add(self, name: str, cue: Cue, writer: PeerId, time: float, now: float) -> None:
        plan = self.plans[name] = self.plans.get(name, self._empty).with_cue(cue, writer, time)
        self._forget_oldest()
        self.forwarder.on_sent(now)
        self._was_taken = False
        for peer in self._peers:
            self._send(peer, NamedPlan(name, plan))
        self.outsiders.spread(name, plan)

    def _send(self, peer: PeerId, message: Digest | NamedPlan, *rest: bytes) -> None:
        self._send_frames(peer, CODEC.encode(message), self.forwarder.frame_for(peer), *rest)

    def _forget_oldest(self) -> None:
        if len(self.plans) > MAX_TIMELINES:
            del self.plans[min(self.plans, key=lambda name: (not self.plans[name].ends_paused, self.plans[name].rank))]

    def has_undelivered(self, now: float) -> bool:
        """Whether commands wait for the common time, and there are peers to send them to."""
        return bool(self._early and (self._peers or self.outsiders.answered or not self.routes.is_informed))

    @property
    def answers(self) -> SyncProgress:
        """The progress of the synchronisation with the peers. Received plans count as incomplete until the common time
        is known, because their times cannot be interpreted before that."""
        outsiders = self.outsiders
        answers = SyncProgress(
            silent=[
                *(peer for peer in self._peers if peer not in self._users),
                *(peer for peer, has_answered in outsiders.answered.items() if not has_answered),
            ],
            has_content=self._has_received,
            is_fetching=(self._has_received and not self._is_settled()) or self._delays_outsiders,
            is_serving=bool(self._early and self._users),
            takers=[] if self._early else [*self._users, *outsiders.takers(self._me)],
            last_gone=self._last_gone,
            was_taken=self._was_taken and not self._early,
        )
        return self.routes.complete(answers)

    @property
    def _delays_outsiders(self) -> bool:
        return bool(self.outsiders.answered) and not self.outsiders.has_begun

    @property
    def is_settled(self) -> bool:
        return not any(self._awaited.values())

    def has_partner(self, peer: PeerId) -> bool:
        return peer in self._compared or self.outsiders.answered.get(peer, False)

    def send_early(self, now: float) -> None:
        """Send the commands that were given before the common time was known, if it is known now."""
        if self._early and self._is_settled():
            self._add_early(now)

    def _add_early(self, now: float) -> None:
        self._drop_future_plans()
        for command in self._early:
            self._add(command.name, *self._in_common_time(command, now), now)
        self._early, self._check_at = (), NEVER
        self._begin_with_outsiders(now)

    def _in_common_time(self, command: _Early, now: float) -> tuple[Cue, PeerId, float]:
        apart = self._time() - now
        return command.cue._replace(at=command.cue.at + apart), self._me, command.given + apart

    def _jumped(self, now: float) -> float:
        """Seconds by which the common time has jumped since the last call of ``_follow_time``, because two clusters
        have met."""
        if self._known is None or self._known[0] == self._timescale():
            return 0.0
        return self._time() - now - self._known[1]

    def _follow_time(self, now: float) -> None:
        """Move all plans if the common time has jumped."""
        if jumped := self._jumped(now):
            self.plans = {name: plan.moved(jumped) for name, plan in self.plans.items()}
        if self._is_settled():
            self._known = self._timescale(), self._time() - now

    def _is_possible(self, plan: Plan) -> bool:
        return plan.stamp < self._time() + _MAX_FUTURE_SECONDS or not self._is_settled()

    def _drop_future_plans(self) -> None:
        self.plans = {name: plan for name, plan in self.plans.items() if self._is_possible(plan)}

    # -- peers ---------------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, now: float) -> None:
        self._follow_time(now)
        self._peers[peer] = None
        self.forwarder.add(peer, now)
        self._compare(peer, True)

    def doubt(self, peer: PeerId) -> None:
        if peer in self._users:
            self._last_gone = peer
        self._users.pop(peer, None)

    def leave(self, peer: PeerId, now: float) -> None:
        if peer in self._users:
            self._was_taken, self._last_gone = True, peer
        self._users.pop(peer, None)
        self._peers.pop(peer, None)
        self.forwarder.remove(peer, now)
        self._compared.discard(peer)
        self._awaited.pop(peer, None)

    def greet(self, peer: PeerId, now: float) -> None:
        self._follow_time(now)
        self._compare(peer, True)

    def _compare(self, peer: PeerId, wants_answer: bool) -> None:
        self._drop_future_plans()
        ranks = {name: plan.rank for name, plan in self.plans.items()}
        self._send(peer, Digest(wants_answer, ranks))

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        self._follow_time(now)
        try:
            message = CODEC.decode(frames[0])
        except DecodeError:
            return  # the sender has a later version
        if peer in self._peers:
            self._users[peer] = None
        was_known = self.forwarder.takes_part(peer)
        self.forwarder.receive_reach(peer, frames[1:], now)
        if isinstance(message, NamedPlan):
            self._on_plan(peer, message.name, message.plan, now, is_answer=ANSWER in frames[2:3])
            return
        if peer in self._peers:
            self._compared.add(peer)
        self._on_digest(peer, message.ranks, message.wants_answer)
        if not was_known and self.forwarder.takes_part(peer) and message.wants_answer and not self.plans:
            # The peer may have missed our first digest. Send another, or the peer would never ask this node to compare
            # plans.
            self._compare(peer, False)

    def _on_plan(self, peer: PeerId, name: str, plan: Plan, now: float, *, is_answer: bool) -> None:
        self._awaited.get(peer, {}).pop(name, None)
        if self._adopt(peer, name, plan):
            (self.forwarder.on_fetched if is_answer else self.forwarder.on_received)(peer, now)
            for branch in self.routes.branches:
                if branch != peer:
                    self._send(branch, NamedPlan(name, plan))

    def _adopt(self, peer: PeerId, name: str, plan: Plan) -> bool:
        """Keep a peer's plan if it is newer than ours, and pass it to the outsiders. Returns whether it was kept."""
        own = self.plans.get(name)
        is_newer = own is None or plan.rank > own.rank or not self._is_possible(own)
        if not (is_newer and self._is_possible(plan)):
            return False
        self.plans[name], self._has_received = plan, True
        self._forget_oldest()
        if name not in self.plans:
            return False
        self.outsiders.spread(name, plan, peer)
        for ranks in self._awaited.values():
            if name in ranks and ranks[name] <= plan.rank:
                del ranks[name]
        return True

    def _on_digest(self, peer: PeerId, ranks: dict[str, Rank], wants_answer: bool) -> None:
        self._drop_future_plans()
        for name, plan in self.plans.items():
            if name not in ranks or plan.rank > ranks[name]:
                self._send(peer, NamedPlan(name, plan), ANSWER)
        later = {name: rank for name, rank in ranks.items() if name not in self.plans or rank > self.plans[name].rank}
        if wants_answer and peer in self.routes.branches:
            self._awaited[peer] = later
        if later and wants_answer:
            self._compare(peer, False)

    # -- outsiders -----------------------------------------------------------------------------------------------------

    def greet_outsider(self, peer: PeerId, now: float) -> None:
        """Begin the exchange with an outsider, or resynchronise with it."""
        self._follow_time(now)
        self.outsiders.enter(peer)
        self._begin_with_outsiders(now)

    def _begin_with_outsiders(self, now: float) -> None:
        if self._delays_outsiders and self._is_settled():
            self.outsiders.begin()
        elif self._delays_outsiders:
            self._check_at = min(self._check_at, now + _CLOCK_POLL_INTERVAL)

    def receive_from_outsider(self, peer: PeerId, frames: Frames, now: float) -> None:
        self._follow_time(now)
        message = self.outsiders.receive(peer, frames)
        if message is not None and self._adopt(peer, *message):
            # The outsider may not be paired with our peers, so send them its plan like one of our own.
            self.forwarder.on_sent(now)
            for other in self._peers:
                self._send(other, message)

    # -- time ----------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        return min(self._check_at, self.forwarder.due_at)

    def handle_timeout(self, now: float) -> None:
        self._follow_time(now)
        for peer in self.forwarder.take_due(now):
            self._compare(peer, True)
        if now >= self._check_at:
            self._check_at = now + _CLOCK_POLL_INTERVAL if self._early else NEVER
            self.send_early(now)
            self._begin_with_outsiders(now)


class TimelineMachine(SharedMachine[Plans]):
    """Connects the ``Plans`` of a node with all its peers, because timelines belong to no group."""

    service = TIMELINE
    kind = "timeline"

    def __init__(
        self,
        me: PeerId,
        time: Callable[[], float],
        is_settled: Callable[[], bool] = lambda: True,
        timescale: Callable[[], str] = str,
    ) -> None:
        super().__init__()
        self.copy = Plans(me, time, is_settled, timescale, self.send, super().admits)
        self.add(CLUSTER, self.copy, 0.0)

    def admits(self, name: str, peer: PeerId) -> bool:
        """Only peers that are admitted to the whole node replicate all timelines."""
        return peer in self.peers and peer not in self.restricted

    def exchanges_with(self, name: str, peer: PeerId) -> bool:
        return self.admits(name, peer)

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        super().peer_entered(peer, name, (CLUSTER,), now)
        self._greet_if_outsider(peer, now)

    def _greet_if_outsider(self, peer: PeerId, now: float) -> None:
        rights = self.restricted.get(peer)
        if peer in self.copy.outsiders.answered or (rights is not None and rights.include_any(self.kind)):
            self.copy.greet_outsider(peer, now)

    def item_opened(self, kind: str, name: str, now: float) -> None:
        for peer in self.restricted if kind == self.kind else ():
            self._greet_if_outsider(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        super().messages_lost(peer, now)
        self._greet_if_outsider(peer, now)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        super().peer_exited(peer, now)
        self.copy.outsiders.answered.pop(peer, None)

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        if group == CLUSTER:
            super().peer_joined(peer, group, now)

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        if group == CLUSTER:
            super().peer_left(peer, group, now)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        if frames[0] == OUTSIDE and self.admits(CLUSTER, peer) and peer not in self.copy.outsiders.answered:
            self.peer_left(peer, CLUSTER, now)
            self.copy.greet_outsider(peer, now)
        if peer in self.copy.outsiders.answered:
            self.copy.receive_from_outsider(peer, frames, now)
            self._note_member(CLUSTER)
        elif not self.receive_common(peer, frames, now) and self.accepts(CLUSTER, peer, now):
            self.copy.receive(peer, frames, now)
