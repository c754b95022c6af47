"""Tells a paused subscriber that its publisher has stopped before it could deliver its last shouts.

By then, the publisher has closed its connections to the subscriber, and a paused process cannot complete the handshake
of a new one. But its kernel still queues beacons. So the publisher broadcasts the position up to which each
subscription should have received the stream; see ``wire.discovery.tail_notice``.

The publisher cannot know what waits in the subscriber's sockets. So the subscriber compares the positions itself, when
it removes the publisher and no more messages can arrive.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from zyre.core.guests.entries import read_label
from zyre.core.guests.table import GuestTable
from zyre.core.lossless.receiver import LosslessReceiver
from zyre.core.lossless.sender import LosslessSender
from zyre.core.part import Part, Shared
from zyre.core.peers.followers import Subscription, read_patterns
from zyre.core.peers.pattern_index import PatternIndex
from zyre.core.peers.peer import PeerRecord
from zyre.events import Exit, Gap
from zyre.identity import PeerId
from zyre.wire.discovery.tail_notice import TailNotice, pair_of, read_notice, tag_of
from zyre.wire.lossless import ANY_GROUP

__all__ = ["Tails"]

#: A node that ends sends at most this many notices, or one for each subscriber that needs one. Each is a broadcast,
#: which takes the airtime of the whole room.
_NOTICE_BUDGET: Final = 16
#: Maximum number of notices, and of removed peers, that a node remembers. A socket holds about as many beacons.
_MAX_REMEMBERED: Final = 256


class _Publisher(NamedTuple):
    peer: PeerId
    name: str
    pair: bytes


class Tails(Part):
    """Creates the notices for the end of this node, and turns those of other nodes into Gap events."""

    def __init__(self, shared: Shared, sender: LosslessSender, receiver: LosslessReceiver, guests: GuestTable) -> None:
        super().__init__(shared)
        self._process = shared.profile.identity, shared.profile.incarnation
        self._sender, self._receiver, self._guests = sender, receiver, guests
        self._notices: deque[TailNotice] = deque(maxlen=_MAX_REMEMBERED)
        """The latest notices, for any node. A beacon can arrive twice, and is kept once."""
        self._removed: dict[bytes, _Publisher] = {}
        """The peers that were removed last, by the tag of their notices."""

    # -- the end of this node --------------------------------------------------------------------------------------

    def notices(self) -> list[TailNotice]:
        """The notices for the peers that may lack shouts. Those that have vanished last come first."""
        sender = self._sender
        present = (peer for peer in sender.waiting() if peer not in sender.absent.peers)
        chosen = [(peer, tail) for peer in (*present, *reversed(sender.absent.peers)) if (tail := self._tail_of(peer))]
        budget = max(_NOTICE_BUDGET, len(chosen))
        notices: list[TailNotice] = []
        for index, (peer, tail) in enumerate(chosen):
            notices += self._notices_for(peer, tail, (budget - len(notices)) // (len(chosen) - index))
        return notices

    def _tail_of(self, peer: PeerId) -> list[tuple[str, int]]:
        """The groups in which a peer may lack shouts, each with the position that it must have reached."""
        tail = self._sender.tail_of(peer).items()
        return [(group, position) for label, position in tail if (group := read_label(label).group)]

    def _notices_for(self, peer: PeerId, tail: list[tuple[str, int]], limit: int) -> list[TailNotice]:
        stream, absentee = self._sender.streams.get(peer), self._sender.absent.peers.get(peer)
        groups: Collection[str] = ()
        if absentee is not None:
            incarnation, groups, patterns = absentee.incarnation, absentee.groups, absentee.patterns
        else:
            incarnation, patterns = self._sender.streams[peer].incarnation, self._groups.followers.by_id.get(peer)
            groups = () if (record := self._directory.by_id.get(peer)) is None else record.groups
        index, positions = PatternIndex(_patterns_in(patterns)), dict[str, int]()
        for group, position in tail:
            matching = [] if group == ANY_GROUP else index.matching(group)
            for name in (group, *matching) if group in groups or not matching else matching:
                positions[name] = max(position, positions.get(name, 0))
        if len(positions) > limit:
            positions = {ANY_GROUP: max(positions.values())}
        pair, id = pair_of(*self._process, peer, incarnation), 0 if stream is None else stream.id
        return [TailNotice(tag_of(pair), tag_of(pair, name), id, position) for name, position in positions.items()]

    # -- the ends of other nodes -----------------------------------------------------------------------------------

    def on_goodbye_beacon(self, uuid: PeerId) -> None:
        if (notice := read_notice(uuid)) is not None and notice not in self._notices:
            self._notices.append(notice)
            if (publisher := self._removed.get(notice.pair)) is not None:
                self._report(publisher, [notice], len(self._events))

    def left(self, record: PeerRecord) -> None:
        if not (record.extensions and record.incarnation):
            return
        publisher = _Publisher(record.peer, record.name, pair_of(record.peer, record.incarnation, *self._process))
        self._removed.pop(tag := tag_of(publisher.pair), None)
        self._removed[tag] = publisher
        if len(self._removed) > _MAX_REMEMBERED:
            del self._removed[next(iter(self._removed))]
        if notices := [notice for notice in self._notices if notice.pair == tag]:
            exits = (at for at, event in enumerate(self._events) if type(event) is Exit and event.peer == record.peer)
            self._report(publisher, notices, max(exits, default=len(self._events)))

    def disconnected(self, record: PeerRecord) -> None:
        """A member of a large cluster stays present without its connection."""

    def _report(self, publisher: _Publisher, notices: list[TailNotice], at: int) -> None:
        """Insert a Gap into the new events, if this node has missed shouts."""
        position = self._receiver.position_of(publisher.peer)
        if tags := {notice.subscription for notice in notices if not notice.is_reached(*position)}:
            names = [name for name in dict.fromkeys(self._subscriptions()) if tag_of(publisher.pair, name) in tags]
            if names:
                self._events.insert(at, Gap(publisher.peer, publisher.name, 1, tuple((name, 0) for name in names)))

    def _subscriptions(self) -> Iterator[str]:
        """The groups and patterns of this node and of its guests."""
        yield from (ANY_GROUP, *self._groups.own)
        for patterns in self._groups.own_patterns.by_id.values():
            yield from _patterns_in(patterns)
        for guest in self._guests.of(self._process[0]).values():
            yield from (*sorted(guest.groups), *_patterns_in(self._guests.followers.by_id.get(guest.peer)))


def _patterns_in(subscription: Subscription | None) -> tuple[str, ...]:
    return () if subscription is None else read_patterns(subscription.text) or ()
