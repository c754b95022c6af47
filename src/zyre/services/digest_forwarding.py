"""Decides when a member sends its digest to which partners (replication peers), so that a change also reaches members
that its writer cannot reach directly. This takes the place of the periodic gossip in other anti-entropy protocols.

A writer pushes each change to all its partners. Digests are sent only if there is a sign that this was not enough:

    sign                                               remedy
    a partner is late in acknowledging a change        each second, another partner is asked to compare with it
    the writer has other partners than the receiver    the receiver starts a round
    a recent writer's set of partners changes          the receiver starts a round, a second later
    a change was fetched by anti-entropy               the receiver starts a round
    a recent writer is late, or a partner is gone      each member that notices it starts a round

In a *round*, a member sends its digest to the partners that follow it in the order of identities. It stops at its first
*twin*: a member with the same partners, which continues the round from there. So the hub of a star notifies all
members, while in a full mesh each member notifies only one.

Twins recognise each other by their *audience*: a hash of a member and its partners, which every message carries. A twin
is relied on only if it has *promised* to announce the next change of its audience.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from zlib import crc32

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.reach import decode_reach, encode_reach

__all__ = ["DigestForwarder"]

#: Delay in seconds before a round of digests that is only a precaution. Digests also differ while changes are merely in
#: flight, so such rounds must be rare.
_PRECAUTION_DELAY: Final = 1.0
#: Delay in seconds between the exit of a partner and the round of digests that follows it. By then the other members
#: have noticed the exit too, and have the same partners again. Each of them then has to send only one digest.
_AFTER_LEAVE_DELAY: Final = 0.5
#: After a round, the next one is delayed by this many seconds for each digest that was sent. That limits rounds to
#: about twenty messages per second.
_DELAY_PER_DIGEST: Final = 0.05
#: Timeout in seconds for the reply that shows whether a partner has the same partners as we do, and can continue a
#: round.
_PROMISE_TIMEOUT: Final = 1.0
#: If a partner stops responding within this many seconds after a change, it may have missed the change, so we start a
#: repair. Later that is not needed: a link that stays broken ends with an exit or a reported loss, and these start a
#: repair themselves.
_RECENT_CHANGE_PERIOD: Final = 10.0
#: With the default ``Timing``, the node may wait up to this many seconds before it asks a peer whether a message has
#: arrived. So a report that a partner is late can come this long after the change that it has missed.
_MAX_PROBE_DELAY: Final = 8.0
#: A partner counts as late for this many seconds after ``on_late``. The node repeats that call every second while the
#: partner is unresponsive.
_LATE_PERIOD: Final = 1.5
#: Seconds after which both ends of a broken link have given up on it. This is the default of ``Timing.unreachable``.
_UNREACHABLE_TIMEOUT: Final = 30.0
_AUDIENCE_MODULUS: Final = 1 << 32
#: ``has_unknown_members`` hashes every subset of the partners, which takes exponential time. With more partners than
#: this, it skips the search and returns False.
_MAX_COMBINED_PARTNERS: Final = 8


@dataclass(slots=True)
class _Partner:
    frame: bytes = b""
    """The last encoded ``Reach`` from the partner, so that we can skip identical ones. Empty if it contained a request,
    because requests must be handled each time."""
    audience: int | None = None
    """The partner's audience hash. None if it has not sent a message yet."""
    audience_since: float = NEVER
    has_promised: bool = False
    holds_promise: bool = False
    """Whether we have promised this partner to announce the next change of our audience."""
    needs_digest: bool = False
    """Whether the partner may lack a change, and the current round has not sent it our digest yet."""
    awaited_until: float = NEVER
    """The deadline for the partner's promise to announce changes of its audience, or NEVER if we have not asked for
    one."""
    notified_at: float = -NEVER
    relied_at: float = -NEVER
    """The last time at which we relied on this partner to deliver a change to other members."""
    late_until: float = -NEVER
    asks: bool = False
    unreached: tuple[PeerId, ...] = ()
    """Unresponsive members to which this partner should send its digest. Like ``asks``, this goes into our next
    ``Reach`` for it."""


