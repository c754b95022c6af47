"""The flight recorders of all nodes, collected as one timeline."""

import json
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from unittest.mock import Mock

import pytest

import zyre
from tests.support.nodes import expect, meeting, until, unused_port
from tests.support.patience import PATIENCE
from zyre.engine.receiving.flight_recorder import LargeMessage, Segment
from zyre.engine.receiving.recent_warnings import LogLine
from zyre.flight.collector import Collector, Source
from zyre.flight.excerpts import records_of
from zyre.flight.reporter import Reporter
from zyre.flight.service import recording_of
from zyre.flight.wire import CODEC, Ask, Part
from zyre.identity import PeerId
from zyre.recording import Reader, collect
from zyre.recording.capture import Capture
from zyre.recording.merged_histories import History, labels_of, merge
from zyre.recording.records import moment_of
from zyre.services.runtime import runtime_of
from zyre.services.testing import Network

A, B = PeerId("A" * 32), PeerId("B" * 32)


def start_collector(network):
    """Ask all members for the last minute and the next 5 seconds, with a patience of 10 seconds."""
    peers = [member.peer for member in network.members]
    return network.add(lambda member: Collector(7, peers, 60.0, 5.0, 10.0, member.now()))


def test_answers_arrive_despite_losses_and_clocks_that_differ():
    network = Network(seed=5, loss=0.2)
    data = [network.random.randbytes(700_000) for _ in range(3)]
    # The next seconds are included: an answer that is finished earlier stays empty.
    members = [network.add(Reporter(lambda *_, one=one: lambda: one * (network.now >= 5.0))) for one in data]
    silent, own = network.add(Reporter(Mock()), late=1000.0), start_collector(network)
    network.run_for(60)
    assert network.messages < 200, "a node that still records is asked once a second"
    for member, sent in zip(members, data, strict=True):
        source = own.service.sources[member.peer]
        assert (bytes(source.data), source.is_complete) == (sent, True)
        local, error = source.local_time(member.now())
        assert abs(local - own.now()) <= error < 0.05
    source = own.service.sources[silent.peer]
    assert (source.has_answered, source.is_gone) == (False, True), "a node that never answers is given up"


def test_a_peer_cannot_hold_up_the_others():
    """One peer is never ready, one sends nothing, and one sends garbage."""

    class Odd(Reporter):
        def __init__(self, part, garbage=()):
            super().__init__(Mock())
            self.part, self.garbage = part, garbage

        def receive(self, peer, frames, now):
            ask = CODEC.decode(frames[0])
            self.send(peer, *self.garbage or (CODEC.encode(Part(ask.request, ask.number, now, *self.part)), b""))

    network = Network()
    for machine in (Odd((1.0, 0, 0)), Odd((0.0, 9, 0)), Odd((), (b"\2xyz",))):
        network.add(machine)
    collector = start_collector(network).service
    for seconds, gone in ((70, [False, True, True]), (10, [True, True, True])):  # a busy peer gets a minute more
        network.run_for(seconds)
        assert [source.is_gone for source in collector.sources.values()] == gone
    assert not any(source.is_complete for source in collector.sources.values())


def test_a_peer_is_given_up_when_it_leaves_or_after_the_patience():
    collector = Collector(7, [A, B], 60.0, 5.0, 10.0, 0.0)
    collector.peer_exited(A, 0.0)
    collector.handle_timeout(10.0)
    assert [peer for peer, _ in collector.outbox] == [B]
    collector.handle_timeout(collector.next_timeout)
    assert collector.is_over


def test_a_node_keeps_four_answers_for_ten_seconds_after_they_are_ready():
    reporter = Reporter(lambda peer, last: lambda: b"history")

    def ready_in(request, now):
        reporter.receive(A, (CODEC.encode(Ask(request, 1, 60.0, 5.0, 0)),), now)
        return CODEC.decode(reporter.outbox[-1][1][0]).ready_in

    assert [ready_in(request, 100.0) for request in range(5)] == [5.0, 5.0, 5.0, 5.0, 1.0], "the fifth must ask again"
    assert (ready_in(0, 105.0), reporter.outbox[-1][1][1]) == (0.0, b"history")
    assert [ready_in(4, now) for now in (114.9, 115.0)] == [1.0, 5.0]


