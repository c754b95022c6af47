"""Messages to vote on leases: locks and group leaderships with a time limit (extension ``leases``).

    48 CLAIM    group string, name string, term number-8, attempt number-4, milliseconds number-4    "may I have it?"
    49 VOTE     group string, name string, term number-8, attempt number-4, granted number-1, highest number-8
    50 HELD     group string, name string, term number-8, attempt number-4, milliseconds number-4    "I have it"
    51 RELEASE  group string, name string, term number-8                                             "I released it"

An empty name stands for the leadership of the group. The term is a number that increases with each new holder. A VOTE
repeats the term and attempt of the CLAIM that it answers, and adds the highest term that the voter knows.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Number4, Number8, ShortStr

__all__ = ["CLAIM", "HELD", "MESSAGE_NAMES", "RELEASE", "VOTE", "Claim", "Release", "Vote"]

CLAIM: Final = 48
VOTE: Final = 49
HELD: Final = 50
RELEASE: Final = 51

MESSAGE_NAMES: Final = {CLAIM: "CLAIM", VOTE: "VOTE", HELD: "HELD", RELEASE: "RELEASE"}


class Claim(NamedTuple):
    """The message CLAIM or HELD: the sender wants, or has, the lease ``name`` (a lock with a time limit) for the next
    ``milliseconds``."""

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
    """The sender has released the lease ``name`` (a lock with a time limit). ``term`` is the number under which it had
    the lease."""

    group: ShortStr
    name: ShortStr
    term: Number8
