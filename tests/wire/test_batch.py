import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.wire import batch, zre
from zyre.wire.batch import Batch, decode_batch, encode_batch, first_of
from zyre.wire.durable import LETTERS

HEADER = zre.pack_header(LETTERS, 9)
U64 = st.integers(0, (1 << 63))
CONTENT = st.lists(st.binary(max_size=40), max_size=5).map(tuple)
PARCELS = st.lists(st.tuples(st.sampled_from(["", "", "G", "H\u20ac"]), CONTENT), min_size=1, max_size=12)


@given(U64, U64, PARCELS)
def test_batches_round_trip(stream: int, first: int, parcels: list[tuple[str, tuple[bytes, ...]]]) -> None:
    fields, *contents = encode_batch(stream, first, parcels)
    assert decode_batch(HEADER + fields, contents) == Batch(stream, first, parcels)
    assert first_of(HEADER + fields) == (stream, first)


def test_one_message_is_not_copied() -> None:
    frame = b"x" * 100
    _, *contents = encode_batch(1, 0, [("", (frame, b""))])
    assert contents[0] is frame


def test_many_small_ones_are_one_frame_and_large_ones_stay_apart() -> None:
    assert len(encode_batch(1, 0, [("", (b"x" * 100,))] * 100)) == 2
    assert len(encode_batch(1, 0, [("", (b"x" * 40_000,))] * 2)) == 3


def test_golden_bytes() -> None:
    begin = f"{1:016x}{2:016x}{2:08x}"
    fields, body = encode_batch(1, 2, [("", (b"a",)), ("", (b"bc",))])
    assert (fields.hex(), body) == (f"00{begin}0000000100000002", b"abc")
    fields, body = encode_batch(1, 2, [("G", (b"a",)), ("", ())])
    assert (fields.hex(), body) == (f"01{begin}00010147000100010000000000000001", b"a")


@given(U64, PARCELS, st.data())
def test_malformed_batches_are_refused_or_hold_only_sent_bytes(
    first: int, parcels: list[tuple[str, tuple[bytes, ...]]], data: st.DataObject
) -> None:
    fields, *contents = encode_batch(1, first, parcels)
    octets = bytearray(HEADER + fields)
    position = data.draw(st.integers(6, len(octets) - 1))
    octets[position] ^= data.draw(st.integers(1, 255))
    broken = bytes(octets[: data.draw(st.integers(6, len(octets)))])
    try:
        batch = decode_batch(broken, contents)
    except DecodeError:
        return
    assert sum(len(frame) for _, content in batch.parcels for frame in content) == sum(map(len, contents))


@pytest.mark.parametrize(
    "fields",
    [
        "",
        "00" + "00" * 16 + "00000000",
        "08" + "00" * 16 + "00000001" + "00000000",
        "00" + "00" * 16 + "ffffffff",
        "01" + "00" * 16 + "ffffffff" + "0000",
        "01" + "00" * 16 + "00000001" + "0000" + "00010001" + "00000000",
        "00" + "00" * 8 + "ff" * 8 + "00000001" + "00000000",
    ],
)
def test_nonsense_is_refused(fields: str) -> None:
    with pytest.raises(DecodeError):
        decode_batch(HEADER + bytes.fromhex(fields), [b""])


def test_only_small_batches_are_copied_into_one_frame():
    counts = [len(batch.encode_batch(1, 0, [("", (bytes(size),))] * 2)) for size in (32767, 32768)]
    assert counts == [2, 3]


def test_a_batch_with_a_frame_too_many_is_refused():
    fields, *frames = batch.encode_batch(1, 0, [("", (b"x",))])
    with pytest.raises(DecodeError, match="number of frames"):
        batch.decode_batch(bytes(6) + fields, [*frames, b"y"])
