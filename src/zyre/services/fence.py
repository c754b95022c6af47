"""Lets a lock protect the shared data of its node, like a memory fence.

The holder of a lock passes two fences. After it has got the lease, it *pulls*: it fetches the writes that other members
of the lock have. Before it returns the lease, it *pushes*: it waits until they have its own writes. Each fence needs a
majority of the lock's members, or else all present ones that share the object. Two majorities overlap, so the next
holder's pull finds the last holder's push, even if that holder has crashed or was cut off since.

``tree.fences`` has the protocol.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence, Set
from contextlib import suppress
from typing import TypeAlias

from zyre.core.host import Host
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.sending import send_to
from zyre.wire.fences import DECLINED, LAYOUT, PULL, PUSH
from zyre.wire.services import FENCE, MARK

__all__ = ["Fence", "Marks", "decline_fence"]

#: For each shared object, by the number of its service and its name: ``ReplicaProtocol.mark``.
Marks: TypeAlias = Mapping[tuple[int, str], int]


class Fence:
    """One pull or push of all shared objects of a node, for the lock ``name`` of ``group``. A push leaves out the
    objects that still have the marks ``pulled``."""

    def __init__(self, host: Host, group: str, name: str, size: int, pulled: Marks | None = None) -> None:
        self._host, self._group, self._name, self._size = host, group, name, size
        self.pulled = pulled
        self.marks: dict[tuple[int, str], int] = {}
        """The marks with which the objects have passed."""
        self.members: Set[PeerId] = frozenset()
        """The other members of the lock that are present."""
        self.wakers: list[Callable[[], object]] = []
        self.is_over = False
        """Whether the lock has stopped waiting."""
        self.awaited: dict[int, Sequence[str]] = {}
        """For each service, the objects that have not passed yet. The services' threads update this."""

    def wake(self) -> None:
        """Wake the holder. The threads of several services call this, but a waker may be called only once."""
        with suppress(IndexError):
            self.wakers.pop()()

    def is_majority(self, peers: Set[PeerId]) -> bool:
        """Whether this node and ``peers`` are a majority of the lock's members."""
        if 2 * (len(peers) + 1) <= max(self._size, len(self.members) + 1):
            return False
        voters = {self._host.machine.identity, *peers}
        return bool(self._size) or self._host.ask(lambda node: node.census.is_majority(self._group, self._name, voters))

    @property
    def is_cut_off(self) -> bool:
        """Whether silent members may be a majority. The present ones then prove nothing, although the lease may last
        for a while."""
        if self._size and 2 * (len(self.members) + 1) > self._size:
            return False
        return bool(self._host.ask(lambda node: node.census.awaited_members(self._group, self._name)))


def decline_fence(host: Host, service: int, peer: PeerId, frame: bytes) -> None:
    """Reply to the request of a fence for a service that this node has not started."""
    try:
        request = LAYOUT.decode(frame)
    except DecodeError:
        return
    if request.kind in (PULL, PUSH):
        reply = MARK + bytes([service]), FENCE, LAYOUT.encode(request._replace(kind=DECLINED, mark=0))
        send_to(host, peer, reply)
