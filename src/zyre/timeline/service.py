"""``node.timeline``: several players show the same film or music at the same position."""

from __future__ import annotations

import math
from typing import Final, Self

from zyre.clock import Clock
from zyre.clock.service import clock_of
from zyre.core.host import why_not
from zyre.errors import InvalidConfig, UsageError
from zyre.services.ending import PEER_TIMEOUT, End, Rest, Steps, Work
from zyre.services.group_limit import CLUSTER
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.handover import Writes, handover_of
from zyre.services.meeting.initial_sync import InitialSync
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.timeline.machine import TimelineMachine
from zyre.timeline.plan import MAX_CUES, Cue, Plan

__all__ = ["Timeline", "Timelines"]

#: A player that is slightly ahead or behind changes its speed, so that it is at the right position after this time in
#: seconds.
_CATCH_UP: Final = 2.0
#: Largest change of a player's speed, as a share of the normal speed. Viewers do not notice it.
_MAX_SPEED_CHANGE: Final = 0.05
#: If a player is off by more seconds than this, it jumps to the right position: ``_JUMP`` while playing,
#: ``_JUMP_PAUSED`` while paused.
_JUMP: Final = 2.0
_JUMP_PAUSED: Final = 0.001


class Timelines:
    """All timelines of one node."""

    def __init__(self, node: ServiceNode) -> None:
        self.clock: Clock = clock_of(node)
        host = self._host = runtime_of(node).host
        self._local = host.unadjusted_time
        self._machine = TimelineMachine(
            node.uuid, self.clock.now, lambda: self.clock.settled, lambda: self.clock.timescale
        )
        self._machine.attach(node, "node.timeline")
        self._machine.require_opening(CLUSTER)
        self._runner = Runner(host, self._machine)
        self._runner.other_versions.watch(CLUSTER, "a timeline")
        runtime_of(node).last_messages.add_work(Work.TIMELINE_COMMANDS, self._rest)
        self.initial_sync = InitialSync(host, "a timeline", "node.timeline(name)", self._answers)
        self._is_player = False
        """Whether the program reads positions. If so, its commands are useful even if no other node receives them."""
        self._commanded: set[str] = set()
        """Timelines to which the program has given a command. All are recorded until the peers' plans have arrived
        (``initial_sync``). After that, it only matters whether the set is empty."""
        handover_of(node).sources.append(self._writes)

    def _answers(self) -> SyncProgress:
        with self._host.opening_turn(), self._runner.use() as machine:
            return machine.copy.answers

    def _last_answers(self) -> SyncProgress:
        with self._runner.use() as machine:
            machine.copy.routes.hand_over(self._local())
            return machine.copy.answers

    def _writes(self) -> list[Writes]:
        return [Writes("a timeline", self._last_answers, self._is_player)] if self._commanded else []

    def _rest(self, end: End) -> Steps:
        """If commands wait for the common time, wait for it, and then send them."""
        while True:
            with self._runner.use() as machine:
                machine.copy.send_early(self._local())
                if not machine.copy.has_undelivered(self._local()):
                    return
            yield Rest("the commands to a timeline, which wait for the common time", None, PEER_TIMEOUT)

    def plan(self, name: str) -> Plan:
        """The current plan of a timeline, for a program that reads it."""
        self._is_player = True
        return self.plan_to_change(name, is_needed=True)

    def plan_to_change(self, name: str, *, is_needed: bool) -> Plan:
        """Return the current plan of a timeline. ``is_needed`` means that the caller depends on the plan's content, so
        the first such call waits for the plans of the peers."""
        if is_needed and not (self.initial_sync.is_known or name in self._commanded):
            self.initial_sync.before_read()
        return self._machine.copy.plan(name, self._local())

    def add(self, name: str, cue: Cue) -> None:
        """Add a command to a timeline, for all nodes."""
        if self._runner.over:
            raise why_not(self._host.lifecycle, "timeline")
        for value in cue:
            if not (isinstance(value, (int, float)) and math.isfinite(value)):
                raise InvalidConfig(f"{value!r} is not a number of seconds or a speed")
        with self._runner.use() as machine:
            machine.require_size_limit(CLUSTER)
            if len(machine.copy.plan(name, self._local()).cues_before(cue.at, self.clock.now())) >= MAX_CUES:
                raise UsageError(
                    f"the timeline {name!r} has {MAX_CUES} commands before this one: wait until some are over"
                )
            machine.copy.add(name, cue, self._local())
            if not (self._commanded and self.initial_sync.is_known):
                self._commanded.add(name)


