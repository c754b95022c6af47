"""The messages for voting in large groups (extension ``polls``). The members forward a poll to their neighbours, and
merge the replies on the way back to the poll's origin.

They are the content of ``leases.POLLING`` and ``terms.POLLING``.
Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final, NamedTuple

from zyre.identity import PeerId
from zyre.wire.codec import Codec, Number1, Number4, Number8, ShortStr

__all__ = ["CODEC", "DUPLICATE", "FLOOD", "HOLDS", "LAST", "Answer", "Outcome", "Poll", "decode"]

#: Flag of Poll and Outcome: the origin holds the lease, or leads.
HOLDS: Final = 1
#: Flag of Poll and Outcome: forward the message to all neighbours, not only along the spanning tree.
FLOOD: Final = 2
#: Flag of Answer: this is the sender's last reply to the poll.
LAST: Final = 1
#: Flag of Answer: the sender had already received the poll from another neighbour.
DUPLICATE: Final = 2


class Poll(NamedTuple):
    """Asks for votes: the member ``origin`` wants to acquire or renew a lease, or the leadership of the group."""

    group: ShortStr
    name: ShortStr
    origin: PeerId
    number: Number8
    flags: Number1
    term: Number8
    milliseconds: Number4


class Answer(NamedTuple):
    """The merged replies of several members to a poll. ``members`` counts them, and includes no member that an earlier
    Answer has already counted.
    """

    group: ShortStr
    name: ShortStr
    origin: PeerId
    number: Number8
    flags: Number1
    members: Number4
    highest: Number8
    rival: PeerId | None
    voters: bytes
    """The UUIDs of the members that grant the lease, 16 bytes each."""


class Outcome(NamedTuple):
    """Announces the result of a poll. If the flag ``HOLDS`` is set, ``origin`` has won a majority. Otherwise ``origin``
    withdraws all its polls up to ``number``.
    """

    group: ShortStr
    name: ShortStr
    origin: PeerId
    number: Number8
    flags: Number1
    term: Number8
    milliseconds: Number4
    successor: PeerId | None


CODEC: Final[Codec[Poll | Answer | Outcome]] = Codec(Poll, Answer, Outcome)
#: When a poll is flooded, each neighbour sends us the same bytes, so decoded messages are cached. Only messages of up
#: to this many bytes go into the cache.
_MAX_CACHED_MESSAGE_BYTES: Final = 1024
_decode_cached: Final = lru_cache(maxsize=256)(CODEC.decode)


def decode(fields: bytes) -> Poll | Answer | Outcome:
    """Raises DecodeError."""
    return _decode_cached(fields) if len(fields) <= _MAX_CACHED_MESSAGE_BYTES else CODEC.decode(fields)
