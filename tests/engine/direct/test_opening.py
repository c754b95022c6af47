"""Offers of direct connections, and the connections that have not proved anything yet."""

import socket
import threading
from unittest.mock import Mock

from tests.engine.helpers import instant_engine
from zyre.core.timers import NEVER
from zyre.engine.direct import opening


def test_a_proof_may_arrive_in_pieces_and_the_bytes_after_it_stay():
    one, other = socket.socketpair()
    with one, other:
        attempt = opening._Attempt(one, 0.0)
        for piece, proof in ((b"pro", None), (b"of and more", b"proof")):
            other.send(piece)
            assert attempt.read(5) == proof


def test_offers_and_attempts_fail_at_their_deadlines(virtual):
    time, failed = virtual(opening), []
    meeting = opening.Opener(threading.Lock(), list, 0, failed.append)
    meeting.engine = instant_engine()
    meeting._offers[2] = Mock(deadline=107.0)
    for link, deadline in ((1, 105.0), (3, 109.0)):
        meeting._begin(opening._Attempt(socket.socket(), deadline, link), print)
    for at, links in ((105.0, [1]), (107.0, [1, 2]), (109.0, [1, 2, 3])):
        time.ring(meeting.alarm)
        assert (time.at, failed) == (at, links)


def test_strangers_displace_each_other_but_no_peer_that_has_greeted(listener, monkeypatch):
    monkeypatch.setattr(opening, "_MAX_UNAUTHENTICATED_CONNECTIONS", 1)
    meeting = opening.Opener(threading.Lock(), list, 0, print)
    monkeypatch.setattr(opening, "greeting_size", lambda start: 5)
    meeting.engine, meeting._offers[1] = instant_engine(), Mock(deadline=NEVER)
    for arrived in (b"hello", b"1", b"2"):
        with socket.create_connection(listener.getsockname()):
            meeting._on_arrival(listener)
        list(meeting._attempts.values())[-1].arrived = arrived
    for attempt in meeting._attempts.values():
        attempt.socket.close()
    assert [attempt.arrived for attempt in meeting._attempts.values()] == [b"hello", b"2"]