class Timeline:
    """Shared playback: any node may play, pause and seek, and all players follow. See ``node.timeline``.

    Positions are in seconds from the start of the film, and times are those of ``node.clock``. With ``at``, a command
    takes effect at that time, and replaces all commands that were scheduled for later. A command raises UsageError if
    16 commands are already in effect or scheduled before it.
    """

    def __init__(self, timelines: Timelines, name: str, kept_node: object = None) -> None:
        self.name = name
        self._timelines = timelines
        self._kept_node = kept_node

    def __enter__(self) -> Self:
        """Wait until this node has the timelines of its present peers. The end of the block closes nothing."""
        self._timelines.initial_sync.wait()
        return self

    def __exit__(self, *error: object) -> None:
        pass

    async def __aenter__(self) -> Self:
        await self._timelines.initial_sync.wait_async()
        return self

    async def __aexit__(self, *error: object) -> None:
        pass

    # -- commands ------------------------------------------------------------------------------------------------------

    def play(self, position: float | None = None, *, at: float | None = None, speed: float = 1.0) -> None:
        """Play from ``position``, by default the current one. Raises InvalidConfig, NodeStopped."""
        self._add(position, speed, at)

    def pause(self, position: float | None = None, *, at: float | None = None) -> None:
        """Stop at ``position``, by default the current one."""
        self._add(position, 0.0, at)

    def seek(self, position: float, *, at: float | None = None) -> None:
        """Go to a position. Playback stays running or paused."""
        self._add(position, None, at)

    def _add(self, position: float | None, speed: float | None, at: float | None) -> None:
        clock = self._timelines.clock
        if at is not None:
            clock.check("at", at)
        plan = self._timelines.plan_to_change(self.name, is_needed=position is None or speed is None)
        moment = clock.now() if at is None else at
        before = plan.cue_at(moment)
        where = before.position_at(moment) if position is None else position
        self._timelines.add(self.name, Cue(moment, where, before.speed if speed is None else speed))

    # -- reading -------------------------------------------------------------------------------------------------------

    def position_at(self, time: float) -> float:
        """Return the position at a time of ``node.clock``."""
        return self._timelines.plan(self.name).cue_at(time).position_at(time)

    @property
    def position(self) -> float:
        """The current position."""
        plan = self._timelines.plan(self.name)  # read the plan before the clock, because this call may wait
        now = self._timelines.clock.now()
        return plan.cue_at(now).position_at(now)

    @property
    def speed(self) -> float:
        """The current speed; 0 while paused."""
        return self._timelines.plan(self.name).cue_at(self._timelines.clock.now()).speed

    @property
    def playing(self) -> bool:
        """Whether playback runs."""
        return self.speed != 0.0

    # -- for players ---------------------------------------------------------------------------------------------------

    def speed_for(self, player_position: float, delay: float = 0.0) -> float:
        """Return the speed with which a player at ``player_position`` approaches this timeline: within 5 % of
        ``speed``, or 0 while paused.

        ``delay`` is the time in seconds from the player to the eye or ear, such as 0.045 for a slow screen. Call this
        several times a second.
        """
        speed, apart = self.speed, self._apart(player_position, delay)
        behind = apart if speed > 0 else -apart
        return speed * (1.0 + max(-_MAX_SPEED_CHANGE, min(behind / _CATCH_UP, _MAX_SPEED_CHANGE)))

    def jump_for(self, player_position: float, delay: float = 0.0) -> float | None:
        """Return the position to which a player should jump, because it is more than 2 seconds off, or is paused at
        another position; otherwise None."""
        apart = self._apart(player_position, delay)
        return player_position + apart if abs(apart) > (_JUMP if self.playing else _JUMP_PAUSED) else None

    def _apart(self, player_position: float, delay: float) -> float:
        if not (isinstance(player_position, (int, float)) and math.isfinite(player_position)):
            raise InvalidConfig(f"the player's position is {player_position!r}; it must be a number of seconds")
        plan, moment = self._timelines.plan(self.name), self._timelines.clock.now() + delay
        return plan.cue_at(moment).position_at(moment) - player_position

    def __repr__(self) -> str:
        if self._timelines.initial_sync.was_cut_short:
            return f"<Timeline {self.name} closed>"
        return f"<Timeline {self.name} at {self.position:.3f} s, speed {self.speed:g}>"
