"""The method ``replica`` of Node and AsyncNode."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from zyre.core.host import require_started
from zyre.services.runtime import runtime_of, service_of
from zyre.services.trust import require_flag

if TYPE_CHECKING:
    from zyre.node.base import BaseNode
    from zyre.replicas import AsyncReplica

__all__ = ["AsyncReplicating", "Replicating"]


def _open(node: BaseNode, name: str, kind: type, size: int, is_open: bool) -> Any:
    from zyre.replicas.service import Replicas

    require_started(runtime_of(node).host, "replica")
    return service_of(node, "replica", Replicas).open(name, kind, size, require_flag(is_open))


class Replicating:
    """The method of Node that replicates an object."""

    def replica[T](self, name: str, type: type[T], *, size: int = 0, open: bool = False) -> T:
        """Return an object of a dataclass that is the same on several computers; see ``zyre.replicas``.

            shop = node.replica("SHOP", Shop, size=3)
            number = shop.order("pie", 1)       # applied once, on a majority of the disks
            print(shop.stock)                   # read from this node's copy

        All members run the calls of its methods in one order, so the methods must be deterministic. If a method raises,
        nothing changes, and the caller gets the exception. If no majority answers within ``Timing.request``, a call
        raises NoMajority.

        ``size`` is the number of voters. Give it on exactly that many nodes, each with a store. Further members leave
        it out. Only paired computers are members. With ``open=True`` on both sides, any computer in the network is.

        Raises InvalidName, InvalidType, InvalidConfig, StoreError, NodeNotStarted, NodeStopped.
        """
        return cast("T", _open(cast("BaseNode", self), name, type, size, open))


class AsyncReplicating:
    """The method of AsyncNode that replicates an object."""

    def replica[T](self, name: str, type: type[T], *, size: int = 0, open: bool = False) -> AsyncReplica[T]:
        """Return an object of a dataclass that is the same on several computers; see ``Node.replica``.

        shop = node.replica("SHOP", Shop, size=3)
        number = await shop.order("pie", 1)
        print(await shop.stock)
        """
        return cast("AsyncReplica[T]", _open(cast("BaseNode", self), name, type, size, open))
