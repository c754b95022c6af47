"""The header that lists a node's functions, the arguments of a call, and the descriptions of functions.

Specified in docs/reference/protocol/wire-functions.md.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from zyre.conversion import from_frames
from zyre.errors import InvalidName
from zyre.valid_names import check_text

__all__ = [
    "DESCRIBE",
    "HEADER",
    "KIND",
    "OBJECTS_HEADER",
    "WRONG_ARGUMENTS",
    "Description",
    "Offer",
    "StubNames",
    "check_function",
    "decode_names",
    "encode_names",
    "pack_arguments",
    "unpack_arguments",
]

#: Has the names of a node's functions, separated by spaces. It is an ordinary header, so that it crosses bridges.
HEADER: Final = "X-FUNCTIONS"
#: Has those names of ``HEADER`` that belong to objects. Bridges hide it from strangers because it begins like that one.
OBJECTS_HEADER: Final = "X-FUNCTIONS-OBJECTS"
#: The service that describes the functions of a node.
DESCRIBE: Final = "zyre.functions"
#: The ``kind`` of the FAULT message for a call with invalid arguments. Other kinds are names of exception classes. This
#: one has a space, so it cannot be confused with an exception from a call that the function itself has made.
WRONG_ARGUMENTS: Final = "wrong arguments"
#: The kind of item that a function is; see ``zyre.services.trust``.
KIND: Final = "function"


class Description(NamedTuple):
    """A function, as its provider describes it."""

    name: str
    """For a member of an object: the object's name, a space, and the member's name."""
    signature: str
    """Such as ``(to: Pose, speed: float = 1.0) -> float``."""
    doc: str
    is_stream: bool
    parameters: list[dict[str, str]]
    """The ``name``, ``kind`` and ``type`` of each parameter. The kinds are the names in ``inspect.Parameter``."""


class Offer(NamedTuple):
    """The functions of a node, and the names of its other services."""

    functions: list[Description]
    services: list[str]


class StubNames(NamedTuple):
    """The second frame of a call through a stub, or with ``raises``."""

    positional: list[str]
    """The stub's names for the positional arguments, without those that ``*args`` takes."""
    defaults: list[str]
    """The parameters that the caller has left out. Their arguments are the stub's defaults."""
    raises: tuple[str, ...] = ()
    """The classes of exceptions that the caller expects."""


def encode_names(names: StubNames) -> bytes:
    return json.dumps(names if names.raises else names[:2], separators=(",", ":")).encode()


def decode_names(frame: bytes | None) -> StubNames:
    """Raises WrongValue."""
    names: StubNames = StubNames([], []) if frame is None else from_frames((frame,), StubNames, "the second frame")
    return names


def check_function(name: object) -> str:
    """Return ``name`` if a function can have it. Raises InvalidName."""
    text = check_text("function", name)
    if text.split() != [text] or text == DESCRIBE:
        raise InvalidName("function", name, f"must have no spaces, and must not be {DESCRIBE!r}")
    return text


def pack_arguments(args: tuple[object, ...], kwargs: Mapping[str, object]) -> object:
    """Combine the arguments of a call into one value: a list if all are positional, otherwise a dict in which the
    positional arguments have the keys "0", "1" and so on."""
    if not kwargs:
        return list(args)
    return {**{str(position): value for position, value in enumerate(args)}, **kwargs}


def unpack_arguments(value: object) -> tuple[list[Any], dict[str, Any]]:
    """Return the arguments by position and those by name. Raises TypeError."""
    if type(value) is list:
        return value, {}
    if not isinstance(value, dict) or not all(isinstance(key, str) for key in value):
        raise TypeError('the arguments must be a JSON array such as [1, 2], or an object such as {"x": 1, "y": 2}')
    args: list[Any] = []
    while (key := str(len(args))) in value:
        args.append(value.pop(key))
    return args, value
