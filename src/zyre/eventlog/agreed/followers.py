"""Passes committed entries along the branches of a large group, so that the leader needs no link to each member.

A member pushes one message of new entries to each branch. If that does not suffice, as for a newcomer, the receiver
asks one branch for the next message, and so on.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from zyre.core.timers import NEVER
from zyre.eventlog.agreed.consensus import Append, Consensus, Install, Role
from zyre.eventlog.agreed.wire import WANTED
from zyre.identity import PeerId

__all__ = ["Followers"]

#: Timeout in seconds for wanted entries, unless the link is only slow. A member with a link to the leader waits this
#: long before it asks at all, because the leader sends them, too.
_PATIENCE: Final = 2.0


class Followers:
    """``send`` sends PASSED with some flags, and ``want`` sends WANT."""

    def __init__(
        self,
        consensus: Consensus,
        send: Callable[[PeerId, int, Append | Install], None],
        want: Callable[[PeerId], None],
    ) -> None:
        self._consensus, self._send, self._want = consensus, send, want
        self._told: dict[PeerId, tuple[int, int, bool]] = {}
        """For each branch, this member's last news: its commit, its term, and whether its log was complete."""
        self._commits: dict[PeerId, int] = {}
        self._asked: PeerId | None = None
        self._waits_at = 0
        """The commit at the beginning of the present wait."""
        self.retry_at = NEVER

    def repeat(self, peer: PeerId) -> None:
        """Tell a member the commit again, because messages may be lost."""
        self._told.pop(peer, None)

    def forget(self, peer: PeerId) -> None:
        self._told.pop(peer, None)
        self._commits.pop(peer, None)
        if peer == self._asked or not self._commits:
            self._asked, self.retry_at = None, NEVER

    def _news(self, is_complete: bool) -> tuple[int, int, bool]:
        return self._consensus.commit, self._consensus.term, is_complete

    def has_news(self, branches: Iterable[PeerId], is_complete: bool) -> bool:
        news = self._news(is_complete)
        return any(self._told.get(peer) != news for peer in branches)

    def pass_on(self, branches: Iterable[PeerId], is_complete: bool) -> None:
        consensus, news = self._consensus, self._news(is_complete)
        for peer in branches:
            told, self._told[peer] = self._told.get(peer), news
            if told is None or consensus.role is Role.LEADER:  # a leader sends its entries to all partners anyway
                place = consensus.commit
            else:
                place = max(told[0], self._commits.get(peer, 0), consensus.base.place)
            if told is None or told[1:] != news[1:] or place < consensus.commit:
                self._send(peer, 0, consensus.committed_after(place))

    def answer(self, peer: PeerId, place: int) -> None:
        self._send(peer, WANTED, self._consensus.committed_after(place))

    def receive(self, peer: PeerId, flags: int, message: Append | Install, now: float) -> None:
        """Raises DecodeError."""
        self._consensus.learn(message, now)
        if isinstance(message, Append):
            self._commits[peer] = message.commit
        if flags & WANTED and peer == self._asked:
            self._asked, self.retry_at = None, NEVER

    def fetch(self, is_slow: Callable[[PeerId], bool], now: float) -> None:
        """Ask for missing entries, unless they are on their way."""
        consensus = self._consensus
        ahead = [peer for peer, commit in self._commits.items() if commit > consensus.commit]
        if not ahead or consensus.role is Role.LEADER:
            self._asked, self.retry_at = None, NEVER
            return
        if now < self.retry_at < NEVER:
            return
        is_served = bool(consensus.leader) and (self.retry_at == NEVER or consensus.commit > self._waits_at)
        self.retry_at, self._waits_at = now + _PATIENCE, consensus.commit
        if not (is_served or (self._asked is not None and is_slow(self._asked))):
            self._asked = next((peer for peer in ahead if peer != self._asked), ahead[0])
            self._want(self._asked)
