"""A value arrives equal to what was sent, or is refused. These are the values that a plain converter would change."""

import enum
import json
import math
import tracemalloc
from collections import deque
from collections.abc import Sequence
from dataclasses import InitVar, dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from itertools import count
from pathlib import Path
from typing import Annotated, Any, Literal, LiteralString, NotRequired, Optional, Self, TypedDict
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import numpy
import pandas
import pydantic
import pytest
from numpy.typing import ArrayLike, NDArray
from pydantic import BaseModel, Field

from zyre.conversion import check_annotation, from_frames, from_plain, read_plain, to_frames, to_plain
from zyre.conversion.arrays.plain import plain_frames
from zyre.errors import InvalidPayload, InvalidType, PayloadError

BERLIN = ZoneInfo("Europe/Berlin")
NOON = datetime(2030, 3, 30, 12, tzinfo=BERLIN)
NUMBERS = count()

type Json = dict[str, Json] | list[Json] | str | float | None
type Pair[T] = tuple[T, T]


@dataclass
class Length:
    metres: float = field(compare=False)
    unit: InitVar[str] = "cm"

    def __post_init__(self, unit):
        self.metres *= {"cm": 0.01, "km": 1000}[unit]


@dataclass
class Route:
    legs: list[list[Length]]


@dataclass
class Doubled:
    pixels: numpy.ndarray

    def __post_init__(self):
        self.pixels *= 2


@dataclass
class Speed:
    value: float

    def __post_init__(self):
        self.value = min(self.value, 10.0)


@dataclass
class Animal:
    name: str


@dataclass
class Dog(Animal):
    tricks: int = 0


@dataclass
class Zoo:
    animals: list[Animal]


@dataclass
class Kennel:
    animals: list[Animal | Dog]


@dataclass
class Move:
    x: int = 0
    y: int = 0


@dataclass
class Stop:
    pass


@dataclass
class Folder:
    children: list["Folder"]  # noqa: UP037 - programs use this spelling, too
    parent: Optional["Folder"] = None  # noqa: UP037, UP045
    twin: Self | None = None
    size: Annotated[float, {"unit": "kB"}] = 0.0


@dataclass
class Stamped[T]:
    at: T = field(init=False)


@dataclass
class Dated(Stamped[date]):
    pass


@attrs.define
class Order:
    _owner: str
    path: Path = attrs.field(converter=Path)
    id: int = attrs.field(init=False, factory=NUMBERS.__next__)


@attrs.define
class Cents:
    amount: int = attrs.field(converter=lambda euros: euros * 100)


Untyped = attrs.make_class("Untyped", ["anything"])


class Ping(msgspec.Struct, tag=True, rename="camel"):
    sent_at: datetime
    body: bytes | msgspec.UnsetType = msgspec.UNSET


class Pong(msgspec.Struct, tag=True, rename="camel"):
    sent_at: datetime


class Row(msgspec.Struct, array_like=True):
    level: Annotated[float, msgspec.Meta(ge=0)]
    wait: timedelta = timedelta(0)


class Limit(BaseModel):
    volts: float = Field(12, serialization_alias="V")
    amps: float = Field(3.0, validation_alias="A")


class Rack(BaseModel):
    limits: dict[str, list[Limit | None]]


class Patch(BaseModel, strict=True):
    name: str | None = None
    tags: list[str] = []
    id: int = Field(default_factory=NUMBERS.__next__)


class Loose(BaseModel, extra="allow"):
    anything: Any
    url: pydantic.HttpUrl = pydantic.HttpUrl("https://example.org")
    at: datetime | None = None
    wait: timedelta = timedelta(seconds=5)
    data: pydantic.Base64Bytes | None = None


class Login(BaseModel):
    password: pydantic.SecretStr


class Revealed(Login):
    @pydantic.field_serializer("password", when_used="json")
    def reveal(self, secret):
        return secret.get_secret_value()


class Millis(BaseModel):
    value: Annotated[float, pydantic.AfterValidator(lambda seconds: seconds * 1000)]


class Deadline(BaseModel):
    at: datetime | str


class Query(BaseModel):
    text: str = None
    tags: set[str] = set()
    zone: ZoneInfo = BERLIN


@dataclass
class Search:
    text: str = None
    since: float = 0.0


class Hidden(BaseModel):
    note: str = Field("", exclude=True)


class Sensor(BaseModel):
    name: str


