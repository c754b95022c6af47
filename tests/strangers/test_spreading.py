"""Running nodes pass additions and removals on to the user's other computers."""

import pytest

import zyre
from tests.support.computers import meet
from tests.support.nodes import until
from zyre.wire.services import MARK, PAIRINGS


def is_paired(node, other):
    return (peer := node.peers.get(other.uuid)) is not None and peer.paired


def remove(at, other):
    at.pairings.change(lambda stored: stored.without(other.pairings.keys.public))


def test_a_new_computer_meets_one_that_was_off_while_its_introducer_is_off(home, computer):
    home.pair(laptop := computer())
    laptop.pair(new := computer())
    here, there = home.node("here"), new.node("there")
    until(lambda: is_paired(here, there) and is_paired(there, here))
    until(lambda: home.pairings.shared_list == new.pairings.shared_list)


def test_a_removal_reaches_running_programs_and_a_computer_that_was_off(home, computer):
    pi, shed, laptop = computer(), computer(), computer()
    for other in (laptop, pi, shed):
        home.pair(other)
    here, on_pi, lost = home.node("here"), pi.node("pi"), laptop.node("lost")
    until(lambda: is_paired(on_pi, lost) and is_paired(on_pi, here))
    remove(home, laptop)
    until(lambda: lost.uuid in on_pi.peers and not is_paired(on_pi, lost))
    here.stop()
    on_shed = shed.node("shed")
    until(lambda: lost.uuid in on_shed.peers and not is_paired(on_shed, lost))
    pi.pair(laptop)
    until(lambda: is_paired(on_shed, lost))


@pytest.mark.parametrize("is_running", [False, True])
def test_the_call_of_a_removed_computer_names_the_remedy(home, computer, is_running):
    home.pair(laptop := computer())
    server = home.node("server")
    server.function(name="add")(lambda x, y: x + y)
    if is_running:
        meet(server, laptop.node("running"))
    remove(home, laptop)
    caller = laptop.node("caller")
    until(lambda: server.uuid in caller.peers and not is_paired(caller, server))
    with pytest.raises(zyre.NotPaired, match="zyre pair"):
        caller.call("add", 1, y=2)
    laptop.pair(home)
    until(lambda: is_paired(caller, server) and is_paired(server, caller))
    assert caller.call("add", 1, y=2) == 3


def test_an_open_node_takes_no_list_from_a_friend(home, computer):
    laptop, other = computer(), computer()
    home.pair(laptop)
    home.pair(other, ["photos"])
    here, bob, there = home.node("here", open=True), other.node("bob", groups=["X"]), laptop.node("there")
    meet(here, bob, there)
    before = home.pairings.shared_list
    forged = home.pairings.stored.own.without(laptop.pairings.keys.public).encode()
    bob._host.sending.tell([here.uuid], (MARK + bytes([PAIRINGS]), forged))
    bob.leave("X")
    until(lambda: "X" not in here.peers[bob.uuid].groups)
    assert (home.pairings.shared_list, here._host.paired_port.spreading._arrived) == (before, {})


def test_computers_with_the_same_list_send_none(home, computer, monkeypatch):
    home.pair(laptop := computer())
    sent = []
    monkeypatch.setattr("zyre.engine.pairing.spreading.Spreading._send", sent.append)
    meet(home.node("here"), laptop.node("there"))
    assert sent == []
