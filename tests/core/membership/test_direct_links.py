"""When two nodes use a direct connection, and that nothing is lost, repeated or overtaken when it begins or ends."""

import pytest

from tests.core.rig import Foreign, Rig, names
from zyre.core.effects import (
    CloseDirect,
    CloseLink,
    DialDirect,
    DirectClosed,
    DirectFailed,
    DirectLost,
    DirectOffered,
    DirectReady,
    DirectReturned,
    LinkWritable,
    OfferDirect,
    ReadDirect,
    ReclaimDirect,
    Send,
    SwitchToDirect,
)
from zyre.wire import zre
from zyre.wire.direct import LINK, LinkMessage, Step, decode_link, encode_link, is_link

HEADERS = {"X-ZYRE-EXT": "direct tally"}


class Pair:
    """A machine, and a simulated peer that supports direct connections. The peer has the lower identity."""

    def __init__(self):
        self.rig = Rig(extensions=["direct", "tally"])
        self.peer = self.rig.ready(headers=HEADERS)
        self.link = self.peer.link

    def report(self, report):
        self.rig.machine.receive_report(report, self.rig.now)

    def tell(self, step, attempt, offer=b"", messages=0):
        frame = encode_link(LinkMessage(step, attempt, offer, messages))
        self.rig.machine.receive_frames([zre.identity_frame(self.peer.id.octets), frame], self.rig.now)

    def whisper(self, text):
        return self.rig.machine.outgoing.whisper(self.peer.id, (text,))

    def effects(self):
        return self.rig.effects()

    def told(self):
        """The LINK messages that were sent since the last call."""
        sent = [effect.frames[0] for effect in self.effects() if isinstance(effect, (Send, SwitchToDirect))]
        return [decode_link(frame) for frame in sent if is_link(frame)]

    def offer(self):
        """Let the node offer a connection. Return the number of the attempt."""
        self.whisper(b"first")
        assert OfferDirect(self.link) in self.effects()
        self.report(DirectOffered(self.link, b"an offer"))
        (offer,) = self.told()
        assert (offer.step, offer.offer) == (Step.OFFER, b"an offer")
        return offer.attempt

    def open(self):
        """Open a connection that both nodes use."""
        attempt = self.offer()
        self.report(DirectReady(self.link))
        self.tell(Step.SWITCHED, attempt)
        self.tell(Step.READING, attempt)
        self.effects()
        return attempt


@pytest.fixture
def pair():
    return Pair()


def contents(effects):
    """Sequence number and content of the sent whispers."""
    sent = [effect.frames for effect in effects if isinstance(effect, Send) and len(effect.frames) == 2]
    return [(zre.unpack_header(frames[0])[1], frames[1]) for frames in sent]


def test_the_first_message_to_a_peer_offers_a_connection_once(pair):
    pair.offer()
    pair.whisper(b"second")
    assert not [effect for effect in pair.effects() if isinstance(effect, OfferDirect)]


def test_plain_peers_get_no_offer():
    rig = Rig(extensions=["direct", "tally"])
    for headers in ({}, {"X-ZYRE-EXT": "tally"}):
        peer = rig.ready(headers=headers)
        rig.machine.outgoing.whisper(peer.id, (b"hello",))
        assert not [effect for effect in rig.effects() if isinstance(effect, OfferDirect)]


def test_the_marker_is_the_last_message_over_zeromq(pair):
    attempt = pair.offer()
    pair.report(DirectReady(pair.link))
    (switch,) = pair.effects()
    assert isinstance(switch, SwitchToDirect)
    assert decode_link(switch.frames[0]) == LinkMessage(Step.SWITCHED, attempt)


@pytest.mark.parametrize("order", [1, -1], ids=["connected first", "switched first"])
def test_the_connection_is_read_only_after_it_is_ready_and_the_peer_has_switched(pair, order):
    attempt = pair.offer()
    first, second = (lambda: pair.report(DirectReady(pair.link)), lambda: pair.tell(Step.SWITCHED, attempt))[::order]
    first()
    assert ReadDirect(pair.link) not in pair.effects()
    second()
    assert ReadDirect(pair.link) in pair.effects()


def test_the_marker_is_repeated_until_the_peer_reads(pair):
    attempt = pair.offer()
    pair.report(DirectReady(pair.link))
    pair.effects()
    pair.rig.run_for(1.5)
    assert LinkMessage(Step.SWITCHED, attempt) in pair.told()
    pair.tell(Step.READING, attempt)
    pair.rig.run_for(1.5)
    assert LinkMessage(Step.SWITCHED, attempt) not in pair.told()


def test_of_two_offers_that_of_the_lower_identity_counts(pair):
    pair.offer()
    pair.tell(Step.OFFER, 2, b"theirs")
    assert pair.effects() == [CloseDirect(pair.link), DialDirect(pair.link, b"theirs")]


def test_a_node_that_cannot_connect_makes_an_offer_itself(pair):
    pair.tell(Step.OFFER, 2, b"theirs")
    assert pair.effects() == [DialDirect(pair.link, b"theirs")]
    pair.report(DirectFailed(pair.link))
    failed, offer = pair.effects()
    assert isinstance(failed, Send)
    assert decode_link(failed.frames[0]) == LinkMessage(Step.FAILED, 2)
    assert offer == OfferDirect(pair.link)


