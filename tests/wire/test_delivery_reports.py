import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.wire import delivery_reports, zre

U32 = st.integers(0, (1 << 32) - 1)
U64 = st.integers(0, (1 << 64) - 1)


@given(U32, U64, U64)
def test_a_question_is_read_as_it_was_asked(link: int, one: int, other: int) -> None:
    numbered, sent = sorted((one, other))
    frame = zre.pack_header(delivery_reports.TALLY, 7) + delivery_reports.encode_tally(link, sent, numbered)
    assert delivery_reports.decode_tally(frame) == (link, sent, numbered)


@given(st.builds(delivery_reports.Tallied, U32, U64, U64, U64, U64, U32, U64))
def test_an_answer_is_read_as_it_was_given(answer: delivery_reports.Tallied) -> None:
    frame = zre.pack_header(delivery_reports.TALLIED, 7) + delivery_reports.encode_tallied(answer)
    assert delivery_reports.decode_tallied(frame) == answer


@pytest.mark.parametrize("octets", [0, 6, 17, 19, 33, 35, 100])
def test_wrong_lengths_are_refused(octets: int) -> None:
    for decode in (delivery_reports.decode_tally, delivery_reports.decode_tallied):
        with pytest.raises(DecodeError):
            decode(bytes(octets))


def test_golden_bytes() -> None:
    assert delivery_reports.encode_tally(3, 258).hex() == "000000030000000000000102"
    assert (
        delivery_reports.encode_tallied(delivery_reports.Tallied(1, 2, 0, 2)).hex()
        == "00000001" + f"{2:016x}{0:016x}{2:016x}"
    )
