"""Two real nodes, one of them behind a firewall that refuses connections."""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.lan.networks.remote_node import meet, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.lan]

FIREWALL = "table inet wall { chain in { type filter hook input priority 0; tcp flags == syn reject with tcp reset; };}"
NODE = """if True:
    import sys, zyre

    config = zyre.NodeConfig(timing=zyre.Timing(beacon=0.2, handshake=1.0))
    with zyre.Node(sys.argv[1], config=config) as node:
        for event in node:
            print(type(event).__name__, flush=True)
            if isinstance(event, zyre.Enter) and node.name == "walled":
                node.whisper(event.peer, "at last", mode="reliable")
"""


@contextmanager
def lines_of_a_node_on(host):
    command = [*host.prefix, sys.executable, "-c", NODE, host.name]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield map(str.strip, process.stdout)
        finally:
            process.kill()


def lines_before(text, lines):
    found = []
    while text not in (line := next(lines)):
        found.append(line)
    return found


@pytest.mark.full
def test_a_peer_that_even_blocks_loopback_stays_out_until_its_firewall_opens(made):
    free, walled = made.host("free", "lan"), made.host("walled", "lan")
    walled.run("nft", FIREWALL)
    with lines_of_a_node_on(free) as lines, lines_of_a_node_on(walled):
        assert "Enter" in lines_before("Exit", lines)
        assert lines_before("'walled' reaches this node, but gets nothing", lines) == []
        walled.run("nft", "flush ruleset")
        assert lines_before("Whisper", lines).count("Enter") == 1


@pytest.mark.full
def test_by_default_the_peer_connects_back(network):
    network.lan(*network.computers("AB"))
    network["B"].run("nft", FIREWALL.replace("tcp flags", "iifname eth0 tcp flags"))  # circuits need loopback
    free, walled = network.start_nodes()
    meet(free, walled)
    free.wait("bool(node.whisper('B', 'through', mode='reliable'))")
    wait_until(lambda: walled.whispers == ["through"], "the message")


@pytest.mark.full
@pytest.mark.parametrize("security", ["open", "secret", "members"])
def test_join_passes_a_router_that_lets_only_answers_back(network, security):
    office, router, device = network.computers("ArB")
    network.lan(office, router)
    network.lan(router, device)
    network.route(router, office, device)
    router.run("nft", "table ip wall { chain c { type filter hook forward priority 0; iif eth1 ct state new drop; };}")
    network.secure(security)
    outer, inner = device.node(), office.node(ZYRE_JOIN=device.address)
    meet(inner, outer)
    outer.wait("bool(node.whisper('A', 'back', mode='reliable'))")
    wait_until(lambda: inner.whispers == ["back"], "the message")
