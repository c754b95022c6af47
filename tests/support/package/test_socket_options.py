"""A refused socket option that only tunes stops nothing."""

import ast
import errno
import re
import socket

import pytest

from tests.house.checks import modules
from zyre.support.system.socket_options import probe_when_idle, tune
from zyre.web.http.idle_connections import detect_dead_peers

#: Options that decide where packets go, who may connect, or whether a call returns. Their refusal is an error.
NEEDED = re.compile("SO_BROADCAST|_MULTICAST_IF|IPV6_V6ONLY|SO_BINDTODEVICE|SO_EXCLUSIVEADDRUSE|_TIMEVAL")


def unguarded(node):
    """Yield the calls that set an option outside of a block that catches OSError."""
    guards = [one.type for one in getattr(node, "handlers", ()) if one.type] + getattr(node, "items", [])
    if any("OSError" in ast.unparse(guard) for guard in guards):
        return
    if isinstance(node, ast.Call) and re.match(r"[\w.]+\.(setsockopt\(socket\.|ioctl\()", call := ast.unparse(node)):
        yield call
    for child in ast.iter_child_nodes(node):
        yield from unguarded(child)


def test_only_needed_options_can_raise_an_error():
    sources = (path.read_bytes() for path in modules().values())
    calls = [call for one in sources if b"setsockopt(" in one or b"ioctl(" in one for call in unguarded(ast.parse(one))]
    assert calls
    assert not [call for call in calls if not NEEDED.search(call)], "use support.system.socket_options"


@pytest.fixture
def refused(monkeypatch):
    """Refuse all options of TCP, and some others. Returns those that were tried."""
    tried, accept = [], socket.socket.setsockopt

    def refuse(self, level, option, value):
        if level == socket.IPPROTO_TCP or option in (socket.SO_KEEPALIVE, socket.SO_SNDBUF):
            tried.append(option)
            raise OSError(errno.ENOPROTOOPT, "Protocol not available")
        accept(self, level, option, value)

    monkeypatch.setattr(socket.socket, "setsockopt", refuse)
    return tried


def test_options_after_an_unknown_or_refused_one_are_set(refused):
    with socket.socket() as tcp:
        tune(tcp, TCP_UNKNOWN=1, TCP_NODELAY=1, SO_REUSEADDR=1)
        assert tcp.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR)
        detect_dead_peers(tcp)
    assert refused[:2] == [socket.TCP_NODELAY, socket.SO_KEEPALIVE]


def test_options_are_set_at_their_level():
    with socket.socket() as tcp:
        probe_when_idle(tcp, 60, 15, 4)
        tune(tcp, TCP_NODELAY=1)
        assert tcp.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        assert tcp.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
