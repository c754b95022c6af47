"""The hubs that a gossip service connects to, with their connections and retry times.

Each connection gets a new number and a new ZeroMQ identity. So neither side can mistake late messages of an earlier
connection for current ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from zyre.config import GossipConfig
from zyre.core.gossip.neighbours import Neighbour
from zyre.core.timers import NEVER

__all__ = ["HubLink", "Hubs"]


@dataclass(slots=True)
class HubLink:
    """A hub (a gossip service that accepts connections), and this service's connection to it.

    While there is no connection, ``neighbour`` is None, and ``due`` is the time of the next attempt to connect. While
    there is one, ``due`` is the time of the next ping, and ``gone_at`` is the time at which the hub counts as lost if
    it stays silent.
    """

    endpoint: str
    public_key: str | None
    due: float
    gone_at: float = NEVER
    neighbour: Neighbour | None = None
    last_seen: float = -NEVER
    """Time of the last message in an established session."""


class Hubs:
    """All hubs (gossip services to which this service connects), by endpoint and by the number of their connection."""

    def __init__(self, config: GossipConfig) -> None:
        self._config = config
        self._by_endpoint: dict[str, HubLink] = {}
        self._by_link: dict[int, HubLink] = {}
        self._links = 0

    def add(self, endpoint: str, public_key: str | None, now: float) -> None:
        """Connect to a hub now. If the hub was added before, the next connection uses the new public key."""
        hub = self._by_endpoint.setdefault(endpoint, HubLink(endpoint, public_key, now))
        if public_key is not None:
            hub.public_key = public_key

    def remove(self, endpoint: str) -> HubLink | None:
        """Remove a hub and return it. The caller must close the connection."""
        return self._by_endpoint.pop(endpoint, None)

    def at(self, link: int) -> HubLink | None:
        """The hub of a connection; None if the connection was closed."""
        return self._by_link.get(link)

    def __iter__(self) -> Iterator[HubLink]:
        return iter(list(self._by_endpoint.values()))

    def __len__(self) -> int:
        return len(self._by_endpoint)

    def neighbours(self) -> Iterator[Neighbour]:
        """The state of each connection to a hub, including connections that are not established yet."""
        return (hub.neighbour for hub in self._by_link.values() if hub.neighbour is not None)

    def open(self, hub: HubLink, now: float) -> tuple[Neighbour, int]:
        """Begin a new connection to a hub. Returns the connection's state and number."""
        self._links += 1
        neighbour = hub.neighbour = Neighbour(self._links, now)
        hub.due, hub.gone_at = now, now + self._config.patience
        self._by_link[self._links] = hub
        return neighbour, self._links

    def close(self, hub: HubLink, now: float) -> int | None:
        """Close the connection to a hub and schedule the next attempt. Returns the number of the closed connection."""
        neighbour, hub.neighbour = hub.neighbour, None
        hub.due = now + self._config.retry
        if neighbour is None or not isinstance(neighbour.place, int):
            return None
        del self._by_link[neighbour.place]
        return neighbour.place

    def on_message(self, hub: HubLink, now: float) -> None:
        """Restart the hub's timeout, because a message has arrived."""
        hub.gone_at = now + self._config.silence
        if hub.neighbour is not None and hub.neighbour.is_connected:
            hub.last_seen = now

    @property
    def next_at(self) -> float:
        """Time of the next connection attempt, ping or timeout."""
        return min((min(hub.due, hub.gone_at) if hub.neighbour else hub.due for hub in self), default=NEVER)
