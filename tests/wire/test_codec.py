from __future__ import annotations

import struct
from random import Random
from typing import Annotated, NamedTuple

import pytest

from tests.wire.random_values import random_message
from zyre.errors import DecodeError, UsageError
from zyre.identity import PeerId
from zyre.wire.codec import Codec, Count, Finite, Layout, Number1, Number2, Number4, Number8, Rest, ShortStr, raw


class Place(NamedTuple):
    x: float
    y: float


class Put(NamedTuple):
    key: str
    value: bytes
    time: int
    note: str = ""


class Everything(NamedTuple):
    sure: bool
    peer: PeerId
    places: list[Place]
    names: tuple[str, ...]
    scores: dict[str, int]
    parent: Place | None
    history: dict[PeerId, list[tuple[int, ...]]]
    pair: tuple[bool, PeerId]


class Small(NamedTuple):
    one: Number1
    two: Number2
    four: Number4
    eight: Number8
    text: ShortStr
    digest: Annotated[bytes, raw(3)]
    few: Annotated[tuple[Number1, ...], Count("B")]
    some: Annotated[dict[ShortStr, str], Count("H")]
    rest: Rest


class Node(NamedTuple):
    children: tuple[Node, ...]


class Inner(NamedTuple):
    a: int
    b: int = 0


class Outer(NamedTuple):
    inner: Inner


class Empty(NamedTuple):
    pass


CODEC = Codec(Put, Everything, Small, Empty)
PEER = PeerId("0123456789ABCDEF" * 2)
PAIR = True, PEER


def test_the_bytes_of_all_types():
    text = b"\0\0\0\1"
    assert CODEC.encode(Put("a", b"bc", -2, "ß")) == (
        b"\1" + text + b"a" + b"\0\0\0\2bc" + b"\xff" * 7 + b"\xfe" + b"\0\0\0\2\xc3\x9f"
    )
    message = Everything(True, PEER, [Place(1, 0.5)], ("a", "b"), {"a": 1}, None, {PEER: [(7,)]}, (False, PEER))
    assert CODEC.encode(message) == b"".join(
        (
            b"\2\1" + PEER.octets,
            struct.pack(">Idd", 1, 1, 0.5),
            b"\0\0\0\2" + text + b"a" + text + b"b",
            b"\0\0\0\1" + text + b"a" + struct.pack(">q", 1),
            b"\0",
            b"\0\0\0\1" + PEER.octets + b"\0\0\0\1" + b"\0\0\0\1" + struct.pack(">q", 7),
            b"\0" + PEER.octets,
        )
    )
    small = Small(1, 2, 3, 4, "ß", b"abc", (5, 6), {"a": "b"}, b"end")
    assert CODEC.encode(small) == (b"\3\1\0\2\0\0\0\3\0\0\0\0\0\0\0\4\2\xc3\x9fabc\2\5\6\0\1\1a" + text + b"b" + b"end")
    assert CODEC.encode(Empty()) == b"\4"


@pytest.mark.parametrize("kind", [Put, Everything, Small, Empty])
def test_random_messages_keep_their_content(kind):
    chance = Random(kind.__name__)
    for _ in range(200):
        message = random_message(chance, kind)
        decoded = CODEC.decode(memoryview(CODEC.encode(message)))
        assert decoded == message
        assert type(decoded) is kind


def test_each_truncated_message_names_its_field():
    frame = CODEC.encode(Put("a", b"bc", 5, "note"))
    at_end = {}
    for end in range(1, len(frame)):
        try:
            CODEC.decode(frame[:end])
        except DecodeError as error:
            at_end[end] = error.why
    assert at_end == {
        **dict.fromkeys(range(1, 6), "Put.key is truncated"),
        **dict.fromkeys(range(6, 12), "Put.value is truncated"),
        **dict.fromkeys(range(12, 20), "Put.time is truncated"),
        # Without its last field, this is a message of an earlier version.
        **dict.fromkeys(range(21, len(frame)), "Put.note is truncated"),
    }


def test_other_versions():
    frame = CODEC.encode(Put("a", b"", 5))
    assert CODEC.decode(frame[:-4]) == Put("a", b"", 5)
    assert CODEC.decode(frame + b"more") == Put("a", b"", 5)
    # The end of a NamedTuple in a message cannot be missing: other fields may follow it.
    layout = Layout(Outer)
    assert layout.decode(bytes(16)) == Outer(Inner(0, 0))
    with pytest.raises(DecodeError, match=r"^Inner\.b is truncated$"):
        layout.decode(bytes(8))


@pytest.mark.parametrize("kind", [list[bool], tuple[str, ...], dict[str, bytes], bytes, str, list[Place]])
def test_a_forged_length_allocates_no_memory(kind):
    layout = Layout(NamedTuple("Forged", [("field", kind)]))
    with pytest.raises(DecodeError, match=r"^Forged\.field is truncated$"):
        layout.decode(b"\xff\xff\xff\xff" + bytes(10))


