"""A state takes every value that ``publish`` takes, and keeps what an older class doesn't know."""

import copy
import gc
import heapq
import math
import pickle
from collections import deque
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Literal, NamedTuple, TypedDict
from zoneinfo import ZoneInfo

import attrs
import msgspec
import numpy
import pydantic
import pytest

import zyre
from tests.state.test_updates import apart, nodes
from zyre.devices.hello import Slot
from zyre.devices.values import value_delivery
from zyre.state import live_objects, origins
from zyre.state.guest_values import Packed, decode_for_guests, encode_guest_value
from zyre.state.values import decode_value, encode_value

__all__ = ["nodes"]

NOON = datetime(2030, 1, 2, 12, tzinfo=ZoneInfo("Europe/Rome"))


@dataclass
class Channel:
    name: str
    volts: float = 0.0


@dataclass
class Psu:
    limit: float = 12.0
    channels: list[Channel] = field(default_factory=list)
    by_number: dict[int, Channel] = field(default_factory=dict)
    tags: set[str] = field(default_factory=set)
    queue: list[int] = field(default_factory=list)
    recent: deque[int] = field(default_factory=deque)
    spare: Channel | None = None


class Model(pydantic.BaseModel):
    limit: float = pydantic.Field(12.0, alias="max")
    queue: list[int] = []


class Struct(msgspec.Struct):
    limit: float = 12.0
    queue: list[int] = []


@attrs.define
class Attrs:
    limit: float = 12.0
    queue: list[int] = attrs.Factory(list)


@dataclass(slots=True)
class Slotted:
    limit: float = 12.0
    queue: list[int] = field(default_factory=list)


@dataclass(frozen=True)
class Frozen:
    queue: list[int]


class Keys(TypedDict):
    limit: float


class Point(NamedTuple):
    x: int
    queue: list[int]


CLASSES = [Psu, Model, Struct, Attrs, Slotted]
VALUES = [
    (int, 5),
    (str, "5"),
    (bytes, b"5"),
    (float, math.inf),
    (tuple[int, int], (640, 480)),
    (dict[int, bytes], {1: b"\xff"}),
    (dict[int, str], {1: "one"}),
    (datetime, NOON),
    (Decimal, Decimal("1.50")),
    (set[int], {1, 2}),
    (Psu, Psu(5, [Channel("a", math.inf)], {7: Channel("b")}, {"x"})),
    (Model, Model(max=5)),
    (Frozen, Frozen([1])),
    (Point, Point(1, [2])),
]


def both(lan, nodes, annotation):
    states = [node.state("LAB", annotation) for node in nodes]
    lan.run_for(3)
    return states


@pytest.mark.parametrize(("annotation", "value"), VALUES)
def test_each_way_of_writing_keeps_the_value(lan, nodes, annotation, value):
    ours, theirs = both(lan, nodes, annotation)
    ours["assigned"] = value
    ours.setdefault("default", value)
    with ours.batch():
        ours.update(updated=value)
        ours.map("inner")["key"] = value
    nodes[0].state("LAB")["untyped"] = value
    lan.run_for(1)
    found = [*theirs.values(), *theirs.copy().values(), theirs.maps["inner"]["key"], theirs.changes().get().value]
    assert [*found, theirs.pop("assigned")] == [value] * 11
    assert type(theirs.pop("default")) is type(value)


def test_a_state_without_a_type_gives_what_a_subscription_gives(lan):
    state = lan.node("desk").state("LAB")
    state.update(channel=Channel("a"), keys={1: 2}, nan=[math.nan], inner={"raw": b"\t"}, image=numpy.eye(2), raw=b"\t")
    for values in (state, state.copy()):
        assert (values["channel"], values["keys"]) == ({"name": "a", "volts": 0.0}, {1: 2})
        assert (values["inner"], values["raw"]) == ({"raw": b"\t"}, b"\t")
        assert math.isnan(values["nan"][0])
        assert (values["image"] == numpy.eye(2)).all()
    state["nan"].append(1)
    assert state["nan"][1:] == [1]


