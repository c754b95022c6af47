"""The quick way for values with exactly their declared types gives the frames of the general way."""

from dataclasses import InitVar, dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Literal

import pydantic
import pytest

import zyre
from tests.conversion.generated import Generator
from zyre.conversion import frames, from_frames, parse_all, to_frames
from zyre.conversion.exact import exact_writer


def outcome(value, annotation):
    try:
        return to_frames(value, annotation=annotation)
    except zyre.UsageError as error:
        return str(error)


@pytest.mark.parametrize("seeds", [range(start, start + 100) for start in range(0, 400, 100)], ids=str)
def test_both_ways_agree_on_generated_values(seeds, monkeypatch):
    cases = []
    for seed in seeds:
        kind, other = Generator(seed).kind(seed % 4), Generator(-seed).kind(0)
        for value in (kind.draw(), kind.draw(), other.draw()):
            cases += [(value, kind.annotation), (value, Any), ((1, value), Any), ({"all": [value, value]}, Any)]
    quick = [outcome(*case) for case in cases]
    monkeypatch.setattr(frames, "exact_writer", lambda annotation: lambda value: None)
    assert quick == [outcome(*case) for case in cases]


class Status(Enum):
    LOW = "low"


@dataclass
class Pump:
    level: float = 0.5
    status: Status = Status.LOW
    seen: datetime = datetime(2030, 1, 1, tzinfo=UTC)
    note: str | None = None
    unit: Literal["bar"] = "bar"
    place: tuple[int, int] = (1, 2)
    extras: dict[str, Any] = field(default_factory=lambda: {"age": 3})


class Line(pydantic.BaseModel):
    count: int = pydantic.Field(gt=0)
    code: str = pydantic.Field(pattern="^A")
    sizes: list[Annotated[int, pydantic.Field(lt=10)]]


@pytest.mark.parametrize(
    ("value", "annotation"),
    [(Pump(), Pump), ([Pump(level=1)], list[Pump]), ([0.5] * 99, list), (Line(count=1, code="A", sizes=[9]), Line)],
)
def test_usual_values_take_the_quick_way(value, annotation):
    assert exact_writer(annotation)(value) is not None


@dataclass
class Sale:
    price: Decimal


@dataclass
class Refund(Sale):
    reason: str = ""


@pytest.mark.parametrize("value", [Sale(Decimal("1.50")), Refund(Decimal(2)), Pump(), None])
def test_a_member_of_a_union_of_classes_takes_the_quick_way_and_keeps_its_class(value):
    union = Sale | Refund | Pump | None
    assert repr(from_frames([exact_writer(union)(value)], union)) == repr(value)


def test_a_class_that_no_receiver_could_build_is_refused():
    @dataclass
    class Login:
        price: Decimal
        password: InitVar[str]

    with pytest.raises(zyre.InvalidPayload, match="password"):
        to_frames(Login(Decimal(1), "open sesame"))


def test_the_last_of_many_texts_is_checked():
    assert exact_writer(list[str])(["a"] * 100) is not None
    assert exact_writer(list[str])(["a"] * 99 + [1]) is None


@pytest.mark.parametrize("change", [{"count": 0}, {"code": "B"}, {"sizes": [10]}])
def test_a_model_that_breaks_its_constraints_is_refused(change):
    with pytest.raises(zyre.InvalidPayload, match=next(iter(change))):
        to_frames(Line(count=1, code="A", sizes=[]).model_copy(update=change))


@pytest.mark.parametrize("last", [float("nan"), float("inf"), 2**53 + 1, True, None])
def test_the_last_of_many_numbers_is_checked(last):
    assert exact_writer(list[float])([0.5] * 99 + [last]) is None


def test_a_huge_value_with_shared_parts_is_not_encoded():
    assert exact_writer(list[list[str]])([["x" * 100_000] * 100_000] * 100_000) is None


def test_many_frames_are_parsed_up_to_the_first_special_one():
    assert parse_all([b"1", b"2", b"3,4", b"5"], int) == [1, 2]
    assert parse_all([b"{}", to_frames({7: 1})[0]], Any) == []
