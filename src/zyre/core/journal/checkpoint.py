"""Checkpoints (snapshots): the complete state of a node as JSON values, so that a recording can begin at any time.

The state is a graph of Python objects. ``freeze`` stores each mutable object once, under a number, and immutable
objects wherever they are used. ``thaw`` builds a new node and copies the stored state into it, so the code that runs is
always that of the current version. ``thaw`` can create only classes of the core and of its messages, and a few value
types. A forged checkpoint can therefore cause wrong state, but cannot run code.

**Journals of earlier versions must still open.** After a change to a class of the core:

==================================  ==================================================================================
module moved, class renamed         a line in ``stored_names``
module or class removed             a line in ``RENAMED``, with "" for the new name
attribute or enum member renamed    a line in ``stored_names``
attribute moved to another class    a line in ``checkpoint_names``
attribute removed                   nothing: the stored value is ignored
attribute added                     nothing, if the object is there when a machine is built, or the attribute is a field
                                    with a default; otherwise a line in ``ADDED``
method renamed, added or removed    nothing; only ``Part.entered`` is stored by name, for parts that wait for new peers
==================================  ==================================================================================
"""

from __future__ import annotations

import base64
from collections import Counter, deque
from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields, is_dataclass
from enum import Enum
from functools import cache
from importlib import import_module
from io import BytesIO
from types import BuiltinMethodType, MappingProxyType, MethodType
from typing import Any, Final, TypeAlias

from zyre.core.journal.checkpoint_fields import FIRST_FIELDS
from zyre.core.journal.checkpoint_names import MOVED, RENAMED, RENAMED_MEMBERS
from zyre.core.journal.stored_names import CLASSES, attribute_name, stored_class_name, stored_field_name
from zyre.core.messaging.link_speed import LinkSpeed
from zyre.core.messaging.reliable_stream import OpenProbes
from zyre.core.node import NodeMachine
from zyre.errors import DecodeError
from zyre.identity import GuestId, PeerId
from zyre.roster import SHARED_MEMORY
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.guests import is_far
from zyre.wire.relay import without_contents

__all__ = ["ADDED", "RENAMED", "RENAMED_MEMBERS", "freeze", "thaw"]

#: Attributes that were added to a class later, by stored name. Each has a function that returns the attribute's value
#: for an object that was stored without it.
ADDED: Final[dict[str, Callable[[Any], object]]] = {
    "zyre.core.guests.order._Progress.asked_at": lambda stored: None,
    "zyre.core.guests.order._Progress.untraced": lambda stored: 0,
    "zyre.core.guests.table.GuestRecord.json_mark": lambda stored: None,
    "zyre.core.guests.table.GuestRecord.is_far": lambda stored: is_far(stored.headers),
    "zyre.core.membership.direct_links.DirectLink.shares": lambda stored: False,
    "zyre.core.membership.direct_links.DirectLink.longest": lambda stored: 0,
    "zyre.core.messaging.chunks.OutgoingTransfer.window": lambda stored: 0,
    "zyre.core.messaging.chunks.TransferQueue.is_paused": lambda stored: False,
    "zyre.core.messaging.chunks.TransferQueue.whole": lambda stored: 0,
    "zyre.core.messaging.chunks.TransferQueue.speed": lambda stored: LinkSpeed(),
    "zyre.core.messaging.chunks.TransferQueue.probe": lambda stored: 0,
    "zyre.core.messaging.reliable_stream.OutgoingStream.questions": lambda stored: OpenProbes(),
    "zyre.core.messaging.durable_stream.DurableOutbox.questions": lambda stored: OpenProbes(),
    "zyre.core.messaging.durable_stream.DurableOutbox.later": lambda stored: deque(),
    "zyre.core.messaging.durable_stream.DurableOutbox.own_stream": lambda stored: 0,
    "zyre.core.messaging.durable_stream.DurableOutbox.is_agreed": lambda stored: False,
    "zyre.core.messaging.durable_stream.DurableOutbox.renumbered": lambda stored: set(),
    "zyre.core.messaging.durable_stream.DurableInbox.highest": lambda stored: 0,
    "zyre.core.messaging.reliable_stream.IncomingStream.life": lambda stored: 0,
    "zyre.core.overlay.link.Link.announced": lambda stored: "",
    "zyre.core.overlay.link.Link.heads_at": lambda stored: stored.sent_at,
    "zyre.core.overlay.link.Link.heard_at": lambda stored: 0.0,
    "zyre.core.overlay.link.Link.is_trusted": lambda stored: False,
    "zyre.core.overlay.link.Link.tested_until": lambda stored: 0.0,
    "zyre.core.overlay.stream.Stream.marks": lambda stored: (),
    "zyre.core.overlay.stream.Stream.older": lambda stored: 0,
    "zyre.core.overlay.stream.Stream.proof": lambda stored: b"",
    "zyre.core.overlay.stream.Stream.proven": lambda stored: 0,
    "zyre.core.overlay.stream.Stream.withheld": lambda stored: (0, ""),
    "zyre.core.overlay.stream.Stream.shown": lambda stored: 0,
    "zyre.core.peers.account.Account.asked_at": lambda stored: None,
    "zyre.core.peers.account.Account.reports": lambda stored: 0,
    "zyre.core.peers.account.Account.unhurried": lambda stored: 0,
    "zyre.core.peers.outqueue.OutQueue.added": lambda stored: 0,
    "zyre.core.peers.outqueue.OutQueue.passed": lambda stored: 0,
    "zyre.core.peers.outqueue.OutQueue.urgent": lambda stored: 0,
    "zyre.core.peers.peer.PeerRecord.version": lambda stored: "",
}

