"""Matches paths against the patterns of an ignore file, whatever its syntax."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final, NamedTuple

from zyre.security.pasted_text import TYPED_PUNCTUATION
from zyre.share.ignoring.ignore_lines import Line

__all__ = ["Pattern", "Patterns", "loose_pattern", "loosely"]

#: Editors and phones replace quotes and hyphens by typographic ones, both in patterns and in file names. This table
#: converts them back before a comparison. A long dash stays one character, so that "?" still matches it, and a double
#: prime equals two single ones.
_PLAIN_PUNCTUATION: Final = TYPED_PUNCTUATION | str.maketrans({"\u2014": "-", "\u2033": "''"})
_ANY_FOLDER: Final = "(?:.*/)?"


class Pattern(NamedTuple):
    """The meaning of a line."""

    line: Line
    expression: str
    """A regular expression for a whole path, without a final "/"."""
    is_exception: bool = False
    """Whether the line shares the paths that it matches."""
    is_anchored: bool = True
    """If False, any folders may precede the expression."""
    is_for_folders: bool = False
    has_exceptions: bool = False
    """Whether another line may share files within a folder that this line excludes."""


class Patterns:
    """Patterns in the order of their rank. ``spell`` converts a path to the form that their expressions expect."""

    def __init__(self, patterns: Iterable[Pattern], spell: Callable[[str], str] = str) -> None:
        self.all = list(patterns)
        self._spell = spell
        self._each = [_compile([pattern]) for pattern in self.all]
        self._any = _compile(self.all)
        """Rules out most paths much faster than trying each pattern."""

    def find(self, path: str) -> Pattern | None:
        """Return the first pattern that matches a path, or None. The path of a folder ends with "/"."""
        text = self._spell(path.removesuffix("/"))
        if self._any.fullmatch(text):
            for pattern, expression in zip(self.all, self._each, strict=True):
                if expression.fullmatch(text) and (path.endswith("/") or not pattern.is_for_folders):
                    return pattern
        return None


def _compile(patterns: list[Pattern]) -> re.Pattern[str]:
    anchored = [pattern.expression for pattern in patterns if pattern.is_anchored]
    others = "|".join(pattern.expression for pattern in patterns if not pattern.is_anchored) or "(?!)"
    return re.compile("|".join((*anchored, f"{_ANY_FOLDER}(?:{others})")), re.DOTALL)


def loose_pattern(line: Line, translate: Callable[[Line, Callable[[str], str]], Pattern]) -> Pattern | None:
    """Translate a line for paths that ``loosely`` has converted. Tabs and other white space at its end do not count.

    Returns None if the conversion makes the line invalid. For example, it turns a wide bracket into a plain one.
    """
    with suppress(ValueError, re.error):
        pattern = translate(line, lambda text: re.sub(r"(?<![\\\s])\s+\Z", "", loosely(text)))
        re.compile(pattern.expression)
        return pattern
    return None


def loosely(text: str) -> str:
    """Return a pattern or a path without accents and typographic punctuation, and in lower case."""
    if text.isascii():
        return text.lower()
    letters = unicodedata.normalize("NFKD", text.translate(_PLAIN_PUNCTUATION))
    return "".join(letter for letter in letters if not unicodedata.combining(letter)).casefold()
