"""Multicast for large groups: relays shouts along a spanning tree, so that the sender needs no link to each member.

Members that are connected to the sender get a shout directly, as in a small cluster. The others get a numbered *copy*,
which is forwarded along the cluster's tree. Losses are repaired by negative acknowledgement (NACK): every node stores
the copies for a while, and announces its latest numbers to its neighbours (HEADS). A node that lacks a copy requests it
(FETCH). If no neighbour has the copy any more, the program gets a Gap event.

When the sender later connects to a member, it holds back its messages until the member has all earlier copies, so that
a whisper cannot overtake a shout. If a connection breaks, the member recovers the shouts that were lost on it from its
stored copies.

A new member gets all shouts that were sent after the sender saw its Join, and perhaps a few earlier ones. If the sender
wrongly considers a member gone, the member still gets the relayed shouts, and a Gap event for the others.

If this node cannot reach a member that other nodes can, the member stays a peer and still gets the relayed shouts. All
other messages to it are lost, and it gets a Gap event.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from zyre.core.messaging.gaps import MAX_NAMED_GROUPS, Gaps
from zyre.core.messaging.outgoing import ShoutToConnected
from zyre.core.overlay.copies import COPY_RETENTION, decode_copy
from zyre.core.overlay.entry import entries_of
from zyre.core.overlay.members import Members
from zyre.core.overlay.stream import Stream, stream_of
from zyre.core.overlay.upkeep import Upkeep
from zyre.core.part import Component, Handler, Shared
from zyre.core.peers.followers import is_for_followers
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE
from zyre.core.timers import NEVER
from zyre.events import Gap
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.wire import relay
from zyre.wire.bundle import Content
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.relay import After, Begin, Fetch, Heads, Position, Relayed
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Relay"]

#: A shout is relayed if the sender would otherwise have to open more than this many connections (or more than
#: ``Limits.mesh``, if that is lower).
_MAX_DIRECT_MEMBERS: Final = 32
#: Larger shouts are sent directly to each member, because a few relayed ones would fill the store of every node.
_MAX_RELAYED_BYTES: Final = 1 << 20
#: Limits for the reply to one FETCH, in copies and in bytes. The reply has to fit into the send queue of a link.
_MAX_FETCH_COPIES, _MAX_FETCH_BYTES = 256, 1 << 20
#: A new node must skip the shouts that were sent before it started, and asks a neighbour which ones those are. For each
#: of these margins, in seconds, the neighbour names the last shout that preceded the node's start by at least that
#: margin, with its age. Network delays make a shout look younger than it is, so the node uses the smallest margin that
#: exceeds the round-trip time.
_AGE_MARGINS: Final = (0.005, 0.03, 0.2, 1.0, 5.0)
_MAX_MILLISECONDS: Final = (1 << 32) - 1
_MAX_SHOUT_NUMBER: Final = (1 << 32) - 1


def _milliseconds(seconds: float) -> int:
    return max(0, int(1000 * seconds))


def _ages_before(stream: Stream, started_at: float, now: float) -> tuple[tuple[int, int], ...]:
    """The number and age of the last shout before ``started_at``, for each of ``_AGE_MARGINS``."""
    known = (stream.last_before(started_at - margin) for margin in _AGE_MARGINS)
    return tuple((number, _milliseconds(now - at)) for number, at in known)


class Relay(Component):
    """Sends this node's relayed shouts, and forwards and delivers those of other nodes."""

    def __init__(self, shared: Shared, members: Members, upkeep: Upkeep, gaps: Gaps) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._copies, self._table, self._connections = members.copies, members.table, members.connections
        self._exchange, self._opening, self._upkeep = members.exchange, members.opening, upkeep
        self._timing = profile.config.timing
        self._name = stream_of(profile.identity, profile.incarnation)
        self._gaps, self._absences = gaps, gaps.absences
        self._max_direct = min(_MAX_DIRECT_MEMBERS, profile.config.limits.mesh)
        self.started_at = 0.0
        self.now = 0.0
        """The time at which this node sends its current shout. The caller sets it before it calls ``shout``."""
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
        return bool(self._copies.behind)

    def groups_of(self, peer: PeerId) -> set[str]:
        """Some groups of a peer's relayed shouts."""
        return {group for stream in self._copies.streams.values() if stream.peer == peer for group in stream.groups}

    # -- this node's shouts --------------------------------------------------------------------------------------

    @property
    def recent(self) -> int:
        """The number of this node's last relayed shout, or 0 if that is so old that its copies have expired."""
        return self._sent if self._table.uptime < self._sent_at + COPY_RETENTION else 0

    def shout(self, group: str, contents: Sequence[Content], serve: ShoutToConnected) -> tuple[int, list[PeerId]]:
        """Send shouts to all members of a group. ``serve`` sends them to the members that are connected.

        Returns the number of receivers, and the members that have a full queue.
        """
        absences = self._absences
        has_absent = group in absences.groups or absences.follower_misses
        if not (self._directory.listed or self._connections.links or has_absent):
            return serve(group, contents)
        self._gaps.note_shout(group)
        listed = self._directory.listed_receivers(group, contents)
        if not self._is_relayed(group, len(listed), contents):
            self._connect_to(listed, len(contents))
            absences.miss(group, len(contents), by_followers=is_for_followers(contents))
            return serve(group, contents)
        accepted = self._gaps.accepted
        before = [(link.record, accepted(link.record)) for link in self._connections.links.values()]
        sent, blocked = serve(group, contents)
        # List every connected peer as served, even if it is not in the group. Otherwise a peer that has just joined
        # would deliver this copy, and the next shout, which it gets directly, could overtake the copy.
        places = {record.peer.octets: count + 1 if accepted(record) > count else 0 for record, count in before}
        self._publish(group, contents, places, self.now)
        self._directory.has_relayed = True
        self._counters.ledger.relay(len(listed) * len(contents))
        return sent + len(listed), blocked

    def _is_relayed(self, group: str, members: int, contents: Sequence[Content]) -> bool:
        # Members have been silent lately, perhaps because of a network partition. Add the silent and the removed
        # members to the count, which makes it more likely that the shout is relayed. They can then fetch the stored
        # copy when the partition heals.
        if self._table.uptime < self._table.doubted_at + COPY_RETENTION:
            records = (one for one in self._groups.receivers(group).values() if one.overlay is not None)
            members += self._absences.members(group) + sum(
                one.awaits_hello or one.phase is not ALIVE for one in records
            )
        return members > self._max_direct and max(sum(map(len, content)) for content in contents) <= _MAX_RELAYED_BYTES

    def _connect_to(self, peers: Sequence[PeerId], shouts: int) -> None:
        for peer in peers:
            if self._opening.reach(peer) is None:
                self._counters.dropped["absent"] += shouts
                self._counters.ledger.refuse(shouts)
                self._gaps.skip_listed(peer, shouts)

    def _publish(self, group: str, contents: Sequence[Content], places: Mapping[bytes, int], now: float) -> None:
        """Append a copy to this node's stream, and send it to the neighbours.

        ``places`` has the peers that must not deliver the copy, because they were served directly; see ``Relayed``.
        """
        own, follows = self._exchange.own_entry(), bool(self.recent)
        entry = b"" if follows and own.version == self._sent_version else own.octets
        self._sent, self._sent_at, self._sent_version = self._sent + 1, self._table.uptime, own.version
        frames = tuple(tuple(map(bytes, content)) for content in contents)
        shouts = self._name, self._sent, follows, group, b"".join(places), entry, frames
        totals = self._gaps.take_totals()
        fields = self._encode(Relayed(*shouts, tuple(places.values()), totals))
        stream = self._copies.streams.get(self._name) or Stream(self._name, self._table.uptime)
        self._copies.store(stream, self._sent, fields, now, self._table.uptime, has_totals=bool(totals))
        stream.head, stream.next = self._sent, self._sent + 1
        self._copies.on_progress(self._name, stream, self._table.uptime)
        self._spread(stream, fields, self._connections.active, None)

    def _encode(self, copy: Relayed) -> bytes:
        return encode_extension(copy)

    def hold_until_reached(self, link: Link, now: float) -> None:
        """Hold back messages to a newly connected member until it confirms that it has all shouts that this node has
        relayed. Otherwise a message on the new connection could overtake one of those shouts."""
        link.after = self._sent
        if link.after:
            self._connections.hold_if_free(link)
            self._send_after(link)
        self._upkeep.release(link, now)

    def hold_until_answered(self, link: Link) -> None:
        """Hold back messages until the member has confirmed that it is still there.

        If a new process has taken over the member's port, that process would otherwise get each shout twice: once on
        this connection, and once as a relayed copy.
        """
        record = link.record
        # A direct connection needs no such confirmation, because it ends with the member's process. After it has ended,
        # messages are held back anyway until the member reports how many it has received.
        is_direct = record.awaits_count or (record.direct is not None and record.direct.sends)
        if not (link.after or is_direct):
            link.after = 1
            self._connections.hold_if_free(link)
            self._send_after(link)

    def _send_after(self, link: Link) -> None:
        # This node has asked to close the link (REST). If the member has already closed it, another message would make
        # it reconnect. If the member refuses to close, ``poll`` sends AFTER later.
        if link.token:
            return
        # AFTER asks the peer to confirm when it has this node's relayed shouts. If there are none yet, send a stream
        # name of all zeros, which the peer confirms at once.
        name = self._name if self._sent else bytes(len(self._name))
        after = After(name, link.after, self._gaps.groups_for(link.record))
        self._connections.send(link, relay.AFTER, encode_extension(after))

    def _on_reached(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        link = record.overlay
        if link is not None and link.after and decode_extension(Position, frames[1]).number >= link.after:
            link.after = 0
            self._upkeep.release(link, now)

    # -- copies ----------------------------------------------------------------------------------------------------

    def _take(self, stream: Stream, fields: bytes, now: float) -> bool:
        """Validate a new copy, and return whether to store and forward it. Raises DecodeError."""
        if entry := decode_copy(fields).entry:
            entries_of((entry,), self._table.extensions)
        return True

    def _spread(self, stream: Stream, fields: bytes, links: Sequence[Link], source: Link | None) -> None:
        """Forward a new copy on the given links, except for ``source``, from which it came."""
        self._forward(fields, links, source)

    def _forward(self, fields: bytes, links: Sequence[Link], source: Link | None) -> None:
        for link in links:
            record = link.record
            # Skip a neighbour that has a full queue. It will fetch the copy later.
            if link is not source and not record.awaits_hello and (record.on_hold or not record.blocked):
                self._connections.send(link, relay.RELAYED, fields)

    def _on_relayed(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        fields = frames[1][HEADER_SIZE:]
        copy = decode_copy(fields)
        stream = (
            None
            if record.overlay is None
            else self._copies.stream(copy.stream, copy.number, record.peer, self._table.uptime)
        )
        if stream is None or copy.number < max(1, stream.next) or copy.number in stream.copies:
            return
        if not self._take(stream, fields, now):
            return
        self._spread(stream, fields, self._exchange.tree(), record.overlay)
        if len(stream.groups) < MAX_NAMED_GROUPS:
            stream.groups.add(copy.group)
        self._copies.store(stream, copy.number, fields, now, self._table.uptime, has_totals=bool(copy.totals))
        # A sender marks a shout that follows a long pause. If this node has run for less time than such a pause lasts,
        # the shouts before the pause were sent before its start, so it need not fetch them.
        if not stream.next and not copy.follows and now < self.started_at + COPY_RETENTION:
            stream.note_older(copy.number - 1, now - COPY_RETENTION)
        self._deliver(copy.stream, stream, now)
        first, attempts = stream.asked
        if copy.stream in self._copies.behind and (not attempts or stream.next >= first + _MAX_FETCH_COPIES):
            self._fetch(copy.stream, stream, now)

    def _deliver(self, name: bytes, stream: Stream, now: float) -> None:
        """Deliver the stored copies of a stream in order, up to the first missing one."""
        if not stream.next and stream.can_begin():
            stream.next = stream.older + 1
            self._copies.on_progress(name, stream, self._table.uptime)
        while (stored := stream.copies.get(stream.next)) is not None:
            copy = decode_copy(stored[1])
            if copy.entry:
                self._exchange.spread(self._table.merge(entries_of((copy.entry,), self._table.extensions)), now)
            sender = self._copies.sender_of(stream)
            if sender is None:
                break  # the sender's entry has not arrived yet
            if copy.totals:
                self._take_totals(stream, sender, copy, now)
            if self._copies.index_in(copy.served) is None:
                self._events += self._copies.events_of(stream, sender, copy)
            stream.next += 1
            self._copies.on_progress(name, stream, self._table.uptime)
        self._settle(name, stream)

    def _take_totals(self, stream: Stream, sender: Peer, copy: Relayed, now: float) -> None:
        lacks_some = self._gaps.on_relayed_totals(stream.peer, sender.name, stream.incarnation, copy.totals)
        link = self._connections.links.get(stream.peer)
        # The sender's count of its messages (its total) shows that some were lost. They are now reported as lost, so
        # ignore whatever still arrives on that connection. But if the sender is waiting for this node to confirm this
        # copy (REACHED), the current link was opened after the count was taken, and must stay in use.
        if lacks_some and link is not None and stream.owed < copy.number:
            self._opening.ignore_rest(link, now)

    def _settle(self, name: bytes, stream: Stream) -> None:
        if stream.next > stream.head:
            self._copies.behind.pop(name, None)
            stream.asked = 0, 0
        link = self._connections.links.get(stream.peer)
        if link is not None and 0 < stream.owed < stream.next:
            self._connections.send(link, relay.REACHED, encode_extension(Position(name, stream.next - 1)))
            stream.owed = 0

    # -- missing copies --------------------------------------------------------------------------------------------

    def poll(self, now: float) -> None:
        """Delete expired copies, announce the latest numbers to the neighbours, and fetch missing copies."""
        lived = self._table.uptime
        self._copies.forget_old(lived)
        if self._directory.has_relayed and not self.recent:
            self._directory.has_relayed = False
        if any(map(self._table.is_alive, self._gaps.unreached())):
            self._publish("", (), {}, now)
        for link in self._connections.links.values():
            if link.after:
                self._send_after(link)
            lacks_heads = link.heads_sent != self._copies.serial and link.is_active and not link.record.awaits_hello
            if lacks_heads and (link.sent_at == now or now >= link.heads_at + self._timing.ask):
                self._send_heads(link, now)
        for name, stream in list(self._copies.behind.items()):
            self._deliver(name, stream, now)
            if name in self._copies.behind and lived >= stream.moved_at + self._patience(stream):
                self._give_up(name, stream, now)
            elif name in self._copies.behind and (stream.asked[1] or lived > stream.moved_at):
                self._fetch(name, stream, now)

    def _patience(self, stream: Stream) -> float:
        """Seconds to wait for a missing copy. If no group of the sender is known, its total may soon name them."""
        is_named = stream.groups or self._gaps.groups_of(stream.peer)
        return self._timing.evasive if is_named else self._timing.expired

    def _send_heads(self, link: Link, now: float) -> None:
        """Send HEADS, which has the latest number of each stream that has advanced since the last HEADS on this link.

        Streams are included even if all their copies have expired. The neighbour may have missed the last shouts before
        a sender went quiet, and could not notice that in any other way.
        """
        positions, ages = [], []
        for name in reversed(self._copies.streams):
            stream = self._copies.streams[name]
            if 0 < stream.serial <= link.heads_sent:
                break
            if stream.serial and (stream.copies or self._copies.is_running(name, stream)):
                positions.append(Position(name, stream.next - 1))
                ages.append(_milliseconds(stream.age_of(stream.next - 1, now)))
        link.heads_sent, link.heads_at = self._copies.serial, now
        if positions:
            self._connections.send(link, relay.HEADS, encode_extension(Heads(tuple(positions), tuple(ages))))

    def _on_heads(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        positions, ages = decode_extension(Heads, frames[1])
        for index, (name, number) in enumerate(positions) if record.overlay is not None else ():
            stream = self._copies.stream(name, number, record.peer, self._table.uptime)
            if stream is not None and not stream.next and index < len(ages):
                self._take_ages(name, stream, ((number, ages[index]),), now)
            if stream is not None and name in self._copies.behind and not stream.asked[1]:
                self._fetch(name, stream, now)

    def _take_ages(self, name: bytes, stream: Stream, ages: Sequence[tuple[int, int]], now: float) -> None:
        for number, milliseconds in sorted(ages):
            if (at := now - milliseconds / 1000) <= self.started_at and number <= self._highest(stream):
                stream.note_older(number, at)
        self._deliver(name, stream, now)

    def _on_after(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, number, groups = decode_extension(After, frames[1])
        is_own = record.overlay is not None and name == stream_of(record.peer, record.incarnation)
        stream = self._copies.stream(name, number, record.peer, self._table.uptime) if is_own else None
        if stream is None:
            self._delivery.send_past(record, relay.REACHED, encode_extension(Position(name, number)))
            return
        stream.groups.update(groups[: MAX_NAMED_GROUPS - len(stream.groups)])
        stream.owed, stream.proven = number, max(stream.proven, number)
        self._settle(name, stream)
        if stream.owed:
            self._fetch(name, stream, now)

    def _fetch(self, name: bytes, stream: Stream, now: float) -> None:
        first, attempts = stream.asked
        attempts = attempts if first == stream.next else 0
        stream.asked = stream.next, attempts + 1
        link = self._supplier(stream, attempts)
        if link is not None and stream.next not in stream.copies:
            milliseconds = min(_milliseconds(now - self.started_at), _MAX_MILLISECONDS)
            self._connections.send(link, relay.FETCH, encode_extension(Fetch(name, stream.next, milliseconds)))

    def _supplier(self, stream: Stream, attempts: int) -> Link | None:
        """Choose the neighbour to ask for missing copies.

        Attempts alternate between the neighbour that has announced the copies and all neighbours in turn.
        """
        link = None if stream.source is None or attempts % 2 else self._connections.links.get(stream.source)
        able = [one for one in self._connections.active if not one.record.awaits_hello]
        return able[attempts // 2 % len(able)] if link is None and able else link

    def _highest(self, stream: Stream) -> int:
        """The highest shout number that this node believes if only a neighbour claims that the shout exists.

        ``SignedRelay`` has a tighter limit.
        """
        return _MAX_SHOUT_NUMBER

    def _on_fetch(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, first, milliseconds = decode_extension(Fetch, frames[1])
        stream, link = self._copies.streams.get(name), record.overlay
        if stream is None or link is None or not stream.next:
            return
        if stream.proof and (not first or stream.proven not in stream.copies):
            self._forward(stream.proof, (link,), None)
        if not first:
            # BEGIN tells the peer which shouts are older than its start. It will send another FETCH for the later ones.
            ages = _ages_before(stream, now - milliseconds / 1000, now)
            self._connections.send(link, relay.BEGIN, encode_extension(Begin(name, ages)))
            return
        # If the first copy that the peer wants has expired, the peer keeps repeating the same FETCH, and never gets the
        # copies that do not fit into one reply. One of those may carry the sender's count of messages to the peer (its
        # total), which the peer needs to detect losses. So send that copy separately.
        if first not in stream.copies and (total := self._copies.last_total_for(record.peer, stream, first)):
            self._forward(total, (link,), None)
        bytes_left = _MAX_FETCH_BYTES
        for number in sorted(number for number in stream.copies if number >= first)[:_MAX_FETCH_COPIES]:
            if bytes_left > 0:
                bytes_left -= len(stream.copies[number][1])
                self._forward(stream.copies[number][1], (link,), None)

    def _on_begin(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        name, ages = decode_extension(Begin, frames[1])
        stream, link = self._copies.behind.get(name), record.overlay
        if stream is None or link is None or stream.next:
            return
        self._take_ages(name, stream, ages, now)
        if name in self._copies.behind:
            first = stream.next or stream.older + 1
            self._connections.send(link, relay.FETCH, encode_extension(Fetch(name, first, 0)))

    def _give_up(self, name: bytes, stream: Stream, now: float) -> None:
        """Skip the shouts that no neighbour could supply, and report their number to the program in Gap events.

        The number covers the sender's relayed shouts to all groups, because the group of a missing shout is unknown. It
        can also include shouts that a neighbour still has: behind an unavailable shout, this node fetches only as many
        as fit into one reply to FETCH.
        """
        stream.next, stream.head = stream.next or stream.older + 1, min(stream.head, self._highest(stream))
        for number in [*sorted(stream.copies), stream.head + 1]:
            if stream.next < number and (sender := self._copies.sender_of(stream)) is not None:
                self._counters.missed += number - stream.next
                self._events.append(Gap(stream.peer, sender.name, number - stream.next))
            stream.next = max(stream.next, number)
            self._deliver(name, stream, now)
        if stream.head not in stream.copies:
            stream.add_timestamp(stream.head, now)
        self._copies.on_progress(name, stream, self._table.uptime)
