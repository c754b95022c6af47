"""The default name of a command has the host name, which only paired computers learn."""

import socket
from contextlib import ExitStack

import pytest

import zyre
from tests.cli.command import Command, run
from tests.sim.test_replay import replayed
from tests.support.computers import meet, overhear
from tests.support.nodes import PATIENCE, until
from zyre.files.wire import Message


@pytest.fixture
def receiver(home, port):
    """``receiver(**options)`` starts a node like that of ``zyre receive`` on the host "desk"."""

    def start(**options):
        node = zyre.Node("receive@desk", interface="lo", port=port, **options)
        node._host.restrict_name()
        return nodes.enter_context(node)

    with ExitStack() as nodes:
        yield start


def test_only_strangers_get_the_short_name_also_in_a_roll_call(lan):
    share, laptop = lan.node("share@annas-desk", start=False), lan.node("laptop")
    eve, bob = lan.node("eve", paired=False), lan.node("bob", paired_for=["photos"])
    heard = overhear(lan, eve)
    share._host.restrict_name()
    share.start()
    lan.settle()
    eve._host.driver.call_roll("")
    lan.run_for(1)
    assert [one.peers[share.uuid].name for one in (laptop, bob, eve)] == [share.name, share.name, "share"]
    assert "share" in [one.name for _, members in eve._host.machine.roll_calls._replies.values() for one in members]
    assert b"annas-desk" not in heard


def test_a_chosen_name_and_that_of_an_open_node_are_public(own, receiver, stranger):
    chosen, opened, eve = own("anna@example.org"), receiver(open=True), stranger("eve")
    meet(chosen, opened, eve)
    assert {peer.name for peer in eve.peers} == {chosen.name, opened.name}


def test_the_name_follows_a_pairing_and_the_journal_replays(home, computer, receiver, tmp_path):
    laptop = computer()
    node, other = receiver(journal=tmp_path / "journal"), laptop.node("other")
    until(lambda: "receive" in other.peers)
    home.pair(laptop)
    until(lambda: "receive@desk" in other.peers)
    node.stop()
    assert replayed(tmp_path / "journal")


def test_a_refusal_of_files_has_no_host_name(receiver, stranger, tmp_path):
    node, eve = receiver(), stranger("eve")
    node.files.receive(tmp_path, "always")
    meet(node, eve)
    _, why = eve.files.own_node.request(node.uuid, Message("offer", "0" * 32, files=1), PATIENCE)
    assert why.startswith(b"receive takes files only from paired computers")


@pytest.mark.slow
def test_a_command_hides_its_host_and_its_full_name_leads_to_the_remedy(own, computer, port):
    options, name, neighbour = ("--interface", "lo", "--port", port), f"listen@{socket.gethostname()}", computer()
    laptop, eve = own("laptop"), neighbour.node("eve")
    with Command("listen", "CHAT", *options):
        until(lambda: name in laptop.peers and "listen" in eve.peers)
        for words in (("whisper", name, "hello"), ("send", __file__, name)):
            with neighbour.logged_in():
                code, _, error = run(*words, "--timeout", 2, *options)
            assert (code, "'listen' is here but not paired" in " ".join(error.split())) == (1, True), error
