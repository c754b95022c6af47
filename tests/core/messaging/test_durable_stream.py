"""The exchange of durable messages, step by step: windows, gaps and questions."""

import pytest

from tests.core.rig import Rig, peer_id
from zyre.config import Limits
from zyre.core.effects import Keep, LinkBlocked, LinkWritable, Mark, NotPersisted, Persisted, Taken
from zyre.core.messaging.durable_stream import DurableInbox
from zyre.core.messaging.outcome import Outcome
from zyre.wire import batch, zre
from zyre.wire.durable import ANSWER, ASK, GAP, HAVE, LETTERS, OFFER, Have, Offer
from zyre.wire.extensions import decode_extension, encode_extension

STREAM = 77


def meet(rig, number=1):
    return rig.ready(number, headers={"X-ZYRE-EXT-2": "durable"})


@pytest.fixture
def rig():
    limits = Limits(peers=2, window_messages=16, window_bytes=65536, durable_bytes=200_000)
    return Rig(extensions=["durable"], incarnation=STREAM, limits=limits)


@pytest.fixture
def peer(rig):
    return meet(rig)


def keep(peer, *sizes):
    """Store messages, and let the disk confirm them."""
    rig = peer.rig
    outcomes = [rig.machine.durable.keep(peer.id, 0, "", (bytes(size),), 60.0, rig.now) for size in sizes]
    rig.report(Persisted(max(effect.serial for effect in rig.effects() if isinstance(effect, Keep))))
    return outcomes


def have(peer, flags, arrived, taken=0, messages=100, octets=1 << 20):
    peer.send(HAVE, encode_extension(Have(flags, STREAM, arrived, taken, messages, octets)))


def runs(rig):
    """The first number and the size of each new run of messages."""
    return [batch.range_of(frame[zre.HEADER_SIZE :])[1:] for frame in rig.frames(LETTERS)]


def offer(peer):
    peer.send(OFFER, encode_extension(Offer(ASK, STREAM, 0, 1)))
    return answers(peer.rig)[0]


def answers(rig):
    return [decode_extension(Have, frame) for frame in rig.frames(HAVE)]


def write(peer, number, size=1):
    peer.send(LETTERS, *batch.encode_batch(STREAM, number, [("", (bytes(size),))]))


def test_the_store_fills_up_to_its_limit_of_bytes(rig, peer):
    assert [outcome is Outcome.SENT for outcome in keep(peer, 100_000, 100_000, 1)] == [True, True, False]
    assert rig.machine.settled == [], "messages without a receipt have nothing to report"


def test_a_run_ends_at_64_kib_and_at_the_window(rig, peer):
    keep(peer, *[32768] * 4)
    have(peer, ANSWER, 0, octets=3 * 32768)
    assert (runs(rig), rig.machine.durable.has_unsent) == ([(1, 2), (3, 1)], True)
    have(peer, 0, 3, taken=3, messages=1)
    assert (runs(rig), rig.machine.durable.has_unsent) == ([(4, 1)], False)


def test_a_gap_is_filled_within_the_window(rig, peer):
    keep(peer, 1, 1, 1, 1)
    have(peer, ANSWER, 0, messages=3)
    assert not rig.frames(OFFER), "no number was skipped"
    have(peer, GAP, 1, messages=3)
    assert runs(rig) == [(2, 2)]
    have(peer, 0, 5)
    assert rig.count("ack_wrong") == 1


def test_a_run_that_a_full_connection_refuses_is_sent_again(rig, peer):
    keep(peer, 1)
    have(peer, ANSWER, 0)
    rig.report(LinkBlocked(*rig.effects()[-1]))
    rig.report(LinkWritable(peer.link))
    assert runs(rig) == [(1, 1)]


def test_a_silent_receiver_is_asked_with_backoff_and_its_answer_decides_what_is_repeated(rig, peer):
    keep(peer, 1, 1)
    have(peer, ANSWER, 0)
    rig.run_for(0.125)
    have(peer, 0, 1, taken=1)
    asked = []
    for _ in range(5):
        rig.run_for(0.25)
        asked.append(len(rig.frames(OFFER)))
    assert asked == [0, 1, 1, 0, 1]
    have(peer, 0, 1, taken=1)
    assert runs(rig) == []
    have(peer, ANSWER, 1, taken=1)
    assert runs(rig) == [(2, 1)]


def test_a_message_after_the_question_is_not_missed_in_the_answer(rig, peer):
    keep(peer, 1)
    have(peer, ANSWER, 0)
    rig.run_for(0.25)
    keep(peer, 1)
    have(peer, ANSWER, 1)
    assert runs(rig) == [(2, 1)]


def test_a_receiver_tells_a_gap_once(rig, peer):
    offer(peer)
    write(peer, 2)
    write(peer, 3)
    assert [answer.flags for answer in answers(rig)] == [GAP]


@pytest.mark.parametrize(("size", "fitting"), [(1, 16), (32768, 2)])
def test_a_receiver_takes_no_more_than_its_window_until_the_program_reads(rig, peer, size, fitting):
    offer(peer)
    for number in range(1, fitting + 2):
        write(peer, number, size)
    assert (len(rig.events()), rig.count("credit_exceeded")) == (fitting, 1)
    for _ in range(2):
        rig.report(Taken(peer.id, STREAM, 1))
    assert [effect.number for effect in rig.effects() if isinstance(effect, Mark)] == [1]
    write(peer, fitting + 1, size)
    assert len(rig.events()) == 1


def test_present_senders_share_the_window():
    rig = Rig(extensions=["durable"], incarnation=1, limits=Limits(mailbox_messages=1000))
    one, two = meet(rig), meet(rig, 2)
    assert [offer(peer).messages for peer in (one, two)] == [100, 50]
    two.send(zre.GOODBYE)
    assert offer(one).messages == 100
    meet(rig, 2)
    assert offer(one).messages == 50


def test_an_absent_sender_without_unread_messages_makes_room_for_a_new_one(rig, peer):
    offer(peer)
    absent = meet(rig, 2)
    offer(absent)
    absent.send(zre.GOODBYE)
    offer(meet(rig, 3))
    assert list(rig.machine.durable._receiver._durable_inboxes) == [peer.id, peer_id(3)]


def test_the_number_of_a_stream_may_be_offered_again_only_while_it_is_unused():
    inbox = DurableInbox(5)
    assert list(map(inbox.has_passed, (4, 5, 6))) == [True, False, False]
    inbox.put(1)
    assert list(map(inbox.has_passed, (4, 5, 6))) == [True, True, False]


def test_a_disk_is_tried_again_a_second_after_its_failure(rig, peer):
    rig.report(NotPersisted(1, "full"))
    outcomes = [rig.machine.durable.keep(peer.id, 0, "", (b"",), 60.0, rig.now + later) for later in (0.5, 1.0)]
    assert [outcome is Outcome.SENT for outcome in outcomes] == [False, True]
