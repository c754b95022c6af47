"""Answers surveys: finds out when all users have each other's changes, and counts them.

A *wave* runs from the root to the leaves and back, behind the changes on each branch. One wave brings all changes to
the root. The second one brings them to all members, and the third one tells how many these were. Waves run only on
demand, and each serves all surveys. So a thousand calls of ``sync`` cost little more than one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.links import NOTHING, Link, Links
from zyre.services.tree.routes import Copy, Survey
from zyre.services.tree.wire import CHILD, COUNTED, DEMAND, Branch

__all__ = ["Waves"]

_FOR_A_SURVEY: Final = 3
#: Seconds by which the pause grows with each further wave in a row, and the longest pause.
_PAUSE, _LONGEST_PAUSE = 0.1, 0.5
#: Timeout in seconds for the answer of a child that shows life. The wave then goes on without it.
_PATIENCE: Final = 10.0
_LAST_WAVE, _MOST_MEMBERS = (1 << 64) - 1, (1 << 32) - 1


class _Open(NamedTuple):
    survey: Survey
    covered_from: int
    """The value of ``Waves._seen`` from which results apply to the survey."""
    ends_at: float
    """From this time on, a result counts even if it lacks members."""


class Waves:
    """One node's part in the waves. ``expected`` returns the number of other users that a survey waits for."""

    def __init__(self, own: PeerId, copy: Copy, links: Links, expected: Callable[[float], float]) -> None:
        self._copy, self._links, self._expected = copy, links, expected
        self._first = int(own[:16], 16) ^ int(own[16:], 16) << 32
        self.due_at = NEVER
        self.has_news = False
        """Whether a survey has a new result."""
        self._surveys: list[_Open] = []
        self._parent: Link | None = None
        self._wave = self._seen = self._in_a_row = 0
        self._streak = 0
        """Number of the latest waves that have counted this node."""
        self._calls: dict[Link, Branch] = {}
        self._answer = NOTHING
        self._counted: list[Link] | None = None
        """The children in ``_answer``. None if the present parent has no valid answer to the latest wave."""
        self._answer_by, self._paused_until = NEVER, -NEVER

    def survey(self, now: float, patience: float) -> Survey:
        self._surveys.append(_Open(Survey(now), self._seen + _FOR_A_SURVEY, now + patience))
        return self._surveys[-1].survey

    def is_busy(self, now: float) -> bool:
        """Whether the next step may wait for the copy."""
        is_called = self._parent is not None and self._parent.heard.wave not in (0, self._wave)
        return is_called or self._answer_by != NEVER or self._has_demand(now)

    def news_for(self, link: Link, now: float) -> Branch:
        if link is self._parent:
            return self._answer._replace(flags=CHILD | DEMAND * self._has_demand(now))
        return self._calls.get(link, NOTHING)

    def _has_demand(self, now: float) -> bool:
        branches = self._links.branches.values()
        return bool(self._surveys) or any(link.heard.flags & DEMAND and now >= link.late_until for link in branches)

    def _is_child(self, link: Link, now: float) -> bool:
        return bool(link.heard.flags & CHILD) and self._links.all.get(link.peer) is link and now >= link.late_until

    def advance(self, parent: Link | None, is_root: bool, now: float) -> None:
        """Take the next steps. The caller then sends the collected changes, and after them ``news_for`` each branch."""
        self.due_at = NEVER
        if parent is not self._parent:
            # The former parent may have counted this node in the present wave.
            self._parent, self._answer, self._counted, self._answer_by = parent, Branch(0, self._wave), None, NEVER
        self._calls = {link: call for link, call in self._calls.items() if self._is_child(link, now)}
        if not self._copy.is_settled:
            return
        if parent is not None and parent.heard.wave not in (0, self._wave) and self._links.works(parent, now):
            self._begin(parent.heard, now)
        self._collect(now)
        if is_root and self._answer_by == NEVER:
            self._lead(now)

    def _lead(self, now: float) -> None:
        if not self._has_demand(now):
            self._in_a_row, self._paused_until = 0, -NEVER
        elif now < self._paused_until:
            self.due_at = self._paused_until
        else:
            self._in_a_row += 1
            self._paused_until = now + min(_LONGEST_PAUSE, _PAUSE * (self._in_a_row - _FOR_A_SURVEY + 1))
            self._begin(Branch(COUNTED, (self._first + self._seen) % _LAST_WAVE + 1, self._answer.members), now)
            self.due_at = now

    def _begin(self, call: Branch, now: float) -> None:
        counted = self._counted if call.flags & COUNTED else None
        self._streak = 0 if counted is None else self._streak + 1
        self._wave, self._seen, self._counted, self._answer_by = call.wave, self._seen + 1, None, now + _PATIENCE
        self._calls = {
            link: call._replace(flags=COUNTED * (link in (counted or ())))
            for link in self._links.branches.values()
            if self._is_child(link, now)
        }
        if self._streak >= _FOR_A_SURVEY - 1:
            self._report(max(0, call.members - (not self._copy.use.is_leaf)), now)

    def _report(self, others: int, now: float) -> None:
        covered = [one for one in self._surveys if self._seen >= one.covered_from]
        is_whole = bool(covered) and others >= self._expected(now)
        for survey, _, ends_at in covered:
            is_stuck = now >= ends_at and others == survey.count  # on busy computers, the tree may still grow
            survey.count, survey.is_done, self.has_news = others, is_whole or is_stuck, True
        self._surveys = [one for one in self._surveys if not one.survey.is_done]

    def _collect(self, now: float) -> None:
        if self._answer_by == NEVER:
            return
        answered = [link for link in self._calls if link.heard.wave == self._wave and self._links.works(link, now)]
        if len(answered) < len(self._calls) and now < self._answer_by:
            self.due_at = self._answer_by
            return
        members = (not self._copy.use.is_leaf) + sum(link.heard.members for link in answered)
        self._answer, self._counted = Branch(0, self._wave, min(members, _MOST_MEMBERS)), answered
        self._answer_by = NEVER
