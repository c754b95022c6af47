"""Keeps the known members of each group (known_members.py) up to date, whether or not a lock is in use.

Messages are sent only after a member has fallen silent. MISSING asks the others whether they miss that member, too.
VOTERS tells a member that returns, or joins the smaller side of a partition, which members count.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Final, NamedTuple, TypeAlias

from zyre.core.elections.election_messages import Elections
from zyre.core.elections.known_members import MAX_VIEWS, Absence, KnownMembers
from zyre.core.elections.lease_state import LEADER, Claim
from zyre.core.elections.voters import is_voter, lease_item
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.groups import Arrival, Departure
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.endpoint import public_key_in
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.elections import leases
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Census"]

#: A group, and the name of a lease that the program has opened to strangers, or else ``leases.UNOPENED``.
_Key: TypeAlias = tuple[str, str]

#: A node asks at most this many members whether they miss a silent one, so that the cost for each member is constant.
_MAX_WITNESSES: Final = 16
#: In a large cluster, the news of a silent member takes longer to reach all. So each step takes this many times longer.
_LARGE_STEP_FACTOR: Final = 3
#: If a timer is late by this fraction of a step, the process was paused, and has not seen who is still present.
_LATE_FRACTION: Final = 0.25


@dataclass(slots=True, eq=False)
class _Count:
    """The known members for one key, and the progress of the next change."""

    key: _Key
    known: KnownMembers = field(default_factory=KnownMembers)
    due: float = 0.0
    """The time of the next step. Each arrival or departure postpones it."""
    has_timer: bool = False
    is_proposed: bool = False
    question: int = 0
    awaited: set[PeerId] = field(default_factory=set)
    """The members that have not yet agreed to the MISSING with the number ``question``."""


class _Step(NamedTuple):
    """Timer for the next step of a change."""

    of: _Count


class Census(Part):
    """Decides whether some members are a majority of a group that has no stated size."""

    __slots__ = ("_await_entries", "_counts", "_elections", "_has_extensions", "_own", "_step")

    def __init__(self, shared: Shared, elections: Elections, await_entries: Callable[[Part], None]) -> None:
        super().__init__(shared)
        self._elections = elections
        self._await_entries = await_entries
        self._has_extensions = bool(shared.profile.extensions)
        self._own = shared.profile.identity
        # Within this time, all members notice that one has fallen silent.
        self._step = shared.profile.config.timing.expired
        self._counts: dict[_Key, _Count] = {}

    def handlers(self) -> Mapping[int, Handler]:
        return {leases.VOTERS: self._on_voters, leases.MISSING: self._on_missing} if self._has_extensions else {}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Step: self._on_step}

    # -- majorities ----------------------------------------------------------------------------------------------

    def is_majority(self, group: str, name: str, voters: Set[PeerId]) -> bool:
        """Whether ``voters`` are a majority of the members that count for the lease ``name``."""
        count = self._count_for(group, name)
        return count is None or count.known.is_majority(voters, self._present(count.key))

    def may_grant(self, claim: Claim, voters: Set[PeerId], now: float) -> bool:
        """Whether ``voters`` may grant or renew a lease of this node."""
        if (count := self._count_for(claim.group, claim.name)) is None:
            return True
        known, present = count.known, self._present(count.key)
        return known.is_majority(voters, present) and (
            claim.held or known.rules_out_holder({self._own, *voters}, present, now - claim.seconds)
        )

    def awaited_members(self, group: str, name: str) -> list[str]:
        """The names of the silent members, if the present ones are no majority without them."""
        count = self._count_for(group, name)
        if count is None or self._has_majority(count):
            return []
        return sorted(absence.name for absence in count.known.absent.values())

    def _review(self, count: _Count, now: float) -> None:
        """Tell the group's contest whether the present members may have a leader."""
        group, known = count.key[0], count.known
        if count is self._count_for(group, LEADER):
            may_lead = not known.absent or known.may_lead(self._present(count.key))
            self._elections.review(group, known.absent.keys() - known.partners, now, may_lead=may_lead)

    def _count_for(self, group: str, name: str) -> _Count | None:
        return self._counts.get((group, name)) or self._counts.get((group, leases.UNOPENED))

    def _has_majority(self, count: _Count) -> bool:
        present = self._present(count.key)
        return count.known.is_majority(present, present)

    def _connected(self, key: _Key) -> dict[PeerId, PeerRecord]:
        members, trust = self._groups.connected(key[0]), self._directory.trust
        return {peer: one for peer, one in members.items() if one.extensions and is_voter(trust, one, *key)}

    def _present(self, key: _Key) -> set[PeerId]:
        return {self._own, *self._connected(key), *self._directory.listed_in(key[0])}

    # -- arrivals and departures ---------------------------------------------------------------------------------

    def _counts_of(self, group: str) -> list[_Count]:
        """The counts of a group. A lease that is open to strangers has other voters, and so a count of its own."""
        if not self._has_extensions or not self._views.has_program_joined(group):
            return []
        key = group, leases.UNOPENED
        counts = [self._counts.get(key) or self._counts.setdefault(key, _Count(key))]
        kind, prefix = lease_item(group)
        for item in sorted(self._directory.trust.opened):
            if item[0] == kind and item[1].startswith(prefix):
                key = group, item[1].removeprefix(prefix)
                if key not in self._counts:
                    self._counts[key] = _Count(key, counts[0].known.copy())
                counts.append(self._counts[key])
        return counts

    def joined(self, group: str, now: float) -> None:
        for count in self._counts_of(group):
            if not count.known.views and len(self._present(count.key)) > 1:
                self._restart(count, now)

    def withdraw(self, group: str) -> None:
        self._counts = {key: count for key, count in self._counts.items() if key[0] != group}

    def follow(self, now: float) -> None:
        """Apply ``Groups.changes``."""
        by_group: dict[str, list[Arrival | Departure]] = {}
        for change in self._groups.changes:
            if change.group in self._groups.own and isinstance(change, Arrival | Departure):
                by_group.setdefault(change.group, []).append(change)
        for group, changes in by_group.items():
            for count in self._counts_of(group):
                self._apply(count, changes, now)

    def _apply(self, count: _Count, changes: list[Arrival | Departure], now: float) -> None:
        known, trust = count.known, self._directory.trust
        members = {one.peer for one in changes if one.peer is not None and self._is_member(count.key, one.peer)}
        gone = {one.peer: one.silent for one in changes if isinstance(one, Departure) and one.peer not in members}
        keys = {one.peer: one.claimed_key for one in changes if isinstance(one, Departure)}
        silent = {
            peer: Absence(last.name, _host_of(last.address), _label_of(keys[peer], last.name))
            for peer, last in gone.items()
            if last is not None and last.extensions and is_voter(trust, last, *count.key)
        }
        # A stranger that comes and goes must not delay a change.
        arrived = sorted(members)
        has_changed = bool(arrived or silent) or any(not view.isdisjoint(gone) for view in known.views)
        ended = [peer for peer, last in gone.items() if last is None]
        # The latest arrivals are in no view yet. A large cluster does without them, because listing it takes long.
        if ended and not (known.views and self._directory.listed):
            known.retire([frozenset(known.everyone(self._present(count.key)).union(gone))], now)
        known.end(ended, now)
        if silent:
            known.miss(silent, self._present(count.key))
            self._await_entries(self)
        elif known.is_hearsay and not (known.views and known.views[0] & self._present(count.key)):
            # All members from which this newcomer could have its views have ended. If it kept waiting for members that
            # it has never met, and told the next newcomer to, no restart would ever end the wait.
            count.known = known = KnownMembers(ended=known.ended)
        for peer in arrived:
            if (record := self._directory.by_id.get(peer)) is None:
                known.welcome(peer, "")
            else:
                # Behind a circuit, the address belongs to another network, and several networks may have it.
                label = None if record.circuit is None else _label_of(record.claimed_key, record.name)
                known.welcome(peer, _host_of(record.address), label)
        for peer in arrived:
            self._inform(count, peer, now)
        if has_changed:
            self._restart(count, now)
        self._review(count, now)

    def _is_member(self, key: _Key, peer: PeerId) -> bool:
        record = self._groups.connected(key[0]).get(peer)
        if record is None:
            entry = self._directory.listed.get(peer)
            return entry is not None and entry.public is not None and key[0] in entry.public.groups
        return bool(record.extensions) and is_voter(self._directory.trust, record, *key)

    def entered(self, record: PeerRecord, now: float) -> None:
        """In a large cluster, a member arrives first and is connected later."""
        if self._directory.listed:
            for count in self._counts.values():
                self._inform(count, record.peer, now)

    # -- changing the view ---------------------------------------------------------------------------------------

    def _restart(self, count: _Count, now: float) -> None:
        count.is_proposed = False
        self._wait(count, now)

    def _step_of(self, count: _Count) -> float:
        return self._step * (_LARGE_STEP_FACTOR if self._directory.listed else 1)

    def _wait(self, count: _Count, now: float) -> None:
        count.due = now + self._step_of(count)
        if not count.has_timer:
            count.has_timer = True
            self._timers.add(count.due, _Step(count))

    def _on_step(self, step: _Step, now: float) -> None:
        count, known = step.of, step.of.known
        if self._counts.get(count.key) is not count:
            return
        if now < count.due:
            self._timers.add(count.due, step)
            return
        count.has_timer = False
        present = self._present(count.key)
        is_late = now > count.due + _LATE_FRACTION * self._step_of(count)
        if is_late or any(self._directory.is_quiet(peer) for peer in present if peer != self._own):
            self._restart(count, now)
            return
        self._end_replaced(count, present, now)
        if not known.is_majority(present, present):
            self._restart(count, now)
        elif count.is_proposed and not count.awaited:
            known.settle(present, now)
        else:
            self._propose(count, present, now)

    def _end_replaced(self, count: _Count, present: Set[PeerId], now: float) -> None:
        """Stop counting the silent members that cannot be behind a partition. Such a member is back without being in
        the group, or a new member has been running on its computer for a whole step."""
        known, directory = count.known, self._directory
        ended = [
            peer
            for peer, absence in known.absent.items()
            if peer not in present
            and (absence.successor in present or directory.state_of(peer) is READY or peer in directory.listed)
        ]
        if ended:
            known.end(ended, now)
            self._review(count, now)
            self._tell(count, self._connected(count.key).values(), now)

    def _propose(self, count: _Count, present: Set[PeerId], now: float) -> None:
        count.known.propose(present, now)
        count.is_proposed, count.awaited = True, set()
        # The members of a large cluster have already agreed on the roster, in which a member can refute its absence.
        if count.known.absent and not self._directory.listed_in(count.key[0]):
            connected = self._connected(count.key)
            count.question += 1
            count.awaited = set(witnesses := sorted(connected)[:_MAX_WITNESSES])
            fields = encode_extension(leases.Missing(*count.key, count.question, False, _pack(count.known.absent)))
            for peer in witnesses:
                self._delivery.send(connected[peer], leases.MISSING, fields)
        self._wait(count, now)

    def _on_missing(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        missing = decode_extension(leases.Missing, frames[1])
        key = missing.group, missing.name
        if not self._is_member(key, record.peer):
            return
        count = self._counts.get(key)
        if missing.is_answer:
            if count is not None and missing.number == count.question:
                count.awaited.discard(record.peer)
        elif (present := self._present(key)).isdisjoint(_unpack(missing.peers)):
            if count is not None and count.known.absent and count.known.is_majority(present, present):
                count.known.propose(present, now)
            self._delivery.send(record, leases.MISSING, encode_extension(missing._replace(is_answer=True, peers=b"")))

    # -- telling members what they have missed -------------------------------------------------------------------

    def _inform(self, count: _Count, peer: PeerId, now: float) -> None:
        """Send VOTERS to a member that has just connected, if it needs that. It arrives before any vote."""
        known, record = count.known, self._groups.connected(count.key[0]).get(peer)
        if record is None or not self._is_member(count.key, peer):
            return
        if peer in known.outdated or (known.absent and not self._has_majority(count)):
            known.outdated.pop(peer, None)
            self._tell(count, [record], now)

    def _tell(self, count: _Count, records: Iterable[PeerRecord], now: float, *, is_answer: bool = False) -> None:
        known = count.known
        age = int(min((now - known.shrunk_at) * 1000, leases.NEVER_SHRUNK))
        views = tuple(map(_pack, known.views))
        others = _pack(known.absent), _pack(known.ended), _pack(known.partners)
        fields = encode_extension(leases.Voters(*count.key, is_answer, age, views, *others))
        for record in records:
            self._delivery.send(record, leases.VOTERS, fields)

    def _on_voters(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        told = decode_extension(leases.Voters, frames[1])
        key = told.group, told.name
        count = next((count for count in self._counts_of(told.group) if count.key == key), None)
        if count is None or len(told.views) > MAX_VIEWS or not self._is_member(key, record.peer):
            return
        views, absent, ended = list(map(_unpack, told.views)), _unpack(told.absent), _unpack(told.ended)
        known, present, partners = count.known, self._present(key), _unpack(told.partners)
        before = known.views[:], set(known.absent)
        known.end(ended.intersection(known.absent), now)

        is_newcomer = not known.absent and all(view == {self._own} for view in known.views)
        shrunk_at = -NEVER if told.age == leases.NEVER_SHRUNK else now - told.age / 1000
        # Ignore the views of a member that has its history with others. It could make a healthy group wait for them.
        has_met = any(record.peer in view for view in known.views) or any(self._own in view for view in views)
        if is_newcomer or (has_met and shrunk_at > known.shrunk_at + self._step / 2):
            known.adopt(views, absent, partners, present, now)
            known.is_hearsay |= is_newcomer
            known.shrunk_at = shrunk_at
            self._await_entries(self)
        elif not told.is_answer:
            self._tell(count, [record], now, is_answer=True)

        if before != (known.views, set(known.absent)):
            self._restart(count, now)
            self._review(count, now)
            if self._directory.listed_in(told.group):  # most members have no connection to the sender
                self._tell(count, self._connected(key).values(), now, is_answer=True)


def _host_of(address: str) -> str:
    return address.rpartition(":")[0]


def _label_of(claimed_key: str, name: str) -> str:
    return public_key_in(claimed_key) or name


def _pack(peers: Iterable[PeerId]) -> bytes:
    return b"".join(peer.octets for peer in sorted(peers))


def _unpack(octets: bytes) -> frozenset[PeerId]:
    if len(octets) % 16:
        raise DecodeError("a list of UUIDs ends within a UUID")
    return frozenset(map(PeerId.parse, octets.hex(" ", 16).split()))
