"""Locks of a group, and waiting for its leader."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final, Generic, TypeVar

from zyre.core.elections.lease_voting import FEATURE, LEADER, LockFreed, LockTaken
from zyre.core.host import Host, require_own_process, why_ended
from zyre.core.node import NodeMachine
from zyre.errors import LockTimeout, NodeStopped, RecvTimeout, WouldBlock
from zyre.events import Leader
from zyre.groups.votes import VoteLimit
from zyre.groups.waiting import Attention
from zyre.roster import Leadership
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.signals import ShieldedLock
from zyre.valid_names import check_group
from zyre.waiting.waits import take_in_task, take_in_thread

__all__ = ["NO_VOTE", "AsyncLock", "BaseLock", "LeaderWatch", "Lock", "Requests", "leader_watch"]


T = TypeVar("T")

#: The reason in a LockTimeout that is raised before the time limit.
_FREED: Final = "this node has left the group or lost the lock, while the call was waiting"
#: Why a node can get no lock, and cannot be elected by a majority.
NO_VOTE: Final = (
    "this node does not take part in votes, because its extensions leave out 'leases': create it without extensions=, "
    "and without ZYRE_EXTENSIONS"
)


class _Follower(Attention, Generic[T]):
    """Keeps ``value`` up to date with the events of the node. A thread or task can wait until there is a value.

    ``verb`` is the name of the waiting method, for error messages.
    """

    def __init__(self, host: Host, verb: str, question: Callable[[NodeMachine], T | None]) -> None:
        super().__init__(host)
        self._verb = verb
        self.value: T | None = None
        host.subscribe(self, question)

    def begin(self, answer: T | None) -> None:
        self.value = answer

    def take(self, event: object) -> None:
        raise NotImplementedError

    def hear(self, events: list[Any]) -> None:
        with self._mutex:
            for event in events:
                self.take(event)
        if self._wakers and self._is_there():
            self._wake()

    def ended(self, defect: BaseException | None) -> None:
        """Called by the node after its last event. A stopped node holds no lock, and follows no leader."""
        self.value = None
        super().ended(defect)

    def _is_there(self) -> bool:
        return self.value is not None

    def get_nowait(self) -> T:
        """Return the value without waiting. Raises WouldBlock if there is none, and NodeStopped if the node has
        stopped."""
        with self._mutex:
            if self.value is not None:
                return self.value
            if self._over is not None:
                raise why_ended(self._over, self._verb)
        raise WouldBlock


class LeaderWatch(_Follower[Leadership]):
    """Waits for the leader of a group. ``value`` is None until there is one."""

    def __init__(self, host: Host, group: str) -> None:
        self._group = group
        super().__init__(host, "leader", lambda machine: machine.leases.leading(group, host.protocol_time()))

    def take(self, event: object) -> None:
        if isinstance(event, Leader) and event.group == self._group:
            self.value = Leadership(event.peer, event.name, event.term, event.token)


@contextmanager
def leader_watch(host: Host, group: str, timeout: float | None) -> Iterator[LeaderWatch]:
    """Follow the leader of a group while the caller waits for ``timeout`` seconds. Converts RecvTimeout to
    LockTimeout."""
    watch = LeaderWatch(require_own_process(host, "group"), group)
    try:
        yield watch
    except RecvTimeout:
        raise LockTimeout(group, LEADER, timeout or 0.0) from None
    finally:
        host.unsubscribe(watch)


class _Holding(_Follower[int]):
    """Follows the state of a lock. While this node holds the lock, ``value`` is its fencing token, a number that
    increases each time the lock is acquired; otherwise it is None."""

    def __init__(self, host: Host, group: str, name: str) -> None:
        self._lock_of = (group, name)
        self.is_freed = False
        """Whether this node has lost the lock, or has left the group, since it last requested the lock."""
        super().__init__(host, "lock", lambda machine: machine.leases.lock_token(group, name, host.protocol_time()))

    def take(self, event: object) -> None:
        if isinstance(event, LockTaken) and event[:2] == self._lock_of:
            self.value = event.token
        elif isinstance(event, LockFreed) and tuple(event) == self._lock_of:
            self.value, self.is_freed = None, True

    def _is_there(self) -> bool:
        return self.value is not None or self.is_freed

    def get_nowait(self) -> int:
        """Return the token without waiting. Also raises LockTimeout, if the node has lost the lock or left the
        group."""
        with self._mutex:
            if self.value is None and self.is_freed:
                raise LockTimeout(*self._lock_of, 0.0, _FREED)
        return super().get_nowait()


class _Request:
    """The request of this node for one lock, until the lock is released."""

    def __init__(self, holding: _Holding) -> None:
        self.holding = holding
        self.waiting: set[object] = set()
        """One object for each thread or task that waits for the lock."""


class Requests:
    """The lock requests of one node, by group and name of the lock. All ``Lock`` objects for one lock share its
    request."""

    def __init__(self) -> None:
        self.by_lock: dict[tuple[str, str], _Request] = {}
        self.mutex = ShieldedLock()


class BaseLock:
    """The methods that Lock and AsyncLock have in common. None of them waits."""

    def __init__(self, node: ServiceNode, requests: Requests, group: str, name: str, lease: float, size: int) -> None:
        self.group, self.name, self.lease, self.size = group, check_group(name), lease, size
        self._host = runtime_of(node).host
        self._limit = VoteLimit(node, "group.lock")
        self._requests = requests

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self.group}{', held' if self.held else ''}>"

    @property
    def token(self) -> int | None:
        """The fencing token, a number that increases each time the lock is acquired; None while this node does not hold
        it.

        Send it with each request to the resource that the lock protects. The resource should refuse a token that is
        lower than an earlier one.
        """
        request = self._requests.by_lock.get((self.group, self.name))
        if request is None or request.holding.value is None:
            return None
        host = self._host  # after a pause of this process, the event for the end of the lease may not have come yet
        return host.ask(lambda machine: machine.leases.lock_token(self.group, self.name, host.protocol_time()))

    @property
    def held(self) -> bool:
        """Whether this node holds the lock, as far as it knows."""
        return self.token is not None

    @contextmanager
    def _claim(self, timeout: float | None) -> Iterator[_Holding]:
        """Request the lock while the caller waits for ``timeout`` seconds. If the wait fails for any reason, the lock
        is released, unless another thread or task still waits for it."""
        key = self.group, self.name
        if FEATURE not in self._host.machine.extensions:
            raise LockTimeout(*key, timeout or 0.0, NO_VOTE)
        self._limit.require(self.group, self.size)
        with self._requests.mutex:
            self._host.join(self.group)
            request = self._requests.by_lock.get(key) or _Request(_Holding(self._host, *key))
            request.holding.is_freed = False
            self._host.claim(self.group, self.name, self.lease, self.size)
            self._requests.by_lock[key] = request
            request.waiting.add(caller := object())
        try:
            yield request.holding
        except BaseException as error:
            request.waiting.discard(caller)
            if not request.waiting:
                self.release()
            if isinstance(error, RecvTimeout):
                raise LockTimeout(self.group, self.name, timeout or 0.0) from None
            raise
        request.waiting.discard(caller)

    def release(self) -> None:
        """Release the lock. Does nothing if it is not held."""
        with self._requests.mutex:
            request = self._requests.by_lock.get((self.group, self.name))
            if request is None or (request.waiting and not self.held):
                return
            del self._requests.by_lock[self.group, self.name]
            self._host.unsubscribe(request.holding)
            try:
                self._host.unclaim(self.group, self.name)
            except NodeStopped:
                pass  # the node has stopped, which releases all its locks


class Lock(BaseLock):
    """A lock among the members of a group: see ``Group.lock``. ``with lock as token:`` acquires and releases it."""

    def acquire(self, timeout: float | None = None) -> int:
        """Wait for the lock, and return its fencing token (see ``token``). Raises LockTimeout, NodeStopped."""
        with self._claim(timeout) as holding:
            return take_in_thread(holding.get_nowait, holding, self._host, timeout)

    def __enter__(self) -> int:
        return self.acquire()

    def __exit__(self, *error: object) -> None:
        self.release()


class AsyncLock(BaseLock):
    """A lock among the members of a group: see ``AsyncGroup.lock``. ``async with lock as token:`` acquires and releases
    it."""

    async def acquire(self, timeout: float | None = None) -> int:
        """Wait for the lock, and return its fencing token (see ``token``). Raises LockTimeout, NodeStopped."""
        with self._claim(timeout) as holding:
            return await take_in_task(holding.get_nowait, holding, self._host.now, timeout)

    async def __aenter__(self) -> int:
        return await self.acquire()

    async def __aexit__(self, *error: object) -> None:
        self.release()
