"""The protocol of the counters without a network: leases, changes, lost reports, and input that makes no sense."""

import json
import struct

import pytest
from hypothesis import given, strategies

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.vitals.reporter import PeerCounts, Reporter, Sample
from zyre.vitals.values import decode_values, encode_values
from zyre.vitals.viewer import Viewer
from zyre.vitals.wire import ANSWER, CODEC, DETAILS, LEASE, Echo, Report, Stop, Watch

NODE, VIEWER, PEER = (PeerId.parse(bytes([number]) * 16) for number in (1, 2, 3))

WATCH = Watch(0, 0.0)


class Node:
    """A reporter, and the counters that it measures."""

    def __init__(self):
        self.now = 100.0
        self.sent = self.received = self.measured = 0
        self.others = {"unread": 0, "losses": {}}
        self.reporter = Reporter(self.measure, lambda: self.now, lambda: 1.8e9 + self.now)

    def measure(self, with_details):
        self.measured += 1
        peers = {PEER: PeerCounts("direct", self.received, can_answer=True)}
        return Sample(self.sent, 9 * self.received, 8 * self.sent, self.now / 10, peers, dict(self.others))

    def ask(self, message=WATCH, peer=VIEWER):
        self.reporter.receive(peer, (CODEC.encode(message),), self.now)

    def advance(self, seconds=1.0):
        self.now += seconds
        self.reporter.handle_timeout(self.now)

    def reports(self):
        """The messages since the last call, with their counters."""
        found = [CODEC.decode(frames[0]) for _, frames in self.reporter.outbox]
        self.reporter.outbox.clear()
        return [(message.flags, decode_values(message.counters)) for message in found]


def viewing(clock=lambda: 0.0, system_time=lambda: 0.0):
    viewer = Viewer(clock, system_time)
    viewer.follow({NODE}, 0.0)
    return viewer


def tell(viewer, counters=b"{}", now=0.0, flags=0, asked=0.0, held=0.0, time=0.0):
    """Give the viewer a report of the node, and return what it knows then."""
    viewer.receive(NODE, (memoryview(CODEC.encode(Report(flags, asked, held, time, counters))),), now)
    return viewer.vitals(NODE)


def test_only_changes_are_reported_and_only_once_a_second():
    node = Node()
    node.ask()
    assert node.reports() == [(ANSWER, {"unread": 0, "losses": {}})]
    node.sent = node.received = 50
    node.advance(0.5)
    assert node.reports() == []
    node.advance(0.5)
    assert node.reports() == [
        (0, {"received_rate": 50, "sent_rate": 49, "bytes_received_rate": 450, "bytes_sent_rate": 400, "cpu": 0.1})
    ], "without the answer"
    node.others["unread"] = 7
    node.advance()
    idle = dict.fromkeys(("received_rate", "sent_rate", "bytes_received_rate", "bytes_sent_rate"), 0)
    assert node.reports() == [(0, idle | {"unread": 7})]
    node.advance(2.5)  # late, on a busy computer
    assert (node.reports(), node.reporter.next_timeout) == ([], node.now + 0.5)


def test_nothing_is_measured_without_a_viewer():
    node = Node()
    assert node.reporter.next_timeout == NEVER
    node.ask()
    node.ask(Stop())
    node.ask()
    for _ in range(100):
        node.advance()
    assert (node.measured, node.reporter.next_timeout) == (1 + LEASE, NEVER)


def test_the_wait_at_the_other_end_is_no_part_of_a_round_trip():
    node = Node()
    node.ask(Watch(DETAILS, 0.0))
    probe, answer = (CODEC.decode(frames[0]) for _, frames in node.reporter.outbox)
    assert answer.held == 0
    node.now += 0.51
    for peer, held in ((PEER, 0.5), (PEER, 0.9), (NODE, 0.5)):  # the others make no sense
        node.ask(Echo(probe.asked, held), peer)
    node.advance()
    *_, (_, (report,)) = node.reporter.outbox
    (link,) = decode_values(CODEC.decode(report).counters)["links"]
    assert link.round_trip == pytest.approx(0.01)


def test_many_viewers_do_not_overload_a_node():
    node = Node()
    for number in range(200):
        node.ask(peer=PeerId.parse(number.to_bytes(16, "big")))
    assert len(node.reports()) == 50
    assert node.measured == 1


def test_a_lost_report_is_corrected_by_the_next_answer():
    node, now = Node(), [0.0]
    viewer = viewing(lambda: now[0], lambda: 1.8e9)

    def exchange(is_lossy):
        for _, frames in viewer.outbox:
            node.reporter.receive(VIEWER, frames, node.now)
        for peer, frames in node.reporter.outbox:
            if peer == VIEWER and not is_lossy:
                viewer.receive(NODE, frames, now[0])
        viewer.outbox.clear()
        node.reporter.outbox.clear()

    exchange(is_lossy=False)
    node.others["unread"] = 9
    for second in range(7):
        node.advance()
        now[0] += 1
        viewer.handle_timeout(now[0])
        exchange(is_lossy=second < 3)
    assert viewer.vitals(NODE).unread == 9


