"""Counts films and episodes for the home page and the terminal.

The patterns for episodes stand only in titles.js, and we read them from there. The page cannot ask us instead, because
it also shows kept films while the computer is away.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cache, lru_cache
from pathlib import Path
from typing import Final

from zyre.support.plain_text import counted

__all__ = ["count_text", "is_episode"]

#: Number of names for which the answer is cached, because the home page asks every second.
_MAX_CACHED_NAMES: Final = 1 << 16


@cache
def _series_patterns() -> list[re.Pattern[str]]:
    script = Path(__file__).with_name("titles.js").read_text(encoding="utf-8")
    table = script.partition("const SERIES = {")[2].partition("\n};")[0]
    return [re.compile(source, re.IGNORECASE) for source in re.findall(r" /(?!\*)(.+)/i,\n", f"{table}\n")]


@lru_cache(_MAX_CACHED_NAMES)
def is_episode(name: str) -> bool:
    """Whether the film with this path is part of a series."""
    return any(pattern.search(name) for pattern in _series_patterns())


def count_text(names: Sequence[str]) -> str:
    """Return a text such as "3 films, 4 episodes", or "" for no names."""
    episodes = sum(map(is_episode, names))
    counts = {"film": len(names) - episodes, "episode": episodes}
    return ", ".join(counted(count, noun) for noun, count in counts.items() if count)
