"""What a node knows about one circuit."""

from __future__ import annotations

from dataclasses import dataclass, field

from zyre.core.circuits.effects import Hop
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId

__all__ = ["Circuit"]


@dataclass(slots=True, eq=False)
class Circuit:
    """A circuit through the nodes in ``path``, from one end to the other. This node is ``path[position]``."""

    token: str
    path: tuple[PeerId, ...]
    position: int
    began_at: float
    contact: str = ""
    """If this node is an end: the other end's endpoint in its own network. At the first node, the key is appended."""
    host: str = ""
    """For a circuit without relays: the IP address at which this node sees the other end."""
    neighbours: dict[PeerId, Endpoint] = field(default_factory=dict)
    """For a circuit with relays: the previous and the next node in the path, with their endpoints. The circuit ends if
    one of these endpoints changes."""
    back: Hop | None = None
    forth: Hop | None = None
    is_open: bool = False
    """Whether the I/O layer has been asked to forward this circuit's connections."""
    used_at: float = -NEVER
    renewed_at: float = -NEVER
    closed_at: float = NEVER
    kept_until: float = -NEVER
    """When this end moves its link off the circuit, the other end may still be sending through it. So the circuit is
    kept until this time, or until the other end has moved, too."""

    @property
    def is_transit(self) -> bool:
        """Whether this node is a relay."""
        return 0 < self.position < len(self.path) - 1

    @property
    def onward(self) -> tuple[PeerId, ...]:
        """If this node is an end: the other nodes of the path, beginning with the nearest."""
        return self.path[-2::-1] if self.position else self.path[1:]

    @property
    def peer(self) -> PeerId | None:
        """The node at the other end, or None if this node is a relay."""
        return None if self.is_transit else self.onward[-1]

    @property
    def relay(self) -> PeerId | None:
        """If this node is an end: the nearest relay, or None if the circuit has no relays."""
        return self.onward[0] if len(self.onward) > 1 else None

    @property
    def address(self) -> str:
        return self.contact.partition("|")[0]

    def endpoint(self, key: str) -> Endpoint:
        """Return the endpoint for a link through this circuit.

        ``key`` is the public key of the peer at the other end.
        """
        return Endpoint("circuit", self.token, key=key)
