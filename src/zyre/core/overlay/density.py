"""Decides whether a node connects to all peers (a full mesh), or only to its neighbours (a sparse mesh).

A node becomes sparse if it has more than ``Limits.mesh`` peers, or if its process has used three quarters of its file
descriptors. It also becomes sparse for a short time if many nodes start at once, because the cluster is then likely to
exceed the limit soon.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from zyre.config import NodeConfig
from zyre.core.timers import NEVER

__all__ = ["Density"]

#: Hysteresis: a sparse node returns to a full mesh only when the number of peers falls to this fraction of its limit
#: (150 peers by default). Otherwise a cluster near the limit would switch back and forth.
_RETURN_SHARE: Final = 0.75
#: If more nodes than this fraction of ``Limits.mesh`` (67 nodes by default) appear within ``Timing.handshake``, a large
#: cluster is probably starting. This node then connects only to its neighbours right away, because connecting to all
#: peers first would take longer than the whole start. If it already has that many peers, half as many new nodes are
#: enough to trigger the switch.
_RUSH_SHARE: Final = 1 / 3
#: When a large cluster shrinks, the cause is usually a network partition that will heal. So the cluster must stay small
#: for this many seconds before a node returns to a full mesh.
_FULL_MESH_DELAY: Final = 600.0


class Density:
    __slots__ = ("_arrivals", "_limit", "_mesh", "_rush", "_sparse_until", "_timing", "_was_large", "is_sparse")

    def __init__(self, config: NodeConfig) -> None:
        self._timing = config.timing
        self._mesh = self._limit = config.limits.mesh
        self._rush = max(16, round(_RUSH_SHARE * self._mesh))
        self._arrivals: deque[float] = deque()
        self._sparse_until = -NEVER
        self.is_sparse = self._was_large = False

    @property
    def is_provisional(self) -> bool:
        """Whether the node is sparse in a small cluster, because many nodes are starting or descriptors are scarce."""
        return self.is_sparse and not self._was_large

    def lacks_descriptors(self, peers: int) -> bool:
        """Whether a shortage of file descriptors keeps the node from connecting to this many peers."""
        return self._limit < self._mesh and peers > _RETURN_SHARE * self._limit

    def become_sparse(self, now: float) -> None:
        self.is_sparse = True
        self._sparse_until = max(self._sparse_until, now + self._timing.expired)

    def on_shortage(self, peers: int, now: float) -> None:
        """Lower the limit for a full mesh, because some node has run short of file descriptors with this many peers."""
        self._limit = min(self._limit, peers)
        self.become_sparse(now)

    def is_rush(self, added: int, peers: int, now: float) -> bool:
        """Count ``added`` new nodes. Returns True if so many have just appeared that a large cluster is starting."""
        arrivals = self._arrivals
        arrivals.extend([now] * min(added, self._rush + 1))
        while arrivals and arrivals[0] < now - self._timing.handshake:
            arrivals.popleft()
        return len(arrivals) > (self._rush // 2 if peers > self._rush else self._rush)

    def update(self, peers: int, is_changing: bool, now: float) -> None:
        if peers > self._mesh:
            self.is_sparse, self._was_large, self._sparse_until = True, True, now + _FULL_MESH_DELAY
        elif self.is_sparse and (is_changing or self.lacks_descriptors(peers)):
            self.become_sparse(now)
        elif self._was_large and self.is_sparse and peers > _RETURN_SHARE * self._mesh:
            self._sparse_until = now + _FULL_MESH_DELAY
        elif now >= self._sparse_until:
            self.is_sparse = self._was_large = False
