"""Messages to ask a peer for the addresses of other peers (extension ``introduce``), and for the members of a group
(extension ``roll``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from zyre.wire.codec import Count, ShortStr, raw

__all__ = [
    "ASK",
    "INTRODUCE",
    "MAX_ENDPOINT_BYTES",
    "MESSAGE_NAMES",
    "MAX_INTRODUCED_PEERS",
    "Introduce",
    "Introduced",
    "MAX_ROLL_MEMBERS",
    "ROLL",
    "ROLL_CALL",
    "Member",
    "Roll",
    "RollCall",
]

ASK: Final = 56
INTRODUCE: Final = 57
ROLL_CALL: Final = 58
ROLL: Final = 59

MESSAGE_NAMES: Final = {ASK: "ASK", INTRODUCE: "INTRODUCE", ROLL_CALL: "ROLL-CALL", ROLL: "ROLL"}

#: Maximum number of peers in one INTRODUCE reply, which keeps the reply to a few kilobytes. A node can ask again to get
#: more.
MAX_INTRODUCED_PEERS: Final = 64

#: Maximum number of members in a ROLL reply. Larger groups occur only in large clusters, where nodes learn all members
#: through the extension ``roster``.
MAX_ROLL_MEMBERS: Final = 512

#: Size in bytes of the longest endpoint in an answer.
MAX_ENDPOINT_BYTES: Final = 255


class Introduced(NamedTuple):
    """UUID and endpoint of a peer, as another peer knows it."""

    uuid: Annotated[bytes, raw(16)]
    endpoint: ShortStr


class Introduce(NamedTuple):
    """The answer to a request for addresses."""

    peers: Annotated[list[Introduced], Count("H", MAX_INTRODUCED_PEERS)]


class RollCall(NamedTuple):
    """Asks a peer to list the members of ``group`` that it knows, or all its peers if ``group`` is empty."""

    group: ShortStr


class Member(NamedTuple):
    """A member of a group, as another peer knows it."""

    uuid: Annotated[bytes, raw(16)]
    name: ShortStr
    host: ShortStr


class Roll(NamedTuple):
    """The answer to a roll call."""

    group: ShortStr
    members: Annotated[list[Member], Count("H", MAX_ROLL_MEMBERS)]
