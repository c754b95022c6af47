"""A vote. In the shared state, the key ``first`` has the question from the command line. The key ``question`` takes
precedence, and has a question that was asked on a page. A replaced question stays in a key ``earlier N``."""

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
from zyre.web.pages.ballots import Ballots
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
    page.call(vote.reopen)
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
    """The questions of one round."""

    def __init__(self, page: Page) -> None:
        self._page, self._state, self._ballots = page, blind(page.state), Ballots(page)
        self._guard = threading.RLock()
        self._ballots.start()

    def _current(self) -> dict[str, Any] | None:
        question: dict[str, Any] | None = self._state.get("question") or self._state.get("first")
        return question

    def _earlier(self) -> list[dict[str, Any]]:
        return [self._state[key] for key in sorted(self._state.keys()) if key.startswith("earlier ")]

    def _has_ended(self, question: dict[str, Any]) -> bool:
        # Versions up to 1.1 have stored the result within the question.
        return "result" in question or f"ended {question['id']}" in self._state

    def _end(self, question: dict[str, Any]) -> None:
        if not self._has_ended(question):  # another write would move the deadline
            self._state[f"ended {question['id']}"] = True

    def _count(self, question: dict[str, Any]) -> dict[str, int]:
        with self._ballots.settled():
            return question.get("result") or count_answers(question, self._ballots.values(question["id"]))

    def _check_rights(self, guest: Caller) -> None:
        """Raise Refusal unless the guest may end or replace the present question.

        The host always may. If the vote began with a question on the command line, other guests never may. Otherwise
        any guest may, except while another guest's question is open.
        """
        now = self._current()
        is_free = "first" not in self._state and (now is None or self._has_ended(now) or now.get("by") == guest.uuid)
        if not (guest.is_host or is_free):
            raise Refusal("Only the host may end this question.", code="only-host")

    def ask(self, guest: Caller, text: str, options: list[Any]) -> None:
        """Replace the question on all phones."""
        texts = [str(option).strip() for option in options]
        if problem := _problem(text, texts):
            raise problem
        with self._guard:
            self._check_rights(guest)
            with self._state.batch():
                if (now := self._current()) is not None:
                    self._end(now)
                    self._state[f"earlier {len(self._earlier()):06}"] = now
                self._state["question"] = new_question(text.strip(), texts, salt=os.urandom(8)) | {"by": guest.uuid}

    def close(self, guest: Caller, question: str = "") -> None:
        """End the present question, unless ``question`` is the id of another. Later votes are not counted."""
        with self._guard:
            if (now := self._current()) is not None and question in ("", now["id"]):
                self._check_rights(guest)
                self._end(now)

    def reopen(self, guest: Caller, question: str) -> None:
        """Undo ``close``, unless another question was asked since."""
        with self._guard:
            if (now := self._current()) is not None and question == now["id"]:
                if not (guest.is_host or now.get("by") == guest.uuid):
                    raise Refusal("Only the host may end this question.", code="only-host")
                self._state.pop(f"ended {question}", None)

    def on_event(self, event: Event) -> None:
        """Count a vote that a program shouts as ``{"vote": option}``. Shouts with an ``id`` come from pages, and are
        ignored, because a page writes its vote to the shared state itself."""
        if isinstance(event, Shout) and event.group == self._page.group and (now := self._current()) is not None:
            with suppress(PayloadError):
                message = event.json()
                if isinstance(message, dict) and message.get("vote") in now["options"] and "id" not in message:
                    with self._guard:
                        if not self._has_ended(now):  # a late vote would replace the one that counts
                            self._state.map(answers_name(now))[event.peer] = message["vote"]

    def is_over(self) -> bool:
        """Whether the last question was ended."""
        return (now := self._current()) is not None and self._has_ended(now)

    def status(self) -> str:
        """Return the number of votes."""
        now = self._current()
        return "" if now is None else counted(sum(self._count(now).values()), "vote")

    def _results(self) -> list[tuple[str, dict[str, int]]]:
        with self._guard:
            # Versions up to 1.1 have kept no earlier question but the first.
            questions = [self._state.get("first"), *self._earlier(), self._current()]
        by_id = {question["id"]: question for question in questions if question}
        return [(question["text"], self._count(question)) for question in by_id.values()]

    def rows(self) -> Rows:
        """Return the results of all questions, or nothing until there is a vote."""
        rows = [(text, option, count) for text, votes in self._results() for option, count in votes.items()]
        return rows if any(count for *_, count in rows) else []

    def report(self) -> None:
        """Print the result of each question."""
        results = self._results()
        for text, votes in results:
            sentence = ", ".join(f"{option}: {count}" for option, count in votes.items())
            is_known = len(results) == 1 and "first" in self._state
            self._page.report("votes", sentence if is_known else f"{text} {sentence}", question=text, votes=votes)
