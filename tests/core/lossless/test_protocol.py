"""One machine, and a peer that the test plays message by message."""

import pytest

from tests.core.rig import Foreign, Rig, peer_id
from zyre.config import Limits
from zyre.core.effects import Pressure, SubscriptionsFull
from zyre.core.messaging.outcome import BATCHED, FORCED, LOSSLESS, Outcome
from zyre.events import Gap, Whisper
from zyre.fates import Fate
from zyre.wire import lossless, zre
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation
from zyre.wire.lossless import GAP, PROMPT, STAMP, Ack, Hold, Probe


def headers(life=1):
    return {"X-ZYRE-EXT-2": "", INCARNATION_HEADER: format_incarnation(life)}


def new_rig(**limits):
    return Rig(extensions=("reliable",), limits=Limits(**limits))


@pytest.fixture
def rig():
    return new_rig()


@pytest.fixture
def peer(rig):
    return rig.ready(headers=headers(), groups=("G",))


def send(peer, number, content=b"x", *, stream=7, attempt=0, flags=0):
    peer.send(lossless.NUMBERED, STAMP.pack(flags, lossless.WHISPER, attempt, 1, stream, number), content)


def whispers(rig):
    return [event.content[0] for event in rig.events() if isinstance(event, Whisper)]


def sent(rig, message_id, kind):
    return [decode_extension(kind, frame) for frame in rig.frames(message_id)]


def numbers(rig):
    return [STAMP.unpack_from(frame, zre.HEADER_SIZE)[-1] for frame in rig.frames(lossless.NUMBERED)]


def whisper(peer, size=1, care=LOSSLESS):
    return peer.rig.machine.outgoing.whisper(peer.id, (bytes(size),), care)


def acknowledge(peer, position, flags=0, attempt=0, stream=1):
    peer.send(lossless.ACK, encode_extension(Ack(flags, attempt, stream, position)))


class TestReceiver:
    def test_a_duplicate_is_skipped(self, rig, peer):
        for number in (0, 0, 1, 0):
            send(peer, number, b"%d" % number)
        assert whispers(rig) == [b"0", b"1"]

    def test_only_a_prompt_message_is_acknowledged_at_once(self, rig, peer):
        send(peer, 0)
        send(peer, 1, flags=PROMPT)
        assert sent(rig, lossless.ACK, Ack) == [Ack(0, 0, 7, 2)]

    def test_a_gap_is_reported_once_for_each_attempt(self, rig, peer):
        for number, attempt in ((1, 0), (2, 0), (2, 1)):
            send(peer, number, attempt=attempt)
        assert sent(rig, lossless.ACK, Ack) == [Ack(GAP, 0, 7, 0), Ack(GAP, 1, 7, 0)]
        assert whispers(rig) == []

    def test_a_probe_reveals_the_loss_of_the_last_messages(self, rig, peer):
        send(peer, 0)
        for position in (1, 3):
            peer.send(lossless.PROBE, encode_extension(Probe(0, 7, position)))
        assert sent(rig, lossless.ACK, Ack) == [Ack(0, 0, 7, 1), Ack(GAP, 0, 7, 1)]

    def test_a_notice_becomes_a_gap(self, rig, peer):
        rig.events()
        peer.send(lossless.NUMBERED, STAMP.pack(0, lossless.LOST, 0, 1, 7, 0) + lossless.encode_losses({"G": 2, "": 1}))
        (gap,) = rig.events()
        assert (gap, gap.groups) == (Gap(peer.id, "peer1", 3), (("G", 2), ("", 1)))

    def test_a_restarted_peer_may_use_the_same_numbers(self, rig):
        peer = Foreign(rig)
        for life, content in ((9, b"a"), (3, b"b")):
            peer.hello(headers=headers(life))
            send(peer, 0, content)
        assert whispers(rig) == [b"a", b"b"]

    def test_a_full_event_queue_refuses_messages_and_asks_for_them_again(self, rig, peer):
        send(peer, 0)
        rig.report(Pressure(True, is_full=True))
        send(peer, 1)
        send(peer, 2)
        assert (len(whispers(rig)), rig.frames(lossless.ACK)) == (1, [])
        rig.report(Pressure(False))
        assert sent(rig, lossless.ACK, Ack) == [Ack(GAP, 0, 7, 1)]

    def test_a_hold_is_repeated_until_it_ends(self, rig, peer):
        send(peer, 0)
        rig.report(SubscriptionsFull(("G*",)))
        rig.run_for(2.5)
        rig.report(SubscriptionsFull(()))
        rig.run_for(2)
        assert sent(rig, lossless.HOLD, Hold) == [Hold(0, ("G*",))] * 3 + [Hold(0, ())]

    def test_the_stream_of_an_absent_sender_makes_room_for_a_new_one(self):
        rig = new_rig(peers=2)
        for number in (1, 2, 3):
            send(peer := rig.ready(number, headers=headers()), 0)
            if number == 2:
                peer.send(zre.GOODBYE)
        assert list(rig.machine.lossless_receiver.streams) == [peer_id(1), peer_id(3)]


