"""Output of the demo: a live table on a terminal, plain lines in a pipe, or JSON."""

from __future__ import annotations

import os
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Self

from zyre.cli.common.output import JsonOutput
from zyre.cli.start.demo.chronicle import Measurement, Report
from zyre.support.plain_text import safe

if TYPE_CHECKING:
    from rich.table import Table

__all__ = ["JsonScreen", "PlainScreen", "Screen", "make_screen", "sentence"]

_SENTENCES = {
    "ready": "is ready",
    "enter": "sees {peer}",
    "join": "sees {peer} join {group}",
    "whisper": "hears {peer} whisper: {text}",
    "shout": "hears {peer} shout to {group}: {text}",
    "leader": "sees {peer} become leader of {group}",
    "evasive": "hears nothing from {peer}",
    "silent": "gets no answer from {peer}",
    "returned": "hears from {peer} again",
    "exit": "sees that {peer} is gone ({reason})",
    "leave": "sees {peer} leave {group}",
    "gap": "missed messages of {peer}",
    "killed": "is killed",
    "failed": "fails: {text}",
}


def sentence(report: Report) -> str:
    """Describe an event as a sentence without its subject, which is the node that reported it. Empty for events that
    are not shown."""
    words = _SENTENCES.get(report.kind, "")
    return words.format(peer=report.peer, group=report.group, reason=report.reason, text=safe(report.text))


def milliseconds(value: float) -> str:
    """Format a duration in milliseconds. Decimals are shown only below 100 ms."""
    return f"{value:,.0f} ms" if value >= 100 else f"{value:.1f} ms"


class Screen(ABC):
    """Shows the progress of the demo to people or programs."""

    def __init__(self) -> None:
        self._began = time.monotonic()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        return None

    def elapsed(self, at: float) -> float:
        """Seconds from the start of the demo to the time ``at``."""
        return at - self._began

    @abstractmethod
    def introduce(self, processes: Mapping[str, int], port: int) -> None:
        """Show the process ids by node name, and the UDP port that the nodes use."""

    @abstractmethod
    def act(self, title: str) -> None:
        """Show the title of the next step."""

    @abstractmethod
    def show(self, report: Report) -> None:
        """Show an event."""

    @abstractmethod
    def measured(self, measurement: Measurement) -> None:
        """Show how long a step took."""

    @abstractmethod
    def summary(self, measurements: Sequence[Measurement], failure: str) -> None:
        """Show how long all steps took, and the failure if there is one."""


class PlainScreen(Screen):
    """Prints the demo as plain lines, each with the seconds since the start."""

    def __init__(self) -> None:
        super().__init__()
        from zyre.cli.common.tables import make_console

        self.console = make_console()

    def introduce(self, processes: Mapping[str, int], port: int) -> None:
        ids = ", ".join(f"{name} ({pid})" for name, pid in processes.items())
        self._line(f"         processes {ids}; loopback only, UDP port {port}")

    def act(self, title: str) -> None:
        self._line("", title)

    def show(self, report: Report) -> None:
        if words := sentence(report):
            self._line(f"{self.elapsed(report.at):7.3f}  {report.node:<5} {words}")

    def measured(self, measurement: Measurement) -> None:
        self._line(f"         {describe(measurement)}")

    def summary(self, measurements: Sequence[Measurement], failure: str) -> None:
        if measurements:
            self._line("")
            self.console.print(summary_table(measurements))
        if not failure:
            self._line("", "Every node saw every step.")

    def _line(self, *lines: str) -> None:
        self.console.print(*lines, sep="\n", soft_wrap=True)
        self.console.file.flush()


class JsonScreen(Screen):
    """Prints the demo as JSON, with one object per line. ``at`` is in seconds since the start, other times are in
    milliseconds."""

    def __init__(self) -> None:
        super().__init__()
        self._output = JsonOutput()

    def introduce(self, processes: Mapping[str, int], port: int) -> None:
        self._output.write({"type": "processes", "port": port, "pids": dict(processes)})

    def act(self, title: str) -> None:
        self._output.write({"type": "act", "at": self._now(), "title": title})

    def show(self, report: Report) -> None:
        """Print an event. Fields without a value are left out."""
        fields = {name: value for name in ("peer", "group", "reason", "text") if (value := getattr(report, name))}
        at = round(self.elapsed(report.at), 6)
        self._output.write({"type": report.kind, "at": at, "who": report.node, **fields})

    def measured(self, measurement: Measurement) -> None:
        """Print nothing: the summary at the end contains all durations."""

    def summary(self, measurements: Sequence[Measurement], failure: str) -> None:
        """Print the durations of all steps as one object."""
        steps = [
            {
                "step": measurement.step,
                "what": measurement.what,
                "median_ms": round(measurement.typical, 3),
                "slowest_ms": round(measurement.slowest, 3),
                "seen": len(measurement.times),
            }
            for measurement in measurements
        ]
        self._output.write(
            {"type": "summary", "at": self._now(), "ok": not failure, "failure": failure, "steps": steps}
        )

    def _now(self) -> float:
        return round(self.elapsed(time.monotonic()), 6)


def describe(measurement: Measurement) -> str:
    """Describe the duration of a step in one line."""
    return (
        f"-> {measurement.step}: {milliseconds(measurement.typical)} median, "
        f"{milliseconds(measurement.slowest)} at most, {len(measurement.times)} measurements"
    )


def summary_table(measurements: Sequence[Measurement]) -> Table:
    """A table with the durations of all steps."""
    from zyre.cli.common.tables import make_table

    table = make_table("step", "median", "slowest", "seen", "what")
    for column in table.columns[1:4]:
        column.justify = "right"
        column.no_wrap = True
    for measurement in measurements:
        table.add_row(
            measurement.step,
            milliseconds(measurement.typical),
            milliseconds(measurement.slowest),
            str(len(measurement.times)),
            measurement.what,
        )
    return table


def make_screen(as_json: bool, plain: bool) -> Screen:
    """The kind of output that was requested. Terminals that cannot move the cursor get plain lines."""
    if as_json:
        return JsonScreen()
    if plain or os.environ.get("TERM") == "dumb":
        return PlainScreen()
    from zyre.cli.start.demo.live import LiveScreen

    return LiveScreen()
