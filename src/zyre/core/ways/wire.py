"""The fields of LINK-WAYS, with which two nodes agree on the network paths between them (extension ``ways``).

Specified in docs/reference/protocol/ways.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from zyre.wire.codec import Count, Layout, Number1, ShortStr

__all__ = ["ANSWER", "LAYOUT", "MAX_HOSTS", "MOVE", "OTHER", "TELL", "VPN", "WIRED", "Address", "Ways"]


#: Maximum number of addresses in a list. This is enough for IPv4 and IPv6 on each of eight interfaces.
MAX_HOSTS: Final = 16

#: Values of ``Ways.purpose``. TELL announces the sender's addresses, and ANSWER replies to that. MOVE also asks the
#: receiver to move its own link to the better path.
TELL, ANSWER, MOVE = 0, 1, 2
#: Values of ``Address.cost``.
WIRED, OTHER, VPN = 0, 1, 2


class Address(NamedTuple):
    host: ShortStr
    cost: Number1


class Ways(NamedTuple):
    purpose: Number1
    own: Annotated[tuple[Address, ...], Count("B", MAX_HOSTS)]
    accepted: Annotated[tuple[ShortStr, ...], Count("B", MAX_HOSTS)]
    """The receiver's addresses that the sender has reached and is allowed to use. The first is the one in use now."""
    silent: ShortStr
    """If the sender has just left a failed way: its own address on that way. Otherwise empty."""


LAYOUT: Final = Layout(Ways, 0)
