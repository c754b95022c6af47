"""Shared folders and file transfers neither serve a stranger nor choose one."""

import os
import select
import subprocess
import sys
from contextlib import contextmanager
from functools import partial

import click
import pytest

import zyre
from tests.cli.command import run
from tests.share.hall import content, fill
from tests.support.computers import meet
from tests.support.nodes import PATIENCE, until
from zyre.cli import cli
from zyre.files import data_connection
from zyre.files.pieces import PIECE
from zyre.files.wire import ENDED, Message
from zyre.share.own_node import GROUP
from zyre.share.wire import ShareRequest

pytestmark = pytest.mark.lan

NOT_PAIRED = "'eve' is here but not paired; run `zyre pair` on both"
PHOTOS = {"small": b"passport", "large": os.urandom(PIECE + 1)}


@pytest.fixture
def folder(tmp_path):
    """``folder(name, files)`` makes a folder."""

    def make(name, files=None):
        (tmp_path / name).mkdir()
        return fill(tmp_path / name, files or {})

    return make


@pytest.fixture
def letter(folder):
    return folder("desk", {"letter": b"text"}) / "letter"


def results_of(transfer):
    assert transfer.wait(PATIENCE)
    return transfer.results


# -- shared folders ---------------------------------------------------------------------------------------------------


def test_a_stranger_gets_nothing_of_a_folder_and_adds_nothing(own, stranger, folder, caplog):
    ann, eve = own("ann"), stranger("eve")
    hers = ann.files.share(folder("ann", PHOTOS), "photos")
    his = eve.files.share(folder("eve", {"holiday": b"1"}), "photos", open=True)
    meet(ann, eve)
    until(lambda: hers.status.files == 2 and ann.peers.in_group(GROUP + "photos"))
    assert not eve.peers[ann.uuid].groups
    small, large = (hers._keeper.replica.present[name].digest for name in PHOTOS)
    for request in (ShareRequest("changes", "photos"), ShareRequest("small", "photos", digests=(small,))):
        assert not any(his._members.request(ann.uuid, request, PATIENCE))
    ask = eve.files.own_node.request
    assert ask(ann.uuid, Message("read", GROUP + "photos", length=10, content=large), PATIENCE)[0] == ENDED
    assert not any(ask(ann.uuid, Message("open", GROUP + "photos"), PATIENCE))
    hers._pull(eve.uuid)
    assert (hers.knows("holiday"), hers.status.peers) == (False, ())
    until(lambda: f"the folder 'photos' is not shared: {NOT_PAIRED}" in caplog.text)


def test_a_friend_gets_one_folder_and_does_not_pass_it_on(own, friend, stranger, folder, letter):
    ann, bob, eve = own("ann"), friend("bob", ["photos"]), stranger("eve", open=True)
    ann.files.share(folder("photos", PHOTOS), "photos")
    diary = ann.files.share(folder("diary", {"monday": b"1"}), "diary")
    ann.files.receive(folder("inbox"), "always")
    copy, third = bob.files.share(folder("bob"), "photos"), eve.files.share(folder("eve"), "photos")
    bob.files.share(folder("bobs diary"), "diary", open=True)
    meet(ann, bob, eve)
    until(lambda: content(copy.path) == PHOTOS)
    assert bob.peers[ann.uuid].groups == {GROUP + "photos"}
    assert (copy.status.peers, diary.status.peers, third.knows("small")) == (("ann",), (), False)
    assert results_of(bob.files.send(ann.uuid, letter, open=True)) == {"ann": "refused"}


def test_an_open_folder_meets_an_open_node_and_opens_nothing_else(own, stranger, folder):
    ann, eve = own("ann"), stranger("eve", open=True)
    ann.files.share(folder("photos", PHOTOS), "photos", open=True)
    ann.files.share(folder("diary"), "diary")
    copy = eve.files.share(folder("eve"), "photos")
    until(lambda: content(copy.path) == PHOTOS)
    assert eve.peers[ann.uuid].groups == {GROUP + "photos"}


def test_an_open_node_names_a_closed_one_that_does_not_share(own, stranger, folder, caplog):
    own("ann", open=True).files.share(folder("ann"), "photos")
    stranger("eve")
    until(lambda: f"the folder 'photos' is not shared: {NOT_PAIRED}" in caplog.text)


def test_a_running_folder_follows_a_pairing(home, computer, folder):
    desk = computer()
    ann, bob = home.node("ann"), desk.node("bob")
    ann.files.share(folder("ann", PHOTOS), "photos")
    copy = bob.files.share(folder("bob"), "photos")
    meet(ann, bob)
    home.pair(desk)
    until(lambda: content(copy.path) == PHOTOS)


