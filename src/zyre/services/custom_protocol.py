"""The protocol for services that programs define themselves, as a state machine without I/O or threads.

The members of a group first announce to each other which services they run. When a node learns that a member runs the
same service, it calls ``Service.greet`` for that member, and the two can exchange messages:

    frame 1    string group, string name of the service
    frame 2    a message of the service (see ``zyre.wire.codec``), or
    HERE       0, 1 byte | 1 if the receiver must answer, otherwise 0, 1 byte
    GONE       0 | 2: the program of the sender has stopped the service
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.core.timers import NEVER, Deadlines
from zyre.errors import DecodeError, UsageError
from zyre.identity import PeerId
from zyre.services.group_machine import GroupMachine
from zyre.services.machine import REPLY_TIMEOUT, Frames
from zyre.services.service import Service
from zyre.support.deadline import require_seconds
from zyre.wire.codec import Codec
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.services import CUSTOM

if TYPE_CHECKING:
    from zyre.services.meeting.pairing_hint import PairingHint

__all__ = ["CustomServices", "Exchange"]

_HERE: Final = b"\0\0"
_HERE_ASKS: Final = b"\0\1"
_GONE: Final = b"\0\2"

_log = logging.getLogger("zyre")


class Exchange:
    """Connects one service with the other members of its group that run it too. ``services`` manages all custom
    services of the node. Raises UsageError if the service's attribute ``messages`` is invalid."""

    def __init__(self, service: Service, group: str, services: CustomServices, *, is_open: bool = False) -> None:
        self.service, self.group, self.own, self.clock = service, group, services.own, services.clock
        self.name = service.name or type(service).__name__
        self.key = f"{group}\0{self.name}"
        """The name of this service among those of the node."""
        self.item = self.key if is_open else group
        """The name to which a member must be admitted."""
        self.subject = f"the service {self.name!r} of {group!r}"
        self.members: dict[PeerId, str] = {}
        self.has_changed = True
        """Whether the service may have changed since the threads that wait for it were last woken."""
        if not isinstance(service.messages, tuple) or not all(hasattr(kind, "_fields") for kind in service.messages):
            raise UsageError(
                f"{self.name}.messages is {service.messages!r}, and not a tuple of NamedTuple classes such as (Vote,)"
            )
        self._codec = Codec[Any](*service.messages)
        self._head = pack_string(group) + pack_string(self.name)
        self._services, self._send_frames = services, partial(services.send_within, self.key)
        self._timers: Deadlines[Callable[[], object]] = Deadlines()
        self._present: set[PeerId] = set()
        """All other members of the group, whether or not they run this service."""
        self._joined_at = self.clock()
        self._has_sent = False

    # -- the service's side ------------------------------------------------------------------------------------------

    def send(self, message: tuple[Any, ...], to: PeerId | None) -> None:
        """Send a message to one member, or to all."""
        self._services.require_use(self.name)
        if type(message) not in self.service.messages:
            raise UsageError(f"{self.name}.messages does not have {type(message).__name__}, so it cannot be sent")
        if to is not None and not isinstance(to, PeerId):
            raise UsageError(f"to={to!r} is no uuid of a member; self.members has the uuids and names of all")
        if to is None:
            self._services.require_size_limit(self.group)
        frame = self._codec.encode(message)
        self._has_sent = True
        for peer in self.members if to is None else (to,):
            self._send_frames(peer, self._head, frame)

    def call_later(self, seconds: float, function: Callable[..., object], *arguments: Any) -> None:
        """Schedule a call of ``function`` after ``seconds``."""
        require_seconds(seconds, "seconds")
        self._services.require_use(self.name)
        self._timers.add(self.clock() + seconds, partial(function, *arguments))

    def call(self, function: Callable[..., object], *arguments: Any) -> None:
        """Call a method of the service. An exception is logged, so that other services keep running. In tests
        (``is_strict``), it is raised instead."""
        self.has_changed = True
        with self._services.used():
            try:
                function(*arguments)
            except Exception as error:
                if self._services.is_strict:
                    raise
                name = getattr(function, "__qualname__", self.name)
                _log.exception("%s has failed in the group %r; the service goes on", name, self.group)
                self._services.on_error(error, name)

    # -- the node's side ---------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time of the next call that ``call_later`` has scheduled."""
        return self._timers.next_at

    def handle_timeout(self, now: float) -> None:
        """Make the calls that are due."""
        for call in self._timers.due(now):
            self.call(call)

    def has_undelivered(self, now: float) -> bool:
        """Whether a stopping node should wait a moment: the service has sent messages, and a member that lacks them may
        still appear or reply."""
        is_early = now < self._joined_at + REPLY_TIMEOUT
        return self._has_sent and is_early and len(self.members) < max(1, len(self._present))

    def enter(self, peer: PeerId, now: float) -> None:
        """Ask a new member of the group whether it has the service."""
        self.leave(peer, now)
        self._present.add(peer)
        self._joined_at = now
        self._send_frames(peer, self._head, _HERE_ASKS)

    def greet(self, peer: PeerId, now: float) -> None:
        """Resynchronise with a member after messages were lost: announce the service again, and call
        ``Service.greet``."""
        self._send_frames(peer, self._head, _HERE_ASKS)
        if peer in self.members:
            self.call(self.service.greet, peer)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a member of the group."""
        self._present.discard(peer)
        self._remove_member(peer)

    def _remove_member(self, peer: PeerId) -> None:
        if peer in self.members:
            try:
                self.call(self.service.left, peer)
            finally:
                del self.members[peer]

    def receive(self, peer: PeerId, frame: bytes) -> None:
        """Process a message of a member. Raises DecodeError."""
        if frame[:1] != b"\0":
            message = self._codec.decode(frame)
            # If the sender is not a known member, its announcement (HERE) was lost. Drop the message: the sender will
            # notice the loss, and send its data again from ``greet``.
            if peer in self.members:
                self.call(self.service.receive, peer, message)
        elif frame == _GONE:
            self._remove_member(peer)
        else:
            if frame == _HERE_ASKS:
                self._send_frames(peer, self._head, _HERE)
            if peer not in self.members:
                self.members[peer] = self._services.names[peer]
                self.call(self.service.greet, peer)

    def stop(self) -> None:
        """Announce to all members that this node has stopped the service."""
        for peer in self._present:
            self._send_frames(peer, self._head, _GONE)


class CustomServices(GroupMachine[Exchange]):
    """All services that the program of the node ``own`` has defined. ``clock`` returns the time. With ``is_strict``,
    errors in their methods are raised, and not only logged. ``hint`` names unpaired nodes. ``on_error`` gets each
    logged error."""

    service = CUSTOM
    has_items = True
    kind = "protocol"

    def __init__(
        self,
        own: PeerId,
        clock: Callable[[], float],
        *,
        is_strict: bool = False,
        hint: PairingHint | None = None,
        on_error: Callable[[Exception, str], object] = lambda error, method: None,
    ) -> None:
        super().__init__()
        self.own, self.clock, self.is_strict = own, clock, is_strict
        self._hint, self.on_error = hint, on_error
        self.names: dict[PeerId, str] = {}
        """The names of all peers."""
        self._user = 0
        """Identifier of the thread that uses a service."""

    @contextmanager
    def used(self) -> Iterator[None]:
        """For the duration of a ``with`` block, record that the calling thread is using the services."""
        before, self._user = self._user, threading.get_ident()
        try:
            yield
        finally:
            self._user = before

    @property
    def is_in_use(self) -> bool:
        """Whether this thread is in a method of a service, or in a ``use`` block."""
        return self._user == threading.get_ident()

    def require_use(self, name: str) -> None:
        """Raise UsageError if the program calls a running service outside of a ``use`` block. Messages are sent at the
        end of that block, so without it they would be stuck in the outbox."""
        if not (self.is_in_use or self.is_strict):
            raise UsageError(f"{name} runs on a node: call its methods within ``with running.use() as service:``")

    def start(self, service: Service, group: str, now: float, *, is_open: bool = False) -> Exchange:
        """Begin the exchange of a service in a group, which this node has joined. Raises UsageError."""
        exchange = Exchange(service, group, self, is_open=is_open)
        if any(other.name == exchange.name for other in self.protocols(group)):
            # Refuse a second service with the same name. Silently replacing the running one would lose its data.
            raise UsageError(
                f"the group {group!r} already has a service with the name {exchange.name!r} on this node: to replace "
                "it, first call stop() on the object that start() has returned"
            )
        service._exchange = exchange
        self.add(group, exchange, now, exchange.key)
        if self._hint is not None:
            self._hint.on_open(exchange.item, exchange.subject, now)
        exchange.call(service.started)
        return exchange

    def stop(self, exchange: Exchange) -> None:
        """End the exchange of a service."""
        exchange.stop()
        del self.groups[exchange.key]
        if self._hint is not None:
            self._hint.on_close(exchange.item)

    def admits(self, name: str, peer: PeerId) -> bool:
        """A program opens a single service, whereas a friend is paired for the name of its group."""
        return super().admits(name, peer) or super().admits(name.rpartition("\0")[0], peer)

    def _names_in(self, group: str) -> Collection[str]:
        return [key for key, exchange in self.groups.items() if exchange.group == group]

    def stranger_entered(self, now: float) -> None:
        if self._hint is not None:
            self._hint.on_stranger(((one.item, one.subject) for one in self.groups.values() if not one.members), now)

    @property
    def next_timeout(self) -> float:
        return min(super().next_timeout, NEVER if self._hint is None else self._hint.due_at)

    def handle_timeout(self, now: float) -> None:
        if self._hint is not None and self._hint.due_at <= now:
            self._hint.check()
        super().handle_timeout(now)

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Ask a new peer for its services in all common groups."""
        super().peer_entered(peer, name, groups, now)
        self.names[peer] = name

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Remove a peer that is gone."""
        super().peer_exited(peer, now)
        self.names.pop(peer, None)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Pass a message to its service."""
        try:
            head = Cursor(bytes(frames[0]))
            exchange = self.groups.get(f"{head.string('group')}\0{head.string('service')}")
            if exchange is not None and exchange.group in self.peers[peer] and self.admits(exchange.key, peer):
                if self._hint is not None:
                    self._hint.lonely.pop(exchange.item, None)
                exchange.receive(peer, bytes(frames[1]))
        except (DecodeError, IndexError) as error:
            self.refuse(peer, error)
