"""Patterns for names, such as ``cam*``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from fnmatch import fnmatchcase, translate
from typing import Final
from unicodedata import normalize

__all__ = [
    "FOLDER_PREFIX", "group_selector", "has_wildcard", "is_own_group", "matches", "selects_group", "with_our_wildcards",
]  # fmt: skip

#: The groups that zyre uses for itself begin with this, such as ``zyre.clock``.
_OWN_PREFIX: Final = "zyre."
#: The group of a shared folder is this prefix, followed by the folder's name.
FOLDER_PREFIX: Final = "zyre.share/"
#: A wildcard of MQTT or NATS, which is a whole part of a name.
_FOREIGN_WILDCARD: Final = r"(?<![^/.])[+#>](?![^/.])"


def has_wildcard(pattern: str) -> bool:
    """Whether a pattern can match other names than itself."""
    return "*" in pattern or "?" in pattern or "]" in pattern.partition("[")[2]


def with_our_wildcards(pattern: str) -> str:
    """Replace the wildcards of MQTT or NATS (``+``, ``#``, ``>``) by ``*``, so that a warning can suggest the right
    pattern. Other patterns are returned unchanged.
    """
    return re.sub(_FOREIGN_WILDCARD, "*", pattern)


def is_own_group(group: str) -> bool:
    """Whether zyre uses a group for itself. No wildcard selects such a group."""
    return group.startswith(_OWN_PREFIX)


def selects_group(pattern: str, group: str) -> bool:
    """Whether a subscription to ``pattern`` gets the shouts to a group."""
    return group == pattern or (has_wildcard(pattern) and not is_own_group(group) and matches(group, (pattern,)))


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Whether a name equals one of the patterns, or fits one.

    A name may itself contain wildcard characters, so equality is tested first: ``Lab [A]`` matches itself. Names and
    patterns are compared in Unicode NFC, because macOS writes accents in decomposed form, unlike most keyboards.
    """
    if name.isascii():
        return any(name == pattern or fnmatchcase(name, pattern) for pattern in patterns)
    name = normalize("NFC", name)
    return any(name == pattern or fnmatchcase(name, pattern) for pattern in map(_composed, patterns))


def group_selector(patterns: Iterable[str]) -> Callable[[str], bool]:
    """Return a function that tests whether a group matches one of a peer's patterns, by the same rules as ``matches``.
    zyre's internal groups never match.

    The patterns are compiled here rather than by ``fnmatchcase``, because a peer could fill the large cache of
    ``fnmatch`` with its patterns.
    """
    names = frozenset(map(_composed, patterns))
    expression = re.compile("|".join(map(translate, sorted(names))))

    def selects(group: str) -> bool:
        name = _composed(group)
        return not is_own_group(group) and (name in names or expression.match(name) is not None)

    return selects


def _composed(pattern: str) -> str:
    return normalize("NFC", pattern)
