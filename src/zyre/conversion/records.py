"""Hooks for classes with named fields. cattrs generates the code for dataclasses and attrs classes."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Set
from typing import Any, NotRequired, Required, TypeAlias, TypeVar, get_args, get_origin, get_type_hints

from cattrs import AttributeValidationNote, ClassValidationError, Converter

from zyre.conversion.containers import inner_hook
from zyre.conversion.faults import Fault, mismatch, refusal
from zyre.conversion.scalars import Hook

__all__ = ["is_named_tuple", "is_record", "named_tuple_hook", "record_hook"]

_FieldsReader: TypeAlias = Callable[[dict[str, Any]], dict[str, Any]]


def is_record(annotation: Any) -> bool:
    kind = get_origin(annotation) or annotation
    marks = ("__dataclass_fields__", "__attrs_attrs__", "__required_keys__")
    return isinstance(kind, type) and any(hasattr(kind, mark) for mark in marks)


def record_hook(annotation: Any, converter: Converter) -> Hook:
    kind = get_origin(annotation) or annotation
    if hasattr(kind, "__required_keys__"):
        return _typed_dict_hook(annotation, converter)
    variables = getattr(annotation, "__parameters__", ())
    if variables:  # a generic class without arguments, which cattrs would refuse
        annotation = annotation[(Any,) * len(variables)]
    build: Callable[..., Any] = converter.gen_structure_attrs_fromdict(annotation)
    late_hints = _late_hints(kind)
    read_late_fields = _fields_reader(late_hints, frozenset(), converter)

    def read_record(data: object, _: object) -> object:
        if not isinstance(data, dict):
            raise mismatch(f"a dict with the fields of {kind.__name__}", data)
        fault = None
        try:
            record = build(data, annotation)
        except ClassValidationError as errors:
            fault = errors.exceptions[0]
        if fault is not None:
            # Raise outside of the ``except`` block. Inside it, the error's ``__context__`` would be the exception group
            # that contains the error. With tblib, which Dask loads, that reference cycle cannot be unpickled.
            raise _first_fault(fault, kind)
        if late_hints:
            for name, value in read_late_fields(data).items():
                object.__setattr__(record, name, value)
        return record

    return read_record


def _late_hints(kind: type) -> dict[str, Any]:
    """Return the types of a dataclass's fields with ``init=False``. cattrs skips these fields, so the sender's values
    would be lost unless they are set after construction."""
    fields = dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ()
    return {field.name: get_type_hints(kind)[field.name] for field in fields if not field.init}


def _hints_of(annotation: Any) -> dict[str, Any]:
    """The types of a class's fields. For a generic class, its arguments replace the type variables."""
    kind = get_origin(annotation) or annotation
    arguments = dict(zip(getattr(kind, "__parameters__", ()), get_args(annotation), strict=False))
    hints = get_type_hints(kind)
    for name, hint in hints.items():
        if isinstance(hint, TypeVar):
            hints[name] = arguments.get(hint, Any)
        elif get_origin(hint) and (variables := getattr(hint, "__parameters__", ())):
            hints[name] = hint[tuple(arguments.get(variable, Any) for variable in variables)]
    return hints


def _first_fault(error: Exception, kind: type) -> Exception:
    if isinstance(error, RecursionError):
        return error
    notes = [note for note in getattr(error, "__notes__", ()) if isinstance(note, AttributeValidationNote)]
    if not notes:  # the class's own __post_init__ or validator has raised it
        return refusal(kind, error)
    if isinstance(error, Fault):
        fault = error
    else:
        fault = Fault("is missing") if isinstance(error, KeyError) else refusal(kind, error)
    return fault.within(f".{notes[-1].name}")


def _fields_reader(hints: dict[str, Any], required: Set[str], converter: Converter) -> _FieldsReader:
    """Make a function that returns the checked fields of a dict, without those that ``hints`` does not name."""
    fields = [(name, inner_hook(annotation, converter), annotation) for name, annotation in hints.items()]

    def read_fields(data: dict[str, Any]) -> dict[str, Any]:
        values = {}
        for name, hook, annotation in fields:
            try:
                if name in data:
                    values[name] = hook(data[name], annotation)
                elif name in required:
                    raise Fault("is missing")
            except Fault as fault:
                fault.within(f".{name}")
                raise
        return values

    return read_fields


def _typed_dict_hook(annotation: Any, converter: Converter) -> Hook:
    """Make the hook for a TypedDict. The hook of cattrs relies on ``__required_keys__``, which wrongly includes
    NotRequired keys if the module uses ``from __future__ import annotations``."""
    kind = get_origin(annotation) or annotation
    marks = {name: get_origin(hint) for name, hint in get_type_hints(kind, include_extras=True).items()}
    required = {
        name
        for name, mark in marks.items()
        if mark is Required or (mark is not NotRequired and name in kind.__required_keys__)
    }
    read_fields = _fields_reader(_hints_of(annotation), required, converter)

    def read_typed_dict(data: object, _: object) -> object:
        if not isinstance(data, dict):
            raise mismatch(f"a dict with the fields of {kind.__name__}", data)
        return read_fields(data)

    return read_typed_dict


def is_named_tuple(annotation: Any) -> bool:
    kind = get_origin(annotation) or annotation
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def named_tuple_hook(annotation: Any, converter: Converter) -> Hook:
    """A named tuple is sent as a list. A dict is accepted too, because people write that in a page or in the shell."""
    kind = get_origin(annotation) or annotation
    hints = dict.fromkeys(kind._fields, Any) | _hints_of(annotation)
    read_fields = _fields_reader(hints, hints.keys() - kind._field_defaults.keys(), converter)

    def read_named_tuple(data: object, _: object) -> object:
        if isinstance(data, list):
            data = dict(zip(kind._fields, data, strict=False))
        if not isinstance(data, dict):
            raise mismatch(f"a list or dict with the fields of {kind.__name__}", data)
        return kind(**read_fields(data))

    return read_named_tuple
