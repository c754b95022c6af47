"""A connection that is meant for a node that has ended must not cut off the next node with the same port."""

import pytest

from tests.core.membership.test_collisions import life
from tests.core.rig import Foreign, Rig, names
from zyre.config import SUPPORTED_EXTENSIONS

#: Two addresses of one computer.
FIRST, SECOND = "10.0.0.50", "10.0.0.51"


@pytest.fixture
def rig():
    return Rig(extensions=SUPPORTED_EXTENSIONS, incarnation=5)


def announce(peer, port=None):
    peer.beacon(port, source_port=40000)


@pytest.mark.parametrize("sign", ["its goodbye", "the beacon of its successor", "none"])
def test_a_node_that_ends_while_it_waits_for_our_hello_gets_none(rig, sign):
    for number in (1, 2):  # their handshakes fill the window
        announce(Foreign(rig, number))
    announce(former := Foreign(rig, 3, address=SECOND))
    if sign == "its goodbye":
        announce(former, port=0)
    elif sign == "the beacon of its successor":
        Foreign(rig, 4, address=FIRST).hello(headers=life(7))
        announce(Foreign(rig, 4, address=SECOND))
    rig.run_for(1)
    rig.effects()
    assert (former.endpoint in rig.links.values()) == (sign == "none")


def test_the_connection_is_renewed_if_another_one_may_have_displaced_it(rig):
    successor = rig.ready(2, address=FIRST, headers=life(7))
    announce(Foreign(rig, 1, address=SECOND))
    rig.effects()
    displaced = successor.link
    for _ in range(2):
        announce(Foreign(rig, 2, address=SECOND))
    assert rig.commands(successor).count("HELLO") == 1
    assert rig.links == {successor.link: successor.endpoint}
    assert successor.link != displaced
    assert "Exit" not in names(rig.events())
