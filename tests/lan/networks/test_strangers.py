"""Computers with keys of their own behind real walls: who meets, and who counts as paired."""

import json

import pytest

from tests.lan.networks.remote_node import meet, wait_until
from tests.support.pairing import pair, pairings_in

pytestmark = [pytest.mark.slow, pytest.mark.lan]


def start(network, layout, **variables):
    """Start nodes on computers that are not paired."""
    for computer in network.build(layout).lab.hosts.values():
        computer.environment["ZYRE_PAIRINGS"] = str(computer.home / "pairings")
    return network.start_nodes(**variables)


def pair_nodes(one, other):
    pair(*(pairings_in(node.computer.home / "pairings") for node in (one, other)))


def talk(one, other, *, paired):
    for sender, receiver in ((one, other), (other, one)):
        sender.wait(f"[peer.paired for peer in node.peers if peer.name == {receiver.name!r}] == [{paired}]")
    for sender, receiver in ((one, other), (other, one)):
        sender.ask(f"node.whisper({receiver.name!r}, '{paired}', mode='reliable')")
        wait_until(lambda receiver=receiver: str(paired) in receiver.whispers, "the message")


def diagnose(node, *peer, **variables):
    records = map(json.loads, node.computer.zyre("doctor", "--json", *peer, **variables).splitlines())
    return {one["code"]: one for one in records if one["type"] == "finding"}


def test_the_doctor_of_another_cluster_learns_its_name_only_after_pairing(network):
    a, b, _ = start(network, "lan", ZYRE_CLUSTER="robots")
    meet(a, b)
    findings = diagnose(a, b.computer.address, ZYRE_CLUSTER="lab")
    assert ("not-paired" in findings, "robots" in str(findings)) == (True, False), findings
    pair_nodes(a, b)
    talk(a, b, paired=True)
    assert "robots" in diagnose(a, b.computer.address, ZYRE_CLUSTER="lab")["other-cluster"]["sentence"]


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
    findings = diagnose(a, "C")
    assert any("zyre pair" in one["remedy"] for one in findings.values()), findings
    assert c.sees == {"B"}
    pair_nodes(b, c)
    talk(a, c, paired=True)


@pytest.mark.parametrize("arguments", [(), ("B",)], ids=["all", "by name"])
def test_beside_a_private_computer_the_doctor_does_not_claim_that_nobody_is_there(network, arguments):
    a, b, c = start(network, "lan", ZYRE_PRIVATE="")
    for node in (b, c):
        pairings_in(node.computer.home / "pairings").set_private(True)
    a.wait("not node.peers")
    for node, refusal in ((a, "secured-peer"), (c, "open-peer")):
        findings = diagnose(node, *arguments, ZYRE_PRIVATE="")
        assert (refusal in findings, "alone" in findings) == (True, False), findings
