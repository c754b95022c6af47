"""Encoding and decoding of the inputs in a journal."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import LOCALITY, peer_id
from zyre.core.effects import (
    LinkWritable,
    LocalityChanged,
    NotPersisted,
    PeerJudged,
    Persisted,
    Restored,
    StoredMessage,
    Taken,
)
from zyre.core.journal.inputs import Kind, decode_payload, encode_answer, input_encoders
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.sim.replay import _PLAYERS
from zyre.wire import chunk, guests, zre
from zyre.wire.direct import LinkMessage, Step, decode_link, encode_link

INPUTS = {
    "start": (LOCALITY,),
    "stop": (),
    "farewell": (),
    "handle_timeout": (),
    "receive_frames": ((b"\x01identity", b"header", b"", b"content" * 50),),
    "receive_datagram": (b"ZRE\x01", ("fe80::1%eth0", 5670)),
    "receive_report": (LinkWritable(7),),
    "join": ("Gruppe \u00e4",),
    "leave": ("G",),
    "contest": ("G",),
    "connect": (Endpoint("tcp", "10.0.0.9", 5), peer_id(3)),
    "whisper": (peer_id(1), (b"a", b"")),
    "shout": ("G\u20ac", (b"a",)),
    "shout_to": (peer_id(2), "G", ()),
    "shed": (peer_id(2),),
    "post": (peer_id(2), 7, "G", (b"a", b"")),
    "bundle": (peer_id(2), "G", ((b"a",), (b"b",))),
    "shout_bundle": ("G", ((b"a", b""), (b"c", b"d"))),
    "shout_mixed": (["G", "H"], ((b"a",), (b"b",))),
    "lossless": (1, "bundle", (peer_id(2), "G", ((b"a",), (b"b",)))),
    "keep": (peer_id(2), 7, "G", (b"a", b""), 1.5),
    "whisper_from": (peer_id(1), peer_id(2), (b"a", b"")),
    "shout_from": (peer_id(1), "G", (b"a",)),
    "change": ("verb", ["text", 1.5, None]),
    "set_header": ("name", "value"),
}


def test_every_record_kind_is_tested():
    assert set(INPUTS) == set(input_encoders(True)) == {kind.name.lower() for kind in Kind if kind >= Kind.SET_HEADER}
    assert {Kind[what.upper()] for what in INPUTS} == set(_PLAYERS)


@pytest.mark.parametrize("what", INPUTS)
def test_an_input_is_decoded_unchanged(what):
    kind, encode = input_encoders(True)[what]
    assert decode_payload(kind, encode(INPUTS[what])) == (kind, INPUTS[what])


def test_address_changes_and_connections_without_identity_are_decoded():
    for what, arguments in {
        "receive_report": (LocalityChanged(LOCALITY),),
        "connect": (Endpoint("ipc", "x"), None),
    }.items():
        kind, encode = input_encoders(True)[what]
        assert decode_payload(kind, encode(arguments))[1] == arguments


@pytest.mark.parametrize(
    "report",
    [
        Restored(
            (StoredMessage(peer_id(1), 5, "G", (b"\xff", b""), 1.5),), ((peer_id(1), 7, 6),), ((peer_id(2), 8, 9),)
        ),
        Persisted(7),
        NotPersisted(8, "full"),
        Taken(peer_id(1), 7, 8),
    ],
    ids=lambda report: type(report).__name__,
)
def test_reports_of_the_store_are_decoded_unchanged(report):
    kind, encode = input_encoders(True)["receive_report"]
    assert decode_payload(kind, encode((report,)))[1] == (report,)


def test_without_contents_only_sizes_of_stored_messages_are_recorded():
    """Regression test: the durable messages that wait for their receivers were recorded in full at each start."""
    stored = Restored((StoredMessage(peer_id(1), 4, "G", (b"secret", b""), 60.0),), (), ())
    kind, encode = input_encoders(False)["receive_report"]
    (read,) = decode_payload(kind, encode((stored,)))[1]
    assert read == Restored((StoredMessage(peer_id(1), 4, "G", (bytes(6), b""), 60.0),), (), ())


def test_without_contents_only_sizes_are_recorded():
    encoders = input_encoders(False)
    written = {}
    for what in ("receive_frames", "whisper", "shout"):
        kind, encode = encoders[what]
        payload = encode(INPUTS[what])
        assert b"content" not in payload
        written[what] = decode_payload(kind, payload)[1]
    identity, header, empty, content = written["receive_frames"][0]
    assert (identity, header) == INPUTS["receive_frames"][0][:2], "the machine must know these"
    assert (empty, content) == (b"(0 octets, not recorded)", b"(350 octets, not recorded)")
    assert written["whisper"][1] == (b"(1 octets, not recorded)", b"(0 octets, not recorded)")


def test_the_beginning_of_a_large_service_message_is_always_recorded():
    """Regression test: the replay took such a message for one of the program."""
    mark, fields = guests.encode(guests.RelayedWhisper(b"s" * 16, b"r" * 16))
    frames = (mark, fields, b"content" * 1000)
    piece = chunk.Chunk(1, 0, b"".join(frames)[:5000], b"\x02", tuple(map(len, frames)))
    head, octets = chunk.encode_chunk(piece)
    received = (b"\1" + b"i" * 16, zre.pack_header(chunk.CHUNK, 7) + head, octets)
    kind, encode = input_encoders(False)["receive_frames"]
    payload = encode((received,))
    assert b"content" not in payload
    (*begin, read), beginning = decode_payload(kind, payload)[1][0], mark + fields
    assert tuple(begin) == received[:2]
    assert read == beginning + bytes(len(octets) - len(beginning))


@given(st.sampled_from(Kind), st.binary(max_size=60))
def test_any_payload_is_decoded_or_raises_decode_error(kind, payload):
    try:
        decode_payload(kind, payload)
    except DecodeError:
        pass


@pytest.mark.parametrize(
    "forged",
    [
        struct.pack(">I", 0xFFFFFFFF),
        struct.pack(">II", 1, 0x7FFFFFFF),
        struct.pack(">I", 0x3FFFFFFF) + b"x" * 100,
        struct.pack(">II", 1, 1) + b"xy",
    ],
)
def test_forged_counts_use_no_memory(forged):
    with pytest.raises(DecodeError):
        decode_payload(Kind.RECEIVE_FRAMES, forged)


def recorded(what, *arguments):
    kind, encode = input_encoders(True)[what]
    return decode_payload(kind, encode(arguments))[1]


def test_the_secrets_of_a_direct_connection_are_never_recorded():
    ((_, frame),) = recorded("receive_frames", (b"identity", encode_link(LinkMessage(Step.OFFER, 1, b"secret"))))
    assert decode_link(frame).offer == bytes(6)


@pytest.mark.parametrize("groups", [None, ("G",)])
def test_the_rights_of_a_peer_are_recorded(groups):
    report = PeerJudged(peer_id(1), None, groups)
    assert recorded("receive_report", report) == (report,)


def test_returned_messages_are_recorded_with_their_count():
    messages = ((b"header", b"content"),)
    assert decode_payload(Kind.ANSWER, encode_answer(7, messages, True))[1] == (7, messages)
