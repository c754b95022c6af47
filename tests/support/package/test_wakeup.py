"""The wake-up descriptor."""

import os
import select
import socket
import threading

import pytest

from tests.support.features import needs_proc
from tests.support.nodes import until
from zyre.support.wakeup import Signal


@pytest.fixture(
    params=[pytest.param(1, marks=pytest.mark.only_on_linux("has no eventfd")), 2],
    ids=["as on Linux", "as elsewhere"],
    autouse=True,
)
def descriptors(request, monkeypatch):
    """Return the number of descriptors that one Signal takes."""
    monkeypatch.setattr("zyre.support.wakeup._HAS_EVENTFD", request.param == 1)
    return int(request.param)


def readable(signal):
    return bool(select.select([signal], [], [], 0)[0])


def test_readable_while_set():
    signal = Signal()
    assert not readable(signal)
    for _ in range(3):
        signal.set()
        signal.set()
        assert readable(signal)
        signal.clear()
        signal.clear()
        assert not readable(signal)


@pytest.mark.parametrize("descriptors", [2], indirect=True)
def test_a_pair_of_tcp_sockets_ends_with_a_reset_which_frees_its_port(descriptors):
    signal = Signal()
    first_closed = signal._pair[0]
    is_on, *seconds = first_closed.getsockopt(socket.SOL_SOCKET, socket.SO_LINGER, 8)
    assert (bool(is_on), any(seconds)) == (first_closed.family == socket.AF_INET, False)


@needs_proc
def test_closed_with_the_last_reference(descriptors):
    def count():
        return len(os.listdir("/proc/self/fd"))

    def measure():
        """The number of additional descriptors while 5 signals exist, and afterwards."""
        before = count()
        signals = [Signal() for _ in range(5)]
        during = count()
        signals.clear()
        return during - before, count() - before

    # other threads of this process may close some at the same time
    until(lambda: measure() == (5 * descriptors, 0), "the signals alone change the number")


def test_clear_after_close_has_no_effect():
    signal = Signal()
    signal.set()
    signal.close()
    signal.clear()


def test_a_closed_signal_cannot_be_set():
    signal = Signal()
    signal.close()
    with pytest.raises(OSError):
        signal.set()


def test_interrupted_constructor_causes_no_warning():
    """As when Ctrl-C interrupts the constructor: exceptions in a finalizer would be printed."""
    Signal.__new__(Signal).__del__()


def test_clear_waits_for_a_byte_that_is_on_its_way(monkeypatch):
    """On Windows, a pair of sockets is a TCP connection, which need not deliver at once."""
    monkeypatch.setattr("zyre.support.wakeup._HAS_EVENTFD", False)
    signal = Signal()
    signal.is_set = True
    late = threading.Timer(0.02, signal._pair[1].send, [b"x"])
    late.start()
    signal.clear()
    late.join()
    assert not readable(signal)
    signal.close()
