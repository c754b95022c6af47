"""Passes shouts on to the members of a large group, so that the sender needs no connection to each.

Members that are connected to the sender get a shout from it, as in a small cluster. The others get a numbered copy
along the tree of the cluster. Every node stores the copies for a while, and tells its neighbours which it has. A node
that lacks one fetches it. If no neighbour has it any more, the program gets a Gap event.

When the sender later connects to a member, it holds its messages back until the member has all earlier copies. So a
whisper does not overtake a shout.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

from zyre.core.overlay.connections import Connections
from zyre.core.overlay.entry import Entry, entries_of
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.link import Link
from zyre.core.overlay.table import Table
from zyre.core.part import Component, Handler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.events import Gap, new_shout
from zyre.identity import PeerId
from zyre.wire import relay
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.relay import Fetch, Heads, Position, Relayed
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Relay", "stream_of"]

#: A sender connects to up to this many members of a group. With more, a shout to them is relayed.
_DIRECT_MEMBERS: Final = 32
#: Larger shouts are not relayed, because a few would fill the store of every node. They are sent to each member.
_LARGEST: Final = 1 << 20
#: Seconds for which a node stores a copy: longer than a peer may be silent without being gone.
_STORED: Final = 60.0
#: Seconds for which a node remembers its position in a stream, so that it delivers no copy twice.
_REMEMBERED: Final = 600.0
#: Memory of a stored copy besides its content, in bytes.
_OVERHEAD: Final = 256
#: Largest number of copies, and of their bytes, in the answer to one FETCH. They must fit into the queue of a link.
_ANSWER, _ANSWER_BYTES = 256, 1 << 20
#: Small copies are decoded once for all nodes of a process.
_LONGEST_CACHED: Final = 4096


def stream_of(peer: PeerId, incarnation: int) -> bytes:
    return peer.octets + incarnation.to_bytes(8)


@lru_cache(maxsize=64)
def _decode_cached(fields: bytes) -> Relayed:
    return decode_extension(Relayed, bytes(HEADER_SIZE) + fields)


def _decode(fields: bytes) -> Relayed:
    return (_decode_cached if len(fields) <= _LONGEST_CACHED else _decode_cached.__wrapped__)(fields)


class Stream:
    """The relayed shouts of one process. Times are those of ``Table.lived``."""

    __slots__ = (
        "asked", "began", "copies", "dropped_at", "head", "incarnation", "moved_at", "next", "owed", "peer", "serial",
        "source",
    )  # fmt: skip

    def __init__(self, name: bytes, lived: float) -> None:
        self.peer, self.incarnation = PeerId.parse(name[:16]), int.from_bytes(name[16:])
        self.next = 0
        """Number of the next shout to deliver; 0 until it is known where the stream begins for this node."""
        self.head = 0
        """Highest number that is known to exist."""
        self.copies: dict[int, tuple[float, bytes]] = {}
        self.began = (0, -NEVER)
        """Number and time of the first copy after a pause of the sender."""
        self.dropped_at = -NEVER
        """The time of the latest copy that is not stored any more."""
        self.moved_at = lived
        """When this node last had all shouts, or delivered one."""
        self.serial = 0
        self.source: PeerId | None = None
        """A neighbour that has the missing shouts."""
        self.asked = (0, 0)
        """The number with which the last FETCH began, and how often it was sent."""
        self.owed = 0
        """The sender waits until this node has its shouts up to this number; 0 if it does not wait."""


class Relay(Component):
    """Sends, passes on and delivers relayed shouts."""

    table: Table
    connections: Connections
    exchange: Exchange

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._own, self._timing = profile.identity.octets, profile.config.timing
        self._name = stream_of(profile.identity, profile.incarnation)
        self._most_bytes, self._most_streams = profile.config.limits.link_bytes // 2, profile.config.limits.members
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

    def shout(self, group: str, contents: Sequence[Sequence[bytes]]) -> int:
        """Relay shouts to the listed members of a group, and return the number of these members. Or connect to them,
        and return 0. The caller then sends the shouts to all connected members."""
        listed = self._directory.listed_in(group)
        if len(listed) <= _DIRECT_MEMBERS or max(sum(map(len, content)) for content in contents) > _LARGEST:
            if unreached := sum(self.connections.reach(peer) is None for peer in listed) * len(contents):
                self._counters.dropped["absent"] += unreached
                self._counters.ledger.refuse(unreached)
            return 0
        own, follows = self.exchange.own_entry(), bool(self.recent)
        entry = b"" if follows and own.version == self._sent_version else own.octets
        self._sent, self._sent_at, self._sent_version = self._sent + 1, self.table.lived, own.version
        served = b"".join(peer.octets for peer, one in self._groups.connected(group).items() if one.overlay)
        frames = tuple(tuple(map(bytes, content)) for content in contents)
        fields = encode_extension(Relayed(self._name, self._sent, follows, group, served, entry, frames))
        stream = self._streams.get(self._name) or Stream(self._name, self.table.lived)
        self._store(stream, self._sent, fields)
        stream.head, stream.next = self._sent, self._sent + 1
        self._on_progress(self._name, stream)
        self._pass_on(fields, self.connections.active, None)
        self._counters.ledger.relay(len(listed) * len(contents))
        return len(listed)

    def hold_until_reached(self, link: Link, now: float) -> None:
        """Let messages to a newly connected member wait until it has this node's relayed shouts."""
        link.after = self.recent
        if link.after:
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

    def _store(self, stream: Stream, number: int, fields: bytes) -> None:
        if not stream.copies and self.table.lived >= stream.dropped_at + _STORED:
            stream.began = number, self.table.lived
        stream.copies[number] = self.table.lived, fields
        self._stored.append((self.table.lived, stream, number))
        self._bytes += len(fields) + _OVERHEAD
        while self._bytes > self._most_bytes and len(self._stored) > 1:
            self._drop_oldest()

    def _drop_oldest(self) -> None:
        at, stream, number = self._stored.popleft()
        stream.dropped_at = at
        self._bytes -= len(stream.copies.pop(number)[1]) + _OVERHEAD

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
        self._store(stream, copy.number, fields)
        if not stream.next and not copy.follows:
            stream.next = copy.number
        self._deliver(copy.stream, stream, now)
        first, attempts = stream.asked
        if copy.stream in self._behind and (not attempts or stream.next >= first + _ANSWER):
            self._fetch(copy.stream, stream)

    def _deliver(self, name: bytes, stream: Stream, now: float) -> None:
        """Deliver the copies that are next in order."""
        while (stored := stream.copies.get(stream.next)) is not None:
            copy = _decode(stored[1])
            if copy.entry:
                self.exchange.spread(self.table.merge(entries_of((copy.entry,), self.table.extensions)), now)
            sender = self._name_of(stream)
            if sender is None:
                break  # its entry is still on the way
            if copy.group in self._groups.own and not self._is_served(copy.served):
                self._events += (new_shout(stream.peer, sender, copy.group, content) for content in copy.contents)
            stream.next += 1
            self._on_progress(name, stream)
        self._settle(name, stream)

    def _is_served(self, served: bytes) -> bool:
        size = len(self._own)
        return self._own in served and any(served.startswith(self._own, at) for at in range(0, len(served), size))

    def _name_of(self, stream: Stream) -> str | None:
        """The name of a stream's sender; None if that process is not present."""
        entry = self._directory.listed.get(stream.peer)
        if entry is not None and entry.public is not None:
            return entry.public.name if entry.incarnation == stream.incarnation else None
        record = self._directory.by_id.get(stream.peer)
        is_here = record is not None and record.state is READY and record.incarnation == stream.incarnation
        return record.name if record is not None and is_here else None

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
        while self._streams and lived >= self._streams[name := next(iter(self._streams))].moved_at + _REMEMBERED:
            del self._streams[name]
        for link in self.connections.links.values() if self._serial else ():
            if link.after:
                self.connections.send(link, relay.AFTER, encode_extension(Position(self._name, link.after)))
            if link.is_active and link.sent_at == now and link.heads_told != self._serial:
                self._send_heads(link)
        for name, stream in list(self._behind.items()):
            self._deliver(name, stream, now)
            if name in self._behind and lived >= stream.moved_at + self._timing.evasive:
                self._give_up(name, stream, now)
            elif name in self._behind and (stream.asked[1] or lived > stream.moved_at):
                self._fetch(name, stream)

    def _send_heads(self, link: Link) -> None:
        positions = []
        for name in reversed(self._streams):
            stream = self._streams[name]
            if 0 < stream.serial <= link.heads_told:
                break
            if stream.serial and stream.copies:
                positions.append(Position(name, stream.next - 1))
        link.heads_told = self._serial
        if positions:
            self.connections.send(link, relay.HEADS, encode_extension(Heads(tuple(positions))))

    def _on_heads(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        for name, number in decode_extension(Heads, frames[1]).positions if record.overlay is not None else ():
            stream = self._stream(name, number, record.peer)
            if stream is not None and name in self._behind and not stream.asked[1]:
                self._fetch(name, stream)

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
            self._fetch(name, stream)

    def _fetch(self, name: bytes, stream: Stream) -> None:
        """Ask for missing copies: the neighbour that has announced them, and then all others in turn."""
        first, attempts = stream.asked
        attempts = attempts if first == stream.next else 0
        stream.asked = stream.next, attempts + 1
        link = None if stream.source is None or attempts % 2 else self.connections.links.get(stream.source)
        able = [one for one in self.connections.active if not one.record.awaits_hello]
        if link is None and able:
            link = able[attempts // 2 % len(able)]
        if link is not None and stream.next not in stream.copies:
            milliseconds = round(1000 * min(self.table.lived, _STORED))
            self.connections.send(link, relay.FETCH, encode_extension(Fetch(name, stream.next, milliseconds)))

    def _on_fetch(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, first, milliseconds = decode_extension(Fetch, frames[1])
        stream, link = self._streams.get(name), record.overlay
        if stream is None or link is None or not stream.next:
            return
        if not first:
            since = self.table.lived - milliseconds / 1000 - self._timing.ping
            first = min((number for number, (at, _) in stream.copies.items() if at >= since), default=stream.next)
            if stream.dropped_at >= since:  # the receiver must notice that it has missed shouts
                first = min(first, stream.began[0]) if stream.began[1] >= since else first - 1
            self.connections.send(link, relay.BEGIN, encode_extension(Position(name, first)))
        room = _ANSWER_BYTES
        for number in sorted(number for number in stream.copies if number >= first)[:_ANSWER]:
            if room > 0:
                room -= len(stream.copies[number][1])
                self._pass_on(stream.copies[number][1], (link,), None)

    def _on_begin(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, number = decode_extension(Position, frames[1])
        stream = self._behind.get(name)
        if stream is not None and not stream.next:
            stream.next = max(1, min(number, min(stream.copies, default=number)))
            stream.asked = stream.next, 1
            self._deliver(name, stream, now)

    def _give_up(self, name: bytes, stream: Stream, now: float) -> None:
        """Skip the shouts that no neighbour has sent, and tell the program how many they are."""
        sender = self._name_of(stream)
        for number in [*sorted(stream.copies), stream.head + 1] if sender is not None else ():
            if sender is not None and 0 < stream.next < number:
                self._counters.missed += number - stream.next
                self._events.append(Gap(stream.peer, sender, number - stream.next))
            stream.next = max(stream.next, number)
            self._deliver(name, stream, now)
        stream.next = max(stream.next, stream.head + 1)
        self._settle(name, stream)
