"""``zyre receive``: the questions to its user."""

import io
import threading

import click
import pytest

import zyre
from tests.cli.command import Command
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE
from zyre.cli.files.receive import ask, while_it_runs
from zyre.files.source import Source
from zyre.files.values import Progress

#: Code that lets ``zyre send`` wait for both members of the group.
UNTIL_BOTH = """if True:
    import zyre.cli.files.send as command
    def wait(node, *arguments, wait=command.discover_members, **options):
        while len(node.peers_in("LAB")) < 2:
            wait(node, *arguments, **options)
        return []
    command.discover_members = wait
"""


def test_the_user_answers_one_offer_after_the_other(monkeypatch):
    asked = []
    second = threading.Thread(target=ask, args=("ben sends b.",))

    def confirm(question, default):
        asked.append(question)
        if not second.is_alive() and len(asked) == 1:  # another offer arrives during the first question
            second.start()
            second.join(0.1)
            assert asked == ["ada sends a. Accept?"]
        return default

    monkeypatch.setattr(click, "confirm", confirm)
    assert ask("ada sends a.") is False
    second.join()
    assert asked == ["ada sends a. Accept?", "ben sends b. Accept?"]


def test_without_a_terminal_the_answer_is_no(monkeypatch, capsys):
    monkeypatch.setattr("sys.stdin", io.StringIO())
    assert ask("ada sends a.") is False
    assert "to accept all files, add --yes" in capsys.readouterr().err


def test_the_command_does_not_wait_for_a_sender_after_its_time():
    states = [Progress(1, 2, 0.0, state, "") for state in ("running", "waiting", "waiting", "done")]
    assert list(while_it_runs(states, deadline=0.0)) == states[:2]
    assert list(while_it_runs(states, deadline=None)) == states


@pytest.mark.full
def test_receivers_do_not_wait_for_a_sender_whose_terminal_was_closed(port, tmp_path):
    (tmp_path / "film").write_bytes(b"film")
    with zyre.Node("box", port=port, interface="lo") as box:
        inbox = box.files.receive(tmp_path / "in", accept="always", keep_free=1 << 60)  # waits for room on the disk
        with Command("send", tmp_path / "film", "box", "--interface", "lo", "--port", port) as sender:
            incoming = inbox.next(PATIENCE)
            while incoming.progress.state != "paused":
                assert not incoming.wait(0.01)
            sender.process.terminate()
            assert incoming.wait(PATIENCE)
            assert incoming.progress.state == "cancelled"
            assert sender.end()[0] == 143


@pytest.mark.full
def test_a_transfer_is_reported_while_another_one_waits(port, tmp_path, monkeypatch):
    """If the first sender was away, the files of others arrived without a word."""
    read, is_back = Source.read, threading.Event()

    def read_later(self, look, number, offset, length):
        if self.listing(look)[number].name == "film":
            is_back.wait(PATIENCE)
        return read(self, look, number, offset, length)

    monkeypatch.setattr(Source, "read", read_later)
    for name in ("film", "photo"):
        (tmp_path / name).write_bytes(b"1")
    with (
        zyre.Node("ada", port=port, interface="lo") as ada,
        Command(
            *("receive", "--into", tmp_path / "in", "--yes", "--count", 2),
            *("--name", "box", "--interface", "lo", "--port", port),
        ) as box,
    ):
        ada.wait_for("box", PATIENCE)
        first = ada.files.send("box", tmp_path / "film")
        until(lambda: first.progress.state == "running")
        ada.files.send("box", tmp_path / "photo")
        assert box.wait_for("done") == "done: photo from ada"
        is_back.set()
        assert box.wait_for("done") == "done: film from ada"
        assert box.end()[0] == 0


@pytest.mark.slow
def test_members_that_answer_a_moment_later_get_the_files_too(port, tmp_path):
    """``zyre send`` chose the receivers when it had found the first member of the group."""
    (tmp_path / "film").write_bytes(b"film")
    with meeting("near", "far", port=port) as (near, far):
        near.join("LAB")
        for node in (near, far):
            node.files.receive(tmp_path / node.name, accept="always")
        with Command("send", tmp_path / "film", "LAB", "--interface", "lo", "--port", port, first=UNTIL_BOTH) as sender:
            expect(far, zyre.Enter)
            far.join("LAB")
            assert sender.end()[0] == 0
    assert all((tmp_path / name / "film").exists() for name in ("near", "far"))


@pytest.mark.full
def test_members_that_only_listen_do_not_make_a_transfer_fail(port, tmp_path):
    """``zyre send`` ended with exit code 1, though all receivers had the files."""
    (tmp_path / "film").write_bytes(b"film")
    place = ("--interface", "lo", "--port", port)
    with meeting("hall", "radio", port=port, groups=["LAB"]) as (hall, radio):
        with Command("send", tmp_path / "film", "LAB", *place, first=UNTIL_BOTH) as sender:
            code, error = sender.end()
            assert (code, "the group 'LAB' has no receiver" in error) == (1, True)
        hall.files.receive(tmp_path / "in", accept="always")
        with Command("send", tmp_path / "film", "LAB", *place, first=UNTIL_BOTH) as sender:
            code, error = sender.end()
        assert (code, error.strip()) == (0, "radio receives no files")
        assert radio.peers
    assert (tmp_path / "in" / "film").read_bytes() == b"film"


@pytest.mark.full
@pytest.mark.not_on_windows("has no pseudo-terminals")
@pytest.mark.parametrize("silent", ["os.pipe()[0]", "os.openpty()[1]"])
def test_ctrl_c_ends_a_question_if_input_or_output_is_a_pipe(port, tmp_path, silent):
    """Python aborted, because another thread waited for the buffer of standard input."""
    (tmp_path / "film").write_bytes(b"film")
    silent_input = f"""if True:
        import os
        import click.termui
        os.dup2({silent}, 0)
        click.termui.visible_prompt_func = lambda prompt: print("asks", flush=True) or input()
"""
    place = ("--interface", "lo", "--port", port)
    with (
        zyre.Node("ada", port=port, interface="lo") as ada,
        Command("receive", "--into", tmp_path / "in", "--name", "box", *place, first=silent_input) as box,
    ):
        ada.wait_for("box", PATIENCE)
        ada.files.send("box", tmp_path / "film")
        box.wait_for("asks")
        box.interrupt()
        code, error = box.end()
        assert code == 130, error
        ada.stop(timeout=0)  # the transfer has failed