def test_the_marks_of_earlier_releases_are_neither_obeyed_nor_shared(own, folder):
    marks = {".zyre-secured": b"", ".zyre-share/.zyre-secured": b"", ".zyre-share/asks": b""}
    own("ann").files.share(folder("ann", marks | {"note": b"1"}), "photos")
    copy = own("bob").files.share(folder("bob"), "photos")
    until(lambda: copy.knows("note"))
    assert not any(map(copy.knows, marks))


# -- transfers --------------------------------------------------------------------------------------------------------


def test_files_go_only_to_admitted_receivers(own, friend, stranger, folder, letter):
    ann = own("ann")
    others = [
        own("archive", groups=["HOME"]),
        friend("bob", ["HOME"]),
        stranger("eve", groups=["HOME", "CAFE"]),
        stranger("archive"),
        stranger("HOME"),
    ]
    others[1].join("HOME")
    for number, node in enumerate(others):
        node.files.receive(folder(str(number)), "always", open=number > 1)
        meet(ann, node)
    until(lambda: len(ann.peers.in_group("HOME")) == 3)
    assert results_of(ann.files.send("HOME", letter)) == {"archive": "done", "bob": "done"}
    assert results_of(ann.files.send("archive", letter, open=True)) == {"archive": "done"}
    for target in ("eve", others[2].uuid, "CAFE"):
        with pytest.raises(zyre.InvalidPeer, match=NOT_PAIRED):
            ann.files.send(target, letter)
    assert not [path for number in "234" for path in (letter.parent.parent / number).iterdir()]
    assert results_of(ann.files.send("eve", letter, open=True)) == {"eve": "done"}


@pytest.mark.parametrize("accept", ["always", "members", bool, None])
def test_a_stranger_s_offer_is_refused_and_reported_once(accept, own, stranger, folder, letter, caplog):
    ann, eve = own("ann"), stranger("eve", open=True)
    inbox = ann.files.receive(folder("inbox"), accept)
    meet(ann, eve)
    for transfer in [eve.files.send("ann", letter), eve.files.send("ann", letter)]:
        assert results_of(transfer) == {"ann": "refused"}
        assert "run `zyre pair` on both" in transfer.reasons["ann"]
    assert (ann.files.offers, content(inbox.folder), caplog.text.count(NOT_PAIRED)) == ((), {}, 1)


def test_a_sender_learns_that_a_node_without_an_inbox_is_not_paired(own, stranger, letter):
    ann, eve = own("ann"), stranger("eve")
    ann.service("echo")(print)
    meet(ann, eve)
    transfer = eve.files.send("ann", letter, open=True)
    assert (results_of(transfer), "run `zyre pair` on both" in transfer.reasons["ann"]) == ({"ann": "refused"}, True)


def test_a_stranger_does_not_take_the_place_of_a_receiver_that_has_left(own, stranger, folder, letter):
    ann, archive, eve = own("ann"), own("archive"), stranger("archive")
    archive.files.receive(folder("archive"))
    eve.files.receive(folder("eve"), "always", open=True)
    meet(ann, archive, eve)
    transfer = ann.files.send("archive", letter)
    until(lambda: archive.files.offers)
    archive.stop()
    until(lambda: transfer.results == {"archive": "paused"})
    assert eve.files.own_node.request(ann.uuid, Message("list", transfer.transfer), PATIENCE)[0] == ENDED
    transfer.cancel()


def test_receivers_swap_no_pieces_with_a_stranger(own, stranger, folder):
    ann, bob, eve = own("ann"), own("bob", groups=["HOME"]), stranger("eve", groups=["HOME"])
    inboxes = [node.files.receive(folder(node.name), "always", open=True) for node in (bob, eve)]
    meet(ann, bob, eve)
    transfer = ann.files.send("HOME", folder("photos", PHOTOS) / "large", open=True)
    assert results_of(transfer) == {"bob": "done", "eve": "done"}
    assert [content(inbox.folder) for inbox in inboxes] == [{"large": PHOTOS["large"]}] * 2
    assert transfer.sent >= 2 * len(PHOTOS["large"])
    assert eve.files.own_node.request(bob.uuid, Message("have", transfer.transfer), PATIENCE) == (b"[]",)
    with pytest.raises(zyre.ServiceError, match="no such transfer"):
        eve.files.own_node.request(bob.uuid, Message("relay", transfer.transfer), PATIENCE)


