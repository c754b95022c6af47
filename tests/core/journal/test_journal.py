"""Encoding and decoding of journal records, and the handling of invalid data."""

import json
import zlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import OWN, peer_id
from zyre.config import ClusterConfig, Limits, NodeConfig, Timing
from zyre.core.journal.journal import (
    BLOCK,
    EventDigest,
    Kind,
    Record,
    decode_profile,
    decode_records,
    encode_block,
    encode_profile,
    encode_record,
)
from zyre.core.profile import NodeProfile
from zyre.errors import DecodeError
from zyre.events import Enter, Exit, Shout, Whisper


def through(kind, payload):
    """Encode and decode a record."""
    block = encode_block(encode_record(kind, 12.5, payload))
    size, checksum = BLOCK.unpack_from(block)
    (record,) = decode_records(block[BLOCK.size :], checksum)
    assert size == len(block) - BLOCK.size
    return record


def test_a_record_is_decoded_unchanged():
    assert through(Kind.JOIN, b"G") == Record(12.5, Kind.JOIN, ("G",))


def test_a_profile_is_decoded_unchanged():
    config = NodeConfig(timing=Timing.within(3), limits=Limits(peers=3), advertise="tcp://h:5", peer_port=7)
    profile = NodeProfile(OWN, "\u00e4", {"a": "b"}, ("G", "H"), ClusterConfig(9), config, frozenset({"empty"}))
    about = json.loads(encode_profile(profile, segment=3))
    assert decode_profile(about) == profile
    assert about["segment"] == 3
    for key in ("identity", "config", "groups", "port"):
        with pytest.raises(DecodeError):
            decode_profile(about | {key: object()})
    with pytest.raises(DecodeError):
        decode_profile(about | {"config": about["config"] | {"timing": {"evasive": -1}}})
    with pytest.raises(DecodeError):
        decode_profile(about | {"config": about["config"] | {"timing": {"beacon": 1e-300}}})


def test_different_histories_have_different_digests():
    a, b = peer_id(1), peer_id(2)
    histories = [
        [Whisper(a, "a", (b"x",))],
        [Whisper(a, "a", (b"y",))],
        [Whisper(a, "a", (b"x", b""))],
        [Whisper(b, "a", (b"x",))],
        [Shout(a, "a", "G", (b"x",))],
        [Shout(a, "a", "H", (b"x",))],
        [Exit(a, "a", "left")],
        [Exit(a, "a", "expired")],
        [Exit(a, "a", "left"), Exit(b, "b", "left")],
        [Exit(b, "b", "left"), Exit(a, "a", "left")],
        [Enter(a, "a", "tcp://h:1", {}, frozenset("GH"))],
        [Enter(a, "a", "tcp://h:1", {"G": "H"})],
    ]
    values = set()
    for history in histories:
        digest = EventDigest(True)
        digest.add(history)
        assert digest.count == len(history)
        values.add(digest.value)
    assert len(values) == len(histories)


def test_the_digest_is_stable_and_ignores_unrecorded_contents():
    a = peer_id(1)
    one, other = EventDigest(False), EventDigest(False)
    one.add([Enter(a, "a", "tcp://h:1", {"x": "1", "y": "2"}, frozenset("GHIJ")), Whisper(a, "a", (b"x",))])
    other.add([Enter(a, "a", "tcp://h:1", {"y": "2", "x": "1"}, frozenset("JIHG"))])
    other.add([Whisper(a, "a", (b"(1 octets, not recorded)",))])
    assert one.encode() == other.encode()


@given(st.binary(max_size=200))
def test_any_bytes_are_decoded_or_raise_decode_error(data):
    """Invariant: any data is decoded or raises DecodeError, with memory limited by the size of the data."""
    try:
        for record in decode_records(data, zlib.crc32(data)):
            assert isinstance(record, Record)
    except DecodeError:
        pass


@pytest.mark.parametrize("now", [float("nan"), float("inf"), -1.0, 3.8e91])
def test_extremely_large_times_are_refused(now):
    """Found by the fuzzer: at 3.8e91 seconds, adding the beacon interval does not change the time, so beacons were sent
    endlessly."""
    records = encode_record(Kind.STOP, now, b"")
    with pytest.raises(DecodeError, match="of the time"):
        list(decode_records(records, zlib.crc32(records)))


def test_a_changed_byte_is_detected():
    block = bytearray(encode_block(encode_record(Kind.STOP, 1.0, b"")))
    checksum = BLOCK.unpack_from(block)[1]
    block[-1] ^= 1
    with pytest.raises(DecodeError, match="as it was written"):
        list(decode_records(bytes(block[BLOCK.size :]), checksum))


def test_a_record_must_end_within_its_block():
    block = encode_block(encode_record(Kind.JOIN, 12.5, b"group")[:-1])
    with pytest.raises(DecodeError, match="longer than its block"):
        list(decode_records(block[BLOCK.size :], BLOCK.unpack_from(block)[1]))
