"""The state of a peer for which best-effort messages are queued, and the rule for which messages are urgent and may
overtake the queue."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from zyre.wire.services import FIRSTS, MARK, RELAY

__all__ = ["URGENT_PREFIXES", "Lag", "is_urgent"]

#: The prefixes that identify a message of a service, and a request or reply (``zyre.requests.wire``).
URGENT_PREFIXES: Final = (MARK, b"ZYC\x01")
#: Prefixes of the services that carry or count the program's own messages for guests. Their messages are not urgent,
#: because they must stay in order with the program's other messages.
_ORDERED_PREFIXES: Final = (MARK + bytes((RELAY,)), MARK + bytes((FIRSTS,)))


def is_urgent(content: Sequence[bytes]) -> bool:
    """Whether a best-effort message is a request, a reply or a message of a service."""
    return bool(content) and content[0][:4] in URGENT_PREFIXES and content[0][:5] not in _ORDERED_PREFIXES


@dataclass(slots=True)
class Lag:
    """Exists while messages to a peer are waiting. ``messaging.send_queue`` creates it, and ``messaging.slow_peers``
    checks it periodically and removes it when the peer has caught up."""

    is_watched: bool = False
    is_late: bool = False
    """Whether a message has waited in the OutQueue for over a second, so that urgent messages may overtake it."""
    has_refused: bool = False
    """Whether the program has found a full queue since the last check."""
    largest: int = 0
    """Size in bytes of the program's largest waiting message; 0 if only urgent ones have waited."""
    shout: bytes = b""
    """If the largest waiting message is a SHOUT: its encoded fields, so that a warning can name the group."""
