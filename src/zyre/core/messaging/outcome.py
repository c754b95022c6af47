"""How a message is sent, and the immediate result of that. Whether the message arrives is known only later."""

from __future__ import annotations

from enum import Enum, IntEnum, auto

__all__ = ["BATCHED", "BEST_EFFORT", "FORCED", "LOSSLESS", "Care", "Outcome"]


class Care(IntEnum):
    """How a whisper or shout is sent."""

    BEST_EFFORT = 0
    """Once, without a number."""
    LOSSLESS = 1
    """With a number. The caller must wait while the peer asks for that, or while its queue is full."""
    BATCHED = 2
    """Like LOSSLESS, but the program's call has already returned. So the peer's request to hold back is ignored."""
    FORCED = 3
    """Like LOSSLESS, but the caller never waits. If the peer's queue is full, the message goes into the buffer."""


# Module-level aliases, because looking up an enum member would add measurable time to every message.
BEST_EFFORT, LOSSLESS, BATCHED, FORCED = Care


class Outcome(Enum):
    """The immediate result of sending a message to one peer."""

    SENT = auto()
    """The message was accepted, and will be sent."""
    ABSENT = auto()
    """The peer is not connected."""
    BLOCKED = auto()
    """The message was not accepted, because the peer's queue is full."""
    PLAIN = auto()
    """The peer does not support reliable or durable messages."""
    SHED = auto()
    """The message was dropped, because the peer's queue has been full for longer than ``Timing.send_patience``."""
    UNABLE = auto()
    """This node cannot store durable messages."""
    BROKEN = auto()
    """Durable messages cannot be stored at present, because the last write to disk has failed."""
