"""Makes a value of any type write through, as ``zyre.support.live_values`` does for lists and dicts.

Lists, dicts and sets are replaced by subclasses that save their changes. That would not do for dataclasses and models,
because programs and libraries compare their classes. So we wrap the ``__setattr__`` of their class instead; for
instances that belong to no state, the wrapper only calls the original. Arrays become read-only. Changes to other parts,
such as a deque, are found as those of ``heapq`` are.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from copy import copy
from functools import partial
from inspect import isdatadescriptor
from itertools import chain, repeat
from operator import is_, setitem
from typing import Any, Final
from weakref import ref

import msgspec

from zyre.conversion.kinds import cached_by_type, is_array, is_model
from zyre.conversion.records import fields_of, is_named_tuple, is_record
from zyre.support import live_values
from zyre.support.live_values import LiveDict, LiveList, LiveSet, Source, change_and_save

__all__ = ["adopt", "can_change", "connect", "source_of", "unwatch"]

_LIVE_FOR: Final[dict[type, Any]] = {list: LiveList, dict: LiveDict, set: LiveSet}
_LIVE_FOR.update({live: live for live in tuple(_LIVE_FOR.values())})
_SCALARS: Final = frozenset((type(None), bool, int, float, str, bytes))
_ABSENT: Final = object()
#: The dicts and sets of an instance that an assignment changes, unless the field is a slot.
_HOLDERS: Final = ("__dict__", "__pydantic_extra__", "__pydantic_fields_set__")

#: The source of each instance of a dataclass or model that writes through, by its id. The source holds the instance.
_sources: Final[dict[int, ref[Source]]] = {}

_is_record: Final[Callable[[Any], bool]] = cached_by_type(is_record)


@cached_by_type
def _is_mutable(kind: Any) -> bool:
    if not is_record(kind):
        return issubclass(kind, (list, dict, set, deque, bytearray, memoryview))
    settings = getattr(kind, "__dataclass_params__", None) or getattr(kind, "__struct_config__", None)
    return not (kind.model_config.get("frozen") if is_model(kind) else getattr(settings, "frozen", False))


def _children(part: Any) -> Iterable[Any]:
    """Return the objects to which a part refers, once for each reference."""
    if isinstance(part, dict):
        return part.values()
    if isinstance(part, (list, tuple, deque)):
        return part
    if not _is_record(type(part)):
        return ()
    attributes = getattr(part, "__dict__", {})
    slots = map(getattr, repeat(part), _names_of(part.__class__).difference(attributes), repeat(None))
    return [*attributes.values(), *slots, *(getattr(part, "__pydantic_extra__", None) or {}).values()]


@cached_by_type
def _names_of(kind: Any) -> frozenset[str]:
    return frozenset(field.name for field in fields_of(kind))


def _is_flat(part: Any) -> bool:
    """Whether a part has only scalars, which is quicker to test than to look at each of them."""
    return _SCALARS.issuperset(map(type, _children(part)))


def _places(record: Any) -> list[tuple[str, Any]]:
    fields = [(field.name, getattr(record, field.name, None)) for field in fields_of(record.__class__)]
    return [*fields, *(getattr(record, "__pydantic_extra__", None) or {}).items()]


def can_change(value: Any) -> bool:
    """Whether a value or one of its parts can be changed in place. This includes arrays."""
    kind: Any = type(value)
    if kind in _SCALARS:
        return False
    if _is_mutable(kind) or is_array(kind):
        return True
    return any(map(can_change, [item for _, item in _places(value)] if _is_record(kind) else _children(value)))


def source_of(value: object) -> Source | None:
    """Return the source of a part that writes through, and None for any other value."""
    known = _sources.get(id(value))
    return live_values.source_of(value) if known is None else known()


def adopt(source: Source, value: Any) -> Any:
    """Replace those parts of a value that do not belong to ``source`` yet with copies, and return the value. If it is
    a plain list, dict, set or tuple, return a copy. Raises RecursionError."""
    own = set(map(id, source._parts))
    if _is_record(type(value)) or is_array(type(value)):
        own.add(id(value))
    return _adopt(value, own)


def _adopt(part: Any, own: set[int]) -> Any:
    kind, is_own = type(part), id(part) in own
    if not can_change(part):
        return part
    if is_array(kind):
        array = part if is_own else part.copy()
        array.setflags(write=False)
        return array
    if isinstance(part, tuple):
        items = [_adopt(item, own) for item in part]
        return part if all(map(is_, items, part)) else kind(*items) if is_named_tuple(kind) else tuple(items)
    if kind is memoryview:  # an array, if NumPy is not installed
        return part.toreadonly()
    if not is_own:
        part = _LIVE_FOR[kind](part) if kind in _LIVE_FOR else copy(part)
    if _is_flat(part):
        return part
    places, put = _places_of(part)
    for place, item in places:
        if type(item) not in _SCALARS and (inner := _adopt(item, own)) is not item:
            put(part, place, inner)
    return part


def _places_of(part: Any) -> tuple[list[tuple[Any, Any]], Callable[[Any, Any, Any], None]]:
    """Return the places of a part with their contents, and a function that replaces a content without a save."""
    if isinstance(part, dict):
        return list(part.items()), dict.__setitem__ if type(part) is LiveDict else setitem
    if isinstance(part, (list, tuple, deque)):
        return list(enumerate(part)), list.__setitem__ if type(part) is LiveList else setitem
    return _places(part) if _is_record(type(part)) else [], _put_field


def _put_field(record: Any, name: str, value: object) -> None:
    if isinstance(record, msgspec.Struct):
        msgspec.structs.force_setattr(record, name, value)
    elif name in (getattr(record, "__pydantic_extra__", None) or ()):
        record.__pydantic_extra__[name] = value
    else:
        object.__setattr__(record, name, value)


def connect(
    source: Source, whole: Any, before: list[Any], records: list[int], kept: list[Any]
) -> tuple[list[Any], int, list[int]]:
    """Let the parts of a value save their changes at ``source``, and those that were removed from it no longer.

    ``before`` and ``records`` are from the previous result, and ``kept`` has the source's other references to parts.
    Returns the parts, the number of references to them that are not the program's, and the ids of the records.
    """
    parts, seen = [whole], {id(whole)}
    holders = []  # the parts that may refer to other parts
    for part in parts:
        if _is_flat(part):
            continue
        holders.append(part)
        for _, child in _places_of(part)[0]:
            if id(child) not in seen and can_change(child):
                seen.add(id(child))
                parts.append(child)
    # A part that was just removed may return, as in a swap. We keep it for one more change, so that it is not copied.
    removed = [part for part in before if id(part) not in seen and source_of(part) is source]
    for part in removed:
        if type(part) in _LIVE_FOR:
            del part._source
    unwatch(source, [one for one in records if one not in seen])
    watched = []
    for part in parts:
        kind: Any = type(part)
        if _LIVE_FOR.get(kind) is kind:
            part._source = getattr(part, "_source", source)
        elif _is_record(kind):
            if _is_mutable(kind):
                _wrap_assignments(kind)
            if source_of(part) is None:
                _sources[id(part)] = ref(source, partial(_forget, id(part)))
            watched.append(id(part))
    parts += removed
    seen.update(map(id, removed))
    references = chain(kept, *map(_children, holders + removed))
    return parts, sum(map(seen.__contains__, map(id, references))), watched


def unwatch(source: Source, records: list[int]) -> None:
    """Let the instances with these ids no longer save their changes at ``source``."""
    for one in records:
        if (known := _sources.get(one)) is not None and known() is source:
            del _sources[one]


def _forget(record: int, source: ref[Source]) -> None:
    """Called if a source is freed together with its state, without a ``release``."""
    if _sources.get(record) is source:
        del _sources[record]


def _wrap_assignments(kind: Any) -> None:
    original = kind.__setattr__
    if getattr(original, "saves_to_states", False):
        return

    def __setattr__(self: object, name: str, value: object) -> None:
        _assign(original, self, name, value)

    __setattr__.saves_to_states = True  # type: ignore[attr-defined]
    kind.__setattr__ = __setattr__


def _assign(original: Callable[[Any, str, Any], None], record: Any, name: str, value: object) -> None:
    source = None if (known := _sources.get(id(record))) is None else known()
    if source is None or (whole := source.whole) is None:
        original(record, name, value)
    elif not (name.startswith("_") or _is_declared(type(record), name)):
        raise AttributeError(f"{type(record).__name__} has no field {name!r}, so a state would not keep it")
    # ``psu.tags += ["new"]`` ends by assigning a part that has saved itself already.
    elif not (type(value) in _LIVE_FOR and source_of(value) is source and getattr(record, name, None) is value):
        change_and_save(source, whole, partial(original, record, name, value), partial(_undoer, record, name))


def _is_declared(kind: type, name: str) -> bool:
    """Whether an attribute is a field or a property. For a model, pydantic decides."""
    return is_model(kind) or name in _names_of(kind) or isdatadescriptor(getattr(kind, name, None))


def _undoer(record: Any, name: str) -> Callable[[], object]:
    before, copies = getattr(record, name, _ABSENT), [copy(getattr(record, one, None)) for one in _HOLDERS]

    def undo() -> None:
        for one, content in zip(_HOLDERS, copies, strict=True):
            if content is not None:
                getattr(record, one).clear()
                getattr(record, one).update(content)
        if before is not _ABSENT and getattr(record, name, _ABSENT) is not before:
            _put_field(record, name, before)

    return undo
