"""Checks plain data against an annotation, and builds the annotated type."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from typing import Any

import msgspec

from zyre.conversion.annotations import reduce
from zyre.conversion.checking import convert
from zyre.conversion.faults import Fault, WrongValue, type_name
from zyre.conversion.kinds import cached_by_type, is_model
from zyre.conversion.marks import has_marks
from zyre.conversion.models import ModelReader
from zyre.conversion.survey import survey
from zyre.conversion.targets import Translation
from zyre.errors import InvalidType

__all__ = ["Reader", "check_annotation", "from_plain", "reader_for", "reader_of"]


class Reader:
    """Reads values of one annotation. Raises TypeError or NameError if no value can have it."""

    def __init__(self, annotation: Any) -> None:
        self._annotation = reduce(annotation)
        translation = Translation(annotation, has_marks=False)
        self._target = translation.target
        self.fields_hold = translation.fields_hold
        self.parse = _parser_for(self._annotation, is_native=translation.is_native)
        """Turns JSON without marks into the value in one step, if the annotation allows that. If it raises, ``read``
        has to decide."""
        self._is_native = translation.is_native and self.parse is not None

    @cached_property
    def _target_with_marks(self) -> Any:
        return Translation(self._annotation, has_marks=True).target

    def read(self, data: object, *, has_marks: bool) -> Any:
        """Raises Fault."""
        if self._is_native and not has_marks:
            try:
                return msgspec.convert(data, self._annotation)
            except Exception:  # the target accepts a little more, and gives the better error
                pass
        return convert(data, self._target_with_marks if has_marks else self._target)

    def read_as(self, name: str, data: object, *, has_marks: bool) -> Any:
        """Raises WrongValue, in which the value has this name."""
        try:
            return self.read(data, has_marks=has_marks)
        except Fault as fault:
            raise WrongValue(fault.path_from(name), fault.problem) from None
        except RecursionError:
            raise WrongValue(name, "is nested too deeply") from None


def _parser_for(annotation: Any, *, is_native: bool) -> Callable[[bytes], Any] | None:
    if is_model(annotation) and (reader := ModelReader(annotation)).reads_own_keys:
        return reader.read_json
    if is_native:
        with suppress(Exception):  # msgspec has limits of its own, such as enums of floats
            return msgspec.json.Decoder(annotation).decode
    return None


_cached_reader = cached_by_type(Reader)


def reader_of(annotation: Any) -> Reader:
    """Raises TypeError or NameError if no value can have this annotation."""
    try:
        return _cached_reader(annotation)
    except TypeError:  # the metadata in Annotated need not be hashable
        return Reader(annotation)


def reader_for(annotation: Any, name: str) -> Reader:
    """Like ``reader_of``, but raises InvalidType, in which the value has this name."""
    try:
        return reader_of(annotation)
    except Exception as error:
        raise InvalidType(f"{name} cannot be received as {type_name(annotation)}: {_explain(error)}") from error


def _explain(error: Exception) -> str:
    if isinstance(error, NameError):
        return f"{error}; define or import that name at the top level of the module, outside `if TYPE_CHECKING:`"
    return str(error)


def check_annotation(annotation: Any, name: str = "value") -> None:
    """Raise InvalidType if no value can have this annotation, so that a program fails before the first message."""
    reader_for(annotation, name)


def from_plain(data: object, annotation: Any = Any, name: str = "value") -> Any:
    """Return plain data as the type that ``annotation`` names.

    Raises:
    WrongValue: if the data does not fit. In its text, the value has this ``name``.
    InvalidType: if no value can have this annotation.
    """
    if type(data) in (int, float, str) and (annotation is Any or annotation is type(data)):
        return data
    reader = reader_for(annotation, name)
    try:
        kinds = survey(data)
    except Fault as fault:
        raise WrongValue(name, fault.problem) from None
    except RecursionError:
        raise WrongValue(name, "is nested too deeply") from None
    return reader.read_as(name, data, has_marks=has_marks(kinds))
