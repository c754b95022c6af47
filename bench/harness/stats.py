"""Statistics: from the values of each round to ratios.

A round has one value for each contestant, measured one right after the other, so that other load on the machine
affects all of them. A ratio is taken within a round; the report shows the median of the ratios and their spread.
"""

from __future__ import annotations

import statistics
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

__all__ = ["Measure", "Ratio", "Results", "median", "peak_memory", "percentile", "ratio", "size_label"]


@dataclass(frozen=True)
class Measure:
    """A measured quantity. ``reference`` is the contestant to compare with."""

    name: str
    unit: str
    more_is_better: bool = False
    reference: str = "libzyre"


@dataclass(frozen=True)
class Ratio:
    """Ratio to the reference: the median over all rounds, and the extremes."""

    median: float
    least: float
    most: float


@dataclass
class Results:
    """Values by measure and contestant, one for each round; None if the contestant failed."""

    values: dict[Measure, dict[str, list[float | None]]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)

    def add(self, measure: Measure, contestant: str, value: float | None) -> None:
        """Add the value of the next round."""
        self.values.setdefault(measure, {}).setdefault(contestant, []).append(value)

    def note(self, text: str) -> None:
        """Add a note to the report, once."""
        if text not in self.notes:
            self.notes.append(text)

    def ratio(self, measure: Measure, contestant: str, reference: str | None = None) -> Ratio | None:
        """Ratio of a contestant to a reference, by default that of the measure; None without one."""
        reference = reference or measure.reference
        series = self.values.get(measure, {})
        if contestant == reference or reference not in series or contestant not in series:
            return None
        return ratio(series[contestant], series[reference])

    def measure(self, name: str) -> Measure | None:
        """The measure of that name, if it was measured."""
        return next((measure for measure in self.values if measure.name == name), None)


def ratio(values: Sequence[float | None], reference: Sequence[float | None]) -> Ratio | None:
    """Ratios of the rounds in which both have a value; None if there is no such round."""
    each = [value / base for value, base in zip(values, reference, strict=False) if value is not None and base]
    return Ratio(statistics.median(each), min(each), max(each)) if each else None


def median(values: Iterable[float | None]) -> float | None:
    """The median of all values that are not None."""
    known = [value for value in values if value is not None]
    return statistics.median(known) if known else None


def percentile(values: Sequence[float], percent: float) -> float:
    """The value below which ``percent`` of the values lie: the nearest rank, so always one that was measured."""
    ordered = sorted(values)
    rank = max(1, -(-len(ordered) * percent // 100))
    return ordered[int(rank) - 1]


def size_label(size: int) -> str:
    """A number of bytes, as it stands in the name of a measure."""
    if size >= 1 << 20:
        return f"{size / 1e6:.1f} MB" if size % (1 << 20) else f"{size >> 20} MiB"
    return f"{size} B" if size % 1024 or not size else f"{size >> 10} KiB"


def peak_memory() -> int:
    """Peak memory of this process in MiB."""
    import resource  # Windows lacks it, and imports this module for tests

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10
