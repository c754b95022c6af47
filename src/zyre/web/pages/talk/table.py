"""The rows of a talk's file of results; docs/reference/pages/talk.md describes the columns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from zyre.web.pages.ballots import Ballots
from zyre.web.pages.questions import count_answers, hidden_among
from zyre.web.pages.talk.scores import Player
from zyre.web.pages.talk.typed_questions import Typed

__all__ = ["HEAD", "Row", "rows_of_talk"]


class Row(NamedTuple):
    """A line of the file."""

    slide: int | str = ""
    question: str = ""
    answer: str = ""
    votes: int | str = ""
    right: int | str = ""
    remark: str = ""
    player: str = ""
    points: int | str = ""
    rank: int | str = ""


HEAD: Final = Row._fields
#: The key that marks a guest's question as removed has only this much of its id, as in room-questions.js.
_MAX_KEY_CHARS: Final = 60


def rows_of_talk(questions: Sequence[Typed], ballots: Ballots, players: Sequence[Player]) -> list[Row]:
    """Return the counts of all questions, the questions of the room, and the scores. The list is empty until a guest
    has taken part. Call this within ``Ballots.settled``."""
    plain = {key: entry.value for key, entry in ballots.entries().items()}
    questions = sorted(questions, key=lambda one: one.slide)
    rows = [row for one in questions for row in _counts(one, ballots.values(one.question["id"]), plain)]
    rows += _asked_by_room(ballots, plain)
    if not any(row.votes or not row.slide for row in rows):
        return []
    for player in players:
        right, remark = sum(map(bool, player.points.values())), "hidden" * player.is_hidden
        rows.append(Row("", "Score", "", "", right, remark, _name(player), sum(player.points.values()), player.rank))
    return rows + [row for one in questions for row in _points(one, ballots, players)]


def _counts(asked: Typed, answers: Mapping[str, Any], plain: Mapping[str, Any]) -> Iterator[Row]:
    question = asked.question
    counts = count_answers(question, answers)
    if asked.is_removed and not any(counts.values()):
        return
    right = plain.get(f"right {question['id']}") or asked.right
    hidden = hidden_among(question, counts, plain.get(f"hidden {question['id']}") or [])
    for answer, votes in (counts or {"": 0}).items():
        remark = ", ".join(["removed"] * asked.is_removed + ["hidden"] * (answer in hidden))
        verdict = _yes_or_no(answer in right) if right else ""
        yield Row(asked.slide + 1, question["text"], answer, votes, verdict, remark)


def _asked_by_room(ballots: Ballots, plain: Mapping[str, Any]) -> Iterator[Row]:
    likes = Counter(key.partition(" ")[2] for key in ballots.entries("likes"))
    for key, entry in sorted(ballots.entries("asked").items()):
        if isinstance(entry.value, str):
            yield Row(
                "",
                "Asked by the room",
                entry.value,
                likes[key],
                remark="removed" * (f"removed {key[:_MAX_KEY_CHARS]}" in plain),
            )


def _points(asked: Typed, ballots: Ballots, players: Sequence[Player]) -> Iterator[Row]:
    quiz = asked.question["id"]
    if scored := [player for player in players if quiz in player.points]:
        answers = ballots.values(quiz)
        for player in scored:
            given, points = answers[player.uuid], player.points[quiz]
            answer = given if isinstance(given, str) else ", ".join(given)
            yield Row(
                asked.slide + 1, asked.question["text"], answer, "", _yes_or_no(points > 0), "", _name(player), points
            )


def _name(player: Player) -> str:
    return player.name or f"Player {player.number}"


def _yes_or_no(is_true: bool) -> str:
    return "yes" if is_true else "no"
