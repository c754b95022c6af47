"""Text for terminals with another encoding than UTF-8."""

from __future__ import annotations

import codecs
import sys
from typing import Final

__all__ = ["SUBSTITUTE", "as_shown"]

#: The name of an error handler for encoding. It escapes all characters but the punctuation of zyre's own texts.
SUBSTITUTE: Final = "zyre.substitute"
_PUNCTUATION: Final = str.maketrans({"…": "...", "\u201c": '"', "\u201d": '"'})


def _substitute(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    lacking = error.object[error.start : error.end]
    return lacking.translate(_PUNCTUATION).encode("ascii", "backslashreplace").decode(), error.end


codecs.register_error(SUBSTITUTE, _substitute)


def as_shown(text: str) -> str:
    """Replace the characters that standard output cannot encode."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
    return text if text.isascii() else text.encode(encoding, SUBSTITUTE).decode(encoding)
