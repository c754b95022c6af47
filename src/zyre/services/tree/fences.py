"""The protocol of fences (``zyre.services.fence``) for the shared objects of one service.

A request or reply carries a *mark* for the content of a replica. The node that must catch up compares the mark with its
own, and fetches what it lacks by the usual anti-entropy. In a healthy network, the marks are equal, and a fence takes
one round trip. In a large group, a survey of the tree takes the place of the requests.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.machine import Frames
from zyre.services.tree.routes import ReplicaProtocol, Survey
from zyre.wire.fences import DECLINED, LAYOUT, PULL, PUSH, SURE, UNSURE, FenceMessage
from zyre.wire.services import FENCE

if TYPE_CHECKING:
    from zyre.services.fence import Fence
    from zyre.services.tree.machine import SharedMachine

__all__ = ["Fences"]

#: Seconds after which a request without a reply is sent again.
_RETRY_INTERVAL: Final = 1.0
#: For this many seconds after it was opened, a replica may not have met the members that have the latest writes. So it
#: doesn't count towards the majority of a pull.
_UNSURE_SECONDS: Final = 5.0
#: Maximum number of peers' requests that wait. A dropped one is sent again.
_MAX_REQUESTS: Final = 1024


@dataclass(slots=True)
class _Heard:
    """A request or reply of a peer. This node may have to catch up with its mark."""

    message: FenceMessage
    is_compared: bool = False

    def is_reached(self, replica: ReplicaProtocol, peer: PeerId, now: float) -> bool:
        mark = self.message.mark
        if not self.is_compared:
            if mark == replica.mark():
                return True
            if not replica.has_partner(peer):
                return False
            self.is_compared = True
            replica.catch_up(peer, mark, now)
        return replica.has_caught_up(peer, mark)


@dataclass(slots=True, eq=False)
class _Passage:
    """The progress of one shared object through a fence of this node."""

    name: str
    replica: ReplicaProtocol
    ticket: int
    survey: Survey | None = None
    asked_at: dict[PeerId, float] = field(default_factory=dict)
    heard: dict[PeerId, _Heard] = field(default_factory=dict)
    finished: set[PeerId] = field(default_factory=set)
    sure: set[PeerId] = field(default_factory=set)
    """Those of the ``finished`` peers that count towards a majority."""


class Fences:
    """The fences of this node, and the requests of other nodes' fences."""

    def __init__(self, machine: SharedMachine[Any]) -> None:
        self._machine = machine
        self._ticket = 0
        self._open: dict[Fence, list[_Passage]] = {}
        self._requests: dict[tuple[PeerId, int], _Heard] = {}

    def follow(self, fence: Fence, now: float) -> None:
        """Begin a fence, or check it again and repeat lost requests."""
        if self._machine.service not in fence.awaited and not fence.is_over:
            passages = self._open[fence] = []
            for name, replica in self._machine.groups.items():
                self._machine.flush(name, now)
                self._ticket += 1
                passages.append(_Passage(name, replica, self._ticket))
        self.advance(now)

    def receive(self, peer: PeerId, frames: Frames) -> None:
        """Process a message. Raises DecodeError."""
        message = LAYOUT.decode(bytes(frames[1]) if len(frames) == 2 else b"")
        if message.kind in (PULL, PUSH):
            self._requests.setdefault((peer, message.ticket), _Heard(message))
            if len(self._requests) > _MAX_REQUESTS:
                del self._requests[next(iter(self._requests))]
        for passages in self._open.values() if message.kind in (SURE, UNSURE, DECLINED) else ():
            for passage in passages:
                if passage.ticket == message.ticket and peer in passage.asked_at:
                    passage.heard.setdefault(peer, _Heard(message))

    def advance(self, now: float) -> None:
        """Send the requests and replies that have become possible, and report the objects that have passed."""
        for key, request in list(self._requests.items()):
            if self._answer(key[0], request, now):
                del self._requests[key]
        for fence, passages in list(self._open.items()):
            passages[:] = [] if fence.is_over else [one for one in passages if not self._passes(fence, one, now)]
            fence.awaited[self._machine.service] = [one.replica.subject for one in passages]
            if not passages:
                del self._open[fence]
                fence.wake()

    def _answer(self, peer: PeerId, request: _Heard, now: float) -> bool:
        """Reply to a request if possible, and return whether that was done."""
        message = request.message
        replica = self._machine.groups.get(message.name)
        if replica is None or replica.use.is_leaf or not self._shares(message.name, peer):
            self._send(peer, message._replace(kind=DECLINED, mark=0))
            return True
        self._machine.flush(message.name, now)
        if message.kind == PUSH and not request.is_reached(replica, peer, now):
            return False
        is_sure = message.kind == PUSH or (replica.is_settled and now >= replica.opened_at + _UNSURE_SECONDS)
        self._send(peer, message._replace(kind=SURE if is_sure else UNSURE, mark=replica.mark()))
        return True

    def _passes(self, fence: Fence, passage: _Passage, now: float) -> bool:
        name, replica = passage.name, passage.replica
        if self._machine.groups.get(name) is not replica:  # it was closed, which waits for its writes
            return True
        key = self._machine.service, name
        if fence.pulled is not None and not passage.asked_at and passage.survey is None:
            if replica.has_unmarked_writes:
                return False
            if fence.pulled.get(key) == replica.mark():
                return True
        if not (self._has_surveyed(passage, now) if replica.routes.is_tree else self._has_asked(fence, passage, now)):
            return False
        if fence.is_cut_off and not fence.is_majority(passage.sure):
            return False
        fence.marks[key] = replica.mark()
        return True

    def _has_surveyed(self, passage: _Passage, now: float) -> bool:
        passage.survey = passage.survey or passage.replica.routes.survey(now)
        return passage.survey is not None and passage.survey.is_done

    def _has_asked(self, fence: Fence, passage: _Passage, now: float) -> bool:
        """Ask the members of the lock that may share the object. Returns whether enough of them have finished."""
        is_push, replica = fence.pulled is not None, passage.replica
        awaited = [peer for peer in sorted(fence.members - passage.sure) if self._shares(passage.name, peer)]
        for peer in awaited:
            if (heard := passage.heard.get(peer)) is None:
                if now >= passage.asked_at.get(peer, -NEVER) + _RETRY_INTERVAL:
                    passage.asked_at[peer] = now
                    kind, mark = (PUSH, replica.mark()) if is_push else (PULL, 0)
                    self._send(peer, FenceMessage(kind, passage.ticket, mark, passage.name))
            elif is_push or heard.message.kind == DECLINED or heard.is_reached(replica, peer, now):
                passage.finished.add(peer)
                if heard.message.kind == SURE:
                    passage.sure.add(peer)
                elif heard.message.kind == UNSURE:  # ask again, in case that another member doesn't answer
                    del passage.heard[peer]
        return passage.finished.issuperset(awaited) or fence.is_majority(passage.sure)

    def _shares(self, name: str, peer: PeerId) -> bool:
        return self._machine.may_share(name, peer) and self._machine.groups[name].shares_with(peer)

    def _send(self, peer: PeerId, message: FenceMessage) -> None:
        self._machine.send(peer, FENCE, LAYOUT.encode(message))
