"""Arrays and dicts become frames and come back, without a network."""

import array
import ctypes
import json
import subprocess
import sys
import weakref
from datetime import UTC, date, datetime, timedelta

import numpy as np
import pytest
from hypothesis import given
from hypothesis.extra import numpy as strategies
from PIL import Image

import zyre
from zyre import large_content
from zyre.cli.common.event_lines import shown
from zyre.identity import PeerId
from zyre.payload import encode_content, encode_frames

PEER = PeerId("5" * 32)
IMAGE = np.arange(72, dtype="u1").reshape(4, 6, 3)
POINT = np.dtype([("ring", "u1"), ("xyz", "<f4", 3), ("more", [("time", "M8[ns]"), ("$", "U2")])], align=True)
TYPES = ["?", "i1", ">u2", "<i8", "f2", ">f8", "c8", "c16", "M8[ns]", "m8[25us]", "S3", "U3", ">U2", "V1"]
ARRAYS = {
    **{name: IMAGE.astype(name) for name in TYPES},
    "slice": IMAGE[1:3, ::2],
    "column": IMAGE.astype("f4").ravel()[::3],
    "reversed channels": IMAGE[..., ::-1],
    "Fortran": np.asfortranarray(IMAGE),
    "broadcast": np.broadcast_to(np.int32(7), (5,)),
    "no dimension": np.array(2.5),
    "empty": np.zeros((0, 4), "f4"),
    "empty texts": np.zeros((3, 0), "U4"),
    "NaN": np.array([np.nan, np.inf, -0.0]),
    "points": np.array([(1, (2, 3, 4), (5, "ä"))] * 3, POINT),
    "reordered fields": np.ones(2, "i4,f8,u1")[["f2", "f0"]],
    "recarray": np.rec.array([(1, 2.0)], names="units,y"),
}


def message(*values):
    return zyre.Whisper(PEER, "alice", encode_frames(values))


def framed(header, data=bytes(64)):
    text = (header if isinstance(header, str) else json.dumps(header)).encode()
    return b"\x89ZA\x01" + (8 + len(text)).to_bytes(4, "little") + text + data


def described(type="|u1", shape=(1,), offset=0):
    return {"$": "array", "type": type, "shape": shape, "offset": offset}


def assert_same(got, sent):
    np.testing.assert_array_equal(got, sent, strict=True)


@pytest.mark.parametrize("copy", [True, False])
@pytest.mark.parametrize("name", ARRAYS)
def test_an_array_keeps_type_shape_and_elements(name, copy):
    sent = ARRAYS[name]
    event = message(sent, {"odd": b"x", "in": [sent]})
    for got in event.unpack(copy=copy), event.unpack(1, copy=copy)["in"][0]:
        assert_same(got, sent)
        assert (type(got), got.flags.writeable, got.flags.aligned) == (np.ndarray, copy, True)


@given(strategies.arrays(strategies.scalar_dtypes(), strategies.array_shapes(min_dims=0, min_side=0)))
@pytest.mark.slow
def test_random_arrays_keep_their_bytes(sent):
    got = message(sent.T).unpack()
    assert (got.dtype, got.shape, got.tobytes()) == (sent.dtype, sent.T.shape, sent.T.tobytes())


def test_values_beside_arrays_keep_their_types():
    sent = {
        "plain": [None, True, 2**70, -0.0, 'ä"\udc80', {}],
        "beyond JSON": [float("nan"), -float("inf"), 1 + 2j, b"\xff", b""],
        "times": [datetime(2026, 1, 2, 3, 4, 5, 6, UTC), datetime(2026, 1, 2), date(2026, 1, 2), timedelta(-1, 2, 3)],
        "scalars": [np.float32(0.1), np.float64(2), np.uint64(2**64 - 1), np.True_, np.datetime64("NaT", "s")],
        "keys": [{1: "number", "1": "text"}, {"$": "array"}],
    }
    assert repr(message(sent).unpack()) == repr(sent)
    assert repr(message(np.int16(3)).unpack()) == repr(np.int16(3))


def test_a_dict_of_json_values_is_plain_json():
    event = message({"image": None, "size": (1, 2.5)})
    assert event.json() == event.unpack() == {"image": None, "size": [1, 2.5]}


