"""The protocol of log lines in virtual time."""

import pytest

from tests.logs.network import Room, check, lines, missing
from zyre.identity import PeerId
from zyre.logs.machine import LogsMachine
from zyre.logs.merging import ClockOff
from zyre.logs.sender import LogSource
from zyre.logs.store import LineStore
from zyre.logs.wire import Request, decode, encode_request


def test_lines_of_many_nodes_are_merged_in_order():
    """Also in bursts, no line is swapped or missing."""
    room = Room()
    nodes = [room.source(f"node{number}") for number in range(5)]
    for node in nodes:
        for number in range(3):
            room.log(node, f"{node.name} {number}")
            room.run_for(0.01)
    viewer = room.viewer()
    room.run_for(3)
    assert len(lines(viewer)) == 15
    logged = {node.name: room.chatter(node, 200, 2) for node in nodes[:4]}
    viewer.seen.clear()
    room.run_for(4)
    assert check(room, viewer) == logged
    delays = [seen + 1.8e9 - entry.time for seen, entry in viewer.seen]
    assert max(delays) < 0.3
    assert {entry.order for _, entry in viewer.seen} == {"sure", "uncertain"}


@pytest.mark.full
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(1, 12))])
def test_lost_messages_slow_programs_and_sleep_lose_no_line_uncounted(seed):
    room = Room(seed, error=1e-3)
    room.loss = room.random.choice([0.0, 0.02, 0.2])
    nodes = [room.source(f"node{number}") for number in range(4)]
    viewer = room.viewer(last=100_000)
    expected = {node.name: room.chatter(node, room.random.choice([5, 200]), 25, size=800) for node in nodes}
    for _ in range(3):
        room.run_for(room.random.uniform(2, 6))
        match room.random.randrange(4):
            case 0:
                viewer.is_reading = False
                room.run_for(room.random.uniform(1, 9))
                viewer.is_reading = True
                room.read(viewer)
            case 1 if not viewer.is_asleep:
                room.pause(viewer, room.random.uniform(1, 20))
            case 2:
                room.cut([viewer], nodes[:2], unnoticed=10)
                room.run_for(room.random.uniform(1, 15))
                room.heal()
    room.loss = 0.0
    room.run_for(40)
    assert check(room, viewer) == expected


@pytest.mark.parametrize("is_ending", [False, True])
def test_lines_arrive_soon_after_a_connection_has_broken(is_ending):
    """The viewer hears of the end of a program's connection before it has read the program's last lines."""
    room = Room()
    node, viewer = room.source("node"), room.viewer()
    room.run_for(2.5)
    room.log(node, "node 0")
    node.service.source.send_last(node.now())
    if is_ending:
        viewer.service.messages_lost(node.peer, viewer.now())
        room.stop(node)
    else:
        room.reset(node, viewer)
    room.run_for(0.3)  # lines are held back for 0.2 s, to bring them into order
    assert len(lines(viewer)) == 1


def test_a_view_goes_on_after_all_unconfirmed_lines_were_lost():
    """The node waited for a confirmation, and the viewer for lines, until one of them ended."""
    room = Room()
    node, viewer = room.source("node"), room.viewer()
    room.run_for(3)
    room.cut(node, viewer, unnoticed=10)
    logged = room.chatter(node, 400, 4, size=1000)
    room.run_for(5)
    room.heal()
    room.run_for(3)
    assert check(room, viewer) == {"node": logged}


def test_a_busy_node_does_not_hide_a_quiet_one():
    room = Room()
    busy, quiet = room.source("busy"), room.source("quiet")
    viewer = room.viewer()
    room.run_for(2)
    expected = room.chatter(busy, 10_000, 1), room.chatter(quiet, 2, 1)
    room.run_for(3)
    places = check(room, viewer)
    assert (places["busy"], places.get("quiet", 0)) == expected
    assert missing(viewer, "busy") == 0


def test_a_hanging_node_delays_others_only_for_a_moment():
    room = Room()
    hanging, other = room.source("hanging"), room.source("other")
    viewer = room.viewer()
    room.run_for(2)
    room.chatter(hanging, 100, 1)
    room.chatter(other, 100, 8)
    room.run_for(0.5)
    room.pause(hanging, 7)
    room.run_for(12)
    check(room, viewer)
    delays = {entry.text: seen + 1.8e9 - entry.time for seen, entry in viewer.seen if entry.name == "other"}
    assert 1.5 < max(delays.values()) < 2.1
    assert sum(delay > 0.3 for delay in delays.values()) < 250
    assert {entry.order for entry in lines(viewer, "hanging")} >= {"late"}


def test_a_stopped_viewer_costs_bounded_memory_and_learns_what_is_missing():
    room = Room()
    node = room.source("cam2")
    viewer = room.viewer()
    room.run_for(2)
    viewer.is_reading = False
    logged = room.chatter(node, 2000, 8, size=500)
    for _ in range(16):
        room.run_for(0.5)
        (watch,) = node.service.source._watches.values()
        assert sum(line.size for _, line in watch.waiting) <= 1 << 20
    assert sum(len(one.stream.items) for one in viewer.view._nodes.values()) < 2500
    viewer.is_reading = True
    room.read(viewer)
    room.run_for(5)
    assert check(room, viewer) == {"cam2": logged}
    assert 5000 < missing(viewer, "cam2") < logged