def test_a_wrong_type_or_value_is_refused_at_once(lan):
    node = lan.node("desk")
    with pytest.raises(zyre.InvalidType):
        node.state("LAB", complex.__class__)
    with pytest.raises(zyre.StateError, match=r"'psu' was not written: value\.limit must be float"):
        node.state("LAB", Psu)["psu"] = Psu(limit="high")


def test_a_huge_value_is_refused_without_being_written_out(lan):
    state, wide = lan.node("desk").state("LAB"), []
    for _ in range(100):
        wide = [wide, wide]
    for value in (wide, ["x" * 1_000_000] * 30_000):
        with pytest.raises(zyre.StateError, match="the limit is"):
            state["key"] = value


def test_a_stored_value_that_does_not_fit_raises_and_stays(lan):
    node = lan.node("desk")
    plain, typed = node.state("LAB"), node.state("LAB", Psu)
    plain.update(bad={"limit": "high"}, good={"limit": 1})
    changes = typed.changes()
    change = changes.get()
    for read in (lambda: typed["bad"], typed.copy, lambda: typed.pop("bad"), lambda: change.value, lambda: [*change]):
        with pytest.raises(zyre.PayloadError, match=r"state\['bad'\]\.limit must be float"):
            read()
    assert (change.key, changes.get().value, repr(typed)) == ("bad", Psu(1), "<State LAB with 2 keys>")
    typed["bad"] = Psu(2)
    assert typed["bad"] == Psu(2)


def test_a_lost_value_has_the_type(lan, nodes):
    ours, theirs = both(lan, nodes, Psu)
    with apart(lan, nodes):
        ours["psu"] = Psu(1)
        lan.run_for(1)
        theirs["psu"] = Psu(2)
        changes = ours.changes()
    assert changes.get()[1::2] == (Psu(2), Psu(1))


# -- changes in place ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", CLASSES)
def test_a_change_reaches_the_peer_without_another_use_of_the_state(lan, nodes, kind):
    ours, theirs = both(lan, nodes, kind)
    ours["psu"] = kind()
    ours["psu"].limit = 5
    ours["psu"].queue.append(1)
    ours["psu"].queue += [2]
    lan.run_for(1)
    assert (theirs["psu"].limit, theirs["psu"].queue, type(theirs["psu"])) == (5, [1, 2], kind)


@pytest.mark.parametrize("kind", CLASSES)
def test_a_refused_change_raises_at_its_line_and_is_undone(lan, kind):
    state = lan.node("desk").state("LAB", kind)
    state["psu"] = kind()
    psu = state["psu"]
    with pytest.raises(zyre.StateError):
        psu.limit = "high"
    with pytest.raises((AttributeError, ValueError)):
        psu.limt = 5
    state["psu"].limit = 1
    with pytest.raises(zyre.Conflict):
        psu.limit = 2
    assert (psu, state["psu"].limit) == (kind(), 1)


def test_nested_parts_give_the_result_of_a_dict(lan):
    state, model = lan.node("desk").state("LAB", Psu), {}
    for one in (state, model):
        one["psu"] = Psu(channels=[Channel("a"), Channel("b")], by_number={1: Channel("c")})
        one["psu"].channels.append(Channel("d"))
        one["psu"].channels[-1].volts = 3
        one["psu"].by_number[1].volts += 1
        one["psu"].tags.add("x")
        one["psu"].tags |= {"y"}
        one["psu"].recent.append(1)
        heapq.heappush(one["psu"].queue, 4)
        channels = one["psu"].channels
        first = channels[0]
        channels[0], channels[1] = channels[1], channels[0]
        assert all(len(one) for _ in range(50))
        first.volts = 7
        removed = channels.pop()
        one["psu"].limit = 1
        removed.volts = 9
    assert state.copy() == model


def test_lists_within_frozen_values_write_through(lan):
    node = lan.node("desk")
    for kind, value in ((Frozen, Frozen([])), (Point, Point(1, []))):
        state = node.state(kind.__name__, kind)
        state["key"] = value
        state["key"].queue.append(1)
        assert state.copy()["key"].queue == [1]


