"""Keeps the text of the notes in a Yjs document.

Yjs merges the edits of two computers by character. So each edit here replaces whole words, and has a seam at both ends;
see ``words``. If two computers replace the same word during a network cut, both then show the two versions with a space
between them.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import deque
from itertools import accumulate
from typing import Final

from zyre.documents.replica import first_update, new_document
from zyre.documents.shared_doc import SharedDoc
from zyre.web.pages.notes.merging import merged_edits
from zyre.web.pages.notes.words import SEAM, TOUCHING_WORDS, without_seams

__all__ = ["SharedText"]

#: Number of recent insertions that we remember: one for each guest that is typing at the moment.
_MAX_RECENT_INSERTIONS: Final = 16


class SharedText:
    """The text in ``document``."""

    def __init__(self, document: SharedDoc) -> None:
        self._document = document
        self._recent: deque[str] = deque(maxlen=_MAX_RECENT_INSERTIONS)

    def __str__(self) -> str:
        return without_seams(self._stored())

    def _stored(self) -> str:
        return str(self._document["text"])

    def begin_with(self, text: str) -> None:
        """Insert the first text. If other computers begin with the same text, it appears only once."""
        draft = new_document()
        draft.apply_update(first_update(text))
        draft["text"].insert(len(text.encode()), SEAM)
        self._document.apply_update(draft.get_update())

    def rebuild_on(self, text: str) -> None:
        """Make the document begin with the edit that inserts ``text``, which is the same at all sites. Two documents
        that have reached one text by different edits would otherwise have it twice after their merge."""
        update, trial, now = first_update(text), new_document(), str(self)
        trial.apply_update(self._document.get_update())
        trial.apply_update(update)
        if str(SharedText(trial)) != now:
            self.merge(now, "")
            self._document.apply_update(update)
            self.merge(text, now)

    def merge(self, base: str, mine: str, is_repeated: bool = False) -> None:
        """Apply the changes from ``base`` to ``mine``; see ``merged_edits``."""
        with self._document.transaction():
            if not (edits := merged_edits(base, mine, str(self), is_repeated)):
                return
            stored = self._store_spaces()
            seams = list(accumulate(map(len, stored.split(SEAM)[:-1])))  # their positions in the visible text
            for start, end, text in reversed(edits):
                # Replace the seams at both ends, too, so that they do not pile up.
                first, last = start + bisect_left(seams, start), end + bisect_right(seams, end)
                self._replace(len(stored[:first].encode()), stored[first:last], f"{SEAM}{text}{SEAM}")

    def _store_spaces(self) -> str:
        """Insert the spaces that seams stand for, and return the stored text."""
        stored = self._stored()
        for pattern in TOUCHING_WORDS:
            if places := [match.end() for match in pattern.finditer(stored)]:
                for place in reversed(places):
                    self._document["text"].insert(len(stored[:place].encode()), " ")
                stored = self._stored()
        return stored

    def _replace(self, start: int, old: str, new: str) -> None:
        """Replace ``old``, which begins at the byte ``start``."""
        # Insert within the old word, so that another computer's insertions before and after it keep their order. But
        # while a word is being typed, insert after it. Yjs then stores all its deleted versions as one entry.
        head = len((old if old in self._recent else old[:1]).encode())
        shared, tail = self._document["text"], start + head + len(new.encode())
        shared.insert(start + head, new)
        del shared[tail : tail + len(old.encode()) - head]
        del shared[start : start + head]
        self._recent.append(new)