class TestSender:
    def test_it_goes_back_once_for_each_gap(self, rig, peer):
        for _ in range(3):
            whisper(peer)
        rig.effects()
        for _ in range(2):
            acknowledge(peer, 1, GAP)
        assert numbers(rig) == [1, 2]

    def test_a_peer_that_has_forgotten_the_stream_gets_a_new_one(self, rig, peer):
        for _ in range(3):
            whisper(peer)
        acknowledge(peer, 2)
        rig.effects()
        acknowledge(peer, 0, GAP)
        assert [STAMP.unpack_from(frame, zre.HEADER_SIZE)[-2:] for frame in rig.frames(lossless.NUMBERED)] == [(2, 0)]

    def test_acknowledging_unsent_messages_is_a_violation(self, rig, peer):
        rig.machine.reliable.post(peer.id, 1, "", (b"x",), rig.now)
        acknowledge(peer, 5)
        acknowledge(peer, 1, stream=2)
        assert (rig.count("ack_wrong"), rig.machine.settled) == (1, [])
        acknowledge(peer, 1)
        assert rig.machine.settled == [(1, Fate.DELIVERED)]

    def test_a_silent_receiver_is_probed_with_backoff(self, rig, peer):
        rig.machine.reliable.post(peer.id, 1, "", (b"x",), rig.now)
        asked = []
        for _ in range(8):
            rig.run_for(0.25)
            asked.append(len(rig.frames(lossless.PROBE)))
        assert asked == [1, 1, 0, 1, 0, 0, 0, 1]

    def test_the_program_waits_for_a_full_window_until_the_peer_stalls(self):
        peer = new_rig(kept_bytes=1000).ready(headers=headers())
        assert [whisper(peer, 400) for _ in range(3)] == [Outcome.SENT, Outcome.SENT, Outcome.BLOCKED]
        peer.rig.run_for(4)
        assert whisper(peer) is Outcome.BLOCKED
        peer.rig.run_for(2.5)
        assert whisper(peer) is Outcome.SENT

    def test_a_hold_stops_only_new_shouts_to_its_groups_and_expires(self, rig, peer):
        def shout(group, care=LOSSLESS):
            return rig.machine.outgoing.shout_to(peer.id, group, (b"x",), care)

        shout("G")
        peer.send(lossless.HOLD, encode_extension(Hold(0, ("G*",))))
        assert shout("G") is Outcome.BLOCKED
        assert [whisper(peer), shout("G", BATCHED), shout("G", FORCED)] == [Outcome.SENT] * 3
        rig.run_for(4.5)
        assert shout("G") is Outcome.SENT

    @pytest.mark.parametrize(("life", "probes"), [(1, 1), (2, 0)])
    def test_only_the_same_process_continues_the_stream(self, rig, peer, life, probes):
        whisper(peer)
        rig.machine._membership.remove(peer.record, "crashed")
        rig.effects()
        peer.hello(headers=headers(life))
        assert len(rig.frames(lossless.PROBE)) == probes
        assert rig.machine.receivers() == ["peer1"] * probes

    def test_another_computer_with_the_same_identity_gets_nothing(self, rig, peer):
        whisper(peer)
        rig.machine.lossless.streams[peer.id].key = "the key of a paired computer"
        rig.machine._membership.remove(peer.record, "expired")
        rig.machine.outgoing.shout("G", (b"x",), LOSSLESS)
        peer.hello(headers=headers(), groups=("G",))
        assert (rig.machine.lossless.waiting(), rig.machine.lossless.buffer.size) == ([], 0)
