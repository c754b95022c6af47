"""Messages with the total number of best-effort messages that a node has sent to a peer (extension ``gaps``). The
receiver compares the total with its own count, to detect messages that were lost during a reconnection.

In a large cluster, a total can also travel with the relayed shouts; see ``zyre.wire.relay``.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.identity import PeerId
from zyre.wire.codec import Number8, ShortStr

__all__ = ["MESSAGE_NAMES", "TOTAL", "TOTAL_OK", "Total", "TotalOk"]

TOTAL: Final = 102
TOTAL_OK: Final = 103

MESSAGE_NAMES: Final = {TOTAL: "TOTAL", TOTAL_OK: "TOTAL_OK"}


class Total(NamedTuple):
    """Counts the whispers and shouts that the sender has sent to one process of the receiver, over all connections
    between them.
    """

    receiver: PeerId
    incarnation: Number8
    """The process of the receiver."""
    serial: Number8
    """Increases with each total of the sender."""
    sent: Number8
    """Number of messages that have left the sender's queue for this receiver. Any of them that has not arrived before
    this total is lost.
    """
    skipped: Number8
    """Number of messages for this receiver that the sender dropped without ever queueing them."""
    groups: tuple[ShortStr, ...] = ()
    """In a large cluster: those of the receiver's groups to which the sender has lately shouted."""


class TotalOk(NamedTuple):
    serial: Number8
