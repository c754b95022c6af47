"""Requests of this node that are waiting for replies.

An Inquiry is a request to a peer or to a group. For each peer that got the request there is exactly one result: a
reply, an error, or silence until the timeout. Open requests are stored as weak references, so they disappear when the
application drops them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from weakref import ref

from zyre.errors import CallError, NoSuchService, NotPaired, PeerGone, RequestTimeout, ServiceBusy, ServiceError
from zyre.identity import NamedPeer, PeerId
from zyre.requests.tracing import RequestSpan
from zyre.requests.values import Reply, StreamReply
from zyre.requests.wire import NOT_PAIRED, Answer, Fault, Reason
from zyre.support.friend_advice import friend_remedy, paired_only_for

__all__ = ["Asking", "Inquiry", "error_of"]


class Inquiry:
    """A request to a peer or a group. ``quorum`` is the number of replies needed; None means one from each peer."""

    __slots__ = (
        "__weakref__",
        "accepts_stream",
        "departed",
        "errors",
        "group",
        "headers",
        "id",
        "is_closed",
        "wakers",
        "quorum",
        "replies",
        "service",
        "span",
        "stopped",
        "waiting",
    )

    def __init__(self, id: int, service: str, group: str | None = None, quorum: int | None = None) -> None:
        self.id = id
        self.service = service
        self.group = group
        self.quorum = quorum
        self.replies: list[Reply] = []
        self.errors: dict[PeerId, CallError] = {}
        self.waiting: dict[PeerId, str] | None = None
        """Peers that have not replied yet, with their names. None until ``expect`` has set them."""
        self.departed: set[PeerId] = set()
        """Peers that left before ``expect`` was called."""
        self.stopped = False
        """Whether the node has stopped, so that no more replies can come."""
        self.span: RequestSpan | None = None
        """The span of this request, if the program uses OpenTelemetry."""
        self.headers: Mapping[str, str] = {}
        """Headers that are sent with the request, such as the trace context of its span."""
        self.accepts_stream = False
        self.is_closed = False
        self.wakers: list[Callable[[], object]] = []
        """Callbacks that wake the threads and tasks that are waiting for replies."""

    @property
    def finished(self) -> bool:
        """Whether enough replies have arrived, or no more can come."""
        if self.stopped or self.is_closed:
            return True
        if self.waiting is None:
            return False
        if self.quorum is None:
            return not self.waiting
        return not len(self.replies) < self.quorum or len(self.replies) + len(self.waiting) < self.quorum

    @property
    def is_refused(self) -> bool:
        """Whether a peer has refused the request as busy. That peer has not executed it, so a retry is safe."""
        return any(isinstance(error, ServiceBusy) for error in self.errors.values())

    def expect(self, peers: Iterable[tuple[PeerId, str]]) -> None:
        """Set the peers to which the request is sent."""
        self.waiting = dict(peers)
        for peer in self.departed & self.waiting.keys() if self.departed else ():
            self.fail(peer, PeerGone(self.service, self.named(peer)))

    def wake(self) -> None:
        """Wake the threads and tasks that wait."""
        while self.wakers:
            self.wakers.pop()()

    def named(self, peer: PeerId) -> PeerId:
        """The identity of a peer, with its name if that is known, so that error messages are readable."""
        name = (self.waiting or {}).get(peer)
        return NamedPeer(peer, name) if name else peer

    def fail(self, peer: PeerId, error: CallError) -> None:
        """Record why a peer will not reply."""
        if self.waiting is not None:
            self.waiting.pop(peer, None)
        self.errors[peer] = error

    def refuse(self, peer: PeerId, why: str) -> None:
        """Record that the request could not be sent to a peer. ``why`` is the reason."""
        self.fail(peer, ServiceBusy(self.service, self.named(peer), why))

    def give_up(self, peer: PeerId) -> bool:
        """Let the request to a peer time out now. Returns False if no reply was expected from it."""
        is_awaited = peer in (self.waiting or ())
        if is_awaited:
            self.fail(peer, RequestTimeout(self.service, self.named(peer), 0.0))
        return is_awaited

    def on_answer(self, peer: PeerId, name: str, content: tuple[bytes, ...]) -> bool:
        """Record a reply. Returns False if the peer was not asked, or has already replied."""
        if not self.waiting or peer not in self.waiting:
            return False
        del self.waiting[peer]
        self.replies.append(Reply(peer, name, content))
        return True

    def on_stream(self, reply: StreamReply) -> None:
        """Record that the peer that was asked answers with a stream."""
        self.waiting = {}
        self.replies.append(reply)

    def on_fault(self, peer: PeerId, fault: Fault, paired_for: Collection[str] = ()) -> bool:
        """Record that a peer has refused the request or failed. Returns False if the peer was not asked, or has already
        replied."""
        if peer not in (self.waiting or ()):
            return False
        self.fail(peer, error_of(self.named(peer), self.service, fault, paired_for))
        return True

    def on_gone(self, peer: PeerId, reason: str = "") -> bool:
        """Record that a peer has disconnected or left the group. Returns False if no reply was expected from it."""
        if self.waiting is None:
            self.departed.add(peer)
            return False
        if peer not in self.waiting:
            return False
        self.fail(peer, PeerGone(self.service, self.named(peer), reason))
        return True


def error_of(peer: PeerId, service: str, fault: Fault, paired_for: Collection[str] = ()) -> CallError:
    """The exception for a FAULT. If its sender is a friend, ``paired_for`` has the names for which it is paired."""
    if fault.reason is Reason.UNKNOWN and fault.kind == NOT_PAIRED:
        if paired_for:
            why = f"It is {paired_only_for(paired_for)}; {friend_remedy(paired_for, service)}"
            return NotPaired(service, why, peer)
        return NotPaired(service, "It is here but not paired; run `zyre pair` on both", peer)
    if fault.reason is Reason.UNKNOWN:
        return NoSuchService(service, peer)
    if fault.reason is Reason.BUSY:
        return ServiceBusy(service, peer, fault.text)
    error = ServiceError(service, peer, fault.kind, fault.text)
    error.traceback, error._details = fault.traceback, fault.details
    return error


class Asking:
    """The requests of one node that are waiting for replies."""

    def __init__(self) -> None:
        self._last_id = 0
        self._open: dict[int, ref[Inquiry]] = {}
        """The open requests by id. Each weak reference removes its own entry when the request is garbage collected. A
        WeakValueDictionary would do the same, but takes 1 µs more."""

    def open(self, service: str, group: str | None = None, quorum: int | None = None) -> Inquiry:
        """Create a request. The caller must then call ``expect`` with the peers to which it is sent."""
        self._last_id += 1
        inquiry = Inquiry(self._last_id, service, group, quorum)
        self._open[inquiry.id] = ref(inquiry, partial(self._open.pop, inquiry.id))
        return inquiry

    def _find(self, id: int) -> Inquiry | None:
        reference = self._open.get(id)
        return None if reference is None else reference()

    def _all(self) -> list[Inquiry]:
        return [inquiry for reference in self._open.copy().values() if (inquiry := reference()) is not None]

    def close(self, inquiry: Inquiry) -> bool:
        """Remove a request. Returns False if it was already removed."""
        inquiry.is_closed = True
        return self._open.pop(inquiry.id, None) is not None

    def on_message(
        self,
        peer: PeerId,
        name: str,
        message: Answer | Fault,
        content: tuple[bytes, ...],
        paired_for: Collection[str] = (),
    ) -> Inquiry | None:
        """Handle a reply or an error from a peer. Returns the request that it belongs to; None if it came too late."""
        inquiry = self._find(message.id)
        if inquiry is None:
            return None
        if isinstance(message, Fault):
            return inquiry if inquiry.on_fault(peer, message, paired_for) else None
        return inquiry if inquiry.on_answer(peer, name, content) else None

    def awaiting_stream(self, peer: PeerId, id: int) -> Inquiry | None:
        """Return the request ``id`` if it is waiting for a reply from ``peer`` and accepts a stream; otherwise None."""
        inquiry = self._find(id)
        return inquiry if inquiry is not None and inquiry.accepts_stream and peer in (inquiry.waiting or ()) else None

    def awaits(self, peer: PeerId) -> bool:
        """Whether a request waits for the reply of a peer."""
        return any(inquiry.waiting is not None and peer in inquiry.waiting for inquiry in self._all())

    def on_gone(self, peer: PeerId, group: str | None = None, reason: str = "") -> list[Inquiry]:
        """Handle a peer that has disconnected or, with ``group``, has left that group. Returns the affected
        requests."""
        return [one for one in self._all() if (group is None or one.group == group) and one.on_gone(peer, reason)]

    def give_up(self, peer: PeerId, service: str) -> list[Inquiry]:
        return [one for one in self._all() if one.service == service and one.give_up(peer)]

    def stop(self) -> list[Inquiry]:
        """End all requests, because the node has stopped. Returns them."""
        stopped = self._all()
        for inquiry in stopped:
            inquiry.stopped = True
        self._open.clear()
        return stopped

    def __len__(self) -> int:
        return len(self._open)
