"""Computes the version of a replica's method: a checksum of its source, and of the program's code that it uses.

After a crash, a member runs the calls since the last snapshot again. If the program was edited in between, they could
change the object in another way than their callers were told. So each call records the version of its method.
"""

from __future__ import annotations

import inspect
import re
import sys
import zlib
from collections.abc import Iterator
from contextlib import suppress
from types import FunctionType, ModuleType
from typing import Any, Final

from zyre.conversion import UnsendableValue, to_frames
from zyre.support.system.libraries import is_library

__all__ = ["version_of"]

#: A name with its attributes, such as ``self.price``, ``super().order`` or ``rules.TAX``.
_DOTTED_NAME: Final = re.compile(r"\w+(?:\(\))?(?:\.\w+)*")


def version_of(kind: type, method: str) -> int:
    """Return the version of a method, or 0 if its source is unknown. It covers the members, functions, classes and
    upper-case constants that the source names, directly or through one another. Libraries are left out."""
    parts, text = list(_members(kind, method)), ""
    for part in parts:
        if isinstance(part, bytes):
            text += part.hex()
            continue
        with suppress(OSError, TypeError):  # it was typed at a prompt
            text += (source := inspect.getsource(part))
            known = vars(sys.modules[part.__module__]) if part.__module__ in sys.modules else {}
            for dotted in sorted(set(_DOTTED_NAME.findall(source))):
                parts += [one for one in _named(dotted, known, kind) if one not in parts]
    return zlib.crc32("".join(text.split()).encode())


def _members(kind: type, name: str) -> Iterator[Any]:
    for base in kind.__mro__:
        if name in vars(base):
            yield from _parts_of(name, vars(base)[name], kind)


def _named(dotted: str, known: dict[str, Any], kind: type) -> Iterator[Any]:
    name, *attributes = dotted.split(".")
    if name in ("self", "super()", kind.__name__):
        yield from _members(kind, attributes[0]) if attributes else ()
        return
    value = known.get(name := name.removesuffix("()"))
    while attributes and isinstance(value, ModuleType) and not is_library(value.__name__, kind.__module__):
        value = vars(value).get(name := attributes.pop(0))
    if value is not None and not any(value is base for base in kind.__mro__):
        yield from _parts_of(name, value, kind)


def _parts_of(name: str, value: Any, kind: type) -> Iterator[Any]:
    """Yield a function or class of the program, or the bytes of a constant."""
    if isinstance(value, (property, classmethod, staticmethod)):
        value = value.fget if isinstance(value, property) else value.__func__
    if callable(value):
        value = inspect.unwrap(value)
    if isinstance(value, (FunctionType, type)):
        if not is_library(value.__module__, kind.__module__):
            yield value
    elif name.isupper():
        with suppress(UnsendableValue):
            yield name.encode() + to_frames(value)[0]
