"""The messages with which nodes find and open circuits (extension ``circuits``).

A circuit is a path through relays between two nodes that cannot connect to each other directly. All these messages use
the ZRE message id CIRCUIT, and the header is followed by one message of ``CODEC``.

Specified in docs/reference/protocol/relays.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.identity import PeerId
from zyre.wire.codec import Codec, Count, Form, Number2, ShortStr, raw

__all__ = [
    "CIRCUIT", "CODEC", "DIGEST_SIZE", "MESSAGE_NAMES", "MAX_ANNOUNCED_HOSTS", "MAX_PEERS_PER_MESSAGE", "MAX_RELAYS",
    "TOKEN_SIZE", "Abstain", "Addresses", "Census", "Closed", "Known", "Message", "Offer", "Open", "Opened", "Renew",
    "Seek", "Way", "Ways",
]  # fmt: skip

CIRCUIT: Final = 104
MESSAGE_NAMES: Final = {CIRCUIT: "CIRCUIT"}

#: Maximum number of relays between two nodes. Networks that need longer paths should use a routing daemon.
MAX_RELAYS: Final = 3
#: Maximum number of peers in one message. This is five times the default of ``Limits.mesh``, the cluster size above
#: which circuits are not used.
MAX_PEERS_PER_MESSAGE: Final = 1000
#: Maximum number of its own addresses that a node announces to the other end of a circuit.
MAX_ANNOUNCED_HOSTS: Final = 8
TOKEN_SIZE: Final = 16
DIGEST_SIZE: Final = 8

_TOKEN_BYTES: Final = raw(TOKEN_SIZE)


def _take_token(data: bytes, at: int) -> tuple[str, int]:
    token, end = _TOKEN_BYTES.take(data, at)
    return token.hex(), end


_Token: TypeAlias = Annotated[str, Form(bytes.fromhex, _take_token, TOKEN_SIZE)]
_Peers: TypeAlias = Annotated[tuple[PeerId, ...], Count("H", MAX_PEERS_PER_MESSAGE)]
_Path: TypeAlias = Annotated[tuple[PeerId, ...], Count("B", MAX_RELAYS + 2)]


class Census(NamedTuple):
    """Carries a hash of the UUIDs of the sender and its peers, so that two neighbours can cheaply check whether they
    know the same nodes. If the receiver's hash differs, it replies with Known.
    """

    digest: Annotated[bytes, raw(DIGEST_SIZE)]


class Known(NamedTuple):
    """Lists the peers to which the sender is willing to relay the receiver's traffic."""

    peers: _Peers
    is_answer: bool


class Seek(NamedTuple):
    """Asks a neighbour for paths to these peers. The neighbour replies with Ways, or not at all if it knows no path."""

    peers: _Peers


class Way(NamedTuple):
    path: _Path
    """The nodes on the path after the sender of the message. The last one is the peer that was asked for."""
    contact: ShortStr
    """The endpoint of that peer in its own network, with its key."""


class Ways(NamedTuple):
    ways: Annotated[tuple[Way, ...], Count("H", MAX_PEERS_PER_MESSAGE)]


class Open(NamedTuple):
    """Requests a circuit. The message is forwarded hop by hop from the first node of ``path`` to the last. At each hop,
    ``door`` is the TCP port on which the forwarding node accepts connections for circuits.
    """

    token: _Token
    path: _Path
    door: Number2
    address: ShortStr
    """The endpoint of the first node, as the first relay knows it."""


class Opened(NamedTuple):
    """The reply to Open. It is forwarded back along the path if all nodes have accepted the circuit."""

    token: _Token
    door: Number2


class Renew(NamedTuple):
    """Tells the relays that a circuit is still in use."""

    token: _Token


class Closed(NamedTuple):
    """Announces that a node has refused or ended a circuit. The message is forwarded along the path, away from that
    node.
    """

    token: _Token
    reason: ShortStr
    """``crashed`` or ``left`` if the node at the other end is gone, ``limit`` if a relay is at capacity, or empty."""


class Addresses(NamedTuple):
    """Gives the other end of a circuit the sender's addresses, so that it can try to connect without relays."""

    token: _Token
    hosts: Annotated[tuple[ShortStr, ...], Count("B", MAX_ANNOUNCED_HOSTS)]
    door: Number2
    port: Number2
    has_reached: bool
    """Whether the sender has just reached the receiver without the circuit."""


class Offer(NamedTuple):
    """Offers a circuit without relays to a node that can connect to the sender but cannot accept connections, for
    example because it is behind a NAT.
    """

    token: _Token
    door: Number2
    sender: PeerId
    key: ShortStr


class Abstain(NamedTuple):
    """The sender takes no part in circuits from now on."""


Message: TypeAlias = Census | Known | Seek | Ways | Open | Opened | Renew | Closed | Addresses | Offer | Abstain
CODEC: Final[Codec[Message]] = Codec(Census, Known, Seek, Ways, Open, Opened, Renew, Closed, Addresses, Offer, Abstain)
