"""Timer wheel: a peer is in one slot at most, and a timer fires only for peers that are still in its slot."""

import pytest

from zyre.core.peers.peer import PeerRecord
from zyre.core.presence.timer_wheel import Tick, TimerWheel
from zyre.core.timers import NEVER, Deadlines
from zyre.endpoint import Endpoint
from zyre.identity import PeerId


@pytest.fixture
def timers():
    return Deadlines()


@pytest.fixture
def timer_wheel(timers):
    return TimerWheel(0.5, timers)


def records(count):
    where = Endpoint.parse("tcp://10.0.0.1:5670")
    return [PeerRecord(PeerId(f"{number:032X}"), where, number, "beacon") for number in range(count)]


def test_one_timer_serves_all_peers_of_a_slot(timers, timer_wheel):
    first, second = records(2)
    timer_wheel.put(first, 4)
    timer_wheel.put(second, 4)
    assert (len(timers), timers.next_at) == (1, 2.0)
    assert list(timers.due(2.0)) == [Tick(4)]
    assert timer_wheel.take(4) == [first, second]


def test_a_peer_that_moves_to_another_slot_leaves_the_first(timers, timer_wheel):
    first, second = records(2)
    timer_wheel.put(first, 4)
    timer_wheel.put(second, 4)
    timer_wheel.put(first, 6)
    timer_wheel.put(first, 4)
    timer_wheel.put(first, 8)
    assert timer_wheel.take(4) == [second]
    assert timer_wheel.take(8) == [first]


def test_a_peer_that_returns_to_its_slot_is_checked_once(timer_wheel):
    """It was in the result twice."""
    first, second = records(2)
    timer_wheel.put(second, 4)
    for tick in (4, 6, 4):
        timer_wheel.put(first, tick)
    assert timer_wheel.take(4) == [second, first]


def test_an_empty_slot_has_no_timer(timers, timer_wheel):
    (record,) = records(1)
    timer_wheel.put(record, 4)
    timer_wheel.put(record, 6)
    assert (len(timers), timers.next_at) == (1, 3.0)
    timer_wheel.drop(record)
    timer_wheel.drop(record)
    assert (len(timers), timers.next_at) == (0, NEVER)


def test_removed_peers_do_not_stay_in_the_list_of_a_distant_slot(timer_wheel):
    (stays,) = records(1)
    timer_wheel.put(stays, 1_000_000)
    for record in records(1000):
        timer_wheel.put(record, 1_000_000)
        timer_wheel.drop(record)
    assert stays.watched is not None
    assert len(stays.watched.records) < 100
    assert timer_wheel.take(1_000_000) == [stays]
