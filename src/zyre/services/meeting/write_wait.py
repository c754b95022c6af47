"""Decides how long a closing program waits for other members to take its last writes to one shared object.

A *taker* is a member to which all these writes were sent. One acknowledgement from a taker is usually enough, but short
programs that start and end together must not rely on each other. So the wait can be longer:

- If all members have just started too, the node waits for more of them until half a second after its start.
- If no member is known, the node searches until 4 s after its start, because a member may be stalled. A node with a
  store does not search.
- If all takers have exited, the node searches in the same way, unless the program runs several nodes. The writes
  normally do not count as lost, because the takers may have used the data.
- On a slow link, the node waits for all members on other computers.
- Unless a long-lived member has the writes, a new node also waits for a peer that is still connecting over a busy link.
  In groups of up to nine, it searches until 4 s after its start for a member that only others know.
- A member that is catching up downloads from one writer at a time. A writer waits for its turn while that member is
  responsive, but for at most 30 s if another member has the writes.

If a member is busy when the search ends, the node waits up to 4 s more for it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import Final, NamedTuple

from zyre.core.host import Host
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.search import STALL_TIMEOUT, Search, far_dialled_peers, far_peers

__all__ = ["WriteWait", "Writes"]

#: For this many seconds after its start, a node may not have discovered all running members.
_NEW_NODE_AGE: Final = 1.0
#: On a busy link, discovering all running members can take this many seconds.
_NEW_NODE_AGE_ON_BUSY_LINK: Final = 30.0
#: A member that has run for this many seconds is not a short program, even one with the slowest shutdown. So we trust
#: it to forward our writes to members that we have not discovered.
_LONG_LIVED_AGE: Final = 150.0
#: If one member has our writes, we wait at most this many seconds for another one that is busy fetching from other
#: writers.
_TURN_TIMEOUT: Final = 30.0
#: When no bytes are moving any more, we keep waiting for this many seconds, because a reply may be in flight.
_IDLE_TIMEOUT: Final = 1.0
#: If several new programs end together, the one that started last waits this many seconds for the others' goodbyes. It
#: then notices if no other node is left that has the writes.
_LINGER_TIME: Final = 0.25


class Writes(NamedTuple):
    """The writes of a program to one object, such as "the state of 'HOME'"."""

    subject: str
    answers: Callable[[], SyncProgress]
    is_kept: bool
    """Whether the writes are useful without another member, because they are in a store or were meant for this node
    too. If so, we wait only for known members, and don't search for others."""
    has_failed_store: bool = False
    """Whether the program has asked to store the writes, but the disk has refused them."""


