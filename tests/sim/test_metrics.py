"""The measurements of a simulation are right, in worlds with known results."""

import pytest

from zyre.sim.scenarios.scenario import read
from zyre.sim.scenarios.scenario_run import run_scenario


def measure(text):
    return run_scenario(read(text)).summary


# -- traffic per node and second ---------------------------------------------------------------------------------------


@pytest.mark.slow
def test_traffic_is_divided_by_the_running_time_of_nodes():
    quiet = measure("nodes = 4")["traffic"]["datagrams_sent"]
    died = measure("nodes = 4\nsteps = [{at = 59, do = 'kill', node = 'node1 node2 node3'}]")
    assert died["traffic"]["datagrams_sent"] == pytest.approx(quiet, rel=0.05)
    late = "nodes = [{name = 'a'}, {name = 'b', count = 3, late = true}]\n"
    came = measure(late + "steps = [{at = 59, do = 'restart', node = 'b1..b3'}]")
    alone = measure("nodes = 1")["traffic"]["datagrams_sent"]
    assert alone < came["traffic"]["datagrams_sent"] < 1.3 * alone


# -- complete mesh -----------------------------------------------------------------------------------------------------


def test_the_mesh_includes_all_nodes_that_start():
    late = "nodes = [{name = 'a'}, {name = 'b', late = true}, {name = 'c', late = true}, {name = 'd', late = true}]\n"
    found = measure(late + "steps = [{at = 5, do = 'restart', node = 'b'}, {at = 30, do = 'restart', node = 'a c'}]")
    assert found["all_started_at"] == 30
    assert 0 < found["mesh_complete_after"] < 1


def test_a_single_node_is_a_complete_mesh():
    assert measure("nodes = 1")["mesh_complete_after"] == 0


@pytest.mark.slow
def test_known_dead_peers_do_not_count_as_running_ones():
    scenario = """
nodes = 8
network = {latency = 0.4}
steps = [
  {at = 10, do = "partition", sides = ["node1..node4"], seconds = 30},
  {at = 39, do = "power_off", node = "node2..node4"},
]
"""
    measures = run_scenario(read(scenario)).measures
    whole = 40 + (measures.outages[0].whole_after or 0)
    assert 40 < whole < 50
    assert {sample.share for sample in measures.samples if sample.at >= whole} == {1}


# -- outages -----------------------------------------------------------------------------------------------------------


def test_an_outage_has_a_first_loss_and_an_end():
    found = measure(
        "nodes = 4\nrun_for = 100\nsteps = [{at = 10, do = 'suspend', node = 'node1', seconds = 30},"
        "{at = 60, do = 'stall', node = 'node2', seconds = 1},"
        "{at = 70, do = 'one_way', source = '*', target = 'node3'}]"
    )
    closed, stalled, one_way = found["outages"]
    assert (closed["what"], closed["at"], closed["until"]) == ("suspend", 10, 40)
    assert 8 < closed["lost_after"] < 12
    assert 0 < closed["whole_after"] < 3
    assert (stalled["lost_after"], stalled["whole_after"]) == (None, 0), "nobody noticed"
    assert one_way["lost_after"] > 5
    assert (one_way["until"], one_way["whole_after"]) == (None, None)


def test_a_timeout_just_after_an_outage_belongs_to_it():
    found = measure("nodes = 4\nsteps = [{at = 10, do = 'partition', sides = ['node1'], seconds = 9.8}]")
    assert found["events"]["exit"]
    assert found["outages"][0]["lost_after"] > 9.8
    assert found["outages"][0]["whole_after"] > 0


def test_a_dead_node_is_not_lost_by_an_outage():
    found = measure(
        "nodes = 3\nsteps = [{at = 10, do = 'weather', loss = 0.1, seconds = 20},"
        "{at = 11, do = 'kill', node = 'node1'}]"
    )
    assert found["outages"][0]["lost_after"] is None


def test_a_healed_outage_ends_with_the_history():
    found = measure(
        "nodes = 3\nrun_for = 40\nsettle = 40\nsteps = [{at = 10, do = 'partition', sides = ['node1']},"
        "{at = 20, do = 'hide', node = 'node2', seconds = 90}]"
    )
    assert [outage["until"] for outage in found["outages"]] == [40, 40]
    assert found["outages"][0]["whole_after"] > 0


# -- dead nodes --------------------------------------------------------------------------------------------------------


def test_deaths_without_remaining_nodes_meet_the_expectation():
    text = "nodes = 3\nsteps = [{at = 50, do = 'stop', node = '*'}]\nexpect = {deaths_known_within = 1}"
    assert run_scenario(read(text)).unmet == ()


# -- messages ----------------------------------------------------------------------------------------------------------

TWO = "nodes = [{name = 'a', groups = ['G']}, {name = 'b', store = true}]\nsteps = [{at = 10, node = 'a', "

REFUSED = {
    "do = 'whisper', to = 'b', count = 3, octets = 20_000_000": (3, 1, {"no_room": 2}),
    "do = 'keep', to = 'b', count = 4": (4, 0, {"no_store": 4}),
    "do = 'shout', group = 'G', count = 2": (2, 0, {"empty_group": 2}),
    "do = 'burst', to = '', group = 'H', count = 5": (5, 0, {"empty_group": 5}),
    "do = 'whisper', to = 'b', count = 5": (5, 5, {}),
}


@pytest.mark.full
@pytest.mark.parametrize("step", REFUSED)
def test_every_message_has_a_fate(step):
    offered, delivered, refusals = REFUSED[step]
    found = measure(TWO + step + "}]")
    messages = found["messages"]
    assert (messages["offered"], messages["delivered"]) == (offered, delivered)
    assert messages["refused"] == offered - delivered
    assert found["refusals"] == refusals


def test_a_message_to_a_dead_node_is_refused():
    found = measure(
        "nodes = 2\nsteps = [{at = 10, do = 'kill', node = 'node2'},"
        "{at = 20, do = 'whisper', node = 'node1', to = 'node2'}]"
    )
    assert found["refusals"] == {"absent": 1}


def test_a_message_restored_after_a_restart_counts_once():
    found = measure(
        "nodes = [{name = 'a', store = true}, {name = 'b', store = true}]\nrun_for = 90\nsteps = ["
        "{at = 10, do = 'kill', node = 'b'}, {at = 12, do = 'keep', node = 'a', to = 'b', count = 7},"
        "{at = 20, do = 'restart', node = 'a', same_identity = true},"
        "{at = 30, do = 'restart', node = 'b', same_identity = true}]"
    )
    assert {fate: count for fate, count in found["messages"].items() if count} == {"offered": 7, "delivered": 7}


def test_steps_of_dead_programs_are_counted_as_idle():
    found = measure(
        "nodes = 2\nsteps = [{at = 10, do = 'kill', node = 'node2'}, {at = 11, do = 'join', node = '*', group = 'G'}]"
    )
    assert found["idle_steps"] == 1
