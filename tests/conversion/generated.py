"""Generates types and values from a seed, and compares what has arrived with what was sent."""

import collections
import dataclasses
import enum
import itertools
import math
import random
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address, IPv6Network
from pathlib import PurePosixPath
from typing import Any, Literal, NamedTuple, TypedDict, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import numpy
import pydantic

ZONES = (None, UTC, timezone(timedelta(hours=-3.5)), ZoneInfo("Europe/Berlin"), ZoneInfo("Australia/Lord_Howe"))
FLOATS = (0.0, -0.0, 2.0, 5.5e-17, 1e16, 1.8e308 / 2, math.inf, math.nan)
TEXTS = ("", "5", "null", "2030-01-02", 'tab"\t', "$", "grüß 🙂", "a\\", "[Europe/Rome]")
Colour = enum.Enum("Colour", {"RED": "red", "BLUE": (0, 0, 255), "HALF": 0.5})
Access = enum.Flag("Access", "READ WRITE")


class Kind(NamedTuple):
    annotation: Any
    draw: Callable[[], Any]


class Generator:
    """``may_be_refused`` is set once a type has something that zyre may refuse: a union, a secret, a subclass, or code
    that converts a field."""

    def __init__(self, seed):
        self.may_be_refused = False
        self._chance = random.Random(seed)
        self._names = (f"Class{number}" for number in itertools.count())

    def kind(self, depth=3):
        makers = (self._collection, self._mapping, self._optional, self._union, self._class, self._class)
        if depth and self._chance.random() < 0.85:
            return self._chance.choice(makers)(depth - 1)
        return self._leaf()

    def _key(self):
        chance, pick = self._chance, self._chance.choice
        return pick(
            [
                Kind(int, lambda: pick([0, -1, 2**53 + 1, 2**80])),
                Kind(str, lambda: pick(TEXTS)),
                Kind(bool, lambda: pick([True, False])),
                Kind(date, lambda: date.fromordinal(chance.randrange(1, 3_000_000))),
                Kind(datetime, self._moment),
                Kind(UUID, lambda: UUID(int=chance.getrandbits(128))),
                Kind(Decimal, lambda: Decimal(pick(["1.10", "-0", "1E+30"]))),
            ]
        )

    def _moment(self):
        start = datetime(2030, 10, 27, 2, 30, tzinfo=self._chance.choice(ZONES))
        return start + timedelta(self._chance.choice([0, 155]), microseconds=self._chance.choice([0, 1]))

    def _leaf(self):
        chance, pick = self._chance, self._chance.choice
        return pick(
            [
                *(self._key() for _ in range(7)),
                Kind(float, lambda: pick(FLOATS)),
                Kind(float, chance.random),
                Kind(bytes, lambda: pick([b"", b"5", b"\xff\x00"])),
                Kind(complex, lambda: complex(pick(FLOATS), 1)),
                Kind(time, lambda: time(8, 0, 0, pick([0, 1]), pick(ZONES[:3]))),
                Kind(timedelta, lambda: timedelta(chance.randrange(-9999, 9999), microseconds=pick([0, 1]))),
                Kind(PurePosixPath, lambda: PurePosixPath(pick(["a/b", "/", "5"]))),
                Kind(IPv4Address, lambda: IPv4Address(chance.getrandbits(32))),
                Kind(IPv6Network, lambda: IPv6Network("fe80::/64")),
                Kind(Colour, lambda: pick(list(Colour))),
                Kind(Access, lambda: Access(chance.randrange(4))),
                Kind(Literal["on", 1, None], lambda: pick(["on", 1, None])),
                Kind(numpy.ndarray, lambda: numpy.arange(pick([0, 6]), dtype=pick(["u1", ">f4"])).reshape(-1, 3)),
                Kind(Any, lambda: pick([None, 2.0, math.nan, b"5", {1: "a", "2": [1.5], None: {"$": 0}}])),
            ]
        )

    def _some(self, draw):
        return [draw() for _ in range(self._chance.randrange(4))]

    def _collection(self, depth):
        build = self._chance.choice([list, list, tuple, collections.deque, set, frozenset, "pair", "named"])
        if build in ("pair", "named"):
            one, other = self.kind(depth), self.kind(depth)
            if build == "pair":
                return Kind(tuple[one.annotation, other.annotation], lambda: (one.draw(), other.draw()))
            pair = NamedTuple(next(self._names), [("one", one.annotation), ("other", other.annotation)])  # noqa: UP014
            return Kind(pair, lambda: pair(one.draw(), other.draw()))
        annotation, draw = self._key() if build in (set, frozenset) else self.kind(depth)
        return Kind(tuple[annotation, ...] if build is tuple else build[annotation], lambda: build(self._some(draw)))

    def _mapping(self, depth):
        build, key, item = self._chance.choice([dict, dict, collections.OrderedDict]), self._key(), self.kind(depth)
        pairs = lambda: self._some(lambda: (key.draw(), item.draw()))  # noqa: E731
        return Kind(build[key.annotation, item.annotation], lambda: build(pairs()))

    def _optional(self, depth):
        annotation, draw = self.kind(depth)
        return Kind(Union[annotation, None], lambda: self._chance.choice([draw, draw, lambda: None])())  # noqa: UP007

    def _union(self, depth):
        self.may_be_refused = True
        members = [self.kind(depth) for _ in range(self._chance.choice([2, 2, 3]))]
        members = [member for member in members if member.annotation is not Any] or [self._key()]
        return Kind(Union[*(member.annotation for member in members)], lambda: self._chance.choice(members).draw())

    def _class(self, depth):
        fields = {name: self.kind(depth) for name in self._chance.sample("abcd", self._chance.randrange(4))}
        make = self._chance.choice([self._dataclass, self._attrs, self._struct, self._model, self._typed_dict])
        annotation, build = make(next(self._names), fields)
        return Kind(annotation, lambda: build(**{name: field.draw() for name, field in fields.items()}))

    def _is_risky(self):
        is_risky = self._chance.random() < 0.1
        self.may_be_refused |= is_risky
        return is_risky

    def _dataclass(self, name, fields):
        def double(self):
            self.size *= 2

        types = [(key, field.annotation) for key, field in fields.items()]
        if self._is_risky():
            kind = dataclasses.make_dataclass(name, [*types, ("size", int, 1)], namespace={"__post_init__": double})
            return kind, kind
        kind = dataclasses.make_dataclass(name, types, slots=self._chance.random() < 0.5)
        if self._is_risky():
            child = dataclasses.make_dataclass(f"{name}Child", [("more", int, 1)], bases=(kind,))
            holder = dataclasses.make_dataclass(f"{name}Holder", [("held", kind)])
            return holder, lambda **values: holder(child(**values))
        return kind, kind

    def _attrs(self, name, fields):
        prefix, numbers = self._chance.choice(["", "_"]), itertools.count()
        declared = {prefix + key: attrs.field(type=field.annotation) for key, field in fields.items()}
        if self._chance.random() < 0.3:
            declared["id"] = attrs.field(type=int, init=False, factory=numbers.__next__)
        kind = attrs.make_class(name, declared)
        return kind, kind

    def _struct(self, name, fields):
        options = {option: self._chance.random() < 0.3 for option in ("tag", "array_like", "frozen")}
        types = [(key, field.annotation) for key, field in fields.items()]
        kind = msgspec.defstruct(name, types, rename=self._chance.choice([None, "upper"]), **options)
        return kind, kind

    def _typed_dict(self, name, fields):
        return TypedDict(name, {key: field.annotation for key, field in fields.items()}), dict

    def _model(self, name, fields):
        """pydantic has rules of its own for the classes of other libraries, so its fields have simple types."""
        for key in fields:
            while (field := self._leaf()).annotation in (Colour, complex):
                pass
            fields[key] = self._chance.choice([field, field, Kind(list[field.annotation], lambda f=field: [f.draw()])])
        alias = self._chance.choice([None, "alias", "serialization_alias", "validation_alias"])
        declared = {
            key: (field.annotation | None, pydantic.Field(None, **({alias: key.upper()} if alias else {})))
            for key, field in fields.items()
        }
        if self._is_risky():
            declared["password"] = (pydantic.SecretStr, pydantic.SecretStr("sesame"))
        config = pydantic.ConfigDict(arbitrary_types_allowed=True, validate_by_name=True)
        kind = pydantic.create_model(name, __config__=config, **declared)
        return kind, lambda **values: kind(**{key: values[key] for key in values if self._chance.random() < 0.7})


def outline(value):
    """Return all that a program can observe of a value, in a form that ``==`` compares."""
    if isinstance(value, pydantic.BaseModel):
        parts = value.model_fields_set, outline(dict(value))
    elif dataclasses.is_dataclass(value):
        parts = [outline(getattr(value, field.name)) for field in dataclasses.fields(value)]
    elif attrs.has(type(value)):
        parts = outline(attrs.astuple(value, recurse=False))
    elif isinstance(value, msgspec.Struct):
        parts = outline(msgspec.structs.astuple(value))
    elif isinstance(value, dict):
        parts = list(map(outline, value.items()))
    elif isinstance(value, (set, frozenset)):
        parts = sorted(map(outline, value), key=repr)
    elif isinstance(value, (list, tuple, collections.deque)):
        parts = list(map(outline, value))
    elif isinstance(value, (datetime, time)):
        parts = value.isoformat(), getattr(value.tzinfo, "key", None)
    else:
        parts = repr(value)
    # The lists and dicts of a state are subclasses that write through.
    return next(kind for kind in type(value).__mro__ if not kind.__module__.startswith("zyre")), parts
