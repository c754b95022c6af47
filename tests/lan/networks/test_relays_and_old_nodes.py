"""A node of version 1.1 is a plain peer: it is no relay, and no relay forwards for it."""

import pytest

from tests.compatibility.old_nodes.other_process import environment_of_1_1
from tests.lan.networks.remote_node import meet
from tests.lan.networks.test_relay_walls import check_never_met

pytestmark = [pytest.mark.lan, pytest.mark.full]


def test_no_relay_forwards_for_it(network):
    network.build("chain")
    old, b, c = network["A"].node(name="old", **environment_of_1_1()), network["B"].node(), network["C"].node()
    meet(old, b)
    assert b.ask("node.peers['old'].protocol") == 1
    meet(network["A"].node(), c)
    check_never_met(old, c)


def test_it_is_no_relay(network):
    network.build("chain")
    a, old, c = network["A"].node(), network["B"].node(name="old", **environment_of_1_1()), network["C"].node()
    meet(a, old)
    meet(old, c)
    check_never_met(a, c)
    meet(a, network["B"].node(), c)
    for node in (a, c):
        node.ask("node.whisper('old', node.name)")
    old.wait("sum(isinstance(event, zyre.Whisper) for event in events) == 2")
