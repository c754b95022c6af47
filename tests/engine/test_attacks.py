"""Floods against a secured node: no attacker is admitted, no memory grows, and two members keep talking."""

import os
import socket
from contextlib import ExitStack, suppress

import pytest
import zmq

import zyre
from tests.engine.helpers import connect_stranger, see_each_other
from tests.peers import raw
from tests.support.nodes import SOON, drain, expect, maker, meeting, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan

SECRET = "correct horse battery staple"
#: Number of connections, below the usual limit of descriptors of a process.
MANY = 150


@pytest.fixture
def pair():
    """Two members that have met; only the first is attacked."""
    config = zyre.NodeConfig(timing=SOON.timing, limits=zyre.Limits(refusals=16, handshakes=8))
    with meeting("one", "two", interface="va", secret=SECRET, config=config) as (one, two):
        yield one, two
        talk(one, two)
        left = [event for node in (one, two) for event in drain(node)]
        assert {type(event) for event in left} <= {zyre.Refused}
        assert len(left) <= 32
        assert len(one.peers) == len(two.peers) == 1


def talk(one, two):
    for number in range(20):
        assert one.whisper(two.uuid, str(number))
        assert expect(two, zyre.Whisper, peer=one.uuid).content == (str(number).encode(),)


def address_of(node):
    host, _, port = node.endpoint.removeprefix("tcp://").rpartition(":")
    return host, int(port)


def refusals(node):
    counted = node.statistics().violations
    return counted.get("beacon_forged", 0) + counted.get("tried_too_often", 0)


@pytest.mark.parametrize(
    "opening",
    [
        b"",
        b"\xff\0\0\0\0\0\0\0\1\x7f",
        b"\xff\0\0\0\0\0\0\0\1\x7f\3\1CURVE".ljust(64, b"\0"),
        b"GET / HTTP/1.1\r\n\r\n",
    ],
    ids=["silence", "half a greeting", "a greeting", "something else"],
)
@pytest.mark.veth
def test_half_open_connections_end(pair, opening):
    with ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(address_of(pair[0]))) for _ in range(MANY)]
        for connection in connections:
            connection.sendall(opening)
        talk(*pair)
        for connection in connections:
            connection.settimeout(PATIENCE)
            with suppress(ConnectionResetError):
                while connection.recv(4096):
                    pass


@pytest.mark.slow
def test_handshakes_with_unknown_keys_are_refused(pair):
    one, two = pair
    with zmq.Context() as context, ExitStack() as stack:
        for _ in range(MANY):
            stranger = stack.enter_context(connect_stranger(context, one, routing_id=b"\x01" + os.urandom(16)))
            with suppress(zmq.Again):  # it may have been refused already
                stranger.send(raw.header(raw.HELLO, 1) + raw.hello("tcp://10.77.0.1:9", "stranger"), zmq.NOBLOCK)
        talk(one, two)
        until(lambda: refusals(one) >= MANY, "refusals")
        assert one.statistics().violations.get("tried_too_often", 0) > 0
    assert one.statistics().pending == 0


@pytest.mark.slow
def test_members_can_connect_from_the_address_of_an_attacker():
    config = zyre.NodeConfig(timing=SOON.timing, limits=zyre.Limits(handshakes=1))
    with ExitStack() as stack, maker(interface="va", secret=SECRET, config=config) as member:
        one = member("one")
        context = stack.enter_context(zmq.Context())
        for _ in range(20):
            stack.enter_context(connect_stranger(context, one))
        until(lambda: one.statistics().violations.get("tried_too_often", 0) > 0, "they are refused from memory")
        two = member("two")
        see_each_other(one, two)
        talk(one, two)
        assert len(one.peers) == 1


@pytest.mark.slow
def test_repeated_hellos_of_a_connected_stranger(lab):
    """In a cluster with an authority an unknown peer may send only HELLO. This one sends it without end."""
    config = zyre.NodeConfig(timing=SOON.timing, limits=zyre.Limits(refusals=16))
    with ExitStack() as stack, maker(interface="va", config=config) as start:
        one, two = (start(name, membership=lab.member(name)) for name in ("one", "two"))
        see_each_other(one, two)
        context = stack.enter_context(zmq.Context())
        strangers = {}
        for number in range(8):
            keys = zmq.curve_keypair()
            stranger = connect_stranger(context, one, keys, routing_id=b"\x01" + bytes((number + 1,)) * 16)
            strangers[stack.enter_context(stranger)] = keys[0]

        def flood():
            for stranger, public in strangers.items():
                for number in range(50):
                    hello = raw.hello(
                        "tcp://10.77.0.1:9",
                        f"stranger {number}",
                        headers=[("X-PUBLICKEY", public.decode()), ("X", "x" * 1000)],
                    )
                    with suppress(zmq.Again):  # refused, or its queue is full
                        stranger.send(raw.header(raw.HELLO, 1) + hello, zmq.NOBLOCK)
            talk(one, two)
            return one.statistics().violations.get("key_unknown", 0) >= 2000

        until(flood, "HELLOs that were read")
        assert len(one.peers) == len(two.peers) == 1
        assert one.statistics().pending == 0
        connections = one._host.transport.connections
        assert connections.strangers <= len(strangers)
        assert len(connections._by_identity) <= len(strangers) + 1
        left = drain(one)
        assert {type(event) for event in left} <= {zyre.Refused}
        assert len(left) <= 16


@pytest.mark.veth
def test_hellos_in_clear_text_are_not_even_read(pair):
    one, two = pair
    with ExitStack() as stack:
        for _ in range(10):
            stranger = stack.enter_context(raw.RawPeer(0))
            stranger.connect(one.endpoint, patience=0.1)
            with suppress(zmq.Again):  # libzmq does not reconnect after a refusal, and its queue is full then
                for _ in range(100):
                    stranger.say(raw.HELLO, raw.hello(stranger.endpoint, "stranger"))
        talk(one, two)
    assert one.statistics().messages_received < 100, "only those of two; each stranger has sent a hundred"
    assert one.statistics().violations == {}


@pytest.mark.slow
def test_a_storm_of_forged_beacons(pair):
    one, two = pair
    port = one._host.machine._profile.cluster.port
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        udp.bind(("10.77.0.1", 0))
        for number in range(2000):
            start = (b"ZYR\x01", b"ZRE\x03", b"ZRE\x01")[number % 3]
            udp.sendto((start + os.urandom(100))[: 22 if number % 3 == 2 else 200], ("10.77.0.255", port))
            if number % 200 == 0:
                talk(one, two)
    until(lambda: sum(one.statistics().violations.values()) > 100, "violations")
    assert one.statistics().pending == 0
