"""The few facts of the protocol that a gateway needs, such as the limits of patterns and the names of headers.

Users of a node, such as ``web``, import them from here, so that they do not depend on the modules of the core.
"""

from __future__ import annotations

from zyre.core.guests.visibility import lists_as_private
from zyre.core.host import PEER_POLL_INTERVAL as PEER_POLL_INTERVAL
from zyre.core.peers.followers import (
    MAX_GUEST_PATTERN_BYTES,
    MAX_GUEST_PATTERNS,
    PATTERNS_HEADER,
    fits_a_guest,
    format_patterns,
    is_cheap,
)
from zyre.core.timers import NEVER
from zyre.wire.extensions import application_headers
from zyre.wire.guests import PRIVATE_GROUPS_HEADER
from zyre.wire.lossless import ANY_GROUP
from zyre.wire.services import WEB as WEB_SERVICE

__all__ = [
    "ANY_GROUP",
    "MAX_GUEST_PATTERNS",
    "MAX_GUEST_PATTERN_BYTES",
    "NEVER",
    "PATTERNS_HEADER",
    "PEER_POLL_INTERVAL",
    "PRIVATE_GROUPS_HEADER",
    "WEB_SERVICE",
    "application_headers",
    "fits_a_guest",
    "format_patterns",
    "is_cheap",
    "lists_as_private",
]
