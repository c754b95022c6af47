"""Patterns for names, such as ``cam*``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from fnmatch import fnmatchcase, translate
from typing import Final
from unicodedata import normalize

__all__ = ["group_selector", "has_wildcard", "is_own_group", "matches", "selects_group", "with_our_wildcards"]

#: The groups that zyre uses for itself begin with this, such as ``zyre.clock``.
_OWN_PREFIX: Final = "zyre."
#: A wildcard of MQTT or NATS, which is a whole part of a name.
_FOREIGN_WILDCARD: Final = r"(?<![^/.])[+#>](?![^/.])"


def has_wildcard(pattern: str) -> bool:
    """Whether a pattern can match other names than itself."""
    return "*" in pattern or "?" in pattern or "]" in pattern.partition("[")[2]


def with_our_wildcards(pattern: str) -> str:
    """Translate a pattern of MQTT or NATS, for a warning. Other patterns stay as they are."""
    return re.sub(_FOREIGN_WILDCARD, "*", pattern)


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


def group_selector(patterns: Iterable[str]) -> Callable[[str], bool]:
    """Return a function that tells whether one of a peer's patterns matches a group, by the rule of ``matches``. It
    leaves out zyre's own groups. The patterns do not pass the large cache of ``fnmatch``, which a peer could fill."""
    names = frozenset(map(_composed, patterns))
    expression = re.compile("|".join(map(translate, sorted(names))))

    def selects(group: str) -> bool:
        name = _composed(group)
        return not is_own_group(group) and (name in names or expression.match(name) is not None)

    return selects


def _composed(pattern: str) -> str:
    return normalize("NFC", pattern)
