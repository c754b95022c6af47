"""One group of a node as an object, so that its name need not be repeated in each call."""

from __future__ import annotations

import logging
from collections.abc import Callable
from numbers import Real
from typing import TYPE_CHECKING, Any, Final

from zyre.core.elections.lease_voting import LEADER
from zyre.core.host import require_own_process
from zyre.errors import GroupTimeout, InvalidConfig, InvalidType, LockTimeout, RecvTimeout
from zyre.groups.changes import AsyncChanges, BaseChanges, Changes
from zyre.groups.leaders import leader_watch
from zyre.groups.lock_table import LockTable
from zyre.groups.locks import NO_VOTE, AsyncLock, Lock
from zyre.groups.votes import VoteLimit
from zyre.identity import PeerId
from zyre.roster import Leadership, Peer, Roster
from zyre.services.group_admission import advice_for, is_admitted, open_if_asked
from zyre.services.runtime import runtime_of, service_of
from zyre.support.deadline import deadline_of, seconds_until
from zyre.valid_names import check_group
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.receipts import Receipts
from zyre.waiting.waits import SILENCE, explain_wait, new_async_parker, take_in_task

if TYPE_CHECKING:
    from zyre.clock import Clock
    from zyre.groups.nodes import AsyncMember, BlockingMember, Member
    from zyre.payload import Codec
    from zyre.requests.async_requests import AsyncAnswers
    from zyre.requests.outgoing_requests import Answers

#: Minimum and maximum duration of a lease, in seconds. A vote must complete within the minimum. The maximum limits how
#: long the other nodes wait after the holder has crashed.
_MIN_LEASE_SECONDS: Final = 0.1
_MAX_LEASE_SECONDS: Final = 3600.0

__all__ = ["AsyncGroup", "BaseGroup", "Group"]


#: If a wait for a leader has no timeout, a warning is logged after this many seconds. The first election with ``size``
#: takes as long as one lease, so the warning must not come too early.
_LEADER_WARNING_DELAY: Final = 15.0

_log = logging.getLogger("zyre")


