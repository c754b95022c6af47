"""``zyre listen``, ``on`` and ``record`` take patterns, and miss no sender."""

import json
import sys
from contextlib import ExitStack

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.recording.reading import Reader
from zyre.triggers import Rule
from zyre.triggers.cluster import Known

APPEND_INPUT = "import sys; open(sys.argv[1], 'ab').write(sys.stdin.buffer.read())"


def by_topic(records):
    found = {}
    for record in records:
        if record["type"] == "shout":
            found.setdefault(record["group"], []).append(record["content"][0])
    return found


@pytest.mark.slow
def test_each_command_gets_all_messages_of_senders_that_join_nothing(make_node, place, port, tmp_path):
    told, recording = tmp_path / "told", tmp_path / "recording.jsonl"
    program = "--", sys.executable, "-c", APPEND_INPUT, told
    expected = {f"climate/room{room}": [str(number) for number in range(200)] for room in range(5)}
    with ExitStack() as stack:
        commands = {
            "listen": ("climate/*", "--json", "--count", 1000),
            "record": ("--group", "climate/*", recording, "--count", 1000),
            "on": ("shout", "--group", "climate/*", *program),
        }
        listen, record, _ = (
            stack.enter_context(Command(name, "--name", name, *place, *words)) for name, words in commands.items()
        )
        witness = make_node("witness")
        for name in commands:
            witness.wait_for(name, timeout=PATIENCE)
        for topic, texts in expected.items():
            with zyre.Node(port=port, interface="lo") as sender:  # it sends at once, and ends at once
                for text in texts:
                    sender.shout(topic, text)
                    sender.shout("other/topic", text)
        assert (listen.end(), record.end()) == ((0, ""), (0, ""))
        until(lambda: told.exists() and told.read_bytes().count(b"\n") >= 1000, "the program has all events")
    assert by_topic(map(json.loads, listen.lines)) == expected
    assert by_topic(Reader(recording)) == expected
    assert by_topic(map(json.loads, told.read_text().splitlines())) == expected


@pytest.mark.slow
def test_a_name_with_brackets_gets_the_messages_of_a_sender_that_knows_no_patterns(make_node, place):
    sender = make_node("plain", extensions=())
    with Command("listen", "Lab [A]", "--messages", "--count", 1, *place) as listen:
        until(lambda: sender.peers_in("Lab [A]"), "the command has joined")
        sender.shout("Lab [A]", "hello")
        assert listen.end() == (0, "")
    assert listen.lines[0].endswith("Lab [A]: hello")


@pytest.mark.slow
def test_zyre_shout_counts_a_listener_with_a_pattern_as_a_member(place):
    with Command("listen", "climate/*", "--messages", "--count", 1, *place) as listen:
        code, lines, _ = run("shout", "climate/hall", "21", "--timeout", PATIENCE, *place)
        assert (code, lines) == (0, ["1 message to 1 node in climate/hall"])
        assert listen.end() == (0, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "theirs"), [("listen", "climate/#"), ("topics", "climate/+"), ("record", "climate/>")]
)
def test_the_wildcards_of_brokers_get_a_warning(command, theirs, place, tmp_path):
    before = (tmp_path / "recording.jsonl", "--group") if command == "record" else ()
    _, _, error = run(command, *before, theirs, "--for", 0.1, *place)
    assert (error.count(f"'{theirs}'"), error.count("'climate/*'")) == (1, 1)


def test_a_rule_selects_the_members_of_matching_groups():
    rule, gone = Rule("exit", groups="cams/*"), zyre.Exit(zyre.PeerId("A" * 32), "cam", "left")
    assert rule.selects(gone, Known("cam", groups={"other", "cams/hall"}))
    assert not rule.selects(gone, Known("cam", groups={"other"}))