class WriteWait:
    """One wait for another member to take this node's writes to a shared object."""

    def __init__(self, host: Host, writes: Writes) -> None:
        self._host, self.writes = host, writes
        self._is_taken = self._is_closed = self._awaits_handshake = self._had_takers = False
        self.has_slow_link = False
        """Whether we have seen bytes still moving to members that lack the writes, which shows that the link is
        slow."""
        self._answers = SyncProgress()
        self._takers_before: set[PeerId] | None = None
        """While we search for a missing member, the takers that we had without it. None if we are not searching."""
        self._dialled: set[PeerId] = set()
        self._confirmed: Sequence[PeerId] = ()
        self._unserved_veterans: Sequence[PeerId] = ()
        self._reply_search, self._ack_search = Search(host), Search(host)
        self._began = self._last_waited_at = host.unadjusted_time()
        self._age = self._began - host.started_at

    @property
    def is_sent(self) -> bool:
        """Whether all writes were sent to a member."""
        return bool(self._answers.takers)

    @property
    def is_at_risk(self) -> bool:
        """Whether the writes would be lost if this node stopped now."""
        return not (self._is_taken or self._is_closed or self.writes.is_kept)

    @property
    def is_alone(self) -> bool:
        """Whether this node knows of no other member that the writes could have been meant for. A member that has said
        goodbye does not count, because shared data ends with its last member."""
        answers, gone = self._answers, self._answers.last_gone
        if self._had_takers or answers.is_serving or answers.unserved or self.has_slow_link:
            return False
        return gone is None or not self._host.machine.lossless.has_just_vanished(gone)

    @property
    def is_stranded(self) -> bool:
        """Whether the writes are probably lost, although they were delivered: the members that received them have
        exited, and the remaining peer is on a slow link and has not replied in time."""
        is_last = (
            self._searches_if_last and self._takers_before is not None and not (self._confirmed or self._is_closed)
        )
        return is_last and (self.has_slow_link or self._awaits_handshake)

    @property
    def is_in_flight(self) -> bool:
        """Whether the writes are being sent to a member, but none has acknowledged them yet."""
        return self.is_at_risk and (self.is_sent or self._answers.is_serving)

    def busy_members(self, now: float) -> Sequence[PeerId]:
        """The members that are busy fetching from other writers, and may ask for our writes afterwards."""
        if self.is_at_risk:
            return self._answers.unserved if self._answers.takes_turns else ()
        return self._unserved_veterans if now < self._began + _TURN_TIMEOUT else ()

    def idle_timeout(self) -> float:
        """Return for how many seconds we keep waiting if no bytes are moving. The time is longer while a peer is
        connecting, because a handshake that times out starts over."""
        return STALL_TIMEOUT if self._awaits_handshake else _IDLE_TIMEOUT

    def receivers(self, now: float) -> Sequence[PeerId] | None:
        """The peers whose traffic counts as progress of this wait: those that are being sent our writes, or have yet to
        say whether they want them. None means all peers."""
        return None if self._answers.is_serving else [*self._answers.takers, *self._undecided_peers(now)]

    def slow_members(self, now: float) -> set[PeerId]:
        """After one member has acknowledged the writes, return the peers that we should still wait for: those on other
        computers, and those that are busy fetching from other writers."""
        self._unserved_veterans = ()
        if not self._is_taken or self.writes.is_kept:
            return set()
        self.should_wait(now)  # called only to refresh ``_answers``
        if self._is_closed:
            return set()
        far = self._host.ask(far_peers)
        unserved = self._answers.unserved or (far if self._answers.is_serving else ())
        lacking = far.intersection([*self._answers.takers, *unserved]).difference(self._confirmed)
        self._unserved_veterans = self._find_unserved_veterans()
        return {*lacking, *self._unserved_veterans, *self._undecided_peers(now)}

    def _find_unserved_veterans(self) -> list[PeerId]:
        """Return the members that lack the writes, and had run for a few seconds when this wait began.

        We wait for them because the member that has the writes may exit before they fetch from it. Newer members are
        left out, or each of many short programs would wait for all the others.
        """
        unserved = self._answers.unserved if self._answers.takes_turns else ()
        return [peer for peer in unserved if self._ack_search.has_veteran([peer], STALL_TIMEOUT - self._age)]

    @property
    def _expects_member(self) -> bool:
        return self.has_slow_link or self._takers_before is not None

    @property
    def _looks_for_members(self) -> bool:
        """Whether we should wait for members that are not connected yet. We do so only if this node has just started,
        and no long-running member has the writes. Otherwise an unreachable peer behind a firewall would delay every
        shutdown."""
        return self._age < _NEW_NODE_AGE_ON_BUSY_LINK and not self._ack_search.has_veteran(
            self._confirmed, _LONG_LIVED_AGE
        )

    @property
    def _searches_if_last(self) -> bool:
        """Whether this node must search for another member if all members that have received its writes exit. A program
        with several nodes is exempt: it supplies its own members, and should not hang after it has stopped them."""
        is_exempt = self.writes.is_kept or self._host.has_siblings or self._host.is_hidden
        return self._is_taken and self._age < STALL_TIMEOUT and not is_exempt

    def _is_last(self) -> bool:
        """Whether all members that received the writes have exited, so that only this node has them. A member that
        closed the data before this wait but is still running does not count as exited."""
        gone = self._answers.last_gone
        if self.is_sent or gone is None:
            return False
        return self._had_takers or self._host.ask(lambda machine: gone not in machine.directory.by_id)

    def _awaits_goodbyes(self, now: float) -> bool:
        """Whether to wait a moment to see if the members that have received the writes exit, too. If several programs
        start and end together, each could rely on the others and all writes would be lost. So the youngest waits, to
        notice if it is the last one."""
        return (
            self._searches_if_last
            and self._had_takers
            and now < min(self._last_waited_at + _LINGER_TIME, self._host.started_at + STALL_TIMEOUT)
            and not self._ack_search.has_veteran(self._confirmed)
            and self._ack_search.is_youngest(self._confirmed)
        )

    def _misses_member(self) -> bool:
        """Whether we must search for another member: a partner is connected to one that we have never seen, or all
        members that received the writes have exited.

        The search ends only when a new member has acknowledged the writes. Connecting to it is not enough, because the
        first connection may be relayed by a program that is about to exit.
        """
        if self.writes.is_kept or not self._looks_for_members:
            self._takers_before = None
        elif self._answers.has_unknown_members() or (self._searches_if_last and self._is_last()):
            self._takers_before = set(self._answers.takers)
        elif self._takers_before is not None and not self._takers_before.issuperset(self._confirmed):
            self._takers_before = None
        return self._takers_before is not None

    def _undecided_peers(self, now: float) -> set[PeerId]:
        """The peers on other computers that have not had time to say whether they use the data."""
        try:
            dialled = self._host.ask(far_dialled_peers) if self._looks_for_members else set()
            far = self._host.ask(far_peers)
            # Count peers that have completed their handshake since the last call as undecided, because the snapshot in
            # ``_answers`` may not include them yet.
            connected = self._dialled & far
            # On a slow link, the node drops a peer when its handshake times out, and then discovers it again. Remember
            # such peers across that gap.
            self._dialled = self._dialled - far if self.has_slow_link else set()
            self._dialled |= dialled
            self._awaits_handshake |= bool(self._dialled) and (self.is_at_risk or self._expects_member)
            silent = sorted(far.intersection(self._answers.silent))
            # If all other members with the writes have exited, a silent peer is our last chance. Wait longer then, so
            # that TCP has time to retransmit its reply.
            longest = 2 * STALL_TIMEOUT if self.is_stranded else REPLY_TIMEOUT
            return {*connected, *self._dialled, *self._reply_search.delayed(silent, longest, now)}
        except NodeStopped:
            # Another thread has closed the object or stopped the node.
            return set()

    def should_wait(self, now: float) -> bool:
        """Whether to keep waiting, because a member that needs the writes may take them soon."""
        if self._is_closed:
            return False
        try:
            if not self._should_wait(self.writes.answers(), now):
                return self._awaits_goodbyes(now)
        except NodeStopped:
            # Another thread has closed the object or stopped the node, and has already waited for the writes.
            self._is_closed = True
            return False
        self._last_waited_at = now
        return True

    def _should_wait(self, answers: SyncProgress, now: float) -> bool:
        for peer in set(self._answers.takers).difference(answers.takers):
            # This peer had been sent all our writes, but now needs more. The delivery report that we have requested
            # will not cover those, so we must request a new one.
            self._ack_search.forget(peer)
        self._answers = answers
        self._had_takers |= self.is_sent
        # Leave out the peers that have just lost messages, both before and after reading the acknowledgements. The same
        # delivery report can acknowledge messages and reveal a loss.
        confirmed = self._trusted(self._ack_search.confirmed(self._trusted(answers.takers, now), now), now)
        self._confirmed = confirmed
        self._is_taken |= answers.was_taken or bool(confirmed)
        if answers.is_spreading:
            return True
        if self._misses_member() and now < self._host.started_at + STALL_TIMEOUT:
            return True
        # One acknowledgement is enough, unless this node and the members that have the writes have all just started.
        # They may all exit together, so keep waiting while other members may still be discovered.
        if self._is_taken and (self._age >= _NEW_NODE_AGE or self._ack_search.has_veteran(confirmed)):
            return False
        if len(confirmed) < len(answers.takers) or answers.is_serving or self._reply_search.awaits(answers.silent, now):
            return True
        discovery = 0.0 if self.writes.is_kept else REPLY_TIMEOUT if self._is_taken else STALL_TIMEOUT
        return self._reply_search.may_discover(discovery, now)

    def _trusted(self, peers: Sequence[PeerId], now: float) -> list[PeerId]:
        """Filter out the peers that have just lost messages. They must acknowledge again, after the service has had
        time to repair the loss."""
        doubted = {peer for peer in peers if now < self._host.doubted_at.get(peer, -inf) + REPLY_TIMEOUT}
        for peer in doubted:
            self._ack_search.forget(peer)
        return [peer for peer in peers if peer not in doubted]
