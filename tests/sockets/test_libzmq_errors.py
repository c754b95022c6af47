"""The error cases that libzmq documents, each caused with a real socket."""

import errno
from functools import partial

import pytest
import zmq

from tests.support.features import needs_ipc
from zyre.sockets import (
    AddressInUse,
    AddressNotAvailable,
    ContextTerminated,
    EndpointNotFound,
    HostUnreachable,
    InvalidEndpoint,
    InvalidOption,
    NoIOThread,
    NoSuchInterface,
    NotSupported,
    PathNotUsable,
    Socket,
    SocketClosed,
    SocketTimeout,
    TooManySockets,
    TransportNotCompatible,
    TransportNotSupported,
    WouldBlock,
    WrongState,
    WrongUse,
)


def test_eaddrinuse(endpoint):
    if endpoint.startswith("ipc"):
        pytest.skip("libzmq takes a path over from whoever had it")
    with Socket("pub", bind=endpoint) as first, Socket("pub") as second:
        with pytest.raises(AddressInUse, match="another port") as caught:
            second.bind(first.endpoints("bind")[0])
        assert caught.value.errno == zmq.EADDRINUSE
        assert caught.value.endpoint == first.endpoints("bind")[0]
        assert second.endpoints("bind") == []


@pytest.mark.parametrize(
    ("kind", "verb", "endpoint", "error", "code", "advice"),
    [
        ("pub", "bind", "tcp://192.0.2.1:*", AddressNotAvailable, zmq.EADDRNOTAVAIL, "an address of this machine"),
        ("pub", "bind", "tcp://nosuch0:5555", NoSuchInterface, errno.ENODEV, "an interface or address"),
        ("pub", "unsafe_bind", "pigeon://loft", TransportNotSupported, zmq.EPROTONOSUPPORT, "built_with"),
        ("pub", "unsafe_connect", "pigeon://loft", TransportNotSupported, zmq.EPROTONOSUPPORT, "built_with"),
        # every build knows udp, but only draft types of sockets support it
        ("req", "unsafe_bind", "udp://127.0.0.1:5555", TransportNotCompatible, zmq.ENOCOMPATPROTO, "every type"),
        ("pub", "unsafe_bind", "nonsense", InvalidEndpoint, errno.EINVAL, "look like"),
        ("pub", "unsafe_connect", "nonsense", InvalidEndpoint, errno.EINVAL, "look like"),
        ("pub", "unbind", "nonsense", InvalidEndpoint, errno.EINVAL, "look like"),
        ("pub", "disconnect", "nonsense", InvalidEndpoint, errno.EINVAL, "look like"),
        ("pub", "unbind", "tcp://127.0.0.1:1", EndpointNotFound, errno.ENOENT, "list its endpoints"),
        ("pub", "disconnect", "tcp://127.0.0.1:1", EndpointNotFound, errno.ENOENT, "list its endpoints"),
    ],
)
def test_errors_of_endpoints(kind, verb, endpoint, error, code, advice):
    with Socket(kind, bind="tcp://127.0.0.1:*") as socket, pytest.raises(error, match=advice) as caught:
        getattr(socket, verb)(endpoint)
    assert caught.value.errno == code


def test_einval_of_options():
    with Socket("pub") as socket, pytest.raises(InvalidOption, match="sndhwm"):
        socket.set_option("sndhwm", -5)


def test_efsm_of_rep_and_req(pair):
    req, rep = pair("req", "rep")
    with pytest.raises(WrongState, match="receives, then sends") as caught:
        rep.send("too early")
    assert caught.value.errno == zmq.EFSM
    with pytest.raises(WrongState):
        req.recv()
    req.send("first")
    with pytest.raises(WrongState):
        req.send("second")
    assert rep.recv_string() == "first"


def test_enotsup(pair):
    push, pull = pair("push", "pull")
    with pytest.raises(NotSupported, match="push only send"):
        push.recv()
    with pytest.raises(NotSupported, match=r"pull.send\(\)"):
        pull.send("x")
    with pytest.raises(WrongUse, match="only sub and xsub"):
        push.subscribe("x")


