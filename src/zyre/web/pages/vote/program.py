"""A vote. In the shared state, the key ``first`` has the question from the command line. The key ``question`` takes
precedence, and has a question that was asked or closed on a page."""

from __future__ import annotations

import os
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.errors import InvalidConfig, PayloadError
from zyre.events import Event, Shout
from zyre.state.shared import blind
from zyre.support.plain_text import counted
from zyre.web.pages.audience import count_audience
from zyre.web.pages.questions import answers_name, count_answers, new_question
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import Rows, save_results
from zyre.web.pages.rounds import Round
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

#: Number of bytes of the question that go into the name of its group. A group name has at most 255 bytes.
_MAX_NAME_BYTES: Final = 200
#: Maximum total length of a question and its options, so that they fit into one value of the shared state, together
#: with the result.
_MAX_QUESTION_CHARS: Final = 4000


def start(
    page: Page, question: str = "", options: Sequence[str] = (), out: Path | None = None, is_fresh: bool = False
) -> None:
    """Ask a question, or wait for one from a page. Raises InvalidConfig."""
    topic = ascii((question, *options))
    if question:  # each question has its own group, so several votes can run in one cluster
        page.group += " " + question.replace("\0", "").encode("utf-8", "replace")[:_MAX_NAME_BYTES].decode(
            "utf-8", "ignore"
        )
        if problem := _problem(question, options):
            raise InvalidConfig(str(problem))
        RelatedSites(page, topic)
    this_round = Round(page, topic, is_fresh)
    vote = _Vote(page)
    if question:
        page.state["first"] = new_question(question, options)
    page.call(vote.ask)
    page.call(vote.close)
    page.on_event, page.status = vote.on_event, vote.status
    result = save_results(page, out, ("question", "answer", "votes"), vote.rows)
    this_round.follow(vote.rows, vote.is_over, result)
    count_audience(page)
    page.on_end(vote.report)


def _problem(text: str, options: Sequence[str]) -> Refusal | None:
    if len(set(options)) < len(options) or len(options) < 2 or not all(options):
        return Refusal("A vote needs at least two different options.", code="few-options")
    if len(text) + sum(len(option) + 8 for option in options) > _MAX_QUESTION_CHARS:
        return Refusal(
            f"A question with its options has at most {_MAX_QUESTION_CHARS:,} characters.",
            code="long-question",
            most=_MAX_QUESTION_CHARS,
        )
    return None if text.strip() else Refusal("The question is missing.", code="no-question")


class _Vote:
    """The questions of one run."""

    def __init__(self, page: Page) -> None:
        self._page, self._state = page, blind(page.state)
        self._asked: dict[str, dict[str, Any]] = {}
        self._guard = threading.RLock()

    def _current(self) -> dict[str, Any] | None:
        with self._guard:
            question: dict[str, Any] | None = self._state.get("question") or self._state.get("first")
            if question is not None:
                self._asked[question["id"]] = question
            return question

    def _count(self, question: dict[str, Any]) -> dict[str, int]:
        return question.get("result") or count_answers(question, self._state.map(answers_name(question)).copy())

    def _check_rights(self, guest: Caller) -> None:
        """Raise Refusal unless the guest may end or replace the present question.

        The host always may. If the vote began with a question on the command line, other guests never may. Otherwise
        any guest may, except while another guest's question is open.
        """
        now = self._current()
        is_free = "first" not in self._state and (now is None or "result" in now or now.get("by") == guest.uuid)
        if not (guest.is_host or is_free):
            raise Refusal("Only the host may end this question.", code="only-host")

    def ask(self, guest: Caller, text: str, options: list[Any]) -> None:
        """Replace the question on all phones."""
        texts = [str(option).strip() for option in options]
        if problem := _problem(text, texts):
            raise problem
        with self._guard:
            self.close(guest)
            self._state["question"] = new_question(text.strip(), texts, salt=os.urandom(8)) | {"by": guest.uuid}

    def close(self, guest: Caller) -> None:
        """End the present question, and freeze its result. Votes that arrive later are not counted."""
        with self._guard:
            self._check_rights(guest)
            if (now := self._current()) is not None:
                self._state["question"] = self._asked[now["id"]] = now | {"result": self._count(now)}

    def on_event(self, event: Event) -> None:
        """Count a vote that a program shouts as ``{"vote": option}``. Shouts with an ``id`` come from pages, and are
        ignored, because a page writes its vote to the shared state itself."""
        if isinstance(event, Shout) and event.group == self._page.group and (now := self._current()) is not None:
            with suppress(PayloadError):
                message = event.json()
                if isinstance(message, dict) and message.get("vote") in now["options"] and "id" not in message:
                    self._state.map(answers_name(now))[event.peer] = message["vote"]

    def is_over(self) -> bool:
        """Whether the last question was ended."""
        return "result" in (self._current() or {})

    def status(self) -> str:
        """Return the number of votes."""
        now = self._current()
        return "" if now is None else counted(sum(self._count(now).values()), "vote")

    def _results(self) -> list[tuple[str, dict[str, int]]]:
        with self._guard:
            self._current()
            return [(question["text"], self._count(question)) for question in self._asked.values()]

    def rows(self) -> Rows:
        """Return the results of the questions that have votes."""
        return [(text, *pair) for text, votes in self._results() if any(votes.values()) for pair in votes.items()]

    def report(self) -> None:
        """Print the result of each question."""
        results = self._results()
        for text, votes in results:
            sentence = ", ".join(f"{option}: {count}" for option, count in votes.items())
            is_known = len(results) == 1 and "first" in self._state
            self._page.report("votes", sentence if is_known else f"{text} {sentence}", question=text, votes=votes)
