"""What one replica knows about its progress in syncing with the other members."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from zyre.identity import PeerId

__all__ = ["SyncProgress"]


class SyncProgress(NamedTuple):
    """A snapshot of how far one replica has got in syncing with the other members."""

    silent: Sequence[PeerId] = ()
    """Members that have not replied to our first message. They are either stalled, or do not use this data."""
    has_content: bool = False
    """Whether a member that has content has answered."""
    is_fetching: bool = False
    """Whether a member has content that this replica still has to fetch."""
    is_serving: bool = False
    """Whether a member has answered, but lacks writes of this node."""
    takers: Sequence[PeerId] = ()
    """Members to which all writes of this node were sent."""
    was_taken: bool = False
    """Whether a member that had all writes of this node has left cleanly since the last write."""
    is_spreading: bool = False
    """Whether the writes are still being forwarded through a large group. We must keep waiting then, because the
    members that have them may exit before they forward them."""
    unserved: Sequence[PeerId] = ()
    """The members that have replied but lack writes of this node, if the service can name them."""
    has_unknown_members: Callable[[], bool] = bool
    """Returns whether a member is connected to another member that this node has never seen."""
    last_gone: PeerId | None = None
    """The last member that has ended, or closed the data."""
    takes_turns: bool = False
    """Whether members fetch from one writer at a time. If so, a member that lacks our writes may just be busy with
    another writer."""
