"""Totals of best-effort messages, by which a receiver notices losses between two connections (extension ``gaps``).

In a large cluster, a total can also travel with the relayed shouts; see ``zyre.wire.relay``.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from typing import Final

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Number8

__all__ = ["EXTENSION", "MESSAGE_NAMES", "TOTAL", "TOTAL_OK", "Total", "TotalOk"]

EXTENSION: Final = "gaps"

TOTAL: Final = 102
TOTAL_OK: Final = 103

MESSAGE_NAMES: Final = {TOTAL: "TOTAL", TOTAL_OK: "TOTAL_OK"}


class Total(NamedTuple):
    """The whispers and shouts of one process for another one, over all their connections."""

    receiver: PeerId
    incarnation: Number8
    """The process of the receiver."""
    serial: Number8
    """Increases with each total of the sender."""
    sent: Number8
    """Messages that have left the sender's queue for the receiver. Each has arrived before this total, or is lost."""
    skipped: Number8
    """Lost messages that never were in this queue."""


class TotalOk(NamedTuple):
    serial: Number8
