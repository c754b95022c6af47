"""The peer that sends the probes."""

import select
import socket
from contextlib import closing

from tests.support.patience import PATIENCE
from zyre.conformance.manual_peer import Actor

#: The greeting of a DEALER that speaks ZMTP 2.0 and has no identity, and one message with the frame "x".
ZMTP_2 = b"\xff\0\0\0\0\0\0\0\x01\x7f" + b"\x01\x05" + b"\0\0" + b"\0\x01x"


def test_a_message_by_zmtp_2_without_an_identity_is_skipped():
    """Regression test: ``zyre conform`` ended with a traceback, because such frames do not tell their identity."""
    actor = Actor("tcp://127.0.0.1:1", "127.0.0.1", patience=1.0)
    try:
        host, port = actor.endpoint.removeprefix("tcp://").split(":")
        with socket.create_connection((host, int(port)), timeout=5) as peer:
            peer.sendall(ZMTP_2)
            assert actor._inbox.poll(10_000), "the message arrives"
            assert actor.hear(0.1) is None
    finally:
        actor.close()


def test_a_port_is_not_used_again():
    """Regression test: the node's old DEALER reconnected to the port, and its HELLO on the new connection was lost."""
    endpoints = set()
    with closing(Actor("tcp://127.0.0.1:1", "127.0.0.1", patience=1.0)) as actor:
        for _ in range(500):
            actor.move()
            endpoints.add(actor.endpoint)
    assert len(endpoints) == 500


def test_only_the_connection_with_a_message_is_opened():
    """Regression test: an unused connection replaced the one with the HELLO at the node's ROUTER."""
    with socket.create_server(("127.0.0.1", 0)) as node:
        endpoint = f"tcp://127.0.0.1:{node.getsockname()[1]}"
        with closing(Actor(endpoint, "127.0.0.1", patience=1.0)) as actor:
            assert not select.select([node], [], [], 0.05)[0]
            actor.send(b"x")
            assert select.select([node], [], [], PATIENCE)[0]
