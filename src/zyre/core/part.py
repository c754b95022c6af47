"""The interface of a node's components, and the state that they share. Each component lists the messages, reports and
timers that it handles.

A component owns its state. Its handlers return nothing: messages, events, timers and group changes go into lists that
all components share.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, TypeAlias

from zyre.core.admission.own_hello import OwnHello
from zyre.core.messaging.send_queue import Delivery
from zyre.core.own_addresses import Locality
from zyre.core.peers.counters import Counters
from zyre.core.peers.directory import Directory
from zyre.core.peers.groups import Groups
from zyre.core.peers.peer import PeerRecord
from zyre.core.profile import NodeProfile
from zyre.core.timers import Deadlines
from zyre.events import Event
from zyre.identity import PeerId

__all__ = ["Component", "Handler", "Part", "ReportHandler", "Shared"]

#: Handles a message of a connected peer: ``(record, frames, now)``. ``frames[1]`` begins with the message header. If
#: the handler raises DecodeError, the message is counted as malformed.
Handler: TypeAlias = Callable[[PeerRecord, Sequence[bytes], float], None]
#: Handles a report of the I/O layer, or a timer that is due: ``(report or timer, now)``.
ReportHandler: TypeAlias = Callable[[Any, float], None]


class Shared(NamedTuple):
    """The state of one node that all its components use."""

    profile: NodeProfile
    own_hello: OwnHello
    groups: Groups
    directory: Directory
    delivery: Delivery
    counters: Counters
    timers: Deadlines[object]
    events: list[Event]
    """New events for the application."""


class Component:
    """An object with direct access to the shared state."""

    __slots__ = ("_counters", "_delivery", "_directory", "_events", "_groups", "_own_hello", "_timers", "_views")

    def __init__(self, shared: Shared) -> None:
        self._own_hello = shared.own_hello
        self._views = shared.own_hello.views
        self._groups = shared.groups
        self._directory = shared.directory
        self._delivery = shared.delivery
        self._counters = shared.counters
        self._timers = shared.timers
        self._events = shared.events


class Part(Component):
    """Base class of components with handlers. Its methods do nothing, and components override those that they need.

    The tables that a component returns may contain only methods, no lambdas, because journals store handlers by name.
    """

    __slots__ = ()

    def start(self, locality: Locality, now: float) -> None:
        """Called when the node starts. From now on the component may send messages."""

    def stop(self) -> None:
        """Called when the node has stopped. Timers of this component will not be handled any more."""

    def entered(self, record: PeerRecord, now: float) -> None:
        """Called when a peer has connected and its groups are known. A component gets these calls only after it has
        asked for them with ``Membership.await_entries``."""

    def on_subscriptions(self, record: PeerRecord, text: str) -> None:
        """Called when a peer's HELLO or JOIN contains subscriptions to the newest messages (conflation). ``text`` is
        their encoded form."""

    def left(self, record: PeerRecord) -> None:
        """Called when a connected peer is gone."""

    def disconnected(self, record: PeerRecord) -> None:
        """Called in a large cluster when the connection to a peer was closed, although the peer stays present.
        ``entered`` is called again for the next connection."""
        self.left(record)

    def unlisted(self, peer: PeerId) -> None:
        """Called in a large cluster when a peer has left that this node knew only from the membership table, without
        being connected to it."""

    def before_stop(self, record: PeerRecord) -> None:
        """Called for each peer when the node is about to stop. The component may still send messages to the peer."""

    def handlers(self) -> Mapping[int, Handler]:
        """The handler for each message id."""
        return {}

    def service_handlers(self) -> Mapping[int, Handler]:
        """Handlers for messages of services, such as the cluster clock, that this component processes itself, by
        service number (see zyre.wire.services). The service's own frames begin with ``frames[2]``."""
        return {}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        """The handler for each class of reports from the I/O layer."""
        return {}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        """The handler for each class of timers."""
        return {}
