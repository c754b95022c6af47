"""Each supported type arrives as it was sent, and data that does not fit is refused with its path."""

from __future__ import annotations

import enum
import json
import math
import pickle
import subprocess
import sys
from collections import Counter, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, NewType, NotRequired, Optional, TypedDict
from uuid import UUID

import attrs
import numpy
import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from numpy.typing import NDArray

from zyre.conversion import check_annotation, from_frames, from_plain, to_frames, to_plain
from zyre.conversion.arrays.layout import MARK, MAX_JSON_BYTES
from zyre.errors import InvalidPayload, InvalidType, PayloadError

Metres = NewType("Metres", float)


class Colour(enum.Enum):
    RED = "red"
    BLUE = (0, 0, 255)


class Level(enum.IntEnum):
    LOW = 1


class Mode(enum.StrEnum):
    ON = "on"


class Access(enum.Flag):
    READ = 1
    WRITE = 2


@dataclass
class Reading:
    celsius: float
    room: str = "hall"


@dataclass(frozen=True, slots=True)
class Point:
    x: int
    y: int

    def __post_init__(self) -> None:
        if self.x < 0:
            raise ValueError("x is negative")


@dataclass
class Point3:
    x: int
    y: int
    z: int


@dataclass
class House:
    rooms: dict[str, list[Reading]]
    owner: Optional[str] = None  # noqa: UP045 - programs use this spelling, too


@dataclass
class Tree:
    children: list[Tree]
    parent: Tree | None = None


@dataclass
class Add:
    left: Add | Mul | int
    kind: Literal["add"] = "add"


@dataclass
class Mul:
    left: Add | Mul | int
    kind: Literal["mul"] = "mul"


@dataclass
class Start:
    pass


@dataclass
class Stop:
    pass


@dataclass
class Box[T]:
    item: T


@dataclass
class Tally:
    count: int = field(init=False, default=0)


@dataclass
class Picture:
    pixels: NDArray[numpy.uint8]
    thumbnail: bytes
    taken: datetime


@attrs.define
class Motor:
    speed: float


class Song(TypedDict):
    title: str
    released: NotRequired[date]


class Shelf[T](TypedDict):
    first: T
    rest: list[T]


class Pair(NamedTuple):
    name: str
    at: Point | None = None


class Chain(NamedTuple):
    rest: Chain | None


def counted() -> Tally:
    tally = Tally()
    tally.count = 3
    return tally


