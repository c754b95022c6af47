"""``zyre record`` and ``zyre play`` beside running nodes."""

import json

import pytest

import zyre
from tests.cli.command import Command, run, run_among
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre.recording.reading import Reader

pytestmark = pytest.mark.slow


def test_messages_are_recorded_and_played(path, place, port):
    with zyre.Node("cam", port=port, interface="lo", groups=["SENSORS"], headers={"role": "eye"}) as cam:
        with Command("record", path, "--count", 3, "--for", PATIENCE, *place) as recorder:
            expect(cam, zyre.Join, group="SENSORS")
            cam.shout("SENSORS", "one", b"\xff")
            cam.shout("SENSORS", "two")
            cam.whisper(next(iter(cam.peers)), "private")
            recorder.wait_for("recorded 3 messages")
            assert recorder.end() == (0, "")
        first, second, *_ = Reader(path)
        assert (first["format"], first["version"]) == ("zyre recording", 1)
        assert (second["name"], second["headers"], second["groups"]) == ("cam", {"role": "eye"}, ["SENSORS"])
        expect(cam, zyre.Exit)
        code, lines, error = run("play", path, "--speed", "max", "--to", "cam", "--timeout", PATIENCE, *place)
        assert (code, error) == (0, "")
        assert lines[0].startswith("sent 3 messages")
        assert expect(cam, zyre.Enter).headers["replayed"] == "night.jsonl"
        assert expect(cam, zyre.Shout).content == (b"one", b"\xff")
        assert expect(cam, zyre.Shout).content == (b"two",)
        assert expect(cam, zyre.Whisper).content == (b"private",)


@pytest.mark.parametrize("options", [(), ("--group", "zyre.*")])
def test_a_wildcard_also_records_groups_that_begin_like_those_of_zyre(path, place, port, options):
    with (
        zyre.Node("cam", port=port, interface="lo", groups=["zyre.demo"]) as cam,
        Command("record", path, *options, "--count", 1, "--for", PATIENCE, *place) as recorder,
    ):
        expect(cam, zyre.Join, group="zyre.demo")
        cam.shout("zyre.demo", "one")
        recorder.wait_for("recorded 1 message")


def test_a_recorder_is_no_member_of_a_shared_folder(path, place, port, tmp_path):
    (tmp_path / "photos").mkdir()
    with (
        zyre.Node("cam", port=port, interface="lo") as cam,
        cam.files.share(tmp_path / "photos", "photos") as folder,
        Command("record", path, "--for", PATIENCE, *place),
    ):
        until(lambda: cam.peers)
        cam.join("zyre.demo")  # the recorder sees this group after that of the folder
        expect(cam, zyre.Join, group="zyre.demo")
        assert folder.status.peers == ()


@pytest.mark.full
def test_a_killed_recorder_leaves_a_readable_file(path, place, port):
    with (
        zyre.Node("cam", port=port, interface="lo", groups=["SENSORS"]) as cam,
        Command("record", "--group", "SENS*", path, *place) as recorder,
    ):
        expect(cam, zyre.Join, group="SENSORS")
        for number in range(200):
            cam.shout("SENSORS", str(number))
        until(lambda: path.stat().st_size > 4000, "messages are in the file")
        recorder.process.kill()
        recorder.process.wait()
        reader = Reader(path)
        texts = [record["content"][0] for record in reader if record["type"] == "shout"]
        assert texts == [str(number) for number in range(len(texts))]
        assert texts
        assert reader.unreadable <= 1


@pytest.mark.full
def test_wrong_usage_is_explained(path, place):
    path.write_text("mine")
    for arguments, complaint in (
        (("record", path), "exists; --append continues it"),
        (("record",), "give one FILE"),
        (("record", "-"), "zyre listen --json"),
        (("record", "x", "--split", "much"), "is not a size"),
        (("play", path), "not a recording"),
        (("play", path, "--speed", "0"), "is not a speed"),
    ):
        code, _, error = run(*arguments, *place)
        assert (code, complaint in error) == (2, True), error
    assert path.read_text() == "mine"


@pytest.mark.full
def test_the_last_minute_of_all_nodes_is_collected(path, place, port):
    with (
        zyre.Node("cam", port=port, interface="lo", groups=["SENSORS"]) as cam,
        zyre.Node("hall", port=port, interface="lo", groups=["SENSORS"], extensions=()) as hall,
        zyre.Node("mute", port=port, interface="lo", config=zyre.NodeConfig(flight_recorder=False)),
    ):
        expect(cam, zyre.Join)
        hall.shout("SENSORS", "71")
        expect(cam, zyre.Shout)
        arguments = ("collect", path, "--next", 0, "--timeout", PATIENCE, "--json", *place)
        code, lines, error = run_among(3, *arguments)
        assert (code, error) == (0, "")
        found = {line["name"]: line["problem"] for line in map(json.loads, lines) if line["type"] == "node"}
        assert found == {
            "cam": "",
            "hall": "another implementation, without a flight recorder",
            "mute": "its flight recorder is turned off",
        }
        assert [record["content"] for record in Reader(path) if record["type"] == "shout"] == [["71"]]
    code, _, error = run("collect", path, "--timeout", 0.1, *place)
    assert code == 1
    assert "no nodes found" in error


@pytest.mark.full
def test_an_interrupted_recording_becomes_an_mcap_file(tmp_path, place, port):
    pytest.importorskip("mcap", reason="the extra mcap is not installed")
    path = tmp_path / "night.mcap"
    with (
        zyre.Node("cam", port=port, interface="lo", groups=["SENSORS"]) as cam,
        Command("record", "-o", path, *place) as recorder,
    ):
        expect(cam, zyre.Join, group="SENSORS")
        cam.shout("SENSORS", "71")
        until(lambda: '["71"]' in (tmp_path / "night.mcap.jsonl").read_text(), "the message is in the file")
        recorder.interrupt()
        recorder.wait_for("recorded 1 message")
        assert recorder.end() == (130, "")
    assert [record["content"] for record in Reader(path) if record["type"] == "shout"] == [["71"]]
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.full
def test_lines_that_are_left_from_a_killed_recording_can_be_saved(tmp_path):
    pytest.importorskip("mcap", reason="the extra mcap is not installed")
    left, path = tmp_path / "night.mcap.jsonl", tmp_path / "night.mcap"
    left.write_text('{"type": "shout", "time": "2026-12-21T10:00:00Z", "group": "SENSORS", "content": ["71"]}\n')
    code, _, error = run("record", path, "--interface", "lo")
    assert (code, f"zyre play {left} -o {path}" in " ".join(error.split())) == (2, True)
    assert run("play", left, "-o", path)[0] == 0
    assert [record["content"] for record in Reader(path)] == [["71"]]
