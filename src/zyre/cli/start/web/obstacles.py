"""Tells the user of ``zyre web`` which pages cannot work at the moment, and what to do about it."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Final

from zyre.cli.start.web.screen import Screen
from zyre.web.site.page import Obstacle, Page

__all__ = ["ObstacleReport"]

#: Seconds between two checks of the pages.
_OBSTACLE_POLL_INTERVAL: Final = 1.0


class ObstacleReport:
    """Polls the pages for obstacles (problems that keep a page from working), and prints each new or changed one."""

    def __init__(self, screen: Screen, pages: Sequence[Page]) -> None:
        self._screen = screen
        self._reported: dict[Page, Obstacle | None] = dict.fromkeys(pages)
        self._due = 0.0

    def update(self) -> None:
        """Check all pages for obstacles. Does nothing if the last check was less than a second ago."""
        if time.monotonic() < self._due:
            return
        self._due = time.monotonic() + _OBSTACLE_POLL_INTERVAL
        for page, before in self._reported.items():
            obstacle = self._reported[page] = page.obstacle()
            if obstacle is not None and obstacle != before:
                words = f"{page.name}: {obstacle.for_host}"
                self._screen.result("obstacle", words, page=page.name, text=obstacle.sentence, remedy=obstacle.remedy)
