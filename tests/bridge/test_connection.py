"""The connection between two bridges: its messages on a stream without a socket, and TLS."""

import asyncio
import os
import socket
import ssl
from unittest.mock import Mock

import pytest

from tests.bridge.test_parts import SHOUT, A, connected_sites
from tests.support.patience import PATIENCE
from zyre.bridge.connection import Connection, refusal_of
from zyre.bridge.keys import BridgeKeys
from zyre.bridge.outbox import Urgency
from zyre.bridge.wire import MAX_FRAME_BYTES, MAX_PART_BYTES, Received, Shout, encode, pack
from zyre.errors import DecodeError

ENDED = asyncio.IncompleteReadError(b"", 1)


def new_connection():
    """A connection, the bytes that it has written, and the functions that pass it data and its end."""
    written = bytearray()
    connection = Connection(Mock(is_closing=lambda: False))
    connection._tls = Mock(write=written.extend)
    return connection, written, connection.data_received, connection.connection_lost


async def let_tasks_run():
    for _ in range(20):
        await asyncio.sleep(0)


@pytest.mark.parametrize(
    ("data", "end", "error"),
    [
        (pack(b""), None, DecodeError),
        (pack(bytes(MAX_FRAME_BYTES + 1))[:4], None, DecodeError),
        (pack(bytes(MAX_FRAME_BYTES))[:-1], None, asyncio.IncompleteReadError),
        (b"", ssl.SSLError(), ssl.SSLError),
        (b"", ConnectionResetError(), asyncio.IncompleteReadError),
    ],
    ids=["empty", "too long", "truncated", "refused", "reset"],
)
async def test_a_first_message_that_cannot_arrive_is_an_error(data, end, error):
    connection, _, on_data, on_end = new_connection()
    on_data(data)
    on_end(end)
    with pytest.raises(error):
        await connection.receive()


async def test_a_connection_lasts_until_the_other_bridge_is_silent_for_too_long(monkeypatch):
    monkeypatch.setattr("zyre.bridge.connection._KEEPALIVE_INTERVAL", 0)
    monkeypatch.setattr("zyre.bridge.connection._IDLE_TIMEOUT", 1e9)
    (connection, _, on_data, _), received = new_connection(), []
    receiving = asyncio.create_task(connection.receive_all(lambda message: received.append(message) is None))
    for byte in pack(b"one") + pack(b"two"):
        on_data(bytes([byte]))
        await let_tasks_run()
    assert (received, receiving.done()) == ([b"one", b"two"], False)
    monkeypatch.setattr("zyre.bridge.connection._IDLE_TIMEOUT", -1)
    await let_tasks_run()
    assert "silent" in str(receiving.exception())


async def test_a_message_that_cannot_be_processed_ends_the_connection():
    connection, _, on_data, _ = new_connection()
    on_data(pack(b"one"))
    with pytest.raises(DecodeError):
        await connection.receive_all(Mock(side_effect=DecodeError("nonsense")))


@pytest.mark.parametrize("rate", [None, float("inf")])
async def test_messages_and_confirmations_are_sent_without_delay_only_if_the_rate_is_free(rate, monkeypatch):
    monkeypatch.setattr("zyre.bridge.connection._CONFIRM_DELAY", 0)
    (connection, written, *_), (site, _) = new_connection(), connected_sites()
    sending = asyncio.create_task(connection.send_all(site, rate))
    for _ in range(100):
        site.outbox.put(SHOUT, Urgency.MESSAGE)
    connection.hurry(site, rate)
    assert bool(written) == (rate is None)
    await let_tasks_run()
    site.receive(SHOUT)
    connection.hurry(site, rate)
    await let_tasks_run()
    assert written == 100 * pack(SHOUT) + pack(encode(Received(1)))
    sending.cancel()


