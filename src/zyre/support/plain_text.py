"""Makes texts from other machines safe for a terminal, and converts any object to text without an exception.

Only outlets call ``safe``: the terminal, the log, and the texts of exceptions. Other code passes texts as they are.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

__all__ = ["SafeText", "command_below", "counted", "safe", "safe_join", "safe_json", "text_of"]

#: Characters that control a terminal, end a line, reverse the text around them, or cannot be encoded. Many others that
#: Python calls unprintable are ordinary: Japanese and French spaces, and the joiners of emoji and Persian words.
_KEPT_BY_JSON: Final = "\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069"
_CONTROLS: Final = f"[\0-\x1f{_KEPT_BY_JSON}\ud800-\udfff]"

_own_commands: Final[set[str]] = set()


class SafeText(str):
    """A text with line breaks and colours from zyre, which ``safe`` keeps. Any change gives a plain str."""


def counted(count: int, noun: str) -> str:
    """A number with its noun, such as ``1 file`` or ``1,200 files``."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


def safe(text: str) -> str:
    """Replace control characters, which terminals would execute, and line breaks, which could forge a message."""
    if text.isprintable() or isinstance(text, SafeText):
        return text
    message, _, last = text.rpartition("\n")
    if last in _own_commands:
        return f"{re.sub(_CONTROLS, _escape, message)}\n{last}"
    return re.sub(_CONTROLS, _escape, text)


def _escape(found: re.Match[str]) -> str:
    return found[0].encode("unicode_escape").decode()


def safe_join(parts: Iterable[str], separator: str = "\n") -> SafeText:
    """Join texts with a separator that outlets keep."""
    return SafeText(separator.join(map(safe, parts)))


def command_below(command: str) -> str:
    """The end of a message: an indented line, which ``safe`` keeps. Only for the few commands that no peer affects."""
    _own_commands.add(line := f"    {safe(command)}")
    return f"\n{line}"


def safe_json(text: str) -> bytes:
    """JSON in UTF-8, as RFC 8259 requires. Control characters become escapes of JSON, so the values stay the same."""
    if not text.isascii() or "\x7f" in text:
        text = re.sub(f"[{_KEPT_BY_JSON}]", lambda found: f"\\u{ord(found[0]):04x}", text)
    return text.encode("utf-8", "replace")


def text_of(value: object) -> str:
    """Return ``str(value)`` for a value from the application, such as an exception. If ``str`` raises an exception,
    return a text that names its type."""
    try:
        return str(value)
    except (Exception, SystemExit) as error:
        return f"(the text cannot be shown: {type(error).__name__})"
