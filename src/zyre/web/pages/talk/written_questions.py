"""Follows the questions in the file of slides through its edits, so that each keeps its answers.

A question's id is a hash of its heading and options. If an edit changes that hash, the question keeps its former id,
and the key ``same HASH`` of the shared state tells other computers. The questions are also stored in a file of this
computer, because the result needs those that were deleted, and the shared state would show their solutions to guests.
"""

from __future__ import annotations

import html
import re
from collections.abc import Callable, Hashable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.errors import StoreError
from zyre.state.shared import blind
from zyre.web.pages.questions import answers_name, new_question
from zyre.web.pages.talk.slides import Slide
from zyre.web.pages.talk.typed_questions import Typed, read_questions, write_questions
from zyre.web.site.page import Page

__all__ = ["WrittenQuestions"]

#: Maximum length of a slide's text in the result.
_MAX_WORDING_CHARS: Final = 1000

#: Each function gives the traits of a question, which has a place among the questions. An old and a new question are
#: the same if they agree in the traits of one function. The surest signs are first.
_TRAITS: Final[tuple[Callable[[dict[str, Any], int], Hashable], ...]] = (
    lambda one, place: (one["text"], _choices(one), place),
    lambda one, place: (one["text"], _choices(one)),
    # Many questions have the same scale, or Yes and No, so only other options identify a question.
    lambda one, place: _choices(one) if len(one["options"]) > 2 and one["kind"] != "scale" else object(),
    lambda one, place: (_choices(one), place),
    lambda one, place: (one["text"], one["kind"]),
)


class WrittenQuestions:
    """The questions that the slides have, or had when they were answered. Raises OSError."""

    def __init__(self, page: Page, store: Path) -> None:
        self._state, self._store = blind(page.state), store
        self._stored = read_questions(store, loss="deleted questions may be missing from the result", remedy="Check it")
        self.by_id = {name: one for name, one in self._stored.items() if self._is_answered(name)}
        """The text of each question is all the text of its slide."""
        # Only answered questions keep their ids across a restart. So a new round has the same ids as a copy of the
        # file at another computer.
        self._former = [one.question for one in self._stored.values() if not one.is_removed]
        self._is_running = False

    def adopt(self, slides: list[Slide]) -> None:
        """Give the questions of newly loaded slides the ids under which their answers are stored."""
        asking = [(index, slide, slide.question) for index, slide in enumerate(slides) if slide.question]
        worded = [question | {"text": _wording(slide)} for _, slide, question in asking]
        kept = {place: old for place, old in _pair(self._former, worded).items() if self._keeps_id(old)}
        taken, present = set(kept.values()), {}
        for place, (index, slide, question) in enumerate(asking):
            name = kept.get(place) or self._free_id(question["id"], taken)
            self._note_same(question["id"], name)
            taken.add(name)
            question["id"] = worded[place]["id"] = name
            present[name] = Typed(index, slide.title, worded[place], slide.right)
        gone = {name: one._replace(is_removed=True) for name, one in self.by_id.items() if name not in present}
        self.by_id = present | {name: one for name, one in gone.items() if self._is_answered(name)}
        self._former, self._is_running = worded, True
        self.save()

    def save(self) -> None:
        """Store the questions if they have changed. If that fails, the next call tries again."""
        if self.by_id != self._stored:
            with suppress(OSError):
                write_questions(self._store, self.by_id)
                self._stored = self.by_id

    def _keeps_id(self, name: str) -> bool:
        return self._is_running or self._is_answered(name)

    def _is_answered(self, name: str) -> bool:
        return bool(len(self._state.map(answers_name({"id": name}))))

    def _free_id(self, hashed: str, taken: set[str]) -> str:
        # Versions up to 1.1 have stored the answers to a few repeated questions under a digest of the question's id.
        stored = new_question(hashed)["id"]
        is_stored = self._is_answered(stored)
        name: str = self._state.get(f"same {hashed}") or (stored if is_stored else hashed)
        while name in taken:
            name = new_question(name, salt="taken")["id"]
        return name

    def _note_same(self, hashed: str, name: str) -> None:
        if self._state.get(f"same {hashed}", hashed) != name:
            with suppress(StoreError):  # the state keeps the write, and stores it later
                self._state[f"same {hashed}"] = name


def _choices(question: dict[str, Any]) -> Hashable:
    return question["kind"], frozenset(question["options"])


def _wording(slide: Slide) -> str:
    """Return the text of a slide in one line."""
    lines = html.unescape(re.sub("<[^>]*>", "", slide.html)).splitlines()
    return " / ".join(filter(None, map(str.strip, lines)))[:_MAX_WORDING_CHARS] or slide.title


def _pair(former: list[dict[str, Any]], present: list[dict[str, Any]]) -> dict[int, str]:
    """Return the former id for the place of each present question that has one. A question that has lost an option is a
    new one, because the votes for that option would vanish."""
    left, pairs = dict(enumerate(former)), {}
    for traits in _TRAITS:
        candidates: dict[Hashable, list[int]] = {}
        for place, old in left.items():
            candidates.setdefault(traits(old, place), []).append(place)
        for place, new in enumerate(present):
            fitting = candidates.get(traits(new, place))
            if place not in pairs and fitting and set(left[fitting[0]]["options"]) <= set(new["options"]):
                pairs[place] = left.pop(fitting.pop(0))["id"]
    return pairs
