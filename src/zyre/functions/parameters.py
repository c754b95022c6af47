"""Checks and converts the arguments and the result of a function by its annotations."""

from __future__ import annotations

import inspect
import re
import sys
import threading
import typing
from collections import abc
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from types import FrameType, SimpleNamespace
from typing import Any, Final, NamedTuple

from zyre.conversion import UnsendableValue, WrongValue, check_annotation, to_frames
from zyre.conversion.faults import AmbiguousUnion
from zyre.errors import InvalidArguments, InvalidType
from zyre.functions.arguments import (
    Arguments,
    Slot,
    decode_argument,
    encode_arguments,
    encode_value,
    has_frame,
    split_arguments,
)
from zyre.functions.typing_imports import import_for_annotations
from zyre.functions.wire import WRONG_ARGUMENTS, StubNames, decode_names, encode_names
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
#: Maximum number of plans that a function caches for each direction.
_MAX_PLANS: Final = 64
#: A peer chooses the shape of a call. So a plan is cached only up to this number of arguments and characters of names.
_MAX_CACHED_SIZE: Final = 1024
#: Matches the module before the name of a class.
_MODULE: Final = re.compile(r"(?<![\w'\"])(?:[A-Za-z_]\w*\.(?:<locals>\.)?)+(?=[A-Za-z_])")


class _Outgoing(NamedTuple):
    """The plan for a caller's calls of one shape: with one number of positional arguments, and the same keywords."""

    slots: list[Slot]
    keywords: list[str]
    positional_defaults: list[object]
    keyword_defaults: list[object]
    names: tuple[bytes, ...]
    """The frame with the stub's names, if there are any."""


class _Incoming(NamedTuple):
    """The plan for a provider's calls of one shape."""

    slots: list[Slot]
    keywords: list[str]
    """The names by which the function gets the last arguments."""
    defaults: list[tuple[int, bytes, object]]
    """For each argument that is a stub's default: its index, and the frame and the value of our own default."""


