"""Messages about the terms of group leaders: numbers that increase with each new leader (extension ``terms``).

52 TERM   group string, term number-8    "I lead the group in this term"; sent before the LEADER that names the sender
53 SEEN   group string, term number-8    "this is the highest term that I know"; 0 asks for the leader's term
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Number8, ShortStr

__all__ = ["MESSAGE_NAMES", "SEEN", "TERM", "GroupTerm"]

TERM: Final = 52
SEEN: Final = 53

MESSAGE_NAMES: Final = {TERM: "TERM", SEEN: "SEEN"}


class GroupTerm(NamedTuple):
    """The content of the messages TERM and SEEN: a group, and the term of its leader. This number increases with each
    new leader."""

    group: ShortStr
    term: Number8
