import time
from contextlib import ExitStack

import pytest
import zmq

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.engine.background_thread import shared_engine
from zyre.engine.context import shared_context
from zyre.engine.security.zap_handler import shared_zap_handler

ASKED = [b"", b"1.0", b"7", b"", b"10.0.0.1", b"", b"CURVE", b"k" * 32]


@pytest.fixture
def handler():
    engine = shared_engine()
    engine.acquire()
    handler = shared_zap_handler()
    yield handler
    for domain in list(handler._judges):
        handler.unregister(domain)
    engine.call(lambda: None)
    engine.release()
    assert handler._socket is None


@pytest.fixture
def libzmq():
    """Sends requests as libzmq does."""
    socket = shared_context().socket(zmq.DEALER)
    socket.linger = 0
    yield socket
    socket.close()


def ask(libzmq, domain):
    libzmq.connect("inproc://zeromq.zap.01")
    libzmq.send_multipart([*ASKED[:3], domain.encode(), *ASKED[4:]])
    assert libzmq.poll(int(PATIENCE * 1000))
    answer = libzmq.recv_multipart()
    libzmq.disconnect("inproc://zeromq.zap.01")
    assert answer[:3] == [b"", b"1.0", b"7"]
    return answer[3], answer[5]


def test_each_domain_has_its_judge(handler, libzmq):
    seen = []

    def judge(request):
        seen.append(request)
        return "alice"

    handler.register("one", judge)
    handler.register("two", lambda request: None)
    assert ask(libzmq, "one") == (b"200", b"alice")
    assert ask(libzmq, "two") == (b"300", b"")
    assert ask(libzmq, "three") == (b"300", b"")
    assert [(request.address, request.key) for request in seen] == [("10.0.0.1", b"k" * 32)]


def test_after_a_defect_the_peer_is_refused_and_the_handler_works(handler, libzmq, caplog):
    handler.register("one", lambda request: 1 / 0)
    assert ask(libzmq, "one") == (b"300", b"")
    assert ask(libzmq, "one") == (b"300", b"")
    assert "a defect of zyre" in caplog.text


def test_invalid_requests_get_no_answer(handler, libzmq):
    handler.register("one", lambda request: "")
    libzmq.connect("inproc://zeromq.zap.01")
    for _ in range(200):
        libzmq.send_multipart([b"", b"nonsense"])
        libzmq.send(b"less")
    libzmq.send_multipart([*ASKED[:3], b"one", *ASKED[4:]])
    assert libzmq.poll(int(PATIENCE * 1000))
    assert libzmq.recv_multipart()[3] == b"200"
    assert not libzmq.poll(0)


def test_the_handler_closes_with_its_last_domain(handler, libzmq):
    for _ in range(3):
        handler.register("one", lambda request: "x")
        handler.register("two", lambda request: "x")
        handler.unregister("one")
        handler.unregister("unknown")
        assert ask(libzmq, "one")[0] == b"300"
        assert ask(libzmq, "two")[0] == b"200"
        handler.unregister("two")
        deadline = time.monotonic() + PATIENCE
        while handler._socket is not None and time.monotonic() < deadline:
            shared_engine().call(lambda: None)
        assert handler._socket is None


def test_requests_that_wait_together_are_answered_in_the_order_of_their_arrival(handler):
    """A peer's closed connection was answered after its new one, and took that one's identity."""
    judged = []
    handler.register("one", lambda request: judged.append(request.key[0]))
    with ExitStack() as stack:
        sockets = [stack.enter_context(shared_context().socket(zmq.DEALER)) for _ in range(8)]

        def ask_all():
            for socket in sockets:
                socket.linger = 0
                socket.connect("inproc://zeromq.zap.01")
            for number in range(1, len(sockets)):  # libzmq changes its order when it meets the silent first socket
                sockets[number].send_multipart([*ASKED[:3], b"one", *ASKED[4:-1], bytes([number]) * 32])

        shared_engine().call(ask_all)
        until(lambda: len(judged) == 7)
    assert judged == sorted(judged)
