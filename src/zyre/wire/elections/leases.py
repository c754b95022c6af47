"""Messages to vote on leases: locks and group leaderships with a time limit (extension ``leases``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from zyre.wire.codec import Count, Number4, Number8, ShortStr

__all__ = [
    "CLAIM",
    "HELD",
    "VOTERS",
    "MESSAGE_NAMES",
    "MISSING",
    "NEVER_SHRUNK",
    "POLLING",
    "RELEASE",
    "UNOPENED",
    "VOTE",
    "Claim",
    "Voters",
    "Missing",
    "Release",
    "Vote",
]

CLAIM: Final = 48
VOTE: Final = 49
HELD: Final = 50
RELEASE: Final = 51
VOTERS: Final = 54
MISSING: Final = 55
#: Id of the message that carries a poll about a lease in a large group; see the module ``polls``.
POLLING: Final = 60

MESSAGE_NAMES: Final = {
    CLAIM: "CLAIM",
    VOTE: "VOTE",
    HELD: "HELD",
    RELEASE: "RELEASE",
    VOTERS: "VOTERS",
    MISSING: "MISSING",
    POLLING: "LEASE-POLLING",
}

#: In VOTERS and MISSING, this name stands for all leases that are not open to strangers. No lock can have it.
UNOPENED: Final = "\0"
#: The ``age`` in VOTERS if the sender has never excluded a silent member.
NEVER_SHRUNK: Final = (1 << 63) - 1


class Claim(NamedTuple):
    """The content of CLAIM, which requests the lease ``name`` (a lock with a time limit), and of HELD, which announces
    that the sender holds it. ``milliseconds`` is the duration of the lease.
    """

    group: ShortStr
    name: ShortStr
    term: Number8
    attempt: Number4
    milliseconds: Number4


class Vote(NamedTuple):
    """A voter's answer to a request for a lease, a lock with a time limit."""

    group: ShortStr
    name: ShortStr
    term: Number8
    attempt: Number4
    granted: bool
    highest: Number8


class Release(NamedTuple):
    """Announces that the sender has released the lease ``name`` (a lock with a time limit), which it held in the term
    ``term``.
    """

    group: ShortStr
    name: ShortStr
    term: Number8


class Voters(NamedTuple):
    """The members that count for a majority, as the sender knows them. Each set of members is a series of UUIDs.
    ``age`` is the time in milliseconds since the sender last excluded a silent member.
    """

    group: ShortStr
    name: ShortStr
    is_answer: bool
    age: Number8
    views: Annotated[tuple[bytes, ...], Count("B", 255)]
    absent: bytes
    ended: bytes
    partners: bytes


class Missing(NamedTuple):
    """Asks whether the receiver misses the members ``peers``, too. Only a receiver that does sends an answer."""

    group: ShortStr
    name: ShortStr
    number: Number4
    is_answer: bool
    peers: bytes
