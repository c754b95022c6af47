"""A three-way merge for the changes that two writers have made to one text.

It reports no conflicts: whatever either writer has inserted is kept. It works on whole words, so if both writers change
one word, the result has both versions, and never a mixture. The differences come from ``difflib.SequenceMatcher``.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import accumulate
from typing import Final, NamedTuple

from zyre.web.pages.notes.words import SEAM, WORD, without_seams

__all__ = ["Edit", "applied", "edits_between", "merged_edits"]

#: The units in which texts are compared, from coarse to fine: lines, sentences within changed lines, and words within
#: changed sentences. Lines and sentences end between two words.
_UNITS: Final = (re.compile(r"[^\n]*\n|[^\n]+"), re.compile(r"(?s).*?(?:[.!?] |[\n\u3002])|.+"), WORD)
#: The time for comparing two texts grows with the product of their numbers of units. Above this product, lines and
#: sentences are compared with a faster heuristic, and words are not compared at all.
_MAX_COMPARED_PAIRS: Final = 4_000_000


class Edit(NamedTuple):
    """Replaces the characters from ``start`` to ``end`` by ``text``."""

    start: int
    end: int
    text: str


def edits_between(old: str, new: str) -> list[Edit]:
    """Return the edits that turn ``old`` into ``new``, ordered by position. They leave out the unchanged beginning and
    end of a word, so that a cursor in the word stays in its place."""
    return [_narrowed(old, edit) for edit in _word_edits(old, new)]


def _narrowed(old: str, edit: Edit) -> Edit:
    first, last = _common_ends(old[edit.start : edit.end], edit.text)
    return Edit(edit.start + first, edit.end - last, edit.text[first : len(edit.text) - last])


def _common_ends(one: Sequence[str], other: Sequence[str]) -> tuple[int, int]:
    """Return the lengths of the common prefix, and of the common suffix of the rest."""
    first = _common(one, other)
    return first, _common(one[first:][::-1], other[first:][::-1])


def _common(one: Sequence[str], other: Sequence[str]) -> int:
    return bisect_left(range(min(len(one), len(other))), True, key=lambda at: one[: at + 1] != other[: at + 1])


def _word_edits(old: str, new: str, offset: int = 0, depth: int = 0) -> Iterator[Edit]:
    """Yield the edits that turn ``old`` into ``new``. Each removes and inserts whole words."""
    if old == new:
        return
    if not old or not new or depth == len(_UNITS):
        yield Edit(offset, offset + len(old), new)
        return
    before, after = _UNITS[depth].findall(old), _UNITS[depth].findall(new)
    first, last = _common_ends(before, after)
    offset += sum(map(len, before[:first]))
    before, after = before[first : len(before) - last], after[first : len(after) - last]
    is_large, are_words = len(before) * len(after) > _MAX_COMPARED_PAIRS, _UNITS[depth] is WORD
    places = list(accumulate(map(len, before), initial=offset))
    if is_large and are_words:
        yield Edit(offset, places[-1], "".join(after))
        return
    matcher = SequenceMatcher(str.isspace if depth else None, before, after, is_large)
    for kind, start, end, begin, stop in matcher.get_opcodes():
        if kind != "equal":
            yield from _word_edits("".join(before[start:end]), "".join(after[begin:stop]), places[start], depth + 1)


def applied(text: str, edits: list[Edit]) -> str:
    """Return a text after edits, which are ordered by position and may overlap."""
    parts, at = [], 0
    for start, end, new in edits:
        parts += [text[at:start], new]
        at = max(at, end)
    return "".join([*parts, text[at:]])


def merged_edits(base: str, mine: str, theirs: str, is_repeated: bool = False) -> list[Edit]:
    """Return the edits that apply my changes (from ``base`` to ``mine``) to the text ``theirs``. Each removes and
    inserts whole words.

    ``is_repeated`` says that ``theirs`` may contain my changes already, and may have continued them. They are then
    skipped.
    """
    if theirs == base:
        return list(_word_edits(base, mine))
    own, others = list(_word_edits(base, mine)), list(_word_edits(base, theirs))
    if is_repeated:
        own = [edit for edit in own if not any(_continues(base, other, edit) for other in _near(others, edit))]
    own = [edit for edit in own if not any(_includes(other, edit) for other in _near(others, edit))]
    others = [edit for edit in others if not any(_includes(other, edit) for other in _near(own, edit))]
    # If both writers insert at the same place, my text comes first. It then follows the character that I saw before it.
    edits = sorted([*own, *others], key=lambda edit: (edit.start, edit.end))
    merged = without_seams(applied(base, [edit._replace(text=f"{SEAM}{edit.text}{SEAM}") for edit in edits]))
    return list(_word_edits(theirs, merged))


def _near(edits: list[Edit], edit: Edit) -> list[Edit]:
    """Return the one of ``edits`` that covers the range of ``edit``, if there is one."""
    index = bisect_right(edits, edit.start, key=lambda one: one.start)
    return [one for one in edits[max(0, index - 1) : index] if edit.end <= one.end]


def _has_words(text: str, part: str) -> bool:
    def listed(words: str) -> str:
        return "".join(f"{SEAM}{word}{SEAM}" for word in WORD.findall(words))

    return listed(part) in listed(text)


def _includes(other: Edit, edit: Edit) -> bool:
    """Whether ``other`` makes the change ``edit``, too, as when both writers correct the same mistake."""
    if edit.start < edit.end:
        return _has_words(other.text, edit.text)
    # If both add the same line, it may be meant twice, so only a single word is merged.
    return edit == other and not edit.text.isspace() and WORD.fullmatch(edit.text) is not None


def _continues(base: str, other: Edit, edit: Edit) -> bool:
    """Whether ``other`` can have come from ``edit`` by more typing or deleting."""
    wide, narrow = _narrowed(base, other), _narrowed(base, edit)
    is_within = wide.start <= narrow.start and narrow.end <= wide.end
    return _has_words(other.text, edit.text) or (is_within and wide.text.startswith(narrow.text))
