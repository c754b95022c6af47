"""Saves the results of the game. The game itself is in the page, and runs without this program.

In the page, each player has a colour and a shape. The first seven colours can be told apart with colour blindness;
further players get the same colours with other shapes.
"""

from __future__ import annotations

from pathlib import Path

from zyre.support.plain_text import counted
from zyre.web.pages.results import Rows, save_results
from zyre.web.pages.rounds import Round
from zyre.web.site.page import Page

__all__ = ["start"]


def start(page: Page, out: Path | None = None, is_fresh: bool = False) -> None:
    """Save each round in the file ``out``. A restart continues the tournament, unless ``is_fresh`` is set."""
    page.group, page.rights = "PAINT", "all"
    tournament = Round(page, "", is_fresh, kept="results")
    results = page.state.map("results")

    def rows() -> Rows:
        rounds = [scores for _, scores in sorted(results.items()) if isinstance(scores, list)]
        return [
            (number, player.get("name"), player.get("fields"))
            for number, scores in enumerate(rounds, 1)
            for player in scores
            if isinstance(player, dict)
        ]

    page.status = lambda: counted(len(results), "round") if results else ""
    tournament.follow(rows, lambda: False, save_results(page, out, ("round", "player", "fields"), rows))