Frozen: TypeAlias = Any
"""A JSON value. Strings, numbers, booleans and null stand for themselves; everything else is a list that begins with a
type tag."""

#: A checkpoint may contain classes of these modules, besides those of the core and of ``zyre.wire``.
_VALUE_MODULES: Final = tuple(
    f"zyre.{name}" for name in ("config", "endpoint", "events", "fates", "identity", "roster")
)
#: The attributes that hold the contents of the application's messages, by the stored names of class and field. They are
#: replaced by zeros if the journal records no contents.
_CONTENTS: Final = frozenset(
    {
        *("UnackedMessage.content", "DurableMessage.content", "SentMessage.content", "Waiting.content"),
        *("Series.contents", "OutgoingTransfer.frames", "IncomingTransfer.ready", "IncomingTransfer.buffer"),
        *("Stream.copies", "_Held.content", "_Numbered.content", "Flow.held", "Flow.last", "LastShout.content"),
    }
)
#: Attributes that a checkpoint leaves out, by the stored names of class and field. They hold functions from outside the
#: core, which are not part of the node's state.
_OMITTED: Final = frozenset({"Dispatch.service_receivers", "SignedTable.signer"})
_SCALARS: Final = (str, int, float, bool, type(None))
#: The tags of values that refer to code instead of state.
_CODE_TAGS: Final = ("class", "method")
#: Maximum nesting depth of a stored value, so that a damaged checkpoint cannot overflow the stack.
_MAX_DEPTH: Final = 40


# -- former and current names of classes -------------------------------------------------------------------------------


def _name_of(kind: type) -> str:
    """The stored name of a class. Raises KeyError if objects of this class may not be stored in a checkpoint."""
    name = stored_class_name(kind)
    if _load(name) is not kind:
        raise KeyError(name)
    return name


def _short_name(kind: type, attribute: str) -> str:
    """Return "Class.field" with the stored names, which is the form of the keys in ``_CONTENTS`` and ``_OMITTED``."""
    return f"{stored_class_name(kind).rpartition('.')[2]}.{stored_field_name(kind, attribute)}"


def _today(stored: str) -> str:
    """Translate a class name from any version's checkpoint to the current stored name. Returns "" if the class was
    removed."""
    module, _, name = stored.rpartition(".")
    moved = RENAMED.get(module, module)
    return RENAMED.get(stored, moved and f"{moved}.{name}")


def _class_of(stored: str) -> type:
    """The class with this stored name. Raises KeyError if there is none."""
    return _load(_today(stored) or stored)