AS_JSON = [
    (None, None),
    (True, bool),
    (2**70, int),
    (1.5, float),
    ("grüß 🙂", str),
    ("half \ud83d", str),
    ({"$": "array", "a": [1, None]}, Any),
    (Reading(21.5), Reading),
    (House({"up": [Reading(1.0, "bath")]}, "Ann"), House),
    (Tree([Tree([])], Tree([])), Tree),
    (Box(Point(1, 2)), Box[Point]),
    (Box(1), Box),
    (counted(), Tally),
    (Motor(2.0), Motor),
    ({"title": "a", "released": date(2020, 1, 2)}, Song),
    ({"title": "a"}, Song),
    ({"first": Point(1, 2), "rest": [Point(3, 4)]}, Shelf[Point]),
    (Pair("a", Point(1, 2)), Pair),
    (Chain(Chain(None)), Chain),
    (Colour.RED, Colour),
    (Colour.BLUE, Colour),
    (Level.LOW, Level),
    (Mode.ON, Mode),
    (Access.READ | Access.WRITE, Access),
    ("b", Literal["a", "b"]),
    (Level.LOW, Literal[Level.LOW]),
    (1, float | int),
    ([1], int | list[int]),
    (Point3(1, 2, 3), Point | Point3),
    (Point(1, 2), Point3 | Point | None),
    (Mul(Add(1)), Add | Mul),
    (datetime(2020, 1, 2, 3, 4, 5, 6, UTC), datetime),
    (date(2020, 1, 2), date | None),
    (time(3, 4), time),
    (timedelta(days=400, microseconds=1), timedelta),
    (UUID(int=7), UUID),
    (Path("a/b"), Path),
    (Decimal("1.10"), Decimal),
    (IPv4Address("127.0.0.1"), IPv4Address),
    ({1, 2}, set[int]),
    (frozenset({Point(1, 2)}), frozenset[Point]),
    ((1, "a"), tuple[int, str]),
    ((1, 2), tuple[int, ...]),
    ((1, 2), tuple),
    (deque([1]), deque[int]),
    ([Point(1, 2)], Sequence[Point]),
    ({"a": 1}, dict),
    (Counter("aab"), Counter[str]),
    ({1: "a", -2: "b"}, dict[int, str]),
    ({"1": "a"}, Mapping[str, str]),
    ({True: 1.5}, dict[bool, float]),
    ({UUID(int=1): {Level.LOW: {Colour.RED: 1}}}, dict[UUID, dict[Level, dict[Colour, int]]]),
    (1.5, Metres),
    (["a"], list[NewType("Name", str)]),
    (1, Annotated[int, []]),
    ([Level.LOW], list[Annotated[Level, "note"]]),
]
WITH_MARK = [
    (b"123", Any),
    (b"", bytes),
    (bytearray(b"\xff"), bytearray),
    ([b"a", {"b": b"c"}], Any),
    ({1: b"a"}, dict[int, bytes]),
    (Reading(math.inf), Reading),
    (-math.inf, Any),
    (1 + 2j, complex),
]


@pytest.mark.parametrize(("value", "annotation"), AS_JSON + WITH_MARK, ids=ascii)
def test_a_value_arrives_as_it_was_sent(value, annotation):
    for received in (from_frames(to_frames(value), annotation), from_plain(to_plain(value), annotation)):
        assert received == value
        assert type(received) is type(value)


@pytest.mark.parametrize(("value", "_"), AS_JSON, ids=ascii)
def test_other_languages_get_ordinary_json(value, _):
    (frame,) = to_frames(value)
    assert json.loads(frame) == to_plain(value)


def test_arrays_travel_alone_and_inside_other_values():
    pixels = numpy.arange(6, dtype=numpy.uint8).reshape(2, 3)
    picture = Picture(pixels, b"\xff", datetime(2020, 1, 2))
    first, second = from_frames(to_frames([picture, pixels]), tuple[Picture, numpy.ndarray])
    assert (first.thumbnail, first.taken) == (picture.thumbnail, picture.taken)
    for array in (first.pixels, second, from_frames(to_frames(pixels))):
        assert (array.dtype, array.tolist()) == (pixels.dtype, pixels.tolist())


def test_numbers_of_numpy_are_json_and_nan_is_kept():
    assert to_frames([numpy.float32(1.5), numpy.int8(2), numpy.True_, numpy.float64(3)]) == (b"[1.5,2,true,3.0]",)
    assert math.isnan(from_frames(to_frames(Reading(numpy.float32("nan"))), Reading).celsius)


@pytest.mark.parametrize(
    ("data", "annotation", "expected"),
    [
        (21, float, 21.0),
        (2.0, int, 2),
        (numpy.float32(1.5), float, 1.5),
        ({"celsius": 1, "added_later": 2, "__class__": "os.system"}, Reading, Reading(1.0)),
        ({"name": "a"}, Pair, Pair("a")),
    ],
)
def test_harmless_differences_are_accepted(data, annotation, expected):
    received = from_plain(data, annotation)
    assert (received, type(received)) == (expected, type(expected))


def test_a_list_of_numbers_becomes_an_array():
    assert from_plain([[1, 2]], NDArray[numpy.float32]).dtype == numpy.float32