def test_the_clock_is_compared_at_the_quickest_answer():
    now = [0.0]
    viewer = viewing(lambda: now[0], lambda: 1000.0 + now[0])
    for asked, there, back in (
        (0.0, 0.3, 0.1),
        (10.0, 0.01, 0.01),
        (20.0, 0.1, 0.5),
        (30.0, -0.2, 0.1),
    ):  # the last is senseless
        now[0] = asked + there + 5 + back
        vitals = tell(viewer, b"{}", now[0], ANSWER, asked, 5.0, 1000.0 + asked + there + 5 + 60)
    assert vitals.round_trip == pytest.approx(0.02)
    assert vitals.clock_offset == pytest.approx(60, abs=vitals.clock_error)
    assert vitals.clock_error == pytest.approx(0.01)


def test_a_process_that_stands_still_between_its_clocks_knows_the_error():
    now, pauses = [0.0], [3.0, 0.0]

    def system_time():
        now[0] += pauses.pop(0)
        return 1000.0 + now[0]

    viewer = viewing(lambda: now[0], system_time)
    for offset, error in ((-3.0, 3.005), (0.0, 0.005)):
        asked = now[0]
        now[0] += 0.01
        vitals = tell(viewer, b"{}", now[0], ANSWER, asked, 0.0, 1000.0 + asked + 0.005)
        assert (vitals.clock_offset, vitals.clock_error) == (pytest.approx(offset), pytest.approx(error))


def test_a_node_is_asked_each_second_at_first_and_has_no_rates_after_two_missing_answers():
    viewer, asked = viewing(), [0.0]
    for _ in range(4):
        tell(viewer, b'{"in": 7}', asked[-1], ANSWER, asked[-1])
        asked.append(viewer.next_timeout)
        viewer.handle_timeout(asked[-1])
    assert asked == [0, 1, 2, 3, 8]
    for now, rate in ((13, 7), (18, None)):
        viewer.handle_timeout(now)
        assert viewer.vitals(NODE).received_rate == rate


@pytest.mark.parametrize(
    "counters",
    [
        b"",
        b"[]",
        b"\xff",
        b"[" * 100_000,
        b'{"unread": -1}',
        b'{"unread": NaN}',
        b'{"unread": 1e999}',
        b'{"unread": 1%s}' % (b"0" * 400),  # too large for a float: it raised OverflowError
        b'{"unread": true}',
        b'{"leads": "STAGE"}',
        b'{"leads": [1]}',
        b'{"leads": ["' + b"x" * 256 + b'"]}',
        b'{"loss": []}',
        b'{"loss": {"missed": "many"}}',
        b'{"links": [["zz", null, "direct", 0, 0, 0, null]]}',
        b'{"links": [[]]}',
    ],
)
def test_senseless_counters_are_refused(counters):
    with pytest.raises(DecodeError):
        decode_values(counters)
    assert tell(viewing(), counters) is None


def test_senseless_messages_are_ignored():
    node, viewer = Node(), viewing()
    whole = CODEC.encode(Report(ANSWER, 1.0, 1.0, 1.0, b"{}"))
    nan = whole[:3] + struct.pack(">d", float("nan")) + whole[11:]
    for frame in [whole[:length] for length in range(len(whole) - 2)] + [b"\x02" + whole[1:], b"\x01\x63", nan]:
        node.reporter.receive(VIEWER, (frame,), 0.0)
        viewer.receive(NODE, (frame,), 0.0)
    viewer.receive(NODE, (CODEC.encode(WATCH),), 0.0)
    viewer.receive(PEER, (whole,), 0.0)  # it is not watched
    assert viewer.vitals(NODE) is None
    assert not node.reporter.outbox


VALUE = (
    strategies.none()
    | strategies.booleans()
    | strategies.floats()
    | strategies.integers()
    | strategies.text(max_size=5)
)
JSON = VALUE | strategies.lists(VALUE | strategies.lists(VALUE, max_size=7), max_size=3)


@given(strategies.dictionaries(strategies.sampled_from(["in", "loss", "leads", "cpu", "links", "version"]), JSON))
def test_any_counters_are_accepted_or_refused(counters):
    vitals = tell(viewing(), json.dumps(counters).encode())
    assert vitals is None or vitals.lost >= 0


@given(strategies.binary(max_size=60))
def test_any_message_is_accepted_or_ignored(octets):
    node = Node()
    node.reporter.receive(VIEWER, (b"\x01" + octets,), 0.0)
    assert len(node.reporter.outbox) <= 1


def test_the_largest_report_arrives_as_a_view():
    links = [[PEER, 0.001, "direct", 1, 2, 3, None]] * 10_000
    counters = {"links": links, "losses": dict.fromkeys(map(str, range(10_000)), 1), "leads": ["x" * 255]}
    viewer = viewing()
    viewer.open(NODE, 0.0)
    vitals = tell(viewer, encode_values(counters))
    assert (len(vitals.links), vitals.lost, vitals.leads) == (10_000, 10_000, ("x" * 255,))
    viewer.open(None, 0.0)
    assert not viewer.vitals(NODE).links


def test_later_versions_can_add_counters():
    known = json.loads(encode_values({"unread": 3}))
    assert decode_values(json.dumps(known | {"later": [1, 2]}).encode()) == {"unread": 3}
