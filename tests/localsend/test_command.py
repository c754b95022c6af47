"""``zyre localsend``: the sender, the receiver and the list as processes."""

import json
import socket
import urllib.request

import pytest

from tests.cli.command import Command, run
from tests.support.nodes import until
from tests.support.patience import PATIENCE, patience, tolerance

pytestmark = [pytest.mark.lan, pytest.mark.slow]

HERE = ["--interface", "lo", "--plain"]


def is_listening():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", 53317)) == 0


def test_list_send_and_receive(tmp_path):
    (tmp_path / "film.mkv").write_text("film")
    options = ["--name", "hall\x1b[0m", "--into", tmp_path / "in", "--yes", "--json", "--count", "1"]
    with Command("localsend", "receive", *options, *HERE) as receiver:
        code, lines, error = run("localsend", "send", tmp_path / "film.mkv", "127.0.0.1", "--timeout", PATIENCE, *HERE)
        assert (code, lines, error) == (0, ["sent 4 bytes to hall\\x1b[0m"], "")
        record = json.loads(receiver.wait_for('"received"'))
        assert (record["state"], record["paths"]) == ("done", [str(tmp_path / "in" / "film.mkv")])
        assert receiver.end() == (0, "")


@pytest.mark.full
def test_a_question_is_answered_with_no(tmp_path):
    (tmp_path / "film.mkv").write_text("film")
    options = ["--name", "hall", "--into", tmp_path / "in", "--for", patience(10)]
    with Command("localsend", "receive", *options, *HERE, stdin=b"n\n") as receiver:
        until(is_listening, "the receiver")
        code, lines, _ = run("localsend", "list", "--json", "--timeout", tolerance(1.5), *HERE)
        assert (code, [json.loads(line)["alias"] for line in lines]) == (0, ["hall"])
        code, _, error = run("localsend", "send", tmp_path / "film.mkv", "hall", "--timeout", PATIENCE, *HERE)
        assert (code, error) == (1, "zyre: not sent: refused, hall refused (refused by the receiver)\n")
        receiver.interrupt()
        assert receiver.end()[0] == 130
    assert list((tmp_path / "in").iterdir()) == []


@pytest.mark.full
def test_without_a_terminal_offers_are_refused_with_advice(tmp_path):
    (tmp_path / "film.mkv").write_text("film")
    with Command("localsend", "receive", "--into", tmp_path / "in", *HERE) as receiver:
        code, _, error = run("localsend", "send", tmp_path / "film.mkv", "127.0.0.1", "--timeout", PATIENCE, *HERE)
        assert (code, "refused by the receiver" in error) == (1, True)
        receiver.interrupt()
        code, error = receiver.end()
    assert (code, error) == (130, "\nrefused: there is no terminal for an answer; to accept all files, add --yes\n")


def test_share_with_a_browser(tmp_path):
    (tmp_path / "film.mkv").write_text("film")
    with Command("localsend", "share", tmp_path / "film.mkv", "--interface", "lo", "--json") as sharer:
        address = json.loads(sharer.wait_for("shared"))["address"]
        with urllib.request.urlopen(address, timeout=PATIENCE) as page:
            assert b"film.mkv" in page.read()


@pytest.mark.full
def test_nothing_found_and_wrong_usage(tmp_path):
    code, _, error = run("localsend", "list", "--timeout", "0.1", *HERE)
    assert (code, "no device answered" in error) == (1, True)
    code, _, error = run("localsend", "send", tmp_path, "nowhere", "--timeout", "0.1", *HERE)
    assert (code, "no device that answered" in error) == (1, True)
    assert run("localsend", "receive", "--json", *HERE)[0] == 2
    code, _, error = run("localsend", "send", tmp_path, *HERE)
    assert (code, "to which device" in error) == (2, True)
