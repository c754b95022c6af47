"""One member's object, without a log: exceptions, ids, snapshots, and classes that cannot be replicated."""

import copy
import importlib.util
import itertools
import json
import sys
from collections import defaultdict
from dataclasses import dataclass, field, make_dataclass, replace
from datetime import date

import pytest

import zyre
from tests.replicas.shops import Shop, SoldOut
from zyre.conversion import to_frames
from zyre.conversion.read_only import Copier
from zyre.replicas.definition import Definition
from zyre.replicas.machine import FORGOTTEN, Machine, Unfit
from zyre.replicas.outcomes import describe_exception, rebuild_exception
from zyre.replicas.records import Call

IDS = itertools.count()


class Driver:
    def __init__(self, kind, snapshot=None):
        self.definition = Definition(kind, zyre.Replicated)
        self.machine = Machine(self.definition, snapshot)

    def __call__(self, name, *args, id=None, number=0, **kwargs):
        arguments = self.definition.methods[name].encode_arguments(args, kwargs)
        return self.machine.apply(Call(id or f"id {next(IDS)}", number, name, arguments))

    def restarted(self, kind=None):
        return Driver(kind or self.definition.kind, self.machine.take_snapshot()[1])


@pytest.mark.parametrize("is_only_voter", [False, True])
def test_a_method_that_raises_changes_nothing(is_only_voter):
    shop = Driver(Shop)
    shop.machine.is_only_voter = is_only_voter
    shop("restock", "pie", 3)
    for left in (2, 1, 0):
        assert shop("order", "pie", 1).error is None
        assert [shop("order", "pie", 9).error.left for _ in range(2)] == [left, left]
        if left == 1:
            shop.machine.take_snapshot()
    assert shop.machine.state == Shop({"pie": 0}, dict.fromkeys((1, 2, 3), ("pie", 1)), 3)


def test_a_repeated_id_gets_the_first_outcome_even_after_a_snapshot():
    shop = Driver(Shop)
    shop("order", "pie", 1, id="early")
    shop("restock", "pie", count=5)
    first = shop("order", "pie", 1, id="basket")
    shop = shop.restarted()
    assert shop("order", "pie", 1, id="basket") == first
    error = rebuild_exception(shop("order", "pie", 1, id="early").outcome.data, "order", "SHOP")
    assert (isinstance(error, SoldOut), str(error), error.left) == (True, "only 0 of pie", 0)
    assert shop.machine.state.stock == {"pie": 4}


def test_a_call_without_an_id_is_not_applied_again_when_its_result_is_forgotten(monkeypatch):
    monkeypatch.setattr("zyre.replicas.machine.MAX_RECENT", (2, 1000))
    shop = Driver(Shop)
    shop("restock", "pie", id="run.3")  # a repetition that has overtaken its original
    for number in range(1, 7):
        shop("restock", "pie", id=f"run.{number}", number=number)
    shop = shop.restarted()
    assert shop("restock", "pie", id="run.1") is FORGOTTEN
    assert shop.machine.state.stock == {"pie": 6}


def test_an_id_is_not_applied_again_when_its_result_is_forgotten(monkeypatch):
    monkeypatch.setattr("zyre.replicas.machine.MAX_NAMED", (2, 1000))
    shop = Driver(Shop)
    for basket in range(3000):
        shop("restock", "pie", id=f"basket {basket}")
    shop = shop.restarted()
    assert all(shop("restock", "pie", id=f"basket {basket}") is FORGOTTEN for basket in range(2998))
    assert shop.machine.state.stock == {"pie": 3000}


@pytest.mark.parametrize("error", [SystemExit(3), StopIteration(), type("Unloaded", (BaseException,), {})()])
def test_a_repeated_call_raises_nothing_that_could_end_the_caller_in_silence(error):
    assert type(rebuild_exception(describe_exception(error), "order", "SHOP")) is zyre.ServiceError


