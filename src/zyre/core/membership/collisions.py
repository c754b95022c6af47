"""Detects two running nodes with the same identity, and stops the one that was started first.

After a restart, the new process of a node replaces the old one at every peer. But the old process may still be running,
for example in a copied virtual machine. The two would then keep replacing each other. So if a node sees its own
identity at another address, in a beacon or in a peer's message, it sends HELLO to that address.

The newer process keeps the identity, because every peer takes it for the restarted node anyway. Its peers get a
Collision event. The older process reports the collision to its application, and stops without a goodbye, because peers
would attribute the goodbye to the remaining process.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from zyre.core.admission.hello import ReceivedHello
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import PeerState
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint
from zyre.events import Collision
from zyre.identity import PeerId
from zyre.support.default_names import without_host
from zyre.wire import incarnations
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["CollisionCheck", "Collisions"]

#: Maximum number of suspected duplicates that are contacted at a time, and of collisions that are remembered. A mistake
#: in configuration causes only a few; the limit protects against an attack.
_MAX_DUPLICATES: Final = 16


class CollisionCheck(NamedTuple):
    """Timer that closes a connection to another node that may have this node's identity."""

    record: PeerRecord


class Collisions(Part):
    """Finds other nodes with this node's identity, and reports when two peers have the same identity. ``retire`` stops
    this node without a goodbye; the application then gets an Exit event for each peer."""

    def __init__(self, shared: Shared, *, retire: Callable[[], None], await_entries: Callable[[Part], None]) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._await_entries = await_entries
        self._incarnation = profile.incarnation if profile.extensions else 0
        self._own = profile.identity
        self._name = profile.name
        self._handshake = profile.config.timing.handshake
        self._remembered = profile.config.timing.expired
        self._retire = retire
        self._rival: incarnations.Rival | None = None
        self._rival_until = 0.0
        self._contacts: dict[str, PeerRecord] = {}
        self._reported: dict[tuple[PeerId, int], None] = {}

    def handlers(self) -> Mapping[int, Handler]:
        return (
            {incarnations.TWIN: self._on_twin, incarnations.COLLISION: self._on_collision} if self._incarnation else {}
        )

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {CollisionCheck: self._on_check_over}

    def suspect(self, endpoint: Endpoint, now: float) -> None:
        """Send HELLO to an endpoint where another node with this node's identity may listen."""
        if not self._incarnation or endpoint.contact in self._contacts or len(self._contacts) >= _MAX_DUPLICATES:
            return
        locality = self._own_hello.locality
        if locality is None or (not endpoint.is_tcp and locality.bound.is_tcp) or not endpoint.is_reachable:
            return
        key = self._own_hello.headers.get(PUBLIC_KEY_HEADER, "")
        target = endpoint.with_key(key) if key else endpoint
        record = self._contacts[endpoint.contact] = PeerRecord(None, target, self._delivery.new_link(), "twin")
        self._directory.trust.judge(record)
        self._delivery.send_hello(record, self._own_hello.hello_to(record))
        self._timers.add(now + self._handshake, CollisionCheck(record))

    def _on_check_over(self, contact: CollisionCheck, now: float) -> None:
        record = contact.record
        self._contacts = {place: other for place, other in self._contacts.items() if other is not record}
        self._delivery.close(record)

    def on_hello(self, hello: ReceivedHello, now: float) -> None:
        """Handle a HELLO with this node's identity. It comes from another process, or from this node itself if it has
        connected to one of its own addresses."""
        hello_fields = hello.hello_fields
        if not self._incarnation or hello_fields.incarnation == self._incarnation:
            return
        ours = self._own_hello.endpoint_for(hello_fields.endpoint)
        theirs = incarnations.Rival(hello_fields.incarnation, str(hello_fields.endpoint), hello_fields.name)
        # Send HELLO to the other node, too, so that it also notices the collision.
        self.suspect(hello_fields.endpoint, now)
        keeps = self._incarnation > hello_fields.incarnation
        mine, rival = (self._name, ours), (theirs.name, theirs.endpoint)
        if not keeps:
            self._events.append(Collision(self._own, *rival, *mine, lost=True))
            self._stop_silently(now)
        elif self._is_new(self._own, theirs.incarnation):
            self._events.append(Collision(self._own, *mine, *rival))
            self._rival = theirs
            self._rival_until = now + self._remembered
            self._await_entries(self)
            for record in self._directory.ready():
                self._inform(record)

    def _inform(self, record: PeerRecord) -> None:
        if self._rival is not None and record.extensions:
            rival = self._rival
            if not self._own_hello.views.may_know_hosts(record):
                rival = rival._replace(name=without_host(rival.name))
            self._delivery.send(record, incarnations.COLLISION, encode_extension(rival))

    def entered(self, record: PeerRecord, now: float) -> None:
        """Report a recent collision to a peer that has just connected, because it may have known the other node."""
        if now < self._rival_until:
            self._inform(record)

    def _stop_silently(self, now: float) -> None:
        self._retire()
        # Close the connections to the other node only after a delay, because this node's HELLO may not have been sent
        # yet.
        for record in self._contacts.values():
            self._timers.add(now + self._handshake, CollisionCheck(record))

    def _is_new(self, peer: PeerId, incarnation: int) -> bool:
        if (peer, incarnation) in self._reported:
            return False
        self._reported[peer, incarnation] = None
        if len(self._reported) > _MAX_DUPLICATES:
            del self._reported[next(iter(self._reported))]
        return True

    def superseded(self, record: PeerRecord, hello: ReceivedHello) -> None:
        """Handle a HELLO from an older process with the same identity as a connected peer. The peer is sent the
        endpoint of that older process, so that the two can resolve the collision."""
        if record.extensions and record.state is PeerState.READY:
            endpoint = str(hello.hello_fields.endpoint)
            self._delivery.send(record, incarnations.TWIN, encode_extension(incarnations.Twin(endpoint)))

    # -- messages about two nodes with one identity --------------------------------------------------------------

    def _on_twin(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        try:
            endpoint = Endpoint.parse(decode_extension(incarnations.Twin, frames[1]).endpoint)
        except InvalidEndpoint:
            raise DecodeError("the endpoint of a node with the same identity is invalid") from None
        self.suspect(endpoint, now)

    def _on_collision(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        rival = decode_extension(incarnations.Rival, frames[1])
        if self._is_new(record.peer, rival.incarnation):
            address = record.address
            self._events.append(Collision(record.peer, record.name, address, rival.name, rival.endpoint))
