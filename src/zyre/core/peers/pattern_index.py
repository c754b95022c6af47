"""Finds the patterns that match a group, in a time that hardly depends on the number of patterns.

A group can match a pattern only if its name contains each *literal* of the pattern: each text between two wildcards. So
a pattern is filed under one of its literals, and a search tests only the patterns under the substrings of the name.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from fnmatch import translate
from functools import lru_cache
from typing import Final
from unicodedata import normalize

from zyre.support.patterns import is_own_group

__all__ = ["PatternIndex"]

_WILDCARD: Final = r"[*?]|\[!?\]?[^\]]*\]"


class PatternIndex:
    """A set of patterns. They match by the rules of ``support.patterns.matches``, and never match zyre's own groups."""

    __slots__ = ("_by_literal", "_lengths", "_literal_of")

    def __init__(self, patterns: Iterable[str] = ()) -> None:
        self._literal_of: dict[str, str] = {}
        self._by_literal: dict[str, dict[str, tuple[str, ...]]] = {}
        """The patterns that are filed under each literal, each with all of its literals."""
        self._lengths: dict[int, int] = {}
        """How many keys of ``_by_literal`` have each length."""
        for pattern in patterns:
            self.add(pattern)

    def __len__(self) -> int:
        return len(self._literal_of)

    def __contains__(self, pattern: object) -> bool:
        return pattern in self._literal_of

    def add(self, pattern: str) -> None:
        if pattern in self._literal_of:
            return
        literals = tuple(filter(None, re.split(_WILDCARD, normalize("NFC", pattern))))
        # Choose the rarest literal, so that patterns such as "devices/*/sensor7" do not all end up under "devices/".
        literal = min(literals, key=lambda one: (len(self._by_literal.get(one, ())), -len(one)), default="")
        if literal not in self._by_literal:
            self._by_literal[literal] = {}
            self._lengths[len(literal)] = self._lengths.get(len(literal), 0) + 1
        self._by_literal[literal][pattern] = literals
        self._literal_of[pattern] = literal

    def discard(self, pattern: str) -> None:
        if (literal := self._literal_of.pop(pattern, None)) is None:
            return
        del self._by_literal[literal][pattern]
        if not self._by_literal[literal]:
            del self._by_literal[literal]
            self._lengths[len(literal)] -= 1
            if not self._lengths[len(literal)]:
                del self._lengths[len(literal)]

    def matching(self, group: str) -> list[str]:
        """The patterns that match a group."""
        name = normalize("NFC", group)
        return [pattern for pattern in self._candidates(name) if _matches(name, pattern)]

    def selects(self, group: str, max_tests: int | None = None) -> bool:
        """Whether a pattern matches a group. If the answer needs tests of more than ``max_tests`` patterns, the result
        is True."""
        name = normalize("NFC", group)
        return any(tests == max_tests or _matches(name, one) for tests, one in enumerate(self._candidates(name)))

    def _candidates(self, name: str) -> Iterator[str]:
        """The patterns that may match, because the name contains all of their literals."""
        if is_own_group(name):
            return
        parts = (name[start : start + length] for length in self._lengths for start in range(len(name) - length + 1))
        for literal in dict.fromkeys(filter(self._by_literal.__contains__, parts)):
            for pattern, literals in self._by_literal[literal].items():
                if all(map(name.__contains__, literals)):
                    yield pattern


def _matches(name: str, pattern: str) -> bool:
    pattern = normalize("NFC", pattern)
    return name == pattern or _compiled(pattern).match(name) is not None


# ``fnmatchcase`` is not used, because a peer could fill its much larger cache.
@lru_cache(maxsize=1024)
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(translate(pattern))
