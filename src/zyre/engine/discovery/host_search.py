"""Schedules unicast beacons to hosts that may run nodes: the hosts in the routing tables, and those of lost peers.

At first, a host gets every beacon of this node. Then the intervals grow (backoff). If a node on the host receives a
beacon, it connects to us.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, NamedTuple

from zyre.core.discovery.lost_peers import MAX_RETRY_DELAY, retry_delay

__all__ = ["HostSearch"]

#: If there are more hosts than this, the intervals are stretched in proportion, so that the total traffic stays the
#: same.
_FEW_HOSTS: Final = 32
#: If several nodes on a computer share the beacon port, a unicast datagram reaches only one of them. To reach more, we
#: send this many copies of each beacon during the first ``_FIRST_SECONDS``.
_COPIES: Final = 3
_FIRST_SECONDS: Final = 10.0


class _Schedule(NamedTuple):
    due_at: float
    since: float


class HostSearch:
    def __init__(self) -> None:
        self._schedules: dict[str, _Schedule] = {}
        self._lost: set[str] = set()

    def restart(self) -> None:
        """Reset the backoff of all hosts, because the network or the beacon has changed."""
        self._schedules.clear()

    def due(
        self, routed: Collection[str], lost: Collection[str], near: Collection[str], max_datagrams: int, now: float
    ) -> list[str]:
        """Return the hosts to send a beacon to now, at most ``max_datagrams``. A host occurs once for each copy.

        ``routed`` are hosts from the routing tables, and ``lost`` are hosts of lost peers. ``near`` are hosts of lost
        peers that our broadcasts probably reach anyway, so they start with the longest interval.
        """
        for host in set(lost) - self._lost:
            self._schedules.pop(host, None)
        self._lost = set(lost)
        first = {
            **dict.fromkeys(near, _Schedule(now + MAX_RETRY_DELAY, float("-inf"))),
            **dict.fromkeys((*lost, *routed), _Schedule(now, now)),
        }
        turns = self._schedules = {host: self._schedules.get(host, turn) for host, turn in first.items()}
        hosts = sorted((host for host in turns if turns[host].due_at <= now), key=turns.__getitem__)[:max_datagrams]
        for host in hosts:
            stretch = 1.0 if host in self._lost else max(1.0, len(turns) / _FEW_HOSTS)
            turns[host] = turns[host]._replace(due_at=now + stretch * retry_delay(now - turns[host].since))
        new = [host for host in hosts if now < turns[host].since + _FIRST_SECONDS]
        return (hosts + new * (_COPIES - 1))[:max_datagrams]
