"""Patterns for names, such as ``cam*``."""

from __future__ import annotations

from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Final
from unicodedata import normalize

__all__ = ["has_wildcard", "is_own_group", "matches", "selects_group"]

#: The groups that zyre uses for itself begin with this, such as ``zyre.clock``.
_OWN_PREFIX: Final = "zyre."


def has_wildcard(pattern: str) -> bool:
    """Whether a pattern can match other names than itself."""
    return "*" in pattern or "?" in pattern or "]" in pattern.partition("[")[2]


def is_own_group(group: str) -> bool:
    """Whether zyre uses a group for itself. No wildcard selects such a group."""
    return group.startswith(_OWN_PREFIX)


def selects_group(pattern: str, group: str) -> bool:
    """Whether a subscription to ``pattern`` gets the shouts to a group."""
    return group == pattern or (has_wildcard(pattern) and not is_own_group(group) and matches(group, (pattern,)))


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Whether a name equals one of the patterns, or fits one.

    Names may contain the characters of patterns, so ``Lab [A]`` matches itself. Accents match in both forms that
    Unicode has for them, because Macs write another one than most keyboards.
    """
    if name.isascii():
        return any(name == pattern or fnmatchcase(name, pattern) for pattern in patterns)
    name = normalize("NFC", name)
    return any(name == pattern or fnmatchcase(name, pattern) for pattern in map(_composed, patterns))


def _composed(pattern: str) -> str:
    return normalize("NFC", pattern)
