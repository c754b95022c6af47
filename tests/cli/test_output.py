"""Text from other machines cannot control the terminal, and JSON output is always valid."""

import base64
import io
import json
import sys
from datetime import UTC, datetime
from types import MappingProxyType

import pytest

import zyre
from zyre.cli.common.event_lines import shown
from zyre.cli.common.line_wrapping import fit
from zyre.cli.common.options import NodeSettings
from zyre.cli.common.output import make_output
from zyre.cli.common.progress import follow
from zyre.cli.watch_and_test.metrics import metrics
from zyre.files.values import Progress
from zyre.support.event_json import content_record, event_record, json_line, timestamp
from zyre.support.plain_text import safe_join

PEER = zyre.PeerId("00112233445566778899AABBCCDDEEFF")


@pytest.mark.parametrize(
    ("content", "text"),
    [
        ((), "(no frames)"),
        ((b"",), ""),
        ((b"one", "zwei ü".encode()), "one | zwei ü"),
        ((b"\xff\xfe\x00",), "\\xff\\xfe\\x00"),
        ((b"\x1b]0;title\x07",), "\\x1b]0;title\\x07"),
    ],
)
def test_content_for_people(content, text):
    assert shown(content) == text


@pytest.mark.parametrize("frame", [b"x" * 1_000_000, "ü".encode() * 500_000, b"\xff" * 1_000_000])
def test_long_frames_are_shortened(frame):
    text = shown((frame,))
    assert len(text) < 450
    assert text.endswith("… (1,000,000 bytes)")


def test_content_is_text_or_all_base64():
    assert content_record([b"a", "ü".encode()]) == {"content": ["a", "ü"]}
    assert content_record([]) == {"content": []}
    (key, frames), *rest = content_record([b"a", b"\xff"]).items()
    assert not rest
    assert key == "content_base64"
    assert [base64.b64decode(frame) for frame in frames] == [b"a", b"\xff"]


def test_an_event_as_json():
    event = zyre.Enter(PEER, "ada", "tcp://127.0.0.1:9", MappingProxyType({"k": "v"}), frozenset({"B", "A"}))
    record = event_record(event)
    record.pop("time")
    assert json.loads(json_line(record)) == {
        "type": "enter",
        "peer": str(PEER),
        "name": "ada",
        "address": "tcp://127.0.0.1:9",
        "headers": {"k": "v"},
        "groups": ["A", "B"],
    }


def test_json_tells_why_a_node_was_refused_and_in_which_term_a_leader_leads():
    refused = event_record(zyre.Refused(PEER, "", "wrong secret", "10.0.0.7"))
    assert (refused["code"], refused["address"]) == ("wrong secret", "10.0.0.7")
    assert "secret" in refused["explanation"]
    leader = event_record(zyre.Leader(PEER, "ada", "G", term=5, token=6))
    assert (leader["term"], leader["token"]) == (5, 6)
    changed = event_record(zyre.NetworkChanged(PEER, "ada", ("10.0.0.8",), ()))
    assert (changed["appeared"], changed["vanished"]) == (("10.0.0.8",), ())


def test_a_lone_surrogate_does_not_break_json():
    assert json.loads(json_line({"name": "a\udcff"})) == {"name": "a?"}


def test_timestamps_are_utc():
    assert timestamp(datetime(2026, 1, 2, 3, 4, 5, 678900, UTC)) == "2026-01-02T03:04:05.678Z"


def test_lines_for_people_are_plain_and_whole_in_a_pipe(capsys):
    make_output(False).event(zyre.Shout(PEER, "[red]ada", "CHAT", (b"word " * 60,)))
    out = capsys.readouterr().out
    assert out.count("\n") == 1
    assert "shout     [red]ada      CHAT: word word" in out
    assert "\x1b" not in out


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_long_sentences_are_broken_between_words(monkeypatch):
    """Terminals break them within words. Addresses stay whole, so that people can copy them."""
    monkeypatch.setenv("COLUMNS", "40")
    text = safe_join(["short line", "word " * 12 + "tcp://" + "1" * 50])
    assert fit(text, io.StringIO()) == text
    lines = fit(text, Terminal()).split("\n")
    assert lines[0] == "short line"
    assert [len(line) <= 40 for line in lines] == [True] * (len(lines) - 1) + [False]
    assert " ".join(lines[1:]) == text.split("\n")[1]


@pytest.mark.parametrize(
    "event",
    [
        zyre.Enter(PEER, "ada", "tcp://h:1", MappingProxyType({})),
        zyre.Exit(PEER, "ada", "left"),
        zyre.Evasive(PEER, "ada"),
        zyre.Silent(PEER, "ada"),
        zyre.Returned(PEER, "ada"),
        zyre.Join(PEER, "ada", "G"),
        zyre.Leave(PEER, "ada", "G"),
        zyre.Updated(PEER, "ada", {"load": "1"}, frozenset({"role"})),
        zyre.Whisper(PEER, "ada", (b"x",)),
        zyre.Leader(PEER, "ada", "G"),
        zyre.Gap(PEER, "ada", 3),
        zyre.Collision(PEER, "ada", "tcp://h:1", "bob", "tcp://h:2"),
    ],
)
def test_every_event_has_a_line_and_a_record(event, capsys):
    make_output(False).event(event)
    assert "ada" in capsys.readouterr().out
    assert event_record(event)["type"] == type(event).__name__.lower()


def test_a_script_learns_once_why_a_transfer_waits(capsys):
    full = Progress(1, 9, 0.0, "paused", "the disk of hall is full\x1b")
    done = Progress(9, 9, 0.0, "done")
    assert follow([Progress(1, 9, 0.0, "running"), full, full, done], "film", as_json=False) is done
    assert capsys.readouterr() == ("", "paused: the disk of hall is full\\x1b; the transfer continues by itself\n")


@pytest.mark.parametrize(
    ("arguments", "is_explained"), [(["--port", "8080"], True), (["--port", "1", "--http", "2"], False)]
)
def test_a_person_who_wants_another_port_for_the_browser_is_told_the_option(
    monkeypatch, capsys, arguments, is_explained
):
    """The node looked for others at that port, and met nobody."""
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with metrics.make_context("metrics", arguments) as context:
        NodeSettings(**{name: context.params[name] for name in NodeSettings.__slots__}).node("metrics")
    assert ("--http chooses" in capsys.readouterr().err) is is_explained
