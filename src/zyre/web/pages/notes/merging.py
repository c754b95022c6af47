"""Merges the changes that two writers have made to one text. Nothing that either has typed is lost."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator
from difflib import SequenceMatcher
from itertools import accumulate
from typing import Final, NamedTuple

__all__ = ["Edit", "applied", "edits_between", "merged_edits"]

#: The Unicode blocks of scripts without spaces between words: Thai and Lao, Myanmar, Khmer, kana, and Han.
_UNSPACED: Final = "\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff\U00020000-\U0003ffff"
#: Lines, then words within changed lines. Equal letters within changed words are only sought at their ends, because
#: chance makes most others equal. Without spaces, a "word" is a whole clause, so there each character is compared.
_UNITS: Final = (re.compile(r"[^\n]*\n|[^\n]+"), re.compile(r"\w+|\W"), re.compile(f"[^{_UNSPACED}]+|."))
#: Largest product of the numbers of units in two texts that are compared; the time grows with it.
_MOST_PAIRS: Final = 4_000_000


class Edit(NamedTuple):
    """Replaces the characters from ``start`` to ``end`` by ``text``."""

    start: int
    end: int
    text: str


def edits_between(old: str, new: str) -> list[Edit]:
    """Return the edits that make ``new`` of ``old``, in their order."""
    return list(_edits(old, new, 0, 0))


def _common(one: str, other: str) -> int:
    """Return the number of characters with which both texts begin."""
    return bisect_left(range(min(len(one), len(other))), True, key=lambda at: one[: at + 1] != other[: at + 1])


def _edits(old: str, new: str, offset: int, depth: int) -> Iterator[Edit]:
    first = _common(old, new)
    last = _common(old[first:][::-1], new[first:][::-1])
    old, new, offset = old[first : len(old) - last], new[first : len(new) - last], offset + first
    if old and new and depth < len(_UNITS):
        before, after = _UNITS[depth].findall(old), _UNITS[depth].findall(new)
        is_large = len(before) * len(after) > _MOST_PAIRS
        if not (is_large and depth):
            places = [offset, *(offset + length for length in accumulate(map(len, before)))]
            is_space = str.isspace if depth else None
            for kind, start, end, begin, stop in SequenceMatcher(is_space, before, after, is_large).get_opcodes():
                if kind != "equal":
                    yield from _edits("".join(before[start:end]), "".join(after[begin:stop]), places[start], depth + 1)
            return
    if old or new:
        yield Edit(offset, offset + len(old), new)


def applied(text: str, edits: list[Edit]) -> str:
    """Return a text after edits."""
    parts, at = [], 0
    for start, end, new in edits:
        parts += [text[at:start], new]
        at = end
    return "".join([*parts, text[at:]])


def merged_edits(base: str, mine: str, theirs: str, is_repeated: bool = False) -> list[Edit]:
    """Return the edits that bring the changes from ``base`` to ``mine`` into ``theirs``. With ``is_repeated``,
    ``theirs`` may have some of them already."""
    others = edits_between(base, theirs)
    # The parts of the base that the others have kept: start, end, and the distance by which they have moved.
    kept, at, shift = [], 0, 0
    for start, end, text in others:
        kept.append((at, start, shift))
        at, shift = end, shift + len(text) - (end - start)
    kept.append((at, len(base), shift))
    ends, result = [end for _, end, _ in kept], []
    for start, end, text in edits_between(base, mine):
        if is_repeated and any(one.start <= start and end <= one.end and text in one.text for one in others):
            continue
        index = bisect_left(ends, start)  # new text follows the letter that it has followed, so words stay whole
        place = max(start, kept[index][0]) + kept[index][2]
        result.append(Edit(place, place, text))
        for first, last, moved in kept[index : bisect_left(ends, end) + 1]:
            result.append(Edit(max(first, start) + moved, max(max(first, start), min(last, end)) + moved, ""))
    return [edit for edit in result if edit.text or edit.start < edit.end]
