"""Doors with real sockets on loopback. A plain listener stands for the inbox."""

import asyncio
import random
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from queue import SimpleQueue

import pytest

from tests.support.patience import PATIENCE
from zyre.core.circuits.effects import DropCircuit, Hop, SetCircuit, TryPath
from zyre.engine.circuits.listener import CircuitListener
from zyre.engine.circuits.loop import SocketLoop
from zyre.wire.door import CALL_SIZE, INBOX, Call, Purpose, encode_call

HOST, TOKEN, BACK_TOKEN = "127.0.0.1", "ab" * 16, "cd" * 16
CALL = encode_call(Call(Purpose.FORTH, TOKEN))


class Row:
    """A circuit through one relay, to which the last node connects back."""

    def __init__(self, stack):
        self._stack = stack
        self.inbox = self.keep(socket.create_server((HOST, 0)))
        self.first, self.relay, self.last = (self._door() for _ in range(3))
        to_relay, to_last = Hop(HOST, self.relay.port), Hop(standby=BACK_TOKEN)
        self.relay.set(SetCircuit(BACK_TOKEN, None, to_last))
        self.relay.set(SetCircuit(TOKEN, Hop(HOST, self.first.port), to_last))
        self.last.set(SetCircuit(BACK_TOKEN, to_relay, None, stands_by=True))
        self.last.set(SetCircuit(TOKEN, to_relay, None))
        self.first.set(SetCircuit(TOKEN, None, to_relay))

    def _door(self):
        door = CircuitListener([HOST], (), {INBOX: self.inbox.getsockname()[1]}, socket.socket.close)
        self._stack.callback(door.wait_closed, PATIENCE)
        self._stack.callback(door.close)
        return door

    def keep(self, connection):
        connection.settimeout(PATIENCE)
        return self._stack.enter_context(connection)

    def connect(self, port, source=HOST):
        return self.keep(socket.create_connection((HOST, port), source_address=(source, 0)))

    def link(self):
        return self.connect(self.first.open_entrance(1, TOKEN, INBOX).port), self.keep(self.inbox.accept()[0])


@pytest.fixture
def row():
    with ExitStack() as stack:
        yield Row(stack)


def read_all(connection):
    with suppress(ConnectionResetError):
        return b"".join(iter(partial(connection.recv, 4096), b""))
    return b""


def test_all_bytes_arrive_although_the_sender_closes_its_door_at_once(row):
    near, far = row.link()
    data = random.Random(1).randbytes(20 << 20)
    with ThreadPoolExecutor() as pool:
        arrived = pool.submit(read_all, far)
        near.sendall(data)
        near.close()
        row.first.close(PATIENCE)
        assert arrived.result() == data


def test_a_receiver_that_does_not_read_stops_the_sender(row):
    near, _ = row.link()
    near.settimeout(0.5)
    with pytest.raises(TimeoutError):
        near.sendall(bytes(200 << 20))


@pytest.mark.parametrize(
    ("call", "source"),
    [(b"x" * CALL_SIZE, HOST), (CALL[:-1] + b"0", HOST), (CALL[:4] + b"\x09" + CALL[5:], HOST), (CALL, "127.0.0.2")],
    ids=["no call", "unknown token", "unknown purpose", "overheard token"],
)
@pytest.mark.not_on_macos("has only 127.0.0.1 on loopback")
def test_a_stranger_is_not_forwarded(row, call, source):
    row.link()
    stranger = row.connect(row.relay.port, source)
    stranger.sendall(call)
    assert read_all(stranger) == b""


def test_silent_connections_do_not_keep_a_peer_out(row):
    silent = [row.connect(row.relay.port) for _ in range(70)]
    near, far = row.link()
    near.sendall(b"!")
    assert (far.recv(1), read_all(silent[0])) == (b"!", b"")


def test_a_dropped_circuit_ends_its_connections(row):
    near, far = row.link()
    row.relay.drop(DropCircuit(TOKEN, 0.0))
    assert read_all(near) == read_all(far) == b""


def test_a_lent_channel_connects_the_ends(row):
    dialled = SimpleQueue()
    with row.last.lend(TOKEN) as (channel, arrivals):
        row.first.dial(TOKEN, channel, dialled.put)
        row.keep(dialled.get(timeout=PATIENCE)).sendall(b"!")
        assert row.keep(arrivals.get(timeout=PATIENCE)).recv(1) == b"!"


def test_only_the_other_end_passes_a_trial(row):
    passed = SimpleQueue()
    for door in (row.first, row.relay, row.last):
        row.first.try_path(TryPath(TOKEN, HOST, door.port, 0), partial(passed.put, door))
    row.keep(row.inbox.accept()[0]).sendall(b"!")
    assert passed.get(timeout=PATIENCE) is row.last
    row.link()
    assert passed.empty()


def test_a_job_that_arrives_with_the_end_of_the_loop_is_cancelled():
    loop, tasks = SocketLoop(), []

    def stop_and_call():
        (main,) = asyncio.all_tasks()
        main.add_done_callback(lambda _: loop.call(lambda: tasks.append(loop.spawn(asyncio.Event().wait))))
        loop.stop()

    loop.call(stop_and_call)
    loop.thread.join(PATIENCE)
    assert [task.cancelled() for task in tasks] == [True]


def test_a_closed_door_refuses_an_entrance(row):
    row.first.close()
    row.first.wait_closed(PATIENCE)
    with pytest.raises(OSError, match="closed"):
        row.first.open_entrance(1, TOKEN, INBOX)
