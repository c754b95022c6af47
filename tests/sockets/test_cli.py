"""The command-line tools as scripts use them: in separate processes, with streams and exit codes."""

import json
import os
import sys

import pytest
import zmq
from click.testing import CliRunner

from tests.cli.command import Command, run
from tests.support.patience import PATIENCE
from zyre.cli.messages.sockets import Setup, sockets
from zyre.sockets import Message, Socket, version


def call(*arguments, input=""):
    return CliRunner().invoke(sockets, arguments, input=input)


@pytest.fixture
def endpoint(tmp_path, port):
    return f"ipc://{tmp_path}/s" if zmq.has("ipc") else f"tcp://127.0.0.1:{port}"


#: The command waits so long for a receiver that is still starting.
PATIENT = ("--option", f"linger={int(PATIENCE * 1000)}")


@pytest.mark.full
def test_push_to_pull(endpoint):
    with Command("sockets", "pull", "--bind", endpoint, "--count", 3) as puller:
        done = run("sockets", "push", "--connect", endpoint, *PATIENT, stdin=b"one\ntwo\nthree\n")
        assert done == (0, [], "")
        assert (puller.end(), puller.lines) == ((0, ""), ["one", "two", "three"])


@pytest.mark.full
def test_pub_waits_for_its_subscriber(endpoint):
    with Command("sockets", "pub", "--bind", endpoint, "a1", "b2", "a3") as publisher:
        assert run("sockets", "sub", "--connect", endpoint, "--count", 2, "a") == (0, ["a1", "a3"], "")
        assert (publisher.end(), publisher.lines) == ((0, ""), [])


@pytest.mark.full
def test_ask_a_server_that_is_stopped_by_ctrl_c(endpoint):
    with Command("sockets", "rep", "--bind", endpoint, "--exec", "tr a-z A-Z") as server:
        answers = run("sockets", "req", "--connect", endpoint, stdin=b"hello\nworld\n")
        assert answers == (0, ["HELLO", "WORLD"], "")
        server.interrupt()
        assert (server.end(), server.lines) == ((130, ""), ["hello", "world"])


@pytest.mark.full
def test_a_broker(tmp_path):
    front, back = f"ipc://{tmp_path}/f", f"ipc://{tmp_path}/b"
    with (
        Command("sockets", "proxy", "--front-bind", front, "--back-bind", back, "--show", "--json") as broker,
        Command("sockets", "rep", "--connect", back, "--reply", "pong", "--count", 1) as worker,
    ):
        assert run("sockets", "req", "--connect", front, "ping") == (0, ["pong"], "")
        assert (worker.end(), worker.lines) == ((0, ""), ["ping"])
        broker.interrupt()
        assert broker.end() == (130, "")
        assert [json.loads(line)[-1] for line in broker.lines] == ["ping", "pong"]


@pytest.mark.full
def test_a_reader_that_has_enough(endpoint):
    closed = "import os; reader, writer = os.pipe(); os.close(reader); os.dup2(writer, 1)\n"
    with Command("sockets", "pull", "--bind", endpoint, first=closed) as puller:
        run("sockets", "push", "--connect", endpoint, *PATIENT, "x")
        assert puller.end() == (0, "")


def test_json_both_ways(endpoint, start):
    lines = ['"text ä"', '["two", "frames"]', '[{"base64": "//4="}, ""]']
    with Socket("pull", bind=endpoint) as pull:
        assert call("push", "-c", endpoint, "--json", input="\n".join(lines)).exit_code == 0
        received = [pull.recv(timeout=PATIENCE) for _ in lines]
    assert received == [Message("text ä"), Message(["two", "frames"]), Message([b"\xff\xfe", ""])]
    with Socket("push", bind=endpoint) as push:
        result = start(call, "pull", "-c", endpoint, "--json", "-n", "3")
        for message in received:
            push.send(message)
        assert result().output.splitlines() == lines


@pytest.mark.not_on_windows("has no arguments of arbitrary bytes")
def test_bytes_that_are_not_utf_8_arrive_unchanged(endpoint):
    with Socket("pull", bind=endpoint) as pull:
        assert CliRunner().invoke(sockets, ["push", "-c", endpoint], input=b"caf\xe9\n").exit_code == 0
        assert call("push", "-c", endpoint, os.fsdecode(b"\xff")).exit_code == 0
        assert [pull.recv(timeout=PATIENCE) for _ in range(2)] == [Message(b"caf\xe9"), Message(b"\xff")]
    assert call("push", "-c", endpoint, "--json", '"\udcff"').exit_code == 2


def test_frames_are_printed_with_tabs(endpoint, start):
    with Socket("push", bind=endpoint) as push:
        result = start(call, "pull", "-c", endpoint, "-n", "1")
        push.send(["a", "b"])
        assert result().output == "a\tb\n"


def test_a_message_does_not_control_the_terminal(monkeypatch, capsys):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    Setup((), (), {}, as_json=False, count=None, timeout=None).show(Message(["\x1b[2J", "ä"]))
    assert capsys.readouterr().out == "\\x1b[2J\tä\n"


def test_options_are_set(endpoint):
    done = call("push", "-c", endpoint, "-o", "sndhwm=1", "-o", "immediate=yes", "-t", "0.01", "x")
    assert done.exit_code == 1, done.output
    assert "push.send(): timed out after 0.01 s" in done.stderr


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        (("pull",), 2, "--bind ENDPOINT or --connect ENDPOINT"),
        (("pull", "-b", "nonsense"), 2, "invalid endpoint or unsupported endpoint format"),
        (("pull", "-b", "tcp://nosuch0:1"), 3, "interface"),
        (("pull", "-b", "inproc://x", "-t", "0"), 1, "timed out after 0 s"),
        (("pull", "-b", "inproc://x", "-o", "nonsense"), 2, "NAME=VALUE"),
        (("pull", "-b", "inproc://x", "-o", "rcvhmw=5"), 2, "did you mean 'rcvhwm'"),
        (("pub", "-b", "inproc://x", "-t", "0", "x"), 1, "0 of 1 subscribers connected within 0 s"),
        (("pull", "-b", "inproc://x", "-o", "rcvhwm=many"), 2, "rcvhwm must be a number"),
        (("pull", "-b", "inproc://x", "-o", "req_relaxed=1"), 2, "for req sockets"),
        (("push", "-b", "inproc://x", "-o", "linger=99999999999"), 2, "does not take 99999999999"),
        (("push", "-b", "inproc://x", "--json", "[1]"), 2, "a frame must be a string"),
        (("push", "-b", "inproc://x", "--json", "{"), 2, "invalid JSON message"),
        (("proxy", "--front-bind", "inproc://x"), 2, "--bind ENDPOINT"),
    ],
)
def test_mistakes(arguments, code, words):
    done = call(*arguments)
    assert done.exit_code == code, done.output
    assert words in done.stderr
    assert "Traceback" not in done.stderr


def test_help_and_version():
    assert str(version()) in call("--version").output
    for tool in ("pub", "sub", "req", "rep", "push", "pull", "proxy"):
        done = call(tool, "--help")
        assert done.exit_code == 0
        assert "--json" in done.output


def test_it_is_part_of_the_command():
    from zyre.cli import cli

    done = CliRunner().invoke(cli, ["sockets", "pull"])
    assert done.exit_code == 2