class Thermometer(Sensor):
    celsius: float


class Site(BaseModel):
    sensor: Sensor


@pydantic.dataclasses.dataclass
class Aliased:
    celsius: float = Field(0, alias="C")


class Sparse(TypedDict):
    x: int
    y: NotRequired[int]


class Gain(enum.Enum):
    HALF = 0.5


@dataclass
class Box[T]:
    item: T
    spare: list[T | None] = field(default_factory=list)


@dataclass
class Event:
    data: Any = None
    notes: dict[str, Any] | None = None
    rows: Sequence[dict] = ()
    pair: tuple[date, Any] | None = None
    tagged: Optional["Tagged"] = None  # noqa: UP037, UP045


class Tagged(TypedDict):
    day: date
    extra: NotRequired[list]


def dated():
    value = Dated()
    value.at = date(2030, 1, 2)
    return value


def tagged():
    patch = Patch(name=None)
    patch.tags.append("new")
    return patch


UNCHANGED = [
    (NOON, datetime),
    ({NOON: [NOON]}, dict[datetime, list[datetime]]),
    ((NOON, b"\xff"), tuple[datetime, bytes]),
    (datetime(2030, 10, 27, 2, 30, tzinfo=BERLIN, fold=1), datetime),
    (datetime(2030, 3, 31, 2, 30, tzinfo=BERLIN), datetime),
    (datetime(1880, 1, 1, tzinfo=timezone(timedelta(seconds=3208))), datetime),
    (time(8, tzinfo=UTC), time),
    (date(2030, 1, 2), datetime | date),
    (timedelta(seconds=5), timedelta | int),
    (UUID(int=1), Decimal | date | UUID),
    ({1.5: "a", None: "b", True: "c", 2**80: "d", "x": {"$": 1, 2: b""}}, Any),
    ({1: "half \udc00"}, Any),
    ([math.nan, {7: -math.inf}], Any),
    ({"a": [1.5, {"b": None}]}, Json),
    ((date.min, date.max), Pair[date]),
    ([(1, 2)], tuple[int, int] | list[tuple[int, int]]),
    ([1.5], numpy.ndarray | list[float]),
    (numpy.ones(2), list[float] | NDArray[numpy.floating[Any]]),
    (numpy.float32(0.1), numpy.float32),
    ([1], ArrayLike),
    ("a", LiteralString),
    (Gain.HALF, Gain),
    (Speed(50), Speed),
    (Kennel([Animal("Tom"), Dog("Rex")]), Kennel),
    (Stop(), Move | Stop),
    (Folder([Folder([])], Folder([]), Folder([]), 1.5), Folder),
    (dated(), Dated),
    (Order("Ann", "a/b"), Order),
    (Untyped(1), Untyped),
    (Box(date.min, [date.max, None]), Box[date]),
    (Box(Dog("Rex")), Box[Dog]),
    (Event({1: [b"a", math.nan]}, {"a": None}, [{"a": 1}], (date.min, 1), {"day": date.max, "extra": [1]}), Event),
    ([Ping(NOON, b"\xff"), Ping(NOON), Pong(NOON)], list[Ping | Pong]),
    (Row(math.inf, timedelta(seconds=1.5)), Row),
    (Limit(volts=5, A=1), Limit),
    (Rack(limits={"V": [Limit(volts=5), None]}), Rack),
    ([tagged()], list[Patch]),
    (Loose(anything={1: [math.inf, b"text"]}, at=NOON, data=b"/w==", more=1), Loose),
    (Loose(anything=1), Loose | None),
    (Revealed(password="sesame"), Revealed),
    (Query(), Query),
    (Search(), Search),
    (Aliased(C=21.5), Aliased),
    (pydantic.RootModel[list[float]]([math.inf]), pydantic.RootModel[list[float]]),
]


@pytest.mark.parametrize(("value", "annotation"), UNCHANGED, ids=lambda part: ascii(part)[:40])
def test_a_value_arrives_with_all_that_it_shows(value, annotation):
    frames = to_frames(value)
    forwarded = to_frames(read_plain(frames))
    assert to_frames(value, annotation=annotation) == frames
    for received in (from_frames(frames, annotation), from_frames(forwarded, annotation)):
        assert repr(received) == repr(value)
    assert repr(from_plain(to_plain(value), annotation)) == repr(value)


