"""The rule for stopping a thread with an event loop. tests/lifecycle has exits and forks."""

import asyncio
import socket
import threading
from unittest.mock import Mock

import pytest

from tests.support.patience import PATIENCE
from zyre.support.system.loop_thread import LoopThread


@pytest.fixture
def steps():
    return []


@pytest.fixture
def thread(steps):
    thread = LoopThread("test", lambda: thread.stopping.wait(), on_end=lambda: steps.append("end"))
    yield thread
    thread.stop(PATIENCE)
    assert not thread.is_alive()


def test_calls_run_only_between_start_and_end(thread, steps):
    assert not thread.call(steps.append, "early")
    thread.start()
    assert thread.call(steps.append, "in time")
    thread.stop(PATIENCE)
    assert not thread.call(steps.append, "late")
    thread.wait_for(pytest.fail, PATIENCE)
    assert steps == ["in time", "end"]


def test_the_loop_may_stop_itself_and_ends_its_tasks_before_its_sockets(thread, steps):
    async def job():
        thread.stop(PATIENCE)
        try:
            await asyncio.Event().wait()
        finally:
            steps.append("open" if owned.fileno() >= 0 else "closed")

    thread.own(owned := socket.socket())
    thread.start()
    thread.wait_for(job, PATIENCE)
    thread.join(PATIENCE)
    assert (steps, owned.fileno()) == (["open", "end"], -1)


def test_stop_returns_although_the_loop_hangs(thread):
    thread.start()
    thread.call((released := threading.Event()).wait, PATIENCE)
    thread.stop(0.01)
    assert thread.is_alive()
    released.set()


def test_the_caller_learns_that_no_loop_can_be_made(thread, steps):
    thread._new_loop = Mock(side_effect=OSError("too many open files"))
    with pytest.raises(OSError, match="too many"):
        thread.start()
    thread.join(PATIENCE)
    assert steps == ["end"]
