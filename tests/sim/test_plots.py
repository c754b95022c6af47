"""Plots need matplotlib. Without it, the error names the extra to install."""

import sys
from itertools import pairwise

import pytest

from tests.support.pictures import matplotlib
from zyre.sim.reports.chart import Arrow, Mark, Note
from zyre.sim.reports.plots import (
    PicturesMissing,
    _bundled,
    _draw_sequence,
    _evenly,
    _lanes,
    _shown,
    require_pictures,
    save_pictures,
)
from zyre.sim.scenarios.scenario import read
from zyre.sim.scenarios.scenario_run import run_scenario

SCENARIO = """
nodes = 12
run_for = 5
steps = [{at = 2, do = "kill", node = "node11"}, {at = 3, do = "partition", sides = ["node1 node2"]}]
"""

__all__ = ["matplotlib"]  # a fixture


def test_an_error_without_matplotlib_names_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    with pytest.raises(PicturesMissing, match="extra 'pictures'"):
        require_pictures()


@pytest.mark.full
@pytest.mark.usefixtures("matplotlib")
@pytest.mark.filterwarnings("default")  # ignore warnings of matplotlib
def test_equal_simulations_give_equal_plots(tmp_path):
    scenario = read(SCENARIO)
    drawn = [save_pictures(scenario, run_scenario(scenario, chart=True), tmp_path / name) for name in "ab"]
    assert [path.name for path in drawn[0]] == ["convergence.svg", "traffic.svg", "sequence.svg"]
    for one, other in zip(*drawn, strict=True):
        assert one.read_text("utf-8").startswith("<?xml")
        assert one.read_bytes() == other.read_bytes()


@pytest.mark.full
@pytest.mark.usefixtures("matplotlib")
@pytest.mark.filterwarnings("default")
def test_plots_as_png(tmp_path):
    scenario = read("nodes = 1\nrun_for = 1")
    for path in save_pictures(scenario, run_scenario(scenario, chart=True), tmp_path, "png"):
        assert path.read_bytes().startswith(b"\x89PNG")


def test_the_sequence_plot_shows_the_nodes_of_the_steps():
    scenario = read(SCENARIO)
    lanes = _lanes(scenario)
    assert lanes == ["node1", "node2", "node3", "node4", "node5", "node6", "node7", "node11"]
    shown = _shown(run_scenario(scenario, chart=True).world.chart, lanes)
    assert isinstance(shown[0], Note)
    assert shown[0].text.startswith("Kill")


def test_messages_that_arrive_together_are_one_arrow():
    ping = [Arrow(1.0, "a", "b", f"PING {number}") for number in (2, 3, 4)]
    mark = Mark(1.0, "b", "Returned a")
    assert _bundled([*ping, mark, ping[0]]) == [Arrow(1.0, "a", "b", "PING 2 … PING 4"), mark, ping[0]]


def test_traffic_samples_are_a_second_apart():
    samples = run_scenario(read("nodes = 3\nrun_for = 60")).measures.samples
    steps = [after.at - before.at for before, after in pairwise(_evenly(samples))]
    assert len(steps) == 60
    assert steps == pytest.approx([1.0] * 60)


@pytest.mark.full
@pytest.mark.usefixtures("matplotlib")
@pytest.mark.filterwarnings("default")
def test_a_truncated_sequence_plot_says_so(tmp_path):
    scenario = read(
        "nodes = 8\nrun_for = 90\nsteps = [{at = 5, do = 'partition', sides = ['node1..node4'], seconds = 50}]"
    )
    result = run_scenario(scenario, chart=True)
    shown = _shown(result.world.chart, _lanes(scenario))
    assert any(isinstance(row, Mark) and row.text.startswith("Exit") for row in shown[:80])
    assert Note(55.0, "over: Partition(sides=('node1..node4',), seconds=50.0)") in shown
    axes = require_pictures().figure.Figure().subplots()
    _draw_sequence(axes, scenario, result)
    assert f"{len(shown) - 80} more follow until" in axes.texts[-1].get_text()
