"""Leaves pydantic's models to pydantic's own code, and makes up for what its JSON loses."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any, Final, get_args, get_origin

from zyre.conversion.faults import Fault, refusal, shorten, step_to
from zyre.conversion.kinds import cached_by_type, is_model
from zyre.conversion.marks import ScalarKey, UnsetKey, ZonedText
from zyre.conversion.records import fields_of, hints_of, is_record
from zyre.conversion.times import read_moment

__all__ = ["ModelReader", "dump", "dump_json", "has_all_fields_set", "has_own_rules", "parts_of"]

_DUMP: Final = {"by_alias": True, "round_trip": True, "warnings": False}
_NAMES: Final = {"by_alias": True, "by_name": True}
#: The keys in pydantic's schema of a class that mean code or settings that can change a value.
_OWN_RULES: Final = frozenset(
    ("function", "serialization", "serialization_exclude", "serialization_exclude_if", "post_init", "choices")
)
#: The settings of a model that can do so.
_OWN_SETTINGS: Final = ("str_", "ser_json_", "val_")
#: pydantic's errors for a wrong type of scalar. JSON has these types, so they are no artefact of the format.
_WRONG_SCALARS: Final = frozenset(("bool_type", "int_type", "float_type", "string_type"))


def has_all_fields_set(model: Any) -> bool:
    return bool(model.__pydantic_fields_set__ >= model.__dict__.keys())


def parts_of(model: Any) -> Collection[Any]:
    values: dict[str, Any] = model.__dict__
    return (values | extras if (extras := model.__pydantic_extra__) else values).values()


def dump_json(model: Any) -> bytes:
    return model.__pydantic_serializer__.to_json(model, **_DUMP)  # type: ignore[no-any-return]


def dump(model: Any, mode_for: Callable[[object], str | None]) -> Any:
    """Return the fields of a model, with marks for those that are not set.

    ``mode_for`` gives the mode of ``model_dump`` that keeps all of a field's value, or None to leave the value as it
    is.
    """
    if model.__pydantic_root_model__:
        return model.root if (mode := mode_for(model.root)) is None else model.model_dump(mode=mode, **_DUMP)
    if model.__pydantic_decorators__.model_serializers:
        return model.model_dump(mode="json", **_DUMP)
    keys = {field.name: field.key for field in fields_of(type(model))}
    values = {name: getattr(model, name) for name in keys} | (model.__pydantic_extra__ or {})
    modes = {name: mode_for(value) for name, value in values.items()}
    dumped = {keys.get(name, name): values[name] for name in values if modes[name] is None}
    for mode in set(modes.values()) - {None}:
        dumped |= model.model_dump(mode=mode, include={name for name in values if modes[name] == mode}, **_DUMP)
    declared, fields = type(model).model_fields, {}
    for name in values:
        if (key := keys.get(name, name)) in dumped and not (name in declared and declared[name].exclude):
            fields[key if name in model.model_fields_set else UnsetKey.of(key)] = dumped[key]
    return fields


@cached_by_type
def has_own_rules(model: Any) -> bool:
    """Whether a model has validators, serializers, unions, aliases or settings by which a value may change."""
    return any(
        not _OWN_RULES.isdisjoint(part)
        or part.get("custom_init")
        or part.get("validation_alias") != part.get("serialization_alias")
        or any(str(key).startswith(_OWN_SETTINGS) for key in part)
        for part in _dicts_in(model.__pydantic_core_schema__)
    )


def _dicts_in(schema: object) -> Iterator[Mapping[Any, Any]]:
    if isinstance(schema, Mapping):
        yield schema
        schema = [part for key, part in schema.items() if key not in ("metadata", "default")]
    if isinstance(schema, list):
        for part in schema:
            yield from _dicts_in(part)


class ModelReader:
    """Reads a type of pydantic, with the rules that the program has configured for it."""

    def __init__(self, annotation: Any, *, has_marks: bool = False) -> None:
        from pydantic import TypeAdapter

        self._annotation, self._has_marks = annotation, has_marks
        self._adapter: Any = TypeAdapter(annotation)
        self._adapter.rebuild(raise_errors=True)
        self.reads_own_keys = all(
            part.get("serialization_alias") in (None, part.get("validation_alias"))
            for part in _dicts_in(self._adapter.core_schema)
        )
        """False if a field is written under an alias that the class doesn't read."""

    def read_json(self, text: bytes | str) -> Any:
        return self._adapter.validator.validate_json(text, **_NAMES)

    def read(self, data: object) -> Any:
        try:
            return self._read(data)
        except Fault:
            if not self._has_marks:
                raise
        return self._read(_without_unset_nones(data))

    def _read(self, data: object) -> Any:
        try:
            value = self._validate(data if self.reads_own_keys else _by_name(data, self._annotation))
        except RecursionError, Fault:
            raise
        except Exception as error:  # pydantic passes on most exceptions of a program's validators
            raise _fault_of(error, get_origin(self._annotation) or self._annotation) from None
        if self._has_marks:
            _restore_unset(value, data)
        return value

    def _validate(self, data: object) -> Any:
        # A strict model takes a text for a date or a UUID only from JSON. So use JSON if it can hold the data.
        exact = _with_objects(data) if self._has_marks else data
        if exact is data or exact == data:
            try:
                text = json.dumps(data)
            except TypeError:  # it has arrays or bytes
                pass
            else:
                return self.read_json(text)
        try:
            return self._adapter.validate_python(exact, **_NAMES)
        except ValueError as error:
            if any(one["type"] in _WRONG_SCALARS for one in getattr(error, "errors", list)()):
                raise
        return self._adapter.validate_python(exact, strict=False, **_NAMES)


