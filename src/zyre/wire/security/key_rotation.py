"""Messages with which a node replaces connections after a change of keys, without losing messages (extension
``renewal``).

83 PAUSE     header | token, 4 bytes       "I send nothing more on this connection; have you received everything?"
84 PAUSED    header | token, 4 bytes       "I have received everything before the PAUSE with this token"
85 PARK      header                        "my socket will close: send nothing until my next HELLO"
86 PARKED    header                        "I have stopped sending, and you have received everything"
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
    """The content of PAUSE and PAUSED. The answer repeats the token of the question."""

    token: Number4
