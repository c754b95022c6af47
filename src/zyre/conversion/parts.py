"""Readers for the types with parts that msgspec lacks, or reads by other rules. msgspec converts the parts. Each reader
takes plain data as its last argument, and raises Fault."""

from __future__ import annotations

import json
from typing import Annotated, Any, NamedTuple

import msgspec

from zyre.conversion import leaves
from zyre.conversion.checking import convert
from zyre.conversion.faults import Fault, mismatch, refusal, shorten, step_to
from zyre.conversion.kinds import cached_by_type
from zyre.conversion.marks import check_hashes, without_marks
from zyre.conversion.records import fields_of, is_named_tuple

__all__ = ["read_collection", "read_mapping", "read_record", "read_with_rules"]


def read_with_rules(target: Any, rules: tuple[msgspec.Meta, ...], data: object) -> object:
    value = convert(data, target)
    convert(value, Annotated[type(value), *rules])
    return value


def read_collection(kind: Any, items: Any, data: object) -> object:
    elements = convert(data, items)
    if kind in (set, frozenset):
        _check_keys(elements)
    return kind(elements)


def read_mapping(build: Any, key_target: Any, item_target: Any, data: object) -> object:
    if not isinstance(data, dict):
        raise mismatch("a dict", data)
    keys = [key if type(key) is key_target else _read_key(key, key_target) for key in data]
    _check_keys(keys)
    items = []
    for key, item in data.items():
        try:
            items.append(item if item_target in (Any, type(item)) else convert(item, item_target))
        except Fault as fault:
            fault.within(step_to(without_marks({key: 0}).popitem()[0]))
            raise
    mapping = build(zip(keys, items, strict=True))
    if len(mapping) < len(data):
        raise Fault("has two keys that mean the same")
    return mapping


def _read_key(key: Any, target: Any) -> object:
    """JSON has only texts as keys. So a key may mean its text, or the number, boolean or None that it spells."""
    meant = leaves.key_meant_by(key)
    try:
        return meant if type(meant) is target else convert(meant, target)
    except Fault as fault:
        problem = fault.problem
    try:
        return convert(json.loads(meant) if isinstance(meant, str) else json.dumps(meant), target)
    except ValueError, TypeError:
        raise Fault(f"has a wrong key: it {shorten(problem, 300)}") from None


def _check_keys(keys: list[Any]) -> None:
    try:
        check_hashes(keys)
        set(keys)
    except TypeError as error:
        raise Fault(f"has an element that cannot be in a set, or be a key ({error})") from None
    except ValueError as error:
        raise Fault(str(error)) from None


def read_record(kind: Any, shape: Any, keys: list[str], data: object) -> object:
    is_list, forbids_unknown, parameters, others, optional = _layout_of(kind)
    if is_list and isinstance(data, list):
        data = dict(zip(keys, data, strict=False))
    if not isinstance(data, dict):
        raise mismatch(f"a {'list or ' * is_list}dict with the fields of {kind.__name__}", data)
    if forbids_unknown and (unknown := data.keys() - keys):
        raise Fault("is unknown").within(f".{shorten(str(unknown.pop()))}")
    given = {key: data[key] for key in keys if key in data}
    for key in optional:
        if given.get(key) is None:
            given.pop(key, None)
    values = convert(given, shape)
    try:
        record = kind(**{parameter: values[key] for key, parameter in parameters if key in values})
    except RecursionError:
        raise
    except Exception as error:  # the program's own __post_init__ or validator
        raise refusal(kind, error) from None
    for key, name in others:
        if key in values:
            object.__setattr__(record, name, values[key])
    return record


class _Layout(NamedTuple):
    is_list: bool
    forbids_unknown: bool
    parameters: list[tuple[str, str]]
    """The key and the parameter of each field that the constructor takes."""
    others: list[tuple[str, str]]
    """The key and the name of each other field."""
    optional: list[str]
    """The keys of the fields that default to None."""


@cached_by_type
def _layout_of(kind: Any) -> _Layout:
    config, fields = getattr(kind, "__struct_config__", None), fields_of(kind)
    return _Layout(
        is_named_tuple(kind) or (config is not None and config.array_like),
        config is not None and config.forbid_unknown_fields,
        [(field.key, field.parameter) for field in fields if field.parameter is not None],
        [(field.key, field.name) for field in fields if field.parameter is None],
        [field.key for field in fields if field.defaults_to_none],
    )
