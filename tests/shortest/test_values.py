"""NumPy's numbers and emoji mean the same for readers that have only JSON."""

import json

import pytest

from zyre.arrays.plain import plain_frames
from zyre.payload import encode_frames, encode_objects

numpy = pytest.importorskip("numpy")

NUMBERS = {"mean": numpy.float64(1.5), "low": numpy.float32(0.25), "all": [numpy.uint8(3), numpy.bool_(True)]}
PLAIN = '{"mean":1.5,"low":0.25,"all":[3,true]}'


def test_pages_devices_and_the_codec_get_plain_numbers():
    assert list(plain_frames(encode_frames((NUMBERS, b"raw")))) == [PLAIN.encode(), b"raw"]
    assert encode_objects("json", [NUMBERS]) == (PLAIN.encode(),)


@pytest.mark.parametrize("more", [numpy.zeros(1), b"bytes", numpy.float32("nan"), numpy.complex64(1)])
def test_a_frame_with_more_than_json_stays_as_it_is(more):
    frames = encode_frames(({**NUMBERS, "more": more},))
    assert tuple(plain_frames(frames)) == frames


def test_a_state_takes_the_numbers(lan):
    state = lan.node("sensor").state("G")
    state["reading"] = NUMBERS
    state.counter("sum").add(numpy.int64(2))
    assert (state["reading"], state.counter("sum").value) == (json.loads(PLAIN), 2)


@pytest.mark.parametrize("text", ["\U0001f321", "\\ud83c \U0001f321"])
def test_an_emoji_is_not_divided(text):
    (frame,) = encode_frames(({"text": text},))
    assert "\U0001f321" in frame.decode()
    assert json.loads(frame) == {"text": text}
