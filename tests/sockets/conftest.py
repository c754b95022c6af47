"""Fixtures for the tests of sockets: endpoints, detection of parked threads, and strict checks for leaks."""

import gc
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import SimpleNamespace

import pytest

from tests.support.features import needs_ipc
from tests.support.patience import PATIENCE
from zyre.sockets import Socket, waiting
from zyre.sockets.context import _shared


@pytest.fixture(scope="session", autouse=True)
def _warm_libraries():
    """Open the descriptors that libraries keep (libzmq's random numbers, trio's and asyncio's self-pipes), which are no
    leaks."""
    import asyncio

    import trio

    async def nothing(): ...

    asyncio.run(nothing())
    trio.run(nothing)
    Socket("pub").close()
    _end_of_context()


def _end_of_context():
    for thread in threading.enumerate():
        if thread.name in ("zyre-sockets-context", "zyre-sockets-watch"):
            thread.join()


@pytest.fixture(autouse=True)
def no_sockets_left():
    """Check that the shared context is terminated, and wait for its threads. Then the fixture of all tests checks that
    no thread is running and no descriptor open."""
    yield
    if _shared.context is not None:
        gc.collect()  # takes longer than most of these tests
    _end_of_context()
    assert _shared.context is None, "sockets were left open"


@pytest.fixture(params=["inproc", pytest.param("ipc", marks=needs_ipc), "tcp"])
def endpoint(request, tmp_path):
    """An endpoint for bind, for each transport; connect to the endpoint that bind returns."""
    return {"inproc": "inproc://test", "ipc": f"ipc://{tmp_path}/s", "tcp": "tcp://127.0.0.1:*"}[request.param]


@pytest.fixture
def pair():
    """``pair("push", "pull")`` returns two connected sockets, the second of which is bound. They are closed after the
    test."""
    made = []

    def connected(near, far, endpoint="inproc://pair", **options):
        bound = Socket(far, linger=0, **options)
        made.append(bound)
        connected = Socket(near, linger=0, connect=bound.bind(endpoint), **options)
        made.append(connected)
        return connected, bound

    yield connected
    for socket in made:
        socket.close()


@pytest.fixture
def parked(monkeypatch):
    """``parked.wait(2)`` returns when two threads have parked, after they were added to all lists of waiters. So only a
    wake-up can continue them."""
    count, park = threading.Semaphore(0), waiting.ThreadWaiter.park

    def noted(self, descriptors, timeout):
        count.release()
        return park(self, descriptors, timeout)

    def wait(threads=1):
        for _ in range(threads):
            assert count.acquire(timeout=PATIENCE), "no thread parked"

    monkeypatch.setattr(waiting.ThreadWaiter, "park", noted)
    return SimpleNamespace(wait=wait)


@pytest.fixture
def start():
    """``result = start(job, *args)`` runs a job in a thread; ``result()`` returns its result, or raises its
    exception."""
    with ThreadPoolExecutor(20) as threads:
        yield lambda job, *args: partial(threads.submit(job, *args).result, PATIENCE)
