"""The classes of ``support.light`` against those that the standard library makes from the same source."""

import ast
import copy
import dataclasses
import hashlib
import inspect
import pickle
import pprint
import re
import sys
import types
import typing
from contextlib import suppress
from importlib import import_module

import pytest

from tests.house.checks import modules
from zyre.support.light import hashes
from zyre.support.light.dataclasses import field, field_names
from zyre.support.light.known_pythons import IS_KNOWN_PYTHON
from zyre.support.light.tuples import field_types

needs_stand_ins = pytest.mark.skipif(not IS_KNOWN_PYTHON, reason="this Python gets the standard classes")

SAMPLES = """
from __future__ import annotations
from typing import ClassVar
from zyre.support.light.dataclasses import dataclass, field, replace
from zyre.support.light.tuples import NamedTuple

@dataclass(frozen=True, slots=True)
class Value:
    a: int
    b: tuple = field(default_factory=tuple)
    hidden: int = field(default=3, repr=False, compare=False)
    derived: int = field(init=False)
    shared: ClassVar[int] = 9

    def __post_init__(self):
        object.__setattr__(self, "derived", self.a * 2)

@dataclass(frozen=True, slots=True)
class More(Value):
    c: int = 4

class Plain(More):
    def __init__(self, a):
        super().__init__(a + 1)

@dataclasses.dataclass(frozen=True)
class OfUser(More):
    d: int = 5

@dataclass
class Mutable:
    a: int = field(default=1)
    b: list = field(default_factory=list)

@dataclass(slots=True, eq=False)
class Unique:
    a: int

class Pair(NamedTuple):
    a: int
    b: str = "b"

class Child(Pair):
    pass

class Empty(NamedTuple):
    pass
"""
KINDS = ["Value", "More", "Plain", "OfUser", "Mutable", "Unique", "Pair", "Child"]
USES = [
    *("K(1)", "K(a=1)", "K()", "K(1, z=2)", "K._make((1, 2))", "K(1)._replace(b=3)", "K(1)._asdict()", "Empty()"),
    *("K(1) == K(1), K(1) == K(2), K(1) == Value(1), K(1) != 1", "len({K(1), K(1), K(2)})", "K(1, (), 7) == K(1)"),
    *("(one := K(float('nan'))) == one, K(one.a) == one", "setattr(K(1), 'a', 2)", "delattr(K(1), 'a')"),
    *("dataclasses.asdict(K(1))", "dataclasses.replace(K(1), a=2)", "replace(K(1), a=2)", "copy.replace(K(1), a=2)"),
    *("pickle.dumps(K(1))", "pickle.loads(pickle.dumps(K(1)))", "copy.deepcopy(K(1))", "pprint.pformat(K(1), width=5)"),
    *("typing.get_type_hints(K), typing.get_type_hints(K.__init__)", "(one := K(1)).b.append(one), one"),
    *("K(1).b is K(1).b, Mutable.a, hasattr(Mutable, 'b'), hasattr(K(1), '__dict__')", "field_names(K)"),
]
STANDARD = {"dataclass": dataclasses.dataclass, "field": dataclasses.field, "NamedTuple": typing.NamedTuple}
USERS = [
    name
    for name, path in modules().items()
    if any(mark in path.read_text("utf-8") for mark in ("light.dataclasses import dataclass", "light.tuples import"))
]


def standard(source):
    return source.replace("zyre.support.light.dataclasses", "dataclasses").replace(
        "zyre.support.light.tuples", "typing"
    )


def load(source, monkeypatch):
    module = types.ModuleType("samples")
    vars(module).update(copy=copy, dataclasses=dataclasses, pickle=pickle, pprint=pprint, typing=typing)
    vars(module).update(field_names=field_names)
    monkeypatch.setitem(sys.modules, "samples", module)
    exec(source, vars(module))
    return vars(module)


def result_of(use, scope):
    try:
        return repr(eval(use, scope))
    except (AttributeError, TypeError) as error:
        return type(error), str(error)


@pytest.mark.parametrize("use", USES)
def test_first_and_later_uses_give_the_standard_results(use, monkeypatch):
    def results(source):
        scope = load(source, monkeypatch)
        return [result_of(use, scope | {"K": scope[kind]}) for kind in [*reversed(KINDS), *KINDS]]

    assert results(SAMPLES) == results(standard(SAMPLES))


@needs_stand_ins
def test_an_interrupted_first_comparison_raises_and_can_be_repeated(monkeypatch):
    value = load(SAMPLES, monkeypatch)["Value"]
    one, other = value(1), value(1)
    with monkeypatch.context() as patch:
        patch.setattr("zyre.support.light.dataclasses._Definition._compile", lambda *arguments: sys.exit())
        with pytest.raises(SystemExit):
            assert one == other
    assert one == other


@needs_stand_ins
def test_an_unknown_option_is_refused():
    with pytest.raises(TypeError, match="kw_only"):
        field(kw_only=True)


def without_addresses(value):
    return re.sub(r" at 0x\w+", "", repr(value))


def shape(kind):
    parameters = [(one.name, one.default is one.empty) for one in inspect.signature(kind).parameters.values()]
    common = parameters, kind.__match_args__, vars(kind).get("__slots__"), kind.__hash__ is None
    if issubclass(kind, tuple):
        return common, kind._fields, kind._field_defaults
    fields = [
        (one.name, one.type, callable(one.default) or one.default, one.init, one.repr, one.compare)
        for one in dataclasses.fields(kind)
    ]
    return common, fields, field_names(kind), repr(kind.__dataclass_params__)


@pytest.mark.slow
@pytest.mark.only_on_linux("cannot import all modules")
def test_each_class_of_the_package_has_the_standard_shape():
    """The standard library also refuses mistakes here, such as a mutable default or a wrong order of fields."""
    compared = 0
    for name in USERS:
        module = import_module(f"zyre.{name}")
        scope = {**vars(module), **STANDARD}
        for node in ast.parse(inspect.getsource(module)).body:
            kind = getattr(module, node.name) if isinstance(node, ast.ClassDef) else object
            if vars(kind).keys() & {"_fields", "__dataclass_fields__"}:
                made = {}
                exec(f"from __future__ import annotations\n{ast.unparse(node)}", scope, made)
                assert shape(kind) == shape(made[node.name]), kind
                if issubclass(kind, tuple):
                    with suppress(NameError):  # a name for type checkers only
                        hints = typing.get_type_hints(made[node.name], include_extras=True)
                        assert without_addresses(field_types(kind)) == without_addresses(hints), kind
                compared += 1
    assert compared > 300


def test_the_hashes_are_the_standard_ones():
    assert hashes.sha256(b"a").digest() == hashlib.sha256(b"a").digest()
    assert hashes.blake2b is hashlib.blake2b
    assert [hashes.compare_digest(b"ab", other) for other in (b"ab", b"ac", b"a")] == [True, False, False]
