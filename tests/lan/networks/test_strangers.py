"""Computers with keys of their own behind real walls: who meets, and who counts as paired."""

import json

import pytest

from tests.lan.networks.remote_node import meet, wait_until
from tests.support.pairing import pair, pairings_in

pytestmark = [pytest.mark.slow, pytest.mark.lan]


def start(network, layout):
    """Start nodes on computers that are not paired."""
    for computer in network.build(layout).lab.hosts.values():
        computer.environment["ZYRE_PAIRINGS"] = str(computer.home / "pairings")
    return network.start_nodes()


def pair_nodes(one, other):
    pair(*(pairings_in(node.computer.home / "pairings") for node in (one, other)))


def talk(one, other, *, paired):
    for sender, receiver in ((one, other), (other, one)):
        sender.wait(f"[peer.paired for peer in node.peers if peer.name == {receiver.name!r}] == [{paired}]")
    for sender, receiver in ((one, other), (other, one)):
        sender.ask(f"node.whisper({receiver.name!r}, '{paired}', mode='reliable')")
        wait_until(lambda receiver=receiver: str(paired) in receiver.whispers, "the message")


@pytest.mark.parametrize("layout", ["isolated", "nat-alone"])
def test_strangers_meet_and_stay_in_touch_when_they_pair(network, layout):
    first, *_, last = start(network, layout)
    talk(first, last, paired=False)
    pair_nodes(first, last)
    talk(first, last, paired=True)


def test_a_computer_in_two_networks_joins_them_once_all_are_paired(network):
    a, b, c = start(network, "chain")
    pair_nodes(a, b)
    talk(a, b, paired=True)
    meet(b, c)
    findings = [one for one in map(json.loads, a.computer.zyre("doctor", "--json", "C").splitlines()) if "code" in one]
    assert any("zyre pair" in one["remedy"] for one in findings), findings
    assert c.sees == {"B"}
    pair_nodes(b, c)
    talk(a, c, paired=True)
