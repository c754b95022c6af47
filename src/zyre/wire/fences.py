"""The message with which the holder of a lock compares one shared object with another member.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Layout, Number1, Number8, ShortStr

__all__ = ["DECLINED", "LAYOUT", "PULL", "PUSH", "SURE", "UNSURE", "FenceMessage"]

#: Requests: for the receiver's mark, and to catch up with the sender's mark.
PULL, PUSH = 1, 2
#: Replies: the sender has the object; it has just opened it, and may lack older writes; it doesn't share it.
SURE, UNSURE, DECLINED = 3, 4, 5


class FenceMessage(NamedTuple):
    kind: Number1
    ticket: Number8
    mark: Number8
    """Stands for the content of the sender's replica; see ``ReplicaProtocol.mark``."""
    name: ShortStr


LAYOUT: Final = Layout(FenceMessage)
