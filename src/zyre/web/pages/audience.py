"""Counts the people that have joined a vote or talk, for the stage (the page on the projector). The program has to
count them, because pages in a large audience do not see each other.

The count leaves out screens and the speaker's phone. The stage shows it below the QR code, which shrinks when guests
join. "Invite" enlarges the code again.
"""

from __future__ import annotations

from time import monotonic
from typing import Final

from zyre.state.shared import blind
from zyre.web.site.page import Page
from zyre.web.stores.devices import is_person

__all__ = ["Audience", "count_audience"]

#: Seconds between two counts while the audience is small.
_COUNT_INTERVAL: Final = 1.0
#: Seconds that each guest adds to the interval between counts. Every new count is sent to every phone, so the longer
#: interval limits a large audience to 100 messages per second.
_COUNT_INTERVAL_PER_GUEST: Final = 0.01


def count_audience(page: Page) -> None:
    """Keep the number of people at the key ``people`` of the map ``audience``."""
    audience = Audience(page)
    page.every(_COUNT_INTERVAL, lambda: audience.count(monotonic()))


class Audience:
    """The people on a page, without screens and the host's phone."""

    def __init__(self, page: Page) -> None:
        self._page, self._map = page, blind(page.state).map("audience")
        self._seen: set[str] = set()
        self._number: int | None = None
        self._next_at = 0.0

    def count(self, now: float) -> None:
        """Write the number if it has changed."""
        if now < self._next_at:
            return
        guests = self._page.people
        self._next_at = now + _COUNT_INTERVAL_PER_GUEST * len(guests)
        seen = {uuid for uuid, shown in guests.items() if is_person(shown) and not shown.get("zyreHost")}
        # A screen looks like a person until its first fields arrive, so a guest counts only when two counts in a row
        # have seen it.
        number = len(seen & self._seen)
        # Write only if our own count has changed. Otherwise, two computers that count differently would overwrite each
        # other's number endlessly.
        if number not in (self._number, self._map.get("people", 0)):
            self._map["people"] = number
        self._seen, self._number = seen, number
