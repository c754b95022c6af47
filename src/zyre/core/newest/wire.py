"""Messages for readers that want only the newest whisper or shout of a sender (extension ``newest``).

WANT can only follow the sender's HELLO. Before that, the reader puts its wishes (``format_wishes``) into the header
X-ZYRE-NEWEST of its own HELLO, and behind the fields of a JOIN. So the sender knows them as early as the membership.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.core.peers.lag import MARKS
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Number8, ShortStr

__all__ = [
    "EXTENSION",
    "GOT",
    "LIVE",
    "MESSAGE_NAMES",
    "NOTICE",
    "WANT",
    "Got",
    "LiveStamp",
    "Notice",
    "Stamp",
    "Want",
    "is_skippable",
]

EXTENSION: Final = "newest"
#: The extension of readers that accept a ``LiveStamp`` without a wish.
LIVE: Final = "live"

WANT: Final = 112
NOTICE: Final = 113
GOT: Final = 114

MESSAGE_NAMES: Final = {WANT: "WANT", NOTICE: "NOTICE", GOT: "GOT"}


class Want(NamedTuple):
    """Replaces the reader's earlier WANT."""

    groups: tuple[ShortStr, ...]


class Stamp(NamedTuple):
    group: ShortStr
    number: Number8
    """Increases with each message of the sender's process. A message that is sent again keeps its number."""
    skipped: Number8
    """Messages that the sender has skipped directly before this one."""
    outdated_at: float
    """Seconds by the sender's clock at which the message is nearly two periods old."""


class LiveStamp(NamedTuple):
    stamp: Stamp
    is_live: bool = False


class Notice(NamedTuple):
    group: ShortStr
    asked_at: float
    """Seconds by the sender's clock. The reader returns them in GOT."""
    followed: Number8
    """Each message up to this number has a successor, which will be sent."""
    is_quick: bool
    """Whether the next message can arrive before it is outdated, too."""
    period: float
    """Seconds between the messages of the sender's program."""


class Got(NamedTuple):
    group: ShortStr
    number: Number8
    """Of the last message that has arrived, or 0."""
    asked_at: float | None


def is_skippable(content: Sequence[bytes | memoryview]) -> bool:
    """Whether a best-effort message is one of the program, and not a request, a reply or a message of a service."""
    return not content or content[0][:4] not in MARKS
