"""Clock synchronisation in a large cluster: the nodes form a tree, and each takes the time from its parent, so that the
reference needs only a few connections.

The tree is the same one that replicates shared data. Its root follows the reference, or is the reference. If a node has
a clearly older timescale than its parent, it sends CLAIM instead of following. The parent adopts that timescale, and
compares it with that of its own parent. In this way the oldest timescale climbs to the root, and spreads to all nodes
from there.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Final

from zyre.clock.barriers import Key
from zyre.clock.machine import BURST, MIN_PROBE_INTERVAL, POLL_INTERVAL, SYSTEM, ClockMachine
from zyre.clock.wire import CLAIM, GREETING, Answer, Ask, Here
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.uses import Use, Uses, key_of
from zyre.wire.services import CLOCK

if TYPE_CHECKING:
    from zyre.services.tree.users import Users

__all__ = ["TreeClock"]

_KEY: Final = key_of(CLOCK, "")
#: A clock counts as settled this many seconds after its start, even if it has not found its place in the tree.
_MAX_SETTLING_DELAY: Final = 6.0
#: After this many unanswered requests, a node chooses another parent. The limit is generous, because the parent may
#: merely be overloaded.
_MAX_UNANSWERED_REQUESTS: Final = 10
#: Cap on the number of hops to the reference that a node reports. While two nodes follow each other in a loop, the
#: count would grow without limit.
_MAX_REPORTED_HOPS: Final = 64


class TreeClock(ClockMachine):
    """A ``ClockMachine`` that uses a tree while the cluster is large, and more than a few nodes have a clock."""

    def __init__(
        self,
        me: PeerId,
        timescale: bytes,
        time: float,
        now: float,
        read: Callable[[], float],
        guests: Callable[[Key], Collection[PeerId]],
        is_large: Callable[[], bool],
        has_other_time: Callable[[PeerId], bool],
        uses: Uses | None,
    ) -> None:
        super().__init__(me, timescale, time, now, read, guests, is_large, has_other_time)
        self._uses, self._began = uses, now
        self._users: Users | None = None
        """None while the node connects to all peers."""
        self._is_tree = self._has_compared = self._has_listened = False
        self._parent: PeerId | None = None
        self._compare_at = self._recheck_at = NEVER
        self._unanswered_by_parent = 0
        """Number of consecutive requests that the parent has not answered, while this node takes its time from
        elsewhere."""

    # -- peers ---------------------------------------------------------------------------------------------------------

    def _find_users(self, now: float) -> Users | None:
        if self._users is None and self._uses is not None and self._uses.is_sparse:
            from zyre.services.tree.users import Users  # most clusters are never large

            self._users = Users(self._uses, _KEY)
            for peer in self.members:
                self._users.add(peer, now)
            self._users.debounce.hurry(now)
            self._uses.announce(_KEY, Use())
        return self._users

    def _welcome(self, peer: PeerId, now: float) -> None:
        if (users := self._find_users(now)) is not None:
            users.add(peer, now)
        if users is None or peer in users.without_tree:
            super()._welcome(peer, now)

    def uses_changed(self, peers: Collection[PeerId], now: float) -> None:
        if (users := self._find_users(now)) is not None:
            users.read(peers, now)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        if self._users is not None:
            self._users.remove(peer, now)
        super().peer_exited(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        if not self._is_tree:  # in a tree, the periodic requests make up for lost messages
            super().messages_lost(peer, now)

    def before_sending(self, now: float) -> None:
        if self._users is None:
            super().before_sending(now)
        elif self._seeks_anchor and self._users.debounce.due_at == NEVER:
            self._users.debounce.on_change(now)

    def _choose(self, users: Users, now: float) -> None:
        assert self._uses is not None
        users.debounce.reset()
        users.order.retry(now)
        if not self._uses.is_sparse:
            self._return_to_mesh(now)
            return
        self.running.update(users.all)
        self.was_large |= bool(users.without_tree) and self._is_large()  # those members find clocks by ``GROUP``
        has_listened, self._has_listened = self._has_listened, True
        # Many nodes may be starting their clocks right now, and all would choose the same few known clocks as parents.
        # Wait for one more quiet period, so that more clocks are known.
        if not has_listened and self._uses.may_crowd(len(users.all)):
            users.debounce.on_change(now)
            return
        self._is_tree = len(users.all) > self._uses.few
        self._recheck_at = min(users.order.retry_at, NEVER if self._is_large() else now + MIN_PROBE_INTERVAL)
        parent = users.order.parent() if self._is_tree else None
        if parent != self._parent:
            self._parent, self._anchor, self._compare_at, self._unanswered_by_parent = parent, None, now, 0
        self._seeks_anchor = False
        if parent is None and self._anchor != min(self.running, default=None):
            self._report_to_anchor(now)

    def _return_to_mesh(self, now: float) -> None:
        self._users, self._parent, self._is_tree, self._recheck_at = None, None, False, NEVER
        for peer in self.members:
            if peer not in self.standings and (self.me < peer or peer not in self.running):
                self._send_report(peer, GREETING, now)

    @property
    def _awaits_place(self) -> bool:
        """Whether this node has not chosen its parent yet, because the computer is overloaded. It must not follow the
        reference directly in that time, because hundreds of nodes would do the same."""
        if self._is_tree or self._users is None or self._uses is None:
            return False
        return len(self._users.all) > self._uses.few and self._uses.is_overloaded

    def _possible_rivals(self) -> Collection[PeerId]:
        if self._users is None:
            return super()._possible_rivals()
        return self.running.difference(self._users.all) if self._is_tree or self._awaits_place else self.running

    # -- messages ------------------------------------------------------------------------------------------------------

    @property
    def _is_taking_over(self) -> bool:
        """Whether this node is measuring the time of a node other than its parent, and has not adopted that time
        yet."""
        return not self._adopted and self.source != self._parent

    def _on_time(self, peer: PeerId, message: Here | Ask | Answer, now: float) -> None:
        if self._is_tree and isinstance(message, Ask):
            self._followers[peer] = now
        super()._on_time(peer, message, now)

    def _on_here(self, peer: PeerId, message: Here, now: float) -> None:
        if self._awaits_place and not message.flags & GREETING:
            return  # it is safe to ignore a CLAIM, because the child retransmits it
        if self._is_tree and message.flags & CLAIM:
            if self._is_taking_over or message.standing.reference == self.reference:
                return  # several children may claim at once; each retransmits its CLAIM while needed
        elif peer == self._parent != self.source and not message.flags:
            self._compare_at = now
            return
        super()._on_here(peer, message, now)

    def _on_answer(self, peer: PeerId, answer: Answer, now: float) -> None:
        if peer != self._parent:
            super()._on_answer(peer, answer, now)
            return
        self.round_trips[peer], self._unanswered_by_parent, self._has_compared = now - answer.asked, 0, True
        if self._is_taking_over:
            return
        standing = answer.standing
        if standing.reference == self.me or (self.has_system_time and standing.timescale == SYSTEM):
            self._compare_at = now + POLL_INTERVAL
            if peer == self.source:
                self._lead(now)
        elif standing.reference != self.reference and self._has_better_time(answer, now):
            self._send_report(peer, CLAIM, now)
            if peer == self.source:
                self._unanswered, self._next_ask = 0, now + MIN_PROBE_INTERVAL
        else:
            if peer != self.source:
                self._detours = 0
                self._follow(peer, now)
            self._take_time(peer, answer, now)

    def _has_better_time(self, answer: Answer, now: float) -> bool:
        # The timescale SYSTEM needs a reference with a synchronised system clock. If that reference is gone, this node
        # must not defend the timescale against its parent.
        is_orphan = self.timescale == SYSTEM and not (self.has_system_time or self.reference in self.running)
        return not is_orphan and not self._wins(answer, now, is_parent=True)

    def _take_time(self, peer: PeerId, answer: Answer, now: float) -> None:
        if self._parent is None:
            super()._take_time(peer, answer, now)
            if self._is_tree and self._adopted and self.source not in (None, self.reference):
                # The root has the time from a node that is not the reference, so the reference is gone. Replace the
                # source, which may soon follow this node and form a loop.
                self._replace_source(now)
            return
        self._measure_source(peer, answer, now)
        # Adopt the time before the burst is over: the nodes below are waiting for it, and an unsettled clock may still
        # jump.
        if not (self._adopted or self.settled):
            self._adopt(answer.standing, now)
        self.hops = min(self.hops, _MAX_REPORTED_HOPS)
        if self._adopted and peer != self._parent and not self._unanswered_by_parent:
            self._compare_at = min(self._compare_at, now)

    def _notify_followers(self, now: float) -> None:
        if self._is_tree:  # notify only recent followers, because former children would need new connections
            self._followers = {peer: at for peer, at in self._followers.items() if now - at < 2 * POLL_INTERVAL}
            for follower in self._followers:
                self._send_report(follower, 0, now)
        else:
            super()._notify_followers(now)

    def _replace_source(self, now: float) -> None:
        if (users := self._users) is not None and self._is_tree:
            if self.source in users.all:
                users.order.avoid(self.source, now)
                self._recheck_at = min(self._recheck_at, users.order.retry_at)
            self._parent, self._compare_at, self._unanswered_by_parent = users.order.parent(), now, 0
        if self._parent is not None:
            self._follow(self._parent, now)
        elif self._is_tree and self.reference != self.me and self.reference not in self.running:
            self._lead(now)
        else:
            super()._replace_source(now)

    def _lead(self, now: float) -> None:
        super()._lead(now)
        if self._is_tree:
            self._notify_followers(now)

    # -- time ----------------------------------------------------------------------------------------------------------

    @property
    def _is_overloaded(self) -> bool:
        return self._users is not None and self._uses is not None and self._uses.is_overloaded

    def _settling_pause(self) -> float:
        return MIN_PROBE_INTERVAL if self._is_overloaded else super()._settling_pause()

    def _ask_source(self, source: PeerId, now: float) -> None:
        if not self._is_overloaded:
            super()._ask_source(source, now)
        elif self._unanswered > _MAX_UNANSWERED_REQUESTS:
            self._forget(source)
            self._replace_source(now)
        else:
            # The computer is overloaded. A burst of requests would measure only the overload, and make it worse. Send
            # single requests, and postpone the burst.
            self._ask(source, now)
            self._next_ask = now + (POLL_INTERVAL if self._adopted or self._unanswered else MIN_PROBE_INTERVAL)
            self._unanswered += 1

    def _may_settle(self, now: float) -> bool:
        if self._users is None or now >= self._began + _MAX_SETTLING_DELAY:
            return True
        if self._parent is not None and self.source is not None:
            return self._has_compared and self._answers >= BURST
        return self.source is not None or (
            self._users.debounce.due_at == NEVER and (self._has_compared or not self._parent)
        )

    @property
    def next_timeout(self) -> float:
        if self._users is None:
            return super().next_timeout
        compare_at = NEVER if self._parent in (None, self.source) else self._compare_at
        return min(super().next_timeout, self._users.debounce.due_at, self._recheck_at, compare_at)

    def handle_timeout(self, now: float) -> None:
        if (users := self._users) is not None:
            if now >= self._recheck_at or (now >= users.debounce.due_at and not users.awaits_more(now)):
                self._choose(users, now)
            if self._parent is not None and self._parent != self.source and now >= self._compare_at:
                self._ask_parent(users, self._parent, now)
        super().handle_timeout(now)

    def _ask_parent(self, users: Users, parent: PeerId, now: float) -> None:
        self._compare_at, self._unanswered_by_parent = (
            now + (POLL_INTERVAL if self._is_overloaded else MIN_PROBE_INTERVAL),
            self._unanswered_by_parent + 1,
        )
        if self._unanswered_by_parent <= _MAX_UNANSWERED_REQUESTS:
            self._ask(parent, now)
        elif parent in users.all:
            users.order.avoid(parent, now)
            users.debounce.hurry(now)
