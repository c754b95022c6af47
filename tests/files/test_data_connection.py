"""Data connections between real nodes: used, cut, refused, and disturbed by strangers."""

import os
import socket
import threading
import time
from contextlib import suppress
from dataclasses import replace
from unittest.mock import Mock

import pytest

import zyre
from tests.engine.direct.helpers import await_data_connections
from tests.files.conftest import MIB, deliver, write
from tests.support.nodes import maker, meeting, until
from tests.support.patience import PATIENCE
from zyre.engine.direct.ciphers import AES_GCM
from zyre.engine.direct.handshakes import Accepting, Keys, Offering, SecuredAccepting
from zyre.engine.direct.records import ForgedRecord
from zyre.errors import DecodeError
from zyre.files import data_connection
from zyre.files.data_connection import DataConnections
from zyre.files.service import Files
from zyre.files.wire import Message
from zyre.services.runtime import runtime_of
from zyre.wire.direct_stream import HEADER


@pytest.fixture(params=[None, "a secret of this test"], ids=["paired", "secured"])
def pair(request):
    with meeting("a", "b", secret=request.param) as (a, b):
        a.whisper("b", b"hello")  # the first message opens the direct link
        b.whisper("a", b"hello")
        until(lambda: a.peers["b"].link == b.peers["a"].link == "direct")
        yield a, b


@pytest.fixture
def ends():
    ours, theirs = map(data_connection._Channel, socket.socketpair())
    yield ours, theirs
    ours.close()
    theirs.close()


@pytest.fixture
def requests(monkeypatch):
    return await_data_connections(monkeypatch)


def send(a, b, folder):
    """Send a file from one node to the other, and compare the copy."""
    b.files.receive(folder / "in", accept="always")
    deliver(a, "b", write(folder, film=os.urandom(8 * MIB)) / "film")
    assert (folder / "in" / "film").read_bytes() == (folder / "film").read_bytes()


@pytest.mark.parametrize("kind", ["unix", "tcp"])
def test_large_files_travel_on_data_connections(pair, tmp_path, requests, monkeypatch, kind):
    if kind == "tcp":
        for question in ("is_near", "_is_local_user"):
            monkeypatch.setattr(f"zyre.files.own_node.OwnNode.{question}", lambda self, peer: False)
    send(*pair, tmp_path)
    assert requests.count("read") >= 9


def test_a_transfer_survives_the_loss_of_its_data_connections(a, b, tmp_path, requests, monkeypatch):
    cut = []
    answer = Files._answer

    def cut_some(self, peer, message):
        if self == a.files and len(cut) < 5 and self._data_server._channels:
            cut.append(message.do)
            for channel in tuple(self._data_server._channels):
                channel.interrupt()
        return answer(self, peer, message)

    monkeypatch.setattr(Files, "_answer", cut_some)
    send(a, b, tmp_path)
    assert len(cut) == 5
    assert len(requests) >= 9
    until(lambda: not a.files._data_server._count)


@pytest.fixture
def linked(site, monkeypatch):
    """Two offline nodes with a direct link. The first one serves data connections, of which the second has none yet."""
    a, b, _ = site
    monkeypatch.setattr(data_connection, "_OPEN_TIMEOUT", PATIENCE)
    a.peer = replace(a.peer, link="direct")
    a.files.own_node.spawn = lambda job: threading.Thread(target=job).start()
    connections = DataConnections(b.files.own_node, "unknown")
    yield a, b, lambda: connections.exchange(a.uuid, Message("have", "unknown"), PATIENCE)
    connections.close()
    until(lambda: not a.files._data_server._count)


@pytest.mark.only_on_linux("has no abstract Unix domain sockets")
def test_a_connection_is_opened_in_the_background_and_then_carries_all_requests(linked, clock, monkeypatch):
    _, b, ask = linked
    deadlines = []
    for name in ("read", "write"):
        call = getattr(data_connection._Channel, name)
        monkeypatch.setattr(
            data_connection._Channel, name, lambda *some, call=call: deadlines.append(some[2]) or call(*some)
        )
    for _ in range(3):
        assert ask() == ask() == (b"[]",)
        b.work()
    assert b.requests == ["have", "have", "open"]
    assert min(deadlines) > clock.now


@pytest.mark.parametrize("obstacle", ["only one is secured", "busy", "stopped"])
def test_a_refused_connection_is_tried_again_after_30_seconds(linked, clock, monkeypatch, obstacle):
    a, b, ask = linked
    runtime_of(a).protection = Mock() if obstacle == "only one is secured" else None
    monkeypatch.setattr(data_connection, "_MAX_SERVED_CONNECTIONS", 0 if obstacle == "busy" else 1)
    if obstacle == "stopped":
        a.files._data_server.close()
    for seconds in (0, 29, 1):
        clock.now += seconds
        assert ask() == (b"[]",)
        b.work()
    assert b.requests == ["have", "open", "have", "have", "open"]


