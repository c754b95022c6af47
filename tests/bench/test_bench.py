"""The benchmarks run and report; their speed is not checked. The smallest run has only contestants of this package."""

from __future__ import annotations

import io
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from bench.harness.baseline import keep, regressions
from bench.harness.frame_tables import as_markdown
from bench.harness.frames import Case, cases
from bench.harness.goals import GOALS, judge
from bench.harness.measures import MEASURES
from bench.harness.pictures import draw
from bench.harness.plan import DEFAULT, SMALLEST
from bench.harness.process import Failed, PeerProcess
from bench.harness.progress import Bar
from bench.harness.report import as_json, show, show_regressions, write
from bench.harness.run import Run
from bench.harness.stats import Measure, Ratio, Results, median, percentile, ratio
from bench.messages import threads
from bench.messages.path import bench
from bench.peers import CONTESTANTS, contestant, missing
from bench.scale import Point, measure
from bench.scale import draw as draw_scale
from bench.scale import show as show_scale
from rich.console import Console

from bench import __main__ as command
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from tests.support.pictures import matplotlib

__all__ = ["matplotlib"]  # a fixture

pytestmark = pytest.mark.slow

RATE = Measure("rate", "k/s", more_is_better=True)


def two_rounds(factor: float = 1.0, measure: Measure = RATE) -> Results:
    results = Results()
    for ours, theirs in ((300.0, 150.0), (400.0, 100.0)):
        results.add(measure, "zyre", ours * factor)
        results.add(measure, "libzyre", theirs)
    return results


def fail(*arguments: object) -> None:
    raise Failed("no luck")


def test_a_ratio_is_taken_within_each_round():
    assert two_rounds().ratio(RATE, "zyre") == Ratio(3.0, 2.0, 4.0)


def test_the_reference_has_no_ratio():
    assert two_rounds().ratio(RATE, "libzyre") is None


def test_without_the_reference_there_is_no_ratio():
    results = Results()
    results.add(RATE, "zyre", 1.0)
    assert results.ratio(RATE, "zyre") is None


def test_a_ratio_to_another_contestant():
    assert two_rounds().ratio(RATE, "libzyre", "zyre") == Ratio(0.375, 0.25, 0.5)
    assert two_rounds().ratio(RATE, "zyre", "nobody") is None


def test_a_round_with_a_failure_does_not_count():
    assert ratio([1.0, None, 6.0], [1.0, 2.0, 2.0]) == Ratio(2.0, 1.0, 3.0)
    assert ratio([None], [1.0]) is None


def test_the_median_ignores_failures():
    assert median([3.0, None, 1.0]) == 2.0
    assert median([None]) is None


@pytest.mark.parametrize(("percent", "expected"), [(50, 50.0), (99, 99.0), (100, 100.0), (0, 1.0)])
def test_a_percentile_is_a_value_that_was_measured(percent: float, expected: float):
    assert percentile([float(n) for n in range(100, 0, -1)], percent) == expected


def test_a_note_is_shown_once():
    results = Results()
    results.note("one")
    results.note("one")
    assert results.notes == ["one"]


def test_the_table_contains_all_contestants_and_ratios():
    results = two_rounds()
    results.note("a thing to know")
    text = io.StringIO()
    show(results, Console(file=text, width=100))
    for part in ("rate", "zyre", "libzyre", "350", "125", "3.00", "2.00 .. 4.00", "a thing to know"):
        assert part in text.getvalue()


def test_the_json_holds_each_round(tmp_path: Path):
    file = write(two_rounds(), tmp_path / "numbers.json")
    rows = json.loads(file.read_text())["results"]
    assert rows[0]["rounds"] == [300.0, 400.0]
    assert rows[0]["ratios"] == {"libzyre": {"median": 3.0, "least": 2.0, "most": 4.0}}
    assert (rows[0]["face"], rows[0]["secured"], rows[0]["reliable"]) == ("threads", False, False)
    assert rows[1]["ratios"].keys() == {"zyre"}
    assert json.loads(as_json(two_rounds()))["about"]["cpus"]


