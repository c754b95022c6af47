"""The thread that runs examinations."""

import socket
import threading
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from unittest.mock import Mock

import pytest

from tests.support import windows
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.doctor.examination import Examination, Shot
from zyre.doctor.probe_sockets import Station, _send
from zyre.doctor.report import EndReport, HostAddress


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


def test_an_examination_without_sockets_ends_on_windows(monkeypatch):
    monkeypatch.setattr("selectors.DefaultSelector", windows.Selector)
    assert examine(new_station()).wait(PATIENCE)


def test_an_examination_is_possible_after_one_without_free_descriptors(monkeypatch):
    def fail(station):
        raise OSError(24, "Too many open files")

    monkeypatch.setattr(threading, "excepthook", lambda about: None)
    station = new_station()
    with monkeypatch.context() as scarce:
        scarce.setattr(Station, "_open_sockets", fail)
        examine(station)
        until(lambda: not station._is_running, "the end of the thread")
    assert station.error == "Too many open files"
    assert examine(station).wait(PATIENCE)


@pytest.mark.lan
@pytest.mark.veth
def test_two_ends_on_one_computer_get_all_test_datagrams_and_try_to_connect(port):
    def observed():
        station, reports = new_station(port), [None, None]
        station._is_running = True  # this thread does the work, so that both ends begin together
        for side, pair in enumerate((ends, ends[::-1])):
            station.begin(Examination(b"12345678", side, *pair), 0.1, partial(reports.__setitem__, side))
        station._work()
        return [(len(end.heard), end.hears_itself, end.large_sent, end.port_taken, end.tcp) for end in reports]

    with socket.create_server(("10.77.0.1", 0)) as server, socket.socket(type=socket.SOCK_DGRAM) as other_program:
        other_program.bind(("", 5670))  # the default port, which these nodes do not need
        closed = EndReport(port=port, tcp_port=port, addresses=(HostAddress("va", "10.77.0.1", 24),))
        ends = (closed, replace(closed, tcp_port=server.getsockname()[1]))
        wanted = [(4, True, True, False, "answers"), (4, True, True, False, "refuses")]
        until(lambda: observed() == wanted, "an examination in which no datagram is late")


@pytest.mark.lan
@pytest.mark.veth
def test_a_large_datagram_fills_a_packet_of_the_interface():
    with socket.socket(type=socket.SOCK_DGRAM) as receiver:
        receiver.settimeout(PATIENCE)
        receiver.bind(("10.77.0.1", 0))
        assert _send(Shot("large", b"ZYD", None, "10.77.0.1"), receiver.getsockname()[1]) == ""
        assert len(receiver.recv(70_000)) == 1500 - 28, "less the headers of IP and UDP"
    with socket.socket(type=socket.SOCK_DGRAM) as sender, pytest.raises(OSError) as unreachable:
        sender.sendto(b"", ("10.78.0.1", 5670))
    assert _send(Shot("unicast", b"ZYD", None, "10.78.0.1"), 5670) == unreachable.value.strerror


@pytest.mark.parametrize(("step", "rounds", "end"), [(0.5, [2, 4, 6, 7.5], 10), (2.0, [2, 4, 6, 8], 12)])
def test_an_examination_waits_for_datagrams_also_after_a_late_round(monkeypatch, step, rounds, end):
    now, times = [0.0], []
    monkeypatch.setattr("zyre.doctor.probe_sockets.time", Mock(monotonic=lambda: now[-1]))
    selector = nullcontext(Mock(select=lambda seconds: now.append(now[-1] + step) or []))
    monkeypatch.setattr("zyre.doctor.probe_sockets.selectors", Mock(DefaultSelector=lambda: selector))
    station, examination = new_station(), Examination(b"12345678", 0, EndReport(), EndReport())
    examination.shots = lambda: times.append(now[-1]) or ()
    station._is_running = True
    station.begin(examination, 10.0, lambda report: times.append(now[-1]))
    station._work()
    assert times == [*rounds, end]
