"""Waits until the nodes of the demo have seen an expected event. After a timeout, an exception says which event is
missing."""

from __future__ import annotations

import queue
import time
from collections.abc import Callable, Iterable

from zyre.cli.start.demo.cast import Actor, Cast
from zyre.cli.start.demo.chronicle import Chronicle, Report
from zyre.cli.start.demo.screen import Screen
from zyre.support.deadline import take_from

__all__ = ["Expectation", "NotSeen", "Stage"]


#: Seconds that a step may take. A slow and busy computer needs that long to start four Python interpreters.
_STEP_TIMEOUT = 60.0

Expectation = tuple[str, Callable[[], Report | None]]
"""An expected event, as a pair: a description for the error message, such as "ada saw ben", and a function that returns
the event once it has been reported."""


class NotSeen(Exception):
    """An expected event did not happen in time."""


class Stage:
    """The running nodes of the demo (``actors``), their events, and the screen that shows the events."""

    def __init__(self, cast: Cast, screen: Screen, pace: float) -> None:
        self.actors: list[Actor] = list(cast.actors)
        self._cast = cast
        self._screen = screen
        self._pace = pace
        self._chronicle = Chronicle()

    def began(self, name: str, verb: str) -> float:
        """The time at which a node began to execute a command."""
        return self.require(lambda: self._chronicle.find(name, "did", text=verb), f"{name} reported its {verb}").at

    def finder(
        self, node: Actor, kind: str, peer: Actor | None = None, since: float = 0.0
    ) -> Callable[[], Report | None]:
        """A function that searches for the first event of this ``kind`` about ``peer`` that ``node`` has reported."""
        name = "" if peer is None else peer.name
        return lambda: self._chronicle.find(node.name, kind, name, since=since)

    def expect_pairs(self, sentence: str, kind: str) -> list[tuple[str, str, Report]]:
        """Wait until every node has reported an event of this ``kind`` about every other node."""
        pairs = [(one, other) for one in self.actors for other in self.actors if one is not other]
        seen = self.expect(
            (f"{one.name} {sentence.format(other.name)}", self.finder(one, kind, other)) for one, other in pairs
        )
        return [(one.name, other.name, what) for (one, other), what in zip(pairs, seen, strict=True)]

    def expect_leader(self, since: float) -> list[Report]:
        """Wait until all running nodes report the same leader: the node with the lowest uuid.

        Before they agree, another node may be leader for a moment.
        """
        strongest = min(self.actors, key=lambda actor: actor.uuid)

        def agreement() -> list[Report] | None:
            named = [leader for actor in self.actors if (leader := self._chronicle.leader(actor.name, since))]
            complete = len(named) == len(self.actors)
            return named if complete and {leader.peer for leader in named} == {strongest.name} else None

        return self.require(agreement, "all agreed on one leader")

    def expect(self, expectations: Iterable[Expectation]) -> list[Report]:
        """Wait for all expected events. Raises NotSeen for the first one that is missing."""
        return [self.require(look, sentence) for sentence, look in list(expectations)]

    def require[Seen](self, find: Callable[[], Seen | None], sentence: str) -> Seen:
        """Process events until ``find`` returns a result, and return that. After the timeout, raise NotSeen with
        ``sentence`` as the description of the missing event."""
        deadline = time.monotonic() + _STEP_TIMEOUT
        while (seen := find()) is None:
            if not self._receive(deadline):
                raise NotSeen(f"timeout after {_STEP_TIMEOUT:g} s: expected that {sentence}")
        return seen

    def pause(self, share: float) -> None:
        """Pause so that people can read the screen. Events that arrive in the pause are still shown."""
        deadline = time.monotonic() + share * self._pace
        while self._receive(deadline):
            pass

    def _receive(self, deadline: float) -> bool:
        """Wait for the next event, and show it. Returns False if no event arrives before the deadline."""
        try:
            report = take_from(self._cast.reports, max(0.0, deadline - time.monotonic()))
        except queue.Empty:
            return False
        self._chronicle.add(report)
        self._screen.show(report)
        if report.kind in ("ended", "failed"):
            self._check_end(report)
        return True

    def _check_end(self, report: Report) -> None:
        """Raise NotSeen if a node's process has ended, although it should still run."""
        for actor in self.actors:
            if actor.name == report.node:
                why = report.text or actor.last_words()
                if self._chronicle.find(actor.name, "did", text="stop") is None:
                    raise NotSeen(f"the process of {actor.name} ended unexpectedly{': ' + why if why else ''}")
