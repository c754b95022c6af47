"""A bounded cache in which a service keeps what it has learned about peers, so that its memory does not grow with every
peer that it has ever seen."""

from __future__ import annotations

from collections import OrderedDict
from typing import Final

from zyre.identity import PeerId

__all__ = ["RecentPeers"]


#: Number of peers that are remembered: the default of ``Limits.peers``.
_MAX_PEERS: Final = 4096


class RecentPeers[V](OrderedDict[PeerId, V]):
    """A dict by peer that evicts its oldest entry when it is full. Use it only for values that can be obtained
    again."""

    def __setitem__(self, peer: PeerId, value: V) -> None:
        super().__setitem__(peer, value)
        if len(self) > _MAX_PEERS:
            self.popitem(last=False)
