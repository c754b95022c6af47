"""Follows the members of a group: first the present members, then every change.

Changes wait in their own queue, apart from the node's events. When the queue is full, its content is replaced by the
difference between the members that the application knows and the present ones. This limits the memory, and a slow
application still gets the right members in the end.
"""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Iterator
from typing import Any, Final, TypeAlias

from zyre.core.host import Host, why_ended
from zyre.core.membership.membership import GroupSnapshot
from zyre.errors import ForkedNodeError, InvalidPeer, NodeStopped, WouldBlock
from zyre.events import Event, Exit, Join, Leave
from zyre.groups.waiting import Attention
from zyre.identity import PeerId
from zyre.support.closing import Closing
from zyre.waiting.waits import checkpoint, take_in_task, take_in_thread

__all__ = ["AsyncChanges", "BaseChanges", "Change", "Changes"]

#: A peer has joined the group, left it, or disconnected.
Change: TypeAlias = Join | Leave | Exit

#: Maximum number of changes in the queue. If there are more, they are compacted into the net joins and leaves.
_MAX_QUEUED_CHANGES: Final = 10_000


class _Members(frozenset[PeerId]):
    """The identities of a group's members. As with ``group.members``, ``in`` also accepts a name, an event, a node or
    another form of an identity."""

    names: frozenset[str] = frozenset()

    def __contains__(self, peer: object) -> bool:
        try:
            return super().__contains__(PeerId.parse(peer))
        except InvalidPeer:
            return isinstance(peer, str) and peer in self.names

    def __repr__(self) -> str:
        return repr(frozenset(iter(self)))


class BaseChanges(Closing, Attention):
    """The methods that Changes and AsyncChanges have in common. None of them waits."""

    def __init__(self, host: Host, group: str, include_self: bool) -> None:
        self._kept_node = host.owner()
        super().__init__(host)
        self.group = group
        self._include_self = include_self
        self._own = host.machine.identity
        self._waiting: deque[Change] = deque()
        self._present: dict[PeerId, str] = {}
        self._taken: dict[PeerId, str] = {}
        host.subscribe(self, lambda machine: machine.group_snapshot(group))

    # -- called with the node's lock held ------------------------------------------------------------------------

    def begin(self, answer: GroupSnapshot) -> None:
        """Called by the node with the present members, before all changes."""
        self._present = dict(answer.members)
        if answer.own and self._include_self:
            self._present[self._own] = self._host.machine.name
        self._taken = dict(self._present)

    def on_events(self, events: list[Any]) -> None:
        with self._mutex:
            before = len(self._waiting)
            for event in events:
                kind = type(event)
                if kind is Exit:
                    if event.peer in self._present:
                        self._note(event)
                elif self._concerns(event):
                    self._note(event)
            if len(self._waiting) > _MAX_QUEUED_CHANGES:
                self._sum_up()
            has_changed = len(self._waiting) != before
        if has_changed:
            self._wake()

    def _concerns(self, event: Event) -> bool:
        if not isinstance(event, (Join, Leave)) or event.group != self.group:
            return False
        return self._include_self or event.peer != self._own

    def _note(self, change: Change) -> None:
        _apply(change, self._present)
        self._waiting.append(change)

    def _sum_up(self) -> None:
        taken, present = self._taken, self._present
        gone: list[Change] = [Leave(peer, name, self.group) for peer, name in taken.items() if peer not in present]
        came = (Join(peer, name, self.group) for peer, name in present.items() if peer not in taken)
        self._waiting = deque([*gone, *came])

    def _is_there(self) -> bool:
        return bool(self._waiting)

    # -- called by the application -------------------------------------------------------------------------------

    @property
    def members(self) -> frozenset[PeerId]:
        """The members of the group, as they were after the last change that was read."""
        if self._over is not None and isinstance(self._over.defect, ForkedNodeError):
            raise ForkedNodeError("group")
        with self._mutex:
            members = _Members(self._taken)
            members.names = frozenset(self._taken.values())
        return members

    def get_nowait(self) -> Change:
        """Return the next change without waiting. Raises WouldBlock if there is none, and NodeStopped after the last
        change of a stopped node."""
        with self._mutex:
            if self._waiting:
                change = self._waiting.popleft()
                _apply(change, self._taken)
                return change
            if self._over is not None:
                raise why_ended(self._over, "group")
        raise WouldBlock

    def close(self) -> None:
        """Stop following the group. A loop over the changes ends then. A second call does nothing."""
        self._host.unsubscribe(self)
        self.ended(None)


def _apply(change: Change, members: dict[PeerId, str]) -> None:
    if type(change) is Join:
        members[change.peer] = change.name
    else:
        members.pop(change.peer, None)


class Changes(BaseChanges):
    """The changes of a group, for threads: ``for change in group.changes():`` waits for each, and ends when the node
    stops."""

    def get(self, timeout: float | None = None) -> Change:
        """Wait for the next change, for up to ``timeout`` seconds or without a limit. Raises RecvTimeout,
        NodeStopped."""
        return take_in_thread(self.get_nowait, self, self._host, timeout)

    def __iter__(self) -> Iterator[Change]:
        """Iterate over the changes until the node stops or this object is closed."""
        try:
            while True:
                yield self.get()
        except NodeStopped:
            return


class AsyncChanges(BaseChanges):
    """The changes of a group, for tasks: ``async for change in group.changes():`` waits for each."""

    async def get(self, timeout: float | None = None) -> Change:
        """Wait for the next change, for up to ``timeout`` seconds or without a limit. Raises RecvTimeout,
        NodeStopped."""
        await checkpoint()
        return await take_in_task(self.get_nowait, self, self._host.now, timeout)

    def __aiter__(self) -> AsyncIterator[Change]:
        return self

    async def __anext__(self) -> Change:
        try:
            return await self.get()
        except NodeStopped:
            raise StopAsyncIteration from None
