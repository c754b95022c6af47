"""The messages of bridges, their queue, and the choice of a route."""

from collections import deque
from itertools import count
from unittest.mock import Mock, PropertyMock

import pytest
from hypothesis import given
from hypothesis import strategies as st

import zyre
from zyre.bridge import wire
from zyre.bridge.equal_shouts import EqualShouts
from zyre.bridge.flow_control import CongestionWindow
from zyre.bridge.outbox import Outbox, Urgency
from zyre.bridge.relay import SiteStatus
from zyre.bridge.route import Crossing, Selection, claim_of, offered, returns
from zyre.bridge.site import Site
from zyre.bridge.wire import MAX_PART_BYTES, FarPeer, Gone, Hello, Part, Received, Shout, Whisper, decode, encode
from zyre.cli.messages.bridge import _follow
from zyre.core.guests.retransmission import ShoutNumbers
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.requests.wire import MAGIC
from zyre.roster import Peer
from zyre.wire.guests import ROUTE_HEADER
from zyre.wire.services import MARK

A, B = PeerId("0A" * 16), PeerId("0B" * 16)
SHOUT = encode(Shout(A, "G", (b"hello",)))

MESSAGES = [
    Hello(1, A, b"s" * 16, "office", ("lab-*", "*"), b"k" * 16, 7, ("in",), ()),
    Received(2**40),
    FarPeer(3, A, "größe", {"role": "camera"}, ("G", "H"), (A, B)),
    Gone(4, A, False),
    Whisper(A, B, (b"", b"x"), 2**50),
    Shout(A, "G", (b"x" * 1000,)),
    Part(True, b"data"),
    wire.COMPLETE,
    wire.BYE,
]


@pytest.mark.parametrize("message", MESSAGES, ids=lambda message: type(message).__name__)
def test_messages_survive_encoding(message):
    assert decode(encode(message)) == message
    for end in range(1, len(encode(message)) if not isinstance(message, Part) else 2):
        with pytest.raises(DecodeError):
            decode(encode(message)[:end])


@given(st.binary(max_size=200))
def test_any_bytes_are_a_message_or_an_error(data):
    try:
        decode(data)
    except DecodeError:
        pass


def test_an_unknown_message_is_ignored():
    assert decode(b"\xff\x00") is None


def sent(outbox):
    return list(iter(outbox.next, None))


def test_membership_overtakes_messages_and_these_overtake_long_ones():
    outbox = Outbox()
    long = encode(Shout(A, "G", (b"x" * 3 * MAX_PART_BYTES,)))
    outbox.put(long, Urgency.MESSAGE)
    outbox.put(encode(MESSAGES[4]), Urgency.MESSAGE)
    outbox.put(encode(MESSAGES[2]), Urgency.MEMBERSHIP)
    first, second, *parts = sent(outbox)
    assert [first, second] == [encode(MESSAGES[2]), encode(MESSAGES[4])]
    assert list(wire.join(parts)) == [long]


def test_what_was_not_confirmed_is_repeated_in_order():
    outbox = Outbox()
    messages = [encode(Shout(A, "G", (b"%d" % number,))) for number in range(5)]
    for message in messages:
        outbox.put(message, Urgency.MESSAGE)
    assert sent(outbox) == messages
    outbox.confirm(2)
    outbox.resume(3)
    assert sent(outbox) == messages[3:]
    outbox.resume(3)
    assert outbox.next() == messages[3]
    outbox.confirm(5)
    assert (outbox.confirmed, outbox.last_sent) == (4, 4), "the last one was not sent on this connection"
    outbox.resume(4)
    assert sent(outbox) == messages[4:]
    outbox.confirm(5)
    assert (outbox.size, outbox.dropped, outbox.lost) == (0, 0, 0)


def test_a_full_queue_drops_messages_and_counts_them():
    outbox = Outbox(capacity=100)
    for size, is_accepted, is_half_full in ((50, True, False), (50, True, True), (1, False, True)):
        assert (outbox.put(b"\x06" * size, Urgency.MESSAGE), outbox.is_half_full) == (is_accepted, is_half_full)
    assert outbox.put(b"\x03" + b"x" * 80, Urgency.MEMBERSHIP), "membership is never dropped"
    assert outbox.dropped == 1


