"""Keeps one rule: a service keeps what it has learned only about a limited number of peers."""

from __future__ import annotations

from collections import OrderedDict
from typing import Final, TypeVar

from zyre.identity import PeerId

__all__ = ["RecentPeers"]

V = TypeVar("V")

#: Number of peers that are remembered: the default of ``Limits.peers``.
_MOST: Final = 4096


class RecentPeers(OrderedDict[PeerId, V]):
    """Values that can be found out again. The peer that was added first is forgotten first."""

    def __setitem__(self, peer: PeerId, value: V) -> None:
        super().__setitem__(peer, value)
        if len(self) > _MOST:
            self.popitem(last=False)
