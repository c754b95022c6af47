"""Passes shouts on to the members of a large group, so that the sender needs no connection to each.

Members that are connected to the sender get a shout from it, as in a small cluster. The others get a numbered copy
along the tree of the cluster. Every node stores the copies for a while, and tells its neighbours which it has. A node
that lacks one fetches it. If no neighbour has it any more, the program gets a Gap event.

When the sender later connects to a member, it holds its messages back until the member has all earlier copies. So a
whisper does not overtake a shout. If a connection ends, the member takes the shouts that were lost on it from its
copies.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final

from zyre.core.messaging.gaps import Gaps
from zyre.core.messaging.outgoing import ShoutToConnected
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.entry import Entry, entries_of
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.link import Link
from zyre.core.overlay.stream import Stream, stream_of
from zyre.core.overlay.table import Table
from zyre.core.part import Component, Handler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, READY
from zyre.core.timers import NEVER
from zyre.events import Event, Gap, new_shout
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.wire import relay
from zyre.wire.bundle import Content
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.gaps import EXTENSION as GAPS
from zyre.wire.relay import Begin, Fetch, Heads, Position, Relayed
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Relay"]

#: A sender connects to up to this many members of a group, or ``Limits.mesh``. With more, a shout to them is relayed.
_DIRECT_MEMBERS: Final = 32
#: Larger shouts are not relayed, because a few would fill the store of every node. They are sent to each member.
_LARGEST: Final = 1 << 20
#: Seconds for which a node stores a copy: longer than a peer may be silent without being gone.
_STORED: Final = 60.0
#: Seconds for which a node remembers its position in the stream of an absent sender, so that it delivers no copy twice.
_REMEMBERED: Final = 600.0
#: Memory of a stored copy besides its content, in bytes.
_OVERHEAD: Final = 256
#: Largest number of copies, and of their bytes, in the answer to one FETCH. They must fit into the queue of a link.
_ANSWER, _ANSWER_BYTES = 256, 1 << 20
#: Small copies are decoded once for all nodes of a process.
_LONGEST_CACHED: Final = 4096
#: A new node gets the ages of the last shouts that are older than it by these seconds. The first one that covers the
#: delay of question and answer is its proof.
_MARGINS: Final = (0.005, 0.03, 0.2, 1.0, 5.0)
#: Nodes without the extension ``gaps`` measure ages in steps of up to this share of ``Timing.ask``.
_STEP: Final = 0.5
_LONGEST_MILLISECONDS: Final = (1 << 32) - 1


@lru_cache(maxsize=64)
def _decode_cached(fields: bytes) -> Relayed:
    return decode_extension(Relayed, bytes(HEADER_SIZE) + fields)


def _decode(fields: bytes) -> Relayed:
    return (_decode_cached if len(fields) <= _LONGEST_CACHED else _decode_cached.__wrapped__)(fields)


def _milliseconds(seconds: float) -> int:
    return max(0, int(1000 * seconds))


class Relay(Component):
    """Sends, passes on and delivers relayed shouts."""

    table: Table
    connections: Connections
    exchange: Exchange

    def __init__(self, shared: Shared, gaps: Gaps) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._own, self._timing = profile.identity.octets, profile.config.timing
        self._name = stream_of(profile.identity, profile.incarnation)
        self._most_bytes, self._most_streams = profile.config.limits.link_bytes // 2, profile.config.limits.members
        self._gaps, self._absences, gaps.recover = gaps, gaps.absences, self.recover
        self._has_gaps = GAPS in profile.extensions
        self._most_direct = min(_DIRECT_MEMBERS, profile.config.limits.mesh) if self._has_gaps else _DIRECT_MEMBERS
        self.started_at = self._swept_at = 0.0
        self.now = 0.0
        """The time of the present shout of this node."""
        self._streams: dict[bytes, Stream] = {}
        """In the order of their last progress."""
        self._behind: dict[bytes, Stream] = {}
        self._stored: deque[tuple[float, Stream, int]] = deque()
        self._bytes = 0
        self._serial = 0
        """Counts the progress of all streams. A link's ``heads_told`` is the value at its last HEADS."""
        self._sent, self._sent_at, self._sent_version = 0, -NEVER, 0

    def handlers(self) -> Mapping[int, Handler]:
        return {
            relay.RELAYED: self._on_relayed,
            relay.HEADS: self._on_heads,
            relay.FETCH: self._on_fetch,
            relay.BEGIN: self._on_begin,
            relay.AFTER: self._on_after,
            relay.REACHED: self._on_reached,
        }

    @property
    def is_busy(self) -> bool:
        """Whether this node waits for missing shouts."""
        return bool(self._behind)

    # -- this node's shouts --------------------------------------------------------------------------------------

    @property
    def recent(self) -> int:
        """Number of this node's last relayed shout, if other nodes may still wait for it; otherwise 0."""
        return self._sent if self.table.lived < self._sent_at + _STORED else 0

    def shout(self, group: str, contents: Sequence[Content], serve: ShoutToConnected) -> tuple[int, list[PeerId]]:
        """Send shouts to all members of a group. Returns how many get them, and the members with full queues."""
        if not (self._directory.listed or self.connections.links or group in self._absences.groups):
            return serve(group, contents)
        listed = self._directory.listed_in(group)
        if not self._is_relayed(group, len(listed), contents):
            self._connect_to(listed, len(contents))
            self._absences.miss(group, len(contents))
            return serve(group, contents)
        accepted = self._gaps.accepted
        before = [(link.record, accepted(link.record)) for link in self.connections.links.values()]
        sent, blocked = serve(group, contents)
        # Also peers outside of the group: if one has just joined, the next shout could overtake this copy.
        places = {record.peer.octets: count + 1 if accepted(record) > count else 0 for record, count in before}
        self._publish(group, contents, places, self.now)
        self._counters.ledger.relay(len(listed) * len(contents))
        return sent + len(listed), blocked

    def _is_relayed(self, group: str, members: int, contents: Sequence[Content]) -> bool:
        if self.table.lived < self.table.doubted_at + _STORED:  # members behind a cut can fetch the copies later
            records = (one for one in self._groups.connected(group).values() if one.overlay is not None)
            members += self._absences.members(group) + sum(
                one.awaits_hello or one.phase is not ALIVE for one in records
            )
        return members > self._most_direct and max(sum(map(len, content)) for content in contents) <= _LARGEST

    def _connect_to(self, peers: Sequence[PeerId], shouts: int) -> None:
        for peer in peers:
            if self.connections.reach(peer) is None:
                self._counters.dropped["absent"] += shouts
                self._counters.ledger.refuse(shouts)
                self._gaps.skip_listed(peer, shouts)

    def _publish(self, group: str, contents: Sequence[Content], places: Mapping[bytes, int], now: float) -> None:
        """Add a copy to this node's stream. ``places`` has the served peers; see ``Relayed``."""
        own, follows = self.exchange.own_entry(), bool(self.recent)
        entry = b"" if follows and own.version == self._sent_version else own.octets
        self._sent, self._sent_at, self._sent_version = self._sent + 1, self.table.lived, own.version
        frames = tuple(tuple(map(bytes, content)) for content in contents)
        shouts = self._name, self._sent, follows, group, b"".join(places), entry, frames
        fields = encode_extension(Relayed(*shouts, tuple(places.values()), self._gaps.take_totals()))
        stream = self._streams.get(self._name) or Stream(self._name, self.table.lived)
        self._store(stream, self._sent, fields, now)
        stream.head, stream.next = self._sent, self._sent + 1
        self._on_progress(self._name, stream)
        self._pass_on(fields, self.connections.active, None)

    def hold_until_reached(self, link: Link, now: float) -> None:
        """Let messages to a newly connected member wait until it has this node's relayed shouts."""
        link.after = self._sent if GAPS in link.record.extensions else self.recent
        if link.after:
            self.connections.hold_if_free(link)
            self.connections.send(link, relay.AFTER, encode_extension(Position(self._name, link.after)))
        self.connections.release(link, now)

    def _on_reached(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        link = record.overlay
        if link is not None and link.after and decode_extension(Position, frames[1]).number >= link.after:
            link.after = 0
            self.connections.release(link, now)

    # -- copies ----------------------------------------------------------------------------------------------------

    def _pass_on(self, fields: bytes, links: Sequence[Link], source: Link | None) -> None:
        for link in links:
            record = link.record
            # A neighbour with a full queue fetches the copy later.
            if link is not source and not record.awaits_hello and (record.on_hold or not record.blocked):
                self.connections.send(link, relay.RELAYED, fields)

    def _store(self, stream: Stream, number: int, fields: bytes, now: float) -> None:
        stream.copies[number] = now, fields
        self._stored.append((self.table.lived, stream, number))
        self._bytes += len(fields) + _OVERHEAD
        while self._bytes > self._most_bytes and len(self._stored) > 1:
            self._drop_oldest()

    def _drop_oldest(self) -> None:
        _, stream, number = self._stored.popleft()
        at, fields = stream.copies.pop(number)
        stream.mark(number, at)
        self._bytes -= len(fields) + _OVERHEAD

    def _stream(self, name: bytes, head: int, source: PeerId) -> Stream | None:
        """The stream of another node, of which ``source`` has the shout with the number ``head``."""
        stream = self._streams.get(name)
        if name == self._name or (stream is None and len(self._streams) >= self._most_streams):
            return None
        if stream is None:
            stream = self._streams[name] = Stream(name, self.table.lived)
        if head >= stream.next:
            if name not in self._behind:
                self._behind[name], stream.moved_at = stream, self.table.lived
            stream.head, stream.source = max(stream.head, head), source
        return stream

    def _on_relayed(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        fields = frames[1][HEADER_SIZE:]
        copy = _decode(fields)
        stream = None if record.overlay is None else self._stream(copy.stream, copy.number, record.peer)
        if stream is None or copy.number < max(1, stream.next) or copy.number in stream.copies:
            return
        if copy.entry:
            entries_of((copy.entry,), self.table.extensions)  # refuse a damaged copy before it is passed on
        self._pass_on(fields, self.exchange.tree(), record.overlay)
        self._store(stream, copy.number, fields, now)
        if not stream.next and not copy.follows and self._trusts_pause(stream, now):
            stream.note_older(copy.number - 1, min(now - _STORED, self.started_at))
        self._deliver(copy.stream, stream, now)
        first, attempts = stream.asked
        if copy.stream in self._behind and (not attempts or stream.next >= first + _ANSWER):
            self._fetch(copy.stream, stream, now)

    def _trusts_pause(self, stream: Stream, now: float) -> bool:
        """Whether the shouts before a pause of their sender count as older than this node. Nodes without the extension
        ``gaps`` forget them, so there may be no proof."""
        sender = self._sender_of(stream)
        is_provable = self._has_gaps and (sender is None or GAPS in sender.extensions)
        return now < self.started_at + _STORED or not is_provable

    def _deliver(self, name: bytes, stream: Stream, now: float) -> None:
        """Deliver the copies that are next in order."""
        if not stream.next and stream.can_begin():
            stream.next = stream.older + 1
            self._on_progress(name, stream)
        while (stored := stream.copies.get(stream.next)) is not None:
            copy = _decode(stored[1])
            if copy.entry:
                self.exchange.spread(self.table.merge(entries_of((copy.entry,), self.table.extensions)), now)
            sender = self._sender_of(stream)
            if sender is None:
                break  # its entry is still on the way
            if copy.totals:
                self._take_totals(stream, sender, copy, now)
            if self._index_in(copy.served) is None:
                self._events += self._events_of(stream, sender, copy)
            stream.next += 1
            self._on_progress(name, stream)
        self._settle(name, stream)

    def _events_of(self, stream: Stream, sender: Peer, copy: Relayed) -> list[Event]:
        if copy.group not in self._groups.own:
            return []
        stream.shown = copy.number
        return [new_shout(stream.peer, sender.name, copy.group, content) for content in copy.contents]

    def _index_in(self, served: bytes) -> int | None:
        """The position of this node among the served peers of a copy."""
        size = len(self._own)
        starts = range(0, len(served), size) if self._own in served else ()
        return next((at // size for at in starts if served.startswith(self._own, at)), None)

    def _sender_of(self, stream: Stream) -> Peer | None:
        """The sender of a stream; None if that process is not present."""
        entry = self._directory.listed.get(stream.peer)
        if entry is not None:
            return entry.public if entry.incarnation == stream.incarnation else None
        record = self._directory.by_id.get(stream.peer)
        is_here = record is not None and record.state is READY and record.incarnation == stream.incarnation
        return record.to_public() if record is not None and is_here else None

    def _take_totals(self, stream: Stream, sender: Peer, copy: Relayed, now: float) -> None:
        lacks_some = self._gaps.on_relayed_totals(stream.peer, sender.name, stream.incarnation, copy.totals)
        link = self.connections.links.get(stream.peer)
        if lacks_some and link is not None and stream.owed < copy.number:  # otherwise the connection is a later one
            self.connections.ignore_rest(link, now)

    def recover(self, peer: PeerId, incarnation: int, lost: range) -> Iterator[tuple[int, list[Event]]]:
        """Find copies of shouts that were lost on a connection. ``lost`` has their positions among all messages of the
        sender to this node. Yields the position and the events of each copy."""
        stream = self._streams.get(stream_of(peer, incarnation))
        if stream is None or (sender := self._sender_of(stream)) is None:
            return
        for number in sorted(number for number in stream.copies if stream.shown < number < stream.next):
            copy = _decode(stream.copies[number][1])
            index = self._index_in(copy.served)
            if index is not None and index < len(copy.places) and copy.places[index] in lost:
                yield copy.places[index], self._events_of(stream, sender, copy)

    def _on_progress(self, name: bytes, stream: Stream) -> None:
        self._serial += 1
        stream.serial, stream.moved_at = self._serial, self.table.lived
        self._streams.pop(name, None)
        self._streams[name] = stream

    def _settle(self, name: bytes, stream: Stream) -> None:
        if stream.next > stream.head:
            self._behind.pop(name, None)
            stream.asked = 0, 0
        link = self.connections.links.get(stream.peer)
        if link is not None and 0 < stream.owed < stream.next:
            self.connections.send(link, relay.REACHED, encode_extension(Position(name, stream.next - 1)))
            stream.owed = 0

    # -- missing copies --------------------------------------------------------------------------------------------

    def is_awaited(self, farewell: Entry) -> bool:
        """Whether a listed member that has left has sent shouts that this node lacks."""
        entry = self._directory.listed.get(farewell.peer)
        if entry is None:
            return False
        stream = self._stream(stream_of(entry.peer, entry.incarnation), farewell.shouts, entry.peer)
        return stream is not None and stream.next <= farewell.shouts

    def look(self, now: float) -> None:
        """Tell neighbours which copies this node has, fetch missing ones, and forget old ones."""
        lived = self.table.lived
        while self._stored and lived >= self._stored[0][0] + _STORED:
            self._drop_oldest()
        if lived >= self._swept_at + _STORED:
            self._forget_absent_senders()
        if any(map(self.table.is_alive, self._gaps.unreached())):
            self._publish("", (), {}, now)
        for link in self.connections.links.values() if self._serial else ():
            if link.after:
                self.connections.send(link, relay.AFTER, encode_extension(Position(self._name, link.after)))
            lacks_heads = link.heads_told != self._serial and link.is_active and not link.record.awaits_hello
            if lacks_heads and (link.sent_at == now or now >= link.heads_at + self._timing.ask):
                self._send_heads(link, now)
        for name, stream in list(self._behind.items()):
            self._deliver(name, stream, now)
            if name in self._behind and lived >= stream.moved_at + self._timing.evasive:
                self._give_up(name, stream, now)
            elif name in self._behind and (stream.asked[1] or lived > stream.moved_at):
                self._fetch(name, stream, now)

    def _forget_absent_senders(self) -> None:
        self._swept_at = lived = self.table.lived
        for name, stream in list(self._streams.items()):
            if lived >= stream.moved_at + _REMEMBERED and not self._is_running(name, stream):
                del self._streams[name]

    def _is_running(self, name: bytes, stream: Stream) -> bool:
        return name == self._name or self._sender_of(stream) is not None

    def _send_heads(self, link: Link, now: float) -> None:
        """Also tell of shouts without a copy: the neighbour may have missed the last ones before a long silence."""
        positions, ages, wants_all = [], [], GAPS in link.record.extensions
        for name in reversed(self._streams):
            stream = self._streams[name]
            if 0 < stream.serial <= link.heads_told:
                break
            if stream.serial and (stream.copies or (wants_all and self._is_running(name, stream))):
                positions.append(Position(name, stream.next - 1))
                ages.append(_milliseconds(stream.age_of(stream.next - 1, now)))
        link.heads_told, link.heads_at = self._serial, now
        if positions:
            self.connections.send(link, relay.HEADS, encode_extension(Heads(tuple(positions), tuple(ages))))

    def _on_heads(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        positions, ages = decode_extension(Heads, frames[1])
        for index, (name, number) in enumerate(positions) if record.overlay is not None else ():
            stream = self._stream(name, number, record.peer)
            if stream is not None and not stream.next and index < len(ages):
                self._take_ages(name, stream, ((number, ages[index]),), now)
            if stream is not None and name in self._behind and not stream.asked[1]:
                self._fetch(name, stream, now)

    def _take_ages(self, name: bytes, stream: Stream, ages: Sequence[tuple[int, int]], now: float) -> None:
        for number, milliseconds in sorted(ages):
            if (at := now - milliseconds / 1000) <= self.started_at:
                stream.note_older(number, at)
        self._deliver(name, stream, now)

    def _on_after(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, number = decode_extension(Position, frames[1])
        is_own = record.overlay is not None and name == stream_of(record.peer, record.incarnation)
        stream = self._stream(name, number, record.peer) if is_own else None
        if stream is None:
            self._delivery.send_past(record, relay.REACHED, frames[1][HEADER_SIZE:])
            return
        stream.owed = number
        self._settle(name, stream)
        if stream.owed:
            self._fetch(name, stream, now)

    def _fetch(self, name: bytes, stream: Stream, now: float) -> None:
        """Ask for missing copies: the neighbour that has announced them, and then all others in turn."""
        first, attempts = stream.asked
        attempts = attempts if first == stream.next else 0
        stream.asked = stream.next, attempts + 1
        link = None if stream.source is None or attempts % 2 else self.connections.links.get(stream.source)
        able = [one for one in self.connections.active if not one.record.awaits_hello]
        if link is None and able:
            link = able[attempts // 2 % len(able)]
        if link is not None and stream.next not in stream.copies:
            milliseconds = min(_milliseconds(now - self.started_at), _LONGEST_MILLISECONDS)
            self.connections.send(link, relay.FETCH, encode_extension(Fetch(name, stream.next, milliseconds)))

    def _on_fetch(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, first, milliseconds = decode_extension(Fetch, frames[1])
        stream, link = self._streams.get(name), record.overlay
        if stream is None or link is None or not stream.next:
            return
        if not first:
            begin = self._beginning(name, stream, now - milliseconds / 1000, now)
            self.connections.send(link, relay.BEGIN, encode_extension(begin))
            if GAPS in record.extensions:
                return  # the peer chooses a number, and asks again
            first = begin.number
        room = _ANSWER_BYTES
        for number in sorted(number for number in stream.copies if number >= first)[:_ANSWER]:
            if room > 0:
                room -= len(stream.copies[number][1])
                self._pass_on(stream.copies[number][1], (link,), None)

    def _beginning(self, name: bytes, stream: Stream, started_at: float, now: float) -> Begin:
        """Where a stream begins for a node that has started at this time, or a little earlier."""
        last, _ = stream.last_before(started_at - self._timing.ping - _STEP * self._timing.ask)
        known = (stream.last_before(started_at - margin) for margin in _MARGINS)
        ages = tuple((number, _milliseconds(now - at)) for number, at in known)
        return Begin(name, max(last, stream.older) + 1, ages)

    def _on_begin(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, number, ages = decode_extension(Begin, frames[1])
        stream, link = self._behind.get(name), record.overlay
        if stream is None or link is None or stream.next:
            return
        if GAPS in record.extensions:
            self._take_ages(name, stream, ages, now)
            if name in self._behind:
                first = stream.next or stream.older + 1
                self.connections.send(link, relay.FETCH, encode_extension(Fetch(name, first, 0)))
            return
        first = max(1, min(number, min(stream.copies, default=number)))
        stream.note_older(first - 1, self.started_at)
        stream.next, stream.asked = first, (first, 1)
        self._deliver(name, stream, now)

    def _give_up(self, name: bytes, stream: Stream, now: float) -> None:
        """Skip the shouts that no neighbour has sent, and tell the program how many they are."""
        stream.next = stream.next or stream.older + 1
        for number in [*sorted(stream.copies), stream.head + 1]:
            if stream.next < number and (sender := self._sender_of(stream)) is not None:
                self._counters.missed += number - stream.next
                self._events.append(Gap(stream.peer, sender.name, number - stream.next))
            stream.next = max(stream.next, number)
            self._deliver(name, stream, now)
        if stream.head not in stream.copies:
            stream.mark(stream.head, now)
        self._on_progress(name, stream)
