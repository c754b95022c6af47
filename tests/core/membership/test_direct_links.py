"""When two nodes use a direct connection, and that nothing is lost, repeated or overtaken when it begins or ends."""

import pytest

from tests.core.rig import ADDRESS, Foreign, Rig, names
from zyre.core.effects import (
    AcceptDirect,
    CloseDirect,
    CloseLink,
    DialDirect,
    DirectAccepted,
    DirectClosed,
    DirectFailed,
    DirectLost,
    DirectOffered,
    DirectReady,
    DirectReturned,
    DirectWritten,
    ExpectDirect,
    KeysChanged,
    LinkBlocked,
    LinkWritable,
    OfferDirect,
    ReadDirect,
    ReclaimDirect,
    Send,
    SwitchToDirect,
    TimeLink,
)
from zyre.wire import delivery_reports, zre
from zyre.wire.direct import LINK, LinkMessage, Step, decode_link, encode_link, is_link
from zyre.wire.extensions import encode_extension
from zyre.wire.security import key_rotation


class Pair:
    """A machine, and a simulated peer that supports direct connections. The peer has the lower identity."""

    def __init__(self):
        self.rig = Rig(extensions=["direct"])
        # on this computer, because congestion control adds probes
        self.peer = self.rig.ready(address=ADDRESS, headers={"X-ZYRE-EXT-2": "direct"})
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

    def has_offered(self):
        return any(isinstance(effect, OfferDirect) for effect in self.effects())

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
    for headers in ({}, {"X-ZYRE-EXT-2": "tally"}):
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


def test_a_withdrawn_offer_is_made_again_if_the_other_one_fails(pair):
    pair.offer()
    pair.tell(Step.OFFER, 2, b"theirs")
    pair.report(DirectClosed(pair.link, 0))
    pair.effects()
    pair.report(DirectFailed(pair.link))
    assert pair.has_offered()


def test_a_node_that_cannot_connect_makes_an_offer_itself(pair):
    pair.tell(Step.OFFER, 2, b"theirs")
    assert pair.effects() == [DialDirect(pair.link, b"theirs")]
    pair.report(DirectFailed(pair.link))
    failed, offer = pair.effects()
    assert isinstance(failed, Send)
    assert decode_link(failed.frames[0]) == LinkMessage(Step.FAILED, 2)
    assert offer == OfferDirect(pair.link)


def test_an_unanswered_offer_is_made_again_soon_but_only_once(pair):
    pair.offer()
    for expected in (True, False):
        pair.report(DirectFailed(pair.link))
        pair.rig.run_for(1.5)
        assert pair.has_offered() == expected


def test_without_a_connection_messages_go_on_and_attempts_become_rare(pair):
    attempt = pair.offer()
    pair.tell(Step.FAILED, attempt)
    pair.report(DirectClosed(pair.link, 0))
    pair.rig.run_for(2.0)
    assert not pair.has_offered()
    pair.whisper(b"second")
    assert [content for _, content in contents(pair.effects())] == [b"second"]
    attempts = 0
    for _ in range(600):
        pair.rig.run_for(1.0)
        pair.peer.whisper(b"still here")
        if pair.has_offered():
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
    assert pair.effects() == [TimeLink(pair.link)]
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


def test_the_acceptance_reaches_the_offering_node_only_for_its_attempt(pair):
    attempt = pair.offer()
    pair.tell(Step.ACCEPT, attempt + 2, b"late")
    pair.tell(Step.ACCEPT, attempt, b"theirs")
    assert pair.effects() == [AcceptDirect(pair.link, b"theirs")]


def test_an_acceptance_is_sent_only_for_the_present_attempt(pair):
    pair.tell(Step.OFFER, 4, b"theirs")
    pair.report(DirectAccepted(pair.link, 2, b"late"))
    pair.report(DirectAccepted(pair.link, 4, b"ours"))
    assert pair.told() == [LinkMessage(Step.ACCEPT, 4, b"ours")]


def test_the_number_of_written_records_travels_over_zeromq(pair):
    attempt = pair.open()
    pair.report(DirectWritten(pair.link, 9))
    (beside,) = pair.effects()
    assert beside == SwitchToDirect(pair.link, (encode_link(LinkMessage(Step.WRITTEN, attempt, messages=9)),))
    pair.report(LinkBlocked(*beside))
    pair.whisper(b"not held up by ZeroMQ")
    assert len(contents(pair.effects())) == 1
    pair.tell(Step.WRITTEN, attempt, messages=5)
    assert pair.effects() == [ExpectDirect(pair.link, 5)]


def recover(pair, attempt, lost=()):
    pair.report(DirectClosed(pair.link, 0))
    pair.tell(Step.RECEIVED, attempt)
    pair.effects()
    pair.report(DirectReturned(pair.link, lost))


def test_after_altered_records_the_node_stays_on_zeromq_for_longer_and_longer(pair):
    attempt = pair.open()
    for pause in (30, 60):
        pair.report(DirectLost(pair.link, is_attacked=True))
        recover(pair, attempt)
        pair.tell(Step.OFFER, 100, b"theirs")
        assert pair.told() == [LinkMessage(Step.FAILED, 100)]
        seconds = 0
        while not pair.has_offered() and seconds < 200:
            pair.rig.run_for(1.0)
            pair.peer.whisper(b"still here")
            seconds += 1
        assert pause <= seconds <= pause + 2
        pair.report(DirectReady(pair.link))
        attempt = pair.peer.record.direct.attempt
    assert pair.rig.count("direct_altered") == 2