def _load(full_name: str) -> type:
    module, _, name = CLASSES.get(full_name, full_name).rpartition(".")
    if module in _VALUE_MODULES or module.startswith(("zyre.core.", "zyre.wire.")):
        try:
            found = vars(import_module(module)).get(name)
        except ImportError:
            found = None
        if isinstance(found, type) and found.__module__ == module:
            return found
    raise KeyError(full_name)


def _member(kind: type, stored: str) -> str:
    """Translate a field name from any version's checkpoint to the current stored name."""
    return RENAMED_MEMBERS.get(f"{_name_of(kind)}.{stored}", stored)


def _attribute_for(kind: type, stored: str) -> str:
    """Translate a field name from any version's checkpoint to the name of the attribute in the code."""
    return attribute_name(kind, _member(kind, stored))


# -- encoding the state of a node --------------------------------------------------------------------------------------


class _Freezer:
    def __init__(self, *, contents: bool = True) -> None:
        self._contents = contents
        self.nodes: list[Frozen] = []
        self.items: list[Any] = []
        """The mutable objects that were found so far. A checkpoint refers to each object by its index in this list."""
        self.fields: dict[str, list[str]] = {}
        """Field names of each immutable class, in the order in which the values are stored."""
        self._numbers: dict[int, int] = {}

    def freeze(self, root: object) -> None:
        self.value(root)
        for item in self.items:  # the loop includes items that _node() appends
            self.nodes.append(self._node(item))

    def value(self, item: object) -> Frozen:
        """Encode a value. A mutable object becomes its number; everything else is encoded in place."""
        kind = type(item)
        if kind in _SCALARS:
            return item
        if item is SHARED_MEMORY:
            return str(item)
        if kind is PeerId:
            return ["peer", str(item)]
        if isinstance(item, GuestId):
            return ["guest", str(item), str(item.via)]
        if isinstance(item, (bytes, memoryview)):
            return ["bytes", base64.b64encode(item).decode()]
        if isinstance(item, Enum):
            return ["enum", _name_of(kind), stored_field_name(kind, item.name)]
        if isinstance(item, tuple):
            if kind is tuple:
                return ["tuple", "", *map(self.value, item)]
            return ["tuple", self._ordered(kind), *(self._attribute(item, name) for name in _fields(kind))]
        if isinstance(item, frozenset):
            return ["frozenset", *map(self.value, sorted(item))]
        if isinstance(item, (FrozenDict, MappingProxyType)):
            return ["view", *self._pairs(item)]
        if isinstance(item, type):
            return ["class", _name_of(item)]
        if isinstance(item, (MethodType, BuiltinMethodType)):
            return ["method", self.value(item.__self__), stored_field_name(type(item.__self__), item.__name__)]
        if _is_value(kind):
            return ["value", self._ordered(kind), *(self.value(getattr(item, name)) for name in _fields(kind))]
        return ["at", self._number(item)]

    def _attribute(self, item: object, name: str) -> Frozen:
        value = getattr(item, name)
        is_hidden = not self._contents and _short_name(type(item), name) in _CONTENTS
        return self.value(_blank(value) if is_hidden and value is not None else value)

    def _ordered(self, kind: type) -> str:
        name = _name_of(kind)
        self.fields[name] = [stored_field_name(kind, field) for field in _fields(kind)]
        return name

    def _number(self, item: object) -> int:
        number = self._numbers.setdefault(id(item), len(self.items))
        if number == len(self.items):
            self.items.append(item)
        return number

    def _node(self, item: object) -> Frozen:
        if isinstance(item, Counter):
            return ["counter", *self._pairs(item)]
        if isinstance(item, dict):
            return ["dict", *self._pairs(item)]
        if isinstance(item, (list, deque)):
            return ["list" if isinstance(item, list) else "deque", *map(self.value, item)]
        if isinstance(item, set):
            return ["set", *map(self.value, sorted(item))]
        if isinstance(item, BytesIO):
            return ["buffer", self.value(item.getvalue())]
        names = (name for name in _attributes(item) if _short_name(type(item), name) not in _OMITTED)
        state = {stored_field_name(type(item), name): self._attribute(item, name) for name in names}
        return ["object", _name_of(type(item)), state]

    def _pairs(self, mapping: Any) -> list[Frozen]:
        return [[self.value(key), self.value(held)] for key, held in mapping.items()]


