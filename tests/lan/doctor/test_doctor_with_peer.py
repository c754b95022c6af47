"""``zyre doctor PEER`` names the possible culprits in each of these broken networks, from either end.

On both computers, a node runs and the doctor examines the other one, at the same time.
"""

import json
import os
import subprocess
import sys
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from tests.support.patience import PATIENCE, tolerance

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PORT = 5670

NODE = """
import sys, zyre
with zyre.Node(sys.argv[1], **eval(sys.argv[2])) as node:
    print("up", flush=True)
    for event in node:
        pass
"""


class Verdict(NamedTuple):
    """The first finding: its code, and the names of the possible culprits."""

    code: str
    culprits: frozenset[str]


class Pair:
    """Two computers: ``ann`` on the host ``a``, ``bob`` on the host ``b``."""

    def __init__(self, made, running):
        self.lab = made
        self.a, self.b = made.host("a", "lan"), made.host("b", "lan")
        self.options = {"ann": {}, "bob": {}, "cid": {}}
        """Arguments of each node."""
        self.flags = {"ann": (), "bob": ()}
        """Options of the doctor beside each node."""
        self.environment = {"ann": {}, "bob": {}}
        self._running = running

    def node(self, name, host):
        command = [*host.prefix, sys.executable, "-c", NODE, name, repr(self.options[name])]
        environment = {**os.environ, **self.environment.get(name, {})}
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment)
        self._running.callback(process.stdout.close)
        self._running.callback(process.wait)
        self._running.callback(process.kill)
        assert process.stdout.readline() == "up\n"

    def firewall(self, host, hook, *rules):
        host.run("nft", "add table inet wall")
        host.run("nft", f"add chain inet wall {hook} {{ type filter hook {hook} priority 0 ; }}")
        for rule in rules:
            host.run("nft", f"add rule inet wall {hook} {rule}")

    def check(self, ann, bob, *, by_name=True):
        """Run the doctor on both computers, and check the verdict of each. An examination takes some seconds, and finds
        less if a process stands still in that time. So there are three attempts.
        """
        self.node("ann", self.a)
        self.node("bob", self.b)
        attempts = []
        while not attempts or not all(map(_fits, attempts[-1], (ann, bob))):
            assert len(attempts) < 3, attempts
            attempts.append(self.examine(by_name))

    def examine(self, by_name):
        ends = (("ann", self.a, "bob", self.b), ("bob", self.b, "ann", self.a))
        doctors = []
        for me, host, peer, other in ends:
            target = peer if by_name else other.address
            options = ("--json", "--seconds", f"{tolerance(2.0):.1f}", *self.flags[me])
            command = [*host.prefix, sys.executable, "-m", "zyre", "doctor", target, *options]
            environment = {**os.environ, **self.environment[me]}
            doctors.append(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment))
        results = [doctor.communicate(timeout=PATIENCE)[0] for doctor in doctors]
        return _verdict(results[0], "ann", "bob"), _verdict(results[1], "bob", "ann")


def _fits(verdict, expected):
    codes, culprits = expected
    return verdict.code in codes and verdict.culprits == culprits


def _verdict(output, me, peer):
    findings = [json.loads(line) for line in output.splitlines()]
    findings = [finding for finding in findings if finding["type"] == "finding"]
    for finding in findings:
        print(f"{me}: {finding['code']}: {finding['sentence']} [{finding['remedy']}]")
    names = {"here": me, "there": peer, "between": "network"}
    return Verdict(findings[0]["code"], frozenset(names[culprit] for culprit in findings[0]["culprits"]))


@pytest.fixture
def pair(made):
    with ExitStack() as running:
        yield Pair(made, running)


def a_healthy_network(pair):
    return {"paths-open"}, set()


def the_computers_have_only_ipv6(pair):
    for host in (pair.a, pair.b):
        host.run("ip", "-4", "address", "flush", "dev", "eth0")
    return {"paths-open"}, set()


def incoming_udp_is_dropped_at_bob(pair):
    pair.firewall(pair.b, "input", f"iifname eth0 udp dport {PORT} drop")
    return {"incoming-blocked"}, {"bob"}


def outgoing_udp_is_dropped_at_bob(pair):
    pair.firewall(pair.b, "output", f"oifname eth0 udp dport {PORT} drop")
    return {"outgoing-blocked"}, {"bob"}


def incoming_tcp_is_dropped_at_bob(pair):
    pair.firewall(pair.b, "input", "iifname eth0 tcp flags & (syn | ack) == syn drop")
    return {"incoming-blocked"}, {"bob", "network"}


def outgoing_tcp_is_dropped_at_bob(pair):
    pair.firewall(pair.b, "output", "oifname eth0 tcp flags & (syn | ack) == syn drop")
    return {"outgoing-blocked"}, {"bob"}


def tcp_is_rejected_at_bob(pair):
    pair.firewall(pair.b, "input", "iifname eth0 tcp flags & (syn | ack) == syn reject with tcp reset")
    return {"tcp-refused"}, {"bob"}


def only_answers_come_in_at_bob(pair):
    """The usual firewall of a desktop computer."""
    pair.firewall(pair.b, "input", "iifname lo accept", "ct state established,related accept", "iifname eth0 drop")
    return {"incoming-blocked"}, {"bob"}