class BaseGroup:
    """The methods that Group and AsyncGroup have in common. None of the public ones waits."""

    def __init__(self, node: Member, name: str, *, include_self: bool = False, open: bool = False) -> None:
        self.name = check_group(name)
        self.include_self = include_self
        self._node = node
        open_if_asked(runtime_of(node).host, open, self.name)

    def join(self, *, newest: bool | None = None) -> None:
        """Join the group. ``Node.join`` explains ``newest``."""
        self._node.join(self.name, newest=newest)

    def leave(self) -> None:
        """Leave the group."""
        self._node.leave(self.name)

    def contest(self, size: int | None = None, lease: float = 3.0, *, open: bool = False) -> None:
        """Join the group and become a candidate for its leadership.

        Without ``size``, libzyre's election decides: the lowest UUID wins. If the network splits a group of three or
        more members, only a side with a majority has a leader. In a group of two, or with nodes of libzyre, each side
        has its own.

        With ``size``, the largest number of members that the group can have, a leader needs the votes of a majority of
        ``size``. So there is at most one leader, even if the network splits. It leads for ``lease`` seconds, and renews
        this lease automatically. Only nodes of this package take part, and all candidates must use equal values for
        ``size`` and ``lease``.

        Only paired members take part. With ``open=True``, strangers do, too; nodes of libzyre need that.

        In both cases the Leader event contains a term and a fencing token, which increase with each leader. Raises
        InvalidConfig, and UsageError if a large group has far more members than ``size``.
        """
        if size is None:
            self._node.contest(self.name, open=open)
            return
        _check_vote(size, lease)
        VoteLimit(self._node, "group.contest").require(self.name, size)
        open_if_asked(runtime_of(self._node).host, open, self.name, LEADER)
        self._node.join(self.name)
        if not runtime_of(self._node).host.machine.extensions:
            _log.warning("%s cannot become the leader of %r: %s", self._node.name, self.name, NO_VOTE)
        runtime_of(self._node).host.claim(self.name, LEADER, lease, size)

    def on_leader[OnLeader: Callable[[bool], object]](self, function: OnLeader) -> OnLeader:
        """Decorate a function that gets True when this node becomes the leader, and False when it ceases to be.

            @group.on_leader
            def switch(is_leader):
                print("leading" if is_leader else "standing by")

            group.contest()

        The function runs in a thread of its own, so the program need not call ``run``. On an ``AsyncNode`` it runs in a
        task, and may be a coroutine function. It must return before it can get the next call. If it raises an
        exception, that is logged.
        """
        from zyre.groups.leader_callbacks import LeaderCallbacks

        service_of(self._node, "on_leader", LeaderCallbacks).add(self.name, function)
        return function

    @property
    def _lock_table(self) -> LockTable:
        return service_of(self._node, "locks", lambda node: LockTable(runtime_of(node)))

    @property
    def members(self) -> Roster:
        """The present members: peers and, with ``include_self``, this node if it has joined."""
        node = self._node
        peers = {peer.uuid: peer for peer in node.peers_in(self.name)}
        if self.include_self and self.name in node.groups:
            headers = dict(node.headers)
            peers[node.uuid] = Peer(node.uuid, node.name, node.endpoint, headers, node.groups, "self")
        return runtime_of(node).last_messages.seen(Roster(peers))

    @property
    def _admitted(self) -> Roster:
        host = runtime_of(self._node).host
        return Roster({peer.uuid: peer for peer in self.members if is_admitted(host, peer, self.name)})

    async def _wait_for(
        self, members: int, timeout: float | None, new_parker: NewParker, *, only_admitted: bool = False
    ) -> Roster:
        _check_members(members)
        runtime_of(self._node).last_messages.on_wait()
        if timeout is None:
            try:
                return await self._wait_for(members, SILENCE, new_parker, only_admitted=only_admitted)
            except GroupTimeout as cause:
                explain_wait(cause)
        host = require_own_process(runtime_of(self._node).host, "group")
        deadline = deadline_of(host.now, timeout)
        with BaseChanges(host, self.name, self.include_self) as changes:
            while (count := len(self._admitted if only_admitted else changes.members)) < members:
                try:
                    left = seconds_until(host.now, deadline)
                    await take_in_task(changes.get_nowait, changes, host.now, left, new_parker)
                except RecvTimeout:
                    advice = advice_for(host, self.name) if only_admitted else ""
                    raise GroupTimeout(self.name, members, count, advice=advice) from None
        return self.members

    async def _wait_for_all(self, timeout: float | None, new_parker: NewParker) -> Roster:
        from zyre.groups.gathering import Gathering

        host = runtime_of(self._node).host
        deadline = deadline_of(host.now, timeout)
        counts_self = self.include_self and self.name in self._node.groups
        await self._wait_for(1 + counts_self, timeout, new_parker, only_admitted=True)
        gathering = Gathering(self._node, self.name, seconds_until(host.now, deadline), only_admitted=True)
        missing = await gathering.wait_async(new_parker)
        members = self._admitted
        if missing:
            raise GroupTimeout(self.name, len(members) + len(missing), len(members), tuple(missing))
        return members

    async def _wait_for_leader(self, timeout: float | None, new_parker: NewParker) -> Leadership:
        if timeout is None:
            try:
                return await self._wait_for_leader(_LEADER_WARNING_DELAY, new_parker)
            except LockTimeout as cause:
                explain_wait(cause)
        host = runtime_of(self._node).host
        with leader_watch(host, self.name, timeout) as watch:
            return await take_in_task(watch.get_nowait, watch, host.now, timeout, new_parker)

    @property
    def leader_now(self) -> PeerId | None:
        """The present leader, which may be this node; None if no leader is known."""
        host = require_own_process(runtime_of(self._node).host, "leader")
        return host.ask(lambda machine: machine.leases.leader(self.name, host.protocol_time()))

    def __contains__(self, peer: object) -> bool:
        return peer in self.members

    def __len__(self) -> int:
        return len(self.members)

    @property
    def _cluster_clock(self) -> Clock:
        from zyre.clock.service import clock_of  # only barriers need its code

        return clock_of(self._node)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self._node.name}>"


def _check_vote(size: int, lease: float) -> None:
    if isinstance(size, bool) or not isinstance(size, int) or size < 1:
        raise InvalidConfig(f"size is {size!r}; it must be the highest number of members, 1 or more")
    if (
        isinstance(lease, bool)
        or not isinstance(lease, (int, float))
        or not _MIN_LEASE_SECONDS <= lease <= _MAX_LEASE_SECONDS
    ):
        raise InvalidConfig(
            f"lease is {lease!r}; it must be a number of seconds from {_MIN_LEASE_SECONDS:g} to {_MAX_LEASE_SECONDS:g}"
        )


def _check_members(members: object) -> None:
    if not isinstance(members, Real):
        raise InvalidType(f"members is {members!r}; it must be a number, as in wait_for(2, timeout=10)")


