"""Flow control of best-effort messages: windows of messages and bytes, and the reports that open them."""

from unittest.mock import Mock

import pytest

from tests.core.rig import ADDRESS, EXTENDED, Rig, names
from zyre.config import Limits
from zyre.core.effects import LinkBlocked, LinkWritable, Pressure, Send
from zyre.core.messaging.outcome import Outcome
from zyre.fates import Fates
from zyre.wire import bundle, chunk, zre
from zyre.wire.delivery_reports import TALLIED, TALLY, Tallied, decode_tally, encode_tallied, encode_tally

QUARTER = bytes(5000)


@pytest.fixture
def rig():
    """A node with windows of 40 messages and 20,000 bytes."""
    limits = Limits(
        link_messages=30,
        inbox_messages=10,
        link_bytes=80_000,
        chunk_bytes=3000,
        chunk_window=6000,
        kept_bytes=20_000,
        unfinished_bytes=10,
    )
    return Rig(extensions=["tally", "bundle", "chunk"], limits=limits)


@pytest.fixture
def peer(rig):
    return rig.ready(address=ADDRESS, headers=EXTENDED)  # on this computer, because congestion control adds probes


def whisper(peer, *frames):
    return peer.rig.machine.outgoing.whisper(peer.id, frames)


def send_ten(peer):
    return peer.rig.machine.bundles.bundle(peer.id, "", [(b"x",)] * 10)


def questions(rig):
    return [decode_tally(frame)[1] for frame in rig.frames(TALLY)]


def confirm(peer, sent, lost=0):
    peer.send(TALLIED, encode_tallied(Tallied(peer.link, sent, 0, sent - lost)))


def refuse_last(rig):
    """Report the last message as refused by a full connection."""
    rig.report(LinkBlocked(*[effect for effect in rig.effects() if isinstance(effect, Send)][-1]))


def test_bundles_stop_at_the_window_and_go_on_when_half_of_it_is_confirmed(rig, peer):
    assert [send_ten(peer) for _ in range(6)] == [Outcome.SENT] * 4 + [Outcome.BLOCKED] * 2
    assert questions(rig) == [0, 10, 20, 30, 40]
    confirm(peer, 19)
    assert send_ten(peer) is Outcome.BLOCKED
    peer.record.is_dropping = True
    confirm(peer, 20)
    assert (send_ten(peer), peer.record.is_dropping) == (Outcome.SENT, False)


def test_large_messages_stop_at_the_window_and_go_on_when_half_of_it_is_confirmed(rig, peer):
    whisper(peer, b"first")
    rig.effects()
    for _ in range(5):
        whisper(peer, b"", QUARTER)
    assert rig.commands() == ["WHISPER", "WHISPER", "TALLY"] * 2
    rig.report(LinkWritable(peer.link))
    assert questions(rig) == [5], "the full connection may have refused the question"
    confirm(peer, 3)
    assert len(rig.frames(zre.WHISPER)) == 1


def test_small_and_refused_messages_take_nothing_of_the_window(rig, peer):
    whisper(peer, b"", bytes(4096))
    whisper(peer, b"", QUARTER)
    refuse_last(rig)
    assert peer.record.counters.unsettled_bytes == 0


def test_a_refused_first_question_is_asked_again(rig, peer):
    whisper(peer, b"x")
    for effect in rig.effects():
        rig.report(LinkBlocked(*effect))
    rig.report(LinkWritable(peer.link))
    assert rig.commands() == ["TALLY", "WHISPER"]


@pytest.mark.parametrize("idle", [0.0, 1.5])
def test_an_unconfirmed_message_is_asked_for_once_a_second(rig, peer, idle):
    rig.run_for(idle)
    whisper(peer, b"x")
    rig.effects()
    rig.run_for(0.0)
    assert questions(rig) == []
    for _ in range(2):
        rig.run_for(1.0)
        assert questions(rig) == [1]


def test_services_hear_of_each_new_loss_once(rig, peer):
    for _ in range(4):
        whisper(peer, b"x")
    for answer, losses in (((1, 0, 1), 0), ((3, 2, 1), 1), ((4, 2, 2), 1)):  # the peer has not counted the second one
        peer.send(TALLIED, encode_tallied(Tallied(peer.link, *answer)))
        assert names(rig.machine.asides).count("MessagesLost") == losses


@pytest.mark.parametrize("relief", [Pressure(False), Pressure(True, asleep=True)])
def test_reports_are_withheld_while_the_program_reads_slowly(rig, peer, relief):
    rig.report(Pressure(True))
    peer.whisper(b"x")
    peer.send(TALLY, encode_tally(1, 1))
    assert not rig.frames(TALLIED)
    rig.report(relief)
    assert rig.frames(TALLIED)