def test_a_model_knows_which_fields_were_set():
    (received,) = from_frames(to_frames([patch := tagged()]), list[Patch])
    assert received.model_dump(exclude_unset=True) == {"name": None}
    plain = from_frames(to_frames(patch))
    assert plain == {"name": None, "tags": ["new"], "id": patch.id}
    assert set(map(type, plain)) == {str}


def test_a_reader_without_a_type_gets_a_time_without_its_zone():
    frames, text = to_frames({"at": NOON}), "2030-03-30T12:00:00+01:00"
    assert json.loads(frames[0]) == {"at": f"{text}[Europe/Berlin]"}
    assert json.loads(plain_frames(frames)[0]) == {"at": text}
    for annotation in (Any, dict, dict[str, str]):
        assert [(type(item), item) for item in from_frames(frames, annotation).values()] == [(str, text)]


def test_a_set_is_written_in_order():
    assert to_frames({"b", "c", "a"}) == (b'["a","b","c"]',)
    assert b'["a","b","c"]' in to_frames(Query(tags={"b", "c", "a"}))[0]
    assert to_frames({(2, "a"), (1, "b"), None}) == (b'[null,[1,"b"],[2,"a"]]',)


def test_the_missing_values_of_pandas_arrive_as_none():
    rows = [pandas.NaT, pandas.NA, pandas.Timestamp("2030-01-02")]
    assert from_frames(to_frames(rows), list[datetime | None]) == [None, None, datetime(2030, 1, 2)]


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ([Length(2, "km")], r"value\[0\]\.metres would arrive as 20.0 instead of 2000"),
        (Route([[Length(2, "km")]]), r"value\.legs\[0\]\[0\]\.metres would arrive as"),
        (Cents(2), r"value\.amount would arrive as 20000"),
        (Millis(value=1), r"value\.value would arrive as 1000000"),
        (Deadline(at="2030-01-02T03:04:00"), r"value\.at would arrive as datetime"),
        (Hidden(note="a"), r"value\.note is not sent by pydantic"),
        (Search(since=2**53 + 1), r"value\.since would arrive as .* Declare it as int"),
        (Animal(5), r"value\.name must be str, not 5, so it could not be received as Animal"),
        ([Move(), Move(y="far")], r"value\[1\]\.y must be int"),
        ({"a": Move(x=None)}, r"value\['a'\]\.x must be int"),
        ((1, Zoo([Animal(None)])), r"value\[1\]\.animals\[0\]\.name must be str"),
        (Box(Move(x=0.5)), r"value\.item\.x must be int"),
        (Sensor.model_construct(name=5), r"value\.name is refused by Sensor"),
        (Pong("noon"), r"value\.sentAt must be a datetime"),
        (Event(date.min), r"value\.data is a date, but the field's annotation has no type"),
        (Event([{"size": (640, 480)}]), r"value\.data\[0\]\['size'\] is a tuple"),
        (Event({date.min: 1}), "is a date"),
        (Event(notes={"a": Move()}), r"value\.notes\['a'\] is a Move"),
        (Event(rows=[{"a": Gain.HALF}]), r"value\.rows\[0\]\['a'\] is a Gain"),
        (Event(pair=(date.min, {1})), r"value\.pair\[1\] is a set"),
        (Event(tagged={"day": date.min, "extra": [Path()]}), r"value\.tagged\['extra'\]\[0\] is a \w*Path"),
        ({"all": [Box(Untyped(Decimal(1)))]}, r"value\['all'\]\[0\]\.item\.anything is a Decimal"),
        (Loose(anything=1, more=NOON), r"value\.more is a datetime"),
        (pandas.DataFrame({"a": [1]}), "to_dict"),
        (Zoo([Dog("Rex", 3)]), r"value\.animals\[0\] is a Dog.*Animal \| Dog"),
        (Site(sensor=Thermometer(name="a", celsius=1)), r"value\.sensor is a Thermometer"),
        (Login(password="sesame"), r"value\.password is a secret"),
        ({"a": pydantic.SecretStr("sesame")}, "is a secret"),
        (time(8, tzinfo=BERLIN), "would lose its zone"),
        (pandas.Timestamp(1), "would lose its nanoseconds"),
        (timedelta(days=900_000, microseconds=1), "too long"),
        ([10**5000], "cannot be sent"),
        ({math.nan: 1}, "has the key nan"),
    ],
    ids=lambda part: type(part).__name__,
)
def test_a_value_that_would_change_is_refused_by_the_sender(value, text):
    with pytest.raises(InvalidPayload, match=text) as caught:
        to_frames(value)
    assert "sesame" not in str(caught.value)


