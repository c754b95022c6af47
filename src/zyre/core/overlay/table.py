"""The latest entry of each member of a large cluster, and the events that follow from new entries.

A peer is present if it is connected or listed (``Directory.listed``), and never both. A connected peer tells this node
itself about its groups and headers, so its entries are only stored and passed on.

    alive ──a neighbour reports silence──> suspected ──no higher version in time──> gone
      └──────a neighbour reports a crash or a goodbye─────────────────────────────────┘

Timeouts use ``lived``, a clock that stands still while this process does.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import chain
from operator import attrgetter
from typing import Final

from zyre.core.effects import Probe
from zyre.core.membership.membership import Membership
from zyre.core.messaging.gaps import Gaps
from zyre.core.messaging.send_queue import UsesChanged
from zyre.core.overlay.copies import Copies
from zyre.core.overlay.entry import Entry, entry_of, notice
from zyre.core.overlay.rings import Rings
from zyre.core.part import Component, Shared
from zyre.core.peers.groups import Arrival, Departure
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, READY, Violation
from zyre.core.timers import NEVER
from zyre.events import Exit, ExitReason, Join, Leave, Returned, Updated
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.roster import USES_HEADER, Member, State

__all__ = ["GRACE", "Table"]

#: Share of ``Timing.expired`` in which a suspected member can answer. The first of its neighbours suspects it about
#: four seconds after it has stopped, because that neighbour's last sign of life is older than the stop.
GRACE: Final = 0.65
#: While other members answer their suspicions, news is slow. Then no suspicion ends until no answer has come for this
#: share of ``Timing.expired``.
_BACKLOG: Final = 0.3
#: Seconds for which a member is remembered as gone, so that older entries of it are ignored.
_REMEMBERED: Final = 600.0

_ALIVE: Final = State.ALIVE
_USES: Final = USES_HEADER.encode()
_events: Final = attrgetter("events")


class Table(Component):
    """The entries of all other members."""

    def __init__(self, shared: Shared, membership: Membership, gaps: Gaps, copies: Copies) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._membership, self._gaps = membership, gaps
        self._copies = copies
        self._own, self.extensions = profile.identity, profile.extensions
        self._timing, self._limits = profile.config.timing, profile.config.limits
        self._is_scoped = profile.config.scope != "any"
        self._always_fits = min(self._limits.groups, self._limits.headers, self._limits.header_value)
        """Entries of up to this many bytes cannot exceed a limit."""
        self.entries: dict[PeerId, Entry] = {}
        self.rings = Rings(self._own)
        self.alive = 0
        self.digest = 0
        """Hash of the entries of all members that are alive."""
        self.root = self._own
        """The lowest identity among these members and this node."""
        self.lived = 0.0
        self.lost_at = -_REMEMBERED
        """When a member was last suspected or gone."""
        self.doubted_at = -NEVER
        """When a member was last waited for because of its silence."""
        self.added = 0
        """Number of members that became known as alive so far."""
        self.about_self: Entry | None = None
        """The highest entry about this node that has arrived since the last look."""
        self.quiet: set[PeerId] = set()
        """Listed peers for which the program's last event is Evasive or Silent."""
        self._doubted: dict[PeerId, float] = {}
        """Present peers without a valid entry, each with the time at which it counts as gone."""
        self._answered_at = self._patient_until = -_REMEMBERED
        self._restarted: dict[PeerId, float] = {}
        """Connected peers with the entry of another process, each with the time of its arrival."""
        self._gone: dict[PeerId, float] = {}
        self.avoided: dict[PeerId, float] = {}
        """Members that run, but that this node cannot reach, each with the time until which it is no neighbour."""

    def living(self) -> Iterator[Entry]:
        """The members that may be neighbours."""
        entries: Iterable[Entry] = self.entries.values()
        if self.avoided:
            entries = (entry for entry in entries if entry.peer not in self.avoided)
        return filter(attrgetter("public"), entries)

    @property
    def has_doubts(self) -> bool:
        return bool(self._doubted)

    def is_doubted(self, peer: PeerId) -> bool:
        return peer in self._doubted

    def doubted(self) -> list[PeerId]:
        return list(self._doubted)

    def is_alive(self, peer: PeerId) -> bool:
        return (entry := self.entries.get(peer)) is not None and entry.state is _ALIVE

    def entry_of_self(self, member: Member) -> Entry:
        return entry_of(member, self.extensions)

    @property
    def has_new_certificate(self) -> bool:
        """Whether this node's latest entry has a certificate that was replaced."""
        return False

    # -- new entries ---------------------------------------------------------------------------------------------

    def merge(self, entries: list[Entry], *, is_whole: bool = False) -> list[Entry]:
        """Apply entries, and return those that were new. ``is_whole``: they are all entries of another node."""
        known = self.entries
        get = known.get
        fresh = [entry for entry in entries if get(entry.peer) is not entry]  # most entries arrive several times
        if not fresh:
            return fresh
        news: list[Entry] = []
        entered: list[Entry] = []
        lost: set[PeerId] = set()
        digest = 0
        listed, connected, own = self._directory.listed, self._directory.by_id, self._own
        fits = 0 if self._is_scoped or len(known) + len(fresh) > self._limits.members else self._always_fits
        for entry in fresh:
            peer = entry.peer
            if not 0 < entry.size <= fits or peer in known or peer in connected or peer in listed or peer == own:
                if self._accepts(entry, is_whole):
                    self._enter(entered)  # keep the order of the events
                    news += entered
                    entered = []
                    digest ^= self._replace(entry, lost)
                    news.append(entry)
                continue
            known[peer] = listed[peer] = entry  # a thousand nodes that meet run these lines a million times
            digest ^= entry.digest
            entered.append(entry)
        self._enter(entered)
        self.digest ^= digest
        self._after_losses(lost)
        return news + entered

    def _accepts(self, entry: Entry, is_whole: bool) -> bool:
        if entry.peer == self._own:
            if self.about_self is None or entry.rank > self.about_self.rank:
                self.about_self = entry
            return False
        former = self.entries.get(entry.peer)
        if former is not None:
            return entry.rank > former.rank and self._is_permitted(entry)
        if len(self.entries) >= self._limits.members:
            self._counters.violations[Violation.PEERS_FULL] += 1
            return False
        # Otherwise nodes would remind each other of departed members without an end.
        return not (is_whole and entry.state is not _ALIVE) and self._is_permitted(entry)

    def _is_permitted(self, entry: Entry) -> bool:
        """Whether this node would accept the member's HELLO."""
        public, limits, locality = entry.public, self._limits, self._own_hello.locality
        if public is None or entry.endpoint is None:
            return True
        if self._is_scoped and locality is not None and not locality.admits(entry.endpoint.host):
            return False
        if entry.size <= self._always_fits:
            return True
        longest = max((len(value.encode()) for value in public.headers.values()), default=0)
        is_within = len(public.groups) <= limits.groups and len(public.headers) <= limits.headers
        if is_within and longest <= limits.header_value and entry.size <= limits.hello:
            return True
        self._counters.violations[Violation.HELLO_REFUSED] += 1
        return False

    def _enter(self, entries: list[Entry]) -> None:
        if entries:
            self._count_in(entries)
            self._announce(entries)

    def _count_in(self, entries: list[Entry]) -> None:
        self.alive += len(entries)
        self.added += len(entries)
        self.rings.add(entries)
        self.root = min(self.root, min(map(attrgetter("peer"), entries)))

    def _announce(self, entries: list[Entry]) -> None:
        self._events += chain.from_iterable(map(_events, entries))
        self._directory.on_listed()
        absent = self._gaps.absences.peers
        for entry in entries if absent else ():
            if entry.peer in absent and entry.public is not None:
                self._gaps.on_return(entry.public, entry.incarnation)
        if self._groups.watched or self._groups.live:
            joins = (event for entry in entries for event in entry.events if isinstance(event, Join))
            self._groups.changes += (Arrival(join.group, join.peer) for join in joins)

    def _replace(self, entry: Entry, lost: set[PeerId]) -> int:
        """Store an entry, and cause its events. Returns the change of the digest."""
        peer = entry.peer
        former, self.entries[peer] = self.entries.get(peer), entry
        was_alive = former is not None and former.state is _ALIVE
        if entry.state is _ALIVE:
            if not was_alive:
                self._count_in([entry])
                self._gone.pop(peer, None)
                lost.discard(peer)
            if self._doubted.pop(peer, None) is not None:
                self._answered_at = self.lived
            self._show(entry)
            if _USES in entry.octets:
                self._delivery.asides.append(UsesChanged(peer))
        else:
            if was_alive:
                self.alive -= 1
                lost.add(peer)
            self._gone.pop(peer, None)
            self._gone[peer] = self.lived
            self._on_bad_news(entry)
        return entry.digest ^ (0 if former is None else former.digest)

    def _after_losses(self, lost: Collection[PeerId]) -> None:
        if lost:
            self.lost_at = self.lived
            self.rings.remove(lost)
            if self.root in lost:
                self.root = min([self._own, *(peer for peer, entry in self.entries.items() if entry.public)])

    def _show(self, entry: Entry) -> None:
        """Tell the program about a member that is alive, unless the member does that itself."""
        peer, listed = entry.peer, self._directory.listed
        if listed.get(peer) is entry and peer not in self.quiet:
            return
        record = self._directory.by_id.get(peer)
        if record is not None and record.state is READY:
            if record.incarnation == entry.incarnation:
                return
            if not record.awaits_hello:
                self._restarted.setdefault(peer, self.lived)
                return
            self._membership.discard(record, "replaced")
        if peer in listed and listed[peer].incarnation != entry.incarnation:
            self.unlist(peer, "replaced")
        former, listed[peer] = listed.get(peer), entry
        if former is None:
            self._announce([entry])
        else:
            self._compare(former, entry)

    def _compare(self, former: Entry, entry: Entry) -> None:
        old, new, events = former.public, entry.public, self._events
        assert old is not None
        assert new is not None
        self._directory.on_listed()
        peer, name = new.uuid, new.name
        if peer in self.quiet:
            self.quiet.discard(peer)
            events.append(Returned(peer, name))
        if old.headers != new.headers:
            changed = {key: value for key, value in new.headers.items() if old.headers.get(key) != value}
            events.append(Updated(peer, name, FrozenDict(changed), frozenset(old.headers).difference(new.headers)))
        if old.groups != new.groups:
            for group in sorted(old.groups - new.groups):
                events.append(Leave(peer, name, group))
                self._groups.changes.append(Departure(group, peer))
            for group in sorted(new.groups - old.groups):
                events.append(Join(peer, name, group))
                self._groups.changes.append(Arrival(group, peer))

    # -- members that are suspected or gone ----------------------------------------------------------------------

    def _on_bad_news(self, entry: Entry) -> None:
        peer = entry.peer
        if entry.state is State.GONE and not (entry.shouts and self._copies.is_awaited(entry, self.lived)):
            self._doubted.pop(peer, None)
            self._remove(peer, entry.reason, is_overdue=False)
        elif peer in self._directory.listed or peer in self._directory.by_id:
            deadline = self.lived + self._timing.expired * (2 * GRACE if entry.state is State.RUMOURED else GRACE)
            self._doubted[peer] = min(deadline, self._doubted.get(peer, deadline))

    def report(self, peer: PeerId, state: State, reason: ExitReason) -> list[Entry]:
        """Record this node's own finding about a member. Returns the new entry, if there is one."""
        entry = self.entries.get(peer)
        return [] if entry is None else self.merge([notice(entry, state, reason, self.extensions)])

    def _remove(self, peer: PeerId, reason: ExitReason, *, is_overdue: bool) -> None:
        """Remove a member that others have lost. If it is connected and heard, this node's own checks decide."""
        record = self._directory.by_id.get(peer)
        if peer in self._directory.listed:
            self.unlist(peer, reason)
        elif record is not None and (record.awaits_hello or (is_overdue and record.phase is not ALIVE)):
            self._membership.discard(record, reason)
        elif record is not None and reason == "crashed":
            if record.doubted and record.verified_at != NEVER:  # the report replaces this node's second test
                self._membership.discard(record, reason)
            else:
                self.test_if_crashed(record)

    def test_if_crashed(self, record: PeerRecord) -> None:
        """Test a connected peer if it is reported as crashed. This node may have missed the crash: a dying process can
        still accept a connection, and its HELLO can be read after the report."""
        entry = self.entries.get(record.peer)
        if entry is not None and entry.state is State.GONE and entry.reason == "crashed":
            self._delivery.effects.append(Probe(record.link, record.endpoint.text))

    def unlist(self, peer: PeerId, reason: ExitReason) -> None:
        """Remove a listed peer. The program gets an Exit event."""
        entry = self._directory.listed.pop(peer)
        public = entry.public
        assert public is not None
        self._gaps.on_exit(public, entry.incarnation, reason)
        self._directory.on_listed()
        self._events.append(Exit(peer, public.name, reason))
        self._counters.exits[reason] += 1
        self.quiet.discard(peer)
        if self._groups.watched:
            self._groups.changes += (Departure(group, peer) for group in sorted(public.groups))
        self._membership.on_unlisted(peer)

    def doubt_all(self, seconds: float) -> None:
        """Forget which members are alive. Present peers stay if their entries arrive again within ``seconds``."""
        for entry in list(self.entries.values()):
            if entry.state is _ALIVE:
                del self.entries[entry.peer]
                self._doubted[entry.peer] = self.lived + seconds
        self.alive, self.digest, self.root, self.rings = 0, 0, self._own, Rings(self._own)

    def be_patient(self) -> None:
        """Give suspected members more time for a while. This node has slept, or was suspected itself, so it probably
        gets old suspicions now, and their answers later."""
        self._patient_until = self.lived + self._timing.expired

    def avoid(self, peer: PeerId, seconds: float) -> None:
        self.avoided[peer] = self.lived + seconds
        self.rings.remove((peer,))

    def pass_time(self, seconds: float, is_growing: bool) -> None:
        """Advance ``lived``, and remove members that have not answered. News is slow while the cluster grows fast."""
        self.lived = lived = self.lived + seconds
        if is_growing:
            self._answered_at = lived
        if self._doubted:
            self.doubted_at = lived
            self._end_doubts()
        if self._restarted:
            self._show_restarted()
        while self._gone and lived >= self._gone[peer := next(iter(self._gone))] + _REMEMBERED:
            del self._gone[peer], self.entries[peer]
        for peer in [peer for peer, until in self.avoided.items() if lived >= until] if self.avoided else ():
            del self.avoided[peer]
            self.rings.is_outdated = True

    def _show_restarted(self) -> None:
        """List new processes that have not replaced the connection to their predecessor by a HELLO of their own."""
        for peer, since in list(self._restarted.items()):
            entry, record = self.entries.get(peer), self._directory.by_id.get(peer)
            if entry is None or entry.state is not _ALIVE or (record and record.incarnation == entry.incarnation):
                del self._restarted[peer]
            elif record is None:
                del self._restarted[peer]
                self._show(entry)
            elif 0 < record.incarnation < entry.incarnation and self.lived >= since + self._timing.ask:
                self._membership.discard(record, "replaced")
                self._show(entry)

    def _end_doubts(self) -> None:
        timing, due = self._timing, self.lived
        if due < max(self._answered_at + _BACKLOG * timing.expired, self._patient_until):
            due -= max(0.0, timing.unreachable - timing.expired)
        for peer, deadline in list(self._doubted.items()):
            entry = self.entries.get(peer)
            if self.is_alive(peer):  # the peer has entered again after its removal
                del self._doubted[peer]
            elif deadline <= due or (
                entry is not None and entry.shouts and not self._copies.is_awaited(entry, self.lived)
            ):
                del self._doubted[peer]
                self._remove(peer, "expired" if entry is None else entry.reason, is_overdue=True)
