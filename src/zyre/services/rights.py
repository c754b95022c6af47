"""The rights of peers that are not admitted to the whole node: friends, and strangers once the program has opened an
item."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from zyre.errors import InvalidType
from zyre.services.trust import open_item

if TYPE_CHECKING:
    from zyre.core.admission.trust import Trust
    from zyre.core.host import Host
    from zyre.roster import Peer

__all__ = ["Rights", "open_if_asked", "require_flag"]


def require_flag(is_open: object) -> None:
    """Check the argument ``open``, so that a value such as "no" opens nothing. Raises InvalidType."""
    if not isinstance(is_open, bool):
        raise InvalidType(f"open is {is_open!r}; it must be True or False")


def open_if_asked(host: Host, is_open: object, kind: str, name: str) -> None:
    """Apply the argument ``open`` to an item. Raises InvalidType."""
    require_flag(is_open)
    if is_open:
        open_item(host, kind, name)


class Rights(NamedTuple):
    """The rights of one peer. They grow when the program opens an item. Any thread may read them."""

    trust: Trust
    peer: Peer

    def include(self, kind: str, name: str) -> bool:
        """Whether the peer is admitted to an item."""
        return self.trust.admits(self.peer, kind, name)

    def include_any(self, kind: str) -> bool:
        """Whether the peer is admitted to some item of a kind. A friend's names apply to all kinds."""
        return bool(self.peer.paired_for) or any(kind == opened for opened, _ in self.trust.opened)
