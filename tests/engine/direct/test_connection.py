"""Messages over a real pair of sockets: sizes, full buffers, acknowledgements, and the end of the connection."""

import io
import random
import socket
from types import SimpleNamespace

import pytest

import zyre
from tests.support.nodes import expect, meeting, until
from zyre.engine.direct import streams
from zyre.engine.direct.ciphers import AES_GCM
from zyre.engine.direct.factory import new_connection
from zyre.engine.direct.handshakes import Keys
from zyre.engine.direct.message_reader import MessageReader
from zyre.engine.direct.states import ACKNOWLEDGE, INTACT, LOST
from zyre.requests.wire import encode_answer
from zyre.wire.direct_stream import ASK, HEADER, TWO_SIZES, encode

IDENTITY = b"\x01" + bytes(16)
SIZES = (0, 1, 32, 4096, 65535, 65536, 65537, 1 << 20, 5_000_000)


@pytest.fixture(params=["plain", "encrypted", "plain, not Linux", "encrypted, not Linux"])
def connect(request, monkeypatch):
    """Makes the two ends of a connection."""
    if "not Linux" in request.param:
        monkeypatch.setattr(streams, "IS_LINUX", False)
    keys = [None, None]
    if "encrypted" in request.param:
        keys = [Keys(AES_GCM, b"1" * 32, b"2" * 32), Keys(AES_GCM, b"2" * 32, b"1" * 32)]

    def make(messages=1000, octets=1 << 24):
        options = {"limits": (messages, octets), "max_message_bytes": 1 << 24, "on_unsent": lambda connection: None}
        ends = zip(socket.socketpair(), keys, strict=True)
        return [new_connection(1, IDENTITY, end, key, **options) for end, key in ends]

    return make


@pytest.fixture
def pair(connect):
    ends = connect()
    yield ends
    for end in ends:
        end.socket.close()


def carry(one, other, messages, may_wait=False):
    """Write and read until that many messages have arrived."""
    arrived = []

    def move():
        one.writer.flush()
        arrived.extend(other.reader.read(may_wait))
        return len(arrived) >= messages

    until(move)
    return arrived


