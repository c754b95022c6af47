"""What becomes of sent messages. Every message has exactly one outcome (``Fate``)."""

from __future__ import annotations

from dataclasses import dataclass, fields
from enum import StrEnum

__all__ = ["Fate", "Fates", "MODES"]

#: Sending modes. A lossless message is kept in memory until the peer's node has received it, and a reliable one also
#: has a receipt. A best-effort message is sent once. A durable message is kept on disk until the peer's program has
#: processed it.
MODES = ("lossless", "best_effort", "reliable", "durable")


class Fate(StrEnum):
    """What became of a message to one peer."""

    DELIVERED = "delivered"
    """The peer's node has confirmed that the message arrived."""
    EXPIRED = "expired"
    """The lifetime of the message ended before the peer confirmed it."""
    REFUSED = "refused"
    """The message was never sent: the peer was not present, read too slowly, or does not support the mode."""
    LOST = "lost"
    """The peer's node has reported that the message did not arrive."""
    UNKNOWN = "unknown"
    """The message was sent, but there is no way to find out whether it arrived. Either the peer uses another ZRE
    implementation, which sends no acknowledgements, or the peer disappeared before it acknowledged the message.
    """
    KEPT = "kept"
    """This node stopped before the outcome was known. The message is stored on the node's disk, and will be sent after
    the next start.

    This value occurs only in the receipt that a send returns. The node's statistics count the message as in flight.
    """


@dataclass(frozen=True, slots=True)
class Fates:
    """Delivery statistics of a node: how many of its messages had each outcome.

    A message to one peer counts once. A message to a group counts once for each member. ``offered`` always equals the
    sum of all other numbers.
    """

    offered: int = 0
    """Messages that the program wanted to send."""
    delivered: int = 0
    """Messages that arrived, as the peer's node has confirmed."""
    expired: int = 0
    """Messages that the peer did not acknowledge within their lifetime, and messages that were skipped because the peer
    has asked for only the newest message (conflation).
    """
    refused: int = 0
    """Messages that were never sent: the peer was not present, read too slowly, or does not support the mode."""
    lost: int = 0
    """Messages that did not arrive, or were dropped by a full event queue, as the peer's node has reported."""
    unknown: int = 0
    """Messages that were sent, but may or may not have arrived. Either the peer uses another ZRE implementation, which
    sends no acknowledgements, or the peer disappeared before it acknowledged them.
    """
    in_flight: int = 0
    """Messages that are queued or in the network, or that have arrived but are not yet acknowledged."""

    def __add__(self, other: Fates) -> Fates:
        return Fates(*(getattr(self, one.name) + getattr(other, one.name) for one in fields(Fates)))

    @property
    def balanced(self) -> bool:
        """Whether the numbers add up. If they do not, this package has a bug."""
        ended = self.delivered + self.expired + self.refused + self.lost + self.unknown
        return self.offered == ended + self.in_flight