def test_a_history_begins_with_the_state_at_the_requested_time():
    cam = {"peer": A, "name": "cam"}
    events = [
        zyre.Enter(address="", headers={"role": "eye", "lens": "old"}, groups=frozenset("A"), **cam),
        zyre.Enter(B, "gone", "", {}),
        zyre.Join(group="B", **cam),
        zyre.Leave(group="A", **cam),
        zyre.Updated(changed={"lens": "new"}, removed=frozenset({"role"}), **cam),
        zyre.Exit(B, "gone", "left"),
        zyre.Join(group="C", **cam),
    ]
    entries = [(float(time), [event]) for time, event in enumerate(events)]
    entries.append((7.0, [LargeMessage("Whisper", A, "cam", "", b"secret", 99_999)]))
    first = Segment(0.0, (), frozenset(("ROOM",)), {}, None, entries[:5])
    segments = first, replace(first, started=5.0, counters=Mock(), entries=entries[5:])
    warnings = [LogLine(time, "WARNING", "lens", "hot") for time in (5.0, 6.0)]
    own, peer, warning, join, large = records_of(segments, warnings, 5.0, lambda *_: False, is_private=False)
    assert (own["type"], own["groups"], own["time"]) == ("state", ["ROOM"], 5.0)
    assert (peer["name"], peer["groups"], peer["headers"]) == ("cam", ["B"], {"lens": "new"})
    assert (warning["text"], warning["time"], join["group"], join["time"]) == ("hot", 6.0, "C", 6.0)
    assert large == {"type": "whisper", "time": 7.0, "peer": A, "name": "cam", "size": 99_999}


def test_lines_of_one_node_never_change_places():
    def source(peer, offset, times):
        one = Source(peer, 0.0)
        one.clock.add(offset - 0.001, offset + 0.001, 100.0)
        lines = [json.dumps({"type": "x", "time": offset + time, "n": number}) for number, time in enumerate(times)]
        damaged = ["{damaged", "[]", '{"type": 1}', '{"type": "x", "time": -1.0}']
        one.data += zlib.compress("\n".join([*lines, *damaged, ""]).encode())
        return one

    labels = labels_of([("cam", A), ("cam", B)])
    histories = map(History, labels, (source(A, 5.0, [10.0, 9.0, 30.0]), source(B, -5.0, [9.5, 20.0])))
    records = list(merge(list(histories), 1e9, 0.5))
    assert all(0.5 < record["error"] < 0.6 for record in records), "both errors count"
    merged = [(record["node"], record["n"]) for record in records]
    assert merged == [("cam#BBBBBB", 0), ("cam#AAAAAA", 0), ("cam#AAAAAA", 1), ("cam#BBBBBB", 1), ("cam#AAAAAA", 2)]


def test_a_recorder_joins_the_groups_that_match():
    options = {"port": unused_port(), "interface": "lo"}
    with zyre.Node("recorder", **options) as node, zyre.Node("cam", groups=["SENSORS", "OTHER"], **options) as cam:
        capture = Capture(node, ["SENS*"])
        (enter,) = capture.records([expect(node, zyre.Enter)])
        expect(cam, zyre.Join, group="SENSORS")
        cam.shout("SENSORS", "71")
        shout, _ = capture.records([expect(node, zyre.Shout)] * 2)
        for node._host.event_queue.dropped, missing in ((3, 3), (5, 2)):
            assert [record["messages"] for record in capture.records([])] == [missing]
    assert (enter["type"], shout["type"], shout["content"], node.groups) == ("enter", "shout", ["71"], {"SENSORS"})
    assert moment_of(shout) == pytest.approx(time.time(), abs=3600)
    assert (capture.events, capture.messages, capture.lost) == (1, 2, 5)