class Group(BaseGroup):
    """A group of a zyre.Node: see ``Node.group``."""

    _node: BlockingMember

    @property
    def _blocking(self) -> NewParker:
        return blocking(runtime_of(self._node).host)

    def shout(
        self,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts:
        """Send a message to all other members of the group. ``Node.shout`` explains the arguments and the result."""
        return self._node.shout(self.name, *frames, codec=codec, mode=mode, ttl=ttl, at=at)

    def ask(
        self,
        service: str,
        *frames: Any,
        quorum: int | None = None,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        open: bool = False,
    ) -> Answers:
        """Send a request to all paired members, and return their answers as they arrive. ``Node.ask`` explains the
        arguments."""
        return self._node.ask(self.name, service, *frames, quorum=quorum, timeout=timeout, codec=codec, open=open)

    def changes(self) -> Changes:
        """Follow the members of the group: ``for change in group.changes():``."""
        host = require_own_process(runtime_of(self._node).host, "group")
        return Changes(host, self.name, self.include_self)

    def leader(self, timeout: float | None = None) -> Leadership:
        """Wait until the group has a leader, and return it. ``leader == node.uuid`` tells whether it is this node.
        Raises LockTimeout, NodeStopped."""
        return run(self._wait_for_leader(timeout, self._blocking))

    def lock(self, name: str, *, size: int | None = None, lease: float = 10.0, open: bool = False) -> Lock:
        """A lock that at most one member of the group holds, for ``lease`` seconds. The node renews it automatically.

            group = node.group("DOORS")
            group.join()
            with group.lock("front door"):
                print("no other member has the lock now")

        After the nodes have started, acquiring the first lock can take as long as ``lease``.

        ``size`` is the largest number of members that the group can have; a majority of them must agree. Without
        ``size``, a majority of the members that have met must agree, and a member that falls silent still counts until
        a majority has agreed to go on without it. All users of the lock must pass the same ``size`` and ``lease``. Only
        paired nodes of this package vote. With ``open=True``, strangers may vote and take this lock, too.

        The lock also keeps out the other threads and tasks of this program, which get it in the order of their arrival.
        Its holder may enter again. Raises InvalidName, InvalidConfig. Acquiring the lock raises UsageError if a large
        group has far more members than ``size``.
        """
        _check_vote(1 if size is None else size, lease)
        open_if_asked(runtime_of(self._node).host, open, self.name, check_group(name))
        return Lock(self._node, self._lock_table, self.name, name, lease, size or 0)

    def wait_for(self, members: int, timeout: float | None = None) -> Roster:
        """Wait until the group has at least ``members`` members, and return all members. Strangers count, because
        they get shouts. Raises GroupTimeout, NodeStopped."""
        return run(self._wait_for(members, timeout, self._blocking))

    def wait_for_all(self, timeout: float | None = 10.0) -> Roster:
        """Wait until the group has another member, and then until this node has discovered all members that its peers
        know. Returns the members. Strangers do not count, unless the group is open. Raises GroupTimeout, which names
        the missing members, and NodeStopped."""
        return run(self._wait_for_all(timeout, self._blocking))

    def barrier(self, name: str, size: int, timeout: float | None = None, *, open: bool = False) -> float:
        """Wait until ``size`` nodes, including this one, have called this method with the same ``name``. Returns a
        start time, which is equal on all nodes: half a second after the last call, by ``node.clock``.

        Only paired nodes count. With ``open=True`` on all sides, strangers do, too. They have clocks of their own, so
        each node then gets the start in its own time.

        Joins the group. If one node gives up after its ``timeout``, all get BarrierBroken with the names of the missing
        nodes. Raises InvalidName, InvalidConfig, NodeStopped, and UsageError for more than ``Limits.mesh`` other nodes.
        """
        return self._cluster_clock.barrier(self.name, name, size, timeout, open=open)


class AsyncGroup(BaseGroup):
    """A group of a zyre.AsyncNode: see ``AsyncNode.group``."""

    _node: AsyncMember

    async def shout(
        self,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts:
        """Send a message to all other members of the group. ``Node.shout`` explains the arguments and the result."""
        return await self._node.shout(self.name, *frames, codec=codec, mode=mode, ttl=ttl, at=at)

    def ask(
        self,
        service: str,
        *frames: Any,
        quorum: int | None = None,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        open: bool = False,
    ) -> AsyncAnswers:
        """Send a request to all paired members, and return their answers for ``async for``. ``Node.ask`` explains the
        arguments."""
        return self._node.ask(self.name, service, *frames, quorum=quorum, timeout=timeout, codec=codec, open=open)

    def changes(self) -> AsyncChanges:
        """Follow the members of the group: ``async for change in group.changes():``."""
        host = require_own_process(runtime_of(self._node).host, "group")
        return AsyncChanges(host, self.name, self.include_self)

    async def leader(self, timeout: float | None = None) -> Leadership:
        """Wait until the group has a leader, and return it. ``leader == node.uuid`` tells whether it is this node.
        Raises LockTimeout, NodeStopped."""
        return await self._wait_for_leader(timeout, new_async_parker)

    def lock(self, name: str, *, size: int | None = None, lease: float = 10.0, open: bool = False) -> AsyncLock:
        """A lock that at most one member of the group holds at a time. ``Group.lock`` explains the arguments."""
        _check_vote(1 if size is None else size, lease)
        open_if_asked(runtime_of(self._node).host, open, self.name, check_group(name))
        return AsyncLock(self._node, self._lock_table, self.name, name, lease, size or 0)

    async def wait_for(self, members: int, timeout: float | None = None) -> Roster:
        """Wait until the group has at least ``members`` members, and return all members. Raises GroupTimeout,
        NodeStopped."""
        return await self._wait_for(members, timeout, new_async_parker)

    async def wait_for_all(self, timeout: float | None = 10.0) -> Roster:
        """Wait for all members that the peers know; see ``Group.wait_for_all``."""
        return await self._wait_for_all(timeout, new_async_parker)

    async def barrier(self, name: str, size: int, timeout: float | None = None, *, open: bool = False) -> float:
        """Wait until ``size`` nodes have called this method with the same ``name``. Returns their common start time.
        ``Group.barrier`` explains the details."""
        return await self._cluster_clock.barrier_async(self.name, name, size, timeout, open=open)