def test_the_longest_messages_that_are_sent_whole_and_in_parts(monkeypatch):
    monkeypatch.setattr("zyre.bridge.outbox.MAX_MESSAGE_BYTES", 2 * MAX_PART_BYTES)
    for size, parts in (
        (MAX_PART_BYTES, [MAX_PART_BYTES]),
        (2 * MAX_PART_BYTES, [MAX_PART_BYTES + 2] * 2),
        (2 * MAX_PART_BYTES + 1, []),
    ):
        outbox = Outbox()
        outbox.put(b"\x06" * size, Urgency.MESSAGE)
        assert (outbox.has_long, list(map(len, sent(outbox)))) == (len(parts) > 1, parts)


def test_another_bridge_gets_the_messages_that_wait():
    outbox = Outbox()
    messages = [encode(Shout(A, "G", (b"x" * size,))) for size in (1, 2 * MAX_PART_BYTES, 3, 3 * MAX_PART_BYTES)]
    outbox.put(encode(MESSAGES[2]), Urgency.MEMBERSHIP)
    for message in messages:
        outbox.put(message, Urgency.MESSAGE)
    for _ in range(4):  # the last one is the first part of the long message
        outbox.next()
    assert sorted(outbox.take_messages()) == sorted(messages)
    assert (outbox.size, outbox.next()) == (0, None)


def test_collected_messages_are_sent_in_the_order_of_their_numbers():
    outbox = Outbox()
    earlier, *collected = (encode(Shout(A, "G", (b"hello",), 2**62 + number)) for number in (9, 3, 1, 2))
    gone = encode(Gone(1, A, False))
    outbox.put(earlier, Urgency.MESSAGE)
    outbox.is_collecting = True
    for message in (gone, *collected):
        outbox.put(message, Urgency.MESSAGE)
    assert sent(outbox) == [earlier]
    third, first, second = collected
    assert outbox.sort(lambda encoded: encoded != second) == 1
    assert sent(outbox) == [first, third, gone], "the sender leaves after its messages"
    outbox.confirm(4)
    assert outbox.size == 0


ALL = Selection(("*",))


def test_groups_cross_if_both_sides_name_them():
    crossing = Crossing(Selection(("lab-*", "chat", "zyre.*")), ALL)
    assert [crossing.there(group) for group in ("lab-1", "chat", "private", "zyre.x")] == ["lab-1", "chat", None, None]
    assert not Crossing(Selection(("a",)), Selection(("b",))).admits("a")
    folders = Selection(("zyre.share/p*",))
    assert Crossing(folders, folders).admits("zyre.share/photos")
    assert not Crossing(folders, ALL).admits("zyre.share/photos"), "a folder must be named at both sides"


def test_groups_can_cross_in_one_direction():
    here, there = Crossing(Selection(outgoing=("news",)), ALL), Crossing(ALL, Selection(outgoing=("news",)))
    assert (here.directions("news"), there.directions("news")) == ((True, False), (False, True))
    assert not Crossing(Selection(outgoing=("news",)), Selection(outgoing=("news",))).admits("news")


def test_groups_of_the_other_site_can_have_a_prefix():
    crossing = Crossing(ALL, ALL, "home/")
    assert (crossing.here("lab"), crossing.there("home/lab"), crossing.there("lab")) == ("home/lab", "lab", None)
    assert crossing.here("x" * 255) is None, "the longer name is too long for a group"


def test_a_shout_has_the_same_number_at_all_gateways():
    one, other = (PeerId(f"{number:032X}") for number in (1, 2))
    counter = count(1)
    numbers = ShoutNumbers(lambda *message: next(counter))
    shouts = [(b"a",), (b"b",)]
    twice = [*shouts, *shouts]  # the same objects again
    assert [numbers.number_of("G", content, one) for content in twice] == [1, 2, 3, 4]
    assert [numbers.number_of("G", content, other) for content in twice] == [1, 2, 3, 4]
    assert numbers.number_of("H", shouts[0], one) == 5
    numbers.take_back("H", shouts[0], one)
    numbers.age()
    assert numbers.number_of("H", shouts[0], one) == 5, "also after a long wait for a full queue"


def test_the_shortest_route_wins_and_both_directions_agree():
    ids = [PeerId(f"{number:032X}") for number in range(6)]
    direct, other, detour = (ids[0], ids[1]), (ids[2], ids[3]), (*ids[2:4], *ids[4:6])
    assert claim_of(()) > max(claim_of(direct), claim_of(other)) > claim_of(detour)
    assert claim_of(direct) != claim_of(other)
    assert claim_of(detour) == claim_of(tuple(reversed(detour)))


