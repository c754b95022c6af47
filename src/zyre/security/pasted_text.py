"""Undoes what chats and word processors do to a secret, so that secrets that look the same are the same."""

from __future__ import annotations

import unicodedata
from typing import Final

__all__ = ["TYPED_PUNCTUATION", "as_typed"]

#: The quotes, dashes and dots that word processors and phones put in place of typed ones. Keys are derived
#: from the result, so a change of this table would change them.
TYPED_PUNCTUATION: Final = str.maketrans(
    dict.fromkeys("\u2018\u2019\u201a\u201b\u2032\u02bc\u00b4", "'")
    | dict.fromkeys("\u201c\u201d\u201e\u201f\u2033\u00ab\u00bb", '"')
    | dict.fromkeys("\u2010\u2011\u2012\u2013\u2212", "-")
    | {"\u2014": "--", "\u2026": "..."}
)
#: Marks without a shape that are not in Unicode's category Cf: the grapheme joiner and the variation selectors.
_BLANK_MARKS: Final = frozenset(map(chr, (0x034F, *range(0xFE00, 0xFE10))))


def as_typed(secret: str) -> str:
    """Return a secret without invisible characters, and with plain spaces and punctuation."""
    shown = (char for char in secret if unicodedata.category(char) != "Cf" and char not in _BLANK_MARKS)
    spaced = "".join(" " if unicodedata.category(char) in ("Zs", "Zl", "Zp") else char for char in shown)
    return unicodedata.normalize("NFC", spaced.translate(TYPED_PUNCTUATION)).strip()
