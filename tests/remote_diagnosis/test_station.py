"""The thread that runs examinations."""

import socket
import threading
from dataclasses import replace
from functools import partial

import pytest

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.remote_diagnosis.examination import Examination
from zyre.remote_diagnosis.report import EndReport, HostAddress
from zyre.remote_diagnosis.station import Station


def new_station(port=0):
    return Station(port, lambda data, source: None, lambda datagram: None, lambda: False)


def examine(station):
    """Begin an examination without another end. Returns an event that is set at its end."""
    done = threading.Event()
    station.begin(Examination(b"12345678", 0, EndReport(), EndReport()), 0.5, lambda report: done.set())
    return done


def test_an_examination_ends_that_begins_while_the_last_one_is_cleared_away(monkeypatch):
    goes_on, is_clearing, begun = Station._goes_on, threading.Event(), threading.Event()

    def wait_at_the_end(station):
        if goes_on(station):
            return True
        is_clearing.set()
        begun.wait(0.3)
        return False

    monkeypatch.setattr(Station, "_goes_on", wait_at_the_end)
    station = new_station()
    assert examine(station).wait(PATIENCE)
    assert is_clearing.wait(PATIENCE)
    assert examine(station).wait(PATIENCE)
    begun.set()


def test_an_examination_is_possible_after_one_without_free_descriptors(monkeypatch):
    def fail(station):
        raise OSError(24, "Too many open files")

    monkeypatch.setattr(threading, "excepthook", lambda about: None)
    station = new_station()
    with monkeypatch.context() as scarce:
        scarce.setattr(Station, "_open_sockets", fail)
        examine(station)
        until(lambda: not station._is_running, "the end of the thread")
    assert examine(station).wait(PATIENCE)


@pytest.mark.lan
def test_two_ends_on_one_computer_get_all_test_datagrams_and_try_to_connect(port):
    def observed():
        station, reports = new_station(port), {}
        station._is_running = True  # this thread does the work, so that both ends begin together
        for side, pair in enumerate((ends, ends[::-1])):
            station.begin(Examination(b"12345678", side, *pair), 0.1, partial(reports.__setitem__, side))
        station._work()
        return [
            (len(end.heard), end.hears_itself, end.large_sent, end.port_taken, end.tcp)
            for end in (reports[0], reports[1])
        ]

    with socket.create_server(("10.77.0.1", 0)) as server:
        closed = EndReport(port=port, tcp_port=port, addresses=(HostAddress("va", "10.77.0.1", 24),))
        ends = (closed, replace(closed, tcp_port=server.getsockname()[1]))
        wanted = [(4, True, True, False, "answers"), (4, True, True, False, "refuses")]
        until(lambda: observed() == wanted, "an examination in which no datagram is late")