def test_the_version_of_a_method_covers_the_members_that_it_uses():
    @dataclass
    class Till:
        def charge(self) -> int:
            return self._price() + self.tax

        def beep(self) -> None: ...

        def _price(self):
            return 1

        @property
        def tax(self):
            return 0

    class Dearer(Till):
        def _price(self):
            return 2

    class Taxed(Till):
        @property
        def tax(self):
            return 1

    methods = [Definition(kind, zyre.Replicated).methods for kind in (Till, Dearer, Taxed)]
    assert [len({one[name].version for one in methods}) for name in ("charge", "beep")] == [3, 1]


@dataclass
class Odd:
    level: float = 0.0
    lists: list[list[int]] = field(default_factory=list)

    def set(self, *levels: int, **named: date) -> str:
        self.level = sum(levels)
        return f"{self.level} {[day.year for day in named.values()]}"

    def show(self) -> str:
        return repr(self.level)

    def share(self) -> None:
        self.lists += [[1]] * 2

    def hide(self) -> None:
        self.hidden = 1

    def misfit(self) -> None:
        self.level = "high"

    def lie(self) -> int:
        self.level = 7
        return "seven"

    def count(self) -> None:
        self.level = next(TICKS)


TICKS = itertools.count()


def test_a_member_that_runs_on_equals_one_that_starts_from_the_snapshot():
    odd = Driver(Odd)
    assert odd("set", 1, 2, day=date(2020, 1, 1)).outcome.data == b'"3 [2020]"'
    again = odd.restarted()
    assert odd("show", id="show") == again("show", id="show")
    assert odd.machine.take_snapshot() == again.machine.take_snapshot()


def test_a_result_that_does_not_fit_changes_nothing():
    odd = Driver(Odd)
    assert isinstance(odd("lie").error, zyre.UsageError)
    assert odd.machine.state == Odd()


@pytest.mark.parametrize(
    ("method", "text"),
    [("share", "same list in two places"), ("hide", "Odd.hidden is no field"), ("misfit", r"Odd\.level")],
)
def test_an_object_that_a_snapshot_would_change_is_refused(method, text):
    odd = Driver(Odd)
    odd(method)
    with pytest.raises(Unfit, match=text):
        odd.machine.take_snapshot()


@pytest.mark.parametrize("then", [lambda odd: odd.machine.take_snapshot(), lambda odd: odd("lie")])
def test_an_only_voter_finds_a_method_that_is_not_deterministic(then):
    odd = Driver(Odd)
    odd.machine.is_only_voter = True
    odd("count")
    with pytest.raises(Unfit, match=r"count\(\) have given two different objects"):
        then(odd)


def test_a_class_may_gain_fields_but_not_lose_them():
    def version(*names):
        row = make_dataclass("Row", [(name, int, 0) for name in names])
        return make_dataclass("Table", [("rows", dict[str, row | None], field(default_factory=lambda: {"a": row()}))])

    table = Driver(version("price", "tax"))
    assert table.restarted(version("price", "tax", "weight")).machine.state.rows["a"].weight == 0
    with pytest.raises(Unfit, match=r"the field 'rows\.tax', which Table lacks"):
        table.restarted(version("price"))


def test_a_snapshot_opens_whichever_encoding_the_next_version_needs():
    shop = Driver(Shop)
    shop("restock", "pie", 2**70)  # too large for MessagePack
    shop = shop.restarted()
    shop("order", "pie", 2**70 - 1)
    shop("served", 1)
    shop("order", "pie", 1)
    dated = make_dataclass("Dated", [("day", date, date(2020, 1, 1))], bases=(Shop,))
    assert shop.restarted(dated).machine.state == dated({"pie": 0}, {2: ("pie", 1)}, 2)


@pytest.mark.parametrize(
    "call", [Call("1", 0, "refund", {}), Call("1", 0, "served", {}), Call("1", 0, "served", {"number": b'"x"'})]
)
def test_a_call_of_another_version_is_never_skipped(call):
    with pytest.raises(Unfit, match="same version"):
        Driver(Shop).machine.apply(call)


