import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.core.timers import NEVER, Deadlines


@pytest.fixture
def deadlines():
    return Deadlines()


def test_without_timers_the_next_deadline_is_never():
    assert Deadlines().next_at == NEVER == math.inf
    assert list(Deadlines().due(1e9)) == []


def test_a_deadline_is_due_at_its_moment_and_not_before(deadlines):
    deadlines.add(2.0, "x")
    assert list(deadlines.due(1.999)) == []
    assert list(deadlines.due(2.0)) == ["x"]
    assert len(deadlines) == 0


@given(st.lists(st.integers(0, 5)), st.integers(0, 5))
def test_due_items_come_in_order_of_deadline_and_addition(times, now):
    deadlines = Deadlines()
    for index, at in enumerate(times):
        deadlines.add(at, (at, index))
    due = list(deadlines.due(now))
    assert due == sorted((at, index) for index, at in enumerate(times) if at <= now)
    assert deadlines.next_at == min((at for at in times if at > now), default=NEVER)


def test_items_added_during_the_iteration_are_included_if_due(deadlines):
    deadlines.add(1.0, "first")
    seen = []
    for item in deadlines.due(1.0):
        seen.append(item)
        if item == "first":
            deadlines.add(1.0, "now")
            deadlines.add(1.1, "later")
    assert seen == ["first", "now"]
    assert deadlines.next_at == 1.1


def test_items_are_never_compared(deadlines):
    deadlines.add(1.0, object())
    deadlines.add(1.0, object())
    assert len(list(deadlines.due(1.0))) == 2


def test_clear_removes_all_timers(deadlines):
    deadlines.add(1.0, "x")
    deadlines.clear()
    assert (len(deadlines), deadlines.next_at) == (0, NEVER)


def test_a_cancelled_timer_causes_no_wake_up(deadlines):
    soon, late = deadlines.add(1.0, "soon"), deadlines.add(3.0, "late")
    deadlines.add(2.0, "then")
    deadlines.cancel(soon)
    assert (len(deadlines), deadlines.next_at) == (2, 2.0)
    deadlines.cancel(late)
    assert list(deadlines.due(5.0)) == ["then"]
    assert (len(deadlines), deadlines.next_at) == (0, NEVER)


def test_a_timer_can_be_cancelled_during_the_iteration(deadlines):
    deadlines.add(1.0, "first")
    second = deadlines.add(1.0, "second")
    seen = []
    for item in deadlines.due(1.0):
        seen.append(item)
        deadlines.cancel(second)
    assert seen == ["first"]


@given(st.lists(st.tuples(st.integers(0, 5), st.booleans()), max_size=200))
def test_cancelled_timers_are_removed_early(plans):
    deadlines = Deadlines()
    entries = [(deadlines.add(at, number), cancelled) for number, (at, cancelled) in enumerate(plans)]
    for entry, cancelled in entries:
        if cancelled:
            deadlines.cancel(entry)
    kept = sum(not cancelled for _, cancelled in plans)
    assert len(deadlines) == kept
    assert len(deadlines._heap) <= 2 * kept + 64
    assert len(list(deadlines.due(5))) == kept


def test_cancelled_timers_do_not_pile_up_and_the_others_stay():
    deadlines = Deadlines()
    for item in ("kept", "discarded"):
        deadlines.add(1.0, item)
    deadlines.discard("discarded")
    for _ in range(100):
        deadlines.cancel(deadlines.add(2.0, "cancelled"))
    assert len(deadlines._heap) < 50
    assert list(deadlines.due(3.0)) == ["kept"]
