"""Messages to vote on leases: locks and group leaderships with a time limit (extension ``leases``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Number4, Number8, ShortStr

__all__ = ["CLAIM", "HELD", "MESSAGE_NAMES", "POLLING", "RELEASE", "VOTE", "Claim", "Release", "Vote"]

CLAIM: Final = 48
VOTE: Final = 49
HELD: Final = 50
RELEASE: Final = 51
#: Id of the message that carries a poll about a lease in a large group; see the module ``polls``.
POLLING: Final = 60

MESSAGE_NAMES: Final = {CLAIM: "CLAIM", VOTE: "VOTE", HELD: "HELD", RELEASE: "RELEASE", POLLING: "LEASE-POLLING"}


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
