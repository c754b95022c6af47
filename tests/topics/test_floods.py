"""In a flood, ``publish`` adds values to an open batch, and a subscription decodes many at once."""

from itertools import islice

import pytest

from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE

COUNT = 5000


def values_of(subscription, count):
    return [subscription.get(PATIENCE).value for _ in range(count)]


@pytest.mark.parametrize("topics", [1, 3])
def test_special_values_keep_their_place_in_a_flood(topics):
    values = [{7: number} if number % 701 == 0 else b"raw" if number % 997 == 0 else number for number in range(COUNT)]
    with meeting("sensor", "display") as (sensor, display), display.subscribe("room/*") as messages:
        until(lambda: sensor.publish("room/0", 0))
        assert messages.get(PATIENCE).value == 0
        for number, value in enumerate(values):
            sensor.publish(f"room/{number % topics}", value)
        received = [(message.topic, message.value) for message in islice(messages, COUNT)]
    assert received == [(f"room/{number % topics}", value) for number, value in enumerate(values)]


def test_a_flood_retains_its_last_value_and_reaches_new_subscriptions_of_its_own_node():
    with meeting("sensor", "display") as (sensor, display), display.subscribe("level") as early:
        until(lambda: sensor.publish("level", -1))
        for number in range(COUNT):
            sensor.publish("level", number, retain=True)
        with sensor.subscribe("level") as own:
            for number in range(COUNT, COUNT + 100):
                sensor.publish("level", number, retain=True)
            assert values_of(own, 101) == list(range(COUNT - 1, COUNT + 100))
        assert values_of(early, COUNT + 101) == list(range(-1, COUNT + 100))
        with display.subscribe("level") as late:
            assert values_of(late, 1) == [COUNT + 99]