def test_filters_are_applied_by_the_node():
    room = Room()
    node = room.source("cam2")
    room.source("hall")
    odd = room.source("odd [1]")
    for number in range(100):
        room.log(node, f"Line {number}", level=10 * (number % 5), logger="lens.motor" if number % 2 else "lensless")
    viewer = room.viewer(names=("CAM*",), level=30, logger="lens", text="lINe", last=3)
    arrived = []
    room.on_message = lambda sender, host, frames: host is viewer and arrived.append(sender.name)
    room.run_for(2)
    assert [entry.text for entry in lines(viewer)] == ["Line 89", "Line 93", "Line 99"]
    room.log(node, "line 103", level=30, logger="lens")
    room.log(node, "other", level=30, logger="lens")
    room.log(node, "line 104", level=20, logger="lens")
    room.run_for(1)
    assert [entry.text for entry in lines(viewer)[3:]] == ["line 103"]
    assert set(arrived) == {"cam2"}
    other = room.viewer(names=("odd [1]",))
    room.log(odd, "odd 0")
    room.run_for(3)
    assert [entry.text for entry in lines(other)] == ["odd 0"]


def test_levels_are_lowered_while_a_viewer_looks():
    room = Room()
    node = room.source("cam2")
    one, other = room.viewer(level=20), room.viewer(level=10)
    room.viewer(level=15, logger="lens")
    room.run_for(1)
    assert node.service.source.levels == {"": 10, "lens": 15}
    other.service.remove_view(1)
    room.run_for(1)
    assert node.service.source.levels == {"": 20, "lens": 15}
    room.run_for(550)
    assert node.service.source.levels == {"": 20, "lens": 15}
    room.run_for(100)
    assert node.service.source.levels == {}
    room.kill(one)
    room.run_for(20)
    assert len(node.service.source._watches) == 1


def test_nothing_is_sent_while_nobody_looks():
    room = Room()
    nodes = [room.source("cam2"), room.source("hall")]
    for node in nodes:
        room.chatter(node, 10, 20)
    room.run_for(10)
    assert room.messages == 0
    viewer = room.viewer()
    room.run_for(2)
    viewer.service.remove_view(1)
    room.run_for(1)
    sent = room.messages
    room.run_for(30)
    assert room.messages == sent
    assert node.service.next_timeout == float("inf")


def test_wrong_clocks_are_named():
    """Times are not corrected in silence: the offset is shown, also when a clock jumps."""
    room = Room()
    node = room.source("cam2", day_offset=-8.0)
    room.source("hall", day_offset=-4.9)
    viewer = room.viewer()
    viewer.day_offset = -5.0  # the cluster's time does not follow the time of day, so all may differ from it
    room.log(node, "cam2 0")
    room.run_for(3.1)
    assert lines(viewer)[0].local_time == lines(viewer)[0].time - 5
    node.day_offset = -5.0
    room.log(node, "cam2 1")
    room.run_for(1)
    remarks = [(entry.name, entry.seconds) for _, entry in viewer.seen if isinstance(entry, ClockOff)]
    assert remarks == [("cam2", -3.0), ("cam2", 0.0)]
    check(room, viewer)


def test_a_restarted_program_shows_all_its_lines():
    """Its numbers begin again, although the node may have kept its identity."""
    room = Room()
    node = room.source("cam2")
    viewer = room.viewer(last=1)
    expected = room.chatter(node, 50, 3)
    room.run_for(5)
    room.kill(node)
    room.run_for(2)
    assert check(room, viewer) == {"cam2": expected}
    viewer.seen.clear()
    again = room.restart_source(node)
    expected = room.chatter(again, 50, 3)
    room.run_for(5)
    assert check(room, viewer) == {"cam2": expected}


def test_a_node_that_stops_sends_its_last_lines_at_once():
    """These lines say why a program ends, and were never sent. A program that fails at once ended before new viewers
    could ask for its lines."""
    machine, viewer = LogsMachine(), PeerId.parse(bytes(15) + b"\1")
    store = LineStore(lambda: 0.0)
    machine.source = LogSource(store, lambda: None, machine.send)
    machine.peer_entered(viewer, "viewer", (), 0.0)
    assert not machine.has_undelivered(0.1)  # there is no line
    store.add(50, "CRITICAL", "lens", "no lens", None, "", 7)
    assert machine.has_undelivered(0.1)
    assert not machine.has_undelivered(0.5)  # it is no viewer
    machine.peer_entered(viewer, "viewer", (), 20.0)
    request = Request(1, 1, 0, 10, 0, 0, 10, 0.0, 0, "", "", True)
    machine.receive(viewer, (encode_request(request),), 20.1)
    assert not machine.has_undelivered(20.1)
    for text in ("giving up", "really"):  # the viewer has room for less than one line
        store.add(50, "CRITICAL", "lens", text, None, "", len(text))
    machine.outbox.clear()
    machine.source.send_last(20.1)
    batches = [decode(frames[0]) for _, frames in machine.outbox]
    assert [line.text for batch in batches for line in batch.lines] == ["giving up", "really"]