async def test_an_idle_connection_with_a_rate_is_left_to_its_signs_of_life(monkeypatch):
    """Regression test: each check of the bridge restarted their timer, so the other bridge ended the connection."""
    monkeypatch.setattr("zyre.bridge.connection._KEEPALIVE_INTERVAL", 0)
    (connection, written, *_), (site, _) = new_connection(), connected_sites()
    connection.hurry(site, 1e6)
    assert not connection._bell.is_set()
    sending = asyncio.create_task(connection.send_all(site, 1e6))
    await let_tasks_run()
    sending.cancel()
    assert written.startswith(pack(encode(Received(0))))


async def test_a_long_message_begins_slowly_and_gets_faster_with_each_confirmation():
    (connection, written, *_), (site, _) = new_connection(), connected_sites()
    connection._loop = Mock(time=Mock(return_value=connection._loop.time()))
    sending = asyncio.create_task(connection.send_all(site, None))
    await let_tasks_run()
    site.outbox.put(encode(Shout(A, "G", (bytes(MAX_PART_BYTES),))), Urgency.MESSAGE)
    for parts in (1, 3, 7):
        connection.hurry(site, None)
        assert len(written) // 2048 == site.outbox.last_sent == parts
        site.outbox.confirm(parts)
    sending.cancel()


@pytest.mark.parametrize(
    ("error", "known", "damaged", "reason"),
    [
        (ENDED, {}, {}, "is no bridge"),
        (ENDED, {"office": ""}, {}, "does not know this computer"),
        (ENDED, {}, {"office.pem": ""}, "office.pem is damaged"),
        (ssl.SSLError(), {}, {}, "does not know this computer"),
        (TimeoutError(), {"office": ""}, {}, "firewall"),
    ],
)
def test_a_failed_connection_is_explained(error, known, damaged, reason):
    assert reason in refusal_of(error, "office", 5668, Mock(known=lambda: known, damaged=damaged))


@pytest.fixture
def keys(tmp_path):
    one, other = BridgeKeys(tmp_path / "one"), BridgeKeys(tmp_path / "other")
    one.remember("other", other.certificate)
    other.remember("one", one.certificate)
    return one, other


async def handshake(keys):
    """A server and a client, and the result of each one's handshake."""
    loop = asyncio.get_running_loop()
    ends = [Connection((await loop.create_connection(asyncio.Protocol, sock=end))[0]) for end in socket.socketpair()]
    steps = [
        end.start_tls(own.context(is_server=is_server), is_server=is_server)
        for end, own, is_server in zip(ends, keys, (True, False), strict=True)
    ]
    return ends, await asyncio.wait_for(asyncio.gather(*steps, return_exceptions=True), PATIENCE)


async def test_a_sender_stops_when_the_system_takes_no_more_and_all_arrives_in_order(keys):
    (server, client), _ = await handshake(keys)
    sent, received = [], []
    while server._has_room.is_set():  # the client does not read meanwhile
        assert len(sent) < 100_000
        sent.append(os.urandom(2000))
        server.send(sent[-1])
    assert server._tcp.get_write_buffer_size() + server._tls.get_write_buffer_size() < 5000
    async with asyncio.timeout(PATIENCE):
        await client.receive_all(lambda message: received.append(message) or len(received) < len(sent))
        await server.flush()
    assert received == sent
    for end in (server, client):
        end.close()
        end.send(b"too late")
    await let_tasks_run()


@pytest.mark.parametrize("refuses", ["server", "client"])
async def test_an_unknown_certificate_is_refused(keys, tmp_path, refuses):
    stranger = BridgeKeys(tmp_path / "stranger")
    stranger.remember("one", keys[0].certificate)
    (server, client), results = await handshake((keys[0], stranger) if refuses == "server" else (stranger, keys[0]))
    assert isinstance(results[0], ssl.SSLError)
    if refuses == "server":  # with TLS 1.3, the client has finished its handshake before the server checks it
        with pytest.raises((ssl.SSLError, asyncio.IncompleteReadError)):
            await client.receive()
    else:
        assert isinstance(results[1], ssl.SSLError)
    server.close()
    client.close()
    await let_tasks_run()
