"""Options on TCP connections of libzmq, in a real kernel."""

import contextlib
import errno
import os
import socket

import pytest
import zmq

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.engine.context import shared_context
from zyre.engine.transport import tcp_options
from zyre.engine.transport.connections import Connections
from zyre.engine.transport.tcp_options import end_connection, inode_of, limit_retry_delay

pytestmark = [
    pytest.mark.lan,
    pytest.mark.only_on_linux("lacks the TCP options of Linux"),
]

NAME = b"\x01" + bytes(16)


@pytest.fixture
def inbox():
    with shared_context().socket(zmq.ROUTER) as inbox:
        inbox.linger, inbox.router_handover, inbox.rcvtimeo = 0, True, round(PATIENCE * 1000)
        inbox.bind("tcp://127.0.0.1:*")
        yield inbox


@pytest.fixture
def connect(inbox):
    """A function that connects one peer again and again. It returns the new socket and the inbox's descriptor."""
    with contextlib.ExitStack() as stack:
        connections = stack.enter_context(contextlib.closing(Connections(inbox)))

        def connect():
            dealer = stack.enter_context(shared_context().socket(zmq.DEALER))
            dealer.linger, dealer.routing_id = 0, NAME
            dealer.connect(inbox.get_string(zmq.LAST_ENDPOINT).rstrip("\0"))
            dealer.send(b"hello")
            identity, frame = inbox.recv(), inbox.recv(copy=False)
            connections.note(identity, frame)
            connections.close_replaced()
            return dealer, int(frame.get(zmq.SRCFD))

        yield connect


@pytest.mark.slow
def test_a_replaced_connection_with_unread_data_is_closed(inbox, connect):
    """A regression: its descriptor stayed open as long as the inbox."""
    first, descriptor = connect()
    inode = inode_of(descriptor)
    assert inode
    second, _ = connect()
    first.send(b"too late")
    first.close(1000)
    until(lambda: inode_of(descriptor) != inode)
    second.send(b"and another")
    assert inbox.recv_multipart()[1] == b"and another"


@pytest.mark.slow
def test_a_peer_that_still_uses_a_closed_connection_reconnects(inbox, connect):
    first, descriptor = connect()
    inode = inode_of(descriptor)
    connect()
    until(lambda: inode_of(descriptor) != inode)

    def arrives():
        first.send(b"here again")  # TCP loses what is sent before the peer has got the reset
        return inbox.poll(100)

    until(arrives, "a message on a new connection")
    assert inbox.recv_multipart()[1] == b"here again"


def test_other_files_are_not_closed(listener):
    with socket.create_connection(listener.getsockname()) as one, listener.accept()[0] as other:
        inode = inode_of(other.fileno())
        assert not end_connection(other.fileno(), inode_of(one.fileno()))
        assert not end_connection(listener.fileno(), inode)
        one.sendall(b"word")
        assert other.recv(4) == b"word"
        assert end_connection(other.fileno(), inode)
        one.sendall(b"word")
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.recv(4)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_connections_to_a_silent_peer_are_retried_every_second(host):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with (
        socket.create_server((host, 0), family=family) as listener,
        socket.create_connection(listener.getsockname()[:2]) as silent,
        socket.create_server((host, 0), family=family) as elsewhere,
        socket.create_connection(elsewhere.getsockname()[:2]) as other,
    ):
        before = retry_options(other)
        limit_retry_delay({listener.getsockname()[:2]})
        assert retry_options(silent) != before
        assert retry_options(other) == before


def retry_options(connection):
    """The values of the options that this kernel knows."""
    values = []
    for option, _ in tcp_options._RETRY_OPTIONS:
        with contextlib.suppress(OSError):
            values.append(connection.getsockopt(socket.IPPROTO_TCP, option))
    return values


def test_without_a_free_descriptor_nothing_is_changed(monkeypatch):
    """A regression: the exception ended the background thread."""

    def fail(path):
        raise OSError(errno.EMFILE, path)

    monkeypatch.setattr(os, "listdir", fail)
    limit_retry_delay({("127.0.0.1", 1)})


@pytest.mark.only_on_linux("has no eventfd")
def test_a_number_that_another_file_has_got_costs_no_descriptor(monkeypatch):
    """libzmq may close a connection just before it is duplicated."""
    reused = os.eventfd(0)
    monkeypatch.setattr(tcp_options, "inode_of", lambda descriptor: descriptor == reused)

    def costs_none():
        before = os.listdir("/proc/self/fd")
        limit_retry_delay({("127.0.0.1", 1)})
        return os.listdir("/proc/self/fd") == before

    until(costs_none)  # other threads of this process may close some at the same time
    os.close(reused)


def test_a_connection_that_is_not_tcp_is_left_alone():
    one, other = socket.socketpair(type=socket.SOCK_DGRAM)
    with one, other:
        assert not tcp_options.end_connection(one.fileno(), inode_of(one.fileno()))
        other.send(b"x")
        assert one.recv(1, socket.MSG_DONTWAIT) == b"x"
