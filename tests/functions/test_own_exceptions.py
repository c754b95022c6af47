"""The option ``raises``: a program's own exceptions arrive from functions and jobs, in the simulator."""

import pickle
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date

import pytest

import zyre
from zyre.conversion import to_frames
from zyre.functions.own_exceptions import Expected


class ShopError(Exception):
    pass


class SoldOut(ShopError):
    def __init__(self, item: str, *, until: date):
        super().__init__(f"no {item} until {until}")
        self.item, self.until, self._code = item, until, b"\xff"

    @property
    def code(self):
        return self._code


@dataclass(frozen=True, slots=True)
class TooMany(ShopError, ValueError):
    limits: tuple[int, int]
    kind: str


DAY = date(2030, 1, 2)


def order(item: str) -> int:
    raise {
        "pie": SoldOut("pie", until=DAY),
        "tea": TooMany((1, 5), "drink"),
        "file": FileNotFoundError(2, "gone", "menu.txt"),
        "end": StopIteration(),
    }[item]


@pytest.fixture(params=["call", "call by name", "item", "all", "job", "kept job"])
def call(request, lan):
    """Orders through one of the doors that take ``raises``."""
    shop, till = lan.node("shop"), lan.node("till")
    shop.function(order)

    @shop.function
    def orders(item: str) -> Iterator[int]:
        yield 1
        yield order(item)

    return {
        "call": lambda item, raises: till.remote(order, raises=raises)(item),
        "call by name": lambda item, raises: till.remote("order", raises=raises)(item),
        "item": lambda item, raises: list(till.remote(orders, raises=raises)(item)),
        "all": lambda item, raises: till.remote(order, all=True, raises=raises)(item),
        "job": lambda item, raises: till.jobs(order, raises=raises).put(item).result(60),
        "kept job": lambda item, raises: list(till.jobs(order, peer="shop", raises=raises).map([item])),
    }[request.param]


def test_an_exception_arrives_with_its_class_and_its_typed_fields(call, caplog):
    with pytest.raises(SoldOut, match="no pie until 2030-01-02") as raised:
        call("pie", SoldOut)
    for error in (raised.value, pickle.loads(pickle.dumps(raised.value))):
        assert (error.item, error.until, error.code) == ("pie", DAY, b"\xff")
        assert error.args == ("no pie until 2030-01-02",)
        assert isinstance(error, zyre.ServiceError)
        assert (error.service[:5], error.kind) == ("order", "SoldOut")
    assert "raised an exception" not in caplog.text


def test_a_base_class_stands_for_its_subclasses(call):
    with pytest.raises(TooMany) as raised:
        call("tea", (KeyError, ShopError))
    assert (raised.value.limits, raised.value.kind) == ((1, 5), "drink")
    with pytest.raises(FileNotFoundError) as missing:
        call("file", OSError)
    assert (missing.value.errno, missing.value.filename) == (2, "menu.txt")


@pytest.mark.parametrize(("item", "raises"), [("pie", ()), ("pie", TooMany), ("end", Exception)])
def test_other_exceptions_send_only_their_text(lan, item, raises):
    lan.node("shop").function(order)
    with pytest.raises(zyre.ServiceError) as raised:
        lan.node("till").remote(order, raises=raises)(item)
    assert (type(raised.value), raised.value._details) == (zyre.ServiceError, b"")


def test_a_field_that_cannot_be_sent_is_named(lan):
    @lan.node("shop").function
    def fail():
        error = ShopError(threading.Lock())
        error.lock, error.huge, error.count = threading.Lock(), "x" * 100_000, 3
        raise error

    with pytest.raises(ShopError, match="could not be sent: lock, huge") as raised:
        lan.node("till").remote(fail, raises=ShopError)()
    assert raised.value.count == 3


def test_an_exception_passes_through_a_second_function(lan):
    lan.node("shop").function(order)
    middle = lan.node("middle")
    middle.function(lambda: middle.remote(order, raises=SoldOut)("pie"), name="forward")
    with pytest.raises(SoldOut) as raised:
        lan.node("till").remote("forward", raises=SoldOut)()
    assert (raised.value.until, raised.value.service) == (DAY, "forward")


def test_a_job_with_an_expected_exception_is_not_tried_again(lan):
    lan.node("shop").function(order)
    till = lan.node("till")
    ticket = till.jobs(order, raises=SoldOut, id="one").put("pie")
    with pytest.raises(zyre.JobFailed) as raised:
        ticket.result(60)
    assert (raised.value.id, raised.value.item) == (ticket.id, "pie")
    assert (ticket.info.tries, ticket.info.reason) == (1, "SoldOut: no pie until 2030-01-02")
    with pytest.raises(zyre.JobFailed, match=r"2030-01-02$") as raised:
        till.jobs(order, id="one").put("pie").result(60)
    assert type(raised.value) is zyre.JobFailed


def test_a_peer_chooses_no_foreign_class_and_hides_no_method():
    error = zyre.ServiceError("order", "shop", "Error", "text")
    fields = {"add_note": 1, "__class__": 2, "code": 3, "args": 4, "fine": 5}
    error._details = to_frames([["ftplib.Error", "SystemExit", "SoldOut", "Exception"], [], fields, []])[0]
    modules = set(sys.modules)
    rebuilt = Expected(Exception).rebuild(error)
    assert not isinstance(rebuilt, (SoldOut, SystemExit))
    assert (callable(rebuilt.add_note), rebuilt.args, rebuilt.fine) == (True, (), 5)
    assert "ftplib" not in set(sys.modules) - modules
    error._details = b"[1"
    assert Expected(Exception).rebuild(error) is error


@pytest.mark.parametrize("raises", ["SoldOut", ShopError(), KeyboardInterrupt, StopIteration, ExceptionGroup])
def test_what_cannot_be_rebuilt_is_refused_at_once(lan, raises):
    with pytest.raises(zyre.InvalidType, match="raises="):
        lan.node("till").remote(order, raises=raises)


@pytest.mark.parametrize("is_job", [False, True])
def test_a_caller_that_is_not_paired_gets_the_attributes_of_own_classes_only(lan, is_job):
    shop, friend = lan.node("shop"), lan.node("friend", paired_for=["order"])
    shop.function(order)

    def call(item):
        if is_job:
            return friend.jobs(order, raises=(OSError, SoldOut)).put(item).result(60)
        return friend.remote(order, raises=(OSError, SoldOut))(item)

    with pytest.raises(SoldOut) as own:
        call("pie")
    assert own.value.until == DAY
    with pytest.raises(FileNotFoundError, match="gone") as foreign:
        call("file")
    assert (foreign.value.errno, foreign.value.filename) == (None, None)
