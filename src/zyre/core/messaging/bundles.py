"""Sends many application messages in one frame (a bundle), to peers with extensions.

A bundle has one sequence number, but the statistics count each message in it. A peer's queue accepts a bundle
completely or not at all. The high-water mark of libzmq counts a whole bundle as one message, so bundles could fill the
memory. Therefore the sender itself limits the number of unacknowledged messages (``window_of``). Peers without the
extension get the messages one by one (see ``Driver.bundle``).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import repeat
from typing import Any

from zyre import large_content
from zyre.core.admission.access import AccessControl
from zyre.core.guests.messages import GuestMessages
from zyre.core.lossless.entry import bundle_entry
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.outcome import BEST_EFFORT, Care, Outcome
from zyre.core.messaging.outgoing import Outgoing
from zyre.core.newest.sender import NewestSender
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import READY
from zyre.events import Event, Shout, Whisper, new_shout, new_whisper
from zyre.identity import PeerId
from zyre.large_content import LARGE_FROM
from zyre.payload import Join
from zyre.wire import bundle, zre
from zyre.wire.bundle import Bundle, Content

__all__ = ["Bundles", "ReceivedBundle", "expand"]


class Bundles(Part):
    """Sends and receives bundles: many messages in one frame."""

    __slots__ = (
        "_access_control",
        "_has_bundles",
        "_guests",
        "_new_events",
        "_newest",
        "_reach",
        "_outgoing",
        "_lossless",
    )

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        outgoing: Outgoing,
        access_control: AccessControl,
        guests: GuestMessages,
        newest: NewestSender,
        lossless: LosslessSender,
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        self._outgoing, self._lossless = outgoing, lossless
        self._guests = guests
        self._newest = newest
        self._new_events: list[Any] = self._events
        """The node's list of new events. Each received bundle is one ReceivedBundle in it."""
        self._access_control = access_control
        self._has_bundles = False
        """Whether the list of new events may contain a ReceivedBundle, which ``take_events`` must expand into
        events."""

    def handlers(self) -> Mapping[int, Handler]:
        return {bundle.BUNDLE: self._on_bundle}

    # -- sending several messages as one -------------------------------------------------------------------------

    def is_connected(self, peer: PeerId) -> bool:
        """Whether the peer is connected."""
        record = self._directory.by_id.get(peer)
        return record is not None and record.state is READY

    def takes(self, peer: PeerId, group: str, contents: Sequence[Content]) -> bool:
        """Whether ``bundle`` can send these messages to a peer: the peer is connected and, for messages to a ``group``,
        a member of it."""
        if (entry := self._directory.listed.get(peer)) is not None and entry.public is not None:
            return not group or group in entry.public.groups or peer in self._directory.listed_receivers(group)
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY or (group and not self._groups.reaches(record, group)):
            return False
        if record.extensions:
            return True
        return bool(contents[0]) and self._delivery.takes_series(record, len(contents))

    def bundle(
        self, peer: PeerId, group: str, contents: Sequence[Content], join: Join = b"".join, care: Care = BEST_EFFORT
    ) -> Outcome:
        """Send messages to a peer: whispers (messages to one peer) or, with a ``group``, shouts to that group. They are
        sent as one frame if the peer supports that. The caller must have checked with ``takes`` that the peer can get
        them. All messages must have equal numbers of frames."""
        record = self._reach.receiver(peer)
        if record is None or (group and not self._groups.reaches(record, group)):
            self._counters.dropped["absent"] += len(contents)
            self._counters.ledger.refuse(len(contents))
            self._delivery.losses.skip_listed(peer, len(contents))
            return Outcome.ABSENT
        if self._newest.takes(peer, group, contents):
            return Outcome.SENT
        if self._outgoing.is_numbered(peer, group, care):
            return self._lossless.post(record, bundle_entry(group, contents, join), care)
        if record.extensions:
            fields, body = bundle.encode_bundle(group, contents, join)
            return self._delivery.offer_bundle(record, len(contents), fields, body)
        message_id, fields = (zre.SHOUT, zre.encode_shout(group)) if group else (zre.WHISPER, b"")
        return self._delivery.offer_series(record, message_id, fields, contents)

    def members(self, group: str, contents: Sequence[Content] = ()) -> tuple[tuple[PeerId, ...], tuple[PeerId, ...]]:
        """Divide the receivers of a group's shouts into those that support bundles (many messages in one frame), and
        all others.

        The others include nodes that are not members themselves, but get the shouts for their guests, such as browser
        pages.
        """
        members = self._groups.receivers(group, contents)
        able = tuple(peer for peer, record in members.items() if record.extensions)
        able += self._directory.listed_receivers(group, contents)
        others = (peer for peer, record in members.items() if not record.extensions)
        return able, (*others, *self._guests.gateways(group, contents))

    def shout_bundle(
        self, group: str, contents: Sequence[Content], join: Join = b"".join, care: Care = BEST_EFFORT
    ) -> tuple[int, tuple[PeerId, ...]]:
        """Send shouts as one frame to each member that supports bundles. Returns the number of members that get them,
        and the members with full queues."""
        if self._outgoing.care_for_shouts(care):
            entry, members = bundle_entry(group, contents, join), self._groups.receivers(group, contents).values()
            sent, blocked = self._outgoing.post_to_members(entry, contents, members, care)
        else:
            sent, blocked = self._outgoing.relay(group, contents, partial(self._shout_to_connected, join))
        return sent, tuple(blocked)

    def _shout_to_connected(self, join: Join, group: str, contents: Sequence[Content]) -> tuple[int, list[PeerId]]:
        fields, body = bundle.encode_bundle(group, contents, join)
        sent, blocked = 0, []
        for record in self._groups.receivers(group, contents).values():
            if record.extensions:
                is_held = self._newest.takes(record.peer, group, contents)
                outcome = Outcome.SENT if is_held else self._delivery.offer_bundle(record, len(contents), fields, body)
                sent += outcome is Outcome.SENT
                if outcome is Outcome.BLOCKED:
                    blocked.append(record.peer)
        return sent, blocked

    # -- receiving several messages as one -----------------------------------------------------------------------

    def _on_bundle(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        found = bundle.decode_bundle(frames[1], frames[2:])
        if self.deliver(record, found):
            record.counters.received += found.messages
        else:
            self._delivery.losses.on_forbidden(record, found.messages)

    def deliver(self, record: PeerRecord, found: Bundle) -> bool:
        """Pass a bundle to the program. Returns False if the peer may not shout to its group."""
        if found.group and not self._access_control.accepts_shout(record, found.group):
            return False
        self._new_events.append(ReceivedBundle(record.peer, record.name, found))
        self._has_bundles = True
        return True

    def take_unexpanded(self) -> list[Any]:
        """Remove and return all new events. Messages that have arrived together in one frame are one ReceivedBundle."""
        taken = self._new_events[:]
        self._new_events.clear()
        return taken

    def take_events(self) -> list[Event]:
        """Remove and return all new events. Messages that have arrived together in one frame (a bundle) are separate
        events."""
        taken = self.take_unexpanded()
        if self._has_bundles:
            self._has_bundles = False
            return expand(taken)
        return taken


class ReceivedBundle:
    """The messages of a received bundle, a frame with many messages.

    Their events are created only when the application reaches the bundle. This saves a quarter of the receiver's
    processor time: the events are still in the processor's cache, and most are deleted before the garbage collector
    sees them.
    """

    __slots__ = ("_events", "bundle", "name", "peer")

    def __init__(self, peer: PeerId, name: str, bundle: Bundle) -> None:
        self.peer = peer
        self.name = name
        self.bundle = bundle
        self._events: list[Event] | None = None
        """Kept if a subscriber has needed them, because the node's own reader needs them next."""

    @property
    def messages(self) -> int:
        """Number of messages in the bundle, a frame with many messages."""
        return self.bundle.messages

    @property
    def frames(self) -> int:
        return self.bundle.messages * self.bundle.frames

    @property
    def size_bytes(self) -> int:
        return len(self.bundle.body)

    def may_contain(self, part: bytes) -> bool:
        """False if no message has these bytes. This is much quicker than a look at each message."""
        return self.bundle.has_views or part in self.bundle.body

    def open(self) -> tuple[Iterator[Event], Iterator[object]]:
        """Return two iterators. The first yields the events. The second tells, through its length hint, how many events
        remain.

        Several threads may use the iterators at once. Both are implemented in C, so unlike generators they never raise
        "generator already executing".
        """
        if self.bundle.has_views:
            # Pop each event off the list as it is read. A large event stores the copy of its content that the program
            # asks for, and the list would keep all these copies alive.
            left = repeat(self._large_events()[::-1], self.bundle.messages)
            return map(list.pop, left), left
        events = iter(self._events or self._small_events())
        return events, events

    def _small_events(self) -> list[Event]:
        peer, name, group = repeat(self.peer), repeat(self.name), self.bundle.group
        if group:
            return list(map(new_shout, peer, name, repeat(group), self.bundle.contents()))
        return list(map(new_whisper, peer, name, self.bundle.contents()))

    def _large_events(self) -> list[Event]:
        """Create the events of a bundle that has large messages, which refer to the receive buffer through memoryviews.
        Small messages are copied to ``bytes``, so that they do not keep that large buffer alive."""
        peer, name, group = self.peer, self.name, self.bundle.group
        blank, kind = (_BlankLargeShout, large_content.Shout) if group else (_BlankLargeWhisper, large_content.Whisper)
        events: list[Event] = []
        for views in self.bundle.contents():
            if len(views[-1]) < LARGE_FROM and max(map(len, views)) < LARGE_FROM:
                content = tuple(map(bytes, views))
                events.append(Shout(peer, name, group, content) if group else Whisper(peer, name, content))
                continue
            event = blank()
            event.peer, event.name, event.frames = peer, name, [*views]
            if group:
                event.group = group
            event.__class__ = kind
            events.append(event)
        return events

    def all_events(self) -> list[Event]:
        if self.bundle.has_views:
            return self._large_events()
        self._events = self._events or self._small_events()
        return self._events

    def __iter__(self) -> Iterator[Event]:
        """Iterate over the events in one thread. They are created only when the first one is needed."""
        yield from self.open()[0]

    def __length_hint__(self) -> int:
        return self.bundle.messages


def _blank_of(kind: type) -> type:
    """Return a subclass of an immutable event class that takes no constructor arguments and lets its fields be set. The
    caller fills in an instance, and then changes its ``__class__`` to ``kind``."""
    plain = {name: vars(object)[name] for name in ("__init__", "__setattr__", "__delattr__")}
    return type(f"Blank{kind.__name__}", (kind,), {"__slots__": (), **plain})


_BlankLargeWhisper, _BlankLargeShout = map(_blank_of, large_content.LARGE)


def expand(items: Iterable[Any], only_whispers: bool = False) -> list[Event]:
    """Replace each ReceivedBundle in a list of events by the events of its messages."""
    events: list[Event] = []
    for item in items:
        if type(item) is ReceivedBundle and not (only_whispers and item.bundle.group):
            events += item.all_events()
        else:
            events.append(item)
    return events
