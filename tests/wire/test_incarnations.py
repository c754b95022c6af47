import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.wire import incarnations


@given(st.integers(1, 2**64 - 1), st.booleans())
def test_the_header_says_which_life(incarnation: int, answer: bool) -> None:
    headers = {incarnations.INCARNATION_HEADER: incarnations.format_incarnation(incarnation, answer=answer)}
    assert incarnations.read_incarnation(headers) == (incarnation, answer)


@pytest.mark.parametrize(
    "value", ["", "x", "17a3", "-7a3f09c11d4a2b1", "0" * 16, "0" * 16 + " answer", "+" * 16, "1" * 17]
)
def test_malformed_headers_are_ignored(value: str) -> None:
    assert incarnations.read_incarnation({incarnations.INCARNATION_HEADER: value}) == (0, False)


@pytest.mark.parametrize("more", ["", " ", " question", " answers"])
def test_only_answer_is_an_answer(more: str) -> None:
    assert incarnations.read_incarnation({incarnations.INCARNATION_HEADER: "17a3f09c11d4a2b1" + more}) == (
        0x17A3F09C11D4A2B1,
        False,
    )


def test_a_missing_header_means_no_incarnation() -> None:
    assert incarnations.read_incarnation({}) == (0, False)


@pytest.mark.parametrize("answer", [False, True])
def test_a_dialled_endpoint_is_named(answer: bool) -> None:
    value = incarnations.format_incarnation(7, answer=answer, dialled="ipc:///tmp/my node")
    headers = {incarnations.INCARNATION_HEADER: value}
    assert incarnations.read_dialled(headers) == "ipc:///tmp/my node"
    assert incarnations.read_incarnation(headers) == (7, answer)


@pytest.mark.parametrize(
    "value", ["", "17a3f09c11d4a2b1", "17a3f09c11d4a2b1 answer", "17a3f09c11d4a2b1 else tcp://a:1"]
)
def test_no_endpoint_is_named(value: str) -> None:
    assert incarnations.read_dialled({incarnations.INCARNATION_HEADER: value}) == ""
