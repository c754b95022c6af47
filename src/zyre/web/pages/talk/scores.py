"""Gives points for the quizzes of a talk, and ranks the players.

Guests write their names to the map ``names``. We write each player's standing to the map ``players``, of which a phone
gets only its own entry, and the best players to the key ``leaders``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from zyre.errors import StoreError
from zyre.state.shared import blind
from zyre.state.wrong_clocks import SECOND
from zyre.web.connection.guest_names import NO_NAME, free_name, tidy_name
from zyre.web.pages.ballots import Ballots
from zyre.web.site.page import Page

__all__ = ["Player", "Scores", "is_right", "points_for"]

#: The points for a right answer at the start of the countdown. At its end, a right answer gets half as many.
_MAX_POINTS: Final = 1000
#: Number of players on the leaderboard.
_LEADERS: Final = 5


class Player(NamedTuple):
    """A guest that has answered a quiz."""

    uuid: str
    number: int
    """Stands for a player without a name, or with a hidden one."""
    name: str
    is_hidden: bool
    points: dict[str, int]
    """The points for each revealed quiz that the player has answered, by its id."""
    rank: int


def is_right(answer: str | list[str], right: Sequence[str]) -> bool:
    """Whether a single choice is one of the right options, or several choices are exactly the right ones."""
    return answer in right if isinstance(answer, str) else set(answer) == set(right)


def points_for(elapsed: float, seconds: float) -> int:
    """Return the points for a right answer that arrived ``elapsed`` seconds after the start of a countdown."""
    if not seconds:
        return _MAX_POINTS
    # Phones have all slides, so an answer from before the start gets no bonus.
    used = elapsed / seconds if 0 <= elapsed <= seconds else 1
    return round(_MAX_POINTS * (1 - used / 2))


class Scores:
    """Keeps the standings in the shared state up to date."""

    def __init__(self, page: Page, ballots: Ballots) -> None:
        self._state, self._ballots = blind(page.state), ballots
        ballots.on_change = self._follow

    def players(self) -> list[Player]:
        """Return the players, with the best first. Call this within ``Ballots.settled``."""
        points, cards = self._points(), self._cards()
        numbers = {uuid: card["number"] for uuid, card in cards.items()}
        new = sorted(points.keys() - numbers.keys())
        numbers |= {uuid: number for number, uuid in enumerate(new, max(numbers.values(), default=0) + 1)}
        names, totals = self._names(), {uuid: sum(own.values()) for uuid, own in points.items()}
        players: list[Player] = []
        for place, uuid in enumerate(sorted(points, key=lambda uuid: (-totals[uuid], numbers[uuid])), 1):
            rank = players[-1].rank if players and totals[players[-1].uuid] == totals[uuid] else place
            players.append(Player(uuid, numbers[uuid], *names.get(uuid, ("", False)), points[uuid], rank))
        return players

    def _cards(self) -> dict[str, Any]:
        return {uuid: entry.value for uuid, entry in self._ballots.entries("players").items() if not entry.guest}

    def _points(self) -> dict[str, dict[str, int]]:
        plain = self._ballots.entries()
        points: dict[str, dict[str, int]] = {}
        for key, right in plain.items():
            if key.startswith("right ") and self._ballots.is_closed(quiz := key.removeprefix("right ")):
                opened, began = plain.get(f"open {quiz}"), plain.get(f"began {quiz}")
                seconds = opened.value.get("seconds", 0) if opened else 0
                start = began.value if began else opened.time if opened else 0
                for uuid, (answer, time) in self._ballots.answers(quiz).items():
                    won = points_for((time - start) / SECOND, seconds) if is_right(answer, right.value) else 0
                    points.setdefault(uuid, {})[quiz] = won
        return points

    def _names(self) -> dict[str, tuple[str, bool]]:
        """Return each guest's name, and whether the speaker has hidden it. The second Mia becomes "Mia 2"."""
        hidden = self._state.get("hidden names") or []
        names: dict[str, tuple[str, bool]] = {}
        taken: set[str] = set()
        for entry in sorted(self._ballots.entries("names").values(), key=lambda entry: (entry.time, entry.key)):
            if isinstance(entry.value, str) and (name := tidy_name(entry.value)) != NO_NAME:
                name = free_name(name, taken) if name.casefold() in taken else name
                taken.add(name.casefold())
                names[entry.key] = name, entry.value in hidden
        return names

    def _follow(self, changed: set[str]) -> None:
        # If the disk is full, the state keeps the writes and stores them later.
        with suppress(StoreError), self._state.batch():
            for name in changed:
                if name.startswith("open "):
                    self._note_start(name.removeprefix("open "))
            if any(name.startswith(("right ", "result ", "began ", "names", "hidden names")) for name in changed):
                self._publish(self.players())

    def _note_start(self, quiz: str) -> None:
        """Speed is measured from the start of a countdown. If a quiz with answers is opened again, its first start
        stays, because the room has already had time to think, or has even seen the solution."""
        if opened := self._ballots.entries().get(f"open {quiz}"):
            began = self._state.get(f"began {quiz}")
            has_answers = any(answer.time < opened.time for answer in self._ballots.answers(quiz).values())
            is_revealed = f"right {quiz}" in self._state
            if began is None or not (has_answers or is_revealed or began == opened.time):
                self._state[f"began {quiz}"] = opened.time

    def _publish(self, players: list[Player]) -> None:
        stored, cards = self._cards(), {player.uuid: _card(player) for player in players}
        # A player keeps the number while the only quiz is open again.
        cards |= {uuid: {"number": card["number"]} for uuid, card in stored.items() if uuid not in cards}
        self._state.map("players").update({uuid: card for uuid, card in cards.items() if card != stored.get(uuid)})
        latest = self._latest_quiz()
        best = [_leader(player, latest) for player in players[:_LEADERS]]
        if (leaders := {"best": best, "count": len(players)} if players else None) != self._state.get("leaders"):
            self._state["leaders"] = leaders

    def _latest_quiz(self) -> str:
        revealed = [(entry.time, key) for key, entry in self._ballots.entries().items() if key.startswith("right ")]
        return max(revealed, default=(0, ""))[1].removeprefix("right ")


def _standing(player: Player) -> dict[str, Any]:
    name = "" if player.is_hidden else player.name
    return {"number": player.number, "name": name, "total": sum(player.points.values()), "rank": player.rank}


def _card(player: Player) -> Mapping[str, Any]:
    return _standing(player) | {"points": player.points}


def _leader(player: Player, latest: str) -> Mapping[str, Any]:
    return _standing(player) | {"gain": player.points.get(latest, 0)}
