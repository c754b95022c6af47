"""The notice that tells another site of lost messages, so that a receiver need not wait for the sender's next message.

A notice travels the same way as the messages that it reports, so it arrives at the place of the gap. A bridge
sends one in place of the messages that it drops. The sender's own node whispers one to a receiver that returns after
its Exit; see ``absences``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.wire.codec import Layout, Number8, ShortStr

__all__ = ["LossNotice", "decode", "encode", "is_notice"]

#: Unlike the marker of a service, this one does not keep a shout from the peers that subscribe by pattern.
_MARKER: Final = b"ZYL\x01"


class LossNotice(NamedTuple):
    """The messages of a stream up to ``number`` will not arrive any more. ``number`` is 0 if they had none."""

    number: Number8
    messages: Number8
    """How many these are, for a receiver that cannot tell from the numbers."""
    unsent: Number8 = 0
    """Further shouts, which got no number because the receiver was absent."""
    seconds: Number8 = 0
    """For how long the sender has known the receiver. A younger process of the receiver has lost nothing."""
    group: ShortStr = ""
    """In a whisper, the group of the stream. A shout names its group itself, because a bridge may rename it."""


_LAYOUT: Final = Layout(LossNotice)


def is_notice(content: Sequence[bytes]) -> bool:
    return len(content) == 2 and content[0] == _MARKER


def encode(notice: LossNotice) -> tuple[bytes, ...]:
    return _MARKER, _LAYOUT.encode(notice)


def decode(content: Sequence[bytes]) -> LossNotice:
    """Raises DecodeError."""
    return _LAYOUT.decode(bytes(content[1]))