def test_the_deepest_dict_that_is_sent_can_be_read():
    sent = complex("inf")
    for _ in range(32):
        sent = {0: sent}
    assert message(sent).unpack() == sent
    with pytest.raises(zyre.InvalidPayload, match="32 levels"):
        message({0: sent})


class Tensor:
    def __init__(self, elements, units=None):
        self.elements, self.units = elements, units

    def __array__(self, dtype=None, copy=None):
        return self.elements


class Sample(ctypes.Structure):
    _fields_ = (("f0", ctypes.c_uint8), ("f1", ctypes.c_double))


@pytest.mark.parametrize(
    ("sent", "expected"),
    [
        (array.array("h", [1, -2]), np.array([1, -2], "i2")),
        (array.array("d"), np.zeros(0)),
        ((ctypes.c_float * 2 * 1)((1, 2)), np.array([[1, 2]], "f4")),
        ((ctypes.c_int32.__ctype_be__ * 1)(5), np.array([5], ">i4")),
        (ctypes.c_double(5), np.array(5.0)),
        ((Sample * 2)((1, 2), (3, 4)), np.array([(1, 2), (3, 4)], np.dtype("u1,f8", align=True))),
        (Sample(1, 2), np.array((1, 2), np.dtype("u1,f8", align=True))),
        (memoryview(IMAGE[::2]), IMAGE[::2]),
        (Tensor(IMAGE), IMAGE),
        (Image.fromarray(IMAGE), IMAGE),
    ],
)
def test_other_arrays_arrive_as_numpy_arrays(sent, expected):
    assert_same(message({"a": sent}).unpack()["a"], expected)


def test_bytearrays_and_memoryviews_stay_plain_bytes():
    frames = [bytearray(b"a"), *(memoryview(ARRAYS[name]) for name in (">f8", "c8", "slice", "empty", "Fortran"))]
    assert message(*frames).content == tuple(map(bytes, frames))


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        (np.array([{}]), "tolist"),
        (np.zeros(1, [(("title", "name"), "i4")]), "plain fields"),
        (np.zeros(1, "i4,O"), "tolist"),
        ((ctypes.py_object * 1)(5), "OBJECT"),
        (np.ma.array([1], mask=True), "mask"),
        (Tensor(np.ma.array([1], mask=True)), "mask"),
        (Tensor(IMAGE, units="mm"), "units"),
        (Image.fromarray(IMAGE).quantize(), "palette"),
        (IMAGE.view(type("Quantity", (np.ndarray,), {})), "numpy.asarray"),
        ({"a": {1}}, "contains a set"),
        ({(1, 2): IMAGE}, "keys must be"),
        ({"a": IMAGE, "b": "x" * 2**25}, "long texts as bytes"),
    ],
)
def test_values_that_would_not_arrive_whole_are_refused(value, advice):
    with pytest.raises(zyre.InvalidPayload, match=f"object 1 .*{advice}"):
        message(b"", value)


def test_fields_that_were_not_selected_are_not_sent():
    table = np.array([(1, b"private", 2)], "i4,S7,i4")[["f0", "f2"]]
    assert b"private" not in b"".join(message(table, table[0], table.view([("outer", table.dtype)])).content)


@pytest.mark.parametrize("codec", ["json", "msgpack"])
def test_codecs_point_to_unpack(codec):
    with pytest.raises(zyre.InvalidPayload, match="without codec="):
        encode_content(({"image": IMAGE},), codec)
    with pytest.raises(zyre.PayloadError, match="unpack"):
        message(IMAGE).decode(codec)


@pytest.mark.parametrize("value", [ARRAYS["<i8"], {"a": b"x", "b": ARRAYS["<i8"]}, memoryview(ARRAYS["<i8"])])
def test_join_gets_the_memory_of_the_sender_at_an_aligned_position(value):
    ((*before, last),) = encode_content((value,), None, join=list)
    assert np.shares_memory(np.asarray(last), ARRAYS["<i8"])
    assert (len(last), sum(map(len, before)) % 64) == (72 * 8, 0)


