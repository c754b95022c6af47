"""A dict keeps its integer keys for a receiver that names no type, and stays ordinary JSON for all others."""

import json
from dataclasses import dataclass
from enum import IntEnum

import pytest
from hypothesis import given
from hypothesis import strategies as st

import zyre
from zyre.cli.common.event_lines import shown
from zyre.conversion import from_frames, to_frames, to_plain

TEXTS = st.text('01-"\\\t:{,a', max_size=6)
KEYS = st.integers(-(2**64) + 1, 2**64 - 1) | TEXTS
VALUES = st.recursive(
    TEXTS | st.integers(),
    lambda inner: st.lists(inner) | st.lists(st.tuples(KEYS, inner), unique_by=lambda pair: str(pair[0])).map(dict),
    max_leaves=8,
)


@dataclass
class Histogram:
    counts: dict


class Color(IntEnum):
    RED = 1


@given(VALUES)
def test_integers_stay_integers_and_texts_stay_texts(value):
    (frame,) = to_frames(value)
    assert from_frames([frame]) == value
    assert json.loads(frame) == json.loads(json.dumps(value))


def test_keys_stay_in_a_class_and_beside_bytes():
    assert from_frames(to_frames(Histogram({7: 1, "8": 2})), Histogram).counts == {7: 1, "8": 2}
    assert from_frames(to_frames({7: b"a", "8": b"b"})) == {7: b"a", "8": b"b"}
    assert from_frames(to_frames({Color.RED: 1}), dict[Color, int]) == {Color.RED: 1}


def test_a_receiver_may_ask_for_texts():
    assert from_frames(to_frames({7: 1}), dict[str, int]) == {"7": 1} == to_plain({7: 1})


def test_a_command_shows_no_marks():
    assert shown(to_frames({7: 1})) == '{"7":1}'


def test_two_keys_with_one_text_are_refused():
    with pytest.raises(zyre.InvalidPayload, match="two keys with the same text"):
        to_frames({1: "number", "1": "text"})


@pytest.mark.parametrize("key", ["a", 'a"1', "01", ""])
def test_a_tab_after_any_other_key_is_white_space(key):
    assert from_frames([f"{{\t{json.dumps(key)}\t:\t1}}".encode()]) == {key: 1}


def test_a_call_by_name_keeps_them():
    with zyre.Node(interface="lo", port=0) as node:
        node.function(lambda counts: {number + 1: count for number, count in counts.items()}, name="shift")
        assert node.call("shift", {1: 5}) == node.call("shift", counts={1: 5}) == {2: 5}