def test_an_object_that_was_added_to_a_plain_list_writes_through(lan):
    state = lan.node("desk").state("LAB")
    items = state.setdefault("items", [])
    items.append(Channel("a"))
    items[0].volts = 5
    assert state.copy() == {"items": [{"name": "a", "volts": 5}]}


def test_arrays_are_read_only(lan):
    state = lan.node("desk").state("LAB")
    state.update(image=numpy.zeros(2), inner={"image": numpy.zeros(2)})
    for image in (state["image"], state["inner"]["image"]):
        with pytest.raises(ValueError, match="read-only"):
            image[0] = 1


@pytest.mark.parametrize("kind", CLASSES)
def test_copies_are_independent_and_dropped_values_are_freed(lan, kind):
    state = lan.node("desk").state("LAB", kind)
    state["psu"] = kind()
    gc.collect()
    watched = len(live_objects._sources)
    for twin in (copy.deepcopy(state["psu"]), pickle.loads(pickle.dumps(state["psu"])), state.copy()["psu"]):
        twin.limit = 1
        twin.queue.append(1)
    assert state["psu"] == kind()
    state["psu"].queue = [1]
    len(state)
    assert not state._content.lent.has_any
    assert len(live_objects._sources) == watched


def raise_limit(state):
    state["key"].limit += 1


def replace_limit(state):
    state["key"] = replace(state["key"], limit=state["key"].limit + 1)


def add_one(state):
    state["key"] += 1


def add_a_day(state):
    state["key"] += timedelta(days=1)


@pytest.mark.parametrize(
    ("value", "update"), [(Psu(), raise_limit), (Psu(), replace_limit), (Decimal(1), add_one), (NOON, add_a_day)]
)
def test_of_two_concurrent_updates_one_raises(lan, nodes, value, update):
    states = both(lan, nodes, type(value))
    states[0]["key"] = value
    lan.run_for(1)
    with apart(lan, nodes):
        for state in states:
            update(state)
            lan.run_for(1)
    with pytest.raises(zyre.Conflict):
        len(states[0])
    assert states[0] == states[1]


# -- older classes ---------------------------------------------------------------------------------------------------


def newer(name, color):
    return {"name": name, "volts": 0.0, "color": color}


@pytest.fixture
def versions(lan):
    node = lan.node("desk")
    plain = node.state("LAB")
    channels = [newer("a", "red"), newer("b", "blue"), newer("b", "green")]
    plain["psu"] = {"fan": {1: NOON}, "channels": channels, "by_number": {1: newer("c", "pink")}, "spare": channels[0]}
    return plain, node.state("LAB", Psu)


def colors(plain):
    return [channel.get("color") for channel in plain["psu"]["channels"]]


@pytest.mark.parametrize("kind", [*CLASSES, Keys])
def test_a_new_node_with_an_older_class_keeps_a_newer_field(lan, kind):
    newest = lan.node("new").state("LAB")
    newest["psu"] = {"limit": "no longer a number", "fan": 3}
    lan.run_for(3)
    old = lan.node("old")
    lan.spawn(lambda: old.state("LAB", kind).update(psu=Keys(limit=1) if kind is Keys else kind()))
    lan.run_for(5)
    assert newest["psu"]["fan"] == 3
    assert "no longer a number" not in newest["psu"].values()


def test_nested_newer_fields_stay(versions):
    plain, old = versions
    psu = old.copy()["psu"]
    psu.channels[1].volts = psu.by_number[1].volts = psu.spare.volts = math.inf
    old["psu"] = psu
    assert colors(plain) == ["red", "blue", "green"]
    assert (plain["psu"]["by_number"][1]["color"], plain["psu"]["spare"]["color"]) == ("pink", "red")
    fan = TypedDict("Fan", {"fan": dict[int, datetime]})  # noqa: UP013
    assert decode_value(plain._content.peek(("", "psu")), fan)["fan"][1].tzinfo == NOON.tzinfo


