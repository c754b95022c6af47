"""Notices by late timers that the computer of a node is overloaded."""

from __future__ import annotations

from typing import Final

from zyre.core.timers import NEVER

__all__ = ["Strain"]

#: A check that is this many seconds late has waited for a processor.
_LATE: Final = 0.1
#: Seconds for which that is remembered. Otherwise the load would return as soon as its remedy works.
_REMEMBERED: Final = 10.0


class Strain:
    __slots__ = ("_felt_until", "check_due")

    def __init__(self) -> None:
        self.check_due = NEVER
        """The time of the next periodic check."""
        self._felt_until = -NEVER

    def is_felt(self, now: float) -> bool:
        if self.is_overdue(now):
            self._felt_until = now + _REMEMBERED
        return now < self._felt_until

    def was_felt(self) -> bool:
        """Whether a recent check was late. It changes nothing, so any thread may ask."""
        return self.check_due < self._felt_until

    def is_overdue(self, now: float) -> bool:
        return now > self.check_due + _LATE
