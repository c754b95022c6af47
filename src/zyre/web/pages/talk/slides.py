"""Reads slides from Markdown; docs/reference/pages/talk.md has the format."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from zyre.web.pages.questions import DEFAULT_SECONDS, new_question
from zyre.web.pages.talk.notes import Line, collect_warnings, read_lines
from zyre.web.pages.talk.other_programs import (
    heading_level,
    is_directive,
    without_front_matter,
    without_layout,
    without_slide_settings,
)
from zyre.web.pages.talk.outline import Asked, divide, divide_questions, take_question
from zyre.web.pages.talk.pasted import restore_lists, restore_text
from zyre.web.pages.talk.rendering import plain_text, references_in, render

__all__ = ["MAX_SLIDES", "Slide", "read_slides", "read_talk"]

#: Maximum number of slides, because each phone loads the whole list. A course of a whole day has a few hundred.
MAX_SLIDES: Final = 5000
#: Maximum number of warnings in the notes of one slide. More would push the real notes off the speaker's phone. The
#: terminal shows all warnings.
_MAX_WARNINGS_PER_SLIDE: Final = 5


class Slide(NamedTuple):
    """One slide. Only the speaker gets ``notes``, and the ``right`` options of a quiz."""

    title: str
    html: str
    question: dict[str, Any] | None
    right: list[str]
    notes: str
    pictures: list[str]
    """The names of the pictures and films that it shows."""


class _Located(NamedTuple):
    """A slide with its place in the file."""

    slide: Slide
    first_line: int


def read_slides(text: str) -> list[Slide]:
    """Return the slides in a text. Raises ValueError with the number of a wrong line."""
    return [one.slide for one in _read(text)]


def read_talk(text: str) -> list[Slide]:
    """Return the slides, with the parser's warnings added to their speaker notes. Raises ValueError."""
    with collect_warnings() as warnings:
        located = list(_read(text))
    return list(_with_warnings(located, warnings))


def _with_warnings(located: list[_Located], warnings: set[tuple[int, str]]) -> Iterator[Slide]:
    """Add each warning to the notes of its slide. The first slide gets the warnings of later slides, too, so that the
    speaker reads them before the talk."""
    starts = [one.first_line for one in located]
    sentences: dict[int, list[str]] = {}
    for number, problem in sorted(warnings):
        for index in {0, bisect_right(starts, number) - 1}:
            sentences.setdefault(index, []).append(f"Line {number} of the slides: {problem}.")
    for index, (slide, _) in enumerate(located):
        yield slide._replace(
            notes="\n".join([*sentences.get(index, [])[:_MAX_WARNINGS_PER_SLIDE], slide.notes]).strip()
        )


def _read(text: str) -> Iterator[_Located]:
    text = restore_text(text)
    lines = read_lines(without_front_matter(text))
    divided = without_slide_settings(divide(lines, heading_level(text)))
    parts = [part for whole in divided for part in divide_questions(restore_lists(list(without_layout(whole))))]
    if len(parts) > MAX_SLIDES:
        raise ValueError(f"line {parts[MAX_SLIDES][0].number}: a talk can have {MAX_SLIDES} slides")
    references = references_in([_joined(part) for part in parts])
    titles: Counter[str] = Counter()
    seconds = DEFAULT_SECONDS
    for part in parts:
        asked, others = take_question(part)
        seconds = seconds if asked.seconds is None else asked.seconds
        found = _slide(part, asked._replace(seconds=seconds), others, references, titles)
        if found.slide.html or found.slide.question or found.slide.notes:
            yield found
            titles[found.slide.title] += 1


def _joined(lines: list[Line]) -> str:
    return "\n".join(line.text for line in lines)


def _slide(
    lines: list[Line], asked: Asked, others: list[Line], references: dict[str, Any], earlier_titles: Counter[str]
) -> _Located:
    notes = "\n".join(note for line in lines for note in line.notes if not is_directive(note))
    title, html, files = render(_joined(others), references)
    labels = _labels(asked)
    right = [labels[option] for option, is_right in asked.options.items() if is_right]
    right = [] if asked.kind in ("words", "text") else right
    question = None
    if asked.kind or labels:
        kind = asked.kind or ("several" if len(right) > 1 else "one")
        choices = [] if kind in ("words", "text") else list(labels.values())
        question = new_question(title, choices, kind, earlier_titles[title]) | {"isQuiz": bool(right)}
        question |= {"seconds": asked.seconds} if right else {}
    return _Located(Slide(title, html, question, right, notes, files), lines[0].number)


def _labels(asked: Asked) -> dict[str, str]:
    """Map the Markdown of each option to its plain text. If that would make two options equal, keep the Markdown of
    all."""
    plain = {option: plain_text(option) for option in asked.options}
    return plain if len(set(plain.values())) == len(plain) else {option: option for option in plain}
