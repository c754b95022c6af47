"""Checkpoints (snapshots): the complete state of a node as pickles, so that a recording can begin at any time.

Only the version of zyre that wrote a checkpoint reads it, so the core's classes may change freely.

The first pickle is the machine. Each later one is a mutable object with its state, in which other mutable objects are
again only named. So the depth of the object graph cannot overflow the stack of the thread that writes it.

Journals come with bug reports, and ordinary unpickling would run any code that their author likes. So ``thaw`` knows
only the classes of the core and a few containers, and calls neither a class nor a method: a pickle can call only the
four functions in ``_BUILDERS``. A forged checkpoint can therefore cause wrong state, but cannot run code.
"""

from __future__ import annotations

import pickle
from collections import Counter, OrderedDict, deque
from collections.abc import Callable
from dataclasses import fields, is_dataclass
from enum import Enum, EnumType
from functools import cache
from importlib import import_module
from io import BytesIO
from types import BuiltinMethodType, FunctionType, MappingProxyType, MethodType
from typing import Any, ClassVar, Final

from zyre.core.node import NodeMachine
from zyre.errors import DecodeError
from zyre.support.frozen_dict import FrozenDict
from zyre.support.token_bucket import TokenBucket
from zyre.wire.relay import without_contents

__all__ = ["freeze", "thaw"]

#: A checkpoint may contain the classes of these modules and packages.
_MODULES: Final = tuple(
    f"zyre.{name}."
    for name in ("core", "wire", "config", "endpoint", "events", "fates", "identity", "roster", "security.grants")
)
#: These parts of the core hold no state of the machine, and lead to the world outside it.
_EXCLUDED_MODULES: Final = tuple(f"zyre.core.{name}." for name in ("driver", "host", "journal", "subscriptions"))
_CONTAINERS: Final = {
    (kind.__module__, kind.__name__): kind for kind in (BytesIO, Counter, FrozenDict, OrderedDict, TokenBucket, deque)
}
#: The attributes that hold the contents of the application's messages. They are replaced by zeros if the journal
#: records no contents.
_CONTENTS: Final = frozenset(
    {
        *("Entry.content", "Collected.contents", "DurableMessage.content", "SentMessage.content", "Waiting.content"),
        *("Series.contents", "OutgoingTransfer.frames", "IncomingTransfer.ready", "IncomingTransfer.buffer"),
        *("Stream.copies", "_Held.content", "_Numbered.content", "Flow.held", "Flow.last", "LastShout.content"),
    }
)
#: Attributes that hold functions from outside the core, or the node's secret keys. Each has a function that returns
#: what a checkpoint stores instead.
_OMITTED: Final[dict[str, Callable[[], object]]] = {
    "Dispatch.service_receivers": dict,
    "SignedTable.signer": lambda: None,
}
_PROTOCOL: Final = 4
_UUID_DIGITS: Final = 32
#: Limit for the weight of a tuple; see ``_Thawer.weigh``. A tuple of 10,000 nested records weighs under a million.
_MAX_TUPLE_WEIGHT: Final = 1 << 26


# -- what a checkpoint may contain -------------------------------------------------------------------------------------


def _is_core(module: str) -> bool:
    return f"{module}.".startswith(_MODULES) and not f"{module}.".startswith(_EXCLUDED_MODULES)


def _find_class(module: str, name: str) -> type:
    """Return a class that a checkpoint may contain. Names that a module has merely imported don't count."""
    found = vars(import_module(module)).get(name) if _is_core(module) else _CONTAINERS.get((module, name))
    if not isinstance(found, type) or found.__module__ != module:
        raise pickle.PickleError(f"{module:.80}.{name:.80} is no class of the core")
    return found


@cache
def _require_admitted(kind: type) -> None:
    if not isinstance(kind, type) or _find_class(kind.__module__, kind.__name__) is not kind:
        raise pickle.PickleError("an object has no class of the core")


def _is_frozen(kind: type) -> bool:
    return is_dataclass(kind) and bool(kind.__dataclass_params__.frozen)  # type: ignore[attr-defined]


def _new(kind: Any, *values: Any) -> object:
    """Create an object without running its constructor. An immutable object gets its ``values`` at once, because it may
    be a key. A mutable object stays empty until ``_fill``."""
    _require_admitted(kind)
    if issubclass(kind, tuple):
        return tuple.__new__(kind, values)
    if issubclass(kind, str):  # an identity
        if type(values[0]) is not str or len(values[0]) > _UUID_DIGITS or issubclass(kind, Enum):
            raise pickle.PickleError("an identity is no UUID")
        return str.__new__(kind, values[0])
    if kind is FrozenDict:
        return FrozenDict(zip(values[::2], values[1::2], strict=True))
    if issubclass(kind, (BytesIO, dict, deque)):
        return kind.__new__(kind)
    made = object.__new__(kind)
    if _is_frozen(kind):
        for field, value in zip(fields(kind), values, strict=True):
            object.__setattr__(made, field.name, value)
    return made


