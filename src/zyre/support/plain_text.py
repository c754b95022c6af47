"""Makes texts from other machines safe for a terminal, and converts any object to text without an exception."""

from __future__ import annotations

import re
from typing import Final

__all__ = ["counted", "safe", "safe_lines", "text_of"]

#: Characters that control a terminal, end a line, reverse the text around them, or cannot be encoded. Many others that
#: Python calls unprintable are ordinary: Japanese and French spaces, and the joiners of emoji and Persian words.
_CONTROLS: Final = re.compile("[\0-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]")


def counted(count: int, noun: str) -> str:
    """A number with its noun, such as ``1 file`` or ``1,200 files``."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


def safe(text: str) -> str:
    """Replace control characters in a text from another machine, because terminals would execute them."""
    if text.isprintable():
        return text
    return _CONTROLS.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def safe_lines(text: str) -> str:
    """Like ``safe`` for a text of several lines: keep the line ends."""
    return "\n".join(map(safe, text.split("\n")))


def text_of(value: object) -> str:
    """Return ``str(value)`` for a value from the application, such as an exception. If ``str`` raises an exception,
    return a text that names its type."""
    try:
        return str(value)
    except (Exception, SystemExit) as error:
        return f"(the text cannot be shown: {type(error).__name__})"