def test_regressions_are_shown(tmp_path: Path):
    file = tmp_path / "baseline.json"
    assert regressions(two_rounds(), file) == []
    keep(two_rounds(), file)
    assert regressions(two_rounds(0.9), file) == []
    [change] = regressions(two_rounds(0.4), file)
    assert (change.measure, change.contestant, change.before, change.doubtful) == ("rate", "zyre", 3.0, False)
    text = io.StringIO()
    show_regressions([change], Console(file=text, width=100))
    assert "rate" in text.getvalue()


def test_a_higher_value_can_be_a_regression(tmp_path: Path):
    file, time = tmp_path / "baseline.json", Measure("time", "us")
    keep(two_rounds(1.0, time), file)
    assert regressions(two_rounds(0.4, time), file) == []
    [change] = regressions(two_rounds(1.3, time), file)
    assert change.doubtful  # one round of the current run was as good as the baseline


def test_the_baseline_keeps_measures_that_did_not_run(tmp_path: Path):
    file = tmp_path / "baseline.json"
    keep(two_rounds(1.0, Measure("other", "us")), file)
    keep(two_rounds(), file)
    assert json.loads(file.read_text()) == {"other": {"zyre": 3.0}, "rate": {"zyre": 3.0}}


def test_a_goal_is_judged_by_its_own_reference():
    first = GOALS[0]
    results = Results()
    results.add(Measure(first.measure, "k/s", more_is_better=True), first.contestant, first.ratio)
    assert judge(results) == []
    results.add(Measure(first.measure, "k/s", more_is_better=True), first.against, 1.0)
    [judgement] = judge(results)
    assert judgement.met


def test_goals_refer_to_existing_contestants():
    names = {one.name for one in CONTESTANTS}
    assert {name for goal in GOALS for name in (goal.contestant, goal.against)} <= names


@pytest.mark.full
@pytest.mark.usefixtures("matplotlib")
@pytest.mark.filterwarnings("default")  # ignore warnings of matplotlib
def test_plots_are_drawn_of_partial_results(tmp_path: Path):
    assert draw(Results(), tmp_path / "run.json") == []
    results = two_rounds(1.0, Measure("whisper 32 B", "k/s", more_is_better=True))
    files = draw(results, tmp_path / "run.json")
    assert [file.name for file in files] == ["run-ratios.png", "run-curves.png"]
    assert all(file.stat().st_size > 1000 for file in files)


def test_the_table_of_frames_has_ratios_to_zenoh_and_the_goals():
    run = Run(DEFAULT, [], Results())
    for case in next(cases(run)):
        for name, rate in (("zyre shout", 2346.0), ("zenoh", 2000.0)):
            run.results.add(case.rate, name, rate)
    run.results.add(Case(1 << 20).latency, "zyre shout", 70.2)
    lines = as_markdown(run).splitlines()
    assert lines[2] == "| zyre shout | 2,350 (1.17) | 2,350 (1.17) | 2,350 (1.17) | - / 70 / - | - / - / - |"
    assert sum(line.endswith("| at least 1.2 | 1.17 (1.17-1.17) | no |") for line in lines) == 3


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.parametrize("name", [one.name for one in CONTESTANTS if one.frame_readers])
def test_frames_are_measured_as_bytes_and_as_views(name: str):
    if reason := missing(contestant(name)):
        pytest.skip(reason)
    results = Results()
    MEASURES["frames"](Run(SMALLEST, [contestant(name)], results))
    assert [series[name][0] > 0 for series in results.values.values()] == [True] * 6, results.notes


def test_the_command_offers_every_measure():
    assert tuple(MEASURES) == command.MEASURES


def test_skipped_measures_exist():
    assert {name for one in CONTESTANTS for name in one.skips} <= MEASURES.keys()


