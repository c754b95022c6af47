"""A counter to which very many runs of a program have added."""

import pytest

from zyre.state import StateError, counters
from zyre.state.replica import Replica
from zyre.state.wire import Changes, Item, Writer
from zyre.testing import simulated


def runs(lives, amount=1):
    parts = {f"{life:x}": Item(life, life, counters.encode_part("runs", [1, amount])) for life in lives}
    return Changes(0, [Writer(life, 0, life, "job") for life in lives], [("+runs", parts)])


def calls_of(monkeypatch, owner, name):
    calls, function = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments: calls.append(name) or function(*arguments))
    return calls


@pytest.fixture
def state():
    with simulated() as lan:
        state = lan.node("home").state("G")
        with state._content.locked() as sync:
            sync.replica.merge(runs(range(1, 101)))
        yield state


def test_a_counter_takes_one_key_of_the_limit(state, monkeypatch):
    monkeypatch.setattr("zyre.state.content._MAX_KEYS", 2)
    state["first"] = 1
    with pytest.raises(StateError, match="the limit"):
        state["second"] = 2


def test_a_reader_of_changes_adds_the_parts_up_once(state, monkeypatch):
    totals = calls_of(monkeypatch, counters, "total")
    assert state.counter("runs").changes().get_nowait().value == 100
    assert len(totals) == 1


def test_equal_parts_are_decoded_once(monkeypatch):
    replica, decoded = Replica(1000, "home"), calls_of(monkeypatch, counters, "decode_part")
    replica.merge(runs(range(1, 101)))
    replica.merge(runs(range(101, 201), 0.1))
    assert (counters.total(replica, "runs"), len(decoded)) == (110.0, 2)


def test_not_every_write_searches_for_writers_to_forget(monkeypatch):
    monkeypatch.setattr("zyre.state.replica._MAX_OBSOLETE_WRITERS", 100)
    replica, searches = Replica(1000, "home"), calls_of(monkeypatch, Replica, "_forget_writers")
    for life in range(1, 201):
        replica.merge(runs([life]))
    assert (counters.total(replica, "runs"), len(searches)) == (200, 10)
