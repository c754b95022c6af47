"""Defines the *words* of the notes, which a merge never splits or joins. history.js has the same definition.

A word reaches from one space to the next, so "10:30" and "3.50" are one word each. So is a number with grouped digits,
such as "1 000". In Chinese and Japanese, a word also ends at punctuation, and where hiragana begin or end.

If a text is put together from the pieces of several writers, a *seam* is placed between the pieces. It is invisible,
unless two words touch at it. Then it becomes a space.
"""

from __future__ import annotations

import re
from typing import Final

__all__ = ["SEAM", "TOUCHING_WORDS", "WORD", "without_seams"]

#: The notes never contain this character.
SEAM: Final = "\0"

_HIRAGANA: Final = "[\u3041-\u309f]"
_PUNCTUATION: Final = "\u3001\u3002\uff01\uff0c\uff1b\uff1f"
#: Any other character of a word, including the non-breaking spaces.
_LETTER: Final = f"[^\0\t-\r \u3000\u3041-\u309f{_PUNCTUATION}]"
_GROUP_SEPARATOR: Final = "[ \uff0c]"
_DIGIT_GROUP: Final = "[0-9]{3}(?![0-9])"

#: Matches a word, or one character between words.
WORD: Final = re.compile(f"(?s){_HIRAGANA}+|(?:{_LETTER}++|(?<=[0-9]){_GROUP_SEPARATOR}(?={_DIGIT_GROUP}))+|.")
#: These match the seams that need a space after them, and must be applied in this order. So "200" and "150" get two
#: spaces, because "200 150" would be one number. Each pattern begins with the seam, which makes the search fast.
TOUCHING_WORDS: Final = (
    re.compile(f"\0(?:(?<={_LETTER}\0)\0*(?={_LETTER})|(?<={_HIRAGANA}\0)\0*(?={_HIRAGANA}))"),
    re.compile(
        f"\0(?:(?<=[0-9]\0)\0*(?={_GROUP_SEPARATOR}\0*{_DIGIT_GROUP})"
        f"|(?<=[0-9]{_GROUP_SEPARATOR}\0)\0*(?={_DIGIT_GROUP}))"
    ),
)


def without_seams(text: str) -> str:
    """Return a text as people see it."""
    for pattern in TOUCHING_WORDS:
        text = pattern.sub(r"\g<0> ", text)
    return text.replace(SEAM, "")
