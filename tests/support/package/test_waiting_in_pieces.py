"""On Windows, Ctrl-C does not wake a waiting thread. ``interrupt_main`` behaves like that on every system."""

import _thread
import queue
import threading
import time
from contextlib import ExitStack

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre.sockets import Socket
from zyre.support import deadline
from zyre.support.deadline import take_from, wait_in_pieces

WAITS = {
    "event": lambda enter: lambda timeout: wait_in_pieces(threading.Event().wait, timeout),
    "queue": lambda enter: lambda timeout: take_from(queue.Queue(), timeout),
    "socket": lambda enter: enter(Socket("pull", bind="inproc://silence")).recv,
    "inbox": lambda enter: enter(zyre.Node(port=0, interface="lo")).files.receive("inbox", accept="always").next,
}


@pytest.fixture(autouse=True)
def short_pieces(monkeypatch, tmp_path):
    monkeypatch.setattr(deadline, "_MAIN_PIECE", 0.01)
    monkeypatch.chdir(tmp_path)


# On Windows, Ctrl-C can interrupt ``socket.socketpair`` itself. Python then closes its sockets, with this warning.
@pytest.mark.filterwarnings("ignore:unclosed <socket:ResourceWarning")
@pytest.mark.parametrize("name", WAITS)
def test_ctrl_c_ends_a_wait_before_its_timeout(name):
    with ExitStack() as stack:
        wait, end = WAITS[name](stack.enter_context), time.monotonic() + PATIENCE
        with pytest.raises(KeyboardInterrupt):  # noqa: PT012, the timer may be quick
            threading.Timer(0.05, _thread.interrupt_main).start()
            wait(timeout=PATIENCE)
        assert time.monotonic() < end


def test_a_wait_goes_on_after_a_piece():
    items = queue.Queue()
    threading.Timer(0.05, items.put, ["late"]).start()
    assert take_from(items, None) == "late"


@pytest.mark.parametrize("timeout", [-1, 0, 0.03])
def test_a_wait_looks_at_least_once_and_ends(timeout):
    event = threading.Event()
    assert not wait_in_pieces(event.wait, timeout)
    event.set()
    assert wait_in_pieces(event.wait, timeout)
