"""Holds back files that are still being written. The listings and the time are parameters."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

__all__ = ["STILL_WRITTEN", "Settling"]

STILL_WRITTEN: Final = "changes all the time, and follows when it stays unchanged"
#: Seconds after which a file that is still being written is named. Saving a document takes less.
_LONG_WRITE: Final = 5.0


class Settling:
    """A file has settled when it has kept its state for ``seconds``, or without them, in two listings in a row."""

    def __init__(self, seconds: float | None = None) -> None:
        self._seconds = seconds
        self._states: Mapping[str, object] = {}
        self._changing: dict[str, float] = {}
        self.since: dict[str, float] = {}
        """The time from which each changed file has had its present state."""
        self.long_writes: list[str] = []
        """The files that have been changing for so long that the user is told."""

    def settled(self, changed: Mapping[str, object], now: float) -> list[str]:
        """Take the states of the files with changes that were not passed on yet, and return the settled files."""
        calm = [name for name, state in changed.items() if name in self._states and self._states[name] == state]
        self._states, self.since = changed, dict.fromkeys(changed, now) | {name: self.since[name] for name in calm}
        if self._seconds is not None:
            calm = [name for name, since in self.since.items() if now - since >= self._seconds]
        self._changing = {name: self._changing.get(name, now) for name in changed.keys() - calm}
        self.long_writes = sorted(name for name, began in self._changing.items() if now - began > _LONG_WRITE)
        return calm
