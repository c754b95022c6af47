"""Keeps a lock of one site from being taken for a lock of a group that spans a bridge."""

from __future__ import annotations

from zyre.errors import UsageError
from zyre.roster import Roster
from zyre.wire.guests import NO_NODE_HEADER, ROUTE_HEADER

__all__ = ["require_one_site"]


def require_one_site(roster: Roster, group: str, lock: str) -> None:
    """Raise UsageError if a node of another site is in the group. Votes don't cross a bridge, so that node could hold
    the lock, too."""
    for peer in roster.in_group(group):
        if ROUTE_HEADER in peer.headers and NO_NODE_HEADER not in peer.headers:
            raise UsageError(
                f"the lock {lock!r} cannot keep out {peer.name!r}, which is in {group!r} behind a bridge. For a lock "
                "of this site alone, pass size=, or use a group that is not bridged"
            )
