"""``zyre top`` as users run it: in a terminal, in a pipe, and in scripts."""

from __future__ import annotations

import json
import re
import select
import shlex
import signal

import pytest

from tests.cli.command import Command, run, run_among
from tests.cli.conftest import make_node, place, port  # noqa: F401  # fixtures
from tests.cli.top.session import COMMAND, Session
from tests.support.patience import PATIENCE, tolerance

pytestmark = pytest.mark.slow


@pytest.mark.full
def test_a_user_finds_a_node_and_opens_it(make_node, place):  # noqa: F811
    cam, hall = make_node("cam1", "CAMERAS", headers={"role": "camera"}), make_node("hall", "ROOM")
    cam.contest("CAMERAS")
    with Session("top", *place) as session:
        session.until("cam1", "hall", "/ filter", "g groups")
        session.press("/camera\r")
        session.until("1 of 2 nodes", but=["hall"])
        session.press("\r")
        session.until("role=camera", "*CAMERAS", "LOST", "top@")
        session.wait_until(lambda: " ms " in session.screen.line_with("hall"))
        session.resize(100, 10)
        session.until("Escape back")
        session.press("\x1b")
        session.until("filter: camera")
        session.press("\x1b")
        session.until("hall")
        hall.stop()
        session.until("hall is gone: left")
        session.press("q")
        assert session.end() == 0
        assert session.is_restored
        assert session.screen.normal == "", "the user's earlier output is unchanged"


@pytest.mark.full
@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGINT, 130), (signal.SIGTERM, 143), (getattr(signal, "SIGHUP", None), 143)],
    ids=["INT", "TERM", "HUP"],
)
def test_every_signal_restores_the_terminal(place, number, code):  # noqa: F811
    with Session("top", *place) as session:
        session.until("No nodes yet", "q quit")
        session.process.send_signal(number)
        assert session.end() == code
        assert session.is_restored


@pytest.mark.full
def test_a_closed_window_ends_the_program(place):  # noqa: F811
    with Session("top", *place) as session:
        session.until("No nodes yet")
        session.close()
        assert session.process.wait(PATIENCE) == 143


@pytest.mark.full
def test_ctrl_z_restores_the_terminal_until_fg(place):  # noqa: F811
    with Session(program=["bash", "--norc", "--noprofile", "-i"]) as session:
        session.press(shlex.join([*COMMAND, "top", *place]) + "\n")
        session.until("No nodes yet")
        session.press("\x1a")
        session.wait_until(lambda: "Stopped" in session.screen.normal)
        assert session.screen.has_cursor
        assert not session.screen.is_alternate
        session.press("fg\n")
        session.until("No nodes yet", "q quit")
        session.press("g")
        session.until("g nodes")
        session.press("\x1c")  # Ctrl-\\ would leave the terminal as it is
        session.press("q")
        session.wait_until(lambda: not session.screen.is_alternate)
        session.press("exit $?\n")
        assert session.end() == 0


@pytest.mark.full
def test_logs_and_doctor_run_for_the_selected_node(make_node, place):  # noqa: F811
    make_node("cam[1]")
    with Session("top", *place) as session:
        session.until("cam[1]", " ms")
        session.press("l")
        session.wait_until(lambda: "press Ctrl-C to stop" in session.screen.normal)
        assert session.screen.has_cursor
        session.press("\x03")
        session.until("cam[1]", "q quit")
        session.press("d")
        session.wait_until(lambda: "Press Enter to return" in session.screen.normal)
        session.press("\n")
        session.until("cam[1]", "q quit")
        session.press("q")
        assert session.end() == 0
        assert session.is_restored


@pytest.mark.full
def test_doctor_reaches_the_open_node_that_top_shows_on_a_private_computer(make_node, place, monkeypatch):  # noqa: F811
    make_node("cam")
    monkeypatch.setenv("ZYRE_SECRET", "correct horse battery staple")
    with Session("top", "--open", *place) as session:
        session.until("cam", " ms")
        session.press("d")
        session.wait_until(lambda: "Press Enter to return" in session.screen.normal)
        assert "the nodes are connected" in session.screen.normal


@pytest.mark.full
def test_only_changed_lines_are_written(make_node, place):  # noqa: F811
    make_node("idle")
    with Session("top", *place) as session:
        session.until("idle", " ms")
        output = []
        feed = session.screen.feed
        session.screen.feed = lambda found: (output.append(found), feed(found))
        session.press("/")
        session.until("filter: _")
        written = {int(line) for line in re.findall(rb"\x1b\[(\d+);1H", b"".join(output))}
        assert 24 in written
        assert not written & set(range(4, 24)), "the empty lines have not changed"


def test_scripts_get_one_object_per_node(make_node, place):  # noqa: F811
    make_node("cam1", "CAMERAS", private=True)
    make_node("old", extensions=())
    code, lines, error = run_among(2, "top", *place, "--json", "--once")
    cam, old = sorted(map(json.loads, lines), key=lambda record: record["name"])
    assert (code, error) == (0, "")
    assert cam["received_rate"] is not None
    assert cam["groups"] == ["CAMERAS"]
    assert cam["lost"] == sum(cam["losses"].values())
    assert old["received_rate"] is old["losses"] is old["lost"] is None


@pytest.mark.full
def test_a_pipe_gets_lines_until_ctrl_c(make_node, place):  # noqa: F811
    make_node("evil\x1b[2J")
    with Command("top", *place) as command:
        for _ in range(2):
            assert command.wait_for("evil").split()[1] == "evil\\x1b[2J"
        command.interrupt()
        assert command.end() == (130, "")
    assert sum("NAME" in line for line in command.lines) == 1


@pytest.mark.full
def test_an_empty_network_is_no_result(place):  # noqa: F811
    code, lines, error = run("top", *place, "--once")
    assert (code, lines) == (1, [])
    assert "no nodes found" in error


@pytest.mark.full
def test_a_refused_node_is_explained_while_others_are_awaited(make_node, place):  # noqa: F811
    make_node("secured", secret="a long secret of this cluster")
    with Command("top", *place, "--json") as command:
        error = command.process.stderr
        assert select.select([error], [], [], PATIENCE)[0]
        assert b"was refused: It is private or secured" in error.readline()


@pytest.mark.full
def test_a_refused_node_is_explained(make_node, place):  # noqa: F811
    make_node("secured", secret="a long secret of this cluster")
    code, _, error = run("top", *place, "--count", round(tolerance(1.5)))
    assert code == 1
    assert "was refused: It is private or secured" in error
