"""Keeps those parts of a stored value that its next writer cannot see: the fields that only a newer class has, and
marks, such as the name of a time zone. ``new`` and ``old`` are plain data; see ``zyre.conversion``."""

from __future__ import annotations

import re
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Set
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from zyre.conversion import UnsendableValue, WrongValue, from_frames, from_plain, read_plain, to_frames
from zyre.conversion.annotations import field_types, members_of, split
from zyre.conversion.kinds import cached_by_type, is_model
from zyre.conversion.marks import ScalarKey, UnsetKey, ZonedText
from zyre.conversion.records import fields_of, is_named_tuple, is_record, tag_of
from zyre.conversion.survey import survey
from zyre.state.values import StateError, encode_value, has_marks

__all__ = ["Origins", "encode_over", "has_fields", "origins_of", "restore_marks"]

#: For the id of each part of a value that was read, that part and its stored data.
type Origins = dict[int, tuple[Any, Any]]

_INTEGER: Final = re.compile("0|-?[1-9][0-9]*")


def encode_over(
    key: str,
    value: object,
    annotation: Any,
    stored: bytes | None,
    origins: Origins | None = None,
    *,
    is_in_place: bool = False,
) -> bytes:
    """Encode a value that replaces the ``stored`` one. ``is_in_place`` says that the program has read this very value
    from the state. Raises StateError."""
    encoded = encode_value(key, value, annotation)
    may_have_more = annotation is not Any and has_fields(annotation)
    if stored is None or stored == encoded or not (may_have_more or has_marks(stored)):
        if not origins:
            return encoded
        stored = encoded
    if not (origins or has_marks(stored)) and _is_all_known(stored, annotation):
        return encoded
    try:
        new, old = read_plain((encoded,)), read_plain((stored,))
        if may_have_more:
            origins = origins or {}
            moved = {id(data): origins[id(part)][1] for part, data in _pairs(value, new) if id(part) in origins}
            new = _Merge(key, moved, is_in_place).merge(annotation, new, old)
        # A writer of models and times has written the marks itself.
        if has_marks(stored) and not _writes_marks(value):
            new = restore_marks(new, old, has_text_keys=False)
    except WrongValue, RecursionError:  # one of the values is bytes, or a defective peer has written the stored one
        return encoded
    return encoded if encoded.startswith(b" ") else encode_value(key, new)


def _writes_marks(value: object) -> bool:
    return any(is_model(kind) or issubclass(kind, datetime) for kind in survey(value))


def _is_all_known(stored: bytes, annotation: Any) -> bool:
    try:
        return to_frames(from_frames((stored,), annotation)) == (stored,)
    except WrongValue, UnsendableValue:
        return False


# -- fields ------------------------------------------------------------------------------------------------------------


def has_fields(annotation: Any) -> bool:
    """Whether a type contains a class with fields, of which another program may know more."""
    try:
        return _has_fields_cached(annotation)
    except TypeError:  # the metadata in Annotated need not be hashable
        return _has_fields(annotation, [])


@cached_by_type
def _has_fields_cached(annotation: Any) -> bool:
    return _has_fields(annotation, [])


def _has_fields(annotation: Any, seen: list[Any]) -> bool:
    if annotation in seen:  # an alias may contain itself
        return False
    seen.append(annotation)
    return any(
        _is_class(kind) or (isinstance(kind, type) and any(_has_fields(one, seen) for one in arguments))
        for kind, arguments in map(split, _members(annotation))
    )


def _members(annotation: Any) -> list[Any]:
    """Like ``members_of``, but without the constraints of msgspec."""
    return [getattr(one, "__origin__", one) if hasattr(one, "__metadata__") else one for one in members_of(annotation)]


def _is_class(kind: Any) -> bool:
    return is_record(kind) or is_named_tuple(kind) or hasattr(kind, "__required_keys__")


