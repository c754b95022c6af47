"""``zyre call`` beside nodes with functions and services."""

import json
import threading
from collections.abc import Iterator
from dataclasses import dataclass

import click
import pytest

from tests.cli.command import Command, run, run_among
from tests.objects.supplies import Supply
from tests.support.patience import PATIENCE
from zyre.cli.messages.call_arguments import read_arguments


@dataclass
class Pose:
    x: float
    y: float


def move(to: Pose, speed: float = 1.0) -> float:
    """Move the arm.

    It may take long.
    """
    if speed < 0:
        raise ValueError("the arm cannot move backwards")
    return (to.x + to.y) * speed


def label(text: str, number: int) -> dict:
    return {"text": text, "number": number, "raw": b"\xff"}


@pytest.fixture
def arm(make_node):
    node = make_node("arm")
    node.function(move)
    node.function(label)
    return node


@pytest.fixture
def call(place):
    return lambda *words: run("call", "--timeout", PATIENCE, *place, *words)


@pytest.mark.parametrize(
    ("annotation", "word", "value"),
    [
        ("", "42", 42),
        ("", "hello", "hello"),
        ("", "007", "007"),
        ("", '"42"', "42"),
        ("", '"a=b"', "a=b"),
        ("", "http://host/?a=b", "http://host/?a=b"),
        ("", '{"a": "b=c"}', {"a": "b=c"}),
        ("str", "1.10", "1.10"),
        ("str", "null", "null"),
        ("str", "[draft] plan", "[draft] plan"),
        ("str | None", "null", None),
        ("str | None", "true", "true"),
    ],
)
def test_a_word_is_json_or_text(annotation, word, value):
    parameters = [{"name": "x", "kind": "POSITIONAL_OR_KEYWORD", "type": annotation}]
    assert read_arguments([word], parameters) == ([value], {})
    assert read_arguments([f"x={word}"], parameters) == ([], {"x": value})


@pytest.mark.parametrize(("words", "complaint"), [(["{x: 1}"], "double quotes"), (["x=1", "x=2"], "twice")])
def test_faulty_words_are_refused(words, complaint):
    with pytest.raises(click.UsageError, match=complaint):
        read_arguments(words, ())


@pytest.mark.slow
def test_functions_and_services_are_listed(arm, make_node, place):
    make_node("spare").function(move)
    make_node("lamp").service("switch")(lambda request: "on")
    make_node("hidden", private=True).service("secret")(lambda request: "")
    bystander = make_node("bystander")
    assert run_among(5, "call", *place) == (
        0,
        [
            "label(text: str, number: int) -> dict",
            "    offered by arm",
            "move(to: Pose, speed: float = 1.0) -> float",
            "    Move the arm.",
            "    offered by arm, spare",
            "switch",
            "    A service: each argument is one frame of the request.",
            "    offered by lamp",
        ],
        "",
    )
    events = [bystander.recv_nowait() for _ in range(bystander.statistics().unread)]
    assert not any(hasattr(event, "content") for event in events)
    (line,) = run_among(5, "call", "--peer", "spare", "--json", *place)[1]
    assert json.loads(line)["doc"] == "Move the arm.\n\nIt may take long."


@pytest.mark.slow
def test_a_result_is_printed(arm, call):
    assert call("move", '{"x": 1, "y": 2}', "speed=0.5") == (0, ["1.5"], "")
    code, (line,), _ = call("label", "42", "-7", "--json")
    assert (code, json.loads(line)["value"]) == (0, {"text": "42", "number": -7, "raw": "/w=="})


@pytest.mark.slow
def test_failures_have_exit_codes_and_remedies(arm, call, place):
    code, _, error = call("move", '{"x": 1, "y": 2}', "sped=1")
    assert code == 2
    assert "sped" in error
    assert "move(to: Pose, speed: float = 1.0)" in error
    code, _, error = call("move", '{"x": 1, "y": 2}', "-1")
    assert (code, "ValueError" in error, "backwards" in error) == (1, True, True)
    code, _, error = run_among(1, "call", "mvoe", *place)
    assert (code, "did you mean 'move'?" in error, "node.remote" in error) == (1, True, False)


@pytest.mark.slow
def test_a_stream_is_printed_as_it_comes_and_ends_with_the_command(arm, place):
    is_printed, has_ended = threading.Event(), threading.Event()

    @arm.function
    def tail() -> Iterator[str]:
        try:
            yield "first\n"
            is_printed.wait(PATIENCE)
            for _ in range(round(PATIENCE * 100)):
                yield "more"
                has_ended.wait(0.01)
        finally:
            has_ended.set()

    with Command("call", "tail", "--timeout", PATIENCE, *place) as command:
        assert command.wait_for("") == "first"
        is_printed.set()
        command.wait_for("more")
        command.process.terminate()
        assert has_ended.wait(PATIENCE / 2)


@pytest.mark.slow
def test_all_providers_and_services_can_be_called(arm, make_node, place):
    spare = make_node("spare")
    spare.function(move)
    spare.service("add", codec="json")(lambda request: sum(request.json()))
    assert run_among(2, "call", "move", '{"x": 1, "y": 2}', "--all", *place) == (0, ["arm: 3.0", "spare: 3.0"], "")
    assert run_among(2, "call", "add", "[1, 2]", *place) == (0, ["3"], "")


@pytest.mark.slow
def test_an_object_is_listed_and_called(make_node, call):
    supply = make_node("bench").object(Supply(), name="psu")
    members = call("psu")[1]
    assert call()[1] == members
    assert [line for line in members if not line.startswith(" ")] == [
        "psu label(text: str) -> str",
        "psu limit: float (writable)",
        "psu model: str",
        "psu ramp(to: float, seconds: float = 0.0, closing: float = 0.0) -> Iterator[float]",
        "psu set(volts: float, *, seconds: float = 0.0) -> Reading",
        "psu volts: float",
    ]
    assert "    The present voltage." in members
    assert call("psu", "label", "42") == (0, ["42"], "")
    assert call("psu", "limit", "5") == (0, [], "")
    assert call("psu", "ramp", "to=2") == (0, ["1.0", "2.0"], "")
    assert (supply.volts, supply.limit) == (2, 5)