def bob_uses_another_port(pair):
    pair.options["bob"] = {"port": PORT + 100}
    pair.flags["bob"] = ("--port", f"{PORT + 100}")
    return {"other-port"}, {"ann", "bob"}


def bob_is_in_another_cluster(pair):
    pair.environment["bob"] = {"ZYRE_CLUSTER": "robots"}
    return {"other-cluster"}, {"ann", "bob"}


def bob_has_a_secret(pair):
    pair.environment["bob"] = {"ZYRE_SECRET": "a secret that only bob knows"}
    return {"secured-peer", "open-peer"}, {"ann", "bob"}


def bob_has_another_secret(pair):
    pair.environment["ann"] = {"ZYRE_SECRET": "a secret that only ann knows"}
    pair.environment["bob"] = {"ZYRE_SECRET": "a secret that only bob knows"}
    return {"wrong-secret"}, {"ann", "bob"}


def tcp_is_dropped_between_members_of_a_secured_cluster(pair):
    """Without a connection between them, the nodes must prove in their datagrams that they know the secret."""
    pair.environment["ann"] = pair.environment["bob"] = {"ZYRE_SECRET": "a secret that both know"}
    pair.firewall(pair.b, "input", "iifname eth0 tcp flags & (syn | ack) == syn drop")
    return {"incoming-blocked"}, {"bob", "network"}


def the_network_has_no_broadcasts(pair):
    """As in a VPN or a cloud. The computers know each other's address."""
    pair.lab.drop_broadcasts()
    return {"broadcasts-lost"}, {"network"}


def broadcasts_pass_one_way(pair):
    mac = json.loads(pair.b.run("ip", "-j", "link", "show", "eth0"))[0]["address"]
    pair.lab.drop(f"ether type {{ ip, ip6 }} meta pkttype {{ broadcast, multicast }} ether saddr {mac}")
    return {"broadcasts-lost"}, {"ann", "network"}


def the_clients_are_isolated(pair):
    """As on a Wi-Fi for guests: each reaches only the node cid."""
    pair.node("cid", pair.lab.host("c", "lan"))
    pair.lab.block([pair.a], [pair.b])
    pair.lab.block([pair.b], [pair.a])
    return {"isolated"}, {"ann", "bob", "network"}


def nothing_passes_to_bob(pair):
    pair.node("cid", pair.lab.host("c", "lan"))
    pair.lab.block([pair.a], [pair.b])
    return {"one-direction"}, {"bob", "network"}


def large_packets_are_lost(pair):
    pair.lab.drop("ether type ip meta length > 1300")
    return {"large-lost"}, {"network"}


def bob_has_a_wrong_netmask(pair):
    address = pair.b.address
    pair.b.run("ip", "address", "delete", f"{address}/24", "dev", "eth0")
    pair.b.run("ip", "address", "add", f"{address}/29", "brd", "+", "dev", "eth0")
    return {"netmasks-differ"}, {"ann", "bob"}


def bob_uses_only_loopback(pair):
    pair.environment["bob"] = {"ZYRE_INTERFACE": "lo"}
    return {"loopback-only", "no-node"}, {"bob"}


def bob_uses_another_interface(pair):
    pair.lab.connect(pair.b, "eth1", "other")
    pair.environment["bob"] = {"ZYRE_INTERFACE": "eth1"}
    return {"interface-unused", "no-node"}, {"bob"}


NETWORKS = [
    a_healthy_network,
    the_computers_have_only_ipv6,
    incoming_udp_is_dropped_at_bob,
    outgoing_udp_is_dropped_at_bob,
    incoming_tcp_is_dropped_at_bob,
    outgoing_tcp_is_dropped_at_bob,
    tcp_is_rejected_at_bob,
    only_answers_come_in_at_bob,
    bob_uses_another_port,
    bob_is_in_another_cluster,
    bob_has_a_secret,
    bob_has_another_secret,
    tcp_is_dropped_between_members_of_a_secured_cluster,
    the_network_has_no_broadcasts,
    broadcasts_pass_one_way,
    the_clients_are_isolated,
    nothing_passes_to_bob,
    large_packets_are_lost,
    bob_has_a_wrong_netmask,
    bob_uses_only_loopback,
    bob_uses_another_interface,
]
#: Here a name finds nobody, so the doctor gets the address.
BY_ADDRESS = {
    *(bob_uses_another_port, the_network_has_no_broadcasts, bob_uses_only_loopback, bob_uses_another_interface),
    *(nothing_passes_to_bob, only_answers_come_in_at_bob),
}


@pytest.mark.full
@pytest.mark.parametrize("network", NETWORKS, ids=lambda network: network.__name__)
def test_network(pair, network):
    expected = network(pair)
    pair.check(expected, expected, by_name=network not in BY_ADDRESS)


@pytest.mark.full
def test_a_computer_without_a_network(pair):
    """Only one end can know the cause. The other one says that it cannot, and where to look."""
    pair.b.cables[0].pull()
    pair.check(({"no-answer"}, {"bob", "network"}), ({"interface-alone"}, {"bob"}), by_name=False)
