"""Keeps a shared state, a document or a shared folder from some of the peers that pairing admits. Sites need this for
private pages, and after a fresh start. The peers that remain are the *circle* of that data.
"""

from __future__ import annotations

from collections.abc import Callable

from zyre.identity import PeerId
from zyre.services.runtime import ServiceNode, service_of

__all__ = ["Circles", "circles_of"]


class Circles:
    """The exclusions of one node, by the name of a group or a document."""

    def __init__(self) -> None:
        self.listeners: list[Callable[[str, PeerId], object]] = []
        """Called with the name and the peer, after a peer was added to a circle or removed from it."""
        self.filter: Callable[[str, PeerId], bool] | None = None
        """An optional check for each name and peer. The code that sets it must call ``announce`` whenever its result
        changes."""
        self._exclusions: dict[str, Callable[[PeerId], bool]] = {}

    @property
    def are_open(self) -> bool:
        """Whether all names admit all peers, as on most nodes."""
        return not self._exclusions and self.filter is None

    def admits(self, name: str, peer: PeerId) -> bool:
        """Whether this node may exchange the content of this name with a peer. Any thread may call this."""
        return (self.filter is None or self.filter(name, peer)) and not self.is_excluded(name, peer)

    def exclude(self, name: str, condition: Callable[[PeerId], bool]) -> None:
        """Deny access to the data ``name`` to the peers for which ``condition`` is true. Call it before the shared
        data is opened."""
        self._exclusions[name] = condition

    def is_excluded(self, name: str, peer: PeerId) -> bool:
        """Whether ``exclude`` shuts a peer out. Any thread may call this."""
        return name in self._exclusions and self._exclusions[name](peer)

    def announce(self, name: str, peer: PeerId) -> None:
        """Notify the listeners that a peer has gained or lost access to a name."""
        for listener in tuple(self.listeners):
            listener(name, peer)


def circles_of(node: ServiceNode) -> Circles:
    """Return the circles of a node."""
    return service_of(node, Circles, lambda node: Circles())