def _blank(content: Any) -> Any:
    """Replace the frames of messages by zeros of the same size."""
    if isinstance(content, dict):  # the copies of relayed shouts
        return {number: (at, without_contents(fields)) for number, (at, fields) in content.items()}
    if isinstance(content, BytesIO):
        return BytesIO(bytes(len(content.getbuffer())))
    return bytes(len(content)) if isinstance(content, (bytes, memoryview)) else type(content)(map(_blank, content))


def freeze(machine: NodeMachine, *, contents: bool = True) -> list[Frozen]:
    """Encode the state of a node. The result has one item for each mutable object, beginning with the node itself. A
    last item lists the field names of the immutable classes. With ``contents`` False, zeros replace the contents of
    messages that the node has stored."""
    freezer = _Freezer(contents=contents)
    freezer.freeze(machine)
    return [*freezer.nodes, ["fields", freezer.fields]]


def _is_value(kind: type) -> bool:
    """Whether objects of a class are immutable, so that a checkpoint can contain a copy wherever an object is used."""
    return is_dataclass(kind) and bool(kind.__dataclass_params__.frozen)  # type: ignore[attr-defined]


def _fields(kind: Any) -> tuple[str, ...]:
    return kind._fields if issubclass(kind, tuple) else tuple(field.name for field in fields(kind))


def _attributes(item: object) -> list[str]:
    kind: Any = type(item)
    return [*(name for name in _slots(kind) if hasattr(item, name)), *getattr(item, "__dict__", ())]


@cache
def _slots(kind: Any) -> tuple[str, ...]:
    """Names of all ``__slots__`` of a class and its base classes."""
    names: dict[str, None] = {}
    for each in kind.__mro__:
        slots = vars(each).get("__slots__", ())
        names |= dict.fromkeys((slots,) if isinstance(slots, str) else slots)
    names.pop("__dict__", None)
    return tuple(names)


# -- restoring the state of a node -------------------------------------------------------------------------------------

_CONTAINERS: Final[dict[str, Callable[[], Any]]] = {
    "dict": dict,
    "counter": Counter,
    "list": list,
    "deque": deque,
    "set": set,
    "buffer": BytesIO,
}


