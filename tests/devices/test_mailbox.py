"""The queue of one device tells each loss at its place."""

import json

import pytest

from zyre.devices.mailbox import Mailbox, message_delivery


@pytest.fixture
def mailbox(monkeypatch):
    monkeypatch.setattr("zyre.devices.mailbox._MAX_DELIVERIES_PER_KIND", 3)
    return Mailbox(1024, lambda reason: None)


def put(mailbox, *numbers):
    for number in numbers:
        mailbox.put_message(message_delivery("AA", "sensor", "t", [b"%d" % number]))


def take(mailbox):
    """The number in the next delivery, or for a gap the negative number of its messages."""
    record = mailbox.next(lambda item: item)
    end = 2 + int.from_bytes(record[:2])
    head = json.loads(record[2:end])
    mailbox.confirm(head["n"])
    assert head["name"] == "sensor"
    return -head["missed"] if head["type"] == "gap" else int(record[end:])


def test_a_device_under_overload_gets_messages_and_each_gap_before_the_next_one(mailbox):
    got = []
    for first in range(0, 20, 5):
        put(mailbox, *range(first, first + 5))
        got.append(take(mailbox))
    got += [take(mailbox) for _ in range(len(mailbox))]
    assert got == [-2, 2, -9, 12, -4, 17, 18, 19]


def test_a_loss_before_the_host_follows_the_waiting_messages(mailbox):
    put(mailbox, 0, 1)
    mailbox.put_gap("on the way", 5, {"peer": "AA", "name": "sensor"})
    put(mailbox, 7)
    assert mailbox.backlog().missed == 5
    assert [take(mailbox) for _ in range(4)] == [0, 1, -5, 7]


@pytest.mark.parametrize(
    ("frame", "fits"),
    [
        (b"[1, 1e39]", False),
        (b"-1.5E+300", False),
        (b"1" * 40 + b".0", False),
        (b"[3e38, 1.8e18, 5.5e-17]", True),
        (b"1" * 40, True),
        (b'"1e39"', True),
        (b"1e39 is a text", True),
    ],
)
@pytest.mark.parametrize("has_float32", [False, True])
def test_a_float_that_a_board_would_read_as_infinity_is_reported_as_lost(mailbox, has_float32, frame, fits):
    mailbox.has_float32 = has_float32
    mailbox.put_message(message_delivery("AA", "sensor", "t", [frame]))
    assert (b"32-bit floats" in mailbox.next(lambda item: item)) == (has_float32 and not fits)