def _member(kind: type[Enum], name: str) -> Enum:
    if not isinstance(kind, EnumType):
        raise pickle.PickleError("a member belongs to no enumeration")
    return kind[name]


def _method(owner: object, name: str) -> object:
    """Bind a method that the core has defined, or a public method of a container, such as ``append``."""
    kind = type(owner)
    if type(name) is str and not name.startswith("__"):
        found = getattr(kind, name)
        if kind in (dict, list, set, deque):
            return getattr(owner, name)
        if isinstance(found, FunctionType) and _is_core(found.__module__):
            return MethodType(found, owner)
    raise pickle.PickleError(f"a method of {kind.__name__} does not belong to the core")


def _same(value: object) -> object:
    return value


_BUILDERS: Final = {builder.__name__: builder for builder in (_new, _member, _method, _same)}


# -- storing the state of a node ---------------------------------------------------------------------------------------


class _Freezer(pickle.Pickler):
    def __init__(self, file: BytesIO, contents: bool) -> None:
        super().__init__(file, _PROTOCOL)
        self._contents = contents
        self._mutable: list[object] = []

    def freeze(self, machine: NodeMachine) -> None:
        self.dump(machine)
        for item in self._mutable:  # the loop includes the objects that each dump appends
            self.dump((item, self._state(item)))

    def reducer_override(self, item: Any) -> Any:
        """Describe an object as the call of a builder. Pickle asks once for each object, except for the built-in
        scalars and containers."""
        kind: Any = type(item)
        if kind is FunctionType and item in _BUILDERS.values():
            return NotImplemented
        if isinstance(item, type):
            _require_admitted(item)
            return NotImplemented
        if isinstance(item, Enum):
            return _member, (kind, item.name)
        if isinstance(item, (MethodType, BuiltinMethodType)):
            if _method(item.__self__, item.__name__) != item:
                raise pickle.PickleError(f"{item.__qualname__} cannot be found by its name")
            return _method, (item.__self__, item.__name__)
        if isinstance(item, memoryview):
            return _same, (bytes(item),)
        if isinstance(item, (FrozenDict, MappingProxyType)):
            return _new, (FrozenDict, *(value for pair in item.items() for value in pair))
        if isinstance(item, tuple):
            return _new, (kind, *(self._attribute(item, name) for name in kind._fields))
        if _is_frozen(kind):
            return _new, (kind, *(self._attribute(item, field.name) for field in fields(kind)))
        if _slots(kind) or not isinstance(item, str):  # the identity of a guest has an attribute besides its text
            self._mutable.append(item)
        return _new, (kind, item[:]) if isinstance(item, str) else (kind,)

    def _state(self, item: object) -> object:
        if isinstance(item, BytesIO):
            return item.getvalue()
        if isinstance(item, deque):
            return list(item)
        if isinstance(item, dict):
            return dict(item.items())
        kind: type = type(item)
        names = [*(name for name in _slots(kind) if hasattr(item, name)), *getattr(item, "__dict__", ())]
        return {name: self._attribute(item, name) for name in names}

    def _attribute(self, item: object, name: str) -> object:
        full_name, value = f"{type(item).__name__}.{name}", getattr(item, name)
        if full_name in _OMITTED:
            return _OMITTED[full_name]()
        return _blank(value) if not self._contents and full_name in _CONTENTS and value is not None else value


def _blank(content: Any) -> Any:
    """Replace the frames of messages by zeros of the same size."""
    if isinstance(content, dict):  # the copies of relayed shouts
        return {number: (at, without_contents(fields)) for number, (at, fields) in content.items()}
    if isinstance(content, BytesIO):
        return BytesIO(bytes(len(content.getbuffer())))
    return bytes(len(content)) if isinstance(content, (bytes, memoryview)) else type(content)(map(_blank, content))


@cache
def _slots(kind: type) -> tuple[str, ...]:
    """Names of all ``__slots__`` of a class and its base classes."""
    names: dict[str, None] = {}
    for each in kind.__mro__:
        slots = vars(each).get("__slots__", ())
        names |= dict.fromkeys((slots,) if isinstance(slots, str) else slots)
    return tuple(name for name in names if not name.startswith("__"))


def freeze(machine: NodeMachine, *, contents: bool = True) -> bytes:
    """Encode the state of a node. With ``contents`` False, zeros replace the contents of messages that the node has
    stored. Raises PickleError if the state refers to an object from outside the core."""
    file = BytesIO()
    _Freezer(file, contents).freeze(machine)
    return file.getvalue()


# -- restoring the state of a node -------------------------------------------------------------------------------------

