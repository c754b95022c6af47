"""Progress bars."""

from __future__ import annotations

from typing import Self

from rich import progress
from rich.console import Console

from bench.harness.run import Progress

__all__ = ["Bar"]


class Bar(Progress):
    """Two bars, for the measures of the run and the steps of the current one. They disappear at the end."""

    def __init__(self, console: Console, measures: int) -> None:
        self._progress = progress.Progress(
            progress.TextColumn("{task.description:<34}"),
            progress.BarColumn(),
            progress.MofNCompleteColumn(),
            progress.TimeElapsedColumn(),
            console=console,
            transient=True,
        )
        self._all = self._progress.add_task("all measures", total=measures)
        self._current = self._progress.add_task("")

    def begin(self, what: str, steps: int) -> None:
        self._progress.reset(self._current, description=what, total=steps)

    def step(self) -> None:
        self._progress.advance(self._current)

    def measured(self) -> None:
        """Count one finished measure."""
        self._progress.advance(self._all)

    def __enter__(self) -> Self:
        self._progress.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._progress.stop()
