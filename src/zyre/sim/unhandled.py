"""Lets an exception fail the test if a program's function has raised it, and no code has handled it.

A real node logs the exception of a callback, and goes on. In a test, that would hide a failed ``assert``. The exception
of a function or a job is different, because its caller may still get it. So it counts only at the end of the test.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple

from zyre.sim.clock import Agenda

__all__ = ["Unhandled"]


class _Raised(NamedTuple):
    error: BaseException
    place: str
    awaited_as: Hashable


def _is_failed_test(error: BaseException) -> bool:
    """Whether an exception comes from ``assert`` or ``pytest.fail``. A caller that catches errors must not hide it."""
    return isinstance(error, AssertionError) or hasattr(error, "pytrace")


class Unhandled:
    """The exceptions of one simulation that no code has got yet; see ``Host.note_raised``."""

    def __init__(self, agenda: Agenda) -> None:
        self.allowed: tuple[type[BaseException], ...] = ()
        """The classes of exceptions that do not fail the test."""
        self._agenda = agenda
        self._raised: list[_Raised] = []
        self._latest: dict[Hashable, BaseException] = {}
        """The last exception of each call and job. A job that runs as a call reports this one, with its traceback."""

    def add(self, error: BaseException, place: str, awaited_as: Hashable = None, cause: Hashable = None) -> None:
        error = self._latest.pop(cause, error)
        if awaited_as is not None:
            self._latest[awaited_as] = error
        if isinstance(error, BaseExceptionGroup) and not isinstance(error, self.allowed):
            for one in error.exceptions:
                self.add(one, place, awaited_as)
        elif not isinstance(error, self.allowed):
            raised = _Raised(error, place, None if _is_failed_test(error) else awaited_as)
            self._raised.append(raised)
            if raised.awaited_as is None:
                self._agenda.at(self._agenda.now(), lambda: self._raise(raised))

    def remove(self, awaited_as: Hashable) -> None:
        if self._raised:
            self._raised = [one for one in self._raised if one.awaited_as != awaited_as]

    def check(self) -> None:
        """Raise the first exception that is left."""
        for raised in self._raised.copy():
            self._raise(raised)

    def _raise(self, raised: _Raised) -> None:
        if raised not in self._raised:
            return
        self._raised.remove(raised)
        error = raised.error
        if not isinstance(error, self.allowed):
            error.add_note(
                f"No code has handled this exception of {raised.place}. If the test expects it, call "
                f"lan.allow({type(error).__name__}) first"
            )
            raise error