@pytest.mark.parametrize(
    ("data", "annotation", "text"),
    [
        ("21.5", float, "value must be float, not the text '21.5'"),
        (1.7, int, "value must be int, not 1.7"),
        (True, int, "value must be int, not True"),
        (True, float, "value must be float"),
        (10**400, float, "value is too large"),
        ("false", bool, "value must be bool"),
        (0, bool, "value must be bool"),
        (None, str, "value must be str, not None"),
        ([5], list[bytes], "value[0] must be bytes"),
        ("abc", list[str], "value must be a list"),
        ({"a": 1}, set[str], "value must be a list"),
        ([[1]], set, "cannot be in a set"),
        ([1], tuple[int, int], "value must be a list of length 2"),
        ([], dict[str, int], "value must be a dict"),
        ({"x": 1}, dict[int, int], "value has a wrong key: it must be int"),
        ([], Tally, "value must be a dict with the fields of Tally"),
        ({}, Reading, "value.celsius is missing"),
        ({"rooms": {"up": [{"celsius": 1}, {"celsius": "x"}]}}, House, "value.rooms['up'][1].celsius must be float"),
        ({"x": -1, "y": 1}, Point, "value is refused by Point: x is negative"),
        ({"item": {"x": 1}}, Box[Point], "value.item.y is missing"),
        ({"title": 1}, Song, "value.title must be str"),
        ({}, Song, "value.title is missing"),
        (["a", {"x": 1, "y": None}], Pair, "value.at.y must be int"),
        ("green", Colour, "value must be one of 'red', [0, 0, 255] (Colour)"),
        (True, Level, "value must be 1"),
        (True, Literal[1, 2], "value must be one of 1, 2"),
        ([], int | str, "value must be int or str, not a list"),
        ({"left": {"left": "x", "kind": "mul"}, "kind": "add"}, Add | Mul, "value.left.left must be Add or Mul or int"),
        ({"left": 1}, Add | Mul, "value fits both Add and Mul"),
        ("2020-01-02T03:04", date, "value must be a date such as"),
        (5, Path, "value must be the text of a Path"),
        ("x", UUID, "value must be the text of a UUID"),
        (numpy.zeros(1), NDArray[numpy.uint8], "value must be an array of uint8, not an array of float64"),
        ([1.5], NDArray[numpy.uint8], "value must be an array of uint8"),
        ([256], NDArray[numpy.uint8], "value must be an array of uint8"),
        (["1"], numpy.ndarray, "value must be an array"),
        ([n * (2**61 - 1) for n in range(200)], set[int], "with the same hash"),
    ],
    ids=lambda part: ascii(part)[:30],
)
def test_data_that_does_not_fit_is_refused_with_its_path(data, annotation, text):
    with pytest.raises(PayloadError) as caught:
        from_plain(data, annotation)
    assert text in str(caught.value)
    assert str(pickle.loads(pickle.dumps(caught.value))) == str(caught.value)


@pytest.mark.parametrize(
    ("frames", "text"),
    [
        ((b"hello",), "value must be JSON, not the text 'hello'"),
        ((b"\xff",), "value must be JSON, not bytes"),
        ((b"",), "value must be JSON"),
        ((b"1" * 100_000,), "value must be JSON"),
        ((b"1", b"2"), "the message has 2"),
        ((b"[" * 1_000_000,), "nested too deeply"),
        ((b" " * MAX_JSON_BYTES + b"1",), "the limit is"),
        ((MARK + b"junk",), "not valid array data"),
    ],
    ids=lambda part: str(part)[:20],
)
def test_a_message_without_a_value_is_refused_in_a_short_text(frames, text):
    with pytest.raises(PayloadError, match=text) as caught:
        from_frames(frames)
    assert len(str(caught.value)) < 400


@pytest.mark.parametrize("depth", [60, 5000])
def test_a_deep_union_with_a_fault_ends(depth):
    data: Any = "x"
    for _ in range(depth):
        data = {"left": data, "kind": "mul"}
    with pytest.raises(PayloadError):
        from_plain(data, Add | Mul)


