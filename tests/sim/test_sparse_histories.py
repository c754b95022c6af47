"""Random histories of large clusters, with all checkers. More: ``python -m zyre.sim.swarm --sparse --seeds 0:5000``."""

from dataclasses import replace

import pytest

from zyre.core.messaging.gaps import Gaps
from zyre.core.overlay.copies import Copies
from zyre.core.overlay.stream import Stream
from zyre.events import Gap
from zyre.sim import CheckFailed, all_checkers
from zyre.sim.checks.loss_checker import ReportedLosses
from zyre.sim.scenarios.history import begin
from zyre.sim.scenarios.sparse_history import is_healthy, sparse_history
from zyre.sim.swarm import run_phases

BATCH = 25
#: Most clusters agree this many seconds after their faults. Only the others are simulated for their whole time.
SOON = 8.0
FAILED_ONCE = {
    4: "a neighbour that had restarted with its identity was never listed again",
    11: "after a lost HELLO, the peer's other messages kept the connection waiting for ever",
    29: "a paused node asked in vain about a direct connection that its peer had closed",
    36: "after a lost HELLO, beacons kept the connection waiting for ever",
    57: "the simulated TCP did not reset a connection with a closed end",
    63: "a checker took the timer of a call without a time for overdue",
    73: "the checker expected shouts before two nodes had met again",
    191: "an unanswered greeting of a listed peer caused a Returned event without an Evasive one",
    251: "a delivery report contradicted an earlier one, because messages of a broken direct connection were held",
    284: "a new process at the port of a dead member got shouts twice: those for that member, and its own copies",
    492: "a whisper was refused without a Gap, because a dead peer still had the receiver's port",
    515: "after a cut, an old suspicion removed members for good that had entered again",
    525: "a Gap counted too few messages, because other copies had displaced the one with their total",
    578: "a checker missed the held messages that a full link refuses when a node stops",
    615: "a Gap counted too few messages, because the copy with their total never fitted into an answer",
}


def simulate(history):
    world = begin(history, all_checkers(), trace=False)
    run_phases(history, world)
    return world


def play(seed):
    history = sparse_history(seed)
    try:
        world = simulate(replace(history, settle=SOON))
    except CheckFailed:
        world = simulate(history)
    if is_healthy(seed):
        assert not [event for node in world.nodes for event in node.events if isinstance(event, Gap)], seed
    return world


def relays(world):
    return any(node.machine.counters.ledger.relayed for node in world.nodes)


@pytest.mark.slow
def test_a_few_histories_break_no_rule():
    assert sum(relays(play(seed)) for seed in range(4)) >= 2


@pytest.mark.full
@pytest.mark.parametrize("seed", FAILED_ONCE)
def test_a_history_that_failed_once(seed):
    play(seed)


@pytest.mark.slow
@pytest.mark.full
@pytest.mark.parametrize("first", range(0, 1000, BATCH))
def test_a_thousand_histories_break_no_rule(first):
    assert sum(relays(play(seed)) for seed in range(first, first + BATCH)) > BATCH // 3


def begin_anywhere(stream):
    stream.older = stream.head
    return True


@pytest.mark.full
@pytest.mark.parametrize(
    ("owner", "method", "defect", "words"),
    [
        (Gaps, "_compare", lambda *arguments: None, "lacks the"),
        (Stream, "can_begin", begin_anywhere, "lacks the shout"),
        (Copies, "index_in", lambda *arguments: None, "twice"),
    ],
    ids=["no totals", "streams begin too late", "copies of direct shouts"],
)
def test_the_checker_finds_a_defect(owner, method, defect, words, monkeypatch):
    def search():
        for history in map(sparse_history, range(30)):
            run_phases(history, begin(history, [ReportedLosses()], trace=False))

    monkeypatch.setattr(owner, method, defect)
    with pytest.raises(CheckFailed, match=words):
        search()
