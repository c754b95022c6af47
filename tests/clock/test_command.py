"""``zyre clock``."""

import json
import math
from types import SimpleNamespace

import pytest

import zyre
from tests.cli.command import Command
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from zyre.cli.common.output import make_output
from zyre.cli.data_and_work.clock import _print
from zyre.clock.service import ClockPeer
from zyre.identity import PeerId

pytestmark = pytest.mark.slow


@pytest.fixture
def place():
    return "--port", str(unused_port()), "--interface", "lo"


@pytest.mark.full
def test_it_shows_the_time_of_the_cluster(place):
    with zyre.Node("alice", port=int(place[1]), interface="lo") as alice:
        alice.clock.wait(PATIENCE)
        with Command("clock", "--json", "--wait", PATIENCE, *place) as command:
            record = json.loads(command.wait_for("cluster_time"))
            assert command.end() == (0, "")
        assert record["reference"] == alice.uuid
        assert record["error"] < PATIENCE
        assert alice.clock.now() >= record["cluster_time"] - record["error"] >= alice.clock.now() - PATIENCE
        assert [peer["name"] for peer in record["peers"]] == ["alice"]
        with Command("clock", "--watch", "--wait", PATIENCE, *place) as command:
            command.wait_for(r"UTC, within [\d.]+ ms of alice \(")
            command.wait_for("alice .*reference")
            command.wait_for("UTC, within")
            command.interrupt()
            assert command.end()[0] == 130


@pytest.mark.full
def test_impossible_times_are_refused(place):
    for seconds in ("nan", "-1", "soon"):
        with Command("clock", "--wait", seconds, *place) as command:
            code, message = command.end()
        assert code == 2
        assert "Invalid value for '--wait'" in message


@pytest.mark.full
def test_it_says_when_there_is_no_clock(place):
    with Command("clock", "--wait", 0.1, *place) as command:
        code, message = command.end()
    assert code == 1
    assert "no node with a clock was found" in message


@pytest.mark.parametrize("as_json", [True, False])
def test_a_time_that_was_not_compared_yet_has_no_error(as_json, capfd):
    """JSON has no infinite numbers, so other programs could not read the line."""
    peer = ClockPeer(PeerId("B" * 32), "bob", PeerId("B" * 32), math.inf, None)
    clock = SimpleNamespace(now=lambda: 1.8e9, error=math.inf, reference=PeerId("A" * 32), age=1.0, peers=(peer,))
    node = SimpleNamespace(clock=clock, peers=(), uuid=PeerId("A" * 32), name="here")
    _print(node, make_output(as_json), with_peers=as_json)
    line = capfd.readouterr().out
    if as_json:
        record = json.loads(line, parse_constant=lambda text: pytest.fail(f"{text} is no JSON"))
        assert record["error"] is record["peers"][0]["error"] is None
    else:
        assert line.startswith("2027-01-15 08:00:00.000000 UTC, which was not compared with other clocks yet")
