"""A talk. The speaker's page writes the number of the slide to the state, and phones write their answers.

The speaker's page also opens and closes the questions (``steps.js``), with the keys that ``ballots.py`` describes. It
uses no call for that, because only the state accepts the speaker's link at a second computer.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from starlette.responses import Response

from zyre.errors import StoreError
from zyre.state.shared import blind
from zyre.support.plain_text import counted
from zyre.web.digest import digest_of
from zyre.web.pages.audience import count_audience
from zyre.web.pages.ballots import Ballots
from zyre.web.pages.questions import DEFAULT_SECONDS, answers_name
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import Rows, save_results
from zyre.web.pages.rounds import Round
from zyre.web.pages.talk.deck import EXAMPLE, Deck
from zyre.web.pages.talk.pdf_pages import PdfPages
from zyre.web.pages.talk.scores import Scores
from zyre.web.pages.talk.slides import Slide
from zyre.web.pages.talk.table import HEAD, rows_of_talk
from zyre.web.pages.talk.typed_questions import Typed, TypedQuestions, checked_question
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

#: Seconds between two checks whether the file was saved.
_FILE_POLL_INTERVAL: Final = 0.5
#: Seconds between two checks whether a page of a PDF should be drawn in advance.
_PREFETCH_INTERVAL: Final = 0.2
#: Number of characters of the file's name that go into the name of the group. A group name has at most 255 bytes.
_MAX_NAME_CHARS: Final = 50
#: Browsers may cache the picture of a PDF page for an hour. That is safe, because its URL changes whenever the PDF
#: does.
_KEEP_PAGE: Final = {"Cache-Control": "private, max-age=3600"}


def start(page: Page, path: Path | None = None, out: Path | None = None, is_fresh: bool = False) -> None:
    """Show the slides in the file ``path``, by default an example. Raises InvalidConfig."""
    path = path or EXAMPLE
    page.group += " " + path.stem[:_MAX_NAME_CHARS].encode("utf-8", "replace").decode()
    related = RelatedSites(page)
    this_round = Round(page, str(path.resolve()), is_fresh)
    talk = _Talk(page, path, related)
    for call in (talk.slides, talk.picture, talk.page_picture, talk.page_text, talk.ask, talk.remove):
        page.call(call)
    page.hidden.append(path)
    page.status = talk.status
    page.every(_FILE_POLL_INTERVAL, talk.update)
    page.every(_PREFETCH_INTERVAL, talk.prepare)
    count_audience(page)
    result = save_results(page, out, HEAD, talk.rows, count=talk.count_contributions)
    this_round.follow(talk.rows, talk.is_over, result)


def _require_speaker(guest: Caller) -> None:
    if not guest.is_host:
        raise Refusal(
            "Only the speaker can change questions, at the computer that has printed the speaker's link.",
            code="only-speaker",
        )


class _Talk:
    """The calls of the page, and the result."""

    def __init__(self, page: Page, path: Path, related: RelatedSites) -> None:
        self._state, self._deck, self._related = blind(page.state), Deck(page, path), related
        self._typed = TypedQuestions(page.data / f"{self._deck.name}.questions")
        self._guard, self._version, self._clock = threading.Lock(), "", page.node.clock
        self._rows: Rows = []
        self._rows_source: object = None
        self._name_slides()
        self._announce()
        self._resume_countdown()
        self._ballots = Ballots(page)
        self._scores = Scores(page, self._ballots)
        self._ballots.start()

    def _resume_countdown(self) -> None:
        """If the program has ended during a countdown, start that again. Phones could not answer in the meantime."""
        if question := self._shown_question():
            has_closed = any(f"{key} {question['id']}" in self._state for key in ("result", "right", "ended"))
            if f"open {question['id']}" in self._state and not has_closed:
                self._open(question)

    def update(self) -> None:
        """Follow the changes of the files."""
        before, digest = self._shown_question(), self._deck.digest
        self._deck.update()
        self._name_slides()
        if self._deck.digest != digest and "slide" in self._state:  # an edit does not begin the talk
            self._switch_from(before)
        self._announce()

    def _switch_from(self, before: dict[str, Any] | None) -> None:
        """If a change of the questions has put another one on the screens, close the former one and open this one."""
        after = self._shown_question()
        if (before and before["id"]) == (after and after["id"]):
            return
        with suppress(StoreError), self._state.batch():  # if the disk is full, the state stores the writes later
            if before and f"ended {before['id']}" not in self._state:
                self._state[f"ended {before['id']}"] = True
            if after and f"right {after['id']}" not in self._state:
                self._open(after)

    def _open(self, question: dict[str, Any]) -> None:
        with suppress(StoreError), self._state.batch():
            self._state.pop(f"ended {question['id']}", None)
            if question.get("isQuiz"):
                seconds = question.get("seconds", DEFAULT_SECONDS)
                self._state[f"open {question['id']}"] = {"seconds": seconds, "at": self._clock.now()}

    def _name_slides(self) -> None:
        """Share the talk with the sites that have a copy. The pictures count, too, because slides that show nothing
        else can have the same text in two talks."""
        self._related.set_names(digest_of(self._deck.digest, ascii(self._deck.files.sizes)).hex())

    def prepare(self) -> None:
        """Draw a page of the PDF before the speaker turns to it."""
        if pdf := self._deck.pdf:
            pdf.prepare(self._current())

    def slides(self, guest: Caller) -> list[dict[str, Any]]:
        """Return all slides."""
        slides = self._deck.slides
        described = [self._describe(slide, guest.is_host) for slide in slides]
        for index, typed in self._placed(slides):
            shown = described[index].setdefault("typed", [])
            if not typed.is_removed:
                question = {"seconds": DEFAULT_SECONDS} | typed.question
                shown.append({"question": question, "right": typed.right if guest.is_host else []})
            elif guest.is_host:
                described[index].setdefault("removed", []).append(typed.question)
        return described

    def picture(self, guest: Caller, name: str, is_poster: bool = False) -> Response:
        """Return a picture or film that a slide shows, with its GPS location removed."""
        return self._deck.files.answer(name, is_poster)

    def page_picture(self, guest: Caller, index: int, is_large: bool = False) -> Response:
        """Return a page of the PDF as a picture."""
        picture = self._pdf_for(guest, index).picture(index, is_large)
        return Response(picture, media_type="image/jpeg", headers=_KEEP_PAGE)

    def page_text(self, guest: Caller, index: int) -> dict[str, str]:
        """Return the text of a page of the PDF. Only the speaker gets its comments."""
        found = self._pdf_for(guest, index).text(index)
        return {"text": found.text, "notes": found.notes if guest.is_host else ""}

    def ask(
        self,
        guest: Caller,
        slide: int,
        text: str,
        kind: str,
        options: list[str],
        right: list[str],
        seconds: int = DEFAULT_SECONDS,
    ) -> str:
        """Add a question to a slide, show it, and return its id."""
        _require_speaker(guest)
        slides, question = self._deck.slides, checked_question(text, kind, options, right, seconds)
        if not 0 <= slide < len(slides):
            raise Refusal("This slide is not there any more.", code="slide-gone")
        before = self._shown_question()
        self._typed.add(Typed(slide, slides[slide].title, question, right))
        with self._state.batch():
            self._announce()
            self._state["question"] = question["id"]
            for key in ("staged", "board", "end"):  # these would cover the new question
                self._state.pop(key, None)
            self._switch_from(before)
        return str(question["id"])

    def remove(self, guest: Caller, question: str, is_removed: bool = True) -> None:
        """Take a typed question off its slide, or put it back."""
        _require_speaker(guest)
        before = self._shown_question()
        self._typed.set_removed(question, is_removed)
        self._switch_from(before)
        self._announce()

    def is_over(self) -> bool:
        """Whether the speaker is at the last slide, and has ended the talk there or has nothing to ask."""
        is_last = self._state.get("slide") == len(self._deck.slides) - 1
        return is_last and (bool(self._state.get("end")) or not self._shown_question())

    def status(self) -> str:
        """Return the number of the slide, and of the answers to it."""
        if self._state.get("slide") is None:
            return ""
        question = self._shown_question()
        with self._ballots.settled():
            answers = f", {counted(len(self._ballots.answers(question['id'])), 'answer')}" if question else ""
        return f"slide {self._current() + 1} of {len(self._deck.slides)}{answers}"

    def rows(self) -> Rows:
        """Return the result of the whole round."""
        typed = [one._replace(slide=index) for index, one in self._placed(self._deck.slides)]
        with self._ballots.settled():
            questions = [*self._deck.written.by_id.values(), *typed]
            if (source := (self._ballots.version, questions)) != self._rows_source:  # a hall has many thousand rows
                self._rows, self._rows_source = rows_of_talk(questions, self._ballots, self._scores.players()), source
            return self._rows

    def count_contributions(self) -> int:
        """Return the number of the stored answers and of the room's questions. An edit of the slides can remove rows
        from the result, but never lowers this number."""
        ids = [*self._deck.written.by_id, *self._typed.by_id]
        return sum(len(self._state.map(name)) for name in ("asked", *(answers_name({"id": one}) for one in ids)))

    def _announce(self) -> None:
        """Update the key ``version`` of the shared state if anything has changed. All pages then reload the slides."""
        with self._guard:
            deck = self._deck
            files = [deck.files.describe(name) for name in deck.files.names]
            parts = (deck.pdf and deck.pdf.version, deck.problem, files, self._typed.by_id)
            if (
                version := digest_of(deck.digest, ascii(parts), ascii([*deck.written.by_id])).hex()[:16]
            ) != self._version:
                self._state["version"] = self._version = version

    def _describe(self, slide: Slide, is_speaker: bool) -> dict[str, Any]:
        fields: dict[str, Any] = {"title": slide.title, "html": slide.html, "question": slide.question}
        if is_speaker:
            fields |= {"right": slide.right, "notes": slide.notes, "problem": self._deck.problem}
        if slide.pictures:
            fields["files"] = {name: self._deck.files.describe(name) for name in slide.pictures}
        if pdf := self._deck.pdf:
            fields["pdf"] = pdf.version
        if self._deck.is_example:
            fields["isExample"] = True
        return fields

    def _current(self) -> int:
        index = self._state.get("slide")
        return max(0, min(index, len(self._deck.slides) - 1)) if isinstance(index, int) else 0

    def _placed(self, slides: list[Slide]) -> list[tuple[int, Typed]]:
        titles = [slide.title for slide in slides]
        return [(typed.place(titles), typed) for typed in self._typed.by_id.values()]

    def _shown_question(self) -> dict[str, Any] | None:
        slides, current = self._deck.slides, self._current()
        questions = [slide.question for slide in slides[current : current + 1] if slide.question]
        questions += [one.question for index, one in self._placed(slides) if index == current and not one.is_removed]
        chosen = [question for question in questions if question["id"] == self._state.get("question")]
        return next(iter(chosen or questions), None)

    def _pdf_for(self, guest: Caller, index: int) -> PdfPages:
        pdf = self._deck.pdf
        if pdf is None or not 0 <= index < pdf.count:
            raise Refusal("The slides have no such page.", code="no-page")
        if index > self._current() and not guest.is_host:
            raise Refusal("The speaker has not reached this page yet.", code="page-ahead")
        return pdf
