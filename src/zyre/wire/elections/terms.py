"""Messages about the terms of group leaders: numbers that increase with each new leader (extension ``terms``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Number8, ShortStr

__all__ = ["MESSAGE_NAMES", "POLLING", "SEEN", "TERM", "GroupTerm"]

TERM: Final = 52
SEEN: Final = 53
#: Id of the message that carries a poll about the leader of a large group; see the module ``polls``.
POLLING: Final = 61

MESSAGE_NAMES: Final = {TERM: "TERM", SEEN: "SEEN", POLLING: "LEADER-POLLING"}


class GroupTerm(NamedTuple):
    """The content of the messages TERM and SEEN: a group, and the term of its leader. This number increases with each
    new leader."""

    group: ShortStr
    term: Number8