@pytest.mark.parametrize("has_journal", [False, True])
def test_files_between_paired_computers_are_encrypted(has_journal, friend, own, folder, tmp_path, monkeypatch):
    """A journal would record the secrets of a data connection, so the files then stay in the node's own connection."""
    handshakes = []
    for kind in (data_connection.Offering, data_connection.SecuredOffering):
        note = partial(lambda kind, *parties: handshakes.append(kind) or kind(*parties), kind)
        monkeypatch.setattr(data_connection, kind.__name__, note)
    ann = own("ann", journal=tmp_path / "journal" if has_journal else None)
    bob = friend("bob", ["photos"])
    film = {"film": os.urandom(16 * PIECE)}
    ann.files.share(folder("ann", film), "photos")
    copy = bob.files.share(folder("bob"), "photos")
    until(lambda: (copy.path / "film").exists() and handshakes)
    assert {kind.__name__ for kind in handshakes} == {"SecuredOffering"}
    assert ann.files.own_node.records_secrets(bob.uuid) == has_journal


# -- commands ---------------------------------------------------------------------------------------------------------


@pytest.fixture
def place(home, port):
    """The options of a command on the user's computer."""
    return "--interface", "lo", "--port", str(port)


@contextmanager
def at_terminal(*words):
    """Run a command at a terminal. Yields ``answer(question, keys)``, which waits for a text and then types."""
    terminal, inner = os.openpty()
    shown = bytearray()

    def shows(text):
        if select.select([terminal], [], [], 0)[0]:
            shown.extend(os.read(terminal, 4096))
        return text in shown

    def answer(question, keys):
        until(lambda: shows(question), f"the question {question}")
        os.write(terminal, keys)

    with subprocess.Popen([sys.executable, "-m", "zyre", *words], stdin=inner, stdout=inner, stderr=inner) as process:
        try:
            yield answer
        finally:
            process.kill()
            os.close(terminal)
            os.close(inner)


def test_each_command_with_a_node_can_be_opened():
    def check(command, context):
        options = {name for option in command.params for name in option.opts}
        assert "--open" in options or "--cluster" not in options, command.name
        for name in command.list_commands(context) if isinstance(command, click.Group) else ():
            check(command.get_command(context, name), context)

    check(cli, click.Context(cli))


@pytest.mark.slow
def test_share_says_how_to_add_a_computer(place, stranger, folder):
    stranger("eve")
    code, lines, error = run("share", folder("ann"), "photos", "--for", 2.5, *place)
    assert (code, error.count(NOT_PAIRED)) == (0, 1)
    assert "Only this computer takes part. To add one, run `zyre pair` on both." in lines


@pytest.mark.full
@pytest.mark.parametrize("target", ["eve", "HOME"])
def test_a_script_sends_nothing_to_a_stranger(target, place, stranger, folder, letter):
    inbox = stranger("eve", groups=["HOME"]).files.receive(folder("eve"), "always", open=True)
    code, _, error = run("send", letter, target, "--timeout", 2, *place)
    assert (code, NOT_PAIRED in error, content(inbox.folder)) == (1, True, {})


@pytest.mark.full
@pytest.mark.skipif(not hasattr(os, "openpty"), reason="needs a pseudo-terminal")
def test_one_file_for_a_stranger_needs_a_yes_at_both_terminals(place, computer, folder, letter):
    inbox = folder("eve")
    with (
        at_terminal("send", letter, "eve", "--timeout", str(PATIENCE), *place) as ann,
        computer().logged_in(),
        at_terminal("receive", "--open", "--name", "eve", "--into", inbox, *place) as eve,
    ):
        ann(b"is not paired with this computer. Send anyway?", b"y\n")
        eve(b"not paired) sends letter", b"y\n")
        until(lambda: content(inbox) == {"letter": b"text"})


@pytest.mark.slow
@pytest.mark.skipif(not hasattr(os, "openpty"), reason="needs a pseudo-terminal")
def test_a_stranger_makes_no_question_appear(place, stranger, folder, letter):
    eve = stranger("eve", open=True)
    with at_terminal("receive", "--name", "ann", "--into", folder("ann"), *place) as ann:
        ann(b"receives files", b"")
        transfer = eve.files.send(eve.wait_for("ann", PATIENCE), letter)
        assert results_of(transfer) == {"ann": "refused"}
        assert "`zyre receive --open` there" in transfer.reasons["ann"]
        ann(NOT_PAIRED.encode(), b"")