def test_a_break_during_a_change_of_keys_releases_no_message():
    """Messages after the question PAUSE would be lost when the link is replaced."""
    pair = Pair()
    attempt = pair.open()
    pair.whisper(b"lost")
    pair.report(KeysChanged("", ""))
    sent = [effect.frames for effect in pair.effects() if isinstance(effect, Send)]
    pair.whisper(b"held")
    pair.report(DirectLost(pair.link))
    pair.effects()
    pair.peer.send(key_rotation.PAUSE, encode_extension(key_rotation.Pause(5)))
    assert pair.effects() == [], "the answer must not take the number of a lost message"
    recover(pair, attempt, sent)
    again = [zre.unpack_header(effect.frames[0]) for effect in pair.effects() if isinstance(effect, Send)]
    assert [kind for kind, _ in again] == [key_rotation.PAUSE, key_rotation.PAUSED, delivery_reports.TALLY]
    assert again[0][1] == zre.unpack_header(sent[0][0])[1]
    pair.peer.send(key_rotation.PAUSED, encode_extension(key_rotation.Pause(1)))
    assert [content for _, content in contents(pair.effects())] == [b"lost", b"held"]


def test_two_nodes_that_cannot_connect_stop_making_offers(pair):
    """Regression test: each node answered a useless offer with its own one, without a pause."""
    pair.tell(Step.FAILED, pair.offer())
    pair.tell(Step.OFFER, 2, b"theirs")
    pair.report(DirectFailed(pair.link))
    assert not pair.has_offered()


def test_a_refused_offer_does_not_replace_the_count_of_the_broken_connection(pair):
    """Regression test: the peer got the count 0, and sent its messages twice."""
    attempt = pair.open()
    pair.report(DirectLost(pair.link))
    pair.report(DirectClosed(pair.link, 7))
    pair.tell(Step.RECEIVED, attempt)
    pair.report(DirectReturned(pair.link))
    pair.rig.run_for(1.5)
    pair.tell(Step.FAILED, pair.peer.record.direct.attempt)
    pair.report(DirectClosed(pair.link, 0))
    pair.tell(Step.BROKEN, attempt)
    assert LinkMessage(Step.RECEIVED, attempt, messages=7) in pair.told()


def test_a_connection_that_opens_after_the_peer_has_given_it_up_is_not_read(pair):
    """The network can hold the peer's proof and first records back until the peer has sent these messages again."""
    pair.tell(Step.OFFER, 2, b"theirs")
    pair.tell(Step.SWITCHED, 2)
    pair.tell(Step.BROKEN, 2)
    assert pair.told() == [LinkMessage(Step.RECEIVED, 2, messages=0)]
    pair.report(DirectReady(pair.link))
    assert not [effect for effect in pair.effects() if isinstance(effect, ReadDirect)]


def test_a_delivery_report_outlasts_a_break(pair):
    """Regression test: the peer waited a second for it, and refused messages of its program."""
    attempt = pair.open()
    pair.report(DirectLost(pair.link))
    for sent in (1, 2):
        pair.peer.send(delivery_reports.TALLY, delivery_reports.encode_tally(1, sent))
    recover(pair, attempt)
    (report,) = pair.effects()
    assert zre.unpack_header(report.frames[0])[0] == delivery_reports.TALLIED


def test_the_count_belongs_to_the_closed_connection_even_if_the_next_attempt_has_begun():
    """Regression test: after a change of keys, the peer got the count 0, and sent its messages twice."""
    pair = Pair()
    attempt = pair.open()
    pair.report(KeysChanged("", ""))
    pair.whisper(b"held")
    pair.peer.send(key_rotation.PAUSED, encode_extension(key_rotation.Pause(1)))
    assert pair.has_offered()
    pair.report(DirectClosed(pair.link, 7))
    pair.tell(Step.BROKEN, attempt)
    assert pair.told() == [LinkMessage(Step.RECEIVED, attempt, messages=7)]


def test_questions_that_arrive_together_get_no_answer_before_the_count_is_known(pair):
    """A process that was suspended finds the question several times."""
    attempt = pair.open()
    pair.tell(Step.BROKEN, attempt)
    pair.tell(Step.BROKEN, attempt)
    pair.report(DirectClosed(pair.link, 7))
    assert [told.messages for told in pair.told() if told.step is Step.RECEIVED] == [7]


def test_reports_about_the_connection_of_a_departed_peer_are_ignored(pair):
    for report in (DirectAccepted(99, 1, b""), DirectFailed(99), DirectClosed(99), DirectReturned(99)):
        pair.report(report)
    assert pair.effects() == []


def test_an_open_connection_ignores_a_count_and_ends_when_the_peer_gives_it_up(pair):
    attempt = pair.open()
    pair.tell(Step.RECEIVED, attempt)
    pair.tell(Step.SWITCHED, attempt + 2)
    assert names(pair.effects()) == ["Send"]
    pair.tell(Step.FAILED, attempt)
    assert "CloseDirect" in names(pair.effects())


def test_a_new_link_takes_back_no_messages_of_the_broken_connection(pair):
    attempt = pair.open()
    pair.report(DirectLost(pair.link))
    pair.report(DirectClosed(pair.link, 0))
    pair.tell(Step.RECEIVED, attempt)
    pair.rig.machine.direct_links.on_link_closed(pair.peer.record, flush=False)
    assert names(pair.effects()) == ["CloseDirect", "Send"]