#: The instructions that ``freeze`` writes. Those that call constructors or set attributes, such as NEWOBJ and BUILD,
#: are not among them.
_OPCODES: Final = (
    *("PROTO", "FRAME", "STOP", "MARK", "POP", "POP_MARK", "MEMOIZE", "BINGET", "LONG_BINGET"),
    *("NONE", "NEWTRUE", "NEWFALSE", "BININT", "BININT1", "BININT2", "LONG1", "BINFLOAT"),
    *("SHORT_BINUNICODE", "BINUNICODE", "SHORT_BINBYTES", "BINBYTES"),
    *("EMPTY_TUPLE", "TUPLE", "TUPLE1", "TUPLE2", "TUPLE3", "EMPTY_LIST", "APPEND", "APPENDS"),
    *("EMPTY_DICT", "SETITEM", "SETITEMS", "EMPTY_SET", "ADDITEMS", "FROZENSET", "STACK_GLOBAL", "REDUCE"),
)
#: The instructions that add items by calling a method of their target. Each has a function that finds this target.
_TARGETS: Final[dict[str, Callable[[Any], object]]] = {
    "APPEND": lambda thawer: thawer.stack[-2],
    "SETITEM": lambda thawer: thawer.stack[-3],
    **dict.fromkeys(("APPENDS", "SETITEMS", "ADDITEMS"), lambda thawer: thawer.metastack[-1][-1]),
}


def _checked(opcode: str) -> tuple[int, Callable[[Any], None]]:
    """Return the number of an instruction, and pickle's own function for it with our checks around it."""
    number = getattr(pickle, opcode)[0]
    perform: Callable[[Any], None] = pickle._Unpickler.dispatch[number]

    def step(thawer: _Thawer) -> None:
        if opcode in _TARGETS and type(_TARGETS[opcode](thawer)) not in (dict, list, set):
            raise pickle.PickleError("items are added to something that is no container")
        if opcode == "REDUCE":
            thawer.check_call(*thawer.stack[-2:])
        perform(thawer)
        if opcode.startswith(("TUPLE", "REDUCE")):
            thawer.weigh(thawer.stack[-1])

    return number, step


class _Thawer(pickle._Unpickler):
    """Loads a checkpoint. It is based on pickle's implementation in Python, because the one in C lets a subclass check
    only names, and not what the pickle does with them."""

    dispatch: ClassVar[dict[int, Callable[[Any], None]]] = dict(map(_checked, _OPCODES))
    stack: list[Any]

    def __init__(self, data: bytes) -> None:
        self._file, self._size = BytesIO(data), len(data)
        super().__init__(self._file)
        self._copied = 0
        self._weights: dict[int, int] = {}

    def thaw(self) -> object:
        machine = self.load()
        while self._file.tell() < self._size:
            self._fill(*self.load())
        return machine

    def find_class(self, module: str, name: str) -> object:
        return _BUILDERS[name] if module == __name__ else _find_class(module, name)

    def check_call(self, function: object, arguments: tuple[object, ...]) -> None:
        if not any(function is builder for builder in _BUILDERS.values()) or type(arguments) is not tuple:
            raise pickle.PickleError("a class or a method is called")
        self._count_copies(len(arguments))

    def _count_copies(self, items: int) -> None:
        """Limit the memory: a forged pickle could have one large collection copied again and again. A real one spends
        at least a byte on each item that is copied."""
        self._copied += items
        if self._copied > self._size:
            raise pickle.PickleError("too many items are copied")

    def weigh(self, made: object) -> None:
        """Refuse a tuple that Python cannot hash. A very deep tuple would crash the interpreter, and one that repeats
        its inner tuples at each level would take years. The weight doubles with each level, so it limits both."""
        if isinstance(made, tuple):
            inner = sum(self._weights.get(id(item), 0) for item in made if isinstance(item, tuple))
            self._weights[id(made)] = weight = len(made) + 2 * inner
            if weight > _MAX_TUPLE_WEIGHT:
                raise pickle.PickleError("tuples are nested too deeply")

    def _fill(self, made: Any, state: Any) -> None:
        """Give a mutable object its state. Classes and the members of enumerations must not change, because the whole
        process shares them."""
        kind: type = type(made)
        _require_admitted(kind)
        if isinstance(made, Enum) or type(state) not in (bytes, dict, list):
            raise pickle.PickleError("an object cannot have this state")
        self._count_copies(len(state))
        if isinstance(made, BytesIO):
            BytesIO.write(made, state)
        elif isinstance(made, deque):
            made.extend(state)
        elif isinstance(made, dict):
            made.update(state)
        else:
            for name, value in state.items():
                if type(name) is not str or name.startswith("__"):
                    raise pickle.PickleError("a special attribute is set")
                setattr(made, name, value)


def thaw(data: bytes) -> NodeMachine:
    """Restore a node's state from a checkpoint. Raises DecodeError if the data is invalid."""
    try:
        machine = _Thawer(data).thaw()
    except Exception as error:  # pickle raises nearly any exception for invalid data
        # Other errors are not quoted, because their text may be the ``repr`` of a forged object of any size.
        why = error if isinstance(error, pickle.PickleError) else type(error).__name__
        raise DecodeError(f"the checkpoint makes no sense ({why})") from error
    if type(machine) is not NodeMachine:
        raise DecodeError("the checkpoint is of no node")
    return machine
