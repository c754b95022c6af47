"""Firewalls that allow only the ports that ``zyre ports`` prints."""

import time
from contextlib import ExitStack

import pytest

from tests.peers.harness import ReferencePeer
from tests.support.patience import PATIENCE
from zyre.cli.security_and_network.ports import openings

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PORT = 5670
SOON = PATIENCE


def wall(host, *open_ports):
    """Allow incoming replies and traffic to these ports, and nothing else."""
    rules = [f"{one.protocol} dport {one.span('-')} accept" for one in open_ports]
    rules = ["iifname lo accept", "ct state established,related accept", *rules, "drop"]
    host.run("nft", "add table inet wall")
    host.run("nft", "add chain inet wall input { type filter hook input priority 0 ; }")
    for rule in rules:
        host.run("nft", f"add rule inet wall input {rule}")


@pytest.mark.full
@pytest.mark.parametrize("nodes_on_each", [1, 2])
def test_the_printed_ports_are_enough(made, nodes_on_each):
    """Of the range of TCP ports, only two for each node on a host are open: the first and the last ones."""
    udp, tcp = openings(PORT)
    plain, encrypted = (
        tcp._replace(last=tcp.first + nodes_on_each - 1),
        tcp._replace(first=tcp.last - nodes_on_each + 1),
    )
    with ExitStack() as running:
        peers = []
        for name in ("one", "two", "three"):
            host = made.host(name, "lan")
            wall(host, udp, plain, encrypted)
            for number in range(nodes_on_each):
                peer = ReferencePeer("zyre", name=f"{name}{number}", port=PORT, interface="*", prefix=host.prefix)
                peers.append(running.enter_context(peer))
        deadline = time.monotonic() + SOON
        while not all(len(peer.peers()) == len(peers) - 1 for peer in peers):
            assert time.monotonic() < deadline, "a mesh did not come true in time"
            time.sleep(0.02)
        large = bytes(4 << 20)
        peers[0].whisper(peers[-1], large)
        assert peers[-1].wait_for("WHISPER", peer=peers[0], timeout=SOON)["content"] == [large]
