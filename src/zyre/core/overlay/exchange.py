"""Spreads entries to all members, and arranges the members in a tree for relayed shouts.

One message does it all: STATUS. Neighbours send it to each other instead of a PING.

- **News.** Each link collects the entries that its peer may lack. The links of the tree get them at once. The others
  get them with the next sign of life, or in turn if there are many. So a change usually costs one message for each
  node, and still arrives if the tree is broken.
- **Repair.** If two neighbours have different digests although nothing changes, or one knows far fewer members, they
  send each other all their entries.
- **Tree.** The root is the member with the lowest identity. The parent of a node is its neighbour with the shortest
  way to the root.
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
from zyre.core.overlay.strain import Strain
from zyre.core.overlay.table import Table
from zyre.core.own_addresses import Locality, is_reachable_address
from zyre.core.part import Component, Shared
from zyre.core.peers.overlay_link import RARE, Link
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.wire import roster
from zyre.wire.extensions import with_version
from zyre.wire.roster import CHOSEN, KEEP, PARENT, QUIET, SEPARATOR, WANTS_WHOLE, WHOLE, Details, Member, State

__all__ = ["Exchange", "Round"]

#: Members among which a node looks for another computer. A cluster on one computer repeats that at each check.
_SAMPLED: Final = 64
#: Shortest time in seconds between two rounds of STATUS messages. News of this time is sent together.
_ROUND: Final = 0.12
#: This time while many nodes start, or when there has been news for ``_BRISK`` seconds without a break. Fewer messages
#: then leave more time for the news.
_SLOW_ROUND, _BRISK = 0.4, 1.5
#: While many nodes start, a received message starts a round that is this many seconds late.
_OVERDUE: Final = 1.5
#: From this number of unsent entries on, a link outside of the tree gets its turn in a round.
_MANY: Final = 16
#: A node asks for all entries at once if it knows less than this share of the members that a neighbour knows.
_BEHIND: Final = 0.75
#: Depth of a node that has no way to the root. A million members need about ten steps.
_NO_WAY: Final = 32
#: Share of ``Timing.ask`` without news after which a node counts as quiet.
_QUIET: Final = 0.4
#: An overloaded node compares this many times less often while news flows. Most differences are only news on its way,
#: and the comparisons would be two thirds of all entries.
_STRAINED: Final = 6
#: Multiple of ``Timing.expired`` for which such a node waits for the answer to a comparison.
_UNANSWERED: Final = 3

_octets: Final = attrgetter("octets")


class Round(Enum):
    DUE = "due"


class Exchange(Component):
    """Sends and handles STATUS, and publishes this node's own entry.

    ``on_twin`` is told the endpoint of another node with this node's identity.
    """

    def __init__(
        self,
        shared: Shared,
        table: Table,
        connections: Connections,
        isolation: Isolation,
        strain: Strain,
        on_twin: Callable[[Endpoint, float], None],
    ) -> None:
        super().__init__(shared)
        self._profile, self._timing = shared.profile, shared.profile.config.timing
        self._table, self._connections = table, connections
        self._isolation, self._strain, self._on_twin = isolation, strain, on_twin
        self.flags = 0
        """Flags of every STATUS."""
        self.is_growing = self.is_settled = self.is_worried = False
        self.parent: Link | None = None
        self._root, self._depth = bytes(16), _NO_WAY
        self._own: Entry | None = None
        self._version = shared.profile.incarnation
        self._published = (-1, "")
        """The version of the groups and headers, and the endpoint, in the own entry."""
        self._is_guess = False
        """Whether no peer on another computer has used that endpoint yet."""
        self._busy_since = self._changed_at = self._synchronised_at = self._round_at = self._published_at = -NEVER
        self._round_due = NEVER

    # -- this node's entry ---------------------------------------------------------------------------------------

    def own_entry(self) -> Entry:
        """The entry with this node's present groups and headers."""
        if self._own is None or self._published[0] != self._own_hello.version:
            return self.publish(self._connections.now)
        return self._own

    def publish(self, now: float) -> Entry:
        """Tell all members about this node, with a higher version."""
        profile, own_hello = self._profile, self._own_hello
        self._version += 1
        self._published, self._published_at = (own_hello.version, self._endpoint()), now
        about = profile.incarnation, roster.extension_bits(profile.extensions), self._published[1], profile.name
        details = Details(*about, tuple(self._groups.own), with_version(own_hello.headers, profile.version))
        self._own = self._table.entry_of_self(Member(profile.identity, self._version, State.ALIVE, details))
        self.spread([self._own], now)
        if roster.USES_HEADER in own_hello.headers:  # connected members may wait for it to choose their parent
            for link in filter(self._is_delayed, self._connections.links.values()):
                if not link.is_active:
                    link.told = None
        return self._own

    def _is_delayed(self, link: Link) -> bool:
        """Whether overload holds news up. Links to earlier versions do not count, so that their journals replay."""
        return self._strain.was_felt() and roster.CALM in link.record.extensions

    def send_last(self, link: Link, shouts: int) -> None:
        """Tell a member that this node leaves. ``shouts`` is the number of its last relayed shout."""
        self.own_entry()
        last = Member(self._profile.identity, self._version + 1, State.GONE, None, "left", shouts)
        link.unsent.append(self._table.entry_of_self(last).octets)
        self.send(link, self._connections.now)

    def _endpoint(self) -> str:
        """The endpoint that most peers on other computers were told, or without such peers the best one of this
        computer. In a secured cluster, the public key follows."""
        locality = self._own_hello.locality
        assert locality is not None
        endpoint, key = locality.told_to_all or self._choose(locality), self._own_hello.headers.get(PUBLIC_KEY_HEADER)
        return f"{endpoint}|{key}" if key else endpoint

    def _choose(self, locality: Locality) -> str:
        """Peers on this computer do not count, and those in its containers only if there are no others: they reach
        addresses that other computers do not. Nor do peers that have not answered, which may be out of reach."""
        records = (link.record for link in self._connections.links.values() if not link.record.awaits_hello)
        told = Counter(one.told_endpoint for one in records if one.endpoint.host not in locality.own_addresses)
        hosts = {text: Endpoint.parse(text).host for text, _ in told.most_common()}
        valid = [text for text, host in hosts.items() if is_reachable_address(host) and locality.listens_at(host)]
        inner = {one.address for one in locality.interfaces if one.kind == "containers"}
        outer = [text for text in valid if hosts[text] not in inner]
        self._is_guess = not outer
        return outer[0] if outer else self._toward_members(locality, inner) or (*valid, locality.endpoint)[0]

    def _toward_members(self, locality: Locality, inner: set[str]) -> str:
        """The endpoint in a network that this computer shares with a member on another one, or an empty text. All
        neighbours of this node may be on its own computer."""
        for entry in islice(reversed(self._table.entries.values()), _SAMPLED):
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
        """Publish changed groups and headers, and contradict what others say about this node."""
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
            self._table.be_patient()
            if rival.endpoint is not None and rival.incarnation != self._profile.incarnation:
                self._on_twin(rival.endpoint, now)
        self.publish(now)

    # -- sending -------------------------------------------------------------------------------------------------

    def spread(self, entries: list[Entry], now: float, source: Link | None = None) -> None:
        """Pass new entries on to the neighbours."""
        if not entries:
            return
        encoded = list(map(_octets, entries))
        for link in self._connections.active:
            if link is not source:
                link.unsent += encoded
        self._changed_at = now
        self.schedule(now)

    def is_frugal(self, now: float) -> bool:
        """Whether many nodes start on an overloaded computer. News then waits for the periodic check, because each
        further round would delay the start. Losses do not wait."""
        table = self._table
        is_urgent = table.about_self is not None or table.lived < table.lost_at + self._timing.ask
        return self.is_growing and self.is_settled and self._strain.is_felt(now) and not is_urgent

    def schedule(self, now: float) -> None:
        if self._round_due == NEVER and not self.is_frugal(now):
            if now > self._round_at + 2 * _SLOW_ROUND:
                self._busy_since = now
            pause = _SLOW_ROUND if self.is_growing or now > self._busy_since + _BRISK else _ROUND
            self._round_due = max(now, self._round_at + pause)
            self._timers.add(max(now + _ROUND / 100, self._round_due), Round.DUE)

    def on_round(self, timer: Round, now: float) -> None:
        if now >= self._round_due:  # otherwise a message has started this round already
            self._round_due, self._round_at = NEVER, now
            self.send_due(now, NEVER)

    def send_due(self, now: float, silence: float) -> None:
        """Send STATUS to the neighbours that need it now, or that got none for ``silence`` seconds."""
        if self._is_guess and silence < NEVER:
            self.on_moved(now)
        self._keep_own_entry_valid(now)
        self._find_parent(now)
        waiting, overdue = [], now - silence
        rarely = now - RARE * min(self._timing.ask, self._timing.evasive) if silence < NEVER else overdue
        root, parent = self._root, self.parent
        is_lost = self._depth == _NO_WAY
        for link in self._connections.links.values() if silence < NEVER else self._connections.active:
            record, told = link.record, link.told
            if record.awaits_hello or link.token or (record.blocked and not record.on_hold):
                continue
            if told is None or told[0] != self._flags_for(link):
                self.send(link, now)
            elif not link.is_active:
                continue
            elif link.sent_at <= (rarely if self._may_wait(link, told) else overdue):
                self.send(link, now)
            elif link is parent or link.flags & PARENT:
                if link.unsent or told[1] != root or told[2] != self._depth:
                    self.send(link, now)
            elif len(link.unsent) >= (1 if is_lost else _MANY) or (not is_lost and self._would_help(link, told)):
                waiting.append(link)
        if waiting:
            self.send(min(waiting, key=attrgetter("sent_at")), now)
            if len(waiting) > 1:
                self.schedule(now)

    def _may_wait(self, link: Link, told: tuple[int, bytes, int]) -> bool:
        """Whether a neighbour needs no frequent STATUS. While the cluster grows, it gets the news in its turn."""
        if not link.flags & roster.TRUSTS:
            return False
        return self.is_growing or not (link.unsent or told[1] != self._root or told[2] != self._depth)

    def _would_help(self, link: Link, told: tuple[int, bytes, int]) -> bool:
        """Whether a neighbour has no way to the root, and does not know this node's way."""
        is_lost = link.root != self._root or link.depth == _NO_WAY
        return is_lost and (told[1] != self._root or told[2] == _NO_WAY)

    def _flags_for(self, link: Link) -> int:
        flags = self.flags | CHOSEN * link.is_chosen | KEEP * link.is_wanted | PARENT * (link is self.parent)
        if self.is_worried and link.is_active and roster.CALM in link.record.extensions:
            flags |= roster.WORRIED
        return flags | roster.TRUSTS * link.is_trusted

    def send(self, link: Link, now: float, whole: int = 0, known: Sequence[bytes] = ()) -> None:
        """Send STATUS. ``whole`` has further flags; with any, the message has all entries but the ``known`` ones."""
        own, table = self.own_entry(), self._table
        entries, link.unsent = link.unsent, []
        if whole:
            entries = [own.octets, *filterfalse(set(known).__contains__, self._all_entries())]
        elif link.told is None:
            entries.append(own.octets)
        flags = self._flags_for(link)
        link.told, link.sent_at = (flags, self._root, self._depth), now
        flags |= whole | QUIET * self.is_quiet(now)
        head = roster.pack_status(flags, table.alive + 1, table.digest ^ own.digest, self._root, self._depth)
        self._connections.send(link, roster.STATUS, head + SEPARATOR.join(entries))

    def _all_entries(self) -> list[bytes]:
        """All entries of the table. A loss is passed on only as a rumour, because it may be old news: after a cut
        of the network, the member may run beside the receiver."""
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
        return now >= self._changed_at + _QUIET * self._timing.ask

    # -- the tree ------------------------------------------------------------------------------------------------

    def _find_parent(self, now: float) -> None:
        root = self._root = self._table.root.octets
        if self._table.root == self._profile.identity:
            self.parent, self._depth = None, 0
            return
        best, depth, heard = None, _NO_WAY, self._connections.heard_by(now)
        for link in self._connections.active:
            record = link.record
            if link.root != root or record.quiet_at <= heard or record.doubted or link.flags & PARENT:
                continue
            if link.depth + 1 < depth or (link.depth + 1 == depth < _NO_WAY and link is self.parent):
                best, depth = link, link.depth + 1
        self.parent, self._depth = best, depth

    def tree(self) -> list[Link]:
        """The links on which shouts are passed on: all neighbours, while this node has no way to the root."""
        active, parent = self._connections.active, self.parent
        if self._depth == _NO_WAY or (parent is not None and parent not in active):
            return active
        return [link for link in active if link is parent or link.flags & PARENT]

    # -- receiving -----------------------------------------------------------------------------------------------

    def on_status(self, link: Link, frames: Sequence[bytes], now: float) -> None:
        """Handle the STATUS of a member. Raises DecodeError."""
        flags, members, digest, root, depth, encoded = roster.decode_status(frames[1])
        table = self._table
        is_stranger = link.is_new and not table.is_alive(link.record.peer)
        depth = min(depth, _NO_WAY)
        is_test = link.flags & ~flags & roster.TRUSTS
        link.heard_at, link.tested_until = now, -NEVER
        if link.is_new or (flags ^ link.flags) & (CHOSEN | PARENT) or root != link.root or depth != link.depth:
            link.is_new, link.flags, link.root, link.depth = False, flags, root, depth
            self._connections.set_active(link)
            self.schedule(now)
        link.flags = flags
        if flags & WANTS_WHOLE and self._isolation.is_reliable(now):
            self.send(link, now, WHOLE, encoded if roster.CALM in link.record.extensions else ())
        elif is_test and not link.token:
            self.send(link, now)
        if encoded:
            was_behind = flags & WHOLE and table.alive + 1 < _BEHIND * members
            news = table.merge(entries_of(encoded, table.extensions), is_whole=bool(flags & WHOLE))
            if was_behind:  # the neighbours either know these members, or notice that they are behind, too
                self._changed_at = now
            else:
                self.spread(news, now, link)
            if table.about_self is not None or was_behind:
                self.schedule(now)
        # A node that has started again cannot wait for an answer: it would report running members as gone.
        if flags & (WHOLE | WANTS_WHOLE) == WHOLE or self._isolation.is_searching(now):
            self._synchronised_at = min(self._synchronised_at, now)
        if digest == table.digest ^ self.own_entry().digest or flags & WHOLE:
            link.differs_since = NEVER
        elif self._must_compare(link, members, is_stranger, now):
            # Under overload, the pause counts from the answer. Further questions would only delay that.
            self._synchronised_at = now + _UNANSWERED * self._timing.expired * self._is_delayed(link)
            link.differs_since = NEVER
            self.send(link, now, WHOLE | WANTS_WHOLE)
        # In a busy process, timers can be seconds late: one thread runs them, and competes with all reading threads.
        if table.about_self is not None or now >= self._round_due + (_OVERDUE if self.is_growing else _ROUND):
            self.on_round(Round.DUE, now)

    def _must_compare(self, link: Link, members: int, is_stranger: bool, now: float) -> bool:
        """Whether to exchange all entries with a member that has another digest."""
        link.differs_since = min(link.differs_since, now)
        known, rested = self._table.alive + 1, now - self._synchronised_at
        if link.token or link.record.peer not in self._connections.links:
            return False
        # After losses, it is rather the other node that lacks news, and these are on their way.
        is_shrinking = self._table.lived < self._table.lost_at + self._timing.evasive
        lacks_some = known < members and not is_shrinking
        if (known < _BEHIND * members and lacks_some) or (is_stranger and known <= members):
            is_due = rested >= _QUIET * self._timing.ask or (is_stranger and rested >= 2 * _ROUND)
        elif (link.flags & QUIET and self.is_quiet(now)) or (lacks_some and now > link.differs_since):
            is_due = rested >= (self._timing.evasive if self.is_frugal(now) else self._timing.ask)
        else:  # a cluster that always changes is never quiet
            pause = self._timing.expired * (_STRAINED if self._is_delayed(link) else 1)
            is_due = min(rested, now - link.differs_since) >= pause
        return is_due and self._isolation.is_reliable(now)
