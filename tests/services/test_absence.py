"""A node with a wrong secret is missing. Calls that wait for it name the reason."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import until, unused_port
from tests.support.patience import patience
from zyre.jobs import JobTimeout
from zyre.services.meeting.absence import why_absent

SECRET, OTHER = "4fjx-k2wq-ngt7-uzqa", "daln-jytl-zbd6-aeyp"


@pytest.fixture
def room() -> Iterator[tuple[zyre.Node, int]]:
    """A node that has refused another one, and their port."""
    port = unused_port()
    with (
        zyre.Node("base", port=port, interface="lo", secret=SECRET) as base,
        zyre.Node("lost", port=port, interface="lo", secret=OTHER),
    ):
        until(lambda: why_absent(base.statistics().violations))
        yield base, port


def test_errors_name_the_refusal(room: tuple[zyre.Node, int], tmp_path: Path) -> None:
    base, _ = room
    with pytest.raises(JobTimeout, match="no other node is in the group 'J'; another node was refused: It uses anoth"):
        base.jobs("J").put("film").result(timeout=0)
    with pytest.raises(zyre.InvalidPeer) as no_peer:
        base.files.send("lost", tmp_path)
    with pytest.raises(zyre.BarrierBroken) as broken:
        base.group("J").barrier("start", size=2, timeout=0.01)
    for error in (no_peer, broken):
        (note,) = error.value.__notes__
        assert "It uses another secret than this node" in note
    base.stop(timeout=0)  # the job has no worker


@pytest.mark.full
@pytest.mark.parametrize("command", [("logs",), ("top", "--json"), ("on", "enter")])
def test_commands_without_end_name_the_refusal(
    room: tuple[zyre.Node, int], command: tuple[str, ...], monkeypatch: pytest.MonkeyPatch
) -> None:
    """They waited in silence."""
    monkeypatch.setenv("ZYRE_SECRET", "a third secret")
    program = ("--", "true") if command[0] == "on" else ()
    with Command(*command, "--interface", "lo", "--port", room[1], *program) as waiting:
        assert waiting.process.stderr is not None
        line = waiting.process.stderr.readline().decode()
    assert "no other node is here; another node was refused: It uses another secret" in line


@pytest.mark.full
def test_commands_name_the_refusal(
    room: tuple[zyre.Node, int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ZYRE_SECRET", "a third secret")
    options = ("--interface", "lo", "--port", room[1])
    code, _, error = run("send", __file__, "base", "--timeout", patience(2.0), *options)
    assert code == 1
    assert "available: no other nodes; another node was refused: It uses another secret" in error
    code, _, error = run("whisper", "base", "hello", "--timeout", patience(2.0), *options)
    assert (code, "no other node is connected; another node was refused: It uses another secret" in error) == (1, True)
    with Command("receive", "--into", tmp_path, "--yes", "--for", patience(2.0), *options) as receiver:
        code, error = receiver.end()
    assert (code, error.count("no other node is here; another node was refused: It uses another secret")) == (0, 1)
