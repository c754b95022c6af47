"""Full queues: messages stay in order, sequence numbers are taken back, control messages are kept, and data is refused
or dropped."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import peer_id, read
from zyre.config import BASE_EXTENSIONS, Limits
from zyre.core.effects import AskRoom, CloseLink, OpenLink, Send, TimeLink
from zyre.core.membership.direct_links import DirectLink
from zyre.core.messaging.outcome import Outcome
from zyre.core.messaging.send_queue import Delivery
from zyre.core.peers.counters import Counters
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.endpoint import Endpoint
from zyre.wire import delivery_reports, zre

JOIN = zre.encode_group_change("G", 1)


class Desk:
    """A Delivery with one peer, and a link with limited room."""

    def __init__(self, room=1000, backlog=8, **limits):
        self.counters = Counters()
        self.delivery = Delivery(Limits(backlog=backlog, **limits), self.counters, [])
        self.record = PeerRecord(peer_id(1), Endpoint("tcp", "10.0.0.2", 1), self.delivery.new_link(), "beacon")
        self.room = room
        self.queue = []

    def settle(self):
        """Pass effects to the link as the driver does: after one refused message all others of the same round are
        refused, too."""
        effects, self.delivery.effects = self.delivery.effects, []
        refused = False
        for effect in effects:
            if isinstance(effect, AskRoom):
                if not refused:
                    self.delivery.on_writable(self.record)
                    self.settle()
                continue
            if isinstance(effect, TimeLink):
                continue
            assert isinstance(effect, Send)
            refused = refused or self.room == 0
            if refused:
                self.delivery.on_blocked(self.record, effect.frames)
            else:
                self.room -= 1
                message = read(effect)
                self.queue.append((message.command, message.sequence))

    def whisper(self, *content):
        outcome = self.delivery.offer(self.record, zre.WHISPER, b"", content or (b"x",))
        self.settle()
        return outcome

    def series(self, messages):
        outcome = self.delivery.offer_series(self.record, zre.WHISPER, b"", [(b"x",)] * messages)
        self.settle()
        return outcome

    def send(self, message_id, fields=b""):
        self.delivery.send(self.record, message_id, fields)
        self.settle()

    def make_room(self, room):
        self.room = room
        self.delivery.on_writable(self.record)
        self.settle()


def test_link_numbers_are_never_reused():
    delivery = Delivery(Limits(), Counters(), [])
    assert len({delivery.new_link() for _ in range(100)}) == 100


def test_opening_a_link_sends_hello_first():
    desk = Desk()
    for hello in (b"one", b"one", b"two"):
        desk.delivery.send_hello(desk.record, hello)
    assert desk.delivery.effects[::2] == [OpenLink(1, "tcp://10.0.0.2:1")] * 3
    greetings = [effect.frames for effect in desk.delivery.effects[1::2] if isinstance(effect, Send)]
    assert greetings == [(zre.pack_header(zre.HELLO, 1) + hello,) for hello in (b"one", b"one", b"two")]
    desk.delivery.effects.clear()
    desk.delivery.close(desk.record)
    desk.delivery.close(desk.record, flush=True)
    assert desk.delivery.effects == [CloseLink(1, False), CloseLink(1, True)]


@pytest.mark.parametrize(
    ("extensions", "content", "sent"),
    [
        (frozenset(), (), (b"",)),
        (BASE_EXTENSIONS, (), ()),
        (frozenset(), (b"",), (b"",)),
        (frozenset(), (b"a", b""), (b"a", b"")),
    ],
)
def test_plain_peers_get_an_empty_frame_for_a_message_without_frames(extensions, content, sent):
    desk = Desk()
    desk.record.extensions = extensions
    for message_id in (zre.WHISPER, zre.SHOUT):
        desk.delivery.offer(desk.record, message_id, b"", content)
    messages = [read(effect) for effect in desk.delivery.effects if isinstance(effect, Send)]
    assert [message.content for message in messages if message.command != "TALLY"] == [sent, sent]


def test_content_frames_are_not_copied():
    desk, frame = Desk(), b"x" * 1000
    desk.delivery.offer(desk.record, zre.WHISPER, b"", (frame,))
    (effect,) = desk.delivery.effects
    assert isinstance(effect, Send)
    assert effect.frames[1] is frame


def test_data_is_queued_for_a_full_link_until_the_queue_is_full():
    desk = Desk(room=1, link_messages=3)
    assert [desk.whisper() for _ in range(4)] == [*[Outcome.SENT] * 3, Outcome.BLOCKED]
    assert desk.record.blocked
    desk.make_room(5)
    desk.whisper()
    assert desk.queue == [("WHISPER", 1), ("WHISPER", 2), ("WHISPER", 3), ("WHISPER", 4)]
    assert desk.counters.sent == 4


def test_the_queue_is_limited_in_bytes_but_accepts_one_message_of_any_size():
    desk = Desk(room=0, link_bytes=20_000)
    assert desk.whisper(bytes(50_000)) is Outcome.SENT
    assert desk.whisper(b"") is Outcome.BLOCKED
    desk.make_room(1)
    desk.room = 0
    taken = [desk.whisper(bytes(3000)) for _ in range(6)]
    assert taken == [*[Outcome.SENT] * 4, Outcome.BLOCKED, Outcome.BLOCKED]
    desk.make_room(9)
    assert desk.whisper(b"") is Outcome.SENT


def test_the_queue_is_sent_in_small_steps_and_senders_wake_when_it_is_half_empty():
    """Regression test: so many messages were tried that the queue looked empty, although the link accepted only one."""
    desk = Desk(room=0)
    while desk.whisper(bytes(200_000)) is Outcome.SENT:
        pass
    queue = desk.record.queue
    assert queue is not None
    assert queue.messages == 62
    for left in range(61, 34, -1):
        desk.make_room(1)
        assert queue.messages == left
    assert not desk.delivery.settled
    desk.make_room(9)
    assert desk.delivery.settled


def test_senders_of_large_messages_wait_until_the_queue_of_a_direct_connection_is_empty():
    """Regression test: they only refilled the queue, and never wrote to the connection themselves."""
    desk = Desk(room=3, link_bytes=16 << 20)
    record, delivery = desk.record, desk.delivery
    record.direct = DirectLink()
    record.direct.sends = True
    while desk.whisper(bytes(1 << 20)) is Outcome.SENT:
        assert not delivery.settled
    assert record.queue is not None
    assert record.queue.messages > 10
    while not delivery.settled:
        assert record.queue, "the sender waits for ever"
        desk.make_room(1)
    assert record.queue.messages <= 1
    desk.make_room(2)
    assert desk.whisper(bytes(1 << 20)) is Outcome.SENT
    assert not record.queue


def test_a_direct_connection_limits_its_unconfirmed_bytes_itself():
    desk = Desk(link_bytes=1 << 20)
    desk.record.extensions = BASE_EXTENSIONS
    desk.record.endpoint = Endpoint("tcp", "127.0.0.1", 1)  # local, so without congestion control
    desk.whisper(bytes(100_000))
    desk.record.direct = DirectLink()
    desk.record.direct.sends = True
    for _ in range(20):
        assert desk.whisper(bytes(100_000)) is Outcome.SENT
    assert [command for command, _ in desk.queue].count("TALLY") == 1
    assert not desk.record.queue
    desk.record.direct.sends = False  # the connection has broken
    assert desk.whisper(bytes(100_000)) is Outcome.SENT
    assert desk.record.queue
    assert desk.queue[-1][0] == "TALLY"


def test_control_messages_overtake_queued_data():
    desk = Desk(room=1)
    for _ in range(3):
        desk.whisper()
    desk.send(zre.JOIN, JOIN)
    desk.make_room(1)
    assert desk.queue == [("WHISPER", 1), ("JOIN", 2)]
    desk.make_room(9)
    assert desk.queue[2:] == [("WHISPER", 3), ("WHISPER", 4)]


def test_control_messages_are_kept_in_order_while_the_link_is_full():
    desk = Desk(room=0)
    for message_id in (zre.JOIN, zre.LEAVE, zre.ELECT, zre.LEADER, zre.GOODBYE):
        desk.send(message_id, JOIN)
    desk.make_room(9)
    assert desk.queue == [("JOIN", 1), ("LEAVE", 2), ("ELECT", 3), ("LEADER", 4), ("GOODBYE", 5)]
    assert desk.counters.dropped.total() == 0


def test_kept_control_messages_keep_their_fields():
    desk = Desk(room=0)
    desk.send(zre.JOIN, zre.encode_group_change("CHAT", 9))
    desk.delivery.on_writable(desk.record)
    (effect,) = desk.delivery.effects
    assert isinstance(effect, Send)
    assert zre.decode_group_change(effect.frames[0]) == zre.GroupChange("CHAT", 9)


def test_a_partly_sent_backlog_stays_in_order():
    desk = Desk(room=0)
    for _ in range(3):
        desk.send(zre.JOIN, JOIN)
        desk.send(zre.LEAVE, JOIN)
    for room in (2, 1, 0, 9):
        desk.make_room(room)
    assert desk.queue == [("JOIN", 1), ("LEAVE", 2), ("JOIN", 3), ("LEAVE", 4), ("JOIN", 5), ("LEAVE", 6)]


@pytest.mark.parametrize("message_id", [zre.PING, zre.PING_OK])
def test_heartbeats_are_not_kept_while_the_link_is_full(message_id):
    desk = Desk(room=0)
    desk.send(message_id)
    desk.send(message_id)
    desk.make_room(9)
    assert desk.queue == []
    assert desk.counters.dropped.total() == 0


def test_control_messages_beyond_the_backlog_limit_are_counted_as_dropped():
    desk = Desk(room=0, backlog=3)
    for _ in range(5):
        desk.send(zre.ELECT, JOIN)
    assert len(desk.record.backlog) == 3
    assert desk.counters.dropped["peer_slow"] == 2


def test_join_and_leave_are_kept_beyond_the_backlog_limit():
    """Regression test: a JOIN beyond the backlog limit was dropped, and libzyre aborts at the wrong status number that
    follows."""
    desk = Desk(room=0, backlog=3)
    for status in range(1, 7):
        desk.send(zre.JOIN, zre.encode_group_change(f"G{status}", status))
    desk.make_room(100)
    assert [command for command, _ in desk.queue] == ["JOIN"] * 6


def test_data_for_a_shed_peer_is_dropped_until_its_link_has_room():
    desk = Desk(room=0, link_messages=1)
    desk.whisper()
    desk.record.is_dropping = True
    assert [desk.whisper(), desk.whisper()] == [Outcome.SHED, Outcome.SHED]
    assert desk.counters.dropped["peer_slow"] == 2
    desk.send(zre.JOIN, JOIN)
    desk.make_room(9)
    assert desk.whisper() is Outcome.SENT
    assert desk.queue == [("JOIN", 1), ("WHISPER", 2), ("WHISPER", 3)], "membership is not shed"


@given(
    st.lists(st.sampled_from(["whisper", "series", "join", "ping", "room 0", "room 1", "room 3", "shed"]), max_size=60)
)
def test_sequence_numbers_have_no_gap_after_refused_messages(steps):
    """Invariant: messages on the link are numbered 1, 2, 3, ..., and every JOIN and all accepted data reaches it."""
    desk = Desk(room=2, backlog=100, link_messages=6)
    taken = 0
    for step in steps:
        if step == "whisper":
            taken += desk.whisper() is Outcome.SENT
        elif step == "series":
            taken += 2 * (desk.series(2) is Outcome.SENT)
        elif step == "join":
            desk.send(zre.JOIN, JOIN)
        elif step == "ping":
            desk.send(zre.PING)
        elif step == "shed":
            desk.record.is_dropping = desk.record.blocked
        else:
            desk.make_room(int(step[-1]))
    desk.make_room(1000)
    assert [sequence for _, sequence in desk.queue] == list(range(1, len(desk.queue) + 1))
    assert [command for command, _ in desk.queue].count("JOIN") == steps.count("join")
    assert [command for command, _ in desk.queue].count("WHISPER") == taken
    assert desk.counters.sent == len(desk.queue)


_RECORDS = st.lists(
    st.tuples(
        st.sampled_from(["", "blocked", "congested", "shedding", "holding"]),
        st.frozensets(st.sampled_from(["tally", "empty"])),
        st.sampled_from([0, 1, 254, 65_534, 65_535]),
        st.integers(0, 3),
    ),
    max_size=6,
)
_CONTENTS = st.lists(st.binary(max_size=3), max_size=3).map(tuple)


def _members(described, delivery):
    records = []
    for number, (state, extensions, sent, offered) in enumerate(described):
        record = PeerRecord(peer_id(number), Endpoint("tcp", "10.0.0.2", 1), delivery.new_link(), "beacon")
        record.extensions, record.sent = extensions, sent
        record.counters.offered = offered
        record.blocked = state in ("blocked", "shedding", "holding")
        record.congested, record.is_dropping = state == "congested", state == "shedding"
        record.on_hold = state == "holding"
        records.append(record)
    return records


@given(st.sampled_from([0, 254, 65_533, 65_534, 65_535]), st.lists(st.binary(max_size=3), min_size=2, max_size=5))
def test_a_series_sends_the_same_frames_as_single_messages(sent, frames):
    told = []
    for together in (False, True):
        desk, fields = Desk(), zre.encode_shout("G")
        desk.record.sent, desk.record.counters.offered = sent, 1
        assert desk.delivery.takes_series(desk.record, len(frames))
        if together:
            assert desk.delivery.offer_series(desk.record, zre.SHOUT, fields, [(frame,) for frame in frames])
        else:
            for frame in frames:
                desk.delivery.offer(desk.record, zre.SHOUT, fields, (frame,))
        told.append((desk.delivery.effects, desk.record.sent, desk.record.counters.offered, desk.counters.sent))
    assert told[0] == told[1]


def test_a_series_is_queued_completely_or_not_at_all():
    desk = Desk(room=1, link_messages=400)
    desk.whisper()
    assert desk.whisper() is desk.series(200) is Outcome.SENT
    assert desk.series(160) is Outcome.BLOCKED, "there is room for 159"
    assert desk.series(159) is Outcome.SENT
    desk.make_room(65)
    assert len(desk.queue) == 66, "one, and a handful, and no gap"
    desk.make_room(1000)
    assert desk.queue == [("WHISPER", number) for number in range(1, 362)]
    assert desk.record.queue is not None
    assert (desk.record.queue.messages, desk.record.queue.size_bytes) == (0, 0)


def test_a_series_needs_an_earlier_message_and_a_peer_without_chunks():
    desk = Desk(link_messages=400)
    assert not desk.delivery.takes_series(desk.record, 2)
    desk.whisper()
    assert desk.delivery.takes_series(desk.record, 40)
    assert not desk.delivery.takes_series(desk.record, 41), "a link has a tenth of what may wait"
    desk.record.extensions = frozenset({"chunk"})
    assert not desk.delivery.takes_series(desk.record, 2)


@given(_RECORDS, _CONTENTS)
def test_sending_to_all_sends_the_same_frames_as_sending_to_each(described, content):
    told = []
    for together in (False, True):
        counters = Counters()
        delivery = Delivery(Limits(), counters, [])
        records = _members(described, delivery)
        fields = zre.encode_shout("G")
        if together:
            sent, blocked = delivery.offer_to_all(records, zre.SHOUT, fields, content)
        else:
            outcomes = [delivery.offer(record, zre.SHOUT, fields, content) for record in records]
            sent = outcomes.count(Outcome.SENT)
            blocked = [record.peer for record, how in zip(records, outcomes, strict=True) if how is Outcome.BLOCKED]
        books = [
            (record.sent, record.counters.offered, (record.queue and record.queue.take(9)) or None)
            for record in records
        ]
        told.append((sent, blocked, delivery.effects, books, counters.sent, counters.dropped))
    assert told[0] == told[1]


def test_a_held_question_does_not_count_messages_that_are_sent_again_after_it():
    delivery, record = Delivery(Limits(), Counters(), []), Desk().record
    record.overlay = Link(record, 0.0)
    for text in (b"arrives", b"is lost with a direct connection"):
        delivery.offer(record, zre.WHISPER, b"", (text,))
    lost = delivery.effects[-1].frames
    delivery.effects.clear()
    delivery.hold(record)
    delivery.send(record, delivery_reports.TALLY, delivery_reports.encode_tally(record.link, 2))
    delivery.take_back(record, [lost])
    record.on_hold = False
    delivery.on_writable(record)
    question, repeated = delivery.effects
    assert delivery_reports.decode_tally(question.frames[0]) == (record.link, 1, 0)
    assert repeated.frames[1:] == lost[1:]