@pytest.mark.parametrize(("connections", "known", "is_offered"), [(7, 8, True), (8, 9, False), (2, 2, False)])
def test_a_peer_is_offered_on_a_shorter_route_of_at_most_8_connections(connections, known, is_offered):
    route = tuple(f"{number:032X}" for number in range(18))
    peer = Peer(A, "alice", "", {ROUTE_HEADER: " ".join(route[: 2 * connections])}, frozenset("G"), "gateway")
    described = {A: FarPeer(1, A, "alice", {}, ("G",), route[: 2 * known])}
    found = offered([peer], Crossing(ALL, ALL).there, talkers=(), far=B, described=described)
    assert list(found.values()) == [FarPeer(0, A, "alice", {}, ("G",), route[: 2 * connections])] * is_offered
    assert [returns(described[A], here.__eq__) for here in (A, route[1], B)] == [True, True, False]


def connected_sites():
    one, other = (Site(bridge, "bridge", ALL, lambda: b"s" * 16) for bridge in (A, B))
    hellos = other.hello(), one.hello()
    one.begin(hellos[0])
    other.begin(hellos[1])
    return one, other


def test_each_part_and_each_64th_message_is_confirmed_at_once():
    (site, _), confirmed = connected_sites(), []
    for encoded in [encode(Part(False, b"x"))] + 130 * [SHOUT]:
        site.receive(encoded)
        if confirmation := site.confirmation():
            confirmed.append(decode(confirmation).total)
    assert confirmed == [1, 65, 129]


def test_outdated_and_unwanted_messages_of_the_other_bridge_are_ignored():
    site, _ = connected_sites()
    site.crossing = Crossing(Selection(outgoing=("G",)), ALL)
    for message in (Gone(1, B, False), FarPeer(3, A, "a", {}, (), ()), Gone(2, A, False), decode(SHOUT)):
        assert site.receive(encode(message)) is None
    assert list(site.peers) == [A]


def test_another_bridge_cannot_fill_the_memory(monkeypatch):
    monkeypatch.setattr("zyre.bridge.site.MAX_PEERS", 1)
    monkeypatch.setattr("zyre.bridge.site.MAX_MESSAGE_BYTES", 10)
    site, _ = connected_sites()
    for peer, name in ((A, "a"), (B, "b"), (A, "c")):
        site.receive(encode(FarPeer(1, peer, name, {}, (), ())))
    site.receive(encode(Part(False, bytes(10))))
    assert [peer.name for peer in site.peers.values()] == ["c"]
    with pytest.raises(DecodeError, match="without an end"):
        site.receive(encode(Part(False, b"x")))


def test_a_long_message_begins_again_when_the_other_bridge_has_restarted():
    outbox = Outbox()
    long, short = encode(Shout(A, "G", (b"x" * 3 * MAX_PART_BYTES,))), encode(Shout(A, "H", (b"x",)))
    outbox.put(long, Urgency.MESSAGE)
    outbox.put(short, Urgency.MESSAGE)
    assert outbox.next() == short
    outbox.next()
    outbox.restart()
    assert outbox.lost == 1, "the short one"
    assert list(wire.join(sent(outbox))) == [long]
    outbox.confirm(100)
    assert outbox.size == 0


def test_long_messages_displace_no_short_ones():
    """ros-foxglove-bridge#174: large images push out a rare state message."""
    outbox = Outbox(capacity=1000)
    long, short = encode(Shout(A, "G", (b"x" * 2 * MAX_PART_BYTES,))), encode(Shout(A, "G", (b"x",)))
    assert outbox.put(long, Urgency.MESSAGE), "a single one may be longer than the queue"
    assert [outbox.put(long, Urgency.MESSAGE), outbox.put(short, Urgency.MESSAGE)] == [False, True]
    assert outbox.put(encode(Gone(1, A, False)) + bytes(2000), Urgency.MESSAGE), "it is no whisper or shout"


def test_many_photos_that_are_sent_together_have_room():
    """Regression test: of 60 messages with 1 MB, 52 were lost on a fast line."""
    outbox, photo = Outbox(), encode(Shout(A, "G", (bytes(1_000_000),)))
    assert all(outbox.put(photo, Urgency.MESSAGE) for _ in range(60))


