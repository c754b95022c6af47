"""Carries the outcomes of tests from pytest under Wine, which loads this plugin, to the runner on Linux."""

import json
import os
from collections import Counter

from tests.systems.left_out import skip_reason

VARIABLE = "ZYRE_TEST_OUTCOMES"
#: Removed from the environment, so that child processes, such as workers of xdist, do not report a second time.
_FILE = os.environ.pop(VARIABLE, None)


def pytest_runtest_logreport(report):
    if _FILE and (report.when == "call" or not report.passed):
        outcome = "xfailed" if hasattr(report, "wasxfail") else report.outcome
        with open(_FILE, "a", encoding="ascii") as stream:
            print(json.dumps([outcome, skip_reason(report) or report.nodeid]), file=stream)


def pytest_collectreport(report):
    pytest_runtest_logreport(report)


def read_outcomes(path):
    """Pairs of an outcome and the name of the test, or for a skipped test its reason."""
    return [tuple(json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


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
