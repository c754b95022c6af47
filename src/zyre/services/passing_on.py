"""Decides to which partners a member sends its digest, so that changes also arrive where their writer does not reach.

A writer sends each change to all its partners. Nothing more is sent without a sign that this was not enough:

    sign                                               remedy
    a partner is late in confirming a change           each second, another partner is asked to compare with it
    the writer has other partners than the receiver    the receiver makes a round
    a recent writer gets other partners than it had    the receiver makes a round, a second later
    a change came by a comparison                      the receiver makes a round
    the writer has an earlier version                  the receiver makes a round, a second later
    a recent writer is late, or a partner is gone      each member that notices it makes a round

In a *round*, a member tells the partners that follow it in the order of identities, up to its first *twin*: a member
with the same partners, which continues from there. So the hub of a star tells all, and in a full mesh each tells one.
Twins know each other by their *audience*, a hash in each message. They promise to report its next change.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from zlib import crc32

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.reach import decode_reach, encode_reach

__all__ = ["PassingOn"]

#: Seconds until a round that is only a precaution. Copies differ while changes are on their way, so it must be rare.
_PRECAUTION: Final = 1.0
#: Seconds until the round after a partner is gone. By then the others have noticed that, too, and are twins again.
_AFTER_LEAVING: Final = 0.5
#: Seconds of pause for each member that a round has told. So rounds send about twenty messages a second at most.
_PAUSE: Final = 0.05
#: Timeout in seconds for the answer that tells whether a partner is a twin.
_PATIENCE: Final = 1.0
#: Seconds after a change in which a late partner is a sign. Longer trouble ends with an exit or a reported loss.
_RECENT: Final = 10.0
#: Seconds by which the node may put off its question whether a change has arrived, with the default ``Timing``.
_UNASKED: Final = 8.0
#: Seconds for which a partner counts as late. The node repeats its report each second.
_LATE: Final = 1.5
#: Seconds after which both ends of a broken link have given it up: the default of ``Timing.unreachable``.
_NOTICED: Final = 30.0
_HASHES: Final = 1 << 32
#: Most partners of which ``has_strangers`` tries all combinations.
_MOST_COMBINED: Final = 8


@dataclass(slots=True)
class _Partner:
    frame: bytes = b""
    """Its last ``Reach``, unless that asked for something."""
    audience: int | None = None
    """None if it has an earlier version, or has not spoken."""
    audience_since: float = NEVER
    has_promised: bool = False
    holds_promise: bool = False
    """Whether this node has promised to report the next change of its audience."""
    is_owed: bool = False
    """Whether it may lack a change, and the round has not told it yet."""
    awaited_until: float = NEVER
    """The end of the wait for its promise; NEVER if it was not asked."""
    told_at: float = -NEVER
    relied_at: float = -NEVER
    """The last time at which this node has left it to this partner to tell others."""
    late_until: float = -NEVER
    asks: bool = False
    unreached: tuple[PeerId, ...] = ()
    """With ``asks``, the requests in the next ``Reach`` for it."""


class PassingOn:
    """Passes on the changes of one copy on the node ``own``.

    A service adds ``frame_for`` to its messages, and gives received frames to ``hear``. At the time ``due_at``, it
    sends its digest to the partners from ``take_due``.
    """

    def __init__(self, own: PeerId) -> None:
        self.due_at = NEVER
        self.audience = crc32(own.octets)
        self.takes_changes = True
        """Whether this node keeps the changes of others. If not, no round may rely on it."""
        self.is_muted = False
        """Whether a ``Tree`` passes the changes on instead."""
        self._own = self._helper = own
        self._partners: dict[PeerId, _Partner] = {}
        self._first_met: frozenset[PeerId] = frozenset()
        self._first_told: frozenset[int] = frozenset()
        """The audiences of these first partners, also of those that have left."""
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
        if len(self._first_met) <= _MOST_COMBINED:
            self._first_met |= {peer}

    def remove(self, peer: PeerId, now: float) -> None:
        """Remove a partner. Its last change may have reached only some members."""
        if self._partners.pop(peer, None) is not None:
            self._change_audience(-crc32(peer.octets), now)
            self._doubt_all(now + _AFTER_LEAVING)

    def _change_audience(self, difference: int, now: float) -> None:
        self.audience = (self.audience + difference) % _HASHES
        for peer, partner in self._partners.items():
            if partner.holds_promise:
                partner.holds_promise = False
                self._tell(peer, now)

    def has_strangers(self) -> bool:
        """Whether a partner has told of a member that this node has never met. Any thread may ask. An audience may be
        outdated, so each combination of the known members explains it. In a larger group, the answer is False."""
        if self.is_muted or len(self._first_met) > _MOST_COMBINED:
            return False
        told = self._first_told - {self.audience}
        explained = {0}
        for member in (self._own, *self._first_met) if told else ():
            part = crc32(member.octets)
            explained |= {(audience + part) % _HASHES for audience in explained}
        return not told <= explained

    def takes_part(self, peer: PeerId) -> bool:
        """Whether a partner has sent a ``Reach``. Earlier versions send none."""
        return peer in self._partners and self._partners[peer].audience is not None

    # -- frames ------------------------------------------------------------------------------------------------------

    def frame_for(self, peer: PeerId) -> bytes:
        """Return the ``Reach`` for the next message to a peer."""
        partner = self._partners.get(peer) or _Partner()
        frame = encode_reach(self.audience, partner.asks, partner.holds_promise, partner.unreached)
        partner.asks, partner.unreached = False, ()
        return frame

    def hear(self, peer: PeerId, rest: Sequence[bytes | memoryview], now: float) -> None:
        """Process the ``Reach`` of a message before its change. It is the first of ``rest``, if there is one."""
        partner = self._partners.get(peer)
        if partner is None or not rest or rest[0] == partner.frame or (reach := decode_reach(bytes(rest[0]))) is None:
            return
        partner.frame = b"" if reach.asks or reach.unreached else encode_reach(*reach)
        if reach.audience != partner.audience:
            partner.audience, partner.audience_since = reach.audience, now
            if len(self._first_met) <= _MOST_COMBINED and len(self._first_told) < _MOST_COMBINED**2:
                self._first_told |= {reach.audience}
            if now < partner.relied_at + _RECENT and reach.audience != self.audience:
                # It may have given up a link before it could report that its change did not get through.
                self._owe(partner, skips_twins=False)
                self._plan_round(now + _PRECAUTION)
        partner.has_promised = reach.promises
        if reach.promises and partner.awaited_until != NEVER:
            partner.awaited_until = NEVER
            self._plan_round(now)
        if reach.asks:
            partner.holds_promise = self.takes_changes
            self._tell(peer, now)
        for other in reach.unreached:
            self._tell(other, now)

    # -- signs -------------------------------------------------------------------------------------------------------

    def on_sent(self, now: float) -> None:
        """Note that this node has sent a change of its own to all partners."""
        self.wrote_at = now

    def on_received(self, writer: PeerId, now: float) -> bool:
        """Note a change that ``writer`` has sent to all its partners. Returns whether it is passed on."""
        source = self._partners.get(writer)
        if source is None or self.is_muted:
            return False
        source.relied_at = now
        if source.audience == self.audience:
            return False
        # A twin has the writer as a partner. But for a while, the writer may have given up that link alone.
        self._owe(source, skips_twins=now > source.audience_since + _NOTICED)
        self._plan_round(now + _PRECAUTION if source.audience is None else max(now, self._paused_until))
        return True

    def on_fetched(self, peer: PeerId, now: float, *, is_complete: bool = True) -> None:
        """Note changes that a partner has sent to this node alone. Without ``is_complete``, more will follow."""
        if self.is_muted:
            return
        source = self._partners.get(peer) or _Partner()
        source.relied_at = now
        self._owe(source, skips_twins=False)
        self._plan_round(max(now, self._paused_until) if is_complete else now + _PRECAUTION)

    def on_late(self, peer: PeerId, now: float) -> None:
        """Note that a peer does not answer; see ``ServiceMachine.peer_is_late``."""
        partner = self._partners.get(peer)
        if partner is None:
            return
        partner.late_until = now + _LATE
        if now < max(self.wrote_at, partner.told_at) + _UNASKED + _RECENT:
            self._unreached[peer] = None
            self.due_at = min(self.due_at, now + _PAUSE)  # reports of other peers follow, which are no helpers then
        if now < partner.relied_at + _RECENT:
            partner.relied_at = -NEVER
            self._doubt_all(max(now, self._paused_until))

    def _owe(self, source: _Partner, *, skips_twins: bool) -> None:
        """Mark the partners that may lack a change from ``source``. That one looks after its own twins."""
        served = None if source.audience == self.audience else source.audience
        for partner in self._partners.values():
            is_served = partner is source or (partner.has_promised and partner.audience == served)
            partner.is_owed |= not (is_served or (skips_twins and self._is_twin(partner)))

    def _doubt_all(self, when: float) -> None:
        """Plan a round that asks for answers, because this node may be the one that lacks something."""
        for partner in self._partners.values():
            partner.is_owed, partner.has_promised, partner.frame = True, False, b""
        self._plan_round(when)

    # -- telling -----------------------------------------------------------------------------------------------------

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

    def _tell(self, peer: PeerId, now: float) -> None:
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
        """Tell partners up to the first twin. Wait at one that may be a twin, but first go twice as far, so that a long
        round needs few round trips."""
        self._round_at, last = NEVER, len(self._partners)
        for place, (peer, partner) in enumerate(self._after(self._own)):
            if place > last:
                return
            if partner.is_owed:
                self._tell_in_round(peer, partner, now)
            if now < partner.late_until:
                continue
            if self._is_twin(partner):
                partner.relied_at = now
                break
            if partner.audience is not None and now < partner.awaited_until < NEVER:
                self._round_at, last = min(self._round_at, partner.awaited_until), min(last, 2 * place)
        self._round_at = NEVER
        for partner in self._partners.values():
            partner.is_owed = False

    def _tell_in_round(self, peer: PeerId, partner: _Partner, now: float) -> None:
        partner.is_owed, partner.told_at = False, now
        if not partner.has_promised:
            partner.asks, partner.awaited_until = True, min(partner.awaited_until, now + _PATIENCE)
        self._paused_until = min(max(now, self._paused_until) + _PAUSE, now + _PAUSE * len(self._partners))
        self._tell(peer, now)

    def _ask_helper(self, now: float) -> None:
        """Name the late partners to another one. Helpers take turns, because their links may be broken, too."""
        unreached, self._unreached = tuple(self._unreached), {}
        for peer, partner in self._after(self._helper):
            if partner.audience is not None and now >= partner.late_until:
                self._helper, partner.unreached = peer, unreached
                self._tell(peer, now)
                return
