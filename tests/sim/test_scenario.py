"""Scenario files: regressions stay fixed, a written file is read back unchanged, and errors are explained."""

import textwrap
from dataclasses import replace
from pathlib import Path

import pytest

from zyre.config import Timing
from zyre.sim import LOSSY_WIFI
from zyre.sim.faults import VERBS, Kill, Partition, Weather
from zyre.sim.scenarios.history import History, Member, Step
from zyre.sim.scenarios.random_history import random_history
from zyre.sim.scenarios.scenario import QUESTIONS, Expectations, Scenario, ScenarioError, load, read, write
from zyre.sim.scenarios.scenario_run import run_scenario
from zyre.sim.swarm import check_stays_quiet

ROOT = Path(__file__).resolve().parents[2]
KEPT = sorted((ROOT / "tests" / "scenarios").glob("*.toml"))
EXAMPLES = sorted((ROOT / "examples" / "scenarios").glob("*.toml"))
SMALL = [path for path in EXAMPLES if not path.name.startswith("200")]


def identify(path):
    return path.stem


@pytest.mark.full
@pytest.mark.parametrize("path", KEPT, ids=identify)
def test_regressions_stay_fixed(path):
    scenario = load(path)
    assert scenario.about, "a sentence says what it is about"
    result = run_scenario(scenario)
    if scenario.known_to_fail:
        assert result.broken_rule == scenario.known_to_fail, "it is repaired: take known_to_fail out"
    else:
        assert result.unmet == ()
        check_stays_quiet(scenario.history, result.world)


@pytest.mark.full
@pytest.mark.parametrize("path", SMALL, ids=identify)
def test_the_examples_meet_their_expectations(path):
    result = run_scenario(load(path))
    assert result.unmet == ()
    assert result.summary["mesh_complete_after"] is not None


@pytest.mark.parametrize("path", KEPT + EXAMPLES, ids=identify)
def test_a_scenario_is_unchanged_after_writing_and_reading(path):
    assert read(write(load(path))) == load(path)


@pytest.mark.full
def test_random_histories_are_unchanged_after_writing_and_reading():
    for seed in range(300):
        scenario = Scenario(random_history(seed), about='a "quoted" name\\\n', expect=Expectations(mesh_within=2.5))
        assert read(write(scenario)) == scenario


def test_three_lines_are_enough():
    scenario = read(
        """
nodes = 5
steps = [{at = 10, do = "partition", sides = ["node1 node2"], seconds = 60}]
run_for = 120
"""
    )
    assert scenario.history == History(
        members=tuple(Member(f"node{number}") for number in range(1, 6)),
        seconds=120.0,
        steps=(Step(10.0, Partition(("node1 node2",), 60.0)),),
    )


@pytest.mark.parametrize("steps", ["steps = []", "[['steps']]\nat = 1\ndo = 'kill'\nnode = 'node1'"])
def test_unusual_lists_of_steps(steps):
    scenario = read(f"nodes = 1\n{steps}")
    assert len(scenario.history.steps) == steps.count("kill")


def test_a_scenario_with_all_keys():
    scenario = read(
        """
about = "all of it"
seed = 4
run_for = 20
settle = 50
queue = 100
network = {preset = "wifi", loss = 0.5}
timing = {within = 12, alone = 1}
ask = ["mesh"]
known_to_fail = "no storm of greetings"
nodes = [
  {name = "alice", candidate_in = ["A"], groups = "B", plain = true, box = "desk"},  # not nodes = {}
  {count = 2, name = "bob", late = true, clock_rate = 1.01},
]
[[steps]]
at = 5
do = "kill"
node = "alice"

[[steps]]
at = 2
do = "weather"
preset = "lossy wifi"
[expect]
mesh_within = 3
agreement = true
"""
    )
    history = scenario.history
    assert [member.name for member in history.members] == ["alice", "bob1", "bob2"]
    assert history.members[0] == Member("alice", ("B", "A"), ("A",), box="desk", plain=True)
    assert history.steps == (Step(2.0, Weather("lossy wifi")), Step(5.0, Kill("alice")))
    assert history.weather.conditions().loss == 0.5
    assert Weather("lossy wifi").conditions() == LOSSY_WIFI
    assert history.timing == replace(Timing.within(12), alone=1)
    assert scenario.expect == Expectations(mesh_within=3.0, agreement=True)
    assert read(write(scenario)) == scenario


def test_headers_are_unchanged_after_writing_and_reading():
    headers = (("role", 'a "door"'), ("X Y.z", "=\t\U000e0001"))
    scenario = read("nodes = 1")
    scenario = replace(scenario, history=replace(scenario.history, members=(Member("cam", headers=headers),)))
    assert read(write(scenario)) == scenario