class _Merge:
    """Adds unknown fields to new data. ``moved`` has the old data for the ids of those parts of the new data that have
    come from the state, wherever they are now."""

    def __init__(self, key: str, moved: dict[int, Any], is_in_place: bool) -> None:
        self._key, self._moved, self._is_in_place = key, moved, is_in_place

    def merge(self, annotation: Any, new: Any, old: Any) -> Any:
        """Return a copy of ``new`` with the fields of ``old`` that the type doesn't know."""
        if type(new) not in (dict, list) or not has_fields(annotation):
            return new
        old = self._moved.get(id(new), old)
        if type(old) is not type(new):
            old = type(new)()  # a part within may have moved here
        if (member := _member_for(annotation, new)) is None:
            return new
        if old and member != _member_for(annotation, old):
            old = type(new)()
        kind, arguments = split(member)
        if _is_class(kind):
            return self._merge_class(member, new, old)
        if type(new) is dict:
            # The binary format has numbers as keys where JSON has their texts.
            by_text = {str(key): item for key, item in old.items()}
            return {key: self.merge(arguments[-1], item, by_text.get(str(key))) for key, item in new.items()}
        if kind is tuple and ... not in arguments:
            return self._merge_places(list(arguments), new, old)
        return self._merge_elements(arguments[0], new, old, is_ordered=not issubclass(kind, Set))

    def _merge_class(self, annotation: Any, new: Any, old: Any) -> Any:
        kind, types = split(annotation)[0], field_types(annotation)
        if getattr(kind, "__pydantic_root_model__", False):
            return self.merge(types["root"], new, old)
        by_key = dict.fromkeys(tag_of(kind), Any) | {field.key: types[field.name] for field in fields_of(kind)}
        if type(new) is list:
            return self._merge_places(list(by_key.values()), new, old) + old[len(by_key) :]
        merged = {key: self.merge(by_key.get(key, Any), item, old.get(key)) for key, item in new.items()}
        known = {*new, *by_key}
        if is_model(kind):
            if self._is_in_place and kind.model_config.get("extra") == "allow":
                return merged  # the program has got all fields, so it has deleted the missing ones
            aliases = (field.validation_alias for field in kind.model_fields.values())
            known |= {*types, *(alias for alias in aliases if isinstance(alias, str))}
        return merged | {key: item for key, item in old.items() if key not in known}

    def _merge_places(self, types: list[Any], new: list[Any], old: list[Any]) -> list[Any]:
        return list(map(self.merge, types, new, [*old, *[None] * len(new)]))

    def _merge_elements(self, annotation: Any, new: list[Any], old: list[Any], *, is_ordered: bool) -> list[Any]:
        """An element's fields must follow it to its new place. So find out which old element each new one is."""
        taken = {_frame_of(self._moved[id(item)]) for item in new if id(item) in self._moved}
        left = [place for place, item in enumerate(old) if _frame_of(item) not in taken]
        open_places = [place for place, item in enumerate(new) if id(item) not in self._moved]
        known = {place: _known_part(annotation, old[place]) for place in left} if open_places else {}
        wanted = {place: _known_part(annotation, new[place]) for place in open_places} if left else {}
        # First pair the elements that are unchanged and in their place, and then those that have moved.
        partners = {place: place for place in wanted if known.get(place) == wanted[place]}
        equal: defaultdict[bytes, deque[int]] = defaultdict(deque)
        for place in known:
            if place not in partners:
                equal[known[place]].append(place)
        for place in wanted:
            if place not in partners and equal[wanted[place]]:
                partners[place] = equal[wanted[place]].popleft()
        added, removed = sorted(wanted.keys() - partners), sorted(known.keys() - set(partners.values()))
        if is_ordered and added == removed:
            partners |= {place: place for place in added}
        elif is_ordered and any(
            (added or known[place] in wanted.values()) and self._has_more(annotation, old[place]) for place in removed
        ):
            raise StateError(
                self._key,
                "the elements of a list in it have fields that this program's class lacks, and it is unclear which "
                "new element is which old one. Change the list in place, as with append and pop, or delete the key",
            )
        return [
            self.merge(annotation, item, old[partners[place]] if place in partners else None)
            for place, item in enumerate(new)
        ]

    def _has_more(self, annotation: Any, old: Any) -> bool:
        known = _known_part(annotation, old)
        return _frame_of(_Merge(self._key, {}, False).merge(annotation, read_plain((known,)), old)) != known


def _frame_of(data: Any) -> bytes:
    return to_frames(data)[0]


def _known_part(annotation: Any, data: Any) -> bytes:
    """Return the frame of what this program reads from the data."""
    with suppress(WrongValue, UnsendableValue):
        return _frame_of(from_plain(data, annotation))
    return _frame_of(data)


