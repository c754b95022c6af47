"""The messages for indirect probes (extension ``probe``): when a peer falls silent, a node asks other peers when they
last received something from it.

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.identity import PeerId
from zyre.wire.codec import Number4

__all__ = ["ENQUIRE", "SEEN", "Enquire", "Seen"]

ENQUIRE: Final = 32
SEEN: Final = 33


class Enquire(NamedTuple):
    peer: PeerId


class Seen(NamedTuple):
    peer: PeerId
    milliseconds: Number4