class DigestForwarder:
    """Decides which partners need the digest of one replica on the node ``own``.

    A service adds the result of ``frame_for`` to each message that it sends, and passes that frame of each received
    message to ``receive_reach``. At the time ``due_at``, it sends its digest to the partners that ``take_due`` returns.
    """

    def __init__(self, own: PeerId) -> None:
        self.due_at = NEVER
        self.audience = crc32(own.octets)
        self.takes_changes = True
        """Whether this node stores the changes of other members. If not, it makes no promises, so no round relies on it
        to continue."""
        self.is_muted = False
        """Whether this object is switched off, because a ``Tree`` forwards the changes instead."""
        self._own = self._helper = own
        self._partners: dict[PeerId, _Partner] = {}
        self._first_partners: frozenset[PeerId] = frozenset()
        self._first_audiences: frozenset[int] = frozenset()
        """The audience hashes that our first few partners have announced, including partners that have left. See
        ``has_unknown_members``."""
        self._due: dict[PeerId, None] = {}
        self._unreached: dict[PeerId, None] = {}
        self._round_at = NEVER
        self.wrote_at = self._paused_until = -NEVER

    # -- partners ----------------------------------------------------------------------------------------------------

    def add(self, peer: PeerId, now: float) -> None:
        """Add a partner: a peer that gets the changes of this node."""
        if peer not in self._partners:
            self._change_audience(crc32(peer.octets), now)
        self._partners[peer] = _Partner()
        if len(self._first_partners) <= _MAX_COMBINED_PARTNERS:
            self._first_partners |= {peer}

    def remove(self, peer: PeerId, now: float) -> None:
        """Remove a partner, and plan a round of digests, because its last change may have reached only some members."""
        if self._partners.pop(peer, None) is not None:
            self._change_audience(-crc32(peer.octets), now)
            self._doubt_all(now + _AFTER_LEAVE_DELAY)

    def _change_audience(self, difference: int, now: float) -> None:
        self.audience = (self.audience + difference) % _AUDIENCE_MODULUS
        for peer, partner in self._partners.items():
            if partner.holds_promise:
                partner.holds_promise = False
                self._schedule_digest(peer, now)

    def has_unknown_members(self) -> bool:
        """Whether a partner is connected to a member that this node has never seen. Any thread may call this.

        Each partner sends a hash of the set of members that it is connected to. That hash may be outdated, so we
        compare it with the hash of every subset of the members that we have seen. If none matches, the set has an
        unknown member. In a group that is too large for this search, the result is False.
        """
        if self.is_muted or len(self._first_partners) > _MAX_COMBINED_PARTNERS:
            return False
        announced = self._first_audiences - {self.audience}
        explained = {0}
        for member in (self._own, *self._first_partners) if announced else ():
            part = crc32(member.octets)
            explained |= {(audience + part) % _AUDIENCE_MODULUS for audience in explained}
        return not announced <= explained

    def takes_part(self, peer: PeerId) -> bool:
        """Whether a partner has sent a ``Reach``, which shows that it runs the service."""
        return peer in self._partners and self._partners[peer].audience is not None

    def has_same_audience(self, peer: PeerId) -> bool:
        """Whether a partner replicates with the same members as this node, according to its last ``Reach``."""
        return self._partners[peer].audience == self.audience

    # -- frames ------------------------------------------------------------------------------------------------------

    def frame_for(self, peer: PeerId) -> bytes:
        """Return the ``Reach`` for the next message to a peer."""
        partner = self._partners.get(peer) or _Partner()
        frame = encode_reach(self.audience, partner.asks, partner.holds_promise, partner.unreached)
        partner.asks, partner.unreached = False, ()
        return frame

    def receive_reach(self, peer: PeerId, rest: Sequence[bytes | memoryview], now: float) -> None:
        """Process the ``Reach`` of a received message, which is the first frame of ``rest`` if there is one. Call this
        before processing the changes in the message."""
        partner = self._partners.get(peer)
        if partner is None or not rest or rest[0] == partner.frame or (reach := decode_reach(bytes(rest[0]))) is None:
            return
        partner.frame = b"" if reach.asks or reach.unreached else encode_reach(*reach)
        if reach.audience != partner.audience:
            partner.audience, partner.audience_since = reach.audience, now
            if (
                len(self._first_partners) <= _MAX_COMBINED_PARTNERS
                and len(self._first_audiences) < _MAX_COMBINED_PARTNERS**2
            ):
                self._first_audiences |= {reach.audience}
            if now < partner.relied_at + _RECENT_CHANGE_PERIOD and reach.audience != self.audience:
                # We recently relied on this partner to pass a change on, and now its set of partners has changed. It
                # may have dropped a member that never got the change. So send our digest to the others, as a
                # precaution.
                self._mark_for_digest(partner, skips_twins=False)
                self._plan_round(now + _PRECAUTION_DELAY)
        partner.has_promised = reach.promises
        if reach.promises and partner.awaited_until != NEVER:
            partner.awaited_until = NEVER
            self._plan_round(now)
        if reach.asks:
            partner.holds_promise = self.takes_changes
            self._schedule_digest(peer, now)
        for other in reach.unreached:
            self._schedule_digest(other, now)

    # -- signs -------------------------------------------------------------------------------------------------------

    def on_sent(self, now: float) -> None:
        """Note that this node has sent a change of its own to all partners."""
        self.wrote_at = now

    def on_received(self, writer: PeerId, now: float) -> bool:
        """Record a change that ``writer`` has pushed to all its partners. Returns whether we start a round of digests,
        because some of our partners may not have got it."""
        source = self._partners.get(writer)
        if source is None or self.is_muted:
            return False
        source.relied_at = now
        if source.audience == self.audience:
            return False
        # A partner with the same set of partners as ours (a twin) is connected to the writer too, and normally has the
        # change. But the writer may have dropped that link without the twin having noticed yet. So skip twins only if
        # the writer's set of partners has been stable for long enough.
        self._mark_for_digest(source, skips_twins=now > source.audience_since + _UNREACHABLE_TIMEOUT)
        self._plan_round(max(now, self._paused_until))
        return True

    def on_fetched(self, peer: PeerId, now: float, *, is_complete: bool = True) -> None:
        """Record changes that a partner has sent only to this node, and plan a round of digests so that others fetch
        them too. If ``is_complete`` is false, more changes will follow, so the round is delayed."""
        if self.is_muted:
            return
        source = self._partners.get(peer) or _Partner()
        source.relied_at = now
        self._mark_for_digest(source, skips_twins=False)
        self._plan_round(max(now, self._paused_until) if is_complete else now + _PRECAUTION_DELAY)

    def on_late(self, peer: PeerId, now: float) -> None:
        """Note that a peer does not answer; see ``ServiceMachine.peer_is_late``."""
        partner = self._partners.get(peer)
        if partner is None:
            return
        partner.late_until = now + _LATE_PERIOD
        if now < max(self.wrote_at, partner.notified_at) + _MAX_PROBE_DELAY + _RECENT_CHANGE_PERIOD:
            self._unreached[peer] = None
            # We will ask another partner to send its digest to the late one. Wait a moment before choosing that helper,
            # because more partners may be reported as late right after this one, and these could not help.
            self.due_at = min(self.due_at, now + _DELAY_PER_DIGEST)
        if now < partner.relied_at + _RECENT_CHANGE_PERIOD:
            partner.relied_at = -NEVER
            self._doubt_all(max(now, self._paused_until))

    def _mark_for_digest(self, source: _Partner, *, skips_twins: bool) -> None:
        """Mark the partners that may lack a change from ``source``, so that the next round sends them our digest.
        Members with the same set of partners as ``source`` are skipped, because ``source`` reaches them itself. With
        ``skips_twins``, so are those with the same set as this node."""
        served = None if source.audience == self.audience else source.audience
        for partner in self._partners.values():
            is_served = partner is source or (partner.has_promised and partner.audience == served)
            partner.needs_digest |= not (is_served or (skips_twins and self._is_twin(partner)))

    def _doubt_all(self, when: float) -> None:
        """Plan a round in which all partners are asked to reply with their digests, because this node itself may lack a
        change."""
        for partner in self._partners.values():
            partner.needs_digest, partner.has_promised, partner.frame = True, False, b""
        self._plan_round(when)

    # -- sending digests -----------------------------------------------------------------------------------------------

    def take_due(self, now: float) -> list[PeerId]:
        """Return the partners that must get this node's digest now."""
        if now < self.due_at:
            return []
        if self.is_muted:
            self._due, self._unreached, self._round_at = {}, {}, NEVER
        if now >= self._round_at:
            self._continue_round(now)
        if self._unreached:
            self._ask_helper(now)
        due, self._due, self.due_at = self._due, {}, self._round_at
        return [peer for peer in due if peer in self._partners]

    def _schedule_digest(self, peer: PeerId, now: float) -> None:
        self._due[peer] = None
        self.due_at = min(self.due_at, now)

    def _plan_round(self, when: float) -> None:
        self._round_at = min(self._round_at, when)
        self.due_at = min(self.due_at, when)

    def _is_twin(self, partner: _Partner) -> bool:
        return partner.has_promised and partner.audience == self.audience

    def _after(self, start: PeerId) -> list[tuple[PeerId, _Partner]]:
        return sorted(self._partners.items(), key=lambda item: (item[0] <= start, item[0]))

    def _continue_round(self, now: float) -> None:
        """Send our digest to one partner after the other. Stop at the first *twin*: a member with the same set of
        partners as ours, which passes its own digest on to the remaining ones.

        A partner that has not replied yet may turn out to be a twin, so we pause for its reply. To need only a few such
        pauses, we first go on until the number of contacted partners has doubled.
        """
        self._round_at, last = NEVER, len(self._partners)
        for place, (peer, partner) in enumerate(self._after(self._own)):
            if place > last:
                return
            if partner.needs_digest:
                self._notify_in_round(peer, partner, now)
            if now < partner.late_until:
                continue
            if self._is_twin(partner):
                partner.relied_at = now
                break
            if partner.audience is not None and now < partner.awaited_until < NEVER:
                self._round_at, last = min(self._round_at, partner.awaited_until), min(last, 2 * place)
        self._round_at = NEVER
        for partner in self._partners.values():
            partner.needs_digest = False

    def _notify_in_round(self, peer: PeerId, partner: _Partner, now: float) -> None:
        partner.needs_digest, partner.notified_at = False, now
        if not partner.has_promised:
            partner.asks, partner.awaited_until = True, min(partner.awaited_until, now + _PROMISE_TIMEOUT)
        self._paused_until = min(
            max(now, self._paused_until) + _DELAY_PER_DIGEST, now + _DELAY_PER_DIGEST * len(self._partners)
        )
        self._schedule_digest(peer, now)

    def _ask_helper(self, now: float) -> None:
        """Ask a responsive partner to send its digest to the partners that do not respond to us. We rotate through the
        helpers, because a helper's own link to them may be broken too."""
        unreached, self._unreached = tuple(self._unreached), {}
        for peer, partner in self._after(self._helper):
            if partner.audience is not None and now >= partner.late_until:
                self._helper, partner.unreached = peer, unreached
                self._schedule_digest(peer, now)
                return