def test_eagain(pair):
    push, pull = pair("push", "pull", sndhwm=1, rcvhwm=1)
    with pytest.raises(WouldBlock, match="without _nowait") as caught:
        pull.recv_nowait()
    assert caught.value.errno == errno.EAGAIN
    with pytest.raises(WouldBlock):
        fill(push)


def fill(push):
    while True:
        push.send_nowait("x")


def test_eagain_in_time(pair):
    push, pull = pair("push", "pull", sndhwm=1, rcvhwm=1)
    with pytest.raises(SocketTimeout, match=r"pull.recv\(\): timed out after 0.01 s") as caught:
        pull.recv(timeout=0.01)
    assert caught.value.timeout == 0.01
    pull.set_option("rcvtimeo", 5)
    with pytest.raises(SocketTimeout, match=r"timed out after 0\.005 s"):
        pull.recv()
    push.set_option("sndtimeo", 0)
    with pytest.raises(WouldBlock):
        fill(push)
    with pytest.raises(SocketTimeout):
        push.send("x")


def test_ehostunreach(pair):
    router, _ = pair("router", "dealer")
    router.send(["nobody", "dropped silently"])
    router.set_option("router_mandatory", True)
    with pytest.raises(HostUnreachable, match="router_mandatory") as caught:
        router.send(["nobody", "x"])
    assert caught.value.errno == zmq.EHOSTUNREACH


@needs_ipc
def test_ipc_paths(tmp_path):
    with Socket("pub") as socket:
        for path in (tmp_path / "no" / "such", tmp_path / ("x" * 200)):
            with pytest.raises(PathNotUsable, match="directory must exist"):
                socket.bind(f"ipc://{path}")


def test_enotsock():
    socket = Socket("pair")
    socket.close()
    calls = [socket.recv, socket.recv_nowait, socket.recv_many, socket.recv_string, socket.fileno]
    calls += [partial(getattr(socket, verb), "inproc://x") for verb in ("bind", "connect", "unbind", "disconnect")]
    calls += [partial(socket.get_option, name) for name in ("linger", "req_relaxed")]
    for call in (*calls, partial(socket.send, "x"), partial(socket.set_option, "linger", 1)):
        with pytest.raises(SocketClosed, match="create a new Socket") as caught:
            call()
        assert caught.value.errno == zmq.ENOTSOCK


@pytest.mark.slow
def test_eterm(parked, start):
    context = zmq.Context()
    socket = Socket("pull", context=context)
    waiting = start(socket.recv)
    parked.wait()
    ended = start(context.term)
    with pytest.raises(ContextTerminated, match="close the socket") as caught:
        waiting()
    assert caught.value.errno == zmq.ETERM
    with pytest.raises(ContextTerminated):
        socket.bind("inproc://x")
    assert socket.readable  # raises at once
    socket.close()
    ended()


def test_eterm_reaches_all_that_wait(parked, start):
    for _ in range(10):
        context = zmq.Context()
        socket = Socket("pair", context=context)
        waiting = [start(socket.recv), start(socket.recv), start(lambda s=socket: s.send("x"))]
        parked.wait(3)
        ended = start(context.term)
        for each in waiting:
            with pytest.raises(ContextTerminated):
                each()
        socket.close()
        ended()


def test_emthread():
    with zmq.Context(io_threads=0) as context, Socket("pub", context=context) as socket:
        socket.bind("inproc://needs-none")
        with pytest.raises(NoIOThread, match="io_threads=0") as caught:
            socket.bind("tcp://127.0.0.1:*")
        assert caught.value.errno == zmq.EMTHREAD


def test_emfile():
    with zmq.Context() as context:
        context.set(zmq.MAX_SOCKETS, 1)
        with Socket("pub", context=context), pytest.raises(TooManySockets, match="ZMQ_MAX_SOCKETS") as caught:
            Socket("pub", context=context)
    assert caught.value.errno == errno.EMFILE


def test_efault_of_a_terminated_context():
    context = zmq.Context()
    context.term()
    with pytest.raises(WrongUse) as caught:
        Socket("pub", context=context)
    assert caught.value.errno == errno.EFAULT


def test_unknown_types():
    for wrong in ("publisher", "radio", zmq.SocketType.RADIO, ""):
        with pytest.raises(WrongUse, match="pair, pub, sub, req, rep"):
            Socket(wrong)
