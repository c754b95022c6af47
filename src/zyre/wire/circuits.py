"""Messages by which nodes find and open circuits (extension ``circuits``); see docs/reference/protocol/relays.md.

All have the id CIRCUIT. After the header follows one message of ``CODEC``.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Codec, Count, Form, Number2, ShortStr, raw

__all__ = [
    "CIRCUIT", "CODEC", "DIGEST_SIZE", "MESSAGE_NAMES", "MOST_HOSTS", "MOST_PEERS", "MOST_RELAYS", "TOKEN_SIZE",
    "Abstain", "Addresses", "Census", "Closed", "Known", "Message", "Offer", "Open", "Opened", "Renew", "Seek", "Way",
    "Ways",
]  # fmt: skip

CIRCUIT: Final = 104
MESSAGE_NAMES: Final = {CIRCUIT: "CIRCUIT"}

#: Largest number of relays in a row. Longer ways are the job of a routing program.
MOST_RELAYS: Final = 3
#: Largest number of peers in one message: five times ``Limits.mesh``, above which there are no circuits.
MOST_PEERS: Final = 1000
#: Largest number of its addresses that a node tells the other end.
MOST_HOSTS: Final = 8
TOKEN_SIZE: Final = 16
DIGEST_SIZE: Final = 8

_TOKEN_BYTES: Final = raw(TOKEN_SIZE)


def _take_token(data: bytes, at: int) -> tuple[str, int]:
    token, end = _TOKEN_BYTES.take(data, at)
    return token.hex(), end


_Token: TypeAlias = Annotated[str, Form(bytes.fromhex, _take_token, TOKEN_SIZE)]
_Peers: TypeAlias = Annotated[tuple[PeerId, ...], Count("H", MOST_PEERS)]
_Path: TypeAlias = Annotated[tuple[PeerId, ...], Count("B", MOST_RELAYS + 2)]


class Census(NamedTuple):
    """A digest of the identities of the sender and its peers. A receiver with other peers answers with Known."""

    digest: Annotated[bytes, raw(DIGEST_SIZE)]


class Known(NamedTuple):
    """The peers to which the sender would forward for the receiver."""

    peers: _Peers
    is_answer: bool


class Seek(NamedTuple):
    """Asks for Ways to these peers. A receiver that has none does not answer."""

    peers: _Peers


class Way(NamedTuple):
    path: _Path
    """The nodes behind the sender. The last one is the peer that was sought."""
    contact: ShortStr
    """The endpoint of that peer in its own network, with its key."""


class Ways(NamedTuple):
    ways: Annotated[tuple[Way, ...], Count("H", MOST_PEERS)]


class Open(NamedTuple):
    """Travels from the first node of the ``path`` to the last one. ``door`` is always the port of the sender."""

    token: _Token
    path: _Path
    door: Number2
    address: ShortStr
    """The endpoint of the first node, as the first relay knows it."""


class Opened(NamedTuple):
    """Travels back, if all nodes have agreed."""

    token: _Token
    door: Number2


class Renew(NamedTuple):
    """Tells the relays that a circuit is still in use."""

    token: _Token


class Closed(NamedTuple):
    """Travels away from the node that refuses or ends a circuit."""

    token: _Token
    reason: ShortStr
    """``crashed`` or ``left`` (the other end), ``limit`` (of a relay), or empty."""


class Addresses(NamedTuple):
    """Tells the other end of a circuit where to try a direct path."""

    token: _Token
    hosts: Annotated[tuple[ShortStr, ...], Count("B", MOST_HOSTS)]
    door: Number2
    port: Number2
    has_reached: bool
    """Whether the sender has just reached the receiver without the circuit."""


class Offer(NamedTuple):
    """Offers a circuit without relays to a node that reaches the sender, but accepts no connections from it."""

    token: _Token
    door: Number2
    sender: PeerId
    key: ShortStr


class Abstain(NamedTuple):
    """The sender takes no part in circuits from now on."""


Message: TypeAlias = Census | Known | Seek | Ways | Open | Opened | Renew | Closed | Addresses | Offer | Abstain
CODEC: Final[Codec[Message]] = Codec(Census, Known, Seek, Ways, Open, Opened, Renew, Closed, Addresses, Offer, Abstain)
