"""A recorded failure happens again in the simulator."""

import subprocess
import sys

import pytest

import zyre
from tests.cli.command import run
from tests.support.nodes import expect, meeting
from zyre.recording import collect, simulate
from zyre.recording.records import header, iso_time
from zyre.recording.simulating import scenario_of
from zyre.support.event_json import json_line


def divide(node):
    """A program with a defect."""
    for event in node:
        if isinstance(event, zyre.Shout):
            node.shout("RESULTS", str(100 // int(event.content[0])))


PROCESS = """
import os, sys, zyre
from tests.recording.test_simulating import divide
with zyre.Node("divider", port=int(sys.argv[1]), interface="lo", groups=["TASKS"]) as node:
    try:
        divide(node)
    except ZeroDivisionError:
        os.abort()
"""


@pytest.mark.full
def test_a_real_crash_is_seen_again(path, port):
    with meeting("boss", "witness", port=port, groups=["RESULTS", "TASKS"]) as (boss, witness):
        process = subprocess.Popen([sys.executable, "-c", PROCESS, str(port)], stderr=subprocess.DEVNULL)
        expect(boss, zyre.Join, name="divider", group="TASKS")
        expect(witness, zyre.Join, name="divider", group="TASKS")
        for task in ("5", "20", "0"):
            boss.shout("TASKS", task)
        assert expect(boss, zyre.Exit).reason == "crashed"
        expect(witness, zyre.Exit)
        process.wait()
        collect(witness, path, following=0)
    with pytest.raises(ZeroDivisionError):
        simulate(path, {"divider": divide})
    lan = simulate(path)
    exits = [event for node in lan.world.nodes for event in node.events if isinstance(event, zyre.Exit)]
    assert {(event.name, event.reason) for event in exits} == {("divider", "crashed")}
    code, lines, error = run("sim", path, "--chart", 500)
    assert (code, error) == (0, "")
    assert any("Exit divider" in line for line in lines)


def at(seconds, kind, **record):
    return {"type": kind, "time": iso_time(1e9 + seconds), **record}


def test_a_partition_is_repeated(path):
    ann, ben = {"peer": "A" * 32, "name": "ann"}, {"peer": "B" * 32, "name": "ben"}

    def both(seconds, kind, **record):
        return [at(seconds, kind, node="ann", **ben, **record), at(seconds, kind, node="ben", **ann, **record)]

    nodes = [{"name": one["name"], "uuid": one["peer"]} for one in (ann, ben)]
    lines = [
        header(iso_time(1e9 - 60), ben["peer"], "ben", nodes=nodes),
        at(0, "state", node="ann", groups=["G"], headers={}),
        at(0, "state", node="ben", groups=["G"], headers={"x": "1"}),
        *both(0, "enter", present=True, groups=["G"]),
        at(1, "shout", node="ann", group="G", size=7, **ben),
        at(2, "whisper", node="ann", content=["hi"], **ben),
        *both(20, "exit", reason="expired"),
        *both(60, "enter", groups=["G"]),
    ]
    path.write_bytes(b"".join(map(json_line, lines)))
    shout, _, cut, _ = scenario_of(path).history.steps
    assert (shout.at, shout.fault.to) == (4.0, ""), "the nodes get 3 seconds to meet"
    assert (cut.at, cut.fault.seconds) == (13.0, 49.7), "a peer expires 10 s after the cut, and enters 0.3 s after it"
    lan = simulate(path)
    for node in lan.world.nodes:
        kinds = [type(event).__name__ for event in node.events]
        assert kinds.count("Exit") == 1
        assert kinds.count("Enter") == 2
        assert len(node.peers) == 1
        assert kinds.count("Whisper") == (node.name == "ann")
    with pytest.raises(zyre.UsageError, match="has no node 'cam'; it has: ann, ben"):
        simulate(path, {"cam": divide})


def test_a_plain_recording_is_simulated(path):
    peer = {"peer": "A" * 32, "name": "cam 2"}
    other = {"peer": "B" * 32, "name": "cam 3", "groups": ["G"]}
    lines = [
        header(iso_time(1e9), "C" * 32, "record"),
        at(0, "enter", present=True, headers={"role": "eye"}, groups=["G"], **peer),
        at(2, "enter", **other),
        at(2, "join", group="G", **other),
        at(3, "shout", group="G", content=["71"], **peer),
        at(4, "join", group="H", **peer),
        at(5, "leave", group="G", **peer),
        at(6, "updated", changed={"lens": "new"}, removed=["role"], **peer),
        at(6, "shout", group="G", content=["from a peer that never entered"], peer="D" * 32),
        at(7, "exit", reason="left", **peer),
    ]
    path.write_bytes(b"".join(map(json_line, lines)))
    events = next(node for node in simulate(path).world.nodes if node.name == "cam_3").events
    enter, *_, shout, join, leave, updated, reduced, end = events
    assert (enter.headers["role"], shout.content, join.group, leave.group) == ("eye", (b"71",), "H", "G")
    assert (updated.changed, reduced.removed, end.reason) == ({"lens": "new"}, {"role"}, "left")
    assert [step.at for step in scenario_of(path).history.steps] == pytest.approx([4.7, 6, 7, 8, 9, 9, 10])
    started = []
    simulate(path, dict.fromkeys(("cam_2", "cam_3"), lambda node: started.append(node.name)))
    assert started == ["cam_2", "cam_3"], "the second one starts later"
