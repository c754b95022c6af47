"""``zyre sim``: tables, pictures, JSON, and errors in scenario files."""

import json
import sys

import pytest
from click.testing import CliRunner

from tests.support.pictures import matplotlib
from zyre.cli import cli

DEATH = """
about = "One of five dies"
nodes = 5
run_for = 60
steps = [{at = 10, do = "power_off", node = "node3"}]
"""

__all__ = ["matplotlib"]  # a fixture


@pytest.fixture
def scenario(tmp_path):
    path = tmp_path / "death.toml"
    path.write_text(DEATH)
    return path


def sim(*arguments):
    return CliRunner(env={"COLUMNS": None}).invoke(cli, ["sim", *map(str, arguments)])  # as wide as need be


def test_the_table(scenario):
    done = sim(scenario)
    assert done.exit_code == 0, done.output
    lines = done.stdout.splitlines()
    assert lines[0] == "One of five dies"
    assert lines[1] == "5 nodes, 60 virtual seconds, seed 0"
    for row in (
        "all nodes knew each other after",
        "node3 was gone at 10 s: suspected after",
        "node3 was gone at 10 s: detected after",
        "datagrams sent, each node",
        "bytes sent, each node",
        "events: enter",
        "lost: on links",
    ):
        assert any(line.startswith(row) for line in lines), row


def test_chart_shows_the_last_events(scenario):
    lines = sim(scenario, "--chart", "12").stdout.splitlines()
    assert lines[0].split()[0] == "time"
    assert {f"node{number}" for number in (1, 2, 4, 5)} <= set(lines[0].split())
    assert lines[1].split()[1].isdigit(), "how many were left out"
    assert lines[14:16] == ["", "One of five dies"]


@pytest.mark.slow
def test_chart_columns_can_be_selected(scenario):
    lines = sim(scenario, "--chart", "500", "--chart-nodes", "node4 node1..node2").stdout.splitlines()
    assert lines[0].split() == ["time", "node1", "node2", "node4"]
    assert not [line for line in lines if "PING" in line]
    assert [line for line in sim(scenario, "--chart", "50", "--chart-all").stdout.splitlines() if "PING" in line]
    assert "'node9' is not a node of this scenario" in sim(scenario, "--chart-nodes", "node9").stderr


@pytest.mark.full
def test_chart_has_the_requested_length(scenario):
    scenario.write_text("nodes = 2\nsteps = [{at = 5, do = 'whisper', node = 'node1', to = 'node2', count = 9000}]")
    assert len(sim(scenario, "--chart", "20000").stdout.splitlines()) > 18_000


def test_only_requested_questions_are_answered(scenario):
    scenario.write_text(DEATH + 'ask = ["deaths"]')
    out = sim(scenario).stdout
    assert "detected after" in out
    assert "datagrams" not in out


def test_irrelevant_rows_are_omitted(scenario):
    scenario.write_text("""
nodes = [{name = "a"}, {name = "b", count = 3, late = true}]
steps = [
  {at = 5, do = "restart", node = "b1..b3"},
  {at = 10, do = "kill", node = "a"},
  {at = 20, do = "partition", sides = ["b1"], seconds = 15},
  {at = 50, do = "stop", node = "*"},
]
""")
    out = sim(scenario).stdout
    assert "never" not in out
    for row in (
        "all nodes had started at 5 s: all nodes knew each other after",
        "a was gone at 10 s: detected after",
        "b1 was gone at 50 s: no other node knew it",
        "partition at 20 s: first peer lost after",
        "partition until 35 s: all nodes knew each other again after",
    ):
        assert f"\n{row} " in out, row


@pytest.mark.full
def test_message_outcomes(scenario):
    scenario.write_text("""
nodes = 2
steps = [
  {at = 10, do = "whisper", node = "node1", to = "node2", count = 3, octets = 20_000_000},
  {at = 20, do = "kill", node = "node2"},
  {at = 21, do = "whisper", node = "*", to = "*"},
]
""")
    rows = [" ".join(line.split()) for line in sim(scenario).stdout.splitlines()]
    assert rows[-7:] == [
        "messages: offered 4",
        "messages: delivered 1",
        "messages: refused 3",
        "refused: absent 1",
        "refused: no room 2",
        "lost: on links 1",  # the question about the broken direct connection
        "steps without effect, because the node was not running 1",
    ]


def test_json(scenario):
    done = sim(scenario, "--json", "--seed", 5)
    (line,) = done.stdout.splitlines()
    record = json.loads(line)
    assert record["type"] == "simulation"
    assert record["seed"] == 5
    assert record["deaths"][0]["known_after"]["max"] > 8
    assert record["unmet"] == []
    assert record["broken_rule"] is None


@pytest.mark.slow
def test_the_same_seed_gives_the_same(scenario):
    traces = [json.loads(sim(scenario, "--json", "--seed", seed).stdout)["trace"] for seed in (1, 1, 2)]
    assert traces[0] == traces[1] != traces[2]


@pytest.mark.full
def test_several_seeds(scenario):
    done = sim(scenario, "--seeds", 3)
    assert "5 nodes, 60 virtual seconds, 3 seeds" in done.stdout
    mesh = next(line for line in done.stdout.splitlines() if line.startswith("all nodes"))
    assert mesh.count(" s") == 3
    lines = sim(scenario, "--seeds", 3, "--json").stdout.splitlines()
    assert [json.loads(line)["seed"] for line in lines] == [0, 1, 2]


@pytest.mark.slow
def test_failed_expectation_exits_with_code_1(scenario):
    scenario.write_text(DEATH + "expect = {deaths_known_within = 5}")
    done = sim(scenario)
    assert done.exit_code == 1
    assert "zyre: with seed 0: all nodes had detected the end of node3 after" in done.stderr
    assert "expected at most 5 s" in done.stderr
    assert "(and 1 more seeds)" in sim(scenario, "--seeds", 2).stderr


def test_errors_in_the_file_are_located(scenario):
    scenario.write_text(DEATH.replace("run_for", "runfor"))
    done = sim(scenario)
    assert done.exit_code == 2
    assert "death.toml, line 4: runfor is not a known key; did you mean 'run_for'?" in " ".join(done.stderr.split())
    assert done.stdout == ""


def test_missing_file(tmp_path):
    assert sim(tmp_path / "none.toml").exit_code == 2


def test_pictures_without_matplotlib(scenario, monkeypatch):
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    done = sim(scenario, "--pictures", scenario.parent / "out")
    assert done.exit_code == 2
    assert "extra 'pictures'" in done.stderr
    assert not (scenario.parent / "out").exists()


@pytest.mark.full
@pytest.mark.usefixtures("matplotlib")
@pytest.mark.filterwarnings("default")
def test_pictures(scenario):
    folder = scenario.parent / "out"
    done = sim(scenario, "--pictures", folder, "--format", "png")
    assert done.exit_code == 0, done.output
    assert {path.name for path in folder.iterdir()} == {"convergence.png", "traffic.png", "sequence.png"}
    (scenario.parent / "file").write_text("")
    assert sim(scenario, "--pictures", scenario.parent / "file" / "x").exit_code == 3
