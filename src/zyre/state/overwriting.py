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
from zyre.errors import InvalidType
from zyre.state.origins import Origins, pairs, registry
from zyre.state.values import StateError, encode_value, has_marks

__all__ = ["encode_over", "has_fields", "restore_marks"]

#: Values that we put in place of a stored one, to find out whether a class reads its key.
_PROBES: Final = (None, [[None]])
_INTEGER: Final = re.compile("0|-?[1-9][0-9]*")


def encode_over(key: str, value: object, annotation: Any, stored: bytes | None, *, is_in_place: bool = False) -> bytes:
    """Encode a value that replaces the ``stored`` one. ``is_in_place`` says that the program has read this very value
    from the state. Raises StateError."""
    encoded = encode_value(key, value, annotation)
    may_have_more = annotation is not Any and has_fields(annotation)
    origins = registry.find(value, encoded) if may_have_more else {}
    is_in_place = is_in_place or id(value) in origins
    if stored is None or stored == encoded or not (may_have_more or has_marks(stored)):
        if not origins:
            return encoded
        stored = encoded
    if not (origins or has_marks(stored)) and _is_all_known(stored, annotation):
        return encoded
    try:
        new, old = read_plain((encoded,)), read_plain((stored,))
        if may_have_more:
            new = _with_unknown_fields(key, value, annotation, new, old, origins, is_in_place)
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


def _with_unknown_fields(
    key: str, value: object, annotation: Any, new: Any, old: Any, origins: Origins, is_in_place: bool
) -> Any:
    """Return the data ``new`` of a value with the stored fields that its type lacks. Raises StateError if the result
    would be read as another value."""
    parts = list(pairs(value, new))
    moved = {id(data): origins[id(part)] for part, data in parts if id(part) in origins}
    classes = {id(data): type(part) for part, data in reversed(parts)}
    seen: dict[int, Any] = {}
    for whole in {id(one): one for one in (old, *(origin.whole for origin in moved.values()))}.values():
        with suppress(WrongValue, UnsendableValue):
            read = from_plain(whole, annotation)
            written = {id(part): data for part, data in pairs(read, read_plain(to_frames(read)))}
            for part, data in pairs(read, whole):
                classes.setdefault(id(data), type(part))
                seen.setdefault(id(data), written.get(id(part)))
    wanted = _declared_part(annotation, new)
    # A validator may read an unchanged field differently if another one has changed. In that case, write both.
    for keeps_unchanged in (True, False):
        merge = _Merge(key, {one: origin.data for one, origin in moved.items()}, classes, seen, is_in_place)
        merge.keeps_unchanged = keeps_unchanged
        merged = merge.merge(annotation, new, old, is_whole=True)
        if _declared_part(annotation, merged) == wanted:
            return merged
    raise _cannot_keep(key)


def _cannot_keep(key: str) -> StateError:
    return StateError(
        key,
        "the stored value has fields that this program's class lacks, and they cannot be kept with the new value. Add "
        "them to the class, give each class of a union a Literal field as a tag, or delete the key first",
    )