def _without_unset_nones(data: Any) -> Any:
    """pydantic doesn't validate a default, so ``note: str = None`` accepts None only if the field is left out."""
    if type(data) is dict:
        items = data.items()
        return {key: _without_unset_nones(item) for key, item in items if item is not None or type(key) is not UnsetKey}
    return list(map(_without_unset_nones, data)) if type(data) is list else data


def _with_objects(data: Any) -> Any:
    """Replace the marked keys and times by the objects that they stand for."""
    if type(data) is dict:
        return {_with_objects(key): _with_objects(item) for key, item in data.items()}
    if type(data) is list:
        return list(map(_with_objects, data))
    if type(data) is ZonedText:
        return read_moment(datetime, data)
    return data.meaning() if type(data) is ScalarKey else str(data) if type(data) is UnsetKey else data


def _by_name(data: Any, annotation: Any) -> Any:
    """Replace the keys that the models in an annotation write by the names of their fields."""
    if is_record(annotation) and type(data) is dict:
        names, hints = {field.key: field.name for field in fields_of(annotation)}, hints_of(annotation)
        fields: dict[Any, Any] = {names.get(key, key): item for key, item in data.items()}
        return {name: _by_name(item, hints.get(name)) for name, item in fields.items()}
    origin = get_origin(annotation)
    is_container = isinstance(origin, type) and issubclass(origin, Iterable)
    for argument in get_args(annotation):
        if not is_container:
            data = _by_name(data, argument)
        elif type(data) is list:
            data = [_by_name(item, argument) for item in data]
        elif type(data) is dict:
            data = {key: _by_name(item, argument) for key, item in data.items()}
    return data


def _restore_unset(value: Any, data: Any) -> None:
    """Tell each model in a value which of its fields the sender had not set."""
    if is_model(type(value)) and value.__pydantic_root_model__:
        _restore_unset(value.root, data)
    elif type(data) is dict and is_record(type(value)):
        names = {field.key: field.name for field in fields_of(type(value))}
        for key, item in data.items():
            if type(key) is UnsetKey and key in names and is_model(type(value)):
                value.model_fields_set.discard(names[key])
            if type(item) in (dict, list) and key in names:
                _restore_unset(getattr(value, names[key], None), item)
    elif type(data) is dict and isinstance(value, Mapping):
        _restore_unset(list(value.values()), list(data.values()))
    elif type(data) is list and isinstance(value, (list, tuple)):
        for part, item in zip(value, data, strict=False):
            if type(item) in (dict, list):
                _restore_unset(part, item)


def _fault_of(error: Any, model: type) -> Fault:
    if type(error).__name__ != "ValidationError" or not hasattr(error, "errors"):
        return refusal(model, error)
    first = error.errors(include_url=False, include_context=False, include_input=False)[0]
    fault = refusal(model, first["msg"])
    for step in reversed(first["loc"]):
        fault.within(f".{shorten(step)}" if isinstance(step, str) else step_to(step))
    return fault
