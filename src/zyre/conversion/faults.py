"""The errors of conversion. Each names the path of the faulty part, such as ``value.rooms[2].celsius``."""

from __future__ import annotations

import re
from typing import Final

from zyre.conversion.arrays.layout import MAX_JSON_BYTES
from zyre.errors import InvalidPayload, PayloadError

__all__ = [
    "SECRET",
    "TOO_DEEP",
    "AmbiguousUnion",
    "Fault",
    "UnsendableValue",
    "WrongValue",
    "mismatch",
    "refusal",
    "shorten",
    "step_to",
    "too_large",
    "type_name",
]

TOO_DEEP: Final = "is nested too deeply, or contains itself"
SECRET: Final = (
    "is a secret, and pages or strangers may receive it: to send it all the same, put .get_secret_value() into a str"
)

#: Maximum length of a key or string in an error message. A peer chooses these texts, and could make them huge.
_MAX_SHOWN_CHARS: Final = 40
_MAX_PATH_CHARS: Final = 200
_MAX_REASON_CHARS: Final = 300


class UnsendableValue(InvalidPayload):
    """The part of a value at ``path`` cannot be sent."""

    def __init__(self, path: str, problem: str) -> None:
        super().__init__("json", 0, f"{path} {problem}")
        self.args = (path, problem)
        self.path = path

    def __str__(self) -> str:
        return self.why


class WrongValue(PayloadError):
    """A received value does not fit its annotation at ``path``, or the frame holds no value. The message does not name
    the sender; the code that catches the exception adds that."""

    def __init__(self, path: str, problem: str) -> None:
        super().__init__("json", 0, None, f"{path} {problem}")
        self.args = (path, problem)
        self.path = path

    def __str__(self) -> str:
        return self.why


class AmbiguousUnion(TypeError):
    """Two members of a union cannot be told apart. Programs get this as the cause of InvalidType."""

    def __init__(self, one: str, other: str, remedy: str = "use only one of them") -> None:
        super().__init__(f"{one} and {other} look the same in a message; {remedy}")


class Fault(ValueError):
    """A problem somewhere inside a value. As the exception propagates, each enclosing container prepends its index or
    key to the path. It is a ValueError, so that msgspec adds its own part of the path."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem)
        self.problem = problem
        self._path = ""

    def within(self, step: str) -> Fault:
        self._path = step + self._path
        return self

    def path_from(self, name: str) -> str:
        return shorten(name + self._path, _MAX_PATH_CHARS)


def mismatch(expected: str, found: object) -> Fault:
    return Fault(f"must be {expected}, not {_describe(found)}")


def too_large(size: int) -> Fault:
    return Fault(
        f"has at least {size:,} bytes of JSON, but the limit is {MAX_JSON_BYTES:,}: "
        "send long lists as arrays, and long texts as bytes"
    )


def refusal(kind: type, reason: object) -> Fault:
    """The fault for data that the code of a class has refused, such as its ``__post_init__``."""
    return Fault(f"is refused by {kind.__name__}: {shorten(str(reason), _MAX_REASON_CHARS)}")


def step_to(key: object) -> str:
    """The step of a path that leads to an element of a list or dict."""
    return f"[{shorten(key)!r}]" if isinstance(key, str) else f"[{key!r}]"


def shorten(text: str, limit: int = _MAX_SHOWN_CHARS) -> str:
    return text if len(text) <= limit else f"{text[:limit]}..."


def type_name(annotation: object) -> str:
    """An annotation as a program would write it, without the names of modules."""
    if annotation is type(None):
        return "None"
    if isinstance(annotation, type):
        return annotation.__name__
    return re.sub(r"(?<!')\b(?:\w+\.|<locals>\.)+(?=[A-Za-z_<])", "", repr(annotation)).replace("<locals>.", "")


def _describe(found: object) -> str:
    if isinstance(found, str):
        return f"the text {shorten(found)!r}"
    if found is None or isinstance(found, (int, float)):
        return shorten(repr(found))
    if isinstance(found, list):
        return f"a list of length {len(found)}"
    if hasattr(found, "dtype"):
        return f"an array of {shorten(str(found.dtype))}"
    return "bytes" if isinstance(found, bytes) else f"a {type(found).__name__}"
