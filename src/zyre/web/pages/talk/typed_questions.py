"""Stores the questions that the speaker types on the page, as opposed to those in the file. They are kept when a new
round begins, so they can be prepared days before.

In a Markdown talk, a question follows the title of its slide when slides move. In a PDF, it stays with its page number.
"""

from __future__ import annotations

import secrets
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.support.disk.checked_text import read_records, write_records
from zyre.web.pages.questions import DEFAULT_SECONDS, KINDS, new_question
from zyre.web.pages.talk.question_lines import MAX_SECONDS
from zyre.web.site.page import Refusal

__all__ = ["Typed", "TypedQuestions", "checked_question", "read_questions", "write_questions"]

_TITLE: Final = "zyre questions 1"
#: Maximum length of a question or an option, and maximum number of options. More would not fit on a projector.
_MAX_TEXT_CHARS: Final = 280
_MAX_OPTIONS: Final = 20
#: Maximum number of stored questions for one file of slides. Each change rewrites them all.
_MAX_QUESTIONS: Final = 1000


class Typed(NamedTuple):
    """A question, with the index and the title that its slide had."""

    slide: int
    title: str
    question: dict[str, Any]
    right: list[str]
    is_removed: bool = False
    """A removed question is kept, because its answers stay in the result."""

    def place(self, titles: Sequence[str]) -> int:
        """Return the present index of the question's slide. If slides were added or moved, that is the nearest slide
        with the same title."""
        if self.slide < len(titles) and titles[self.slide] == self.title:
            return self.slide
        same = (index for index, title in enumerate(titles) if title == self.title)
        return min(same, key=lambda index: abs(index - self.slide), default=min(self.slide, len(titles) - 1))


def checked_question(
    text: str, kind: str, options: list[str], right: list[str], seconds: int = DEFAULT_SECONDS
) -> dict[str, Any]:
    """Return a new question for the fields of the speaker's form. Raises Refusal."""
    if kind not in KINDS or not all(isinstance(one, str) and one.strip() for one in (text, *options)):
        raise Refusal("Write a question, and choose its kind.", code="no-question")
    if max(map(len, (text, *options))) > _MAX_TEXT_CHARS or len(options) > _MAX_OPTIONS:
        raise Refusal(
            f"A question can have {_MAX_OPTIONS} options, and each text {_MAX_TEXT_CHARS} characters.",
            code="long-question",
            options=_MAX_OPTIONS,
            most=_MAX_TEXT_CHARS,
        )
    options = [] if kind in ("words", "text") else list(dict.fromkeys(options))
    if kind not in ("words", "text") and len(options) < 2:
        raise Refusal("Write at least two options, one in each line.", code="few-options")
    if not all(one in options for one in right):
        raise Refusal("The right answer must be one of the options.", code="wrong-answer")
    kind = "several" if len(right) > 1 else kind
    question = new_question(text.strip(), options, kind, secrets.token_hex(8)) | {"isQuiz": bool(right)}
    return question | ({"seconds": max(0, min(seconds, MAX_SECONDS))} if right else {})


def read_questions(path: Path, loss: str, remedy: str) -> dict[str, Typed]:
    """Return the questions in a file by their ids. The texts are for the warning if it is damaged. Raises OSError."""
    records = read_records(path, _TITLE, loss=loss, remedy=remedy)
    return {name: Typed(**fields) for name, fields in (records or {}).items()}


def write_questions(path: Path, by_id: Mapping[str, Typed]) -> None:
    """Replace a file of questions. Raises OSError."""
    write_records(path, _TITLE, {name: typed._asdict() for name, typed in by_id.items()})


class TypedQuestions:
    """The questions in the file ``path``. Any thread may use it. All methods raise OSError."""

    def __init__(self, path: Path) -> None:
        self._path, self._guard = path, threading.Lock()
        self.by_id = read_questions(path, loss="questions of the speaker may be missing", remedy="Type them again")

    def add(self, typed: Typed) -> None:
        """Store a question. Raises Refusal."""
        with self._guard:
            kept = dict(self.by_id)
            if len(kept) >= _MAX_QUESTIONS:
                if not (oldest := next((name for name, one in kept.items() if one.is_removed), None)):
                    raise Refusal(
                        f"This talk has {_MAX_QUESTIONS} questions. Remove one first.",
                        code="many-questions",
                        most=_MAX_QUESTIONS,
                    )
                del kept[oldest]
            self._save(kept | {typed.question["id"]: typed})

    def set_removed(self, name: str, is_removed: bool) -> None:
        """Take a question off its slide, or put it back. Raises Refusal."""
        with self._guard:
            if name not in self.by_id:
                raise Refusal("This talk has no such question.", code="question-gone")
            self._save(self.by_id | {name: self.by_id[name]._replace(is_removed=is_removed)})

    def _save(self, by_id: dict[str, Typed]) -> None:
        write_questions(self._path, by_id)
        self.by_id = by_id
