"""Counts films and episodes for the home page and the terminal. ``isOfSeries`` in titles.js has the same rules."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache
from pathlib import PurePosixPath
from typing import Final

from zyre.support.plain_text import counted

__all__ = ["count_text", "is_episode"]

_WITH_SEASON: Final = re.compile(r"(?:^|[ (\[-])(?:S\d{1,2} ?E\d{1,3}(?:-?E\d{1,3})?|\d{1,2}x\d\d)(?![a-z\d])", re.I)
_NUMBERED: Final = re.compile(
    r"(?:^|[ (\[-])(?:episode|episodio|episódio|épisode|folge|ep|e) ?\d{1,4}(?![a-z\d])", re.I
)
_SEASON: Final = re.compile(r"(?:season|series|staffel|saison|temporada|s)[ ._]?\d+", re.I)
_YEAR: Final = re.compile(r"\b(?:19|20)\d\d\b")
#: Number of names for which the answer is cached, because the home page asks every second.
_MAX_CACHED_NAMES: Final = 1 << 16


@lru_cache(_MAX_CACHED_NAMES)
def is_episode(name: str) -> bool:
    """Whether the film with this path is part of a series."""
    path = PurePosixPath(name)
    words = re.sub(r"[._]", " ", path.stem)
    is_numbered = _NUMBERED.search(words) and not _YEAR.search(words)
    return bool(_WITH_SEASON.search(words) or _SEASON.fullmatch(path.parent.name) or is_numbered)


def count_text(names: Sequence[str]) -> str:
    """Return a text such as "3 films, 4 episodes", or "" for no names."""
    episodes = sum(map(is_episode, names))
    counts = {"film": len(names) - episodes, "episode": episodes}
    return ", ".join(counted(count, noun) for noun, count in counts.items() if count)