class Limited(NamedTuple):
    few: Annotated[list[bool], Count("B", 2)]
    number: Finite


def test_values_that_are_not_possible():
    layout = Layout(Limited)
    assert layout.decode(b"\2\0\1" + struct.pack(">d", 1.5)) == Limited([False, True], 1.5)
    with pytest.raises(DecodeError, match=r"^Limited\.few has 3 elements; the limit is 2$"):
        layout.decode(b"\3" + bytes(20))
    with pytest.raises(DecodeError, match=r"^Limited\.number is nan$"):
        layout.decode(b"\0" + struct.pack(">d", float("nan")))


@pytest.mark.parametrize("frame", [b"", b"\0", b"\5", b"\xff\0"])
def test_an_unknown_kind(frame):
    with pytest.raises(DecodeError, match="unknown"):
        CODEC.decode(frame)


def test_bytes_before_the_kind():
    codec = Codec(Place, begin=b"\7\7")
    assert codec.encode(Place(0, 0)) == b"\7\7\1" + bytes(16)
    assert codec.decode(b"\7\7\1" + bytes(16)) == Place(0, 0)
    for frame in (b"", b"\7", b"\7\7", b"\7\0\1" + bytes(16)):
        with pytest.raises(DecodeError):
            codec.decode(frame)


@pytest.mark.parametrize(
    ("message", "why"),
    [
        (Put("a", b"", 2**63), r"^Put\.time \(int\) cannot be 9223372036854775808: "),
        (Put("a", b"", "now"), r"^Put\.time \(int\) cannot be 'now': "),
        (Put(5, b"", 1), r"^Put\.key \(str\) cannot be 5: "),
        (Put("\ud800", b"", 1), r"^Put\.key \(str\) cannot be '\\ud800': "),
        (Put("a", "text", 1), r"^Put\.value \(bytes\) cannot be 'text': "),
        (Put("a", b"", None), r"^Put\.time \(int\) cannot be None: "),
        (
            Everything("no", PEER, [], (), {}, None, {}, PAIR),
            r"^Everything\.sure \(bool\) cannot be 'no': True or False",
        ),
        (
            Everything(True, "ben", [], (), {}, None, {}, PAIR),
            r"^Everything\.peer \(PeerId\) cannot be 'ben': ",
        ),
        (
            Everything(True, PEER, [Place(1, "up")], (), {}, None, {}, PAIR),
            r"^Place\.y \(float\) cannot be 'up': ",
        ),
        (
            Everything(True, PEER, [], "names", {}, None, {}, PAIR),
            r"^Everything\.names \(tuple\[str, \.\.\.\]\) cannot be 'names': ",
        ),
        (Small(1, 2, 3, 4, "x" * 256, b"abc", (), {}, b""), r"^Small\.text \(str\) cannot be 'x+\.\.\.x+': "),
        (Small(1, 2, 3, 4, "", b"ab", (), {}, b""), r"^Small\.digest \(bytes\) cannot be b'ab': 3 bytes are needed$"),
        (Small(256, 2, 3, 4, "", b"abc", (), {}, b""), r"^Small\.one \(int\) cannot be 256: "),
        (Small(1, 2, 3, 4, "", b"abc", (0,) * 256, {}, b""), r"^Small\.few \(tuple\[int, \.\.\.\]\) cannot be "),
        (Place(0, 0), r"^Place is not a message of this codec, which has Put, Everything, Small, Empty$"),
    ],
)
def test_a_value_that_does_not_fit(message, why):
    with pytest.raises(UsageError, match=why) as caught:
        CODEC.encode(message)
    assert len(str(caught.value)) < 200


@pytest.mark.parametrize(
    "kind",
    [
        *(set[int], list, int | str, int | str | None, complex, type(None)),
        *(list[Empty], dict[Empty, Empty], dict[str, object]),
    ],
)
def test_an_unsupported_type(kind):
    with pytest.raises(UsageError, match=r"^Wrong\.field cannot have the type .*Possible types are bool, int, "):
        Codec(NamedTuple("Wrong", [("field", kind)]))


def test_a_type_that_is_undefined_at_run_time():
    with pytest.raises(UsageError, match=r"^Wrong has a field of the type Colour, .* not under TYPE_CHECKING"):
        Codec(NamedTuple("Wrong", [("field", "Colour")]))  # noqa: F821


def test_a_message_cannot_contain_itself():
    with pytest.raises(UsageError, match=r"^Node\.children contains the message itself"):
        Codec(Node)


class Few(NamedTuple):
    first: Number1
    rest: Annotated[list[Number1], Count("", 2)]


def test_a_list_without_a_count_takes_the_rest_up_to_its_limit():
    assert Layout(Few).decode(b"\1\2\3") == Few(1, [2, 3])
    with pytest.raises(DecodeError, match="limit"):
        Layout(Few).decode(b"\1\2\3\4")
