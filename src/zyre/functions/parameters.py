"""Checks and converts the arguments and the result of a function by its annotations."""

from __future__ import annotations

import inspect
import re
import sys
import threading
import typing
from collections import abc
from collections.abc import Callable
from functools import partial
from types import FrameType, SimpleNamespace
from typing import Any, Final

from zyre.conversion import check_annotation, from_plain
from zyre.errors import InvalidType
from zyre.functions.typing_imports import import_for_annotations
from zyre.support.spelling import closest
from zyre.support.system.signatures import signature_of

__all__ = ["Parameters"]

_Parameter: Final = inspect.Parameter
_BY_POSITION: Final = (_Parameter.POSITIONAL_ONLY, _Parameter.POSITIONAL_OR_KEYWORD)
_BY_NAME: Final = (_Parameter.POSITIONAL_OR_KEYWORD, _Parameter.KEYWORD_ONLY)
_ITERATORS: Final = (
    abc.Iterator,
    abc.Iterable,
    abc.Generator,
    abc.AsyncIterator,
    abc.AsyncIterable,
    abc.AsyncGenerator,
)
#: The key of the result's annotation. No parameter can have this name.
_RESULT: Final = "return"
#: Maximum number of entries in a function's cache of valid call shapes; see ``Parameters._valid_shapes``.
_MAX_SHAPES: Final = 64
#: Matches the module before the name of a class.
_MODULE: Final = re.compile(r"(?<![\w'\"])(?:[A-Za-z_]\w*\.(?:<locals>\.)?)+(?=[A-Za-z_])")


