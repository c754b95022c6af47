"""The clock among many nodes: each takes the time from its parent, so that the reference needs few connections.

The tree is that of shared data. Its root follows the reference, or is the reference. A node with a clearly older
timescale than its parent sends CLAIM instead. The parent takes that time, and compares it with its own parent's. So the
oldest timescale climbs to the root, and comes down to all from there.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Final

from zyre.clock.machine import BURST, MEETING_PAUSE, SELDOM, SYSTEM, ClockMachine
from zyre.clock.wire import CLAIM, GREETING, Answer, Ask, Here
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.uses import Use, Uses, key_of
from zyre.wire.services import CLOCK

if TYPE_CHECKING:
    from zyre.services.tree.users import Users

__all__ = ["TreeClock"]

_KEY: Final = key_of(CLOCK, "")
#: Seconds after its start from which a clock settles even if it has not found its place in the tree.
_LONGEST_SETTLING: Final = 6.0
#: Number of requests without an answer after which a parent is passed over. It may only be overloaded.
_MOST_UNANSWERED: Final = 10
#: Largest number of steps to the reference that a node reports. It grows while two nodes follow each other.
_MOST_HOPS: Final = 64


class TreeClock(ClockMachine):
    """A ``ClockMachine`` that uses a tree while the cluster is large, and more than a few nodes have a clock."""

    def __init__(
        self,
        me: PeerId,
        timescale: bytes,
        time: float,
        now: float,
        read: Callable[[], float],
        guests: Callable[[str], Collection[PeerId]],
        is_large: Callable[[], bool],
        uses: Uses | None,
    ) -> None:
        super().__init__(me, timescale, time, now, read, guests, is_large)
        self._uses, self._began = uses, now
        self._users: Users | None = None
        """None while the node connects to all peers."""
        self._is_tree = self._has_compared = self._has_listened = False
        self._parent: PeerId | None = None
        self._compare_at = self._recheck_at = NEVER
        self._questions = 0
        """Number of requests in a row that the parent has not answered, while it is not the source."""

    # -- peers ---------------------------------------------------------------------------------------------------------

    def _find_users(self, now: float) -> Users | None:
        if self._users is None and self._uses is not None and self._uses.is_sparse:
            from zyre.services.tree.users import Users  # most clusters are never large

            self._users = Users(self._uses, _KEY)
            for peer in self.members:
                self._users.add(peer, now)
            self._users.calm.hurry(now)
            self._uses.announce(_KEY, Use())
        return self._users

    def _welcome(self, peer: PeerId, now: float) -> None:
        if (users := self._find_users(now)) is not None:
            users.add(peer, now)
        if users is None or peer in users.unable:
            super()._welcome(peer, now)

    def uses_changed(self, peers: Collection[PeerId], now: float) -> None:
        if (users := self._find_users(now)) is not None:
            users.read(peers, now)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        if self._users is not None:
            self._users.remove(peer, now)
        super().peer_exited(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        if not self._is_tree:  # in a tree, requests are repeated anyway
            super().messages_lost(peer, now)

    def before_sending(self, now: float) -> None:
        if self._users is None:
            super().before_sending(now)
        elif self._seeks_anchor and self._users.calm.due_at == NEVER:
            self._users.calm.on_change(now)

    def _choose(self, users: Users, now: float) -> None:
        assert self._uses is not None
        users.calm.reset()
        users.order.retry(now)
        if not self._uses.is_sparse:
            self._return_to_mesh(now)
            return
        self.running.update(users.all)
        self.was_large |= bool(users.unable) and self._is_large()  # earlier versions find clocks by ``GROUP``
        has_listened, self._has_listened = self._has_listened, True
        if not has_listened and self._uses.may_crowd(len(users.all)):  # all new clocks would choose the same few
            users.calm.on_change(now)
            return
        self._is_tree = len(users.all) > self._uses.few
        self._recheck_at = min(users.order.retry_at, NEVER if self._is_large() else now + MEETING_PAUSE)
        parent = users.order.parent() if self._is_tree else None
        if parent != self._parent:
            self._parent, self._anchor, self._compare_at, self._questions = parent, None, now, 0
        self._seeks_anchor = False
        if parent is None and self._anchor != min(self.running, default=None):
            self._greet_anchor(now)

    def _return_to_mesh(self, now: float) -> None:
        self._users, self._parent, self._is_tree, self._recheck_at = None, None, False, NEVER
        for peer in self.members:
            if peer not in self.standings and (self.me < peer or peer not in self.running):
                self._tell(peer, GREETING, now)

    @property
    def _awaits_place(self) -> bool:
        """Whether overload delays this node's first choice. It would follow the reference itself, as would hundreds."""
        if self._is_tree or self._users is None or self._uses is None:
            return False
        return len(self._users.all) > self._uses.few and self._uses.is_strained

    def _strangers(self) -> Collection[PeerId]:
        if self._users is None:
            return super()._strangers()
        return self.running.difference(self._users.all) if self._is_tree or self._awaits_place else self.running

    # -- messages ------------------------------------------------------------------------------------------------------

    @property
    def _is_taking_over(self) -> bool:
        """Whether this node measures the time of another node than its parent, and has not adopted it yet."""
        return not self._adopted and self.source != self._parent

    def _on_time(self, peer: PeerId, message: Here | Ask | Answer, now: float) -> None:
        if self._is_tree and isinstance(message, Ask):
            self._followers[peer] = now
        super()._on_time(peer, message, now)

    def _on_here(self, peer: PeerId, message: Here, now: float) -> None:
        if self._awaits_place and not message.flags & GREETING:
            return  # a child repeats its claim
        if self._is_tree and message.flags & CLAIM:
            if self._is_taking_over or message.standing.reference == self.reference:
                return  # several children claim together, and each repeats it as long as necessary
        elif peer == self._parent != self.source and not message.flags:
            self._compare_at = now
            return
        super()._on_here(peer, message, now)

    def _on_answer(self, peer: PeerId, answer: Answer, now: float) -> None:
        if peer != self._parent:
            super()._on_answer(peer, answer, now)
            return
        self.round_trips[peer], self._questions, self._has_compared = now - answer.asked, 0, True
        if self._is_taking_over:
            return
        standing = answer.standing
        if standing.reference == self.me or (self.has_system_time and standing.timescale == SYSTEM):
            self._compare_at = now + SELDOM
            if peer == self.source:
                self._lead(now)
        elif standing.reference != self.reference and self._has_better_time(answer, now):
            self._tell(peer, CLAIM, now)
            if peer == self.source:
                self._unanswered, self._next_ask = 0, now + MEETING_PAUSE
        else:
            if peer != self.source:
                self._detours = 0
                self._follow(peer, now)
            self._take_time(peer, answer, now)

    def _has_better_time(self, answer: Answer, now: float) -> bool:
        # Only a node with a synchronised system clock can continue that timescale.
        is_orphan = self.timescale == SYSTEM and not (self.has_system_time or self.reference in self.running)
        return not is_orphan and not self._wins(answer, now, is_parent=True)

    def _take_time(self, peer: PeerId, answer: Answer, now: float) -> None:
        if self._parent is None:
            super()._take_time(peer, answer, now)
            if self._is_tree and self._adopted and self.source not in (None, self.reference):
                self._replace_source(now)  # the reference is gone, and the source may soon follow this node
            return
        self._measure_source(peer, answer, now)
        if not (self._adopted or self.settled):  # the time may still jump, and the nodes below wait for it
            self._adopt(answer.standing, now)
        self.hops = min(self.hops, _MOST_HOPS)
        if self._adopted and peer != self._parent and not self._questions:
            self._compare_at = min(self._compare_at, now)

    def _tell_followers(self, now: float) -> None:
        if self._is_tree:  # former children would need new connections
            self._followers = {peer: at for peer, at in self._followers.items() if now - at < 2 * SELDOM}
            for follower in self._followers:
                self._tell(follower, 0, now)
        else:
            super()._tell_followers(now)

    def _replace_source(self, now: float) -> None:
        if (users := self._users) is not None and self._is_tree:
            if self.source in users.all:
                users.order.avoid(self.source, now)
                self._recheck_at = min(self._recheck_at, users.order.retry_at)
            self._parent, self._compare_at, self._questions = users.order.parent(), now, 0
        if self._parent is not None:
            self._follow(self._parent, now)
        elif self._is_tree and self.reference != self.me and self.reference not in self.running:
            self._lead(now)
        else:
            super()._replace_source(now)

    def _lead(self, now: float) -> None:
        super()._lead(now)
        if self._is_tree:
            self._tell_followers(now)

    # -- time ----------------------------------------------------------------------------------------------------------

    @property
    def _is_strained(self) -> bool:
        return self._users is not None and self._uses is not None and self._uses.is_strained

    def _settling_pause(self) -> float:
        return MEETING_PAUSE if self._is_strained else super()._settling_pause()

    def _ask_source(self, source: PeerId, now: float) -> None:
        if not self._is_strained:
            super()._ask_source(source, now)
        elif self._unanswered > _MOST_UNANSWERED:
            self._forget(source)
            self._replace_source(now)
        else:
            # A burst would measure the overload, and add to it. It follows when that is over.
            self._ask(source, now)
            self._next_ask = now + (SELDOM if self._adopted or self._unanswered else MEETING_PAUSE)
            self._unanswered += 1

    def _may_settle(self, now: float) -> bool:
        if self._users is None or now >= self._began + _LONGEST_SETTLING:
            return True
        if self._parent is not None and self.source is not None:
            return self._has_compared and self._answers >= BURST
        return self.source is not None or (
            self._users.calm.due_at == NEVER and (self._has_compared or not self._parent)
        )

    @property
    def next_timeout(self) -> float:
        if self._users is None:
            return super().next_timeout
        compare_at = NEVER if self._parent in (None, self.source) else self._compare_at
        return min(super().next_timeout, self._users.calm.due_at, self._recheck_at, compare_at)

    def handle_timeout(self, now: float) -> None:
        if (users := self._users) is not None:
            if now >= self._recheck_at or (now >= users.calm.due_at and not users.awaits_more(now)):
                self._choose(users, now)
            if self._parent is not None and self._parent != self.source and now >= self._compare_at:
                self._ask_parent(users, self._parent, now)
        super().handle_timeout(now)

    def _ask_parent(self, users: Users, parent: PeerId, now: float) -> None:
        self._compare_at, self._questions = now + (SELDOM if self._is_strained else MEETING_PAUSE), self._questions + 1
        if self._questions <= _MOST_UNANSWERED:
            self._ask(parent, now)
        elif parent in users.all:
            users.order.avoid(parent, now)
            users.calm.hurry(now)
