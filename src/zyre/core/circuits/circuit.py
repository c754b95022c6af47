"""What a node knows about one circuit."""

from __future__ import annotations

from zyre.core.circuits.effects import Hop
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId
from zyre.support.light.dataclasses import dataclass, field

__all__ = ["Circuit"]


@dataclass(slots=True, eq=False)
class Circuit:
    """A circuit along ``path``, in which this node has the index ``position``."""

    token: str
    path: tuple[PeerId, ...]
    position: int
    began_at: float
    contact: str = ""
    """At an end: the endpoint of the other end in its own network. The first node also has the key here."""
    host: str = ""
    """Without relays: the address at which this node sees the other end."""
    neighbours: dict[PeerId, Endpoint] = field(default_factory=dict)
    """With relays: the nodes before and behind this one. The circuit ends if one of them changes its endpoint."""
    back: Hop | None = None
    forth: Hop | None = None
    is_open: bool = False
    """Whether the I/O layer was told of the circuit."""
    used_at: float = -NEVER
    renewed_at: float = -NEVER
    closed_at: float = NEVER
    kept_until: float = -NEVER
    """At an end that leaves the circuit: the time until which the other end may still need it, unless it follows."""

    @property
    def is_transit(self) -> bool:
        """Whether this node is a relay."""
        return 0 < self.position < len(self.path) - 1

    @property
    def onward(self) -> tuple[PeerId, ...]:
        """At an end: the other nodes, beginning with the nearest."""
        return self.path[-2::-1] if self.position else self.path[1:]

    @property
    def peer(self) -> PeerId | None:
        """The other end; None at a relay."""
        return None if self.is_transit else self.onward[-1]

    @property
    def relay(self) -> PeerId | None:
        """At an end: the nearest relay, if there is one."""
        return self.onward[0] if len(self.onward) > 1 else None

    @property
    def address(self) -> str:
        return self.contact.partition("|")[0]

    def endpoint(self, key: str) -> Endpoint:
        """The endpoint of the link through this circuit to a peer with this key."""
        return Endpoint("circuit", self.token, key=key)