def test_checking_stops_at_the_first_wrong_element():
    built = []

    @dataclass
    class Refusing:
        def __post_init__(self) -> None:
            built.append(self)
            raise ValueError("no")

    with pytest.raises(PayloadError):
        from_plain([{}] * 1000, list[Refusing])
    assert len(built) == 1


KEYS = st.sampled_from(["x", "y", "left", "kind", "title", "rooms", "children", "item", "1"])
ANY_DATA = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=3) | st.just(numpy.zeros(2)),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=3),
    max_leaves=6,
)


@given(ANY_DATA)
@example([numpy.zeros(2), None, None])
def test_no_data_raises_another_exception(data):
    for annotation in [Picture, NDArray[numpy.uint8], *(annotation for _, annotation in AS_JSON + WITH_MARK)]:
        try:
            from_plain(data, annotation)
        except PayloadError as error:
            assert error.path.startswith("value")  # noqa: PT017 - most data fits some annotation


def looped() -> list[Any]:
    items: list[Any] = []
    items.append(items)
    return items


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (Box({"a": [object()]}), "value.item['a'][0] has the type object"),
        (Reading, "value is the class Reading"),
        (iter([]), "send list(...)"),
        ({(1, (2,)): 3}, "value has the key (1, (2,))"),
        (looped(), "contains itself"),
        ([b"", looped()], "contains itself"),
        (Box(numpy.array([None])), "value.item cannot be sent: arrays of the type object"),
        ("x" * MAX_JSON_BYTES, "long texts as bytes"),
    ],
    ids=lambda part: type(part).__name__,
)
def test_a_value_that_cannot_be_sent_is_refused_with_its_path(value, text):
    with pytest.raises(InvalidPayload) as caught:
        to_frames(value)
    assert text in str(caught.value)


class Plain:
    pass


@dataclass
class Undefined:
    part: Missing  # noqa: F821


@pytest.mark.parametrize(
    "annotation", [Plain, list[Plain], Box[Plain], Plain | None, Undefined, "Reading", 5, Start | Stop]
)
def test_an_annotation_that_no_value_can_have_is_refused_at_once(annotation):
    with pytest.raises(InvalidType, match="cannot be received as"):
        check_annotation(annotation)


def test_models_are_left_to_pydantic():
    pydantic = pytest.importorskip("pydantic", reason="pydantic has no wheel for the newest Python")

    class Order(pydantic.BaseModel, strict=True):
        count: int = pydantic.Field(gt=0, alias="n")
        due: date
        data: bytes = b""

    for data in (b"text", b"\xff"):
        order = Order(n=1, due=date(2020, 1, 2), data=data)
        assert from_frames(to_frames([order]), list[Order]) == [order]
    with pytest.raises(PayloadError, match=r"value\[0\]\.n is refused by Order: .* greater than 0"):
        from_plain([{"n": 0, "due": "2020-01-02"}], list[Order])


def test_sending_and_plain_values_load_no_other_library():
    program = """if True:
        import dataclasses, sys
        from zyre.conversion import from_frames, to_frames
        Reading = dataclasses.make_dataclass("Reading", ["celsius"])
        assert from_frames(to_frames(Reading(1))) == {"celsius": 1}
        assert from_frames(to_frames(1), float) == 1
        assert not {"attrs", "numpy", "pydantic"} & set(sys.modules)
    """
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize("item", [1, b"bytes need the binary form"])
@pytest.mark.parametrize("key", [(), (1, 2.5), ("a", None, True), ('"\t\\]\x00é\U0001f600', -7)])
def test_a_flat_tuple_stays_a_key(key, item):
    value = {key: item, "[1,2]": item}
    assert from_frames(to_frames(value)) == value
    assert from_frames(to_frames({key: item}), dict[tuple, type(item)]) == {key: item}
