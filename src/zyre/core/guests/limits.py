"""Upper limits for guests. Messages beyond a limit are refused and counted."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

__all__ = [
    "MAX_BURST_CHANGES", "MAX_CHANGES_PER_SECOND", "MAX_DESCRIPTION_BYTES", "GRACE_PERIOD",
    "MAX_GROUPS", "MAX_GROUPS_BYTES", "MAX_CROWD_GUESTS", "MAX_HEADERS_BYTES", "MAX_PAGE_BYTES", "SWEEP_INTERVAL",
    "within_limit",
]  # fmt: skip

#: Maximum number of guests that one node may represent. The limit is meant for an audience of a thousand phones. It
#: leaves room for the presenter's devices, and for phones that have just left and are still counted.
MAX_CROWD_GUESTS: Final = 2048
#: Maximum number of groups that one guest may join, and maximum size in bytes of all their names together. The number
#: is high, because a bridge to a message broker joins all groups that it connects. The size is limited, because each
#: change of the guest sends all names to all nodes.
MAX_GROUPS: Final = 1000
MAX_GROUPS_BYTES: Final = 24 << 10
#: Maximum size in bytes of all headers of one guest, names included. Each change sends all headers to all nodes.
MAX_HEADERS_BYTES: Final = 4096
#: Maximum size in bytes of a guest's identity, name, headers and groups together. A group name may have 255 bytes.
MAX_DESCRIPTION_BYTES: Final = 32 << 10
#: The token bucket that limits how fast one node may report changes to its guests: its rate per second, and its size.
#: The size is large because all phones in a hall may reconnect at the same moment. A change beyond the limit is
#: accepted later, when the node retransmits it.
MAX_CHANGES_PER_SECOND: Final = 100
MAX_BURST_CHANGES: Final = 4000
#: Seconds for which a guest is kept after the node that represented it is gone. That gives a browser page time to
#: reconnect to another node, which it does within two seconds.
GRACE_PERIOD: Final = 5.0
#: Interval in seconds at which unacknowledged changes are retransmitted and guests without a node are removed. The
#: timer runs only while there are guests or unacknowledged changes.
SWEEP_INTERVAL: Final = 1.0
#: Maximum size in bytes of the descriptions of guests in one message. Larger messages may be sent in chunks, and a
#: later small message could overtake them.
MAX_PAGE_BYTES: Final = 32 << 10


def within_limit(headers: Mapping[str, str], needed: str = "") -> dict[str, str]:
    """Return a guest's headers, shortened to ``MAX_HEADERS_BYTES`` by dropping the longest headers first. The header
    ``needed`` is never dropped."""
    size = {name: len(name.encode()) + len(value.encode()) for name, value in headers.items()}
    while sum(size.values()) > MAX_HEADERS_BYTES:
        del size[max((name for name in size if name != needed), key=size.__getitem__)]
    return {name: headers[name] for name in size}
