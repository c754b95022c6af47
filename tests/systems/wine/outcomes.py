"""Carries the outcomes of tests from pytest under Wine, which loads this plugin, to the runner on Linux."""

import json
import os
from collections import Counter

import pytest

from tests.systems.left_out import skip_reason

VARIABLE = "ZYRE_TEST_OUTCOMES"
#: Removed from the environment, so that child processes, such as workers of xdist, do not report a second time.
_PATH = os.environ.pop(VARIABLE, None)
#: Stays open, because some tests let `open` fail.
_FILE = _PATH and open(_PATH, "w", encoding="ascii", buffering=1)  # noqa: SIM115


def _note(kind, text):
    if _FILE:
        _FILE.write(json.dumps([kind, text]) + "\n")


def pytest_runtest_logstart(nodeid):
    _note("start", nodeid)


def pytest_runtest_logreport(report):
    if report.when == "call" or not report.passed:
        _note("xfailed" if hasattr(report, "wasxfail") else report.outcome, skip_reason(report) or report.nodeid)


def pytest_collectreport(report):
    pytest_runtest_logreport(report)


def pytest_sessionfinish():
    _note("end", "")
    if _FILE:
        _FILE.close()


def has_ended(path):
    """Whether pytest has run all its tests."""
    return path.exists() and '["end", ""]' in path.read_text()


def read_outcomes(path, status, run):
    """Pairs of an outcome and the name of the test, or for a skipped test its reason.

    The ``run`` itself counts as a failure if it was cut off, or if no failed test explains its exit status.
    """
    notes = [tuple(json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []
    outcomes = [note for note in notes if note[0] != "start"]
    if outcomes[-1:] != [("end", "")]:
        last = dict(notes).get("start", "the collection")
        return [*outcomes, ("failed", f"{run} was cut off in {last}, so some tests did not run")]
    outcomes.pop()
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED) and "failed" not in dict(outcomes):
        outcomes.append(("failed", f"{run} ended with status {status}"))
    return outcomes


def totals(outcomes):
    counts = Counter(outcome for outcome, _ in outcomes)
    return ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items())) or "no tests"


def summary(outcomes):
    """Lines with the number of skipped tests for each reason, the failed tests, and the totals."""
    for system in ("Windows", "Wine"):
        reasons = Counter(text for outcome, text in outcomes if outcome == "skipped" and text.startswith(f"{system}:"))
        yield f"Left out because of {system}: {reasons.total()}"
        yield from (f"{count:6}  {reason}" for reason, count in reasons.most_common())
    yield from (f"FAILED {test}" for outcome, test in outcomes if outcome == "failed")
    yield f"Under Wine: {totals(outcomes)}"
