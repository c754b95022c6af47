"""Detects duplicates of shouts that have no sequence number, by comparing their content.

Shouts from devices and from plain 36/ZRE peers have no number. Neither has a shout if its site has bridges on several
nodes, and one of these nodes is a member of the group. Without a number, the loss of a shout can't be detected, so it
causes no ``Gap``.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import OrderedDict
from collections.abc import Hashable
from math import inf, nextafter
from typing import Final

from zyre.bridge.wire import Shout
from zyre.core.guests.numbers import Stream
from zyre.support.system.wide_hash import wide_hash

__all__ = ["EqualShouts"]

#: Maximum number of different contents that we remember, and of shouts with the same content. This is more than the
#: queue to a broker can hold, so the delay in that queue doesn't hide a duplicate.
_MAX_REMEMBERED_SHOUTS: Final = 20_000


class _Content:
    __slots__ = ("brought", "lacks_number", "times")

    def __init__(self) -> None:
        self.times: list[float] = []
        """For each shout with this content, the time at which its first copy arrived."""
        self.brought: dict[Hashable, float] = {}
        """For each way, how far it has got: the entry of ``times`` for the last shout that arrived on it."""
        self.lacks_number = False


class EqualShouts:
    """Tells a duplicate from a sender that really shouts the same content several times.

    A *way* is a connection on which shouts arrive. Equal shouts on the same way are separate messages. If they also
    arrive on a second way, the n-th one there is a duplicate of the n-th one on the first way.
    """

    def __init__(self) -> None:
        self._contents: OrderedDict[tuple[Stream, int], _Content] = OrderedDict()
        self._forgotten: dict[Stream, _Content] = {}

    def is_behind(self, shout: Shout, way: Hashable, since: float) -> bool:
        """Whether a way lags so far behind that we have already forgotten shouts that it has yet to deliver. The caller
        then drops the shout: if sites form a ring, an undetected duplicate would circulate without end."""
        last = None if shout.number else self._forgotten.get(shout[:2])
        return last is not None and last.times[-1] > since and way not in last.brought

    def is_copy(self, shout: Shout, way: Hashable, since: float, now: float) -> bool:
        """Record a shout, and return whether an equal one has arrived on another way after the time ``since``. If all
        these shouts have sequence numbers, return False: duplicates are then detected by number."""
        key = shout[:2], wide_hash(shout.content)
        known = self._contents[key] = self._contents.get(key) or _Content()
        self._contents.move_to_end(key)
        if len(self._contents) > _MAX_REMEMBERED_SHOUTS:
            if len(self._forgotten) > _MAX_REMEMBERED_SHOUTS:
                self._forgotten.clear()
            (stream, _), oldest = self._contents.popitem(last=False)
            self._forgotten[stream] = oldest
        known.lacks_number |= not shout.number
        times = known.times
        place = bisect_right(times, max(since, known.brought.get(way, -inf)))
        is_known = place < len(times)
        if not is_known:
            times.append(max(now, nextafter(times[-1], inf)) if times else now)
        known.brought[way] = times[place]
        del times[:-_MAX_REMEMBERED_SHOUTS]
        return is_known and known.lacks_number
