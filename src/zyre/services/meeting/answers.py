"""The knowledge of one copy about the other members."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from zyre.identity import PeerId

__all__ = ["Answers"]


class Answers(NamedTuple):
    """How far the exchange of one copy has come."""

    silent: Sequence[PeerId] = ()
    """Members that were greeted, and have not answered. They are held up, or do not use the data."""
    has_content: bool = False
    """Whether a member that has content has answered."""
    is_fetching: bool = False
    """Whether a member has content that this copy lacks."""
    is_serving: bool = False
    """Whether a member has answered, but lacks writes of this node."""
    takers: Sequence[PeerId] = ()
    """Members to which all writes of this node were sent."""
    was_taken: bool = False
    """Whether such a member has said goodbye since the last write."""
    is_spreading: bool = False
    """Whether the writes are on their way through a large group. Their takers may end, too, and pass nothing on."""
    unserved: Sequence[PeerId] = ()
    """The members that ``is_serving`` means, if the service can name them."""
    has_strangers: Callable[[], bool] = bool
    """Tells whether a member knows another one that this node has never met."""
    last_gone: PeerId | None = None
    """The last member that has ended, or closed the data."""
    takes_turns: bool = False
    """Whether members fetch from one writer after the other. An unserved one may then be busy with another writer."""
