"""The results for camera frames as Markdown, for docs/reference/speed/speed-of-frames.md."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from bench.harness.frames import Case, cases
from bench.harness.goals import judge
from bench.harness.run import Run
from bench.harness.stats import Measure, Results, median, size_label

__all__ = ["as_markdown"]


def as_markdown(run: Run) -> str:
    """One table for each number of readers and way to read, then the goals and the notes."""
    tables = [*(list(_figures(run.results, columns)) for columns in cases(run)), list(_goals(run))]
    notes = "\n".join(f"- {note}" for note in run.results.notes)
    return "\n\n".join([*(_table(*rows) for rows in tables if len(rows) > 1), notes])


def _table(head: Sequence[str], *rows: Sequence[str]) -> str:
    first, *others = (f"| {' | '.join(row)} |" for row in (head, *rows))
    return "\n".join([first, "|---" * len(head) + "|", *others])


def _figures(results: Results, columns: Sequence[Case]) -> Iterator[list[str]]:
    readers, read = columns[0].readers, columns[0].read
    yield [
        f"{readers} reader{'s' * (readers > 1)}, {read}",
        *(f"frames/s, {size_label(case.size)}" for case in columns),
        "latency, µs",
        "CPU, µs",
    ]
    for name in dict.fromkeys(name for case in columns for name in results.values.get(case.rate, {})):
        yield [
            name,
            *(_with_ratio(results, case.rate, name) for case in columns),
            " / ".join(_figure(results, case.latency, name) for case in columns),
            " / ".join(_figure(results, case.cpu, name) for case in columns),
        ]


def _figure(results: Results, measure: Measure, name: str) -> str:
    """The median, with three significant digits at most."""
    value = median(results.values.get(measure, {}).get(name, ()))
    return "-" if value is None else f"{float(f'{value:.3g}'):,.0f}"


def _with_ratio(results: Results, measure: Measure, name: str) -> str:
    ratio = results.ratio(measure, name)
    return _figure(results, measure, name) + (f" ({ratio.median:.2f})" if ratio else "")


def _goals(run: Run) -> Iterator[list[str]]:
    yield ["measure", "ratio of", "goal", "median (extremes)", "met"]
    names = {case.name for columns in cases(run) for case in columns}
    for each in judge(run.results):
        if each.goal.measure not in names:
            continue
        goal, got = each.goal, each.got
        yield [
            goal.measure,
            f"{goal.contestant} to {goal.against}",
            f"{'at least' if each.more_is_better else 'at most'} {goal.ratio:g}",
            f"{got.median:.2f} ({got.least:.2f}-{got.most:.2f})",
            "yes" if each.met else "no",
        ]
