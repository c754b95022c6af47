"""Relays open no wall that somebody wanted. In each test a second node, which starts later, shows that a way exists."""

import time

import pytest

import zyre
from tests.lan.networks.remote_node import meet

pytestmark = [pytest.mark.lan, pytest.mark.full]

ENTERED = "[event.name for event in events if isinstance(event, zyre.Enter)]"
SECURED = "certificate=zyre.new_certificate(), access=zyre.Access('*', {})"


def check_never_met(one, other):
    time.sleep(2)
    assert other.name not in one.ask(ENTERED)
    assert one.name not in other.ask(ENTERED)


@pytest.mark.parametrize("wall", ["relay=False", "scope='link'", "interface='eth0'", "extensions=()"])
def test_a_node_can_keep_far_peers_out(network, wall):
    network.build("chain")
    a, b, c = network["A"].node(wall), network["B"].node(), network["C"].node()
    meet(a, b)
    meet(network["A"].node(name="control"), c)
    check_never_met(a, c)


@pytest.mark.parametrize("wall", ["scope='host'", "interface='lo'", "interface='eth0'"])
def test_a_node_on_the_same_computer_does_not_expose_a_confined_one(network, wall):
    network.build("chain")
    confined, b, c = network["B"].node(wall, name="confined"), network["B"].node(), network["C"].node()
    meet(confined, b)
    meet(network["A"].node(), c)
    check_never_met(confined, c)


@pytest.mark.parametrize(("layout", "wall", "door"), [("chain", "off", "auto"), ("lan-and-vpn", "auto", "on")])
def test_the_node_in_the_middle_decides(network, layout, wall, door):
    network.build(layout)
    a, b, c = network["A"].node(), network["B"].node(ZYRE_RELAY=wall), network["C"].node()
    meet(a, b)
    meet(b, c)
    check_never_met(a, c)
    b.stop()
    meet(a, network["B"].node(ZYRE_RELAY=door), c)


def test_address_rules_hold_from_the_start_and_when_they_are_set_later(network):
    network.build("chain")
    rule = "deny=['10.2.0.0/24']"
    strict = network["A"].node(SECURED.format(rule), name="strict")
    a, b, c = network.start_nodes(SECURED.format(""))
    meet(strict, b)
    meet(a, b, c)
    a.ask(f"node.set_access(zyre.Access('*', {rule}))")
    a.wait("'C' not in node.peers")
    check_never_met(strict, c)
    assert a.ask(ENTERED).count("C") == 1


def test_a_container_that_joins_from_elsewhere_replaces_no_peer_and_is_not_listed_while_deaf(network):
    network.build("nat-twice")
    a, c = network["A"].node("relay=False"), network["C"].node()
    meet(a, c)
    join = f"join='tcp://{a.computer.address}:{zyre.config.DISCOVERY_PORT}'"
    joiners = [network["D"].node(join, name=name) for name in ("D", "E")]
    a.wait("node.statistics().pending")
    for joiner in joiners:
        check_never_met(a, joiner)
    assert a.ask(ENTERED) == ["C"]
    assert a.sees == {"C"}
