"""Describes the class of a replica: its fields and methods, and how their arguments and results are encoded."""

from __future__ import annotations

import dataclasses
import inspect
from collections.abc import Callable
from types import FunctionType
from typing import Any, get_type_hints

from zyre.conversion import WrongValue, check_annotation, from_frames, to_frames
from zyre.conversion.faults import Fault
from zyre.conversion.records import fields_of
from zyre.conversion.untyped import check_untyped, has_any
from zyre.errors import InvalidType
from zyre.replicas.encoding import Encoding
from zyre.replicas.versions import version_of

__all__ = ["Definition", "Method"]


class Method:
    """A public method of a replica's class. Raises InvalidType."""

    def __init__(self, kind: type, name: str, function: Callable[..., Any]) -> None:
        self.name, self._function = name, function
        self.version = version_of(kind, name)
        self._title = title = f"{kind.__name__}.{name}"
        tests = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
        if any(test(function) for test in tests):
            raise InvalidType(f"{title} must run in one step on each member: leave out 'async' and 'yield'")
        try:
            hints = get_type_hints(function, localns={kind.__name__: kind}, include_extras=True)
        except NameError as error:
            raise InvalidType(f"the annotations of {title} cannot be read: {error}") from error
        parameters = list(inspect.signature(function).parameters.values())[1:]
        self._signature = inspect.Signature(parameters)
        self._types = {one.name: _type_of(one, hints.get(one.name, Any)) for one in parameters}
        self._untyped = {name for name, hint in self._types.items() if has_any(hint, [])}
        self._is_plain = all(one.kind is one.POSITIONAL_OR_KEYWORD for one in parameters)
        self._required = {
            one.name
            for one in parameters
            if one.default is one.empty and one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)
        }
        self._result = hints.get("return", Any)
        for part, annotation in (*self._types.items(), ("result", self._result)):
            check_annotation(annotation, f"{title}: {part}")

    def encode_arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, bytes]:
        """Raises InvalidType and UnsendableValue."""
        if self._is_plain and not kwargs and len(args) == len(self._types):
            given = dict(zip(self._types, args, strict=True))
        else:
            try:
                given = self._signature.bind(*args, **kwargs).arguments
            except TypeError as error:
                raise InvalidType(f"{self._title}: {error}") from None
        return {name: self._encode(name, value) for name, value in given.items()}

    def _encode(self, name: str, value: object) -> bytes:
        if name in self._untyped:
            try:
                check_untyped(value, self._types[name])
            except Fault:
                raise InvalidType(
                    f"{self._title} would get {name!r} as plain data, such as a dict for a dataclass: annotate this "
                    "parameter with its type"
                ) from None
        return to_frames(value, name, annotation=self._types[name])[0]

    def decode_arguments(self, frames: dict[str, bytes]) -> dict[str, Any]:
        """Raises WrongValue if the caller has another version of the method."""
        if not self._required <= frames.keys() <= self._types.keys():
            raise WrongValue(self._title, f"was called with the arguments {', '.join(frames) or '()'}")
        return {name: from_frames((frame,), self._types[name], name) for name, frame in frames.items()}

    def run(self, state: object, arguments: dict[str, Any]) -> bytes:
        """Call the method, and return its encoded result."""
        if self._is_plain:
            result = self._function(state, **arguments)
        else:
            bound = inspect.BoundArguments(self._signature, arguments)
            result = self._function(state, *bound.args, **bound.kwargs)
        return to_frames(result, f"the result of {self._title}", annotation=self._result)[0]

    def decode_result(self, frame: bytes) -> Any:
        return from_frames((frame,), self._result, f"the result of {self._title}")


def _type_of(parameter: inspect.Parameter, hint: Any) -> Any:
    if parameter.kind is parameter.VAR_POSITIONAL:
        return tuple[hint, ...]
    if parameter.kind is parameter.VAR_KEYWORD:
        return dict[str, hint]
    return hint | None if parameter.default is None else hint


class Definition:
    """The class of a replica, without the members of its base class ``ignored``. Raises InvalidType."""

    def __init__(self, kind: Any, ignored: type) -> None:
        if not isinstance(kind, type) or not dataclasses.is_dataclass(kind):
            raise InvalidType(f"node.replica takes a dataclass itself, as in node.replica('SHOP', Shop), not {kind!r}")
        self.kind: type = kind
        self.name = kind.__name__
        check_annotation(kind, self.name)
        if required := [field.name for field in fields_of(kind) if field.is_required]:
            raise InvalidType(f"a replica begins as {self.name}(), so give its field {required[0]!r} a default")
        self.fields = [field.name for field in fields_of(kind)]
        members = {
            name: member
            for name, member in inspect.getmembers_static(kind)
            if not name.startswith("_") and name not in self.fields and member is not vars(ignored).get(name, self)
        }
        self.methods = {name: Method(kind, name, one) for name, one in members.items() if type(one) is FunctionType}
        for name in (name for name, one in members.items() if type(one) in (bool, int, float, str, list, dict, set)):
            if name.islower() and name not in get_type_hints(kind, localns={self.name: kind}):
                raise InvalidType(
                    f"{self.name}.{name} has no annotation, so it is no field, and would not be replicated: annotate "
                    "it with its type, or with ClassVar if it is a constant"
                )
        self.readable = [*self.fields, *(name for name in members if name not in self.methods)]
        """The fields, properties and constants."""
        self.encoding = Encoding(kind)
        self.initial = self.encoding.encode(kind())
