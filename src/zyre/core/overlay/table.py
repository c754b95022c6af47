"""The membership table of a large cluster: stores the latest entry of each member, and turns changes into events.

A present peer is either connected or listed (``Directory.listed``), never both. A connected peer reports its groups and
headers directly, so its entries are only stored and forwarded, and cause no events.

Failures follow the suspicion mechanism of SWIM (Das, Gupta, Motivala, 2002): a suspected member refutes the suspicion
by publishing a higher version of its entry. Unlike in SWIM, a crash or a goodbye skips the suspicion.

    alive ──a neighbour reports silence──> suspected ──no higher version in time──> gone
      └──────a neighbour reports a crash or a goodbye─────────────────────────────────┘

Timeouts are measured by ``uptime``, a clock that does not advance while this process is suspended.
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
from zyre.core.peers.followers import longest_header
from zyre.core.peers.groups import Arrival, Departure
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, READY, REASONS_OF_SILENCE, Violation
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.events import Exit, ExitReason, Join, Leave, Returned, Updated
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.roster import USES_HEADER, Member, State

__all__ = ["GRACE", "Table"]

#: Time in which a suspected member can refute the suspicion, as a fraction of ``Timing.expired``. The fraction is below
#: 1 because part of that timeout is already over: a member has been silent for about four seconds when its first
#: neighbour suspects it.
GRACE: Final = 0.65
#: If other members are still refuting suspicions, updates are evidently slow, and more refutations may be in flight. So
#: suspected members get extra time until no refutation has arrived for this fraction of ``Timing.expired``.
_REFUTATION_QUIET_PERIOD: Final = 0.3
#: How long the entry of a departed member is kept as a tombstone, in seconds, so that its older entries are ignored.
_TOMBSTONE_RETENTION: Final = 600.0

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
        """An entry of up to this many bytes is too small to exceed any limit on groups or headers, and needs no
        check."""
        self.entries: dict[PeerId, Entry] = {}
        self.rings = Rings(self._own)
        self.alive = 0
        self.digest = 0
        """Hash of the entries of all members that are alive."""
        self.root = self._own
        """The root of the spanning tree: the lowest identity among the living members and this node."""
        self.uptime = 0.0
        self.lost_at = -_TOMBSTONE_RETENTION
        """The ``uptime`` at which a living member was last reported as suspected or gone."""
        self.doubted_at = -NEVER
        """The latest ``uptime`` at which this node was waiting for a suspected member to refute the suspicion."""
        self.added = 0
        """How many times a member has been added as alive. The periodic check derives the cluster's growth from
        this."""
        self.about_self: Entry | None = None
        """The highest-ranking entry about this node itself that has arrived, until ``Exchange`` has checked whether it
        must be refuted."""
        self.quiet: set[PeerId] = set()
        """Listed peers that were reported to the program as evasive or silent, and are still owed a Returned event."""
        self._doubted: dict[PeerId, float] = {}
        """Present peers that are suspected or have no entry, each with the ``uptime`` at which it will be removed."""
        self._answered_at = self._extended_until = -_TOMBSTONE_RETENTION
        self._restarted: dict[PeerId, float] = {}
        """Connected peers that seem to have been restarted, because an entry with another incarnation has arrived. The
        value is the ``uptime`` of its arrival."""
        self._gone: dict[PeerId, float] = {}
        self.avoided: dict[PeerId, float] = {}
        """Members that are running, but that this node cannot reach. Until the given ``uptime``, they are not chosen as
        neighbours."""
        self.unpaired: dict[PeerId, Endpoint] = {}
        """Living members on computers that this one has not paired. Their entries are stored and forwarded, but they
        are not listed: this node must connect to them, as to any stranger."""

    def living(self) -> Iterator[Entry]:
        """Yield the members that can be chosen as neighbours: those that are alive and not avoided."""
        entries: Iterable[Entry] = self.entries.values()
        if self.avoided or self.unpaired:
            entries = (entry for entry in entries if entry.peer not in self.avoided and entry.peer not in self.unpaired)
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
        """Whether this node's certificate has been replaced since it published its last entry."""
        return False

    # -- new entries ---------------------------------------------------------------------------------------------

    def merge(self, entries: list[Entry], *, is_whole: bool = False) -> list[Entry]:
        """Apply received entries, and return those that were new.

        ``is_whole`` is true if they come from a full sync.
        """
        known = self.entries
        get = known.get
        fresh = [entry for entry in entries if get(entry.peer) is not entry]  # most entries arrive several times
        if not fresh:
            return fresh
        updates: list[Entry] = []
        entered: list[Entry] = []
        lost: set[PeerId] = set()
        digest = 0
        listed, connected, own = self._directory.listed, self._directory.by_id, self._own
        fits = 0 if self._is_scoped or len(known) + len(fresh) > self._limits.members else self._always_fits
        unpaired = () if self._directory.trust.admits_all else {one.peer for one in fresh if self._is_unpaired(one)}
        for entry in fresh:
            peer = entry.peer
            is_special = peer in known or peer in connected or peer in listed or peer == own or peer in unpaired
            if is_special or not 0 < entry.size <= fits:
                if self._accepts(entry, is_whole):
                    self._enter(entered)  # announce earlier entries first, to keep the events in order
                    updates += entered
                    entered = []
                    digest ^= self._replace(entry, lost)
                    updates.append(entry)
                continue
            # Fast path for a new member. When a thousand nodes start together, these lines run a million times.
            known[peer] = listed[peer] = entry
            digest ^= entry.digest
            entered.append(entry)
        self._enter(entered)
        self.digest ^= digest
        self._after_losses(lost)
        return updates + entered

    def _is_unpaired(self, entry: Entry) -> bool:
        return entry.endpoint is not None and not self._directory.trust.may_list(entry.peer, entry.endpoint)

    def follow_pairings(self) -> None:
        """List the members on computers that have just been paired, and remove those that are no longer paired."""
        for peer, entry in list(self._directory.listed.items()):
            if self._is_unpaired(entry):
                self.unlist(peer, "revoked")
        for peer, entry in list(self.entries.items()):
            if peer in self.unpaired:
                self._show(entry)
            elif self._is_unpaired(entry):
                # Perhaps no member monitors it any more. If one still does, the member will refute this report.
                self.report(peer, State.GONE, "revoked")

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
        # In a full sync, ignore departed members that this node does not know. Otherwise nodes would keep restoring
        # each other's expired tombstones.
        return not (is_whole and entry.state is not _ALIVE) and self._is_permitted(entry)

    def _is_permitted(self, entry: Entry) -> bool:
        """Whether an entry passes the same checks of scope and size as the member's HELLO would have to."""
        public, limits, locality = entry.public, self._limits, self._own_hello.locality
        if public is None or entry.endpoint is None:
            return True
        if self._is_scoped and locality is not None and not locality.admits(entry.endpoint.host):
            return False
        if entry.size <= self._always_fits:
            return True
        longest = longest_header(public.headers)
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
        if self._groups.own or self._groups.watched or self._groups.live:
            joins = (event for entry in entries for event in entry.events if isinstance(event, Join))
            self._groups.changes += (Arrival(join.group, join.peer) for join in joins)

    def _replace(self, entry: Entry, lost: set[PeerId]) -> int:
        """Store an entry, and create the events that follow from it. Returns the value to XOR into the digest."""
        peer = entry.peer
        former, self.entries[peer] = self.entries.get(peer), entry
        was_alive = former is not None and former.state is _ALIVE
        if entry.state is _ALIVE:
            if not was_alive:
                self._count_in([entry])
                self._gone.pop(peer, None)
                lost.discard(peer)
            if self._doubted.pop(peer, None) is not None:
                self._answered_at = self.uptime
            self._show(entry)
            if _USES in entry.octets:
                self._delivery.asides.append(UsesChanged(peer))
        else:
            if was_alive:
                self.alive -= 1
                lost.add(peer)
            self.unpaired.pop(peer, None)
            self._gone.pop(peer, None)
            self._gone[peer] = self.uptime
            self._on_failure_report(entry)
        return entry.digest ^ (0 if former is None else former.digest)

    def _after_losses(self, lost: Collection[PeerId]) -> None:
        if lost:
            self.lost_at = self.uptime
            self.rings.remove(lost)
            if self.root in lost:
                self.root = min([self._own, *(peer for peer, entry in self.entries.items() if entry.public)])

    def _show(self, entry: Entry) -> None:
        """Record a living member as present (``Directory.listed``), and give the program events for its arrival or its
        changes.

        Nothing is reported for a connected member, because its own messages cause the events.
        """
        peer, listed = entry.peer, self._directory.listed
        if entry.endpoint is not None and self._is_unpaired(entry):
            if peer in listed:
                self.unlist(peer, "replaced")
            self.unpaired[peer] = entry.endpoint.plain
            self.rings.remove((peer,))
            return
        if self.unpaired.pop(peer, None) is not None:
            self.rings.is_outdated = True
        if listed.get(peer) is entry and peer not in self.quiet:
            return
        record = self._directory.by_id.get(peer)
        if record is not None and record.state is READY:
            if record.incarnation == entry.incarnation:
                return
            if not record.awaits_hello:
                self._restarted.setdefault(peer, self.uptime)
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

    def _on_failure_report(self, entry: Entry) -> None:
        peer = entry.peer
        if entry.state is State.GONE and not (entry.shouts and self._copies.is_awaited(entry, self.uptime)):
            self._doubted.pop(peer, None)
            self._remove(peer, entry.reason, is_overdue=False)
        elif peer in self._directory.listed or peer in self._directory.by_id:
            deadline = self.uptime + self._timing.expired * (2 * GRACE if entry.state is State.RUMOURED else GRACE)
            self._doubted[peer] = min(deadline, self._doubted.get(peer, deadline))

    def report(self, peer: PeerId, state: State, reason: ExitReason) -> list[Entry]:
        """Record that this node itself has found a member suspect or gone. Returns the new entries, at most one."""
        entry = self.entries.get(peer)
        return [] if entry is None else self.merge([notice(entry, state, reason, self.extensions)])

    def _remove(self, peer: PeerId, reason: ExitReason, *, is_overdue: bool) -> None:
        """Remove a member that other nodes have reported as gone.

        If the member is connected to this node and is responding, it stays until this node's own checks fail.
        """
        record = self._directory.by_id.get(peer)
        if peer in self._directory.listed:
            self.unlist(peer, reason)
        elif record is not None and (record.awaits_hello or (is_overdue and record.phase is not ALIVE)):
            self._membership.discard(record, reason)
        elif record is not None and reason == "crashed":
            # If the peer has already refused a test connection, another node's crash report confirms the crash, and the
            # usual second test is not needed.
            if record.doubted and record.verified_at != NEVER:
                self._membership.discard(record, reason)
            else:
                self.test_if_crashed(record)

    def test_if_crashed(self, record: PeerRecord) -> None:
        """Probe a connected peer if another node has reported its crash.

        This node can miss a crash as follows: a dying process accepts a connection and sends HELLO, then the crash
        report arrives, and only then does this node read the HELLO and admit the peer.
        """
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
        if self._groups.own or self._groups.watched:
            silent = public if reason in REASONS_OF_SILENCE else None
            self._groups.changes += (Departure(group, peer, silent) for group in sorted(public.groups))
        self._membership.on_unlisted(peer)

    def doubt_all(self, seconds: float) -> None:
        """Forget which members are alive, in order to rejoin the cluster. Each peer is removed unless its entry arrives
        again within ``seconds``."""
        for entry in list(self.entries.values()):
            if entry.state is _ALIVE:
                del self.entries[entry.peer]
                self._doubted[entry.peer] = self.uptime + seconds
        self.unpaired.clear()
        self.alive, self.digest, self.root, self.rings = 0, 0, self._own, Rings(self._own)

    def extend_timeouts(self) -> None:
        """Give suspected members extra time for a while.

        This is called when this node was suspended, overloaded or suspected itself. It is then probably reading a
        backlog, in which old suspicions come well before their refutations.
        """
        self._extended_until = self.uptime + self._timing.expired

    def avoid(self, peer: PeerId, seconds: float) -> None:
        self.avoided[peer] = self.uptime + seconds
        self.rings.remove((peer,))

    def pass_time(self, seconds: float, is_growing: bool) -> None:
        """Advance ``uptime``, and remove the members that have not refuted a suspicion in time.

        If ``is_growing`` is true, they get extra time, because updates are slow while the cluster grows fast.
        """
        self.uptime = lived = self.uptime + seconds
        if is_growing:
            self._answered_at = lived
        if self._doubted:
            self.doubted_at = lived
            self._end_doubts()
        if self._restarted:
            self._show_restarted()
        while self._gone and lived >= self._gone[peer := next(iter(self._gone))] + _TOMBSTONE_RETENTION:
            del self._gone[peer], self.entries[peer]
        for peer in [peer for peer, until in self.avoided.items() if lived >= until] if self.avoided else ():
            del self.avoided[peer]
            self.rings.is_outdated = True

    def _show_restarted(self) -> None:
        """List restarted members that have not sent HELLO in time, and disconnect from their old processes."""
        for peer, since in list(self._restarted.items()):
            entry, record = self.entries.get(peer), self._directory.by_id.get(peer)
            if entry is None or entry.state is not _ALIVE or (record and record.incarnation == entry.incarnation):
                del self._restarted[peer]
            elif record is None:
                del self._restarted[peer]
                self._show(entry)
            elif 0 < record.incarnation < entry.incarnation and self.uptime >= since + self._timing.ask:
                self._membership.discard(record, "replaced")
                self._show(entry)

    def _end_doubts(self) -> None:
        timing, due = self._timing, self.uptime
        if due < max(self._answered_at + _REFUTATION_QUIET_PERIOD * timing.expired, self._extended_until):
            due -= max(0.0, timing.unreachable - timing.expired)
        for peer, deadline in list(self._doubted.items()):
            entry = self.entries.get(peer)
            if self.is_alive(peer):  # the peer was removed, and has entered again since
                del self._doubted[peer]
            elif deadline <= due or (
                entry is not None and entry.shouts and not self._copies.is_awaited(entry, self.uptime)
            ):
                del self._doubted[peer]
                self._remove(peer, "expired" if entry is None else entry.reason, is_overdue=True)