def test_without_a_connection_messages_go_on_and_attempts_become_rare(pair):
    attempt = pair.offer()
    pair.tell(Step.FAILED, attempt)
    pair.whisper(b"second")
    assert [content for _, content in contents(pair.effects())] == [b"second"]
    attempts = 0
    for _ in range(600):
        pair.rig.run_for(1.0)
        pair.peer.whisper(b"still here")
        if OfferDirect(pair.link) in pair.effects():
            attempts += 1
            pair.report(DirectOffered(pair.link, b""))
    assert 2 <= attempts <= 5


def test_messages_that_did_not_arrive_leave_again_in_order(pair):
    attempt = pair.open()
    for text in (b"a", b"b", b"c"):
        pair.whisper(text)
    sent = [effect.frames for effect in pair.effects() if isinstance(effect, Send)]
    pair.report(DirectLost(pair.link))
    assert pair.effects() == [CloseDirect(pair.link)]
    pair.whisper(b"d")
    pair.rig.machine.join("G", pair.rig.now)
    pair.report(LinkWritable(pair.link))  # says nothing about the peer's count
    assert pair.effects() == []
    pair.report(DirectClosed(pair.link, 0))
    assert pair.told() == [LinkMessage(Step.BROKEN, attempt)]
    pair.tell(Step.RECEIVED, attempt, messages=1)
    assert pair.effects() == [ReclaimDirect(pair.link, 1)]
    pair.report(DirectReturned(pair.link, sent[1:]))
    effects = pair.effects()
    assert [content for _, content in contents(effects)] == [b"b", b"c", b"d"]
    numbers = [zre.unpack_header(effect.frames[0])[1] for effect in effects if isinstance(effect, Send)]
    first = zre.unpack_header(sent[1][0])[1]
    assert numbers == list(range(first, first + 4)), "the peer must see no gap"


def test_the_question_is_repeated_until_it_is_answered(pair):
    attempt = pair.open()
    pair.report(DirectLost(pair.link))
    pair.report(DirectClosed(pair.link, 0))
    pair.effects()
    pair.rig.run_for(2.5)
    assert pair.told() == 2 * [LinkMessage(Step.BROKEN, attempt)]


def test_a_peer_gets_the_number_of_its_messages_that_arrived(pair):
    attempt = pair.open()
    pair.tell(Step.BROKEN, attempt)
    assert pair.effects() == [CloseDirect(pair.link)]
    pair.report(DirectClosed(pair.link, 7))
    assert LinkMessage(Step.RECEIVED, attempt, messages=7) in pair.told()
    pair.tell(Step.BROKEN, attempt)
    assert LinkMessage(Step.RECEIVED, attempt, messages=7) in pair.told()
    pair.tell(Step.BROKEN, attempt + 100)
    assert LinkMessage(Step.RECEIVED, attempt + 100, messages=0) in pair.told()


def test_nodes_with_different_connections_close_them_and_lose_nothing(pair):
    """Otherwise each node would wait for messages on a connection on which the other one does not send."""
    attempt = pair.offer()
    pair.report(DirectReady(pair.link))
    pair.whisper(b"second")
    pair.effects()
    pair.tell(Step.SWITCHED, attempt + 100)
    closing, failed = pair.effects()
    assert closing == CloseDirect(pair.link)
    assert isinstance(failed, Send)
    assert decode_link(failed.frames[0]) == LinkMessage(Step.FAILED, attempt + 100)
    pair.report(DirectClosed(pair.link, 0))
    assert pair.told() == [LinkMessage(Step.BROKEN, attempt)]
    pair.tell(Step.RECEIVED, attempt, messages=0)
    assert pair.effects() == [ReclaimDirect(pair.link, 0)]


def test_a_connection_ends_with_its_peer(pair):
    pair.open()
    pair.peer.send(zre.GOODBYE)
    assert names(pair.rig.events()) == ["Exit"]
    assert pair.effects() == [CloseLink(pair.link, flush=False)]


def test_a_peer_on_a_new_link_still_learns_what_has_arrived(pair):
    attempt = pair.open()
    pair.rig.machine._membership.reopen(pair.peer.record, pair.peer.record.endpoint)
    assert CloseDirect(pair.link) in pair.effects()
    pair.report(DirectClosed(pair.link, 5))
    pair.tell(Step.BROKEN, attempt)
    assert LinkMessage(Step.RECEIVED, attempt, messages=5) in pair.told()


def test_link_messages_of_strangers_and_malformed_ones_are_counted(pair):
    stranger = Foreign(pair.rig, 2)
    frame = encode_link(LinkMessage(Step.OFFER, 2, b"x"))
    pair.rig.machine.receive_frames([zre.identity_frame(stranger.id.octets), frame], pair.rig.now)
    assert pair.effects() == []
    pair.peer.send(LINK, b"\xff", sequence=0)
    assert pair.rig.count("frame_malformed") == 1