@pytest.mark.parametrize("size", SIZES)
def test_messages_of_every_size_arrive_unchanged(pair, size):
    one, other = pair
    body = bytes(range(256)) * (size // 256 + 1)
    sent = [(b"header", body[:size]), (b"h",), (b"first", b"", body[:size], b"last")]
    for frames in sent:
        assert one.send(frames)
    assert carry(one, other, 3) == [[IDENTITY, *frames] for frames in sent]


@pytest.mark.parametrize(
    "frames", [(b"header",), (b"header", b""), (b"header", b"mark", b"body"), (b"", b"", b""), (b"a", b"b", b"c", b"d")]
)
def test_messages_that_arrive_alone_are_unchanged(pair, frames):
    one, other = pair
    for _ in range(3):
        one.send(frames)
        assert other.reader.read() == [[IDENTITY, *frames]]


def test_many_messages_are_cut_at_every_place(pair):
    one, other = pair
    sent = [(b"head", bytes([number % 251]) * (number * 37 % 900)) for number in range(900)]
    for frames in sent:
        assert one.send(frames)
    assert carry(one, other, len(sent)) == [[IDENTITY, *frames] for frames in sent]


def test_a_full_connection_accepts_messages_again_after_an_acknowledgement(connect):
    one, other = connect(messages=8)
    sent = 0
    while one.send((b"h", b"%d" % sent)):
        sent += 1
    assert sent == 8
    other.received = len(carry(one, other, sent))
    assert other.reader.duty is ACKNOWLEDGE
    other.acknowledge()
    one.reader.read()
    assert one.process_acks()
    assert one.send((b"h", b"more"))


def test_the_limit_in_bytes_admits_one_message_of_any_size(connect):
    one, _ = connect(octets=1000)
    assert one.send((b"h", bytes(100_000)))
    assert not one.send((b"h", b"x"))


def test_messages_without_confirmation_are_returned(pair):
    one, _ = pair
    sent = [(b"h", b"%d" % number) for number in range(10)]
    for frames in sent:
        one.send(frames)
    assert list(one.take_back(4)) == sent[4:]


@pytest.mark.parametrize(
    "octets",
    [
        HEADER.pack(1 << 40, 6, 2) + b"header",
        HEADER.pack(0, 0, ASK),
        HEADER.pack(4, 9, 1) + b"abcd",
        HEADER.pack(4, 1, 3) + b"abcd",
        HEADER.pack(20, 1, 3) + b"a" + TWO_SIZES.pack(2, 2) + b"bcd",
    ],
)
def test_impossible_sizes_end_the_connection(pair, octets):
    one, other = pair
    one.writer.write(octets)
    assert other.reader.read() == []
    assert other.reader.state is LOST


def test_the_end_comes_after_the_last_message(pair):
    one, other = pair
    one.send((b"h", b"last"))
    one.socket.shutdown(socket.SHUT_RDWR)
    assert other.reader.read() == [[IDENTITY, b"h", b"last"]]
    assert other.reader.state is INTACT
    other.reader.read()
    assert other.reader.state is LOST


def test_a_full_connection_finds_confirmations_that_nobody_reads_yet(connect):
    """Regression test: a node reads the connection only after the peer has changed to it. Until then the node stopped
    sending, and the peer sometimes waited for its messages."""
    one, other = connect(messages=5)
    for number in range(5):
        assert one.send((b"h", b"%d" % number))
    assert not one.send((b"h", b"more"))
    other.received = len(other.reader.read())
    other.acknowledge()
    assert other.send((b"first message of", b"the peer"))
    assert one.send((b"h", b"more"))
    assert one.reader.read() == [[IDENTITY, b"first message of", b"the peer"]]


@pytest.mark.not_on_windows("has no select.poll, so only the engine's thread reads")
def test_a_thread_that_waits_looks_whether_connections_are_watched_again():
    """Regression test: a reader that emptied a full queue waited until the next sign of life."""
    limits = zyre.Limits(mailbox_messages=100, inbox_messages=50, link_messages=50)
    with meeting("alice", "bob", config=zyre.NodeConfig(limits=limits)) as (alice, bob):
        direct = bob._host._direct
        bob._host.ask(lambda machine: direct.mute(muted=True))
        assert direct.poll(None)
        alice.whisper(bob, "x")
        assert expect(bob, zyre.Whisper).text == "x"


@pytest.mark.parametrize("may_wait", [False, True])
def test_large_and_small_messages_keep_their_order(connect, may_wait):
    """After a large message, the node reads only the expected beginning of the next one."""
    one, other = connect()
    chance = random.Random(21)
    kinds = [(0,), (1,), (50,), (3, 5, 70_000), (5000,), (65_530,), (65_536,), (200_000,), (1_500_000,)]
    sent = []
    for number in range(200):
        frames = [b"%06d" % number if chance.random() < 0.9 else b"longer than others"]
        frames += [bytes([number]) * size for size in chance.choice(kinds)]
        sent.append(frames)
    arrived = []

    def move_until_asked():
        one.writer.flush()
        arrived.extend(other.reader.read(may_wait))
        return other.reader.take_duty() is ACKNOWLEDGE

    for frames in sent:
        while not one.send(frames):
            until(move_until_asked, "the question of a full connection")
            other.received = len(arrived)
            other.acknowledge()
            one.reader.read()
            one.process_acks()
        if chance.random() < 0.7:
            one.writer.flush()
            arrived += other.reader.read(may_wait)
    arrived += carry(one, other, len(sent) - len(arrived), may_wait)
    assert arrived == [[IDENTITY, *frames] for frames in sent]
    for end in (one, other):
        end.socket.close()


@pytest.mark.parametrize("seed", range(5))
def test_the_stream_may_be_cut_anywhere(pair, seed):
    one, other = pair
    chance = random.Random(seed)
    sent = [
        [b"h", *(chance.randbytes(chance.choice(SIZES[:7])) for _ in range(chance.randrange(3)))] for _ in range(40)
    ]
    stream = memoryview(b"".join(encode(frames) + b"".join(frames[1:]) for frames in sent))
    arrived = []
    while stream:
        piece = stream[: chance.choice((1, 7, 16, 5000, 20_000, 65_536, 100_000))]
        stream = stream[len(piece) :]
        one.writer.write(piece)
        until(lambda: arrived.extend(other.reader.read()) or one.writer.flush())
    arrived += carry(one, other, len(sent) - len(arrived))
    assert arrived == [[IDENTITY, *frames] for frames in sent]


@pytest.mark.parametrize("limits", [{"messages": 8}, {"octets": 800}])
def test_a_sender_asks_after_each_quarter_of_its_window_and_goes_on_at_half(connect, limits):
    one, other = connect(**limits)
    with one.socket, other.socket:
        asked = []
        for _ in range(8):
            assert one.send((b"", bytes(100)))
            carry(one, other, 1)
            asked.append(other.reader.take_duty() is ACKNOWLEDGE)
        assert asked == [False, True] * 4
        assert not one.send((b"", b""))
        for one.reader.acked in (3, 4):
            assert one.process_acks() == (one.reader.acked == 4)


def test_messages_of_services_arrive_one_by_one(pair):
    for frames in ((b"header", b"mark", b"content"), (b"header", b"", b"")):
        assert pair[0].send(frames)
        assert carry(*pair, 1) == [[IDENTITY, *frames]]


def reader_of(*messages, longest=1 << 24):
    """A reader of a socket in which these messages wait."""
    wire = io.BytesIO(b"".join(encode(frames, 0) + b"".join(frames[1:]) for frames in messages))
    stream = SimpleNamespace(recv=lambda size, flags: wire.read(size), recv_into=lambda view, *_: wire.readinto(view))
    return MessageReader(stream, IDENTITY, longest)


def test_a_stream_of_large_messages_gives_way_after_each_mebibyte():
    reader = reader_of(*[(b"head", bytes(1 << 18))] * 12, longest=4 + (1 << 18))
    assert [len(reader.read()) for _ in range(3)] == [4, 4, 4]


@pytest.mark.parametrize("connect", ["encrypted"], indirect=True)
@pytest.mark.parametrize(("progress", "is_stalled"), [(8191, True), (8192, False)])
def test_records_that_only_trickle_in_count_as_withheld(pair, progress, is_stalled):
    pair[0].expected, found = 1, []
    for _ in range(4):
        pair[0].reader.records.arrived += progress
        found.append(pair[0].is_stalled(is_reading=True))
    assert found == [False] * 3 + [is_stalled]


@pytest.mark.parametrize("connect", ["encrypted"], indirect=True)
def test_the_number_of_records_is_told_only_after_a_new_one(pair):
    assert pair[0].take_announcement() is None
    pair[0].send((b"", b""))
    assert [pair[0].take_announcement() for _ in range(2)] == [1, None]


@pytest.mark.parametrize("connect", ["encrypted"], indirect=True)
def test_records_with_only_messages_of_services_are_told_every_eighth_time(pair):
    told = []
    for check in range(10):
        pair[0].send((b"", b""))
        if check < 9:
            pair[0].defer()
        told.append(pair[0].take_announcement())
    assert told == [*[None] * 7, 8, None, 10]


@pytest.mark.parametrize("other_frames", [(b"header", b"whisper"), (b"header", b"a", b"b"), (b"header", bytes(70_000))])
def test_another_message_writes_the_calls_that_a_cork_holds(pair, other_frames):
    one, other = pair
    one.writer.cork = 3
    sent = [(b"header", encode_answer(number), b"reply") for number in range(5)]
    for frames in sent:
        assert one.send(frames)
    assert other.reader.read() == [[IDENTITY, *frames] for frames in sent[:3]]
    assert one.has_unsent
    assert one.send(other_frames)
    assert not one.writer.unsent
    assert carry(one, other, 3) == [[IDENTITY, *frames] for frames in (*sent[3:], other_frames)]