def _member_for(annotation: Any, data: Any) -> Any:
    """Return the member of a union that a list or dict stands for, or None if it has no fields or is unclear."""
    members = [one for one in _members(annotation) if _is_written_as(split(one)[0], type(data))]
    if len(members) > 1:
        try:
            kind = type(from_plain(data, annotation))
        except WrongValue:
            return None
        members = [one for one in members if split(one)[0] is kind] or members
        members = [one for one in members if _fits(data, one)]
    return members[0] if members and has_fields(members[0]) else None


def _is_written_as(kind: Any, container: type) -> bool:
    if not isinstance(kind, type) or issubclass(kind, (str, bytes)):
        return False
    if getattr(kind, "__pydantic_root_model__", False):
        return True
    if is_record(kind):
        return (container is list) == getattr(getattr(kind, "__struct_config__", None), "array_like", False)
    return issubclass(kind, Iterable) and (container is dict) == issubclass(kind, Mapping)


def _fits(data: Any, annotation: Any) -> bool:
    with suppress(WrongValue):
        from_plain(data, annotation)
        return True
    return False


def origins_of(value: object, stored: bytes) -> Origins:
    """Return the stored data of each part of a value that was read from ``stored``, or saved as that."""
    with suppress(WrongValue, RecursionError):
        return {id(part): (part, data) for part, data in _pairs(value, read_plain((stored,)))}
    return {}


def _pairs(value: Any, data: Any) -> Iterator[tuple[Any, Any]]:
    """Yield each part of a value that is written as a list or dict, together with that list or dict."""
    if type(data) not in (dict, list):
        return
    yield value, data
    parts: Iterable[tuple[Any, Any]] = ()
    if getattr(value, "__pydantic_root_model__", False):
        parts = [(value.root, data)]
    elif is_record(type(value)) and type(data) is dict:
        parts = ((getattr(value, field.name, None), data.get(field.key)) for field in fields_of(value.__class__))
    elif isinstance(value, Mapping) and type(data) is dict:
        is_by_key = all(key in data for key in value)
        parts = zip(value.values(), map(data.get, value) if is_by_key else data.values(), strict=False)
    elif isinstance(value, (list, tuple, deque)) and type(data) is list:
        parts = zip(value, data, strict=False)
    for part, item in parts:
        yield from _pairs(part, item)


# -- marks -------------------------------------------------------------------------------------------------------------


def restore_marks(new: Any, old: Any, *, has_text_keys: bool) -> Any:
    """Return ``new`` with the marks that the same texts have in ``old``. With ``has_text_keys``, the writer has read
    numbers as keys in the form of texts."""
    return _with_marks(new, [old], has_text_keys)


def _with_marks(new: Any, olds: list[Any], has_text_keys: bool) -> Any:
    """``olds`` are the old parts at the same path. All elements of a list have one path, because they may move."""
    if type(new) is str:
        return next((old for old in olds if type(old) is ZonedText and old == new), new)
    if type(new) is list:
        elements = [item for old in olds if type(old) is list for item in old]
        # Comparing all pairs takes quadratic time, so look up the unchanged elements by their text.
        unchanged = {repr(item): [item] for item in elements}
        texts = set(map(repr, new))
        changed = [item for item in elements if repr(item) not in texts] or elements[:1]
        return [_with_marks(item, unchanged.get(repr(item), changed), has_text_keys) for item in new]
    if type(new) is not dict:
        return new
    dicts = [old for old in olds if type(old) is dict]
    keys = {str(key): key for old in dicts for key in old}
    # If all old keys were numbers, so is a new key that spells one.
    are_numbers = has_text_keys and set(map(type, keys.values())) == {ScalarKey}
    restored = {}
    for key, item in new.items():
        items, marked = [old[key] for old in dicts if key in old], keys.get(key)
        if type(key) is str:
            if type(marked) is ScalarKey:
                key = marked if has_text_keys else key
            elif type(marked) is ZonedText or (type(marked) is UnsetKey and all(_is_same(item, one) for one in items)):
                key = marked
            elif are_numbers and _INTEGER.fullmatch(key):
                key = ScalarKey(key)
        restored[key] = _with_marks(item, items, has_text_keys)
    return restored


def _is_same(one: object, other: object) -> bool:
    try:
        return (one == other) is True
    except ValueError:  # they contain arrays
        return False
