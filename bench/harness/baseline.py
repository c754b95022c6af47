"""Regressions: compare the ratios of a run with those of a saved one.

It compares ratios, because machines differ, and never fails a run, because a shared machine is noisy.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from bench.harness.stats import Measure, Ratio, Results

__all__ = ["BASELINE", "TOLERANCE", "Change", "keep", "regressions"]

BASELINE: Final = Path(__file__).parents[1] / "baseline.json"

TOLERANCE: Final = 0.15
"""Relative loss below which a regression is not shown."""


@dataclass(frozen=True)
class Change:
    """A regression. ``doubtful``: the saved median lies within the spread of the current rounds."""

    measure: str
    contestant: str
    before: float
    now: Ratio
    doubtful: bool


def keep(results: Results, file: Path = BASELINE) -> None:
    """Save the current ratios; those of measures and contestants that did not run are kept."""
    kept: dict[str, dict[str, float]] = json.loads(file.read_text()) if file.exists() else {}
    for measure, contestant, ratio in _ratios(results):
        kept.setdefault(measure.name, {})[contestant] = round(ratio.median, 3)
    file.write_text(json.dumps(kept, indent=1, sort_keys=True) + "\n")


def regressions(results: Results, file: Path = BASELINE) -> list[Change]:
    """Ratios that are worse than the saved ones by more than the tolerance."""
    if not file.exists():
        return []
    kept: dict[str, dict[str, float]] = json.loads(file.read_text())
    changes = []
    for measure, contestant, ratio in _ratios(results):
        before = kept.get(measure.name, {}).get(contestant)
        if not before or not ratio.median:
            continue
        loss = before / ratio.median if measure.more_is_better else ratio.median / before
        if loss > 1 + TOLERANCE:
            changes.append(Change(measure.name, contestant, before, ratio, ratio.least <= before <= ratio.most))
    return changes


def _ratios(results: Results) -> Iterator[tuple[Measure, str, Ratio]]:
    for measure, series in results.values.items():
        for contestant in series:
            if ratio := results.ratio(measure, contestant):
                yield measure, contestant, ratio
