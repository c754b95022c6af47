"""The number of people that a stage shows."""

from types import SimpleNamespace

from zyre.web.pages.audience import Audience


def computer(shared, people):
    return Audience(SimpleNamespace(people=people, state=SimpleNamespace(map=lambda name: shared)))


def test_screens_and_the_host_never_count():
    audience = computer(shared := {}, people := {"tv": {}, "speaker": {}})
    audience.count(0)
    people |= {"tv": {"zyreDevice": "screen"}, "speaker": {"zyreHost": True}, "mia": {}}
    audience.count(1)
    assert shared == {}
    audience.count(2)
    assert shared == {"people": 1}


def test_the_number_of_an_earlier_run_is_corrected():
    computer(shared := {"people": 30}, {}).count(0)
    assert shared == {"people": 0}


def test_two_computers_do_not_overwrite_each_other():
    shared = {}
    first, second = computer(shared, {"mia": {}}), computer(shared, {"mia": {}, "ben": {}})
    for now, audience in enumerate([first, second, first, second, first]):
        audience.count(now)
    assert shared == {"people": 2}


def test_a_hall_gets_a_new_number_only_every_ten_seconds():
    audience, numbers = computer(shared := {}, people := {number: {} for number in range(1000)}), set()
    for now in range(60):
        people[f"late {now}"] = {}
        audience.count(now)
        numbers.update(shared.values())
    assert len(numbers) == 5