class _Thawer:
    """Creates the objects that a checkpoint (the stored state of a node) describes. If ``machine`` is given, stored
    objects that have a counterpart in that machine are not created; the counterpart gets their state."""

    def __init__(self, nodes: list[Frozen], machine: NodeMachine | None = None) -> None:
        self._fields: Mapping[str, Any] = FIRST_FIELDS
        if nodes[-1][0] == "fields":
            *nodes, (_, self._fields) = nodes
        self._nodes = nodes
        self._made: dict[int, Any] = {}
        self._waiting: deque[int] = deque()
        self._depth = 0
        self._readers: dict[str, Callable[..., object]] = {
            "at": self._at,
            "peer": lambda text: PeerId.parse(text),
            "guest": lambda text, via: GuestId(PeerId.parse(text), PeerId.parse(via)),
            "bytes": lambda text: base64.b64decode(text, validate=True),
            "enum": self._enum,
            "tuple": lambda kind, *items: self._record(kind, *items) if kind else tuple(map(self.value, items)),
            "frozenset": lambda *items: frozenset(map(self.value, items)),
            "view": lambda *pairs: FrozenDict(self._pairs(pairs)),
            "class": _class_of,
            "method": self._method,
            "value": self._record,
        }
        self._today = _Freezer()
        self._places: dict[int, int] = {}
        """Maps the number of a stored object to the number of the corresponding object in ``machine``."""
        if machine is not None:
            self._today.freeze(machine)
            self._find_places()
        self._waiting.extend(self._places)

    def thaw(self, root: Frozen) -> Any:
        """Decode a value and all objects that it refers to."""
        made = self.value(root)
        while self._waiting:
            self._fill(self._waiting.popleft())
        return made

    def value(self, frozen: Frozen) -> Any:
        """Decode a value. Mutable objects are created empty and filled later, because they may refer to each other."""
        if not isinstance(frozen, list):
            return frozen
        self._depth += 1
        if self._depth > _MAX_DEPTH:
            raise ValueError("too deep")
        made = self._readers[frozen[0]](*frozen[1:])
        self._depth -= 1
        return made

    # -- matching stored objects with those of the new machine

    def _find_places(self) -> None:
        """Find the counterpart of each stored object in the new node.

        If a class has exactly one object in the checkpoint and one in the new node, those two objects match. When two
        objects match, the objects in their attributes of the same name match, too.
        """
        stored, today = _singles(self._nodes), _singles(self._today.nodes)
        found = deque((stored[kind], today[kind]) for kind in today if kind in stored)
        taken = set()
        while found:
            number, place = found.popleft()
            item = self._today.items[place]
            if number in self._places or place in taken or _kind(self._nodes[number]) is not type(item):
                continue
            taken.add(place)
            self._places[number] = place
            self._made[number] = item
            if self._nodes[number][0] == "object":
                held = self._today.nodes[place][2]
                for name, value in _state(self._nodes[number]).items():
                    if _tag(value) == _tag(held.get(name)) == "at":
                        found.append((value[1], held[name][1]))

    def _is_wired(self, today: Frozen) -> bool:
        """Whether a value is wiring that the new node has set up itself, and not state: a method, a class, or a
        collection of methods, classes and components. These values are never overwritten from a checkpoint."""
        nodes = self._today.nodes
        tag, *items = nodes[today[1]] if _tag(today) == "at" else today if isinstance(today, list) else ("",)
        if tag in ("dict", "counter"):
            items = [held for _, held in items]
        elif tag == "tuple":
            items = items[1:]
        elif tag not in ("list", "deque", "set"):
            return tag in _CODE_TAGS
        return bool(items) and all(
            _tag(item) in _CODE_TAGS or (_tag(item) == "at" and nodes[item[1]][0] == "object") for item in items
        )

    # -- creating and filling mutable objects

    def _at(self, number: int) -> object:
        if number not in self._made:
            kind = _kind(self._nodes[number])
            if kind is None:
                return None
            self._made[number] = object.__new__(kind) if self._nodes[number][0] == "object" else kind()
            self._waiting.append(number)
        return self._made[number]

    def _fill(self, number: int) -> None:
        made, (tag, *content) = self._made[number], self._nodes[number]
        if tag == "object":
            self._fill_object(made, number)
        elif tag == "buffer":
            made.write(self.value(content[0]))
        elif number not in self._places or not self._is_wired(["at", self._places[number]]):
            made.clear()
            if tag in ("dict", "counter"):
                dict.update(made, self._pairs(content))  # Counter.update would count the pairs instead
            elif tag == "set":
                made.update(map(self.value, content))
            else:
                made.extend(map(self.value, content))

    def _fill_object(self, made: object, number: int) -> None:
        state = _state(self._nodes[number])
        today = self._today.nodes[self._places[number]][2] if number in self._places else {}
        owner = _name_of(type(made))
        for name, frozen in state.items():
            attribute = attribute_name(type(made), name)
            if (moved := MOVED.get(f"{owner}.{name}")) is not None:
                self._move(frozen, *moved)
            elif today and name not in today and _tag(frozen) in _CODE_TAGS:
                # The checkpoint has an attribute that today's class lacks, and its value is a method or a class. Skip
                # it, because that method or class may have been removed too, and decoding it would fail.
                continue
            elif _can_hold(made, attribute) and not self._is_wired(today.get(name)):
                value = self.value(frozen)
                if value is not None or frozen is None:
                    # Set the attribute unless it held an object of a class that has since been removed. Such an object
                    # decodes to None, and the attribute then keeps its default.
                    setattr(made, attribute, value)
        for full_name, make in ADDED.items():
            kind, _, name = full_name.rpartition(".")
            if kind == owner and name not in state:
                setattr(made, attribute_name(type(made), name), make(made))
        for name in getattr(made, "__dataclass_fields__", ()):
            if not hasattr(made, name):  # the class got this field after the checkpoint was stored
                setattr(made, name, _default(type(made), name))

    def _move(self, frozen: Frozen, owner: str, name: str) -> None:
        """Restore an attribute that has moved to another class: set it on the node's only object of the class
        ``owner``."""
        kind = _load(owner)
        place = _singles(self._today.nodes)[kind]
        setattr(self._today.items[place], attribute_name(kind, name), self.value(frozen))

    # -- creating immutable objects

    def _pairs(self, pairs: Any) -> list[tuple[Any, Any]]:
        return [(self.value(key), self.value(held)) for key, held in pairs]

    def _method(self, stored: Frozen, name: str) -> object:
        owner = self.value(stored)
        return MethodType(vars(type(owner))[_attribute_for(type(owner), name)], owner)

    def _enum(self, stored: str, name: str) -> object:
        kind: Any = _class_of(stored)
        return kind[_attribute_for(kind, name)]

    def _record(self, stored: str, *items: Frozen) -> object:
        if not _today(stored):
            return None
        kind = _class_of(stored)
        given = {_attribute_for(kind, name): item for name, item in zip(self._fields[stored], items, strict=True)}
        values = [self.value(given[name]) if name in given else _default(kind, name) for name in _fields(kind)]
        if issubclass(kind, tuple):
            record: Any = tuple.__new__(kind, values)
            for name in _fields(kind):
                if name not in given and (make := ADDED.get(f"{_name_of(kind)}.{stored_field_name(kind, name)}")):
                    record = record._replace(**{name: make(record)})
            return record
        made: object = object.__new__(kind)
        for name, value in zip(_fields(kind), values, strict=True):
            object.__setattr__(made, name, value)
        return made


