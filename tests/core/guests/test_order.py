"""Numbers and order of messages from other sites."""

from functools import partial

import pytest

from zyre.core.guests.numbers import Numbers, missed_between, place_of, process_of
from zyre.core.guests.order import ReorderBuffer

STREAM = "sender", "G"


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("0 3 1 4", "0 -2 3 4"),
        ("1 0 2", "1 -1 2"),
        ("0 copy 3 2 1", "0 1 2 3"),
        ("0 route 2" + 5 * " second", "0"),
        ("0 route 2" + 6 * " second", "0 -1 2"),
        ("0 copy 2 exit 4", "0 -1 2 -1 4"),
        ("0 copy 2 long", "0 long"),
        ("0 none 2", "0 none 2"),
        ("3 restarted", "3 restarted"),
        ("0 leave 4", "0 4"),
        ("0 dropped3 4", "0 -3 4"),
        ("dropped3 4", "-2 4"),
        ("0 1 2 3 dropped3 4", "0 1 2 3 4"),
        ("0 copy dropped3 1 2 3 4", "0 1 2 3 4"),
        ("0 counted 4", "0 -2 -1 4"),
    ],
)
def test_a_message_waits_for_earlier_ones_only_if_they_have_another_way(steps, expected):
    """A negative number in the result is a reported loss."""
    got, source = [], Numbers(7)
    order = ReorderBuffer(
        lambda stream, content: got.append(content[0].decode()), lambda sender, missed: got.append(f"-{missed}")
    )
    numbers = {str(place): source.next("G") for place in range(5)}
    numbers |= {"long": source.next("G", is_ordered=False), "none": 0, "restarted": Numbers(6).next("G")}
    actions = {name: partial(order.arrive, STREAM, one, [name.encode()]) for name, one in numbers.items()}
    actions |= {name: partial(order.on_route, "sender", has_left=name == "exit") for name in ("route", "exit")}
    actions |= {"second": partial(order.age, {"G"}.__contains__), "leave": partial(order.age, ().__contains__)}
    actions["dropped3"] = partial(order.give_up, STREAM, numbers["3"], 2)
    actions["counted"] = partial(order.give_up, STREAM, 0, 2)
    actions["copy"] = partial(order.on_duplicate, STREAM)
    for step in steps.split():
        actions[step]()
    assert got == expected.split()


def test_each_stream_counts_only_its_own_sent_messages():
    source = Numbers(1)
    numbers = [source.next("G") for _ in range(5000)]
    assert all(map(place_of, numbers))
    assert set(map(missed_between, numbers, numbers[1:])) == {0}
    assert missed_between(numbers[0], numbers[-1]) == 4998
    source.next("H")
    source.take_back("G", source.next("G"))
    assert missed_between(numbers[-1], source.next("G")) == 0


def test_a_stream_beyond_the_limit_looks_like_a_restart(monkeypatch):
    monkeypatch.setattr("zyre.core.guests.numbers.MAX_STREAMS", 2)
    source = Numbers(1)
    first, *later = (process_of(source.next(stream)) for stream in "GHGI")
    assert [process == first for process in later] == [True, True, False]


@pytest.mark.parametrize(
    ("limit", "value", "stream"), [("_MAX_HELD_MESSAGES", 2, STREAM), ("MAX_STREAMS", 1, ("other", ""))]
)
def test_a_message_stops_waiting_when_memory_is_needed(limit, value, stream, monkeypatch):
    monkeypatch.setattr(f"zyre.core.guests.order.{limit}", value)
    got, source = [], Numbers(7)
    first, _, waiting, last = (source.next("G") for _ in range(4))
    order = ReorderBuffer(lambda stream, content: got.extend(content), lambda sender, missed: got.append(missed))
    order.arrive(STREAM, first, [b"first"])
    order.on_duplicate(STREAM)
    order.arrive(STREAM, waiting, [b"waiting"])
    order.arrive(stream, last, [b"last"])
    assert got == [b"first", 1, b"waiting", b"last"]
