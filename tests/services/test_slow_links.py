"""Slow is not lost: data cross a healthy connection once, and are repeated after a broken one.

Each case starts a transfer. It returns the number of bytes that must travel, and a check that they have arrived.
"""

from base64 import b64encode
from contextlib import suppress
from random import Random
from unittest.mock import patch

import pytest

import zyre
from tests.sim.recorded import record
from tests.support.slow_links import SlowLinks
from zyre.config import chosen_extensions
from zyre.core.messaging.delivery_reports import DeliveryReports
from zyre.eventlog.agreed.consensus import Role
from zyre.eventlog.service import EventLogs
from zyre.sim.replay import Replay
from zyre.testing import Lan

GROUP = "ROOM"


class Room:
    def __init__(self, lan, links, store=True, **options):
        self.lan, self.links = lan, links
        self.nodes = [lan.node(name, groups=[GROUP], store=store, **options) for name in "abc"]
        lan.run_for(3)

    def begin(self, is_ready=lambda: True):
        """Count bytes from the end of the preparation on."""
        self.lan.run_until(is_ready, 300)
        self.lan.run_for(5)
        self.links.bytes = 0


def messages(room, mode, count, size):
    sender, receiver, _ = room.nodes
    got = []

    def send():
        for _ in range(count):
            sender.whisper(receiver.uuid, bytes(size), mode=mode)
            room.lan.sleep(0.3)

    def has_arrived():
        with suppress(zyre.WouldBlock):
            got.extend(event for event in iter(receiver.recv_nowait, None) if isinstance(event, zyre.Whisper))
        return len(got) == count

    room.lan.spawn(send, on=sender)
    return count * size, has_arrived