def test_newer_fields_follow_their_elements(versions):
    plain, old = versions
    channels = old["psu"].channels
    channels[0], channels[2] = channels[2], channels[0]
    assert colors(plain) == ["green", "blue", "red"]
    del channels[0]
    channels.insert(0, Channel("new"))
    channels[1].name = "renamed"
    assert colors(plain) == [None, "blue", "red"]
    psu = old.copy()["psu"]
    old["psu"] = replace(psu, channels=psu.channels[::-1])
    assert colors(plain) == ["red", "blue", None]
    old["copy"] = old["psu"]
    assert plain["copy"] == plain["psu"]


@pytest.mark.parametrize("channels", [[Channel("x")], [Channel("a"), Channel("b")]])
def test_it_is_never_guessed_which_element_is_which(versions, channels):
    plain, old = versions
    with pytest.raises(zyre.StateError, match="it is unclear which new element is which old one"):
        old["psu"] = Psu(channels=channels)
    assert colors(plain) == ["red", "blue", "green"]


@dataclass
class Move:
    kind: Literal["move"] = "move"


@dataclass
class Stop:
    kind: Literal["stop"] = "stop"


def test_another_member_of_a_union_gets_no_fields_of_the_former(lan):
    node = lan.node("desk")
    plain, old = node.state("LAB"), node.state("LAB", Move | Stop)
    plain["arm"] = {"kind": "move", "speed": 3}
    old["arm"] = Move()
    assert plain["arm"] == {"kind": "move", "speed": 3}
    old["arm"] = Stop()
    assert plain["arm"] == {"kind": "stop"}


def over(lan, annotation, stored):
    node = lan.node("desk")
    plain = node.state("LAB")
    plain["key"] = stored
    return plain, node.state("LAB", annotation)


class Aliased(pydantic.BaseModel):
    limit: int = pydantic.Field(0, validation_alias=pydantic.AliasChoices("max", "limit"))


class Migrated(pydantic.BaseModel):
    limit: int = 0

    @pydantic.model_validator(mode="before")
    @classmethod
    def rename(cls, data):
        return data | {"limit": data["max"]} if "max" in data else data


class Nested(pydantic.BaseModel):
    limit: int = pydantic.Field(0, validation_alias=pydantic.AliasPath("range", "max"))


class Closed(pydantic.BaseModel, extra="forbid"):
    limit: int = 0


class Open(pydantic.BaseModel, extra="allow"):
    limit: int = 0


@pytest.mark.parametrize(
    ("kind", "stored"), [(Aliased, {"max": 1}), (Migrated, {"max": 1}), (Nested, {"range": {"max": 1}}), (Open, {})]
)
def test_a_former_key_does_not_override_a_write(lan, kind, stored):
    plain, old = over(lan, kind, stored | {"fan": 3})
    plain["other"] = plain["key"]
    old["key"].limit = 5
    old["other"] = kind.model_validate({"limit": 5}, by_name=True)
    assert plain["key"] == plain["other"] == {"limit": 5, "fan": 3}


class Card(pydantic.BaseModel):
    number: str


class Bank(pydantic.BaseModel):
    iban: str


class Drive(pydantic.BaseModel):
    speed: float = 1.0


class Brake(pydantic.BaseModel):
    hard: bool = False


class Order(pydantic.BaseModel):
    pay: Card | Bank
    steps: list[Drive | Brake] = []
    note: str = ""


def test_the_members_of_a_union_in_a_model_keep_their_fields(lan):
    stored = {"pay": {"iban": "X", "bic": "B"}, "steps": [{"angle": 90}]}
    plain, old = over(lan, Order, stored)
    old["key"].note = "hi"
    assert plain["key"] == stored | {"note": "hi"}
    old["key"].pay.iban = "Y"
    old["key"].steps.insert(0, Brake(hard=True))
    old["key"] = old.copy()["key"]
    with pytest.raises(zyre.StateError, match="cannot be kept"):
        old["key"].steps[1].speed = 2
    assert plain["key"] == {"pay": {"iban": "Y", "bic": "B"}, "steps": [{"hard": True}, {"angle": 90}], "note": "hi"}
    old["key"].pay = Card(number="1")
    assert plain["key"]["pay"] == {"number": "1"}


@dataclass(frozen=True)
class Item:
    sku: str


