"""``zyre replay``: output and exit codes."""

import json
import subprocess
import sys

import pytest
from click.testing import CliRunner

from tests.sim.recorded import record
from zyre.cli import cli
from zyre.core.membership.membership import Membership
from zyre.sim import World
from zyre.version import VERSION


@pytest.fixture(scope="module")
def journal(tmp_path_factory):
    path = tmp_path_factory.mktemp("journal") / "alice.journal"
    world = World(1)
    alice = record(world, "alice", path, groups=["CHAT"])
    bob, carol = world.node("bob", groups=["CHAT"]), world.node("carol")
    world.run_for(2.0)
    bob.shout("CHAT", "good morning")
    world.run_for(1.0)
    carol.stop()
    bob.whisper(alice, b"\x1b[31m")
    world.run_for(1.0)
    alice.stop()
    alice.recorder.close()
    return path


def zyre_replay(*arguments):
    return CliRunner().invoke(cli, ["replay", *map(str, arguments)])


def test_events_are_printed_with_their_times(journal):
    result = zyre_replay(journal)
    assert result.exit_code == 0
    lines = [line.split() for line in result.stdout.splitlines()]
    assert sorted(line[1] for line in lines) == ["enter", "enter", "exit", "join", "shout", "whisper"]
    assert [float(line[0]) for line in lines] == sorted(float(line[0]) for line in lines)
    assert "\x1b" not in result.stdout
    assert result.stderr.startswith("alice: 6 events from ")
    assert result.stderr.endswith("identical to the recording; the node stopped\n")


def test_json_has_the_time_of_the_recording_and_a_summary(journal):
    *events, summary = [json.loads(line) for line in zyre_replay(journal, "--json").stdout.splitlines()]
    assert summary["type"] == "replayed"
    assert summary["events"] == len(events) == 6
    assert summary["stopped"] is True
    assert all(event["time"].endswith("Z") and event["at"] >= 0 for event in events)


def test_events_can_be_filtered_by_peer_and_time(journal):
    everything = zyre_replay(journal).stdout.splitlines()
    of_bob = zyre_replay(journal, "--peer", "bob").stdout.splitlines()
    assert of_bob == [line for line in everything if " bob " in line]
    records = [json.loads(line) for line in zyre_replay(journal, "--json", "--peer", "bob").stdout.splitlines()]
    assert zyre_replay(journal, "--peer", records[0]["peer"][:8].lower()).stdout.splitlines() == of_bob
    early, late = zyre_replay(journal, "--to", 2.5), zyre_replay(journal, "--from", 2.5)
    assert early.stdout.splitlines() + late.stdout.splitlines() == everything
    assert early.stdout
    assert late.stdout


def test_inputs_are_listed_on_request(journal):
    result = zyre_replay(journal, "--inputs")
    assert result.exit_code == 0
    lines = result.stdout.splitlines()
    assert [lines[0].split()[1], lines[-1].split()[1]] == ["start", "farewell"]
    assert "good morning" in result.stdout
    assert "\x1b" not in result.stdout
    assert result.stderr == f"alice: {len(lines)} inputs, recorded by zyre {VERSION}\n"


def test_inputs_can_be_filtered_by_peer_and_time(journal):
    def listed(*options):
        return [json.loads(line) for line in zyre_replay(journal, "--inputs", "--json", *options).stdout.splitlines()]

    *inputs, summary = listed()
    assert (summary["type"], summary["inputs"], summary["version"]) == ("listed", len(inputs), VERSION)
    assert listed("--to", 2.5)[:-1] + listed("--from", 2.5)[:-1] == inputs
    received = [each for each in inputs if each["input"] == "receive_frames"]
    sender = received[0]["arguments"][0]
    assert listed("--peer", sender[:8].lower())[:-1] == [each for each in received if each["arguments"][0] == sender]


def test_another_version_lists_the_inputs_and_exits_with_code_3(journal, tmp_path, monkeypatch):
    inputs = zyre_replay(journal, "--inputs").stdout
    monkeypatch.setattr("zyre.sim.replay.VERSION", "99.0.0")
    result = zyre_replay(journal)
    assert (result.exit_code, result.stdout) == (3, inputs)
    assert f"recorded by zyre {VERSION}, and only that version" in result.stderr
    (tmp_path / "cut").write_bytes(journal.read_bytes()[:-7])
    assert f"recorded by zyre {VERSION}" in zyre_replay(tmp_path / "cut").stderr


def test_differing_events_exit_with_code_1(journal, monkeypatch):
    monkeypatch.setattr(Membership, "on_goodbye", lambda self, record: ())
    result = zyre_replay(journal)
    assert result.exit_code == 1
    assert "differ from" in result.stderr


def test_unreadable_journal_exits_with_code_3(journal, tmp_path):
    (tmp_path / "cut").write_bytes(journal.read_bytes()[:-7])
    (tmp_path / "foreign").write_text("hello")
    (tmp_path / "later").write_text("zyre journal 2\n")
    told = {"cut": "cut short", "foreign": "no journal", "later": "another version", "missing": "No such file"}
    for name, sentence in told.items():
        result = zyre_replay(tmp_path / name)
        assert result.exit_code == 3
        assert sentence in result.stderr
        assert len(result.stderr.splitlines()) == 1
    assert zyre_replay(tmp_path / "cut").stdout, "what can be replayed is shown"


@pytest.mark.slow
def test_a_full_disk_is_not_blamed_on_the_journal(journal):
    """Regression test: the message named the journal as the file that could not be read."""
    with open("/dev/full", "wb") as full:
        result = subprocess.run(
            [sys.executable, "-m", "zyre", "replay", str(journal)], stdout=full, stderr=subprocess.PIPE, check=False
        )
    assert (result.returncode, result.stderr) == (3, b"zyre: cannot write: No space left on device\n")
