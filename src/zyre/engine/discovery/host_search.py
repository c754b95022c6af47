"""Decides when hosts that may have nodes get a beacon: at first with each beacon of this node, and then with backoff.

These are the hosts in the routing tables, and those of lost peers. A node that receives the beacon connects.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from zyre.core.discovery.lost_peers import LONGEST_DELAY, retry_delay
from zyre.support.light.tuples import NamedTuple

__all__ = ["HostSearch"]

#: With more hosts than this, the delays grow in proportion, so that the traffic does not.
_FEW_HOSTS: Final = 32
#: Of several nodes on a computer, only one gets a datagram. So a host gets this many copies in the first seconds.
_COPIES: Final = 3
_FIRST_SECONDS: Final = 10.0


class _Turn(NamedTuple):
    due_at: float
    since: float


class HostSearch:
    def __init__(self) -> None:
        self._turns: dict[str, _Turn] = {}
        self._lost: set[str] = set()

    def restart(self) -> None:
        """Begin without backoff, because the network or the beacon has changed."""
        self._turns.clear()

    def due(
        self, routed: Collection[str], lost: Collection[str], near: Collection[str], most: int, now: float
    ) -> list[str]:
        """The receivers of at most ``most`` datagrams that are due. ``near`` are hosts of lost peers that broadcasts
        probably reach, so they have the longest delay from the start."""
        for host in set(lost) - self._lost:
            self._turns.pop(host, None)
        self._lost = set(lost)
        first = {
            **dict.fromkeys(near, _Turn(now + LONGEST_DELAY, float("-inf"))),
            **dict.fromkeys((*lost, *routed), _Turn(now, now)),
        }
        turns = self._turns = {host: self._turns.get(host, turn) for host, turn in first.items()}
        hosts = sorted((host for host in turns if turns[host].due_at <= now), key=turns.__getitem__)[:most]
        for host in hosts:
            stretch = 1.0 if host in self._lost else max(1.0, len(turns) / _FEW_HOSTS)
            turns[host] = turns[host]._replace(due_at=now + stretch * retry_delay(now - turns[host].since))
        new = [host for host in hosts if now < turns[host].since + _FIRST_SECONDS]
        return (hosts + new * (_COPIES - 1))[:most]
