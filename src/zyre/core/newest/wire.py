"""Messages for readers that want only the newest whisper or shout of a sender (extension ``newest``).

A reader names its groups in the message WANT, which it can send only after it has received the sender's HELLO. By then,
the sender may already be sending. So the reader also puts its subscriptions (``format_subscriptions``) into the header
X-ZYRE-NEWEST of its own HELLO, and appends them to each JOIN. That way the sender learns of a subscription at the same
time as of the membership.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.core.peers.lag import URGENT_PREFIXES
from zyre.wire.codec import Number8, ShortStr

__all__ = [
    "GOT",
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

WANT: Final = 112
NOTICE: Final = 113
GOT: Final = 114

MESSAGE_NAMES: Final = {WANT: "WANT", NOTICE: "NOTICE", GOT: "GOT"}


class Want(NamedTuple):
    """The groups in which the reader wants only the newest message, with "" for whispers. Each WANT replaces the
    previous one."""

    groups: tuple[ShortStr, ...]


class Stamp(NamedTuple):
    """The fields of a WHISPER that carries a conflated message. The reader acknowledges it with GOT."""

    group: ShortStr
    number: Number8
    """Increases with each message of the sender's process. A message that is sent again keeps its number."""
    skipped: Number8
    """Messages that the sender has skipped directly before this one."""
    outdated_at: float
    """The time, by the sender's clock, at which the message becomes outdated: nearly two periods after the program sent
    it."""


class LiveStamp(NamedTuple):
    stamp: Stamp
    is_live: bool = False


class Notice(NamedTuple):
    """The sender's probe. It measures the latency, detects losses, and announces that a newer message will follow."""

    group: ShortStr
    asked_at: float
    """The time at which the NOTICE was sent, in seconds by the sender's clock. The reader echoes it in GOT."""
    followed: Number8
    """Each message up to this number has a successor, which will be sent."""
    is_quick: bool
    """Whether the link is fast enough for the next message to arrive before it is outdated."""
    period: float
    """Seconds between the messages of the sender's program."""


class Got(NamedTuple):
    """The reader's acknowledgement of a conflated message, or its reply to a NOTICE."""

    group: ShortStr
    number: Number8
    """The number of the last message that has arrived; 0 if there is none."""
    asked_at: float | None


def is_skippable(content: Sequence[bytes | memoryview]) -> bool:
    """Whether a best-effort message may be replaced by a newer one. That holds for the program's own messages, but not
    for requests, replies and the messages of services."""
    return not content or content[0][:4] not in URGENT_PREFIXES