class _Merge:
    """Adds unknown fields to new data. The keys of the dicts are the ids of lists and dicts within the data:

    - ``moved`` has the old data of each new part that has come from the state, wherever it is now.
    - ``classes`` has the class that a new part was written from, or that an old part is read as.
    - ``seen`` has each old part as this program would write it after reading it.
    """

    def __init__(
        self, key: str, moved: dict[int, Any], classes: dict[int, type], seen: dict[int, Any], is_in_place: bool
    ) -> None:
        self._key, self._moved, self._classes, self._seen, self._is_in_place = key, moved, classes, seen, is_in_place
        self.keeps_unchanged = True
        """Whether the parts that the program has read and not changed stay exactly as they are stored."""

    def merge(self, annotation: Any, new: Any, old: Any, *, is_whole: bool = False) -> Any:
        """Return a copy of ``new`` with the fields of ``old`` that the type doesn't know."""
        if type(new) not in (dict, list) or not has_fields(annotation):
            return new
        is_moved, old = id(new) in self._moved, self._moved.get(id(new), old)
        if is_moved and not is_whole and self.keeps_unchanged and self._is_unchanged(new, old):
            return old
        if type(old) is not type(new):
            old = type(new)()  # a part within may have moved here
        if (member := self._member_for(annotation, new)) is None or not has_fields(member):
            return new
        if old and len(_members_for(annotation, old)) > 1:
            former = self._member_for(annotation, old)
            if not (is_moved or member == former or (former is None and _fits(old, member))):
                old = type(new)()
            elif type(old) is dict and _is_class(split(member)[0]) and _types_by_key(member).keys().isdisjoint(old):
                # Any class with defaults reads this data, so it may belong to a member that we don't know.
                if self._is_unchanged(new, old):
                    return old
                raise _cannot_keep(self._key)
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

    def _is_unchanged(self, new: Any, old: Any) -> bool:
        if (seen := self._seen.get(id(old))) is None:
            return False
        kinds = {self._classes.get(id(new)), self._classes[id(old)]}
        # A list or dict that writes through has a subclass, so only the classes of records must be the same.
        return (len(kinds) == 1 or not any(map(is_record, kinds))) and _is_same_data(new, seen)

    def _member_for(self, annotation: Any, data: Any) -> Any:
        """Return the member of a union that a list or dict stands for, or None if that is unclear."""
        members = _members_for(annotation, data)
        if len(members) > 1:
            # Within a model, pydantic picks the member by its own rules, so prefer the class that it has picked.
            kind = self._classes.get(id(data))
            if not any(split(one)[0] is kind for one in members):
                try:
                    kind = type(from_plain(data, annotation))
                except WrongValue, InvalidType:
                    if kind is None:
                        return None
            members = [one for one in members if split(one)[0] is kind] or members
            if len(members) > 1:
                members = [one for one in members if _fits(data, one)]
        return members[0] if members else None

    def _merge_class(self, annotation: Any, new: Any, old: Any) -> Any:
        kind, types = split(annotation)[0], field_types(annotation)
        if getattr(kind, "__pydantic_root_model__", False):
            return self.merge(types["root"], new, old, is_whole=True)
        by_key = _types_by_key(annotation)
        if type(new) is list:
            return self._merge_places(list(by_key.values()), new, old) + old[len(by_key) :]
        seen = self._seen.get(id(old)) if self.keeps_unchanged and id(new) in self._moved else None
        aliases, merged = _aliases_of(kind), {}
        for key, item in new.items():
            stored = next((old[one] for one in (key, *aliases.get(key, ())) if one in old), None)
            is_scalar = item is None or isinstance(item, (str, int, float))
            if is_scalar and type(seen) is dict and key in old and key in seen and _is_same_data(item, seen[key]):
                merged[key] = stored
            else:
                merged[key] = self.merge(by_key.get(key, Any), item, stored)
        if is_model(kind) and self._is_in_place and kind.model_config.get("extra") == "allow":
            return merged  # the program has got all fields, so it has deleted the missing ones
        known = {*new, *by_key, *(alias for names in aliases.values() for alias in names)}
        unknown = {key: item for key, item in old.items() if key not in known}
        if unknown and hasattr(kind, "__pydantic_validator__"):
            self._drop_former_keys(annotation, merged, unknown)
        return merged | unknown

    def _drop_former_keys(self, annotation: Any, fields: dict[Any, Any], unknown: dict[Any, Any]) -> None:
        """Remove those keys from ``unknown`` that would override the fields, because a validator or an alias reads
        them. Raises StateError if such a key also holds data that the class doesn't read."""
        wanted = _declared_part(annotation, fields)
        while (found := _declared_part(annotation, data := fields | unknown)) != wanted:

            def is_read(place: dict[Any, Any], key: Any, data: Any = data, found: bytes | None = found) -> bool:
                item = place[key]
                try:
                    return any(place.update({key: one}) or _declared_part(annotation, data) != found for one in _PROBES)
                finally:
                    place[key] = item

            if not (former := [key for key in unknown if is_read(data, key)]):
                return
            for key in former:
                if not all(is_read(inner, one) for inner in _dicts_in(unknown.pop(key)) for one in list(inner)):
                    raise _cannot_keep(self._key)

    def _merge_places(self, types: list[Any], new: list[Any], old: list[Any]) -> list[Any]:
        return list(map(self.merge, types, new, [*old, *[None] * len(new)]))

    def _merge_elements(self, annotation: Any, new: list[Any], old: list[Any], *, is_ordered: bool) -> list[Any]:
        """An element's fields must follow it to its new place. So find out which old element each new one is."""
        taken = {_frame_of(self._moved[id(item)]) for item in new if id(item) in self._moved}
        left = [place for place, item in enumerate(old) if _frame_of(item) not in taken]
        open_places = [place for place, item in enumerate(new) if id(item) not in self._moved]
        known = {place: self._known_part(annotation, old[place]) for place in left} if open_places else {}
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
            related = {place: self._are_related(annotation, new[place], known[place]) for place in added}
            partners |= {place: place for place in added if related[place]}
            doubtful = [place for place in added if related[place] is None]
        else:
            doubtful = [place for place in removed if is_ordered and (added or known[place] in wanted.values())]
        if any(self._has_more(annotation, old[place]) for place in doubtful):
            raise StateError(
                self._key,
                "the elements of a list in it have fields that this program's class lacks, and it is unclear which "
                "new element is which old one. Change the list in place, as with append and pop, or delete the key",
            )
        return [
            self.merge(annotation, item, old[partners[place]] if place in partners else None)
            for place, item in enumerate(new)
        ]

    def _are_related(self, annotation: Any, new: Any, known: bytes) -> bool | None:
        """Whether a new element is a changed version of the old one in its place, judging by the fields in which they
        agree. Returns None if these all have their defaults, as they do in many unrelated elements."""
        member, old = self._member_for(annotation, new), read_plain((known,))
        if type(new) not in (dict, list) or type(old) is not type(new) or member is None:
            return False
        kind = split(member)[0]
        if not _is_class(kind) or getattr(kind, "__pydantic_root_model__", False):
            return True  # ``merge`` compares the parts of a container
        if type(new) is list:
            return any(map(_is_same_data, new, old))
        shared = [key for key in new if key in old and _is_same_data(new[key], old[key])]
        for key in shared:
            without = _declared_part(member, {one: item for one, item in new.items() if one != key})
            if without is None or not _is_same_data(read_plain((without,)).get(key, new[key]), new[key]):
                return True
        return None if shared else False

    def _known_part(self, annotation: Any, old: Any) -> bytes:
        seen = self._seen.get(id(old))
        return _known_part(annotation, old) if seen is None else _frame_of(seen)

    def _has_more(self, annotation: Any, old: Any) -> bool:
        known = self._known_part(annotation, old)
        return _frame_of(self.merge(annotation, read_plain((known,)), old)) != known


