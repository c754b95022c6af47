"""Limits of the difference between two clocks."""

import pytest

from zyre.clock.offset import DRIFT, WANDER, Tracker


def test_measurements_narrow_the_limits_until_one_contradicts_them():
    tracker = Tracker()
    assert [tracker.add(low, high, 0) for low, high in [(1, 4), (2, 5), (4, 6)]] == [True] * 3
    assert tracker.bounds[1:3] == (4, 4)
    assert not tracker.add(5, 6, 0)
    assert tracker.bounds[1:3] == (5, 6)


def test_the_speed_is_known_after_half_a_minute_and_follows_the_temperature():
    tracker, difference, rates = Tracker(), 0.0, {}
    for second in range(0, 1000, 10):
        tracker.add(difference - 3e-4, difference + 3e-4, 500 + second)
        rates[second] = tracker.bounds[3:]
        difference += 10 * (5e-5 if second < 400 else 4e-5)
    assert rates[20] == (-DRIFT, DRIFT)
    for second, age, rate in [(30, 30, 5e-5), (300, 300, 5e-5), (320, 160, 5e-5), (700, 230, 4e-5)]:
        assert rates[second] == pytest.approx((rate - WANDER - 6e-4 / age, rate + WANDER + 6e-4 / age)), second
    assert tracker.bounds.rate == pytest.approx(4e-5)
