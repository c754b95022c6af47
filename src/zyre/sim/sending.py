"""Sends the messages of a simulated node. If a send queue is full, the program blocks in virtual time."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import Final

from zyre.core.driver import Driver, Sink
from zyre.core.host import GroupSendBatch, SendBatch, Waker
from zyre.core.messaging.outcome import BEST_EFFORT, FORCED, Care, Outcome
from zyre.core.peers.followers import is_for_followers
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.sim.tasks import TaskScheduler
from zyre.support.system.pace import Pace
from zyre.wire.bundle import Content

__all__ = ["SimSending"]

#: Outcomes after which a program may try to send a message again, because the failed attempt had no effect.
_NOT_SENT: Final = frozenset({Outcome.BLOCKED, Outcome.UNABLE, Outcome.BROKEN})


class SimSending:
    """Sends the messages of a simulated node. Unlike a real node, it never collects them in batches.

    ``require_running(method)`` raises an error if the node does not run.
    """

    __slots__ = (
        "_scheduler", "_driver", "_require_running", "_wakers", "given", "group_batches", "send_timeout",
        "has_stop_call", "on_blocked", "peer_batches", "_pace",
    )  # fmt: skip

    def __init__(
        self, driver: Driver, scheduler: TaskScheduler, patience: float, require_running: Callable[[str], None]
    ) -> None:
        self.send_timeout = patience
        self.has_stop_call = False
        self.peer_batches: Mapping[PeerId, SendBatch] = MappingProxyType({})
        self.group_batches: Mapping[str, GroupSendBatch] = MappingProxyType({})
        self.given = 0
        """Number of messages that the program has handed to the node, counted once for each receiver. Checkers compare
        this number with the node's own statistics.
        """
        self.on_blocked: Callable[[PeerId], object] = lambda peer: None
        """Called with the peer when a best-effort message cannot be sent because the queue to that peer is full."""
        self._driver = driver
        self._scheduler = scheduler
        self._require_running = require_running
        self._wakers: list[Waker] = []
        self._pace = Pace(scheduler.agenda.now)

    def join(self, peer: PeerId, group: str, parts: Sequence[bytes | memoryview]) -> bytes:
        return b"".join(parts)

    def _count(self, outcome: Outcome) -> Outcome:
        self.given += outcome not in _NOT_SENT
        return outcome

    def _count_best_effort(self, peer: PeerId, outcome: Outcome) -> Outcome:
        if outcome is Outcome.BLOCKED:
            self.on_blocked(peer)
        return self._count(outcome)

    def whisper_nowait(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        self._require_running("whisper")
        return self._count_best_effort(peer, self._driver.whisper(peer, content, care))

    def whisper(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> bool:
        return self._retry(peer, "", care, partial(self.whisper_nowait, peer, content, care)) is Outcome.SENT

    def tell(self, peers: Sequence[PeerId], content: tuple[bytes, ...]) -> list[PeerId]:
        self._require_running("whisper")
        connected, blocked = self._driver.tell(peers, content)
        self.given += connected - len(blocked)
        return blocked

    def shout_nowait(
        self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT
    ) -> tuple[int, tuple[PeerId, ...]]:
        self._require_running("shout")
        is_paced = care and self._pace.begin(sum(map(len, content)))
        sent, blocked = self._driver.shout(group, content, care)
        self.given += self._count_receivers(group, (content,)) - len(blocked)
        for peer in blocked:
            self.on_blocked(peer)
        if is_paced and sent and blocked:
            rest = [peer for peer in blocked if self.shout_to_nowait(peer, group, content, FORCED) is Outcome.BLOCKED]
            sent, blocked = sent + len(blocked) - len(rest), tuple(rest)
        self._pace.end()
        return sent, blocked

    def _count_receivers(self, group: str, contents: Sequence[Content]) -> int:
        driver = self._driver
        return len(driver.receivers(group) if is_for_followers(contents) else driver.roster.in_group(group))

    def shout_to_nowait(
        self, peer: PeerId, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT
    ) -> Outcome:
        self._require_running("shout")
        self._pace.end()
        return self._count_best_effort(peer, self._driver.shout_to(peer, group, content, care))

    def shout(self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> int:
        sent, blocked = self.shout_nowait(group, content, care)
        for peer in blocked:
            sent += (
                self._retry(peer, group, care, partial(self.shout_to_nowait, peer, group, content, care))
                is Outcome.SENT
            )
        return sent

    def bundle_nowait(
        self, peer: PeerId, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, int]:
        self._require_running("shout" if group else "whisper")
        handled, sent = self._driver.bundle(peer, group, contents, care=care)
        self.given += handled
        if handled < len(contents):
            self.on_blocked(peer)
        return handled, sent

    def shout_many_nowait(
        self, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, list[tuple[PeerId, int]]]:
        self._require_running("shout")
        sent, behind = self._driver.shout_many(group, contents, care=care)
        left = sum(len(contents) - handled for _, handled in behind)
        self.given += self._count_receivers(group, contents) * len(contents) - left
        for peer, _ in behind:
            self.on_blocked(peer)
        return sent, behind

    def post_nowait(self, peer: PeerId, group: str, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        self._require_running("whisper")
        return self._count(self._driver.post(peer, group, content, sink))

    def post(self, peer: PeerId, group: str, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        while (outcome := self.post_nowait(peer, group, content, sink)) is Outcome.BLOCKED:
            self._wait_for_capacity(None)
        return outcome

    def keep(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float, sink: Sink) -> Outcome:
        self._require_running("whisper")
        return self._count(self._driver.keep(peer, group, content, ttl, sink))

    def _retry(self, peer: PeerId, group: str, care: Care, send: Callable[[], Outcome]) -> Outcome:
        now = self._scheduler.agenda.now
        end = now() + self.send_timeout
        outcome = send()
        while outcome is Outcome.BLOCKED:
            if now() < end:
                self._wait_for_capacity(end - now())
            else:
                self.start_dropping(peer, group, care)
                end = now() + self.send_timeout
            try:
                outcome = send()
            except NodeStopped:  # the node was stopped while this program waited
                return Outcome.ABSENT
        return outcome

    def has_unsent(self) -> bool:
        machine = self._driver.machine
        return bool(machine.receivers()) or machine.durable.has_unsent or machine.has_queued

    def _wait_for_capacity(self, timeout: float | None) -> None:
        parker = self._scheduler.new_parker()
        self.on_capacity(parker.wake)
        parker.park(timeout)

    def start_dropping(self, peer: PeerId, group: str = "", care: Care = BEST_EFFORT) -> None:
        self._driver.shed(peer, group, care)

    def on_capacity(self, waker: Waker) -> None:
        self._wakers.append(waker)

    def wake_waiting(self) -> None:
        """Wake all programs that are blocked on a full send queue, because the queue may have drained or the node
        stopped.
        """
        wakers, self._wakers = self._wakers, []
        for waker in wakers:
            waker()
