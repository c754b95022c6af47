"""``zyre on`` beside real nodes."""

import json
import sys
import time

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.triggers.test_program import is_running, script


@pytest.fixture
def place(port):
    return "--port", str(port), "--interface", "lo"


@pytest.mark.full
def test_500_joins_start_few_programs_and_none_is_lost(place, tmp_path):
    """serf#8, with real processes: each line of ``starts`` is one program."""
    wake = script(tmp_path / "wake", f"echo $ZYRE_COUNT >> {tmp_path}/starts\ncat >> {tmp_path}/lines\n")
    config = zyre.NodeConfig(limits=zyre.Limits(groups=1000))
    with (
        Command("on", "join", "--from", "crowd", *place, "--", wake),
        zyre.Node("crowd", port=int(place[1]), interface="lo", config=config) as node,
    ):
        expect(node, zyre.Enter)
        began = time.monotonic()
        for number in range(500):
            node.join(f"G{number}")
        lines = tmp_path / "lines"
        until(lambda: lines.exists() and len(lines.read_text().splitlines()) == 500, "all events arrived")
        seconds = time.monotonic() - began
        starts = [int(line) for line in (tmp_path / "starts").read_text().split()]
        groups = [json.loads(line)["group"] for line in lines.read_text().splitlines()]
    assert groups == [f"G{number}" for number in range(500)]
    assert sum(starts) == 500
    assert len(starts) <= 2 + seconds / 0.3, "the exact limit is tested in virtual time"


@pytest.mark.full
def test_ctrl_c_ends_the_program_with_its_children(place, tmp_path):
    wake = script(
        tmp_path / "wake",
        f"#!/bin/sh\nsleep 1000 &\necho $! > {tmp_path}/new\nmv {tmp_path}/new {tmp_path}/pid\nwait\n",
    )
    with zyre.Node("cam", port=int(place[1]), interface="lo"), Command("on", "enter", *place, "--", wake) as command:
        until((tmp_path / "pid").exists, "the program runs")
        child = int((tmp_path / "pid").read_text())
        assert is_running(child)
        command.interrupt()
        assert command.end() == (130, "")
        until(lambda: not is_running(child), "the child has ended")


@pytest.mark.full
@pytest.mark.parametrize("is_python", [False, True])
def test_the_commands_of_the_program_do_not_start_it_again(place, tmp_path, is_python):
    shout = f"'{sys.executable}' -m zyre shout DOORS echo --timeout {PATIENCE} {' '.join(place)}"
    if is_python:
        node = f"zyre.Node(port={place[1]}, interface='lo')"
        shout = f"'{sys.executable}' -c \"import zyre; n = {node}; n.start(); n.wait_for('bell'); n.stop()\""
    echo = script(tmp_path / "echo", f"cat >> {tmp_path}/lines\n{shout}\n")
    with (
        zyre.Node("bell", port=int(place[1]), interface="lo", groups=["DOORS"]) as node,
        Command("on", "enter,exit", "--count", 2, *place, "--", echo) as command,
    ):
        expect(node, zyre.Exit)
        with zyre.Node("visitor", port=int(place[1]), interface="lo"):
            assert command.end()[0] == 0
    assert [json.loads(line)["name"] for line in (tmp_path / "lines").read_text().splitlines()] == ["bell", "visitor"]


@pytest.mark.slow
def test_messages_and_exit_codes(place):
    with zyre.Node("bell", port=int(place[1]), interface="lo") as node:
        options, program = ("--group", "DOORS", "--json", "--count", 1), ("sh", "-c", "cat; exit $ZYRE_CONTENT")
        with Command("on", "shout", *options, *place, "--", *program) as command:
            expect(node, zyre.Join, group="DOORS")
            node.shout("DOORS", "4")
            code, error = command.end()
    assert code == 1
    assert json.loads(error.splitlines()[0])["content"] == ["4"], "with --json, programs write to standard error"
    assert "1 of 1 runs failed" in error
    record = json.loads(command.lines[0])
    assert (record["type"], record["code"], record["events"]) == ("run", 4, 1)


@pytest.mark.full
def test_options_after_the_program_belong_to_it(place):
    """Regression test: without ``--``, ``zyre on`` took those that it has itself."""
    with zyre.Node("bell", port=int(place[1]), interface="lo"):
        arguments = ("enter", "--count", 1, *place, "echo", "--name", "x", "--", "--help")
        with Command("on", *arguments) as command:
            command.wait_for("^--name x -- --help$")
            assert command.end()[0] == 0


@pytest.mark.full
def test_wrong_arguments_end_at_once(place):
    assert run("on", "exit", *place)[0] == 2
    code, _, error = run("on", "exit", "--where", "camera", *place, "--", "true")
    assert code == 2
    assert "NAME=PATTERN" in error
