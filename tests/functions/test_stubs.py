"""A call through a stub means what the stub says, and results are checked like arguments."""

import asyncio
import math
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date, datetime
from typing import Protocol
from zoneinfo import ZoneInfo

import numpy as np
import pytest
from numpy.typing import NDArray

import zyre
from zyre.functions.parameters import Parameters


@dataclass
class Pose:
    x: float


@dataclass
class TurnedPose(Pose):
    angle: float


@dataclass
class Point:
    x: float


def power(volts: float, amps: float = 0.1) -> list[float]: ...


@pytest.fixture
def supply(lan):
    return lan.node("supply")


@pytest.fixture
def desk(lan, supply):
    return lan.node("desk")


@pytest.mark.parametrize(
    "provider",
    [
        lambda volts, amps=3.0: [volts, amps],
        lambda amps=3.0, volts=0: [volts, amps],
        lambda volts, ramp=9, amps=3.0: [volts, amps],
        lambda volts, *, amps=3.0: [volts, amps],
        lambda volts, amps=3.0, /: [volts, amps],
        lambda u, i=3.0: [u, i],
        lambda *args: list(args),
    ],
)
def test_the_default_and_the_order_are_those_of_the_stub(supply, desk, provider):
    supply.function(provider, name="power")
    for _ in range(2):  # the second time with cached plans
        assert desk.remote(power)(5) == [5, 0.1]
        assert desk.remote(power)(5, 2) == [5, 2]


@pytest.mark.parametrize(
    "provider",
    [lambda amps, volts, /: 0, lambda amps, tension: 0, lambda current, volts: 0, lambda volts: 0],
)
def test_a_provider_that_would_misread_the_call_refuses_it(supply, desk, provider):
    supply.function(provider, name="power")
    with pytest.raises(zyre.InvalidArguments, match="supply"):
        desk.remote(power)(5)


def test_defaults_are_sent_beside_keywords(supply, desk):
    def stub(a, b=2, c=3, /, d=4, *rest, e=5, **more): ...

    supply.function(lambda *args, **kwargs: [args, kwargs], name="stub")
    assert desk.remote(stub)(1) == [[1, 2, 3, 4], {"e": 5}]
    assert desk.remote(stub)(1, e=0, b=7) == [[1, 2, 3], {"e": 0, "b": 7, "d": 4}]
    assert desk.remote(stub)(*range(6)) == [[0, 1, 2, 3, 4, 5], {"e": 5}]


UNSET = object()


@pytest.mark.parametrize("first", [1, b"binary", {1: "marked"}])
def test_a_function_that_is_its_own_stub_gets_its_own_defaults(supply, desk, first):
    @supply.function
    def look(first, size=(1, 2), limit: int = None, mark=UNSET, day=date(2030, 1, 2)):  # noqa: RUF013
        return [repr(size), limit, mark is UNSET, day.year]

    assert desk.remote(look)(first) == ["(1, 2)", None, True, 2030]
    assert desk.remote(look)(first, [1, 2])[0] == "[1, 2]"


def test_an_ellipsis_leaves_the_default_to_the_provider(supply, desk):
    def stub(volts: float = ..., amps: float = 0.1): ...

    supply.function(lambda volts=12, amps=3: [volts, amps], name="stub")
    assert desk.remote(stub)() == [12, 0.1]


def move(to: Pose, image: NDArray[np.uint8] | None = None) -> None: ...


@pytest.mark.parametrize(
    ("args", "kwargs", "text"),
    [
        ((), {}, "missing a required argument: 'to'"),
        (({"x": "far"},), {}, r"to\.x must be float"),
        ((TurnedPose(1, 2),), {}, "would arrive as its base class"),
        ((Pose(1), np.zeros(2)), {}, "image must be"),
        ((Pose(1),), {"imag": None}, "did you mean 'image'"),
    ],
)
def test_wrong_arguments_are_refused_without_a_provider(desk, args, kwargs, text):
    with pytest.raises(zyre.InvalidArguments, match=f"the stub refused the call of 'move'.*{text}"):
        desk.remote(move)(*args, **kwargs)


def test_an_argument_that_nobody_could_get_is_an_invalid_payload(desk):
    with pytest.raises(zyre.InvalidPayload, match="to has the type object"):
        desk.remote(move)(object())


def test_a_task_gets_the_refusal_where_it_awaits_the_call():
    async def main():
        call = zyre.AsyncNode().remote(power)("5")
        with pytest.raises(zyre.InvalidArguments):
            await call

    asyncio.run(main())


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (datetime, datetime(2030, 1, 2, tzinfo=ZoneInfo("Europe/Rome"))),
        (dict[int, str], {1: "a"}),
        (str, "half \ud83d"),
        (int, 2**70),
        (float, math.inf),
        (bytes, b"\xff"),
        (list[Pose], [Pose(1.5)]),
    ],
)
def test_a_value_survives_beside_other_arguments(annotation, value):
    def stub(first: int, second: annotation, *, third: annotation) -> annotation: ...

    parameters = Parameters(stub, "stub")
    content = parameters.encode_call((1, value), {"third": value})
    assert repr(parameters.decode_call(content)) == repr(([1, value], {"third": value}))


@pytest.mark.parametrize("names", ["", "7", '[["volts","amps","more"],[]]', '[["amps","amps"],[]]'])
def test_malformed_names_are_refused(supply, desk, names):
    supply.function(power)
    with pytest.raises(zyre.ServiceError) as raised:
        desk.request("supply", "power", "[1, 2]", names)
    assert raised.value.kind == "wrong arguments"


def test_the_provider_checks_its_result_and_its_items(supply, desk):
    @supply.function
    def where() -> Pose:
        return TurnedPose(1, 2)

    @supply.function
    def path() -> Iterator[int]:
        yield from (1, "two")

    with pytest.raises(zyre.ServiceError, match="result is a TurnedPose"):
        desk.call("where")
    items = desk.call("path")
    assert next(items) == 1
    with pytest.raises(zyre.ServiceError, match="item must be int"):
        next(items)


def test_a_type_that_only_describes_what_is_sent_is_not_checked(supply, desk):
    class HasX(Protocol):
        x: float

    def stub(place: HasX) -> Pose: ...

    @supply.function(name="stub")
    def echo(place: Pose) -> HasX:
        return place

    assert desk.remote(stub)(Pose(1)) == Pose(1)


@pytest.mark.parametrize("provider", [lambda: None, lambda: iter([b"a"])])
def test_the_caller_checks_that_there_is_one_result(supply, desk, provider):
    def picture() -> bytes: ...

    supply.function(provider, name="picture")
    with pytest.raises(zyre.PayloadError, match="result"):
        desk.remote(picture)()


def test_an_ambiguous_union_is_refused_where_it_is_declared(desk):
    def takes(place: Pose | Point): ...
    def gives() -> Pose | Point: ...
    def yields() -> Iterator[Pose | Point]: ...

    for function in (takes, gives, yields):
        for declare in (desk.remote, desk.function):
            with pytest.raises(zyre.InvalidType, match="Pose and Point look the same"):
                declare(function)