def test_a_view_holds_the_receive_buffer_and_cannot_write_to_it():
    buffer = np.frombuffer(message(IMAGE).content[0], "u1").copy()
    event = large_content.Whisper(PEER, "alice", [memoryview(buffer).toreadonly()])
    own, row = event.unpack(), event.unpack(copy=False)[1]
    assert np.shares_memory(row, buffer)
    with pytest.raises(ValueError, match="WRITEABLE"):
        row.setflags(write=True)
    reference = weakref.ref(buffer)
    del buffer, event
    assert reference() is not None
    del row
    assert reference() is None
    assert_same(own, IMAGE)


def test_misaligned_elements_are_copied():
    frame = memoryview(b"x" + message(np.arange(3.0)).content[0])[1:]
    got = large_content.Whisper(PEER, "alice", [frame]).unpack(copy=False)
    assert (got.tolist(), got.flags.aligned, got.flags.writeable) == ([0, 1, 2], True, False)


INVALID = [
    b"",
    b"text",
    b"\x89ZA\x01",
    b"\x89ZA\x01\xff\xff\xff\xff{}",
    framed("[" * 100_000),
    framed("[" * 200 + "]" * 200),
    framed("{}" + " " * 2**25),
    *(framed(described(type)) for type in ("O", "|O8", "T", "<f16", "|V0", "<M8[0s]", "<i4,O", "", None, 1, [])),
    *(framed(described(shape=shape)) for shape in ([-1], [65], [2**62] * 4, [1] * 65, [1.0], [True], "1")),
    *(framed(described(offset=offset)) for offset in (-2, 64, 0.5, None)),
    *(
        framed(described({"fields": fields, "size": 8}))
        for fields in ([], [["a", "|O8", [], 0]], [["a", "<i8", [], 1]], [["a", "<i8", [], 0], ["b", "<i4", [], 4]])
    ),
    framed([described(shape=[64])] * 2),
    framed(described("<M8")),
    framed(described("<U1"), b"\xff" * 4),
    framed({"$": "bytes", "size": -1, "offset": 0}),
    framed({"$": "dict", "value": [[2**70, 0]]}),
    framed({"$": "timedelta", "value": described(shape=[2**40, 0])}),
    framed({"$": "pickle", "value": ""}),
    framed({"$": "array"}),
]


@pytest.mark.parametrize("frame", INVALID, ids=range(len(INVALID)))
def test_an_invalid_frame_raises_payload_error_and_can_be_shown(frame):
    with pytest.raises(zyre.PayloadError):
        message(frame).unpack()
    assert shown([frame]).isprintable()


def test_a_header_of_another_program_needs_no_padding():
    event = message(framed(described(">u2", [2], 1), b"-\0\1\0\2"))
    assert event.unpack().tolist() == [1, 2]
    with pytest.raises(zyre.PayloadError, match="has 1 frame"):
        event.unpack(1)


def test_commands_show_type_and_shape():
    event = message({"n": np.int8(7), "image": IMAGE}, np.zeros(2, [("x", "f4")]))
    assert shown(event.content) == "{'n': 7, 'image': uint8[4, 6, 3]} (264 bytes) | (x: float32)[2] (136 bytes)"
    assert shown(message(np.zeros(1, [("\x1b[2J\n", "u1")])).content).isprintable()


WITHOUT_NUMPY = """
import array, sys
sys.modules["numpy"] = None
import zyre, zyre.payload
frames = zyre.payload.encode_frames((*map(bytes.fromhex, sys.argv[1:]), array.array("h", [1, -2])))
event = zyre.Whisper("5" * 32, "alice", frames)
grid, empty, number = event.unpack(copy=False).values()
print(grid.tolist(), grid.readonly, empty.tolist(), number, event.unpack(2).tolist(), event.unpack(2).readonly)
event.unpack(1)
"""


def test_a_program_without_numpy_gets_memoryviews():
    event = message({"grid": np.eye(2), "empty": ARRAYS["empty"], "number": np.int8(3)}, ARRAYS["c8"])
    command = [sys.executable, "-c", WITHOUT_NUMPY, *map(bytes.hex, event.content)]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.stdout == "[[1.0, 0.0], [0.0, 1.0]] True [] 3 [1, -2] False\n"
    assert result.stderr.endswith("needs NumPy: pip install numpy\n")