@pytest.mark.parametrize(("rate", "delay"), [(125_000, 0.01), (125_000, 0.2), (12_500_000, 0.02)])
def test_long_messages_fill_a_line_but_not_its_queue(rate, delay):
    """The line has a rate in bytes per second, a delay, and an endless queue."""
    pace, now, free_at = CongestionWindow(0.0), 0.0, 0.0
    arrivals, under_way, number, confirmed, queues = deque(), 0, 0, 0, []
    while now < 60:
        while under_way < pace.window:
            number += 1
            pace.sent(number, now)
            free_at = max(now, free_at) + pace.piece / rate
            arrivals.append((free_at + 2 * delay, pace.piece))
            under_way += pace.piece
        queues.append(free_at - now)
        now, size = arrivals.popleft()
        under_way, confirmed = under_way - size, confirmed + size
        pace.confirmed(number - len(arrivals), now)
    assert sorted(queues)[len(queues) * 95 // 100] < 0.15
    assert confirmed > 0.5 * rate * 60


def test_parts_of_long_messages_are_short_at_a_low_rate():
    """Regression test: with rate=100_000, a short message waited up to 0.65 s for one part of a long one."""
    pace = CongestionWindow(0.0)
    pace.window = 4 << 20
    assert pace.piece == MAX_PART_BYTES
    pace.rate = 100_000
    assert pace.piece == 3000


def test_the_command_tells_bridges_with_the_same_name_apart():
    sites = [SiteStatus("pi", True, peers, ("G",), 0, 0, bridge=str(peers)) for peers in (1, 2)]
    node, trunk, output = Mock(), Mock(sites=sites, code=None, problem="", is_refused=False), Mock()
    type(trunk).is_closed = PropertyMock(side_effect=[False, False, True])
    node.recv_nowait.side_effect = 5 * [None] + 2 * [zyre.WouldBlock]
    _follow(node, trunk, output, None)
    printed = [call.args[1] for call in output.result.call_args_list]
    assert printed == ["pi: 1 peer, 1 group cross: G", "pi: 2 peers, 1 group cross: G"]
    assert node.recv_nowait.call_count == 7, "messages of joined groups do not fill the memory"


def test_copies_without_a_number_are_counted_for_each_way(monkeypatch):
    monkeypatch.setattr("zyre.bridge.equal_shouts._MAX_REMEMBERED_SHOUTS", 3)
    shouts, shout = EqualShouts(), Shout(A, "G", (b"open",))
    assert [shouts.is_copy(shout, way, 0, 1) for way in "aabbba"] == [False, False, True, True, False, True]
    assert not shouts.is_copy(shout, "new", 2, 3), "this way began after the others were sent"
    for number in range(3):
        shouts.is_copy(Shout(A, "G", (b"%d" % number,)), "a", 0, 4)
    assert [shouts.is_behind(shout, way, 0) for way in ("a", "slow")] == [False, True]


@pytest.mark.parametrize("is_collecting", [False, True])
@pytest.mark.parametrize(
    ("long", "short", "overtakes"),
    [
        (Shout(A, "G", (bytes(1 << 20),)), Shout(A, "G", (b"",)), False),
        (Shout(A, "G", (bytes(2 << 20),)), Shout(A, "G", (b"",)), False),
        (Whisper(A, B, (bytes(2 << 20),)), Whisper(A, B, (MAGIC, b"")), True),
        (Shout(A, "G", (bytes(MAX_PART_BYTES),)), Shout(A, "H", (b"",)), True),
        (Shout(A, "G", (bytes(MAX_PART_BYTES),)), Shout(B, "G", (b"",)), True),
        (Whisper(A, B, (bytes(MAX_PART_BYTES),)), Whisper(A, B, (b"",)), False),
        (Whisper(A, B, (MARK, bytes(MAX_PART_BYTES))), Whisper(A, B, (b"",)), True),
        (Shout(A, "G", (bytes(2 << 20),)), Gone(1, A, False), False),
        (Shout(A, "G", (bytes(MAX_PART_BYTES),)), Gone(1, B, False), True),
    ],
)
def test_a_photo_is_overtaken_neither_by_its_caption_nor_by_its_senders_exit(long, short, overtakes, is_collecting):
    outbox = Outbox()
    outbox.is_collecting = is_collecting
    for message in (long, short):
        outbox.put(encode(message), Urgency.MESSAGE)
    outbox.sort(bool)
    outbox.restart()
    waiting, arrived = outbox.messages(), list(wire.join(sent(outbox)))
    assert [len(encoded) > MAX_PART_BYTES for encoded in arrived] == [not overtakes, overtakes]
    assert waiting == list(filter(wire.is_message, arrived))
    outbox.confirm(outbox.last_sent)
    assert outbox.size == 0
