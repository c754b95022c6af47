"""The parts of NUMBERED that have an encoding of their own."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.wire.lossless import NUMBERED, decode_losses, decode_mixed, encode_losses, encode_mixed
from zyre.wire.zre import pack_header

HEADER = pack_header(NUMBERED, 1)
GROUPS = st.sampled_from(["G", "H\u20ac", "climate/kitchen"])


@given(st.lists(st.tuples(GROUPS, st.tuples(st.binary(max_size=40))), min_size=1, max_size=12))
def test_mixed_shouts_round_trip(shouts):
    fields, body = encode_mixed(*zip(*shouts, strict=True))
    assert list(zip(*decode_mixed(HEADER + fields, [body]), strict=True)) == shouts


@pytest.mark.parametrize(
    ("old", "new"),
    [(b"\0\2\0\0\0\1", b"\0\2\0\0\0\2"), (b"\0\2\0\0\0\1", b"\0\1\0\0"), (b"\0\2\0\0\0\1", b"\0\0"), (b"\1H", b"\0")],
    ids=["unlisted group", "short table", "empty table", "nameless group"],
)
def test_a_table_must_fit_its_shouts(old, new):
    fields, body = encode_mixed(["G", "H"], [(b"a",), (b"b",)])
    with pytest.raises(DecodeError, match="table of groups"):
        decode_mixed(HEADER + fields.replace(old, new, 1), [body])


@given(st.binary(max_size=60), st.lists(st.binary(max_size=10), max_size=2))
def test_any_fields_are_decoded_or_raise_decode_error(fields, contents):
    try:
        groups, messages = decode_mixed(HEADER + fields, contents)
    except DecodeError:
        return
    assert len(groups) == len(list(messages))


@given(st.dictionaries(GROUPS | st.just(""), st.integers(1, 2**63 - 1)))
def test_losses_round_trip(losses):
    assert dict(decode_losses(HEADER + encode_losses(losses))) == losses
