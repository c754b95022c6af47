"""Tests for all implementations of Clock and Alarm, simulated or real."""

import threading

import pytest

from tests.engine.helpers import close_engine
from tests.support.patience import PATIENCE
from zyre.core.timers import NEVER
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.clock import MonotonicClock
from zyre.sim import World
from zyre.sim.clock import SimAlarm


class Modelled:
    """A simulated host whose clock does not start at zero and runs 1% too fast."""

    def __init__(self):
        self.world = World(1)
        self.clock = self.world.box(clock_offset=1234.5, clock_rate=1.01).clock

    def alarm(self, ring):
        return SimAlarm(self.world.agenda, self.clock, ring)

    def wait(self, condition):
        self.world.run_until(lambda: bool(condition()), PATIENCE)

    def close(self):
        self.world.close()


class Real:
    """An engine with its thread."""

    def __init__(self):
        self.clock = MonotonicClock()
        self.engine = Engine()
        self.alarms = []
        self.changed = threading.Condition()
        self.engine.acquire()

    def alarm(self, ring):
        def ring_and_tell():
            ring()
            with self.changed:
                self.changed.notify_all()

        alarm = EngineAlarm(ring_and_tell)
        self.engine.acquire(alarm)
        self.alarms.append(alarm)
        return alarm

    def wait(self, condition):
        with self.changed:
            assert self.changed.wait_for(lambda: bool(condition()), PATIENCE)

    def close(self):
        self.engine.release(*self.alarms)
        for _ in self.alarms:
            self.engine.release()
        close_engine(self.engine)


@pytest.fixture(params=[Modelled, Real], ids=["modelled", "real"])
def place(request):
    made = request.param()
    yield made
    made.close()


class Bell:
    """An alarm that records when it rang."""

    def __init__(self, place):
        self.rang = []
        self.place = place
        self.alarm = place.alarm(lambda: self.rang.append(place.clock.now()))

    def set_in(self, seconds):
        deadline = self.place.clock.now() + seconds
        self.alarm.set(deadline)
        return deadline


def set_twice(place, first, then):
    """Set an alarm for ``first`` seconds from now and, before it rings, for ``then`` seconds instead. Returns the alarm
    and its second deadline. If the computer stands still between the two calls, try again with another alarm."""
    while True:
        bell = Bell(place)
        early = bell.set_in(first)
        deadline = bell.set_in(then)
        if place.clock.now() < early:
            return bell, deadline


def test_the_clock_never_goes_back_and_does_go_on(place):
    readings = [place.clock.now() for _ in range(1000)]
    assert readings == sorted(readings)
    bell = Bell(place)
    bell.set_in(0.01)
    place.wait(lambda: bell.rang)
    assert place.clock.now() > readings[0]


def test_an_alarm_rings_once_and_not_before_its_deadline(place):
    bell, fence = Bell(place), Bell(place)
    deadline = bell.set_in(0.02)
    fence.set_in(0.05)
    place.wait(lambda: fence.rang and bell.rang)
    assert len(bell.rang) == 1
    assert bell.rang[0] >= deadline


def test_the_later_set_wins_when_it_moves_back(place):
    fence = Bell(place)
    bell, deadline = set_twice(place, 0.01, 0.06)
    fence.set_in(0.1)
    place.wait(lambda: fence.rang and bell.rang)
    assert len(bell.rang) == 1
    assert bell.rang[0] >= deadline


def test_the_later_set_wins_when_it_moves_forward(place):
    bell = Bell(place)
    far = bell.set_in(3600)
    deadline = bell.set_in(0.02)
    place.wait(lambda: bell.rang)
    assert deadline <= bell.rang[0] < far


def test_a_deadline_that_has_passed_rings_soon(place):
    bell = Bell(place)
    bell.set_in(-5.0)
    place.wait(lambda: bell.rang)
    assert len(bell.rang) == 1


def test_an_alarm_set_to_never_does_not_ring(place):
    fence = Bell(place)
    bell, _ = set_twice(place, 0.01, NEVER)
    fence.set_in(0.04)
    place.wait(lambda: fence.rang)
    assert bell.rang == []


def test_after_never_it_can_be_set_again(place):
    bell, _ = set_twice(place, 0.01, NEVER)
    bell.set_in(0.01)
    place.wait(lambda: bell.rang)
    assert len(bell.rang) == 1


def test_it_can_be_set_while_it_rings(place):
    """The driver's ``settle`` does this."""
    rang = []
    deadlines = []

    def ring():
        rang.append(place.clock.now())
        if len(rang) < 5:
            deadlines.append(place.clock.now() + 0.005)
            alarm.set(deadlines[-1])

    alarm = place.alarm(ring)
    alarm.set(place.clock.now())
    place.wait(lambda: len(rang) == 5)
    assert all(at >= deadline for at, deadline in zip(rang[1:], deadlines, strict=True))
