"""The marker frames that identify the messages of built-in services, such as the cluster clock. A service message is a
whisper that begins with a frame of MARK and the number of the service.

At least one more frame always follows the marker, because messages with a single frame may be combined into batches.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

__all__ = [
    "BRIDGE",
    "CLOCK",
    "CUSTOM",
    "DOCUMENT",
    "DIAGNOSIS",
    "EVENTLOG",
    "FENCE",
    "FILES",
    "FIRSTS",
    "FOR_STRANGERS",
    "HIDDEN",
    "JOBS",
    "KNOCK",
    "LOGS",
    "MARK",
    "PAIRINGS",
    "RECORDING",
    "RELAY",
    "RETAINED",
    "SHARE",
    "STATE",
    "SUMMONS",
    "TIMELINE",
    "VITALS",
    "WEB",
    "is_service_message",
    "stays_in_network",
]

MARK: Final = b"ZYS\x01"
_LENGTH: Final = 5
KNOCK: Final = 0  # only opens a connection; no service reads it
CLOCK: Final = 1
STATE: Final = 2
EVENTLOG: Final = 3
DOCUMENT: Final = 4
TIMELINE: Final = 5
RELAY: Final = 6
LOGS: Final = 7
WEB: Final = 8
BRIDGE: Final = 9
VITALS: Final = 10
RECORDING: Final = 11
JOBS: Final = 12
DIAGNOSIS: Final = 13
FILES: Final = 14
CUSTOM: Final = 15  # services that programs define; see zyre.services
SHARE: Final = 16
FIRSTS: Final = 17
RETAINED: Final = 18
PAIRINGS: Final = 19
HIDDEN: Final = 20  # only tells a stranger that it must pair
SUMMONS: Final = 21  # only starts the service JOBS
#: The frame after the marker in a message of ``wire.fences``. The other messages of shared data begin with 0 or 1.
FENCE: Final = b"\x02"
#: The services that only carry published messages, or a refusal. Strangers may use them, although nothing is open.
FOR_STRANGERS: Final = frozenset({RELAY, RETAINED, HIDDEN})


def is_service_message(content: Sequence[bytes | memoryview]) -> bool:
    """Whether a whisper with these frames belongs to a service of this package, such as the cluster clock, and not to
    the program."""
    return len(content) > 1 and len(content[0]) == _LENGTH and content[0][:4] == MARK


def stays_in_network(content: Sequence[bytes | memoryview]) -> bool:
    """Whether a message must not cross a bridge, because it belongs to a service that works only within one network.
    That holds for all services except file transfers (FILES), queries about lost messages (FIRSTS), and retained
    values (RETAINED).
    """
    return is_service_message(content) and content[0][-1] not in (FILES, FIRSTS, RETAINED)
