"""Turns a subscription into calls of a user's function, and warns of programs that end before it can be called."""

from __future__ import annotations

import inspect
import logging
import sys
import typing
import weakref
from collections.abc import Callable
from functools import partial
from types import FrameType, SimpleNamespace
from typing import Any, Final

from zyre.core.host import Host, Lifecycle
from zyre.errors import InvalidType, UsageError
from zyre.services.callbacks import Callback
from zyre.services.runtime import Runtime
from zyre.support.system.signatures import signature_of
from zyre.topics.message import Message
from zyre.topics.reader import Reader
from zyre.topics.router import Router

__all__ = ["attach", "is_function"]

#: If a node stops within this many seconds after a subscription began, the program has probably forgotten to wait for
#: messages.
_EARLY_STOP_SECONDS: Final = 0.5
_ENDS_AT_ONCE: Final = (
    "the callback %s has got no message, because its node ended right after subscribing to %r. To keep the program "
    "running, end it with %s"
)
_NOT_STARTED: Final = (
    "the callback %s has got no message, because its node was never started. Write 'with zyre.Node() as node:', and "
    "end the block with node.run()"
)

_log = logging.getLogger("zyre")


def is_function(argument: object) -> bool:
    """Whether the second argument of ``subscribe`` is a callback instead of a type. ``callable`` alone cannot tell,
    because classes and most annotations are callable, too."""
    is_annotation = isinstance(argument, type) or typing.get_origin(argument) is not None
    return callable(argument) and not is_annotation and type(argument).__module__ not in ("typing", "typing_extensions")


def attach(router: Router, reader: Reader, function: Callable[[Any], object]) -> None:
    """Call ``function`` for each message of a subscription. Raises InvalidType, UsageError."""
    if not callable(function):
        raise InvalidType(f"the callback for {reader.pattern!r} is {function!r}; it must be a function")
    annotation = _annotation_of(function)
    reader.yields_values = (typing.get_origin(annotation) or annotation) is not Message
    if not reader.yields_values:
        annotation = next(iter(typing.get_args(annotation)), Any)
    if reader.annotation is Any:
        reader.expect(annotation)
    callback = reader.callback = Callback(router.runtime, reader, function, f"the messages to {reader.pattern!r}")
    for other in router.routes.add_callback(reader, callback.definition):
        if _replaces(reader, other):
            router.remove(other)
    host = router.runtime.host
    callback.before_stop = partial(_warn_if_early, router.runtime, reader)
    if host.lifecycle is Lifecycle.NEW and (node := host.owner()) is not None:
        weakref.finalize(node, _warn_if_never_started, host, str(callback.definition))


def _annotation_of(function: Callable[..., object]) -> Any:
    """The type of the one argument that a callback gets. Raises UsageError."""
    try:
        signature = signature_of(function)
    except ValueError:  # many built-in functions have no signature
        return Any
    name = getattr(function, "__name__", "the callback")
    try:
        (parameter,) = signature.bind(None).arguments
    except TypeError:
        raise UsageError(
            f"{name}{signature} must take one argument, which is the value. For the topic and the sender, annotate "
            f"it as in 'def {name}(message: zyre.Message[float])'"
        ) from None
    annotation = signature.parameters[parameter].annotation
    if annotation is inspect.Parameter.empty:
        return Any
    while isinstance(function, partial):
        function = function.func
    holder = SimpleNamespace(__annotations__={parameter: annotation})
    known = getattr(inspect.unwrap(function), "__globals__", None) or vars(sys.modules[function.__module__])
    try:
        return typing.get_type_hints(holder, known, _variables_of_program(), include_extras=True)[parameter]
    except NameError as error:
        raise UsageError(
            f"the annotation of {name} cannot be read: {error}. Define or import the type before the callback"
        ) from None


def _variables_of_program() -> dict[str, Any]:
    """Return the local variables of the code that called ``subscribe``. They are needed to resolve a string annotation
    that names a local class."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_globals.get("__name__", "").startswith("zyre."):
        frame = frame.f_back
    return {} if frame is None or frame.f_locals is frame.f_globals else dict(frame.f_locals)


def _replaces(reader: Reader, earlier: Reader) -> bool:
    """Whether a notebook's cell, or a reloaded module, has registered the same callback once more."""
    new, old = reader.callback, earlier.callback
    if new is None or old is None or not new.definition.repeats(old.definition):
        return False
    is_same_pattern = reader.pattern == earlier.pattern
    if new.definition.is_distinct:  # another cell may use the same function for a further pattern
        return is_same_pattern or new.function is not old.function
    return is_same_pattern and (new.function == old.function or _is_same_lambda(new.function, old.function))


def _is_same_lambda(one: Any, other: Any) -> bool:
    if not all(inspect.isfunction(each) and each.__closure__ is None for each in (one, other)):
        return False
    return all(
        getattr(one.__code__, key) == getattr(other.__code__, key) for key in ("co_code", "co_consts", "co_names")
    )


def _warn_if_early(runtime: Runtime, reader: Reader) -> None:
    host = runtime.host
    is_early = (
        host.now() < reader.began + _EARLY_STOP_SECONDS
        or host.unadjusted_time() < host.started_at + _EARLY_STOP_SECONDS
    )
    is_intended = host.sending.has_stop_call or runtime.last_messages.reason is not None
    if is_early and not is_intended and not reader.last and reader.callback is not None:
        remedy = "await node.run()" if runtime.is_async else "node.run()"
        _log.warning(_ENDS_AT_ONCE, reader.callback.definition, reader.pattern, remedy)


def _warn_if_never_started(host: Host, definition: str) -> None:
    if host.lifecycle is Lifecycle.NEW:
        _log.warning(_NOT_STARTED, definition)