class Parameters:
    """The signature of a user's function. Create it while the code that has defined the function still runs, because
    annotations may name local classes of that code. A stub adds the names in ``raises`` to its calls, and the
    name of an object's ``member`` as their first argument."""

    def __init__(
        self, function: Callable[..., object], name: str, raises: Sequence[str] = (), member: str = ""
    ) -> None:
        try:
            self.signature = signature_of(function)
        except ValueError:
            raise InvalidType(f"{function!r} has no signature: call it from a function of your own") from None
        self.name, self._raises = name, tuple(raises)
        self._member = (member,) if member else ()
        self._parameters = parameters = list(self.signature.parameters.values())
        self._by_position = [one.name for one in parameters if one.kind in _BY_POSITION]
        self._by_name = {one.name for one in parameters if one.kind in _BY_NAME}
        self._more_positions = next((one.name for one in parameters if one.kind is one.VAR_POSITIONAL), "")
        self._more_names = next((one.name for one in parameters if one.kind is one.VAR_KEYWORD), "")
        self._outgoing: dict[tuple[object, ...], _Outgoing] = {}
        self._incoming: dict[tuple[object, ...], _Incoming] = {}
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
                    raise InvalidType(
                        f"{self._title(key)} cannot be checked, because its annotation "
                        f"{_text(self._unresolved[key])!r} is not defined at run time. Import or define the type at "
                        "the top of the module, or annotate with Any"
                    )
        return self._types[key]

    def check_parameters(self) -> None:
        """Raise InvalidType if a parameter is annotated with a type that cannot be built from a message, or if the
        result is an ambiguous union."""
        for key, annotation in self._types.items():
            try:
                if key != _RESULT:
                    check_annotation(annotation, self._title(key))
            except InvalidType as error:
                if not isinstance(error.__cause__, NameError):  # the type of a field may be defined further below
                    raise
        self.check_stub()

    def check_stub(self) -> None:
        """Raise InvalidType if a parameter, the result or an item is annotated with an ambiguous union."""
        for key, annotation in self._types.items():
            self._if_buildable(_item_of(annotation, annotation) if key == _RESULT else annotation, key)

    def _title(self, key: str) -> str:
        return f"{'the result' if key == _RESULT else f'the parameter {key!r}'} of {self.name!r}"

    def _if_buildable(self, annotation: Any, key: str) -> Any:
        """Return the type as which a sender checks a value. A type such as a protocol describes values that can be
        sent, although no receiver can build it. It counts as Any."""
        try:
            check_annotation(annotation, self._title(key))
        except InvalidType as error:
            if isinstance(error.__cause__, AmbiguousUnion):
                raise
            return Any
        return annotation

    def _type_or_any(self, key: str) -> Any:
        try:
            return self._type_of(key)
        except InvalidType:
            return Any

    @property
    def result_type(self) -> Any:
        return self._type_of(_RESULT)

    @property
    def item_type(self) -> Any:
        """The type of the items, if the function is a generator."""
        return _item_of(self.result_type, Any)

    @property
    def may_stream(self) -> bool:
        """Whether the annotation of the result allows a generator."""
        annotation = self._sent_result_type
        return (typing.get_origin(annotation) or annotation) in (*_ITERATORS, object, Any)

    # -- the caller --------------------------------------------------------------------------------------------------

    def encode_call(self, args: Sequence[object], kwargs: Mapping[str, object]) -> tuple[bytes, ...]:
        """Return the content of a call through this stub. It has the stub's defaults, and the names of its parameters.

        Raises:
            InvalidArguments: if the arguments do not fit the stub.
            InvalidPayload: if an argument cannot be sent.
        """
        shape = (len(args), *kwargs)
        if (plan := self._outgoing.get(shape)) is None:
            plan = self._plan_outgoing(len(args), list(kwargs))
            if len(self._outgoing) < _MAX_PLANS and len(plan.slots) <= _MAX_CACHED_SIZE:
                self._outgoing[shape] = plan
        values = [*self._member, *args, *plan.positional_defaults, *kwargs.values(), *plan.keyword_defaults]
        try:
            return (encode_arguments(values, plan.slots, plan.keywords), *plan.names)
        except WrongValue as error:
            raise InvalidArguments(self.name, None, WRONG_ARGUMENTS, self.refusal(error)) from None

    def _plan_outgoing(self, count: int, keywords: list[str]) -> _Outgoing:
        try:
            self._check_shape(count, keywords)
        except TypeError as error:
            raise InvalidArguments(self.name, None, WRONG_ARGUMENTS, self.refusal(error)) from None
        slots = self._slots(count, keywords, lambda key: self._if_buildable(self._type_or_any(key), key))
        positional = self._by_position[:count]
        given = {*positional, *self._by_name.intersection(keywords)}
        omitted = [name for name in self._default_frames if name not in given]
        for name in omitted:
            # A call without keywords stays a list if it can, because a provider in Java takes nothing else.
            if (not keywords or name not in self._by_name) and self._by_position[len(positional) :][:1] == [name]:
                slots.insert(len(positional), Slot(name, Any))  # a default need not fit, as in ``limit: int = None``
                positional.append(name)
            else:
                slots.append(Slot(name, Any))
                keywords.append(name)
        values = [self.signature.parameters[name].default for name in omitted]
        added = max(0, len(positional) - count)
        names = StubNames(positional, omitted, self._raises)
        slots[:0] = [Slot("member", str) for _ in self._member]
        return _Outgoing(slots, keywords, values[:added], values[added:], (encode_names(names),) if any(names) else ())

    @cached_property
    def _default_frames(self) -> dict[str, bytes]:
        """The defaults that can be sent. Others, such as ``...`` or a sentinel, stand for the provider's default."""
        frames = {}
        for one in self._parameters:
            with suppress(UnsendableValue):
                if one.default is not one.empty:
                    frames[one.name] = to_frames(one.default)[0]
        return frames

    # -- the provider ------------------------------------------------------------------------------------------------

    def decode_call(self, content: Sequence[bytes], split: Arguments | None = None) -> tuple[list[Any], dict[str, Any]]:
        """Return the arguments of a call, converted to their types. ``split`` replaces those of the first frame.

        Raises:
            TypeError, PayloadError: if the arguments do not fit. ``refusal`` returns the text for the caller.
            InvalidType: if an annotation is undefined. It is a TypeError, too.
        """
        if len(content) > 2:
            raise TypeError(f"the arguments must be one frame, but the message has {len(content)}")
        args, kwargs = split or (split_arguments(content[0]) if content else ([], {}))
        names = content[1] if len(content) == 2 else None
        shape = (len(args), names, *kwargs)
        if (plan := self._incoming.get(shape)) is None:
            plan = self._plan_incoming(len(args), list(kwargs), decode_names(names))
            size = len(plan.slots) + len(names or b"") + sum(map(len, kwargs))
            if len(self._incoming) < _MAX_PLANS and size <= _MAX_CACHED_SIZE:
                self._incoming[shape] = plan
        parts = [*args, *kwargs.values()]
        if plan.defaults:
            # If both sides have the same default, the function gets its own object. Without an annotation, a tuple
            # would otherwise arrive as a list.
            own = {index: value for index, frame, value in plan.defaults if has_frame(parts[index], frame)}
            values = [
                own[index] if index in own else decode_argument(part, plan.slots[index])
                for index, part in enumerate(parts)
            ]
        else:
            values = list(map(decode_argument, parts, plan.slots))
        if not plan.keywords:
            return values, {}
        count = len(values) - len(plan.keywords)
        return values[:count], dict(zip(plan.keywords, values[count:], strict=True))

    def _plan_incoming(self, count: int, keywords: list[str], stub: StubNames) -> _Incoming:
        if len(stub.positional) > count:
            raise TypeError("the call has more names than arguments")
        in_order = self._count_in_order(stub.positional, count)
        stub_names = [*stub.positional, *[""] * (count - len(stub.positional)), *keywords]
        count, keywords = in_order, [*stub.positional[in_order:], *keywords]
        self._check_shape(count, keywords)
        slots = self._slots(count, keywords, self._type_of)
        omitted = set(stub.defaults)
        defaults = [
            (index, self._default_frames[slot.name], self.signature.parameters[slot.name].default)
            for index, (slot, stub_name) in enumerate(zip(slots, stub_names, strict=True))
            if stub_name in omitted and slot.name in self._default_frames
        ]
        return _Incoming(slots, keywords, defaults)

    def _count_in_order(self, names: list[str], count: int) -> int:
        """Return how many of the ``count`` positional arguments keep their positions. The others go by the ``names``
        that the caller's stub has for them. Raises TypeError if neither way is certain to be right."""
        own, theirs = self._by_position, set(names)
        known = {*own, *self._by_name}
        for index, name in enumerate(names):
            here = own[index] if index < len(own) else None
            if name != here and (name in known or here in theirs):
                if len(names) < count or not self._by_name.issuperset(names[index:]):
                    raise TypeError(f"the caller's stub has its parameters in another order: {', '.join(names):.200}")
                return index
        return count

    def encode_result(self, result: object) -> tuple[bytes, ...]:
        """Raises InvalidPayload if the result cannot be sent, or would not arrive unchanged as the annotated type."""
        return encode_value(result, "result", self._sent_result_type)

    def encode_item(self, item: object) -> tuple[bytes, ...]:
        """Like ``encode_result``, for an item of a generator."""
        return encode_value(item, "item", self._sent_item_type)

    @cached_property
    def _sent_result_type(self) -> Any:
        return self._if_buildable(self._type_or_any(_RESULT), _RESULT)

    @cached_property
    def _sent_item_type(self) -> Any:
        return self._if_buildable(_item_of(self._type_or_any(_RESULT), Any), _RESULT)

    # -- both sides --------------------------------------------------------------------------------------------------

    def _check_shape(self, count: int, keywords: Collection[str]) -> None:
        """Raise TypeError unless the function takes so many positional arguments, and these keywords."""
        # Check for unknown names first. For a misspelt keyword, ``bind`` would report only that the intended argument
        # is missing.
        if not self._more_names and (unknown := [name for name in keywords if name not in self._by_name]):
            name = unknown[0][:100]
            nearest = closest(name, self._by_name)
            raise TypeError(f"there is no parameter {name!r}" + (f" (did you mean {nearest!r}?)" if nearest else ""))
        if len(distinct := dict.fromkeys(keywords)) < len(keywords):
            raise TypeError("the call has two values for one parameter")
        self.signature.bind(*[None] * count, **distinct)

    def _slots(self, count: int, keywords: list[str], type_of: Callable[[str], Any]) -> list[Slot]:
        slots = [Slot(name, type_of(name)) for name in self._by_position[:count]]
        if extra := count - len(slots):
            annotation = type_of(self._more_positions)
            slots += [Slot(f"{self._more_positions}[{index}]", annotation) for index in range(extra)]
        return slots + [Slot(name, type_of(name if name in self._by_name else self._more_names)) for name in keywords]

    def refusal(self, error: Exception) -> str:
        """The text of InvalidArguments for an error of ``decode_call``."""
        return f"{error}; the function is {self.name}{self}"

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


def _item_of(annotation: Any, otherwise: Any) -> Any:
    """Return ``int`` for ``Iterator[int]``, and ``otherwise`` for an annotation that is no iterator."""
    arguments = typing.get_args(annotation)
    return arguments[0] if arguments and typing.get_origin(annotation) in _ITERATORS else otherwise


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
