"""Describes the classes with named fields: dataclasses, attrs classes, msgspec's structs and pydantic's models."""

from __future__ import annotations

import dataclasses
import inspect
import sys
from typing import Any, NamedTuple, NotRequired, Required, get_origin, get_type_hints, is_typeddict

import msgspec

from zyre.conversion.kinds import cached_by_type, is_model

__all__ = ["Field", "fields_of", "has_own_code", "has_properties", "hints_of", "is_named_tuple", "is_record", "tag_of"]


class Field(NamedTuple):
    name: str
    key: str
    """The name in a message."""
    parameter: str | None
    """The name in the constructor, or None if the constructor doesn't take the field."""
    is_required: bool
    is_always_sent: bool = True
    defaults_to_none: bool = False
    """If so, None is accepted whatever the annotation says, as in ``note: str = None``."""


def is_record(kind: object) -> bool:
    """Whether the instances of a class have named fields. This excludes TypedDict and NamedTuple, which are written
    as any other dict or tuple."""
    return isinstance(kind, type) and _has_fields(kind)


@cached_by_type
def _has_fields(kind: type) -> bool:
    marks = ("__dataclass_fields__", "__attrs_attrs__", "__struct_fields__")
    return any(hasattr(kind, mark) for mark in marks) or is_model(kind)


def is_named_tuple(kind: object) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


@cached_by_type
def fields_of(kind: Any) -> tuple[Field, ...]:
    """Return the fields of a record, TypedDict or NamedTuple."""
    if is_model(kind):
        fields = kind.model_fields.items()
        return tuple(Field(name, one.serialization_alias or name, name, one.is_required()) for name, one in fields)
    if is_typeddict(kind) or hasattr(kind, "__required_keys__"):
        return _typed_dict_fields(kind)
    if is_named_tuple(kind):
        return tuple(Field(name, name, name, name not in kind._field_defaults) for name in kind._fields)
    if issubclass(kind, msgspec.Struct):
        return _struct_fields(kind)
    if dataclasses.is_dataclass(kind):
        return tuple(map(_dataclass_field, dataclasses.fields(kind)))
    return tuple(map(_attrs_field, kind.__attrs_attrs__))


def _typed_dict_fields(kind: Any) -> tuple[Field, ...]:
    # With ``from __future__ import annotations``, ``__required_keys__`` ignores Required and NotRequired.
    fields = []
    for name, hint in get_type_hints(kind, include_extras=True).items():
        mark = get_origin(hint)
        is_required = mark is Required or (mark is not NotRequired and name in kind.__required_keys__)
        fields.append(Field(name, name, name, is_required, is_required))
    return tuple(fields)


def _struct_fields(kind: Any) -> tuple[Field, ...]:
    # ``msgspec.structs.fields`` would evaluate the annotations, which a sender doesn't need.
    names, defaults = kind.__struct_fields__, kind.__struct_defaults__
    defaults = (msgspec.NODEFAULT,) * (len(names) - len(defaults)) + defaults
    fields = []
    for name, key, default in zip(names, kind.__struct_encode_fields__, defaults, strict=True):
        is_required = default is msgspec.NODEFAULT
        may_be_left_out = default is msgspec.UNSET or (kind.__struct_config__.omit_defaults and not is_required)
        fields.append(Field(name, key, name, is_required, not may_be_left_out))
    return tuple(fields)


def _dataclass_field(field: dataclasses.Field[Any]) -> Field:
    has_default = field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING
    return _field_of_init(field, field.name, has_default=has_default)


def _attrs_field(field: Any) -> Field:
    has_default = field.default is not sys.modules["attr"].NOTHING  # attrs is loaded, because it has made the class
    return _field_of_init(field, field.alias, has_default=has_default)


def _field_of_init(field: Any, parameter: str, *, has_default: bool) -> Field:
    return Field(
        field.name,
        field.name,
        parameter if field.init else None,
        field.init and not has_default,
        defaults_to_none=field.default is None,
    )


def hints_of(kind: Any) -> dict[str, Any]:
    """Return the annotation of each field. Raises NameError."""
    if is_model(kind):
        return {name: field.annotation for name, field in kind.model_fields.items()}
    # The class's own name is added, so that a class within a function can contain itself.
    hints = get_type_hints(kind, localns={kind.__name__: kind}, include_extras=True)
    declared = {field.name: field.type for field in getattr(kind, "__attrs_attrs__", ())}
    return {field.name: hints.get(field.name, declared.get(field.name) or Any) for field in fields_of(kind)}


def tag_of(kind: Any) -> dict[str, object]:
    """Return the key and the value by which a tagged struct is recognised. The dict is empty for other classes."""
    config = getattr(kind, "__struct_config__", None)
    return {} if config is None or config.tag is None else {config.tag_field: config.tag}


def has_own_code(kind: Any) -> bool:
    """Whether building a dataclass, attrs class or struct runs code of the program, which may change the fields."""
    if any(hasattr(kind, name) for name in ("__post_init__", "__attrs_post_init__", "__pydantic_validator__")):
        return True
    if any(field.converter or field.validator for field in getattr(kind, "__attrs_attrs__", ())):
        return True
    # A generated constructor has a file name such as "<string>", and so has all code of ``python -c``.
    code = getattr(kind.__init__, "__code__", None)
    if code is not None and not (code.co_qualname.startswith("__create_fn__") or code.co_filename.startswith("<attrs")):
        return True
    return has_properties(kind)


def has_properties(kind: Any) -> bool:
    """Whether a field of a record is a property or another descriptor."""
    attributes = (inspect.getattr_static(kind, field.name, None) for field in fields_of(kind))
    return any(inspect.isdatadescriptor(one) and not inspect.ismemberdescriptor(one) for one in attributes)