def test_the_remedy_for_a_field_without_a_type_works():
    event = Event(to_plain({"at": NOON, "size": (640, 480)}))
    assert from_frames(to_frames(event), Event).data == event.data
    assert from_frames(to_frames(to_plain(Animal(5)))) == {"name": 5}


def test_the_sender_builds_its_copy_from_the_message():
    value = Doubled(numpy.ones(2))
    with pytest.raises(InvalidPayload, match=r"value\.pixels would arrive as"):
        to_frames(value)
    assert value.pixels.tolist() == [2, 2]


def test_a_sender_that_knows_the_type_checks_the_value():
    with pytest.raises(InvalidPayload, match="value is a Dog"):
        to_frames(Dog("Rex"), annotation=Animal)
    with pytest.raises(InvalidPayload, match=r"value\.name must be str"):
        to_frames(Animal(5), annotation=Animal)
    with pytest.raises(InvalidPayload, match="would lose its maxlen"):
        to_frames({"a": deque([1], 2)}, annotation=dict[str, deque[int]])
    assert to_frames(deque([1], 2), annotation=list[int]) == (b"[1]",)
    assert to_frames({"at": NOON}, annotation=dict[str, Any])
    assert to_frames({"x": 1}, annotation=Move) == (b'{"x":1}',)
    assert to_frames("2030-01-02T03:04", annotation=datetime)


def test_a_constructor_still_normalises_the_data_of_a_page():
    assert from_frames([b'{"value":50}'], Speed).value == 10


@pytest.mark.parametrize(
    "annotation",
    [
        datetime | str,
        Path | UUID,
        timedelta | float,
        Gain | float,
        list[int] | set[str],
        list[Move] | list[Stop],
        Move | dict[str, int],
        Move | Sparse,
        Move | Any,
        list[complex] | list[float],
    ],
    ids=str,
)
def test_a_union_that_cannot_be_told_apart_is_refused_where_it_is_declared(annotation):
    with pytest.raises(InvalidType, match="look the same in a message"):
        check_annotation(list[annotation])


@pytest.mark.parametrize("data", [{"seconds": 2}, {"x": 1, "y": 2, "height": 3}])
def test_a_class_that_is_not_in_a_union_is_not_taken_for_a_member(data):
    with pytest.raises(PayloadError, match="must be Move or Stop, but none of them has the fields"):
        from_plain(data, Move | Stop)


def test_a_tag_allows_a_newer_field_in_a_union():
    at = "2030-01-02T03:04"
    assert from_plain({"type": "Pong", "sentAt": at, "new": 1}, Ping | Pong) == Pong(datetime.fromisoformat(at))
    with pytest.raises(PayloadError, match="type='Beep'"):
        from_plain({"type": "Beep", "sentAt": at}, Ping | Pong)


@pytest.mark.parametrize(
    ("data", "annotation"),
    [
        ([-1], Row),
        ({"name": None, "id": "5", "tags": [], "more": b""}, Patch),
        ("YQ==", bytes),
        (None, bytes),
        (0.1, Decimal),
        ({"1": 0, "1.0": 0}, dict[float, int]),
        (numpy.ones(1, int), NDArray[numpy.floating[Any]]),
        ("a", Literal[1] | None),
    ],
    ids=lambda part: str(part)[:30],
)
def test_data_is_not_bent_to_fit(data, annotation):
    with pytest.raises(PayloadError):
        from_frames(to_frames(data), annotation)


@pytest.mark.parametrize("last", [1.0, math.nan])
def test_a_million_floats_are_an_ordinary_value(last):
    floats = [-number / 7e100 for number in range(1_000_000)]
    *received, received_last = from_frames(to_frames([*floats, last]), list[float])
    assert (received == floats, repr(received_last)) == (True, repr(last))


@pytest.mark.parametrize("leaf", [0, "x" * 10_000, b""])
def test_a_huge_value_is_refused_before_it_is_written(leaf):
    tracemalloc.start()
    try:
        with pytest.raises(InvalidPayload, match="the limit is"):
            to_frames([[[leaf] * 10_000] * 10_000] * 100)
        assert tracemalloc.get_traced_memory()[1] < 50_000_000
    finally:
        tracemalloc.stop()
