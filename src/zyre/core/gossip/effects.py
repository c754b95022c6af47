"""Output and input of the gossip state machine: requests to its I/O layer (effects), events for the application, and
reports from the I/O layer."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

from zyre.core.effects import CloseLink, LinkFailed

__all__ = ["ClientLost", "GossipEffect", "GossipReport", "OpenRemote", "Reply", "Say", "Delivery", "DeliveryReason"]


class OpenRemote(NamedTuple):
    """Connect to a hub, a gossip service that accepts connections. ``link`` is the number of this connection in later
    effects and reports.

    The I/O layer must not reconnect automatically, but report a lost connection with LinkFailed. ``identity`` is the
    ZeroMQ identity of the socket; if it is empty, libzmq chooses one. ``public_key`` is the hub's key, if it uses
    CURVE.
    """

    link: int
    endpoint: str
    identity: bytes
    public_key: str | None


class Say(NamedTuple):
    """Send a frame to the hub of the connection ``link``."""

    link: int
    frame: bytes


class Reply(NamedTuple):
    """Send a frame to a client, a gossip service or CZMQ node that has connected to this service. ``client`` is the
    ZeroMQ identity of its socket."""

    client: bytes
    frame: bytes


GossipEffect: TypeAlias = OpenRemote | Say | Reply | CloseLink


class ClientLost(NamedTuple):
    """Report of the I/O layer: a client has disconnected, or does not read its messages."""

    client: bytes


GossipReport: TypeAlias = LinkFailed | ClientLost


#: The reason for an event about a tuple. ``published``: the tuple is new or has a new value. ``withdrawn``: it was
#: deleted. ``lapsed``: it expired, because its lifetime ended or its publisher sent no heartbeats.
DeliveryReason: TypeAlias = Literal["published", "withdrawn", "lapsed"]


@dataclass(frozen=True, slots=True)
class Delivery:
    """Event: a tuple is new, has a new value, or is gone (``value`` is None). Also sent for the application's own
    tuples, as in CZMQ."""

    key: str
    value: str | None
    reason: DeliveryReason = "published"
