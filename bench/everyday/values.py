"""The values that the contestants publish and pass to functions."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from enum import Enum
from typing import Any, Final, NamedTuple

from msgspec.json import Decoder, encode

from bench.everyday.measuring import Reading, scaled

_MORNING: Final = datetime(2031, 3, 4, 8, 15, 2, 500_000, UTC)


class Sample(NamedTuple):
    """A value, how often it is published, and how the rivals encode and decode it."""

    annotation: Any
    value: Any
    total: int
    write: Callable[[Any], bytes]
    read: Callable[[bytes], Any]


def _with_msgspec(annotation: Any, value: object, total: int) -> Sample:
    return Sample(annotation, value, scaled(total), encode, Decoder(annotation).decode)


class Door(Enum):
    OPEN = "open"
    SHUT = "shut"


@dataclass
class Room:
    number: int
    name: str
    door: Door
    celsius: float
    seen: datetime
    guest: str | None


@dataclass
class Hotel:
    name: str
    rooms: list[Room]


def number() -> Sample:
    return _with_msgspec(float, 19.25, 400_000)


def reading() -> Sample:
    return _with_msgspec(Reading, Reading("kitchen", 7, 19.25, True), 200_000)


def hotel() -> Sample:
    rooms = [
        Room(n, f"room {n}", Door.SHUT if n % 3 else Door.OPEN, 17 + n / 9, _MORNING + timedelta(minutes=n), guest)
        for n, guest in enumerate([None, "Mia", None, None, "Omar"] * 10)
    ]
    return _with_msgspec(Hotel, Hotel("Seaside", rooms), 15_000)


def curve() -> Sample:
    return _with_msgspec(list[float], [n / 9 for n in range(10_000)], 1000)


def invoice() -> Sample:
    from pydantic import BaseModel, Field

    class Item(BaseModel):
        name: str
        amount: int = Field(ge=1)
        euros: float

    class Invoice(BaseModel):
        number: int
        sent: datetime
        items: list[Item]

    value = Invoice(number=8, sent=_MORNING, items=[Item(name=f"nail {n}", amount=n, euros=n / 8) for n in range(1, 6)])
    return Sample(
        Invoice, value, scaled(50_000), lambda one: one.model_dump_json().encode(), Invoice.model_validate_json
    )


class Work(NamedTuple):
    """A function with its arguments, and how the rivals encode and decode these."""

    function: Callable[..., int]
    arguments: tuple[Any, ...]
    write: Callable[[Any], bytes]
    read: Callable[[bytes], Any]

    def answer(self, request: bytes) -> bytes:
        return encode(self.function(*self.read(request)))


def sum_of_two() -> Work:
    def work(x: int, y: int) -> int:
        return x + y

    return Work(work, (1, 2), encode, Decoder(tuple[int, int]).decode)


def open_doors() -> Work:
    def work(hotel: Hotel) -> int:
        return sum(room.door is Door.OPEN for room in hotel.rooms)

    return Work(work, (hotel().value,), encode, Decoder(tuple[Hotel]).decode)


def megabyte() -> Work:
    import numpy

    def work(samples: Any) -> int:
        return len(samples)

    arguments = (numpy.arange(250_000, dtype="float32"),)
    return Work(work, arguments, lambda given: given[0].tobytes(), lambda data: (numpy.frombuffer(data, "float32"),))


def lines(count: int) -> Iterator[dict[str, Any]]:
    for line in range(count):
        yield {"line": line, "text": "the lift is on floor 3"}


def topics(count: int) -> tuple[str, list[str]]:
    """Return the subscriber's pattern, and the topics to which the publisher sends in turn."""
    names = [f"climate/room{number}" for number in range(count)]
    return names[0] if count == 1 else "climate/*", names