async def later(self): ...


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (Shop(), "takes a dataclass itself"),
        (dict, "takes a dataclass itself"),
        (make_dataclass("Bare", [("size", int)]), "give its field 'size' a default"),
        (make_dataclass("Slow", [], namespace={"later": later}), "leave out 'async'"),
        (make_dataclass("Tally", [], namespace={"count": 0}), "Tally.count has no annotation"),
        (make_dataclass("Poll", [("votes", dict[str, defaultdict] | None, None)]), "Poll.votes has a defaultdict"),
        (make_dataclass("Plan", [("rooms", dict[Odd, int] | None, None)]), "Plan.rooms has keys with fields"),
    ],
)
def test_an_unfit_class_is_refused_at_once(kind, text):
    with pytest.raises(zyre.InvalidType, match=text):
        Definition(kind, zyre.Replicated)


def test_a_defaultdict_is_refused_whatever_its_annotation():
    poll = make_dataclass("Poll", [("votes", dict[str, int], field(default_factory=lambda: defaultdict(int)))])
    with pytest.raises(zyre.UsageError, match="Poll has a defaultdict"):
        Definition(poll, zyre.Replicated)


@dataclass
class Cinema:
    seats: dict[tuple[str, int], str] = field(default_factory=dict)

    def book(self, seat: tuple[str, int], guest) -> None:
        self.seats[seat] = guest


def test_tuples_serve_as_keys_and_no_argument_loses_its_type():
    cinema = Driver(Cinema)
    cinema("book", ("A", 7), "Mia")
    assert cinema.restarted().machine.state == Cinema({("A", 7): "Mia"})
    with pytest.raises(zyre.InvalidType, match="would get 'guest' as plain data"):
        cinema("book", ("A", 8), [Odd()])


@pytest.mark.parametrize("slots", [False, True])
def test_a_dataclass_in_a_copy_refuses_changes_and_serves_as_an_ordinary_one(slots):
    task = make_dataclass("Task", [("done", bool), ("tags", list[str])], slots=slots)
    [read] = Copier().copy([value := task(False, ["home"])])
    with pytest.raises(zyre.InvalidType, match="only the methods"):
        read.done = True
    assert (read, value, repr(read), to_frames(read, annotation=task)) == (value, read, repr(value), to_frames(value))
    assert to_frames([read, {"last": read}]) == to_frames([value, {"last": value}])
    assert to_frames(read) == to_frames(value)
    for own in copy.copy(read), copy.deepcopy(read), replace(read):
        own.done = True
        assert (type(own), own.tags, read) == (task, ["home"], value)


def test_a_copy_refuses_changes_and_serves_as_an_ordinary_value():
    value = {"rows": [1, [2]], "pair": (1, {"a": 2})}
    read = Copier().copy(value)
    for change in (read.clear, read["rows"][1].pop, read["pair"][1].popitem, Copier().copy({1}).pop):
        with pytest.raises(zyre.InvalidType, match="only the methods"):
            change()
    assert (read, repr(read), json.dumps(read), to_frames(read)) == (
        value,
        repr(value),
        json.dumps(value),
        to_frames(value),
    )
    copy.deepcopy(read)["rows"][1].clear()
    assert read == value


RULES = """
RATES = {"pie": 7}
UNUSED = 1
class Box:
    def count(self): return 6
def tax(item): return RATES[item] * Box().count()
def other(): return 8
"""
TILL = """
import dataclasses, rules
def price(item): return 3 + rules.tax(item)
@dataclasses.dataclass
class Till:
    FEE = 5
    def charge(self, item: str) -> int: return price(item) + self.FEE
    def beep(self) -> int: return 9
"""


@pytest.mark.parametrize(("digit", "matters"), [*((digit, True) for digit in "3567"), *((one, False) for one in "189")])
def test_the_version_of_a_method_covers_the_code_and_constants_that_it_names(tmp_path, monkeypatch, digit, matters):
    def version(folder, old):
        folder.mkdir()
        for name, text in (("rules", RULES), ("till", TILL)):
            (path := folder / f"{name}.py").write_text(text.replace(old, "0"))
            spec = importlib.util.spec_from_file_location(name, path)
            monkeypatch.setitem(sys.modules, name, module := importlib.util.module_from_spec(spec))
            spec.loader.exec_module(module)
        return Definition(module.Till, zyre.Replicated).methods["charge"].version

    assert (version(tmp_path / "before", "0") != version(tmp_path / "after", digit)) is matters
