"""Messages with which a node replaces connections after a change of keys, without losing messages (extension
``renewal``).

Specified in docs/reference/protocol/wire-security.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.wire.codec import Number4

__all__ = ["MESSAGE_NAMES", "PARK", "PARKED", "PAUSE", "PAUSED", "Pause"]

PAUSE: Final = 83
PAUSED: Final = 84

PARK: Final = 85
PARKED: Final = 86

MESSAGE_NAMES: Final = {PAUSE: "PAUSE", PAUSED: "PAUSED", PARK: "PARK", PARKED: "PARKED"}


class Pause(NamedTuple):
    """The content of PAUSE and of its reply PAUSED, which echoes ``token``."""

    token: Number4