def offsets(rig):
    return [chunk.transfer_of(frame)[1] for frame in rig.frames(chunk.CHUNK)]


def test_chunks_fill_their_window_and_a_refused_one_is_sent_again(rig, peer):
    whisper(peer, bytes(6000))
    assert offsets(rig) == []
    assert [whisper(peer, bytes(10_000)) for _ in range(3)] == [Outcome.SENT, Outcome.SENT, Outcome.BLOCKED]
    refuse_last(rig)
    rig.report(LinkWritable(peer.link))
    assert offsets(rig) == [3000]


@pytest.mark.parametrize("is_lost", [True, False])
def test_chunks_are_repeated_once_if_a_probe_is_answered_before_them(rig, peer, is_lost):
    whisper(peer, bytes(10_000))
    for expected in ([0, 3000], [], [1]):
        assert offsets(rig) == expected
        rig.machine.transfers.check_stalled(rig.now)
    ((probe, _),) = map(chunk.transfer_of, rig.frames(chunk.CHUNK))
    if not is_lost:
        peer.send(chunk.CHUNKED, chunk.encode_chunked(chunk.Chunked(0, 1, 3000)))
    for _ in range(2):
        peer.send(chunk.CHUNKED, chunk.encode_chunked(chunk.Chunked(chunk.GAP, probe, 0)))
    assert offsets(rig) == ([0, 3000] if is_lost else [6000])


def test_a_refused_transfer_is_no_longer_waited_for(rig, peer):
    whisper(peer, b"small")
    whisper(peer, bytes(10_000))
    assert rig.machine.transfers.receivers() == ["peer1"]
    peer.send(
        chunk.CHUNKED,
        chunk.encode_chunked(chunk.Chunked(chunk.REFUSED, chunk.transfer_of(rig.frames(chunk.CHUNK)[0])[0], 0)),
    )
    assert rig.machine.transfers.receivers() == []
    assert rig.machine.transfers.fates(peer.id) == Fates(offered=2, refused=1, in_flight=1)


def answers_to(peer, offset):
    """Send one byte of a message that fills the receiver's budget. Returns the flags of the answers."""
    beginning = () if offset else (bytes([zre.WHISPER]), (10,))
    peer.send(chunk.CHUNK, *chunk.encode_chunk(chunk.Chunk(1, offset, b"x", *beginning)))
    return [chunk.decode_chunked(frame).flags for frame in peer.rig.frames(chunk.CHUNKED)]


def test_a_missing_chunk_is_told_once_and_a_second_sender_must_try_later(rig, peer):
    assert [answers_to(peer, offset) for offset in (0, 2, 3)] == [[0], [chunk.GAP], []]
    assert answers_to(rig.ready(2, headers={"X-ZYRE-EXT-2": "chunk"}), 0) == [chunk.REFUSED]


@pytest.mark.parametrize(("group", "shouts"), [("open", 2), ("closed", 0)])
def test_a_bundle_needs_the_right_to_its_group(rig, peer, group, shouts):
    peer.record.permitted = ("open",)
    peer.send(bundle.BUNDLE, *bundle.encode_bundle(group, [(b"x",)] * 2))
    assert names(rig.machine.bundles.take_events()).count("Shout") == shouts


def test_messages_of_a_transfer_that_ends_with_its_peer_count_as_lost(rig, peer):
    whisper(peer, bytes(10_000))
    rig.machine._delivery.losses = losses = Mock()
    record = peer.record
    peer.send(zre.GOODBYE)
    losses.skip.assert_called_once_with(record, 1)


def test_each_shout_counts_its_receivers(rig, peer):
    peer.join("G")
    assert [rig.machine.outgoing.shout("G", (b"x",))[0] for _ in range(2)] == [1, 1]


def test_an_idle_node_stops_checking_whatever_commands_it_sends(rig, peer):
    peer.send(zre.PING)
    refuse_last(rig)
    assert not rig.machine._delivery_reports._request_reports(rig.now)


def test_a_new_connection_gets_the_queue_after_its_hello(rig, peer):
    peer.record.blocked = True
    whisper(peer, b"x")
    rig.machine._membership.reopen(peer.record, peer.record.endpoint)
    assert rig.commands() == ["HELLO", "TALLY", "WHISPER"]
    assert "MessagesLost" in names(rig.machine.asides)


def test_after_a_hold_only_commands_are_sent_that_the_hello_does_not_replace(rig, peer):
    rig.machine._delivery.release(peer.record, [(zre.JOIN, b""), (zre.ELECT, b"")])
    assert rig.commands() == ["ELECT"]
