"""With a grain, messages arrive only at multiples of it, and everything else stays the same."""

from dataclasses import replace

import pytest

from zyre.core.effects import LinkWritable
from zyre.errors import InvalidConfig
from zyre.sim import Conditions, Uniform, World, all_checkers
from zyre.sim.checks.checkers import check_agreement
from zyre.sim.host import SimHost
from zyre.sim.scenarios.history import begin
from zyre.sim.scenarios.random_history import random_history
from zyre.sim.swarm import run_phases

pytestmark = pytest.mark.slow

GRAIN = 0.01


def world_with(grain=GRAIN, *, duplication=0.0, trace=False):
    conditions = Conditions(Uniform(0.0005, 0.002), loss=0.1, duplication=duplication, grain=grain)
    return World(1, conditions, trace=trace, checkers=all_checkers() if trace else ())


@pytest.mark.parametrize("grain", [-0.01, float("inf"), float("nan")])
def test_an_invalid_grain_is_refused(grain):
    with pytest.raises(InvalidConfig, match="grain"):
        Conditions(grain=grain)


def test_messages_arrive_only_at_multiples_of_the_grain():
    world = world_with(trace=True)
    moments = set()

    def watch(sender, target, messages):
        moments.add(world.now())

    world.network.subscriber = watch
    nodes = [world.node(f"node{number}", groups=["G"]) for number in range(12)]
    world.run_for(5.0)
    check_agreement(world)
    assert {len(node.peers) for node in nodes} == {11}
    assert moments
    assert all(abs(moment / GRAIN - round(moment / GRAIN)) < 1e-6 for moment in moments)


def test_the_same_seed_gives_the_same_history():
    traces = set()
    for _ in range(2):
        world = world_with(trace=True)
        for number in range(8):
            world.node(f"node{number}")
        world.run_for(10.0)
        traces.add(world.trace)
    assert len(traces) == 1


@pytest.mark.full
@pytest.mark.parametrize("duplication", [0.0, 0.3])
def test_a_grain_does_not_change_the_number_of_datagrams(duplication):
    """Counts duplicates, and not the lost datagrams."""
    counts = []
    for grain in (0.0, GRAIN):
        world = world_with(grain, duplication=duplication)
        for number in range(40):
            world.node(f"node{number}")
        world.run_for(60.0)
        counts.append(world.network.datagrams)
    assert counts[1] == pytest.approx(counts[0], rel=0.02)


def test_a_node_reads_the_messages_of_one_moment_together(monkeypatch):
    batches = []

    def on_messages(host, messages):
        batches.append(len(messages))
        host.driver.on_messages(messages)

    monkeypatch.setattr(SimHost, "on_messages", on_messages)
    world = world_with(0.05)
    target, *others = (world.node(f"node{number}", groups=["G"]) for number in range(10))
    world.run_for(3.0)
    batches.clear()
    for node in others:
        node.whisper(target, b"together")
    world.run_for(0.1)
    assert batches[0] >= len(others)


def test_a_report_comes_after_the_messages_that_arrived_before_it(monkeypatch):
    handled = []
    monkeypatch.setattr(SimHost, "on_messages", lambda host, messages: handled.append("messages"))
    monkeypatch.setattr(SimHost, "on_report", lambda host, report: handled.append("report"))
    transport = world_with(0.05).node("node").transport
    transport.take(b"", [[b""]])
    transport.tell(LinkWritable(1))
    assert handled == ["messages", "report"]


def test_the_grain_can_change_while_messages_are_in_flight():
    world = world_with(trace=True)
    for number in range(10):
        world.node(f"node{number}", groups=["G"])
    for grain in (0.0, 0.05, 0.001, 0.0, GRAIN):
        world.run_for(0.0237)
        world.network.conditions = replace(world.network.conditions, grain=grain)
    world.run_for(5.0)
    check_agreement(world)


@pytest.mark.full
def test_nodes_agree_after_random_histories_with_a_grain():
    for seed in range(12):
        history = random_history(seed)
        history = replace(history, weather=replace(history.weather, grain=(0.001, 0.01, 0.05)[seed % 3]))
        run_phases(history, begin(history, all_checkers()))
