"""``zyre state``, beside a program that shares a state."""

import base64
import json
import subprocess
import sys

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import unused_port
from tests.support.patience import PATIENCE
from zyre.cli.common.output import make_output
from zyre.cli.common.waiting import deadline_after
from zyre.cli.data_and_work.state import _watch
from zyre.conversion import from_frames

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def stage():
    """A program's node, with content in its state, and the options with which commands meet it."""
    port = unused_port()
    with zyre.Node("stage", port=port, interface="lo") as node:
        show = node.state("SHOW")
        show.update(scene=3, title="Ende \x1b[31m", blob=b"\0\xff")
        show.counter("visitors").add(4)
        show.map("question 7")["voter 1"] = "a"
        options = ("--interface", "lo", "--port", port, "--timeout", PATIENCE)
        run("state", "SHOW", *options)  # with its first peer, a node opens a descriptor that it keeps
        yield show, options
        run("state", "SHOW", *options)  # takes the last writes of the tests, without which the node's end raises


def test_show_prints_everything(stage):
    _, options = stage
    code, lines, error = run("state", "SHOW", *options)
    assert (code, error) == (0, "")
    assert [line.split() for line in lines if "\u2500" not in line] == [
        ["key", "value", "section"],
        ["blob", "\\x00\\xff"],
        ["scene", "3"],
        ["title", "Ende", "\\x1b[31m"],
        ["visitors", "4", "counter"],
        ["voter", "1", "a", "map", "question", "7"],
    ]


@pytest.mark.full
def test_set_get_and_delete(stage):
    show, options = stage
    code, lines, _ = run("state", "SHOW", "set", "light", '{"red": 1}', "act", "two", *options)
    assert (code, lines) == (0, ["written: light, act; 1 other member knows"])
    assert (show["light"], show["act"]) == ({"red": 1}, "two")
    code, lines, _ = run("state", "SHOW", "get", "light", "--json", *options)
    assert code == 0
    assert json.loads(lines[0])["value"] == {"red": 1}
    assert run("state", "SHOW", "get", "visitors", *options)[:2] == (0, ["4"])  # a counter
    assert run("state", "SHOW", "delete", "light", "act", *options)[0] == 0
    assert "light" not in show
    code, _, error = run("state", "SHOW", "get", "light", *options)
    assert code == 1
    assert "SHOW has no key 'light'; it has: blob, scene, title" in error


@pytest.mark.full
def test_a_value_beyond_json_is_not_passed_off_as_json(stage):
    show, options = stage
    show.update(odd={"level": float("inf"), "raw": b"a"}, rooms={1: "hall"})
    assert any("{'level': inf, 'raw': b'a'}" in line for line in run("state", "SHOW", *options)[1])
    record = json.loads(run("state", "SHOW", "get", "odd", "--json", *options)[1][0])
    assert from_frames([base64.b64decode(record["packed_base64"])]) == show["odd"]
    code, lines, error = run("state", "SHOW", "get", "odd", *options)
    assert (code, lines, "JSON cannot express the value of 'odd'" in error) == (1, [], True)
    assert run("state", "SHOW", "set", "rooms", '{"1": "bar"}', *options)[0] == 0
    assert show.pop("rooms") == {1: "bar"}
    del show["odd"]


@pytest.mark.full
@pytest.mark.parametrize("value", ["one\n\ttwo\u3000", "\x1b[31m", b"\0\xff\n"])
def test_a_script_gets_a_value_as_it_is(stage, value):
    """It got a backslash and the letter n, and damaged a note when it wrote it back."""
    show, options = stage
    show["note"] = value
    command = [sys.executable, "-m", "zyre", "state", "SHOW", "get", "note", *map(str, options)]
    done = subprocess.run(command, stdout=-1, timeout=4 * PATIENCE, check=True)
    assert done.stdout == (value if isinstance(value, bytes) else value.encode() + b"\n")
    del show["note"]


@pytest.mark.full
def test_watch_begins_with_the_content(stage):
    _, options = stage
    code, lines, _ = run("state", "SHOW", "watch", "scene", "--count", 1, "--for", PATIENCE, *options)
    assert (code, lines) == (0, ["scene  3  by stage"])


@pytest.mark.full
def test_watch_shows_counters_and_votes(stage):
    """It printed the plain keys only, so a vote could not be followed."""
    show, options = stage
    with Command("state", "SHOW", "watch", *options) as watcher:
        watcher.wait_for("visitors  4  by stage")
        watcher.wait_for("voter 1  a  by stage  in map question 7")
        show.counter("encores").add(1)
        show.map("question 8")["voter 1"] = "yes"
        watcher.wait_for("encores  1  by stage")
        watcher.wait_for("voter 1  yes  by stage  in map question 8")
    show.counter("encores").add(-1)
    show.map("question 8").clear()


@pytest.mark.full
def test_watch_prints_a_change_at_once(stage):
    """Of several changes of one key within a tenth of a second, it printed only the last one."""
    show, options = stage
    without_looks = (
        f"import zyre.cli.data_and_work.state as command; command._SECTION_POLL_INTERVAL = {100 * PATIENCE}\n"
    )
    with Command("state", "SHOW", "watch", "scene", *options, first=without_looks) as watcher:
        watcher.wait_for("scene  3")
        show["scene"] = 4
        watcher.wait_for("scene  4")
        show["scene"] = 3
        watcher.wait_for("scene  3")


def test_watch_discards_the_other_events_of_its_node(stage):
    _, options = stage
    with zyre.Node("watcher", port=options[3], interface="lo") as node:
        state = node.state("SHOW")
        assert state.sync(PATIENCE) == 1  # the program is here, so events about it wait
        _watch(node, state, make_output(False), (), None, deadline_after(0.01))
        with pytest.raises(zyre.WouldBlock):
            node.recv_nowait()


@pytest.mark.full
def test_a_store_needs_no_other_member(tmp_path):
    options = ("--interface", "lo", "--port", unused_port(), "--store", tmp_path / "show.state")
    code, lines, error = run("state", "SHOW", "set", "scene", 3, "--timeout", 0.1, *options)
    assert (code, lines, error) == (0, [f"written: scene; stored in {tmp_path}/show.state"], "")
    with Command("state", "SHOW", "watch", *options) as keeper:
        keeper.wait_for("scene  3  by state")
        code, lines, _ = run("state", "SHOW", "set", "scene", 4, "--timeout", PATIENCE, *options[:4])
        assert (code, lines) == (0, ["written: scene; 1 other member knows"])
        keeper.wait_for("scene  4  by state")
        keeper.process.kill()
    assert run("state", "SHOW", "get", "scene", "--timeout", 0.1, *options)[:2] == (0, ["4"])
    code, _, error = run("state", "HALL", *options)
    assert (code, "belongs to 'SHOW', not to 'HALL'" in error) == (3, True)


@pytest.mark.full
def test_no_member_and_wrong_usage(stage):
    _, options = stage
    code, _, error = run("state", "NOBODY", *options[:4], "--timeout", 0.5)
    assert code == 1
    assert "no program with a shared state is in the group 'NOBODY'" in error
    code, _, error = run("state", "SHOW", "set", "scene")
    assert code == 2
    assert "set needs a VALUE for each KEY" in error