def test_every_contestant_has_its_module():
    folder = Path(__file__).resolve().parents[2] / "bench" / "peers"
    for one in CONTESTANTS:
        assert (folder / f"{one.module}.py").exists()
        assert "comes with" in missing(one) or not missing(one)


@pytest.mark.full
@pytest.mark.lan
def test_the_smallest_run_measures_everything():
    results = Results()
    with Bar(Console(file=io.StringIO()), 1) as bar:
        run = Run(SMALLEST, [contestant("zyre")], results, bar)
        for name, take in MEASURES.items():
            if name != "memory":  # it starts a dozen processes
                take(run)
    for name, series in results.values.items():
        for values in series.values():
            assert all(value is not None and value >= 0 for value in values), name
    assert len(results.values) == 12
    assert not [note for note in results.notes if "gave up" in note or "take part" in note]


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.parametrize("name", ["zyre asyncio", "zyre trio"])
def test_the_other_interfaces_exchange_messages(name: str):
    results = Results()
    run = Run(SMALLEST, [contestant(name)], results)
    MEASURES["roundtrip"](run)
    assert results.values
    assert not results.notes


@pytest.mark.lan
def test_a_failed_contestant_is_excluded_and_named():
    results = Results()
    run = Run(SMALLEST, [contestant("pyzmq")], results)

    with run.ends("whisper", lambda pair: None) as opened:
        run.rounds("whisper", opened, fail)
    assert results.notes == ["pyzmq gave up at whisper: no luck"]


@pytest.mark.lan
def test_a_contestant_that_fails_to_warm_up_is_excluded():
    results = Results()
    run = Run(SMALLEST, [contestant("pyzmq")], results)

    with run.ends("whisper", fail) as opened:
        assert not opened
    assert results.notes == ["pyzmq does not take part in whisper: no luck"]


@pytest.mark.lan
def test_an_error_in_a_process_is_reported():
    with PeerProcess(contestant("pyzmq")) as process, pytest.raises(Failed, match="KeyError"):
        process.call("flood", peer="nobody", size=1, n=1)


@pytest.mark.lan
def test_every_step_of_a_message_has_a_cost():
    with bench(rounds=1, messages=20) as measured:
        prices = dict(measured.sending()) | dict(measured.receiving()) | dict(measured.bundled())
    assert len(prices) == 19
    assert all(price > 0 for price in prices.values())


@pytest.mark.full
def test_the_cost_of_many_nodes_is_shown_and_plotted(
    matplotlib: None, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    points = [Point("together", 10, 0.1, 5.0, 0.1, 60.0, 4.0, 2.0), Point("apart", 10, 0.1, 5.0, 0.1, 200.0, 4.0)]
    show_scale(points)
    assert "in processes" not in (shown := capsys.readouterr().out)
    assert "one process" in shown
    draw_scale(points, tmp_path / "scale.png")
    assert (tmp_path / "scale.png").stat().st_size > 1000


@pytest.mark.full
def test_two_nodes_are_measured() -> None:
    together, inproc, apart = points = measure(2, 0.1)
    assert [point.place for point in points] == ["together", "inproc", "apart"]
    assert together.objects is not None
    assert inproc.objects is apart.objects is None
    assert min(cost for point in points for cost in (point.met, point.idle, point.descriptors)) > 0


@pytest.mark.full
@pytest.mark.lan
def test_sixteen_threads_call_all_methods() -> None:
    work = threads.run(16, 6400, port=unused_port())
    assert work.done.total() == 6400
    assert set(work.done) >= {"whisper", "shout", "recv", "recv_nowait", "request", "ask", "stream", "look"}


def test_the_comparison_with_serf_measures_both() -> None:
    if shutil.which("serf") is None:
        pytest.skip("needs serf (Debian: serf)")
    words = [sys.executable, "-m", "bench.triggers", "--rounds", "2"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=2 * PATIENCE)
    assert re.search(r"^ratio .*median +\d+\.\d\d", done.stdout, re.MULTILINE), done.stdout + done.stderr