def _types_by_key(annotation: Any) -> dict[str, Any]:
    kind, types = split(annotation)[0], field_types(annotation)
    return dict.fromkeys(tag_of(kind), Any) | {field.key: types[field.name] for field in fields_of(kind)}


def _aliases_of(kind: Any) -> dict[str, list[str]]:
    """For the key of each field of a model, return the other keys under which the model reads that field."""
    aliases = {}
    for field in fields_of(kind) if is_model(kind) else ():
        alias = kind.model_fields[field.name].validation_alias
        aliases[field.key] = [one for one in (*getattr(alias, "choices", [alias]), field.name) if isinstance(one, str)]
    return aliases


def _dicts_in(data: Any) -> Iterator[dict[Any, Any]]:
    if type(data) is dict:
        yield data
    for item in list(data.values()) if type(data) is dict else data if type(data) is list else ():
        yield from _dicts_in(item)


def _is_same_data(one: Any, other: Any) -> bool:
    return _frame_of([one]) == _frame_of([other])


def _frame_of(data: Any) -> bytes:
    return to_frames(data)[0]


def _known_part(annotation: Any, data: Any) -> bytes:
    """Return the frame of what this program reads from the data."""
    with suppress(WrongValue, UnsendableValue, InvalidType):
        return _frame_of(from_plain(data, annotation))
    return _frame_of(data)


def _declared_part(annotation: Any, data: Any) -> bytes | None:
    """Like ``_known_part``, but without the extra fields that a model allows. Returns None if the data doesn't fit."""
    with suppress(WrongValue, UnsendableValue, InvalidType):
        value = from_plain(data, annotation)
        written = read_plain(to_frames(value))
        for part, fields in list(pairs(value, written)):
            for name in getattr(part, "__pydantic_extra__", None) or ():
                fields.pop(name, None)
        return _frame_of(written)
    return None


def _members_for(annotation: Any, data: Any) -> list[Any]:
    """Return the members of a union that are written as a list, or as a dict, as the data is."""
    return [one for one in _members(annotation) if _is_written_as(split(one)[0], type(data))]


def _is_written_as(kind: Any, container: type) -> bool:
    if not isinstance(kind, type) or issubclass(kind, (str, bytes)):
        return False
    if getattr(kind, "__pydantic_root_model__", False):
        return True
    if is_record(kind):
        return (container is list) == getattr(getattr(kind, "__struct_config__", None), "array_like", False)
    return issubclass(kind, Iterable) and (container is dict) == issubclass(kind, Mapping)


def _fits(data: Any, annotation: Any) -> bool:
    with suppress(WrongValue, InvalidType):
        from_plain(data, annotation)
        return True
    return False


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