class Parameters:
    """The signature of a user's function. Create it while the code that has defined the function still runs, because
    annotations may name local classes of that code."""

    def __init__(self, function: Callable[..., object], name: str) -> None:
        try:
            self.signature = signature_of(function)
        except ValueError:
            raise InvalidType(f"{function!r} has no signature: call it from a function of your own") from None
        self._name = name
        self._parameters = parameters = list(self.signature.parameters.values())
        self._by_position = [one.name for one in parameters if one.kind in _BY_POSITION]
        self._by_name = {one.name for one in parameters if one.kind in _BY_NAME}
        self._more_positions = next((one.name for one in parameters if one.kind is one.VAR_POSITIONAL), "")
        self._more_names = next((one.name for one in parameters if one.kind is one.VAR_KEYWORD), "")
        self._valid_shapes: set[tuple[object, ...]] = set()
        """The shapes of calls that are known to fit the signature. A shape is the number of positional arguments,
        followed by the names of the keyword arguments."""
        self._globals = getattr(_innermost(function), "__globals__", {})
        self._types: dict[str, Any] = {}
        self._resolving = threading.RLock()
        self._unresolved = {one.name: one.annotation for one in parameters} | {
            _RESULT: self.signature.return_annotation
        }
        self._resolve({})
        frame: FrameType | None = sys._getframe(1)
        while self._unresolved and frame is not None:
            if frame.f_globals is self._globals:
                self._resolve(dict(frame.f_locals))
            frame = frame.f_back

    def _resolve(self, local_names: dict[str, Any]) -> None:
        """Evaluate the string annotations. Those that use an undefined name stay in ``_unresolved``."""
        unresolved = {}
        for key, annotation in self._unresolved.items():
            holder = SimpleNamespace(__annotations__={key: Any if annotation is _Parameter.empty else annotation})
            try:
                self._types |= typing.get_type_hints(holder, self._globals, local_names, include_extras=True)
            except NameError, AttributeError, SyntaxError, TypeError:
                unresolved[key] = annotation
        self._unresolved = unresolved

    def _type_of(self, key: str) -> Any:
        """Return the type of a parameter or of the result. Raises InvalidType if its annotation is undefined.

        An annotation is resolved as late as this, because its class may be defined further down in the module, or be
        imported only for type checkers to avoid a circular import.
        """
        if key not in self._types:
            with self._resolving:
                self._resolve({})
                if key in self._unresolved:
                    names = re.findall(r"\w+", repr(self._unresolved[key]))
                    self._resolve(import_for_annotations(self._globals, names))
                if key in self._unresolved:
                    what = "the result" if key == _RESULT else f"the parameter {key!r}"
                    raise InvalidType(
                        f"{what} of {self._name!r} cannot be checked, because its annotation "
                        f"{_text(self._unresolved[key])!r} is not defined at run time. Import or define the type at "
                        "the top of the module, or annotate with Any"
                    )
        return self._types[key]

    def check_parameters(self) -> None:
        """Raise InvalidType if a parameter is annotated with a type that cannot be built from a message."""
        for key, annotation in self._types.items():
            try:
                if key != _RESULT:
                    check_annotation(annotation, f"the parameter {key!r} of {self._name!r}")
            except InvalidType as error:
                if not isinstance(error.__cause__, NameError):  # the type of a field may be defined further below
                    raise

    @property
    def result_type(self) -> Any:
        return self._type_of(_RESULT)

    @property
    def item_type(self) -> Any:
        """The type of the items, if the function is a generator."""
        arguments = typing.get_args(self.result_type)
        return arguments[0] if arguments and typing.get_origin(self.result_type) in _ITERATORS else Any

    def convert(self, args: list[Any], kwargs: dict[str, Any]) -> tuple[list[Any], dict[str, Any]]:
        """Convert the plain arguments of a call to their types. Raises TypeError if they do not fit the signature, and
        PayloadError for a wrong value."""
        if (len(args), *kwargs) not in self._valid_shapes:
            self._check_shape(args, kwargs)
        type_of = self._type_of
        converted = [
            from_plain(value, type_of(name), name) for name, value in zip(self._by_position, args, strict=False)
        ]
        for index, value in enumerate(args[len(converted) :]):
            converted.append(from_plain(value, type_of(self._more_positions), f"{self._more_positions}[{index}]"))
        for name, value in kwargs.items():
            kwargs[name] = from_plain(value, type_of(name if name in self._by_name else self._more_names), name)
        return converted, kwargs

    def _check_shape(self, args: list[Any], kwargs: dict[str, Any]) -> None:
        # Check for unknown names first. For a misspelt keyword, ``bind`` would report only that the intended argument
        # is missing.
        if not self._more_names and (unknown := [name for name in kwargs if name not in self._by_name]):
            name = unknown[0][:100]
            nearest = closest(name, self._by_name)
            raise TypeError(f"there is no parameter {name!r}" + (f" (did you mean {nearest!r}?)" if nearest else ""))
        self.signature.bind(*args, **kwargs)
        if len(self._valid_shapes) < _MAX_SHAPES and not self._more_names:
            self._valid_shapes.add((len(args), *kwargs))

    def describe(self) -> list[dict[str, str]]:
        """The parameters, as ``Description`` has them."""
        return [{"name": one.name, "kind": one.kind.name, "type": _text(one.annotation)} for one in self._parameters]

    def __str__(self) -> str:
        """The signature as peers see it. Default values other than numbers and None are hidden, because a string may be
        a password."""
        shown = []
        for one in self._parameters:
            is_shown = one.default is one.empty or one.default is None or isinstance(one.default, (int, float))
            shown.append(
                one.replace(annotation=_shown(one.annotation), default=one.default if is_shown else _Verbatim("..."))
            )
        return str(self.signature.replace(parameters=shown, return_annotation=_shown(self.signature.return_annotation)))


class _Verbatim(str):
    """A text that a signature shows without quotes."""

    def __repr__(self) -> str:
        return str(self)


def _shown(annotation: object) -> object:
    return annotation if annotation is _Parameter.empty else _Verbatim(_text(annotation))


def _text(annotation: object) -> str:
    """An annotation without the names of modules; empty if there is none."""
    if annotation is _Parameter.empty:
        return ""
    annotation = getattr(annotation, "__forward_arg__", annotation)
    return _MODULE.sub("", annotation if isinstance(annotation, str) else inspect.formatannotation(annotation))


def _innermost(function: Any) -> object:
    """The Python function that has the annotations of a callable object."""
    while isinstance(function := inspect.unwrap(function), partial):
        function = function.func
    if inspect.isroutine(function):
        return function
    return inspect.getattr_static(function, "__init__") if inspect.isclass(function) else type(function).__call__
