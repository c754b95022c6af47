"""The age of a device's write."""

import pytest

from zyre.devices.clock import DeviceClock

DAY = 86_400


@pytest.mark.parametrize("ticks", [0, 5000, 2**30 - 1, 2**32 - 1, -7])
def test_only_a_write_from_before_the_hello_has_an_age(ticks):
    clock = DeviceClock(ticks, 100.0)
    assert clock.age((ticks - 9000) % 2**30, 101.0) == 10
    assert clock.age(ticks - 10 * DAY * 1000, 100.0) == 10 * DAY
    for connected in (1, DAY, 13 * DAY, 400 * DAY):
        for speed in (0.9, 1.1):
            assert clock.age(ticks + int(connected * speed * 1000), 100.0 + connected) is None
