"""Messages to ask peers whether they have heard from a silent peer (extension ``probe``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from typing import Final

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Number4

__all__ = ["ENQUIRE", "SEEN", "Enquire", "Seen"]

ENQUIRE: Final = 32
SEEN: Final = 33


class Enquire(NamedTuple):
    peer: PeerId


class Seen(NamedTuple):
    peer: PeerId
    milliseconds: Number4
