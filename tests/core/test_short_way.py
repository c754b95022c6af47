"""Single whispers take a short way through the protocol. It must do the same as the ordinary way."""

import pytest

from tests.core.rig import ADDRESS, Rig, peer_id
from zyre.config import Limits
from zyre.core.effects import Send
from zyre.core.membership.direct_links import DirectLink
from zyre.core.messaging.outcome import Outcome
from zyre.core.peers.outqueue import MAX_SMALL_BYTES
from zyre.wire import zre

HEADERS = {"X-ZYRE-EXT-2": "tally chunk direct"}


def meet():
    rig = Rig(extensions=("tally", "chunk", "direct"))
    return rig, rig.ready(address=ADDRESS, headers=HEADERS)  # on this computer, because congestion control adds probes


def state(rig, peer):
    record, counters = peer.record, rig.machine.counters
    account = record.counters
    return (
        (record.sent, record.received, record.quiet_at, record.phase),
        (account.offered, account.sent_bytes, account.received),
        (counters.sent, counters.received, counters.missed, dict(counters.violations)),
    )


@pytest.mark.parametrize(
    "content",
    [
        (b"",),
        (b"x",),
        (bytes(MAX_SMALL_BYTES),),
        (bytes(MAX_SMALL_BYTES + 1),),
        (bytes(1 << 20),),
        (bytes((1 << 20) + 1),),
        (b"a", b"b"),
        (b"a", bytes(MAX_SMALL_BYTES - 1)),
        (b"a", bytes(MAX_SMALL_BYTES)),
        (b"a", b"b", b"c"),
        (),
    ],
    ids=lambda content: "+".join(str(len(frame)) for frame in content) or "none",
)
@pytest.mark.parametrize("sends_directly", [False, True])
@pytest.mark.parametrize("sent", [5, 65533, 65534, 65535])
def test_a_message_is_numbered_and_counted_as_on_the_ordinary_way(content, sends_directly, sent):
    results = []
    for is_short in (True, False):
        rig, peer = meet()
        outgoing = rig.machine.outgoing
        assert outgoing.number_whisper(peer.id, (b"first",)) is None, "the first message also begins the reports"
        outgoing.whisper(peer.id, (b"first",))
        rig.effects()
        peer.record.direct = DirectLink()
        peer.record.direct.is_new, peer.record.direct.sends = False, sends_directly
        peer.record.sent = sent
        message = outgoing.number_whisper(peer.id, content) if is_short else None
        if message is None:
            assert outgoing.whisper(peer.id, content) is Outcome.SENT
            sends = [tuple(effect) for effect in rig.effects() if isinstance(effect, Send)]
        else:
            sends = [message]
        results.append((sends, state(rig, peer)))
    assert results[0] == results[1]


@pytest.mark.parametrize("obstacle", ["blocked", "congested"])
def test_a_message_for_a_full_connection_is_left_to_the_ordinary_way(obstacle):
    rig, peer = meet()
    rig.machine.outgoing.whisper(peer.id, (b"first",))
    assert rig.machine.outgoing.number_whisper(peer.id, (b"x",)) is not None
    setattr(peer.record, obstacle, True)
    assert rig.machine.outgoing.number_whisper(peer.id, (b"x",)) is None
    assert rig.machine.outgoing.number_whisper(peer_id(2), (b"x",)) is None


@pytest.mark.parametrize(
    "frames",
    [
        (zre.pack_header(zre.WHISPER, 2), b"content"),
        (zre.pack_header(zre.WHISPER, 2), b""),
        (zre.pack_header(zre.WHISPER, 2), b"two", b"frames"),
        (zre.pack_header(zre.WHISPER, 2),),
        (zre.pack_header(zre.WHISPER, 4), b"after a gap"),
        (zre.pack_header(zre.WHISPER, 1), b"repeated"),
        (zre.pack_header(zre.WHISPER, 2) + b"more", b"content"),
        (zre.pack_header(zre.WHISPER, 2)[:5], b"too short"),
        (zre.pack_header(zre.SHOUT, 2) + b"\1G", b"content"),
        (zre.pack_header(zre.PING, 2), b"content"),
        (b"", b""),
    ],
)
@pytest.mark.parametrize("is_silent", [False, True])
def test_a_message_is_received_as_on_the_ordinary_way(frames, is_silent):
    results = []
    for is_short in (True, False):
        rig, peer = meet()
        rig.run_for(rig.machine._timing.evasive + 1 if is_silent else 1)
        rig.events()
        message = [zre.identity_frame(peer.id.octets), *frames]
        event = rig.machine.receive_whisper(message, rig.now) if is_short else None
        if event is None:
            rig.machine.receive_frames(message, rig.now)
        results.append(([event] if event is not None else rig.events(), state(rig, peer)))
    assert results[0] == results[1]


def test_a_message_of_a_stranger_or_to_a_stopped_node_is_left_to_the_ordinary_way():
    rig, peer = meet()
    frames = (zre.pack_header(zre.WHISPER, 2), b"content")
    assert rig.machine.receive_whisper([zre.identity_frame(peer_id(2).octets), *frames], rig.now) is None
    rig.machine.stop(rig.now)
    assert rig.machine.receive_whisper([zre.identity_frame(peer.id.octets), *frames], rig.now) is None


def test_the_usual_whisper_is_received_on_the_short_way():
    rig, peer = meet()
    message = [zre.identity_frame(peer.id.octets), zre.pack_header(zre.WHISPER, 2), b"x"]
    assert rig.machine.receive_whisper(message, rig.now).content == (b"x",)


def test_a_direct_connection_takes_the_short_way_up_to_the_size_of_chunks():
    rig, peer = meet()
    rig.machine.outgoing.whisper(peer.id, (b"first",))
    peer.record.direct.sends = True
    taken = [rig.machine.outgoing.number_whisper(peer.id, (bytes(Limits().chunk_window + more),)) for more in (0, 1)]
    assert [message is not None for message in taken] == [True, False]