def _tag(frozen: Frozen) -> str:
    return frozen[0] if isinstance(frozen, list) else ""


def _kind(node: Frozen) -> type | None:
    """The class of a stored mutable object; None if the class was removed. Raises KeyError if it is unknown."""
    if node[0] != "object":
        return _CONTAINERS[node[0]]  # type: ignore[return-value]
    return _class_of(node[1]) if _today(node[1]) else None


def _state(node: Frozen) -> dict[str, Frozen]:
    """Return the stored attributes of an object, with the field names of earlier versions translated to the current
    stored names."""
    _, stored, state = node
    kind = _class_of(stored)
    return {_member(kind, name): value for name, value in state.items()}


def _singles(nodes: list[Frozen]) -> dict[type, int]:
    """For each class that has exactly one object in ``nodes``, return the number of that object."""
    kinds = [_kind(node) if node[0] == "object" else None for node in nodes]
    counts = Counter(kinds)
    return {kind: number for number, kind in enumerate(kinds) if kind is not None and counts[kind] == 1}


def _can_hold(made: object, name: str) -> bool:
    """Whether a stored value may be assigned to this attribute of an object. It must not hide a method or a
    property."""
    kind: Any = type(made)
    if name in _slots(kind):
        return True
    own = getattr(made, "__dict__", None)
    usual = getattr(kind, name, len)
    return own is not None and (name in own or not (callable(usual) or hasattr(usual, "__get__")))


def _default(kind: Any, name: str) -> object:
    """Default value of a field that is missing in the checkpoint."""
    if issubclass(kind, tuple):
        return kind._field_defaults[name]
    field = kind.__dataclass_fields__[name]
    if field.default is MISSING and field.default_factory is MISSING:
        raise KeyError(f"{_name_of(kind)}.{name}")
    return field.default_factory() if field.default is MISSING else field.default


def thaw(nodes: object) -> NodeMachine:
    """Restore a node's state from a checkpoint. Raises DecodeError if the data is invalid, or if this version cannot
    read it."""
    try:
        if _kind(nodes[0]) is not NodeMachine:  # type: ignore[index]
            raise DecodeError("the checkpoint is of no node")
        profile = _Thawer(nodes).thaw(_state(nodes[0])["_profile"])  # type: ignore[arg-type, index]
        machine: NodeMachine = _Thawer(nodes, NodeMachine(profile)).thaw(["at", 0])  # type: ignore[arg-type]
        machine.deadlines.discard(None)
    except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as error:
        raise DecodeError(f"the checkpoint cannot be read by this version ({error!r})") from error
    return machine
