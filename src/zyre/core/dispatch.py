"""Handles the messages of connected peers: creates events for the application, or forwards the messages to other
modules."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from zyre import large_content
from zyre.core.admission.access import AccessControl
from zyre.core.membership.membership import Membership
from zyre.core.newest.receiver import NewestReceiver
from zyre.core.newest.wire import LiveStamp
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.events import Event, Whisper, new_shout, new_whisper
from zyre.identity import PeerId
from zyre.large_content import LargeFrames
from zyre.wire import zre
from zyre.wire.extensions import decode_extension
from zyre.wire.services import FOR_STRANGERS, MARK, is_service_message
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Dispatch", "ForGuests"]


class ForGuests(NamedTuple):
    """An event for the guests of this node (participants without a node, such as browser pages), and not for its
    program. ``guest`` is the receiver, or None for a shout to a group."""

    guest: PeerId | None
    event: Event
    number: int = 0
    """The number of a message that a bridge has forwarded from another site (a separate network). Receivers use it to
    recognise duplicates. Other messages have the number 0."""
    edition: int = 0
    """For a shout: the version of this node's guest list that the sender knew when it sent the shout. Guests that were
    added later do not get this copy, because the sender sends them a separate one. 0 means that all guests get it."""
    is_repeated: bool = False
    """Whether this copy of a shout is only for bridges. Other guests have already received the shout, or get it from
    the event for this node's program."""
    is_for_near: bool = False
    """Whether this copy of a shout is for all guests except those of bridges, which have already received it."""
    is_withheld: bool = False
    """Whether ``guest`` must not get the shout ``event``, which follows for its group; see ``guests.moves``."""


class Dispatch(Part):
    """Handlers for all commands of 36/ZRE except HELLO, PING-OK and the election messages."""

    def __init__(
        self, shared: Shared, membership: Membership, access_control: AccessControl, newest: NewestReceiver
    ) -> None:
        super().__init__(shared)
        self._membership = membership
        self._access_control = access_control
        self._newest = newest
        self.core_services: dict[int, Handler] = {}
        """Handlers of service messages that are processed here and cause no events, by service number. Services are
        functions of this package that communicate between nodes, for example the cluster clock."""
        self.service_receivers: dict[int, Callable[[PeerId, Sequence[bytes]], object]] = {}
        """Functions outside of the core that get the messages for a service; see ``pass_service``. They do not belong
        to the node's state, so the journal's checkpoints leave them out."""
        self.has_services = False
        """Whether a service (for example the cluster clock) runs at this node. Otherwise the node drops messages for
        services."""
        self.has_service_messages = False
        """Whether the new events contain messages that the program must not see, because they are for services or
        guests."""

    def handlers(self) -> Mapping[int, Handler]:
        return {
            zre.WHISPER: self._on_whisper,
            zre.SHOUT: self._on_shout,
            zre.JOIN: self._on_join,
            zre.LEAVE: self._on_leave,
            zre.PING: self._on_ping,
            zre.GOODBYE: self._on_goodbye,
        }

    def _on_whisper(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        if len(frames[1]) > HEADER_SIZE and record.extensions:
            self._on_stamped(record, frames, now)
            return
        (record.counters_if_any or record.counters).received += 1
        self.deliver_whisper(record, frames, now)

    def deliver_whisper(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Pass a whisper to the program or to its service. The content begins with ``frames[2]``."""
        if len(frames) > 3 and frames[2][:4] == MARK and is_service_message(frames[2:]):
            if frames[2][-1] not in FOR_STRANGERS and not self._directory.trust.admits_to_any(record):
                return
            if (handler := self.core_services.get(frames[2][-1])) is not None:
                handler(record, frames, now)
                return
            if (receive := self.service_receivers.get(frames[2][-1])) is not None:
                receive(record.peer, frames[3:])
                return
            if not self.has_services:
                return
            self.has_service_messages = True
        if type(frames) is LargeFrames:
            self._events.append(large_content.Whisper(record.peer, record.name, frames[2:]))
        else:
            self._events.append(new_whisper(record.peer, record.name, tuple(frames[2:])))

    def _on_stamped(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Handle a conflated message: one from a sender that skips outdated messages and sends only the newest. It
        arrives as a WHISPER with an additional ``Stamp``. If the stamp names a group, the message is delivered as a
        shout."""
        stamp, is_live = decode_extension(LiveStamp, frames[1])
        if is_live:
            self._newest.on_live(record, stamp.group)
        if not self._newest.accepts(record, stamp, now):
            record.counters.received += 1
            return
        plain = LargeFrames(frames) if type(frames) is LargeFrames else list(frames)
        plain[1] = frames[1][:HEADER_SIZE] + (zre.encode_shout(stamp.group) if stamp.group else b"")
        (self._on_shout if stamp.group else self._on_whisper)(record, plain, now)

    def pass_service(self, service: int, receive: Callable[[PeerId, Sequence[bytes]], object]) -> None:
        """Pass the messages for one service, for example the cluster clock, to a function, together with the sender of
        each message. These messages cause no events."""
        self.service_receivers[service] = receive

    def without_service_messages(self, events: list[Event]) -> list[Event]:
        """Return the new events for the program: without messages for services (such as the cluster clock) or
        guests."""
        self.has_service_messages = False
        return [event for event in events if not _is_hidden(event)]

    def _on_shout(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group = zre.decode_shout_group(frames[1])
        if not self._access_control.accepts_shout(record, group):
            self._delivery.losses.on_forbidden(record, 1)
            return
        (record.counters_if_any or record.counters).received += 1
        if type(frames) is LargeFrames:
            self._events.append(large_content.Shout(record.peer, record.name, group, frames[2:]))
        else:
            self._events.append(new_shout(record.peer, record.name, group, tuple(frames[2:])))

    def _on_join(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._membership.peer_updates.on_join(record, zre.decode_group_change(frames[1]))
        self._membership.take_subscriptions(record, zre.after_group_change(frames[1]))

    def _on_leave(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._membership.peer_updates.on_leave(record, zre.decode_group_change(frames[1]))

    def _on_ping(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._delivery.send(record, zre.PING_OK)

    def _on_goodbye(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._membership.on_goodbye(record)


def _is_hidden(event: Event | ForGuests) -> bool:
    """Whether the program must not see an event, because it is for a service (such as the cluster clock) or a guest."""
    if isinstance(event, ForGuests):
        return True
    return isinstance(event, Whisper) and is_service_message(large_content.frames_of(event))
