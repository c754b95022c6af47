"""The home page: a tile for each page, with a few words about its state."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.web.pages.home.tiles import state_of, tile_of
from zyre.web.site.page import Caller, Page

__all__ = ["start"]

#: Seconds between two polls of the pages' status. Phones get the cached results, so more phones cause no more polls.
_STATUS_POLL_INTERVAL: Final = 1.0


def start(page: Page, pages: Sequence[Page]) -> None:
    """Show the tiles of ``pages``. Raises OSError."""
    shown = {other: tile_of(other) for other in pages}

    def update() -> None:
        for other, tile in shown.items():
            shown[other] = tile | state_of(other)

    @page.call
    def tiles(guest: Caller) -> list[dict[str, str]]:
        return list(shown.values())

    update()
    page.every(_STATUS_POLL_INTERVAL, update)
    page.status = lambda: ", ".join(tile["status"] for tile in shown.values() if tile["status"])
