"""Messages to ask a peer for the addresses of other peers (extension ``introduce``).

Specified in docs/topics/wire-membership.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from zyre.wire.codec import Count, ShortStr, raw

__all__ = ["ASK", "INTRODUCE", "LONGEST_ENDPOINT", "MESSAGE_NAMES", "MOST", "Introduce", "Introduced"]

ASK: Final = 56
INTRODUCE: Final = 57

MESSAGE_NAMES: Final = {ASK: "ASK", INTRODUCE: "INTRODUCE"}

#: Maximum number of peers in one answer, so that it has only a few kilobytes. A node can ask repeatedly to get more.
MOST: Final = 64

#: Size in bytes of the longest endpoint in an answer.
LONGEST_ENDPOINT: Final = 255


class Introduced(NamedTuple):
    """UUID and endpoint of a peer, as another peer knows it."""

    uuid: Annotated[bytes, raw(16)]
    endpoint: ShortStr


class Introduce(NamedTuple):
    """The answer to a request for addresses."""

    peers: Annotated[list[Introduced], Count("H", MOST)]
