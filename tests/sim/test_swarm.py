"""A few hundred random histories run through faults until all nodes agree. A failing history is shrunk.

To run more seeds: ``make swarm``, or ``python -m zyre.sim.swarm --seeds 0:10000``.
"""

import io
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from tests.support.patience import PATIENCE
from tests.support.seeds import seeds
from zyre.sim import Checker, all_checkers
from zyre.sim.actions import Whisper
from zyre.sim.faults import VERBS, Kill, Partition, Restart
from zyre.sim.scenarios.history import Member, Step
from zyre.sim.scenarios.parallel_runs import main
from zyre.sim.scenarios.random_history import random_history
from zyre.sim.scenarios.relayed_history import relayed_history
from zyre.sim.scenarios.scenario import load
from zyre.sim.scenarios.shrink import shrink
from zyre.sim.swarm import examine, run

BATCH = 25
SEEDS = 200

TRACES = """
from zyre.sim.swarm import run
for seed in range(16):
    print(run(seed))
"""


@pytest.mark.full
@pytest.mark.parametrize("first", seeds(range(0, SEEDS, BATCH)))
def test_random_histories_break_no_rule(first):
    failed = [outcome for outcome in map(run, range(first, first + BATCH)) if outcome.failed]
    assert failed == [], "make it small: python -m zyre.sim.swarm --seeds " + str(failed[0].seed)


@pytest.mark.full
def test_the_same_seed_gives_the_same_history_in_every_process():
    """A process-dependent iteration order of a set would change the history."""
    told = [
        subprocess.run(
            [sys.executable, "-c", TRACES],
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            capture_output=True,
            text=True,
            check=True,
            timeout=3 * PATIENCE,
        ).stdout
        for hash_seed in ("1", "2")
    ]
    assert told[0] == told[1]
    assert len(set(told[0].splitlines())) == 16


@pytest.mark.slow
def test_random_histories_cover_all_settings():
    histories = [random_history(seed) for seed in range(300)]
    assert histories == [random_history(seed) for seed in range(300)]
    assert {len(history.members) for history in histories} == {2, 3, 4, 5, 6, 7}
    of_all_networks = (*histories, *map(relayed_history, range(30)))
    assert {type(step.fault) for history in of_all_networks for step in history.steps} == set(VERBS.values())
    assert len({history.timing for history in histories}) == 3
    assert len({history.queue for history in histories}) == 2
    readers = {(member.store, member.reads > 0) for history in histories for member in history.members}
    assert len(readers) == 4, "some programs read slowly, with a store and without"


def test_an_exception_is_part_of_the_outcome():
    class Defect(Checker):
        def on_events(self, world, node, events):
            raise KeyError("who?")

    outcome = examine(random_history(1), [Defect()])
    assert outcome.failed
    assert (outcome.rule, outcome.what[:6]) == ("KeyError", "'who?'")


def test_a_failing_history_is_shrunk():
    """Here a history "fails" if n2 is killed and n3 whispers after that."""

    def fails(history):
        names = {member.name for member in history.members}
        killed = [step.at for step in history.steps if isinstance(step.fault, Kill) and "n2" in step.fault.node]
        spoken = [step.at for step in history.steps if isinstance(step.fault, Whisper) and step.fault.node == "n3"]
        return {"n2", "n3"} <= names and any(one < other for one in killed for other in spoken)

    noise = tuple(Step(float(at), Restart(f"n{at % 5 + 1}")) for at in range(20))
    large = replace(
        random_history(7),
        members=tuple(Member(f"n{number}", ("A", "B"), clock_rate=1.01) for number in range(1, 6)),
        steps=(
            *noise,
            Step(21.217, Kill("n1 n2")),
            Step(22.391, Partition(("n4",), 3.0)),
            Step(23.5, Whisper("n3", "n4")),
        ),
    )
    small = shrink(large, fails)
    assert small.members == (Member("n2"), Member("n3"), Member("n4")), "the whisper is to somebody"
    assert [type(step.fault) for step in small.steps] == [Kill, Whisper]
    assert fails(small)
    assert small.seconds < large.seconds


@pytest.mark.full
def test_a_reintroduced_bug_is_found_and_shrunk(monkeypatch, tmp_path):
    """Remove the fix of an old bug: the swarm must find the failure, and shrink a history with unnecessary steps."""
    from zyre.core.peers.peer import PeerRecord

    storm = load(Path(__file__).parents[1] / "scenarios" / "greeting-storm-at-the-start.toml").history
    noise = tuple(Step(float(at), Whisper(f"n{at % 7 + 1}", "*", 2)) for at in range(1, 5))
    plain = tuple(replace(member, plain=True) for member in storm.members)
    hasty = replace(storm, members=plain, steps=noise, settle=5.0, timing=replace(storm.timing, handshake=1.0))
    monkeypatch.setattr("zyre.sim.scenarios.parallel_runs.random_history", lambda seed: replace(hasty, seed=seed))
    monkeypatch.setattr(PeerRecord, "replaced_often", lambda self, now: False)
    out = io.StringIO()
    assert main(["--seeds", str(storm.seed), "--keep", str(tmp_path)], out) == 1
    assert f"seed {storm.seed}: no storm of greetings" in out.getvalue()
    scenario = load(tmp_path / f"seed-{storm.seed}.toml")
    assert examine(scenario.history).rule == "no storm of greetings"
    assert scenario.history.steps == ()


@pytest.mark.full
def test_the_command_prints_totals(tmp_path):
    out = io.StringIO()
    assert main(["--seeds", "0:3"], out) == 0
    legend, line = out.getvalue().splitlines()
    assert legend.split() == ["seeds", "wall", "s", "virtual", "h", "messages", "events", "failed"]
    assert line.split()[0] == "3"
    assert line.split()[-1] == "0"


@pytest.mark.full
def test_several_processes_give_the_same_outcomes():
    """In a program of its own, because the server of ``multiprocessing`` runs until its program ends."""
    program = (
        "from zyre.sim.scenarios.parallel_runs import outcomes\n"
        "assert list(outcomes(range(4), jobs=2)) == list(outcomes(range(4)))"
    )
    assert subprocess.run([sys.executable, "-c", program], timeout=10 * PATIENCE, check=False).returncode == 0


def test_every_world_gets_new_checkers():
    assert not set(all_checkers()) & set(all_checkers())
