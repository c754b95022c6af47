"""A slow link is not taken for a lost request."""

import os
from contextlib import suppress
from unittest.mock import Mock, patch

import pytest

from tests.files.conftest import write
from zyre.errors import RequestTimeout
from zyre.files import data_connection
from zyre.files.pieces import PIECE
from zyre.files.swarm import Swarm
from zyre.files.window import Window
from zyre.share.own_node import Members
from zyre.share.wire import ShareRequest


@pytest.mark.parametrize(("seconds", "whole", "timeout"), [(25, 0, 100), (5, PIECE, 160)])
def test_the_timeout_of_a_window_covers_the_expected_reply(clock, seconds, whole, timeout):
    window, exchange = Window(0.0, lambda: False), Mock(return_value=())
    window._note(seconds, 0.0, (bytes(window.part),))
    window.limit(exchange, whole=whole)
    exchange.assert_called_with(pytest.approx(timeout))


def test_other_receivers_get_as_much_time_as_the_sender_needs(site, clock, tmp_path):
    timeouts = {}

    def slowly(message, timeout):
        timeouts[message.do] = timeout
        clock.now += 20

    site[2].on_request = slowly
    site[0].files.send("LAB", write(tmp_path / "trip", film=os.urandom(PIECE)))
    for node in site:
        node.work()
    assert timeouts["relay"] == timeouts["piece"] == 80


def test_the_sender_remembers_pieces_that_usually_take_a_minute(clock):
    swarm = Swarm(lambda peer: True)
    swarm._note_time(50)
    for _ in range(4):
        swarm.choose("a", (0, 0), 9 * PIECE, ())
    clock.now += 70
    assert swarm.choose("a", (0, 0), 9 * PIECE, ()).is_wait


@pytest.mark.parametrize(("reply", "seconds"), [(0.1, 2), (1.5, 6), (100, 20)])
def test_a_port_waits_longer_for_a_distant_receiver(site, reply, seconds):
    a, b, _ = site
    server, arrival = a.files._data_server, Mock(side_effect=TimeoutError)
    server._listen = lambda peer, listening: (1, "", arrival)
    connections = data_connection.DataConnections(b.files.own_node, "transfer")
    connections._connect = Mock(side_effect=OSError)
    connections.adaptive_timeout.note_reply(reply)
    connections._add(a.uuid)
    a.work()
    assert arrival.call_args.args[0] == connections._connect.call_args.args[-1] == seconds


def test_a_shared_folder_waits_longer_after_each_timeout_and_then_forgets_it(clock):
    with patch("zyre.share.own_node.GroupLimit"):
        members = Members(Mock(), "photos", Mock(), Mock(), Mock())
    with patch("zyre.requests.outgoing_requests.request", side_effect=RequestTimeout("share", "a", 1)) as request:
        for pause in (0, 30, 30, 30, 300):
            clock.now += pause
            with suppress(RequestTimeout):
                members.request("a", ShareRequest("changes", "photos"), 30)
    assert [call.args[-1] for call in request.mock_calls] == [30, 60, 120, 120, 30]
