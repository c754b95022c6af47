"""Makes texts from other machines safe for a terminal, and converts any object to text without an exception.

Text is escaped with ``safe`` only at the places where it is output: the terminal, the log, and the messages of
exceptions. All other code passes text on unchanged.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

__all__ = ["SafeText", "counted", "safe", "safe_join", "safe_json", "text_of"]

#: The characters that ``safe`` escapes: those that control a terminal, end a line, change the direction of the
#: surrounding text, or cannot be encoded. We do not escape everything that ``str.isprintable`` rejects, because that
#: includes ordinary characters: Japanese and French spaces, and the joiners in emoji and Persian words.
_KEPT_BY_JSON: Final = "\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069"
_CONTROLS: Final = f"[\0-\x1f{_KEPT_BY_JSON}\ud800-\udfff]"


class SafeText(str):
    """A string with line breaks or colour codes that zyre itself has added, so ``safe`` leaves it unchanged. Any string
    operation on it returns a plain str, which is escaped again.
    """


def counted(count: int, noun: str) -> str:
    """A number with its noun, such as ``1 file`` or ``1,200 files``."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


def safe(text: str) -> str:
    """Replace control characters, which terminals would execute, and line breaks, which could forge a message."""
    if text.isprintable() or isinstance(text, SafeText):
        return text
    return re.sub(_CONTROLS, _escape, text)


def _escape(found: re.Match[str]) -> str:
    return found[0].encode("unicode_escape").decode()


def safe_join(parts: Iterable[str], separator: str = "\n") -> SafeText:
    """Escape each part, and join the parts with ``separator``. The result is a SafeText, so the separator is not
    escaped later.
    """
    return SafeText(separator.join(map(safe, parts)))


def safe_json(text: str) -> bytes:
    """Encode JSON text as UTF-8, as RFC 8259 requires. Characters that could control a terminal are replaced by JSON
    escapes, which does not change the decoded values.
    """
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