MISTAKES = {
    "nodes = [{name = 'a', headers = {role = 3}}]": "line 1: headers are not valid",
    "nodes = 5\nsede = 3": "line 2: sede is not a known key; did you mean 'seed'?",
    "": "line 1: nodes is missing; set the number of nodes, for example nodes = 5",
    "nodes = 0": "line 1: nodes is 0, but must be at least 1",
    "nodes = -1": "line 1: nodes is -1, but must be at least 1",
    "nodes = 'x'": 'line 1: nodes is "x", but must be a whole number',
    "nodes = ['x']": "line 1: nodes must be a list of tables in braces, such as nodes =",
    "nodes = {count = 0}": "line 1: count is 0, but must be at least 1",
    "nodes = {}": "line 1: name is missing: each node needs one",
    "nodes = []": "line 1: nodes is empty, but a scenario needs at least one node",
    "nodes = 1" + 400 * "0": "line 1: nodes is 1000",
    "nodes = 1" + 5000 * "0": "line 1: is not valid TOML: exceeds the limit",
    "nodes = true": "line 1: nodes is true, but must be a whole number",
    "nodes =\n": "line 1: is not valid TOML: invalid value",
    "nodes = 5\nx = [": "line 2: is not valid TOML",
    "# one\nnodes = [{name = 'a'},\n {name = 'a'}]": "line 3: name 'a' is already the name of another node",
    "nodes = [{name = 'a', grups = ['A']}]": "line 1: grups is not a known key; did you mean 'groups'?",
    "nodes = [{name = 'a', groups = [1]}]": "line 1: groups must be a list of texts",
    "nodes = [{name = 'a', plain = 1}]": "line 1: plain is 1, but must be true or false",
    "nodes = 3\nnetwork = 'wfi'": "line 2: network names the preset 'wfi', which does not exist; did you mean 'wifi'?",
    "nodes = 3\nnetwork = {loss = 2}": "line 2: loss is 2.0; it must be at least 0 and below 1",
    "nodes = 3\nnetwork = {duplication = 2}": "line 2: duplication is 2.0; it must be at least 0 and below 1",
    "nodes = 3\nexpect = {at = 3}": "line 2: at is not a known key; there are: mesh_within",
    "nodes = 3\n\n[network]\nlatency = -1": "line 4: latency is -1, but must be at least 0",
    "nodes = 3\ntiming = {expired = 3}": "line 2: timing Timing needs evasive < silent < expired",
    "nodes = 3\nnetwork = 'WIFI'": "line 2: network names the preset 'WIFI', which does not exist; did you mean",
    "nodes = 3\ntiming = {within = 1e-300}": "line 2: timing Timing.within(1e-300) needs",
    "nodes = 3\ntiming = {expird = 3}": "line 2: expird is not a known key; did you mean 'expired'?",
    "nodes = 3\nrun_for = 0": "line 2: run_for is 0, but must be a number of seconds above 0",
    "nodes = 3\nrun_for = 'long'": 'line 2: run_for is "long", but must be a number',
    "nodes = 3\nlimits = 5": "line 2: limits must be a table in braces, such as limits = {mailbox_messages = 1000}",
    "nodes = 3\nlimits = {chunk_windo = 3}": "line 2: chunk_windo is not a known key; did you mean 'chunk_window'?",
    "nodes = 3\nlimits = {chunk_window = 0}": "line 2: chunk_window is 0, but must be at least 0.001",
    "nodes = [{name = 'a', groups = ['" + 256 * "x" + "']}]": "line 1: groups is not a valid group name",
    "nodes = 3\nsteps = [{at = 1, do = 'join', node = 'node1', group = ''}]": "line 2: group is not a valid group name",
    "nodes = 3\nsteps = [{at = 1, do = 'set_header', node = 'node1', header = '" + 256 * "x" + "', value = ''}]": (
        "line 2: header is not valid: header name 'xxx"
    ),
    "nodes = 3\nsteps = [{at = 1, do = 'set_header', node = 'node1', header = 'x', value = '" + 70_000 * "x" + "'}]": (
        "line 2: value is not valid: header value"
    ),
    "nodes = 3\nsteps = [{at = 1, do = 'clock_rate', node = 'node1', rate = 0}]": (
        "line 2: rate is 0, but must be at least 0.1"
    ),
    "nodes = 3\nask = ['meh']": "line 2: ask names the question 'meh', which does not exist; did you mean 'mesh'?",
    "nodes = 3\nexpect = {mesh = 3}": "line 2: mesh is not a known key; did you mean 'mesh_within'?",
    "nodes = 3\nsteps = 5": "line 2: steps must be a list of tables in braces, such as steps =",
    "nodes = 3\nsteps = [\n{at = 1, do = 'kill', node = 'node1'},\n{at = 2, do = 'kil', node = 'node1'},\n]": (
        "line 4: do names the action 'kil', which does not exist; did you mean 'kill'?"
    ),
    "nodes = 3\nsteps = [{at = 1}]": "line 2: do is missing; it must be one of partition,",
    "nodes = 3\nsteps = [{at = 1, do = 'kill'}]": "line 2: node is missing: 'kill' needs it",
    "nodes = 3\nsteps = [{at = 1, do = 'kill', nodes = 'node2'}]": "line 2: nodes is not a known key; did you mean",
    "nodes = 3\nsteps = [{at = 61, do = 'kill', node = 'node2'}]": "line 2: at is 61, after the end at 60 s; increase",
    "nodes = 3\nsteps = [{at = 1, do = 'kill', node = 'nod3'}]": (
        "line 2: node names the node 'nod3', which does not exist; did you mean 'node3'?"
    ),
    "nodes = 3\n[[steps]]\nat = 1\ndo = 'kill'\nnode = 'node1'\n[[steps]]\nat = 'x'": 'line 7: at is "x", but must be',
    "nodes = 3\n[[steps]]\nat = 1\ndo = 'kill'\nnode = 'node1'\nnodes = 4": (
        "line 6: nodes is not a known key; did you mean 'node'?"
    ),
    "nodes = 3\nsteps = [{at = 1, do = 'stall', node = 'node1', second = 4}]": (
        "line 2: second is not a known key; did you mean 'seconds'?"
    ),
}