@pytest.mark.parametrize(
    ("annotation", "stored", "value"),
    [
        (Item | Channel, {"sku": "a", "discount": 50}, Item("b")),
        (Closed, {"limit": 1, "fan": 3}, Closed(limit=2)),
        (Nested, {"range": {"min": 1, "max": 2}}, Nested()),
        (list[Channel], [newer("a", "red")], [Channel("z")]),
    ],
)
def test_a_write_raises_if_it_cannot_keep_a_newer_field(lan, annotation, stored, value):
    plain, old = over(lan, annotation, stored)
    with pytest.raises(zyre.StateError, match="fields that this program's class lacks"):
        old["key"] = value
    assert plain["key"] == stored


def test_an_unrelated_element_gets_no_fields(lan):
    plain, old = over(lan, list[Item], [{"sku": "a", "discount": 50}])
    plain["other"] = plain["key"]
    lines = old["key"]
    lines[0] = Item("z")
    old["other"] = [Item("z")]
    assert plain["key"] == plain["other"] == [{"sku": "z"}]
    lines.append(Item("a"))
    assert plain["key"] == [{"sku": "z"}, {"sku": "a"}]


@pytest.mark.parametrize(("kind", "stored"), [(Channel, newer("a", "red")), (Item, {"sku": "a", "discount": 50})])
def test_newer_fields_follow_a_value_to_another_key(lan, kind, stored):
    plain, old = over(lan, kind, stored)
    held = old.pop("key")
    for number in range(20):
        old[str(number)] = held
        old["moved"] = old.pop(str(number))
    old["copied"] = old["moved"]
    old.setdefault("default", held)
    assert plain.copy() == dict.fromkeys(("moved", "copied", "default"), stored)
    assert len(origins.registry._by_id) < 10


def test_newer_fields_follow_a_part_to_another_key(lan):
    stored = [newer("a", "red"), newer("b", "blue")]
    plain, old = over(lan, list[Channel], stored)
    old["done"] = [old["key"][0]]
    old["done"].append(old["key"].pop())
    assert plain.copy() == {"key": stored[:1], "done": stored}


def test_a_conflict_of_two_reads_in_one_thread_names_that_cause(lan):
    _, state = over(lan, Psu, {})
    first, second = state["key"], state["key"]
    first.limit = 1
    with pytest.raises(zyre.Conflict, match="by this thread through another read"):
        second.limit = 2


def test_a_program_without_a_type_keeps_zones_and_unset_fields(lan):
    node = lan.node("desk")
    plain = node.state("LAB")
    plain.update(times=[NOON], model=Model())
    plain["times"].insert(0, "2030-01-01T00:00:00Z")
    plain["model"]["queue"].append(1)
    assert node.state("LAB", list[datetime])["times"][1].tzinfo == NOON.tzinfo
    assert node.state("LAB", Model)["model"].model_fields_set == {"queue"}


# -- pages and devices -----------------------------------------------------------------------------------------------


def test_a_guest_gets_json_and_writes_it_back_without_loss():
    stored = encode_value("key", {"at": NOON, "rooms": {1: "hall"}, "level": 1})
    seen = decode_for_guests(stored)
    assert seen == {"at": "2030-01-02T12:00:00+01:00", "rooms": {"1": "hall"}, "level": 1}
    written = encode_guest_value("key", seen | {"level": 2, "rooms": {"1": "hall", "2": "bar"}}, stored)
    assert written == encode_value("key", {"at": NOON, "rooms": {1: "hall", 2: "bar"}, "level": 2})
    assert decode_for_guests(encode_value("key", NOON)) == seen["at"]


def test_a_guest_cannot_destroy_a_value_that_it_cannot_read():
    stored = encode_value("key", {"level": math.nan})
    seen = decode_for_guests(stored)
    assert type(seen) is Packed
    assert encode_guest_value("key", bytes(seen), stored) == stored
    with pytest.raises(zyre.StateError, match="delete it first"):
        encode_guest_value("key", {"0": 137, "level": 1}, stored)
    with pytest.raises(zyre.UsageError, match="JSON cannot express it"):
        value_delivery(Slot("LAB", "key"), seen, 1000, b"")
    assert encode_guest_value("key", 21.5, encode_value("key", math.nan)) == b"21.5"