def state(node):
    shared = node.state(GROUP)

    def write(number, size):
        noise = Random(number).randbytes  # states are compressed
        shared.update({f"{number} {part}": b64encode(noise(size // 5)).decode() for part in range(5)})

    return write, lambda: len(shared) // 5


def document(node):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    text = node.document("notes")["text"]
    return lambda number, size: text.insert(0, "x" * size + "!"), lambda: str(text).count("!")


def eventlog(node):
    log = node.eventlog(GROUP)
    return lambda number, size: log.append(bytes(size)), lambda: log._replica.history.records


def write(room, copy, count, size):
    for number in range(count):
        copy[0](number, size)
        room.lan.run_for(0.1)


def newcomer(room, service, count, size):
    first, second = map(service, room.nodes[:2])
    room.begin()
    write(room, first, count, size)
    room.begin(lambda: second[1]() == count)
    opened = []

    def open_it():
        for _ in range(10):
            with suppress(zyre.Timeout):  # a document waits for its content when it is opened
                return opened.append(service(room.nodes[2]))

    room.lan.spawn(open_it, on=room.nodes[2])
    return count * size, lambda: opened and opened[0][1]() == count


def weak_member(room, service, count, size):
    room.links.only = room.lan.sims(room.nodes[2])
    copies = list(map(service, room.nodes))
    room.begin()
    write(room, copies[0], count, size)
    return 2 * count * size, lambda: all(read() == count for _, read in copies)


def agreed(room, count, size):
    with patch.object(EventLogs, "_check_order"):  # simulated voters have no files
        logs = [node.eventlog(GROUP, order="agreed", size=3) for node in room.nodes]
    room.begin(lambda: all(log._replica.consensus.leader for log in logs))
    follower = next(log for log in logs if log._replica.consensus.role is Role.FOLLOWER)
    for _ in range(count):
        follower.append(bytes(size))
    return 3 * count * size, lambda: all(log._replica.history.records == count for log in logs)


def jobs(room, count, size):
    *issuers, worker = (node.jobs(GROUP) for node in room.nodes)
    tickets = [issuers[number % 2].put(bytes(size)) for number in range(count)]
    room.lan.spawn(worker.work, lambda job: room.lan.sleep(5))
    return count * size, lambda: all(ticket.finished for ticket in tickets)


CASES = {
    "pieces": (messages, None, 1, 3_000_000),
    **{mode: (messages, mode, 30, 100_000) for mode in ("reliable", "durable")},
    **{f"{mode} pieces": (messages, mode, 2, 1_500_000) for mode in ("reliable", "durable")},
    **{
        f"{service.__name__}, {case.__name__}, {count}": (case, service, count, 200_000)
        for service in (state, document, eventlog)
        for case in (newcomer, weak_member)
        for count in (2, 8)
    },
    "agreed": (agreed, 4, 300_000),
    "jobs": (jobs, 6, 400_000),
}


@pytest.fixture
def lan():
    """Without the simulator's checkers, which do not follow messages in pieces."""
    lan = Lan(checkers=())
    yield lan
    lan.close()


def finish(lan, has_arrived):
    for _ in range(300):
        lan.run_for(1)
        with suppress(zyre.Timeout):  # a first read waits only 30 s
            if has_arrived():
                return
    pytest.fail("the data have not arrived")


@pytest.mark.slow
@pytest.mark.parametrize("rate", [40_000, pytest.param(150_000, marks=pytest.mark.full)])
@pytest.mark.parametrize("name", CASES)
def test_data_cross_a_slow_link_once(lan, monkeypatch, name, rate):
    case, *arguments = CASES[name]
    links = SlowLinks(monkeypatch, rate)
    needed, has_arrived = case(Room(lan, links), *arguments)
    finish(lan, has_arrived)
    lan.run_for(20)
    assert 1 <= links.bytes / needed < 1.1


@pytest.mark.slow
@pytest.mark.parametrize("without", ["direct", pytest.param("nothing", marks=pytest.mark.full)])
@pytest.mark.parametrize("name", CASES)
def test_data_arrive_if_a_slow_link_breaks(lan, monkeypatch, name, without):
    case, *arguments = CASES[name]
    room = Room(lan, SlowLinks(monkeypatch, 100_000), extensions=set(chosen_extensions()) - {without} | {"durable"})
    _, has_arrived = case(room, *arguments)
    for seconds in (1.5, 3, 6):
        lan.run_for(seconds)
        for number in range(3):
            lan.reset(room.nodes[number], room.nodes[number - 1])
    finish(lan, has_arrived)


@pytest.mark.slow
def test_a_replay_asks_the_same_questions(lan, monkeypatch, tmp_path):
    """A journal names refused messages by their position among all sent ones."""
    asked, probe = [], DeliveryReports.probe
    monkeypatch.setattr(DeliveryReports, "probe", lambda part, peer: asked.append(part) or probe(part, peer))
    room = Room(lan, SlowLinks(monkeypatch, 40_000))
    simulated = record(lan.world, "recorded", tmp_path / "journal", groups=[GROUP])
    node = room.nodes[2] = lan._node_of(simulated, zyre.Node)
    finish(lan, newcomer(room, state, 2, 200_000)[1])
    write(room, state(node), 80, 10)
    simulated.recorder.close()
    recorded = asked.count(node._host.machine.delivery_reports)
    asked.clear()
    list(Replay(tmp_path / "journal"))
    assert len(asked) == recorded > 0


def test_a_long_timeout_of_stop_lets_the_last_writes_cross_without_a_warning(lan, monkeypatch, caplog):
    writer, reader, _ = Room(lan, SlowLinks(monkeypatch, 40_000), store=False).nodes  # a store would keep the writes
    written, read = writer.state(GROUP), reader.state(GROUP)
    lan.run_for(3)
    written.update({str(number): Random(number).randbytes(30_000) for number in range(10)})
    writer.stop(timeout=60)
    assert (len(read), caplog.messages) == (10, [])


def test_a_node_stops_when_its_last_frames_are_confirmed(lan, monkeypatch):
    """A real computer drops the rest of them when the peer writes to the closed socket."""
    sender, receiver, _ = Room(lan, SlowLinks(monkeypatch, 1_000_000)).nodes
    for _ in range(4):
        sender.whisper(receiver.uuid, bytes(50_000))
    sender.stop()
    assert sender.statistics().fates.delivered == 4
