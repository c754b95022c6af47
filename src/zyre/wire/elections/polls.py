"""Questions that the members of a large group pass on to each other, and their merged answers (extension ``polls``).

They are the content of ``leases.POLLING`` and ``terms.POLLING``.
Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Codec, Number1, Number4, Number8, ShortStr

__all__ = ["CODEC", "DUPLICATE", "FLOOD", "HOLDS", "LAST", "Answer", "Outcome", "Poll", "decode"]

#: Flag of Poll and Outcome: the origin holds the lease, or leads.
HOLDS: Final = 1
#: Flag of Poll and Outcome: pass it on to all neighbours, not only along the tree.
FLOOD: Final = 2
#: Flag of Answer: no further one follows.
LAST: Final = 1
#: Flag of Answer: the sender has got the poll from another neighbour.
DUPLICATE: Final = 2


class Poll(NamedTuple):
    """The member ``origin`` wants or has a lease or the leadership."""

    group: ShortStr
    name: ShortStr
    origin: PeerId
    number: Number8
    flags: Number1
    term: Number8
    milliseconds: Number4


class Answer(NamedTuple):
    """The answers of ``members`` members that no earlier message has contained."""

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
    """With ``HOLDS``, a poll has found a majority. Otherwise ``origin`` ends all its polls up to ``number``."""

    group: ShortStr
    name: ShortStr
    origin: PeerId
    number: Number8
    flags: Number1
    term: Number8
    milliseconds: Number4
    successor: PeerId | None


CODEC: Final[Codec[Poll | Answer | Outcome]] = Codec(Poll, Answer, Outcome)
#: Messages of up to this many bytes are decoded only once, because a flood brings one from each neighbour.
_LONGEST_CACHED: Final = 1024
_decode_cached: Final = lru_cache(maxsize=256)(CODEC.decode)


def decode(fields: bytes) -> Poll | Answer | Outcome:
    """Raises DecodeError."""
    return _decode_cached(fields) if len(fields) <= _LONGEST_CACHED else CODEC.decode(fields)