@pytest.mark.slow
def test_the_state_comes_first_and_the_next_seconds_are_included(path):
    """ros2/rosbag2#1886: a snapshot without the state is useless. ros2/rosbag2#900: seconds before and after."""
    with meeting("alice", "bob", groups=["CAMS"], headers={"role": "eye"}) as (alice, bob):
        alice.shout("CAMS", "before")
        alice.whisper(bob, "private")
        expect(bob, zyre.Whisper)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(collect, alice, path, last=0.0, following=3.0)
            until(lambda: "recording" in runtime_of(bob).services, "bob was asked")
            until(lambda: recording_of(bob)._machines[0]._answers, "bob has begun his answer")
            alice.shout("CAMS", "after")
    collected = future.result()
    assert [(one.name, one.problem) for one in collected.nodes] == [("bob", ""), ("alice", "")]
    records = list(Reader(path))
    assert len(records) == collected.lines
    ours = [record for record in records if record.get("node") == "bob"]
    assert [record["type"] for record in ours] == ["state", "enter", "shout", "counters"]
    assert (ours[0]["groups"], ours[1]["headers"], ours[2]["content"]) == (["CAMS"], {"role": "eye"}, ["after"])
    assert all(0 < record["error"] < PATIENCE for record in ours)
    assert ours[3]["messages_received"] > 0
    with pytest.raises(zyre.UsageError, match="exists already"):
        collect(alice, path)


@pytest.mark.parametrize(
    ("options", "texts"),
    [
        ({"open": True}, ["shout of asking"]),
        ({}, ["shout of asking", "whisper of asking"]),
        pytest.param(
            {"secret": "open sesame, and five more words"},
            ["shout of asking", "whisper of asking"],
            marks=pytest.mark.slow,
        ),
    ],
    ids=["stranger", "paired", "secured"],
)
def test_private_nodes_and_whispers_keep_their_text(path, options, texts, monkeypatch):
    options |= {"port": unused_port(), "interface": "lo", "groups": ["G"]}
    asking = zyre.Node("asking", **options)
    if "open" in options:
        monkeypatch.setenv("ZYRE_PAIRINGS", str(path.with_name("pairings")))
    with (
        asking,
        zyre.Node("bob", **options) as bob,
        zyre.Node("shy", private=True, **options) as shy,
        zyre.Node("off", config=zyre.NodeConfig(flight_recorder=False), **options) as off,
    ):
        for node in (asking, bob, shy, off):
            until(lambda node=node: len(node.peers_in("G")) == 3, "all have met")
        for node in (asking, shy):
            node.shout("G", f"shout of {node.name}")
            node.whisper(bob, f"whisper of {node.name}")
        bob.shout("G", "shout of bob")
        for _ in range(4):
            expect(bob, (zyre.Shout, zyre.Whisper))
        expect(shy, zyre.Shout, name="bob")
        bob._host.flight_recorder._on_alarm()  # the messages are in an earlier segment now
        found = collect(asking, path, last=600, following=0, timeout=PATIENCE, include_self=False)
    assert {one.name: one.private for one in found.nodes} == {"bob": False, "shy": True, "off": False}
    assert [(one.name, one.problem) for one in found.missing] == [("off", "its flight recorder is turned off")]
    first, *records = reader = Reader(path)
    assert reader.is_plain
    assert moment_of(first) + 600 == pytest.approx(moment_of(records[-1]), abs=300), "the requested begin"
    assert moment_of(records[-1]) == pytest.approx(time.time(), abs=300)
    kinds = {record["type"] for record in records if record["node"] == "shy"}
    assert kinds & {"enter", "shout", "whisper", "log"} == {"enter"}
    assert [text for record in records for text in record.get("content", ())] == texts
