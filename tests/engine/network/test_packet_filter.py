"""The kernel's filter for packets of some addresses."""

import itertools
import select
import socket

import pytest

from zyre.engine.network.packet_filter import accept_addresses_only


@pytest.mark.only_on_linux("has no packet filters on sockets")
def test_packets_pass_if_their_sender_or_receiver_is_wanted():
    """A Unix socket gives the filter each datagram from its first byte on, as a packet socket does."""
    *wanted, other = addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    sender, receiver = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
    with sender, receiver:
        assert accept_addresses_only(receiver, wanted)
        for pair in itertools.product(addresses, repeat=2):
            sender.send(bytes(12) + b"".join(map(socket.inet_aton, pair)))
            has_passed = bool(select.select([receiver], [], [], 0)[0] and receiver.recv(20))
            assert has_passed == (pair != (other, other))
