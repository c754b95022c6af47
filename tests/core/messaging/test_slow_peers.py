"""Messages that wait for a slow peer: their order, the messages that pass them, and the warning."""

import pytest

import zyre
from tests.newest.test_real_nodes import contents, film, frame
from tests.support.extensions import without
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.peers.congestion import CongestionWindow
from zyre.core.peers.outqueue import OutQueue, Waiting
from zyre.requests.wire import MAGIC
from zyre.wire import zre

SIZE = 300_000


def pair(lan, mode="lossless", **options):
    camera, viewer = (
        lan.node("camera", config=zyre.NodeConfig(mode=mode)),
        lan.node("viewer", groups=["camera"], **options),
    )
    lan.settle()
    film(camera, 1)
    lan.run_for(3)
    contents(viewer)
    return camera, viewer


def heads(viewer):
    return [content[:5] for content in contents(viewer)]


def frames(*numbers):
    return [frame(number)[:5] for number in range(*numbers)]


@pytest.mark.parametrize("left_out", [(), ("direct",)], ids=["direct", "zeromq"])
def test_requests_pass_old_frames_in_their_order(lan, left_out):
    camera, viewer = pair(lan, extensions=without(*left_out))
    lan.stall(viewer, 2)
    film(camera, 20, SIZE)
    camera.whisper(viewer, "plain")
    camera.whisper(viewer, MAGIC + b"1", mode="best_effort")  # as requests are sent
    lan.run_for(1.5)
    camera.shout("camera", MAGIC + b"2", mode="best_effort")
    assert thaw(freeze(camera._host.machine)).directory.by_id[viewer.uuid].lag.is_late
    lan.run_for(2)
    assert heads(viewer) == [*frames(2), MAGIC + b"1", MAGIC + b"2", *frames(2, 20), b"plain"]


@pytest.mark.parametrize(
    ("last", "mode"),
    [(MAGIC, "best_effort"), (b"done", "reliable"), (b"large" * 400_000, None)],
    ids=["request", "reliable", "large"],
)
def test_nothing_passes_a_burst_on_a_quick_link(lan, last, mode):
    camera, viewer = pair(lan)
    camera.whisper(viewer, "first", mode="reliable").wait(5)
    film(camera, 20, SIZE)
    camera.whisper(viewer, last, mode=mode)
    lan.run_for(2)
    assert heads(viewer) == [b"first", *frames(20), last[:5]]


def test_the_promised_bytes_are_accepted_at_once_and_outlast_the_stop(lan):
    camera, viewer = pair(lan)
    lan.stall(viewer, 1)
    for number in range(count := zyre.Limits().link_bytes // SIZE):
        camera.shout_nowait("camera", frame(number, SIZE))
    camera.stop()
    lan.run_for(2)
    assert heads(viewer) == frames(count)


def test_a_burst_may_fill_the_event_queue_of_a_busy_program(lan):
    camera, viewer = pair(lan)
    for number in range(60):
        camera.shout_nowait("camera", frame(number, 1_000_000))
        lan.run_for(0.005)
    arrived = heads(viewer)
    lan.run_for(1)
    assert arrived + heads(viewer) == frames(60)


@pytest.mark.parametrize("size", [SIZE, 2_000_000])
@pytest.mark.parametrize(("seconds", "live", "count"), [(2, False, 0), (7, False, 1), (7, True, 0)])
def test_one_warning_names_the_peer_and_the_argument(lan, size, seconds, live, count):
    camera, viewer = pair(lan, "best_effort")
    warnings = []
    camera._host.driver._warn = warnings.append
    camera.group("camera", live=live)
    for _ in range(2):
        lan.stall(viewer, seconds)
        film(camera, 6, size)
        lan.run_for(12)
    assert ["'viewer'" in text and "group('camera', live=True)" in text for text in warnings] == [True] * count
    assert camera._host.machine.directory.by_id[viewer.uuid].lag is None


def test_a_refused_request_for_a_report_is_repeated_when_the_link_has_room(lan):
    camera, viewer = pair(lan)
    machine = camera._host.machine
    delivery, record = machine._delivery, machine.directory.by_id[viewer.uuid]
    delivery._request_report(record)
    (question,) = machine.take_effects()
    delivery.on_blocked(record, question.frames)
    delivery.on_writable(record)
    assert machine.effects == [question]
    camera._host.driver._settle()


def test_urgent_messages_do_not_starve_the_others():
    queue, limits = OutQueue(), zyre.Limits()
    for is_urgent in (False, False, True, True, True):
        queue.add(Waiting(zre.WHISPER, b"", (), 1, limits.chunk_window, is_urgent))
    assert [len(queue.take_urgent(limits)) for _ in range(2)] == [1, 0]
    queue.take(1)
    assert len(queue.take_urgent(limits)) == 1


@pytest.mark.parametrize(("rate", "latency"), [(3e5, 0.04), (5e6, 0.006), (6e6, 0.08), (2e6, 0.6), (1e7, 0.001)])
def test_the_pace_keeps_a_link_full_and_its_queue_short(rate, latency):
    pace, size, answers = CongestionWindow(), 50_000, []
    now = free_at = 0.0
    for number in range(1, 3001):
        while pace.available <= 0:
            now, messages = answers.pop(0)
            pace.on_report(messages, now, is_complete=False)
        if number > 1000:
            assert 0 <= free_at - now < 1.5
        free_at = max(free_at, now) + size / rate
        pace.sent += size
        if pace.needs_sample:
            pace.begin_sample(number)
            pace.set_start_time(now)
            answers.append((free_at + latency, number))