@pytest.mark.parametrize("text", MISTAKES)
def test_a_mistake_is_explained(text):
    with pytest.raises(ScenarioError) as caught:
        read(text, "office.toml")
    assert str(caught.value).startswith("office.toml, " + MISTAKES[text])
    assert caught.value.name == "office.toml"


def test_a_file_in_another_encoding_is_refused(tmp_path):
    path = tmp_path / "x.toml"
    path.write_bytes("# drei\n# Bürogebäude\n".encode("latin-1"))
    with pytest.raises(ScenarioError, match="line 2: is not UTF-8 text"):
        load(path)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_with_a_byte_order_mark(tmp_path, encoding):
    path = tmp_path / "x.toml"
    path.write_text("nodes = 3", encoding)
    assert len(load(path).history.members) == 3


def test_a_network_may_have_no_latency():
    result = run_scenario(read("nodes = 3\nnetwork = {latency = 0}\nrun_for = 5"))
    assert result.summary["mesh_complete_after"] == 0.0


def test_expectations_are_compared_with_the_measurements():
    text = "nodes = 3\nrun_for = 60\nsteps = [{at = 5, do = 'power_off', node = 'node2'}]\nexpect = "
    met = run_scenario(
        read(text + "{mesh_within = 1, deaths_known_within = 31, octets_below = 1000, agreement = true}")
    )
    assert met.unmet == ()
    missed = run_scenario(read(text + "{mesh_within = 0.0001, deaths_known_within = 9, datagrams_below = 0.5}"))
    assert [sentence.partition(" was")[0] for sentence in missed.unmet[:1]] == ["the mesh"]
    assert len(missed.unmet) == 3
    never = run_scenario(read("nodes = 2\nnetwork = {loss = 0.9999}\nrun_for = 3\nexpect = {mesh_within = 2}"))
    assert never.unmet == ("the mesh was complete after: never; expected at most 2 s",)


def test_the_summary_of_a_run():
    result = run_scenario(read("nodes = 4\nrun_for = 60\nsteps = [{at = 5, do = 'power_off', node = 'node2'}]"))
    summary = result.summary
    assert summary["mesh_complete_after"] < 0.1
    (death,) = summary["deaths"]
    assert (death["node"], death["at"], death["never_known_to"]) == ("node2", 5.0, 0)
    assert 3 < death["suspected_after"]["min"] <= death["suspected_after"]["max"] < 6
    assert 8 < death["known_after"]["min"] <= death["known_after"]["max"] < 11
    assert 0.9 < summary["traffic"]["datagrams_sent"] < 1.4
    assert summary["events"]["enter"] == 12
    assert summary["events"]["exit"] == 3
    shares = [sample.share for sample in result.measures.samples]
    assert shares[0] == 0
    assert shares[-1] == 1


def test_only_the_seed_changes_a_run():
    scenario = read("nodes = 4\nnetwork = 'lossy wifi'\nrun_for = 10")
    first, second = run_scenario(scenario).summary, run_scenario(scenario, seed=1).summary
    assert first["trace"] != second["trace"]
    assert first == run_scenario(scenario).summary


def test_the_documentation_has_every_key_and_a_working_example():
    page = (ROOT / "docs/reference/simulator.md").read_text("utf-8")
    for name in (*VERBS, *QUESTIONS, *Expectations.__slots__, *Weather.__slots__):
        assert name in page, f"docs/reference/simulator.md does not say what {name} is"
    example = page.partition("## A scenario in three lines\n\n")[2].partition("\n\n")[0]
    assert len(example.splitlines()) == 3
    assert run_scenario(read(textwrap.dedent(example))).unmet == ()
