"""Spreads membership updates to all members by gossip (epidemic dissemination), and builds the spanning tree for
relayed shouts.

As in SWIM (Das, Gupta, Motivala, 2002), updates are piggybacked on heartbeats. Unlike SWIM, a node talks to fixed
neighbours over TCP, and not to random members. The heartbeat is the message STATUS, which has three further jobs:

- **Dissemination.** Each link collects the entries that its peer may lack. Links of the tree send them at once. Other
  links send them with the next heartbeat, or take turns if many entries are waiting. So an update usually costs one
  message per node, and still arrives if the tree is broken.
- **Anti-entropy.** STATUS has a digest of the sender's table. Two neighbours exchange all their entries if their
  digests differ although nothing is changing, or if one of them knows far fewer members.
- **Spanning tree.** The root is the member with the lowest identity. Each node takes the neighbour with the fewest hops
  to the root as its parent.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from enum import Enum
from itertools import filterfalse, islice
from operator import attrgetter
from typing import Final

from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.entry import Entry, entries_of, notice
from zyre.core.overlay.isolation import Isolation
from zyre.core.overlay.overload import OverloadDetector
from zyre.core.overlay.table import Table
from zyre.core.own_addresses import Locality, is_reachable_address
from zyre.core.part import Component, Shared
from zyre.core.peers.overlay_link import TRUSTED_HEARTBEAT_FACTOR, Link
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.wire import roster
from zyre.wire.extensions import with_version
from zyre.wire.roster import CHOSEN, KEEP, PARENT, QUIET, SEPARATOR, WANTS_WHOLE, WHOLE, Details, Member, State

__all__ = ["Exchange", "Round"]

#: Maximum number of members that a node examines when it looks for one on another computer. The limit is needed because
#: in a cluster on a single computer, the search fails and is repeated at each periodic check.
_MAX_SAMPLED_MEMBERS: Final = 64
#: Minimum interval between two rounds of STATUS messages, in seconds. Updates that arrive within it are sent together.
_ROUND_INTERVAL: Final = 0.12
#: While many nodes start, or after updates have arrived for ``_BUSY_PERIOD`` seconds without a break, a node sends its
#: rounds of STATUS messages only at this longer interval, in seconds. Sending fewer messages leaves more processor time
#: for applying the updates.
_SLOW_ROUND_INTERVAL, _BUSY_PERIOD = 0.4, 1.5
#: In a busy process, the timer for the next round of STATUS messages can be late. The node then sends the round when it
#: receives a STATUS. While many nodes start, it does so only if the timer is late by this many seconds.
_MAX_ROUND_DELAY: Final = 1.5
#: On a link outside of the spanning tree, updates usually wait for the next heartbeat. If this many entries are
#: waiting, the link gets a turn in one of the next rounds of STATUS messages instead.
_MIN_BATCH_ENTRIES: Final = 16
#: If a node knows less than this fraction of the members that a neighbour knows, it asks for all entries right away.
_BEHIND_SHARE: Final = 0.75
#: The depth that a node announces if it has no path to the root. No real tree is this deep: even a million members need
#: only about ten levels.
_NO_PATH_DEPTH: Final = 32
#: The membership table counts as quiet if no entry has changed for this fraction of ``Timing.ask``.
_QUIET_PERIOD: Final = 0.4
#: While updates keep arriving, most differences between digests come from updates that are still in flight. Full syncs
#: would then make up two thirds of all entries sent, so an overloaded node waits this many times longer between them.
_OVERLOAD_SYNC_FACTOR: Final = 6
#: How long an overloaded node waits for the reply to a sync request, as a multiple of ``Timing.expired``.
_SYNC_TIMEOUT: Final = 3

_octets: Final = attrgetter("octets")


class Round(Enum):
    DUE = "due"


class Exchange(Component):
    """Sends and handles STATUS messages, and publishes this node's own entry.

    If an entry shows that another node uses this node's identity, ``on_twin`` is called with that node's endpoint.
    """

    def __init__(
        self,
        shared: Shared,
        table: Table,
        connections: Connections,
        isolation: Isolation,
        overload: OverloadDetector,
        on_twin: Callable[[Endpoint, float], None],
    ) -> None:
        super().__init__(shared)
        self._profile, self._timing = shared.profile, shared.profile.config.timing
        self._table, self._connections = table, connections
        self._isolation, self._overload, self._on_twin = isolation, overload, on_twin
        self.flags = 0
        """The flags that are set in every STATUS, whichever link it is sent on."""
        self.is_growing = self.is_settled = self.is_worried = False
        self.parent: Link | None = None
        self._root, self._depth = bytes(16), _NO_PATH_DEPTH
        self._own: Entry | None = None
        self._version = shared.profile.incarnation
        self._published = (-1, "")
        """What this node's own entry was last built from: the version of its groups and headers, and its endpoint."""
        self._is_guess = False
        """Whether the published endpoint is only a guess, because no peer on another computer has used it yet."""
        self._busy_since = self._changed_at = self._synchronised_at = self._round_at = self._published_at = -NEVER
        self._round_due = NEVER

    # -- this node's entry ---------------------------------------------------------------------------------------

    def own_entry(self) -> Entry:
        """Return this node's own entry. If its groups or headers have changed, publish a new entry first."""
        if self._own is None or self._published[0] != self._own_hello.version:
            return self.publish(self._connections.now)
        return self._own

    def publish(self, now: float) -> Entry:
        """Create a new version of this node's own entry, and spread it to all members."""
        profile, own_hello = self._profile, self._own_hello
        self._version += 1
        self._published, self._published_at = (own_hello.version, self._endpoint()), now
        about = profile.incarnation, roster.extension_bits(profile.extensions), self._published[1], profile.name
        details = Details(*about, tuple(self._groups.own), with_version(own_hello.headers, profile.version))
        self._own = self._table.entry_of_self(Member(profile.identity, self._version, State.ALIVE, details))
        self.spread([self._own], now)
        # The entry lists the shared data that this node has open. Connected members may need that list to decide from
        # which node they get the data. Under overload, gossip is slow, so send the entry directly to the connected
        # members that are not neighbours, too.
        if roster.USES_HEADER in own_hello.headers and self._overload.was_overloaded():
            for link in self._connections.links.values():
                if not link.is_active:
                    link.last_status = None
        return self._own

    def send_last(self, link: Link, shouts: int) -> None:
        """Announce to a member that this node is leaving.

        ``shouts`` is the number of this node's last relayed shout.
        """
        self.own_entry()
        last = Member(self._profile.identity, self._version + 1, State.GONE, None, "left", shouts)
        link.unsent.append(self._table.entry_of_self(last).octets)
        self.send(link, self._connections.now)

    def _endpoint(self) -> str:
        """Return the endpoint for this node's own entry. If the node has a public key, that is appended."""
        locality = self._own_hello.locality
        assert locality is not None
        endpoint, key = locality.told_to_all or self._choose(locality), self._own_hello.headers.get(PUBLIC_KEY_HEADER)
        return f"{endpoint}|{key or locality.key}" if key or locality.key else endpoint

    def _choose(self, locality: Locality) -> str:
        """Choose which of this node's endpoints to publish: the one that most connected peers were sent in HELLO.

        Peers on this computer are not counted, because they can reach addresses that other computers cannot. For the
        same reason, an address in a container network is chosen only as a last resort. Peers that have not replied are
        not counted either, because they may be unable to reach this node.
        """
        records = (link.record for link in self._connections.links.values() if not link.record.awaits_hello)
        announced = Counter(
            one.announced_endpoint for one in records if one.endpoint.host not in locality.own_addresses
        )
        hosts = {text: Endpoint.parse(text).host for text, _ in announced.most_common()}
        valid = [text for text, host in hosts.items() if is_reachable_address(host) and locality.listens_at(host)]
        inner = {one.address for one in locality.interfaces if one.kind == "containers"}
        outer = [text for text in valid if hosts[text] not in inner]
        self._is_guess = not outer
        return outer[0] if outer else self._toward_members(locality, inner) or (*valid, locality.endpoint)[0]

    def _toward_members(self, locality: Locality, inner: set[str]) -> str:
        """Return this node's endpoint in a network that it shares with a member on another computer.

        The result is empty if there is none. This searches the table instead of the links, because all neighbours may
        be on this node's own computer.
        """
        for entry in islice(reversed(self._table.entries.values()), _MAX_SAMPLED_MEMBERS):
            there = entry.endpoint
            if there is not None and there.host not in locality.own_addresses and locality.is_attached_to(there):
                text = self._own_hello.endpoint_for(there)
                if is_reachable_address(host := Endpoint.parse(text).host) and host not in inner:
                    return text
        return ""

    def on_moved(self, now: float) -> None:
        if self._own is not None and (self._endpoint() != self._published[1] or self._table.has_new_certificate):
            self.publish(now)

    def _keep_own_entry_valid(self, now: float) -> None:
        """Publish a new entry if this node's groups or headers have changed, or to refute a false report about it."""
        rival, own = self._table.about_self, self._own
        is_contradicted = rival is not None and own is not None and rival.rank > own.rank
        if not is_contradicted:
            self._table.about_self = None
            if self._published[0] == self._own_hello.version:
                return
        if now < self._published_at + self._timing.news:
            self.schedule(now)
            return
        if rival is not None and is_contradicted:
            self._table.about_self, self._version = None, rival.version
            self._table.extend_timeouts()
            if rival.endpoint is not None and rival.incarnation != self._profile.incarnation:
                self._on_twin(rival.endpoint, now)
        self.publish(now)

    # -- sending -------------------------------------------------------------------------------------------------

    def spread(self, entries: list[Entry], now: float, source: Link | None = None) -> None:
        """Queue new entries for all neighbours except ``source``, from which they came."""
        if not entries:
            return
        encoded = list(map(_octets, entries))
        for link in self._connections.active:
            if link is not source:
                link.unsent += encoded
        self._changed_at = now
        self.schedule(now)

    def is_throttled(self, now: float) -> bool:
        """Whether this node sends fewer STATUS messages than usual, because many nodes are starting and its computer is
        overloaded.

        Each extra message would slow the start down, so updates wait for the node's periodic check. The node is not
        throttled shortly after a member has failed, or while it may have to refute a report of its own failure.
        """
        table = self._table
        is_urgent = table.about_self is not None or table.uptime < table.lost_at + self._timing.ask
        return self.is_growing and self.is_settled and self._overload.is_overloaded(now) and not is_urgent

    def schedule(self, now: float) -> None:
        if self._round_due == NEVER and not self.is_throttled(now):
            if now > self._round_at + 2 * _SLOW_ROUND_INTERVAL:
                self._busy_since = now
            pause = (
                _SLOW_ROUND_INTERVAL if self.is_growing or now > self._busy_since + _BUSY_PERIOD else _ROUND_INTERVAL
            )
            self._round_due = max(now, self._round_at + pause)
            self._timers.add(max(now + _ROUND_INTERVAL / 100, self._round_due), Round.DUE)

    def on_round(self, timer: Round, now: float) -> None:
        if now >= self._round_due:  # otherwise a received STATUS has already started this round
            self._round_due, self._round_at = NEVER, now
            self.send_due(now, NEVER)

    def send_due(self, now: float, silence: float) -> None:
        """Send STATUS to each neighbour that needs an update now, or that was sent none for ``silence`` seconds."""
        if self._is_guess and silence < NEVER:
            self.on_moved(now)
        self._keep_own_entry_valid(now)
        self._find_parent(now)
        waiting, overdue = [], now - silence
        rarely = (
            now - TRUSTED_HEARTBEAT_FACTOR * min(self._timing.ask, self._timing.evasive) if silence < NEVER else overdue
        )
        root, parent = self._root, self.parent
        is_lost = self._depth == _NO_PATH_DEPTH
        for link in self._connections.links.values() if silence < NEVER else self._connections.active:
            record, last_sent = link.record, link.last_status
            if record.awaits_hello or link.token or (record.blocked and not record.on_hold):
                continue
            if last_sent is None or last_sent[0] != self._flags_for(link):
                self.send(link, now)
            elif not link.is_active:
                continue
            elif link.sent_at <= (rarely if self._may_wait(link, last_sent) else overdue):
                self.send(link, now)
            elif link is parent or link.flags & PARENT:
                if link.unsent or last_sent[1] != root or last_sent[2] != self._depth:
                    self.send(link, now)
            elif len(link.unsent) >= (1 if is_lost else _MIN_BATCH_ENTRIES) or (
                not is_lost and self._would_help(link, last_sent)
            ):
                waiting.append(link)
        if waiting:
            self.send(min(waiting, key=attrgetter("sent_at")), now)
            if len(waiting) > 1:
                self.schedule(now)

    def _may_wait(self, link: Link, last_sent: tuple[int, bytes, int]) -> bool:
        """Whether the next heartbeat to a neighbour may be postponed, because the neighbour has asked for rare
        heartbeats only.

        Heartbeats also carry updates, so they are normally not postponed if the neighbour lacks one. The exception is
        while the cluster grows: the links then take turns at sending their updates anyway.
        """
        if not link.flags & roster.TRUSTS:
            return False
        return self.is_growing or not (link.unsent or last_sent[1] != self._root or last_sent[2] != self._depth)

    def _would_help(self, link: Link, last_sent: tuple[int, bytes, int]) -> bool:
        """Whether a neighbour has no path to the root, and has not been sent this node's path yet."""
        is_lost = link.root != self._root or link.depth == _NO_PATH_DEPTH
        return is_lost and (last_sent[1] != self._root or last_sent[2] == _NO_PATH_DEPTH)

    def _flags_for(self, link: Link) -> int:
        flags = self.flags | CHOSEN * link.is_chosen | KEEP * link.is_wanted | PARENT * (link is self.parent)
        if self.is_worried and link.is_active:
            flags |= roster.WORRIED
        return flags | roster.TRUSTS * link.is_trusted

    def send(self, link: Link, now: float, whole: int = 0, known: Sequence[bytes] = ()) -> None:
        """Send STATUS with the entries that are queued for the link.

        For a full sync, ``whole`` has the flags WHOLE and perhaps WANTS_WHOLE. The message then contains all entries of
        the table, except for those in ``known``, which the peer has just sent.
        """
        own, table = self.own_entry(), self._table
        entries, link.unsent = link.unsent, []
        if whole:
            entries = [own.octets, *filterfalse(set(known).__contains__, self._all_entries())]
        elif link.last_status is None:
            entries.append(own.octets)
        flags = self._flags_for(link)
        link.last_status, link.sent_at = (flags, self._root, self._depth), now
        flags |= whole | QUIET * self.is_quiet(now)
        head = roster.pack_status(flags, table.alive + 1, table.digest ^ own.digest, self._root, self._depth)
        self._connections.send(link, roster.STATUS, head + SEPARATOR.join(entries))

    def _all_entries(self) -> list[bytes]:
        """Return all entries of the table, encoded for a full sync.

        Members that have failed are sent only as RUMOURED, which gives them time to refute the report. The failure may
        be out of date: after a network partition, the member may be running on the receiver's side.
        """
        table = self._table
        if table.alive == len(table.entries):
            return list(map(_octets, table.entries.values()))
        return [
            notice(entry, State.RUMOURED, entry.reason, table.extensions).octets
            if entry.public is None and entry.reason != "left"
            else entry.octets
            for entry in table.entries.values()
        ]

    def is_quiet(self, now: float) -> bool:
        """Whether no entry has changed lately."""
        return now >= self._changed_at + _QUIET_PERIOD * self._timing.ask

    # -- the tree ------------------------------------------------------------------------------------------------

    def _find_parent(self, now: float) -> None:
        root = self._root = self._table.root.octets
        if self._table.root == self._profile.identity:
            self.parent, self._depth = None, 0
            return
        best, depth, cutoff = None, _NO_PATH_DEPTH, self._connections.heartbeat_cutoff(now)
        for link in self._connections.active:
            record = link.record
            if link.root != root or record.quiet_at <= cutoff or record.doubted or link.flags & PARENT:
                continue
            if link.depth + 1 < depth or (link.depth + 1 == depth < _NO_PATH_DEPTH and link is self.parent):
                best, depth = link, link.depth + 1
        self.parent, self._depth = best, depth

    def tree(self) -> list[Link]:
        """Return the links on which relayed shouts are forwarded: those to this node's parent and children.

        If this node has no path to the root, it floods instead, so the links to all neighbours are returned.
        """
        active, parent = self._connections.active, self.parent
        if self._depth == _NO_PATH_DEPTH or (parent is not None and parent not in active):
            return active
        return [link for link in active if link is parent or link.flags & PARENT]

    # -- receiving -----------------------------------------------------------------------------------------------

    def on_status(self, link: Link, frames: Sequence[bytes], now: float) -> None:
        """Handle the STATUS of a member. Raises DecodeError."""
        flags, members, digest, root, depth, encoded = roster.decode_status(frames[1])
        table = self._table
        is_stranger = link.is_new and not table.is_alive(link.record.peer)
        depth = min(depth, _NO_PATH_DEPTH)
        is_test = link.flags & ~flags & roster.TRUSTS
        link.last_seen, link.tested_until = now, -NEVER
        if link.is_new or (flags ^ link.flags) & (CHOSEN | PARENT) or root != link.root or depth != link.depth:
            link.is_new, link.flags, link.root, link.depth = False, flags, root, depth
            self._connections.set_active(link)
            self.schedule(now)
        link.flags = flags
        if flags & WANTS_WHOLE and self._isolation.is_reliable(now):
            self.send(link, now, WHOLE, encoded)
        elif is_test and not link.token:
            self.send(link, now)
        if encoded:
            was_behind = flags & WHOLE and table.alive + 1 < _BEHIND_SHARE * members
            updates = table.merge(entries_of(encoded, table.extensions), is_whole=bool(flags & WHOLE))
            # This node has just caught up by a full sync. Don't forward all those entries: the neighbours either have
            # them already, or will notice from the member count in STATUS that they are behind, too.
            if was_behind:
                self._changed_at = now
            else:
                self.spread(updates, now, link)
            if table.about_self is not None or was_behind:
                self.schedule(now)
        # After a request for a full sync, further requests are blocked for a while. Lift that block if the reply has
        # just arrived. Also lift it if this node is rejoining the cluster, because it would remove running members if
        # their entries did not arrive soon.
        if flags & (WHOLE | WANTS_WHOLE) == WHOLE or self._isolation.is_rejoining(now):
            self._synchronised_at = min(self._synchronised_at, now)
        if digest == table.digest ^ self.own_entry().digest or flags & WHOLE:
            link.differs_since = NEVER
        elif self._must_sync(link, members, is_stranger, now):
            # Request a full sync. Under overload the reply will be late, and further requests would only delay it more.
            # So in that case, send no other request until the reply arrives or times out.
            self._synchronised_at = now + _SYNC_TIMEOUT * self._timing.expired * self._overload.was_overloaded()
            link.differs_since = NEVER
            self.send(link, now, WHOLE | WANTS_WHOLE)
        # In a busy process, timers can be seconds late, because the thread that runs them competes with all reading
        # threads. So start an overdue or urgent round from here.
        if table.about_self is not None or now >= self._round_due + (
            _MAX_ROUND_DELAY if self.is_growing else _ROUND_INTERVAL
        ):
            self.on_round(Round.DUE, now)

    def _must_sync(self, link: Link, members: int, is_stranger: bool, now: float) -> bool:
        """Whether to start a full sync with a member that has sent a different digest."""
        link.differs_since = min(link.differs_since, now)
        known, since_sync = self._table.alive + 1, now - self._synchronised_at
        if link.token or link.record.peer not in self._connections.links:
            return False
        # If members have just failed, a peer that counts more members probably has not received those reports yet. Then
        # this node lacks nothing, and the reports are already in flight.
        is_shrinking = self._table.uptime < self._table.lost_at + self._timing.evasive
        lacks_some = known < members and not is_shrinking
        if (known < _BEHIND_SHARE * members and lacks_some) or (is_stranger and known <= members):
            is_due = since_sync >= _QUIET_PERIOD * self._timing.ask or (
                is_stranger and since_sync >= 2 * _ROUND_INTERVAL
            )
        elif (link.flags & QUIET and self.is_quiet(now)) or (lacks_some and now > link.differs_since):
            is_due = since_sync >= (self._timing.evasive if self.is_throttled(now) else self._timing.ask)
        else:
            # A cluster that changes all the time is never quiet, so also sync if the digests stay different for long.
            pause = self._timing.expired * (_OVERLOAD_SYNC_FACTOR if self._overload.was_overloaded() else 1)
            is_due = min(since_sync, now - link.differs_since) >= pause
        return is_due and self._isolation.is_reliable(now)
