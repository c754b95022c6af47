"""Round trips of the LINK messages, and of messages on a direct connection."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.wire import direct, zre
from zyre.wire.direct import LinkMessage, Step
from zyre.wire.direct_stream import (
    ASK,
    HEADER,
    SECRET_SIZE,
    Offer,
    decode_offer,
    encode,
    encode_offer,
    split_frames,
)

SECRETS = st.binary(min_size=SECRET_SIZE, max_size=SECRET_SIZE)


@given(st.sampled_from(Step), st.integers(0, (1 << 32) - 1), st.binary(max_size=64), st.integers(0, (1 << 64) - 1))
def test_a_link_message_is_read_as_it_was_written(step: Step, attempt: int, offer: bytes, messages: int) -> None:
    message = LinkMessage(step, attempt, offer if step is Step.OFFER else b"", messages if step is Step.RECEIVED else 0)
    frame = direct.encode_link(message)
    assert direct.decode_link(frame) == message
    assert zre.unpack_header(frame) == (direct.LINK, 0)


@pytest.mark.parametrize(
    "fields", [b"", b"\x01", b"\x09\0\0\0\1", b"\x06\0\0\0\1", b"\x06\0\0\0\1" + bytes(9), b"\x01\0\0\0\1" + bytes(600)]
)
def test_a_malformed_link_message_is_refused(fields: bytes) -> None:
    with pytest.raises(DecodeError):
        direct.decode_link(zre.pack_header(direct.LINK, 0) + fields)


@given(st.integers(0, 65535), SECRETS, SECRETS, st.sampled_from(["", "zyre-0123"]))
def test_an_offer_is_read_as_it_was_written(port: int, secret: bytes, answer: bytes, name: str) -> None:
    offer = Offer(port, secret, answer, name)
    assert decode_offer(encode_offer(offer)) == offer


@pytest.mark.parametrize("octets", [b"", bytes(10), b"\x02" + bytes(34), b"\x01" + bytes(34) + b"\xff"])
def test_a_malformed_offer_is_refused(octets: bytes) -> None:
    with pytest.raises(DecodeError):
        decode_offer(octets)


@given(st.lists(st.binary(max_size=20), min_size=1, max_size=6), st.sampled_from([0, ASK]))
def test_frames_are_split_as_they_were_joined(frames: list[bytes], ask: int) -> None:
    octets = encode(frames, ask) + b"".join(frames[1:])
    size, first, count = HEADER.unpack_from(octets)
    assert (len(octets), count) == (HEADER.size + size, len(frames) | ask)
    assert split_frames(octets[HEADER.size :], first, count & ~ASK) == frames


@given(st.binary(max_size=60), st.integers(0, 70), st.integers(1, 8))
def test_wrong_sizes_are_refused_or_give_all_bytes(body: bytes, first: int, frames: int) -> None:
    try:
        found = split_frames(body, first, frames)
    except DecodeError:
        return
    table = 8 * (frames - 1) if frames > 2 else 0
    assert len(found) == frames
    assert sum(map(len, found)) + table == len(body)