@pytest.mark.only_on_linux("has no abstract Unix domain sockets")
@pytest.mark.parametrize("fault", [ForgedRecord("wrong tag"), TimeoutError()], ids=["altered", "withheld"])
def test_altered_or_withheld_data_are_followed_by_30_seconds_without_a_connection(linked, clock, monkeypatch, fault):
    _, b, ask = linked
    ask()
    b.work()
    connection_receive, main = data_connection._Channel.receive, threading.current_thread()

    def receive(self, deadline):
        if threading.current_thread() is main:
            raise fault
        return connection_receive(self, deadline)

    monkeypatch.setattr(data_connection._Channel, "receive", receive)
    with suppress(zyre.RequestTimeout):
        ask()
    for seconds, opened in ((29, 1), (1, 2)):
        clock.now += seconds
        assert ask() == (b"[]",)
        b.work()
        assert b.requests.count("open") == opened


def test_strangers_at_the_port_of_a_data_connection_change_nothing():
    offering, accepting = Offering(), Accepting()
    accepting.take(offering.offer(0, ""))
    proof = accepting.greeting(is_own_user=False)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        places = [socket.create_connection(listener.getsockname()) for _ in range(3)]
        gone, wrong, right = places
        gone.close()
        wrong.sendall(b"x" * len(proof))
        right.sendall(proof)
        data_connection._accept(lambda timeout: data_connection._next_at([listener], timeout), offering).close()
        assert accepting.check(right.recv(100))
        assert wrong.recv(100) == b""
        for place in places:
            place.close()


@pytest.mark.parametrize("frames", [(b"one",), (b"sum", b"x" * 3 * MIB), (b"a", b"", b"ccc", b"d")])
def test_messages_of_any_form_arrive(ends, frames, monkeypatch):
    monkeypatch.setattr(data_connection, "_MAX_MESSAGE_BYTES", len(b"sum") + 3 * MIB)
    deadline = time.monotonic() + PATIENCE
    sender = threading.Thread(target=ends[0].send, args=(frames, deadline))
    sender.start()
    assert ends[1].receive(deadline) == list(frames)
    sender.join()


def test_a_long_message_may_take_longer_than_its_timeout(ends):
    """On a slow link, pieces were requested again and again, and none of them arrived."""
    ours, theirs = ends
    ours._socket.settimeout(0)  # return at once instead of after a second
    data, over = b"x" * 1000, time.monotonic() + PATIENCE
    theirs.write((data_connection.encode_frames((b"sum", data)), data[:500]), over)
    rest = threading.Timer(0.1, theirs.write, [(data[500:],), over])
    rest.start()
    assert ours.receive(time.monotonic()) == [b"sum", data]
    rest.join()


def test_a_part_of_an_encrypted_record_counts_as_progress(ends):
    ours, _ = ends
    ours.use(Keys(AES_GCM, bytes(32), bytes(32)))
    steps = iter([100, 0, None])

    def recv(size, flags):
        if (arrived := next(steps)) is None:
            return b"x"
        ours._reader.arrived += arrived
        raise BlockingIOError

    ours._reader = Mock(ours._reader, arrived=0, recv=recv)
    assert ours.read(1, time.monotonic() - 1, PATIENCE) == b"x"


def test_a_silent_or_malformed_peer_ends_the_wait(ends):
    ours, theirs = ends
    ours._socket.settimeout(0)  # return at once instead of after a second
    with pytest.raises(TimeoutError):
        ours.receive(time.monotonic() - 1)
    ours._socket.settimeout(None)
    theirs.write((HEADER.pack(1 << 40, 0, 2),), time.monotonic() + PATIENCE)
    with pytest.raises(DecodeError):
        ours.receive(time.monotonic() + PATIENCE)
    theirs.close()
    with pytest.raises(ConnectionError):
        ours.receive(time.monotonic() + PATIENCE)


def test_a_peer_that_has_just_left_gets_no_data_connection(pair):
    """Regression test: the thread that opens the connection ended with a KeyError."""
    connections = DataConnections(pair[0].files.own_node, "a transfer")
    connections._add(zyre.PeerId("A" * 32))
    assert connections._take(zyre.PeerId("A" * 32)) is None


def test_a_removed_peer_gets_no_more_answers_on_its_data_connection(pair, monkeypatch):
    """A member with a revoked key must not go on downloading."""
    a, b = pair
    monkeypatch.setattr(data_connection, "_OPEN_TIMEOUT", PATIENCE)
    connections, question = DataConnections(b.files.own_node, "unknown"), Message("have", "unknown")
    a.files.own_node.is_ready(b.uuid, PATIENCE)
    assert connections._exchange_on(channel := connections._open(a.uuid), a.uuid, question, PATIENCE) == (b"[]",)
    monkeypatch.setattr(type(a.files.own_node), "peers", {})
    assert connections._exchange_on(channel, a.uuid, question, PATIENCE) is None
    connections.close()


def test_secured_nodes_with_a_journal_have_no_data_connections(tmp_path):
    """The journal would have their secrets."""
    with maker(interface="lo", secret="a secret of this test") as start:
        a, b = start("a", journal=tmp_path / "journal"), start("b")
        until(lambda: a.peers and b.peers)
        acceptance = SecuredAccepting(b.files.own_node.parties(a.uuid)).acceptance.hex()
        assert a.files._data_server.offer(b.uuid, acceptance) == ()
        until(lambda: a.whisper("b", b"hello") and a.peers["b"].link == "direct")
        connections = DataConnections(a.files.own_node, "unknown")
        assert connections._take(b.uuid) is None
        assert not connections._next_try
