"""Orders the waiting songs so that the guests take turns.

The queue consists of *rounds*: a guest's first song belongs to the first round, the second song to the second, and so
on. A new song goes to the end of its round. The songs that already wait never change their order.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

__all__ = ["place_for"]


def place_for(guest: str, order: Sequence[str], guests: Mapping[str, str], playing: str | None) -> int:
    """Return the index in ``order`` at which to insert a new song of ``guest``.

    ``order`` has the ids of songs, and ``guests`` has the guest for each id that still waits. ``playing`` is the guest
    of the present song, which counts as that guest's turn in the first round.
    """
    turns = Counter([playing])
    own_round = turns[guest] + sum(guests.get(song) == guest for song in order) + 1
    place = 0
    for index, song in enumerate(order):
        if song in guests:
            turns[guests[song]] += 1
            if turns[guests[song]] <= own_round:
                place = index + 1
    return place
