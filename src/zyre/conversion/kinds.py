"""Recognises the classes of other modules without importing those modules."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

__all__ = ["cached_by_type", "derives_from", "is_array", "is_missing", "is_model", "is_secret", "is_written_as_text"]

#: Number of types in each cache. It is bounded, because a program may create classes in a loop.
_CACHED_TYPES: Final = 1024

#: Classes for which ``kind(str(value)) == value``.
_WRITTEN_AS_TEXT: Final = (
    ("uuid", "UUID"),
    ("pathlib", "PurePath"),
    ("decimal", "Decimal"),
    ("ipaddress", "IPv4Address"),
    ("ipaddress", "IPv6Address"),
    ("ipaddress", "IPv4Network"),
    ("ipaddress", "IPv6Network"),
)


def cached_by_type[Result](function: Callable[[Any], Result]) -> Callable[[Any], Result]:
    return lru_cache(_CACHED_TYPES)(function)


def is_written_as_text(kind: object) -> bool:
    return any(derives_from(kind, module, name) for module, name in _WRITTEN_AS_TEXT)


def is_model(kind: object) -> bool:
    """Whether this is a model of pydantic 2."""
    return derives_from(kind, "pydantic.main", "BaseModel") and hasattr(kind, "model_dump")


def is_secret(kind: object) -> bool:
    return any(derives_from(kind, "pydantic.types", name) for name in ("Secret", "SecretStr", "SecretBytes"))


def is_array(kind: object) -> bool:
    return derives_from(kind, "numpy", "ndarray")


def is_missing(kind: type) -> bool:
    """Whether this is the class of ``pandas.NA`` or ``pandas.NaT``."""
    return kind.__name__ in ("NAType", "NaTType") and kind.__module__.startswith("pandas")


def derives_from(kind: object, module: str, name: str) -> bool:
    # If the module is not loaded, the program cannot have one of its classes.
    base = getattr(sys.modules.get(module), name, None)
    return base is not None and isinstance(kind, type) and issubclass(kind, base)
