"""The window on links with long round trips, in virtual time."""

from unittest.mock import Mock

import pytest

from zyre.files.checksums import checksum
from zyre.files.data_connection import DataConnections
from zyre.files.link.delay_control import DelayControl
from zyre.files.pieces import PIECE
from zyre.files.window import Window


def transfer(speed, way, *, has_messages=False, foreign_queue=0.0, replies=400):
    """Return the used share of a link and the longest wait in its queue, both after the first quarter."""
    window, now, free_at, under_way, log = Window(0.0, lambda: has_messages), 0.0, 0.0, [], []
    window.delay_control.note_round_trip(way)
    for _ in range(replies):
        while len(under_way) < window.allowed:
            first = max(now + way + foreign_queue, free_at)
            free_at = first + window.part / speed
            under_way.append((now, first, free_at, window.part))
        began, first, now, size = under_way.pop(0)
        window.delay_control.note_reply(first - began, now - first, size)
        window._note(now, began, (bytes(size),))
        log.append((now, size, first - began - way))
    times, sizes, waits = zip(*log[replies // 4 :], strict=True)
    return sum(sizes[1:]) / (times[-1] - times[0]) / speed, max(waits)


@pytest.mark.parametrize(("speed", "way"), [(6e6, 0.08), (1e6, 0.6), (60e6, 0.03), (2e6, 0.05)])
@pytest.mark.parametrize(("has_messages", "least", "queue"), [(False, 0.98, 0.5), (True, 0.75, 0.25)])
def test_a_long_link_is_filled_but_not_its_queue(speed, way, has_messages, least, queue):
    used, wait = transfer(speed, way, has_messages=has_messages)
    assert used > least
    assert wait < queue * way


def test_a_queue_that_others_fill_does_not_starve_a_transfer():
    assert transfer(6e6, 0.08, foreign_queue=0.3)[0] > 0.4


def test_smaller_requests_do_not_make_the_round_trip_seem_shorter():
    """The window then stayed at two requests."""
    window = Window(0.0, lambda: False)
    window.delay_control.note_round_trip(0.08)
    window.measure(0.1, 0.0, window.part)
    window._set_part(window.part // 2, 1e6)
    assert window._shortest == pytest.approx(0.09)


@pytest.mark.parametrize(("duration", "size"), [(0.001, 10_000), (0.5, 30_000)], ids=["small files", "losses"])
def test_an_unused_budget_does_not_grow(duration, size):
    distance = DelayControl(lambda: False)
    before = distance.budget
    for _ in range(100):
        distance.note_reply(0.08, duration, size)
    assert distance.budget == before


@pytest.mark.parametrize(("has_messages", "requests"), [(False, 4), (True, 32)])
def test_a_single_piece_uses_the_whole_budget_unless_messages_would_wait(has_messages, requests):
    window, fetch = Window(0.0, lambda: has_messages), Mock(side_effect=lambda _, size: (checksum(bytes(size)), b""))
    window.delay_control.note_reply(0.08, 0.0, 0)
    window._note(0.08, 0.0, ())
    assert window.read(fetch, 0, PIECE) == bytes(PIECE)
    assert fetch.call_count == requests


def test_missing_connections_are_opened_together_and_not_again_after_a_refusal(clock):
    jobs = []
    connections = DataConnections(Mock(spawn=jobs.append, records_secrets=lambda peer: False), "transfer")
    connections._used[Mock()], connections._open = "a", Mock(side_effect=OSError)
    for _ in range(2):
        connections._open_more("a", Mock(connections=8))
    for job in list(jobs):
        job()
    connections._open_more("a", Mock(connections=8))
    assert len(jobs) == 7


def test_a_link_that_only_seemed_long_gets_its_first_limits_back():
    window, limits = Window(0.0, lambda: True), []
    for wait in (0.05, 0.001):
        window.delay_control.note_reply(wait, 0.0, 0)
        window._note(wait, 0.0, ())
        limits.append((window.allowed, window.part))
    assert limits == [(8, PIECE // 32), (2, PIECE // 8)]
