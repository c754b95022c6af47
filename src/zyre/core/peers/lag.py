"""What a node remembers while best-effort messages wait for a peer, and which messages may then pass the others."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.support.light.dataclasses import dataclass
from zyre.wire.services import FIRSTS, MARK, RELAY

__all__ = ["MARKS", "Lag", "is_urgent"]

#: The first bytes of the messages of services, and of requests and their replies (``zyre.calls.wire``).
MARKS: Final = (MARK, b"ZYC\x01")
#: These services carry or count the program's messages for guests, so they keep their order with the others.
_IN_ORDER: Final = (MARK + bytes((RELAY,)), MARK + bytes((FIRSTS,)))


def is_urgent(content: Sequence[bytes]) -> bool:
    """Whether a best-effort message is a request, a reply or a message of a service."""
    return bool(content) and content[0][:4] in MARKS and content[0][:5] not in _IN_ORDER


@dataclass(slots=True)
class Lag:
    """``messaging.send_queue`` creates this, and ``messaging.slow_peers`` checks and removes it."""

    is_watched: bool = False
    is_late: bool = False
    """Whether a message has waited in the OutQueue for over a second, so that urgent ones pass."""
    has_refused: bool = False
    """Whether the program has found a full queue since the last check."""
    largest: int = 0
    """Size in bytes of the program's largest waiting message; 0 if only urgent ones have waited."""
    shout: bytes = b""
    """The fields of that message, if it is a SHOUT."""
