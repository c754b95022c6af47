"""``zyre private on``: strangers do not even become peers."""

import json

import pytest
import zmq

import zyre
from tests.cli.command import Command, run
from tests.support.computers import meet
from tests.support.nodes import expect, until
from zyre.groups.gathering import Gathering
from zyre.wire import zre


@pytest.fixture(autouse=True)
def _obey_private(monkeypatch, tmp_path):
    monkeypatch.delenv("ZYRE_PRIVATE")
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(tmp_path))


def names(node):
    return sorted(peer.name for peer in node.peers)


def is_settled(node):
    """Whether the node waits for no HELLO."""
    return node._host.ask(lambda machine: len(machine.directory)) == len(node.peers)


@pytest.mark.parametrize("is_laptop_private", [False, True])
def test_only_paired_computers_become_peers(home, computer, stranger, friend, is_laptop_private):
    home.pair(laptop := computer())
    home.pairings.set_private(True)
    laptop.pairings.set_private(is_laptop_private)
    eve, bob, there = stranger("eve", groups=["ALL"]), friend("bob", ["photos"]), laptop.node("there", groups=["ALL"])
    here = home.node("here")
    meet(here, there)
    meet(here, bob)
    assert "zyre pair" in expect(eve, zyre.Refused, code="secured peer").explanation
    expect(here, zyre.Refused, code="open peer")
    until(lambda: is_settled(here) and is_settled(eve))
    here.shout("ALL", "hello")
    expect(there, zyre.Shout)
    assert (names(here), "here" in names(eve)) == (["bob", "there"], False)


def test_running_programs_follow_on_and_off_and_a_pairing(home, computer):
    other = computer()
    here, eve = home.node("here"), other.node("eve")
    meet(here, eve)
    for reopen in (lambda: home.pairings.set_private(False), lambda: home.pair(other)):
        home.pairings.set_private(True)
        until(lambda: not here.peers and not eve.peers)
        reopen()
        meet(here, eve)
    home.pairings.change(lambda stored: stored.without(other.pairings.keys.public))
    until(lambda: not here.peers and not eve.peers)


def test_a_paired_computer_does_not_name_a_private_node_and_a_stranger_to_each_other(home, computer, stranger):
    home.pair(laptop := computer())
    here, there = home.node("here"), laptop.node("there")
    meet(here, there)
    home.pairings.set_private(True)
    until(lambda: "X-PRIVATE-COMPUTER" in there.peers[here.uuid].headers)
    meet(there, eve := stranger("eve"))
    assert Gathering(eve, "", 2.0).wait() == Gathering(here, "", 2.0).wait() == []


def test_a_new_computer_introduces_itself_to_a_private_one(home, computer):
    laptop, new = computer(), computer()
    home.pair(laptop)
    laptop.pair(new)
    for one in (home, new):
        one.pairings.set_private(True)
    meet(home.node("here"), new.node("new"))


@pytest.mark.parametrize("options", [{}, {"extensions": ()}, {"secret": ""}])
def test_another_implementation_gets_no_hello_and_no_name(home, monkeypatch, options):
    monkeypatch.setenv("ZYRE_OPEN", "1")
    home.pairings.set_private(True)
    here = home.node("my-name", groups=["my-group"], headers={"my-header": "1"}, **options)
    with zmq.Context() as context, context.socket(zmq.ROUTER) as router:
        router.rcvtimeo, router.linger = 30_000, 0
        here.connect(f"tcp://127.0.0.1:{router.bind_to_random_port('tcp://127.0.0.1')}")
        here.join("my-later-group")
        messages = [router.recv_multipart()[1]]
        while len(messages) < 9 and router.poll(100):
            messages.append(router.recv_multipart()[1])
    assert all(message[2] == zre.PING and b"my-" not in message for message in messages)


def test_an_open_node_of_a_private_computer_meets_strangers(home, stranger):
    home.pairings.set_private(True)
    meet(home.node("here", open=True), stranger("eve"))


@pytest.mark.slow
def test_invite_and_join_pair_two_computers_and_make_both_private(home, computer, port):
    laptop = computer()
    with Command("private", "invite", "--name", "desk", "--json", "--interface", "lo", "--port", port) as inviting:
        invitation = json.loads(inviting.wait_for("invitation"))
        with laptop.logged_in():
            assert run("private", "join", "--host", invitation["host"], stdin=invitation["code"].encode())[0] == 0
        assert inviting.end() == (0, "")
    here, there = home.node("here"), laptop.node("there")
    meet(here, there)
    assert [one._host.machine.trust.is_private for one in (here, there)] == [True, True]
    assert run("private", "off")[0] == 0
    until(lambda: not here._host.machine.trust.is_private)
