"""Sends requests, and waits for their replies.

Threads and tasks share the same coroutines; see ``zyre.waiting.parkers``.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from typing import Final

from zyre.core.messaging.outcome import Outcome
from zyre.errors import CallError, NoQuorum, PeerGone, RequestTimeout, ServiceBusy
from zyre.identity import PeerId
from zyre.requests.admission import advice_on
from zyre.requests.dispatcher import Calls, next_backoff, require_count
from zyre.requests.nested_requests import current_call
from zyre.requests.pending import Inquiry
from zyre.requests.values import Reply
from zyre.support.closing import Closing
from zyre.support.deadline import grace_after_pause, seconds_until
from zyre.waiting.parkers import NewParker, in_thread, run

__all__ = ["Answers", "BaseAnswers", "ask_peer", "request"]

# A shortcut for speed: a global is read faster than a member of an enumeration.
_SENT: Final = Outcome.SENT


def request(
    calls: Calls, peer: PeerId, service: str, content: tuple[bytes, ...], timeout: float, *, retry: bool = False
) -> Reply:
    """Send a request to one peer, and wait for its reply in this thread. ``Node.request`` explains the arguments."""
    return run(ask_peer(calls, peer, service, content, timeout, in_thread(calls.host), retry=retry))


async def ask_peer(
    calls: Calls,
    peer: PeerId,
    service: str,
    content: tuple[bytes, ...],
    timeout: float,
    new_parker: NewParker,
    *,
    retry: bool = False,
    accepts_stream: bool = False,
) -> Reply:
    """Send a request to one peer, and wait for its reply. If ``retry`` is true and the peer refuses the request as
    busy, the request is retried with backoff. If ``accepts_stream`` is true, the reply may be a StreamReply."""
    now = calls.host.now
    deadline, backoff = now() + timeout, calls.first_backoff() if retry else 0.0
    while True:
        inquiry = calls.open(service)
        inquiry.accepts_stream = accepts_stream
        try:
            if not _was_sent(calls.ask_peer(inquiry, peer, deadline - now(), content), inquiry, peer):
                await _send_when_free(calls, inquiry, peer, content, deadline, timeout, new_parker)
            await _wait(calls, inquiry, 0, deadline, new_parker)
            if not (retry and inquiry.is_refused and now() + backoff < deadline):
                return _outcome_of(calls, inquiry, peer, timeout)
        finally:
            # Send the peer a CANCEL only if we give up before the deadline. At the deadline, the peer cancels the
            # request by itself, because the request has told it the timeout.
            calls.close(inquiry, cancel=now() < deadline)
        await new_parker().park(backoff)
        backoff = next_backoff(backoff)


def _outcome_of(calls: Calls, inquiry: Inquiry, peer: PeerId, timeout: float) -> Reply:
    """The reply to a request that was sent to one peer. Raises CallError, NodeStopped."""
    if inquiry.replies:
        return inquiry.replies[0]
    if inquiry.errors:
        raise inquiry.errors[peer]
    if inquiry.stopped:
        raise calls.ending("request")
    raise RequestTimeout(inquiry.service, inquiry.named(peer), timeout)


def _was_sent(outcome: Outcome, inquiry: Inquiry, peer: PeerId) -> bool:
    """Whether a request was sent. Returns False if the peer's queue is full, and raises CallError if the request cannot
    be sent at all."""
    if outcome is _SENT:
        return True
    if outcome is Outcome.ABSENT:
        raise PeerGone(inquiry.service, inquiry.named(peer))
    if outcome is Outcome.SHED:
        raise ServiceBusy(inquiry.service, inquiry.named(peer), "reads too slowly: its queue is full")
    return False


async def _send_when_free(
    calls: Calls,
    inquiry: Inquiry,
    peer: PeerId,
    content: tuple[bytes, ...],
    deadline: float,
    timeout: float,
    new_parker: NewParker,
) -> None:
    host = calls.host
    while True:
        parker = new_parker()
        host.sending.on_capacity(parker.wake)
        if _was_sent(calls.ask_peer(inquiry, peer, deadline - host.now(), content), inquiry, peer):
            return
        if not await parker.park(seconds_until(calls.host.now, deadline)):
            raise RequestTimeout(inquiry.service, inquiry.named(peer), timeout)
        if _was_sent(calls.ask_peer(inquiry, peer, deadline - host.now(), content), inquiry, peer):
            return


async def _wait(calls: Calls, inquiry: Inquiry, seen: int, deadline: float, new_parker: NewParker) -> bool:
    """Wait until there are more than ``seen`` replies, a peer has failed, or no more replies can come. Returns False
    after the deadline."""
    outer, now = current_call.get(), calls.host.now
    timeout, has_had_grace = deadline - now(), False
    while True:
        parker = new_parker()
        wake = parker.wake
        if not calls.park(inquiry, seen, wake):
            return True
        calls.host.attend()
        woken = False
        if outer is not None:
            outer[0].count_wait(outer[1], +1)
        try:
            woken = await parker.park(seconds_until(now, deadline))
        finally:
            if outer is not None:
                outer[0].count_wait(outer[1], -1)
            if not woken:
                calls.unpark(inquiry, wake)
        # If the process was paused past the deadline, a reply that came in time may still be in the socket's buffer. So
        # extend the wait, but only once.
        if woken or has_had_grace or not (grace := grace_after_pause(now() - deadline, timeout)):
            return woken
        has_had_grace, deadline = True, now() + grace


class BaseAnswers:
    """The replies of a group, which can be iterated once. Afterwards ``errors`` and ``silent`` tell which peers have
    not replied."""

    def __init__(
        self,
        calls: Calls,
        group: str,
        service: str,
        content: tuple[bytes, ...],
        quorum: int | None,
        timeout: float,
        is_open: bool = False,
    ) -> None:
        self._kept_node = calls.host.owner()
        if quorum is not None:
            require_count("quorum", quorum, "replies needed")
        self._calls = calls
        self._group, self._is_open = group, is_open
        self._deadline = calls.host.now() + timeout
        self._given = 0
        self._giving = threading.Lock()
        """Ensures that each reply goes to only one thread, if several threads iterate."""
        self._ended = False
        self._waiting: list[None] = []
        """One item for each thread or task that waits for the next reply."""
        self._is_abandoned = False
        """Whether the program has closed the request before its end."""
        self._inquiry = calls.open(service, group, quorum)
        try:
            self._send(timeout, content)
        except BaseException:
            self.close()
            raise

    def _send(self, timeout: float, content: tuple[bytes, ...]) -> None:
        self._calls.ask_group(self._inquiry, self._group, timeout, content, self._is_open)

    @property
    def replies(self) -> tuple[Reply, ...]:
        """The replies that have arrived so far."""
        return tuple(self._inquiry.replies)

    @property
    def errors(self) -> tuple[CallError, ...]:
        """One exception for each peer that cannot reply: PeerGone, NoSuchService, ServiceBusy or ServiceError."""
        return tuple(self._inquiry.errors.values())

    @property
    def silent(self) -> tuple[PeerId, ...]:
        """Peers that have not replied. Nodes of other ZRE implementations never reply."""
        # The keys are copied first, because another thread may change the dict.
        return tuple(map(self._inquiry.named, tuple(self._inquiry.waiting or ())))

    def close(self) -> None:
        """Do not wait for more replies. Peers that still work on the request are told to stop."""
        if not self._ended:
            self._is_abandoned = True
            self._end()

    def _end(self) -> None:
        self._ended = True
        self._calls.close(self._inquiry, cancel=self._calls.host.now() < self._deadline)

    async def _next(self, new_parker: NewParker) -> Reply | None:
        """Wait for the next reply. Returns None at the end of the iteration."""
        if self._ended:
            return None
        self._waiting.append(None)
        try:
            is_over = False
            # The last reply can arrive just after ``_take`` has found none, and end the request. So when the request is
            # over, call ``_take`` once more, or we would miss that reply.
            while (reply := self._take()) is None and not is_over:
                is_over = self._inquiry.finished or not await _wait(
                    self._calls, self._inquiry, self._given, self._deadline, new_parker
                )
        finally:
            self._waiting.pop()
        if reply is None:
            self._finish()
        return reply

    async def _all(self, new_parker: NewParker) -> tuple[Reply, ...]:
        """Wait until no more replies can come, and return all replies."""
        try:
            while await self._next(new_parker) is not None:
                pass
        finally:
            if not self._waiting:  # after an interruption, other threads or tasks may still wait for the replies
                self.close()
        return self.replies

    def _take(self) -> Reply | None:
        """The next reply that the iteration has not returned yet; None if there is none."""
        with self._giving:
            if len(self._inquiry.replies) <= self._given:
                return None
            self._given += 1
            return self._inquiry.replies[self._given - 1]

    def _finish(self) -> None:
        """End the iteration. Raises NoQuorum if too few peers have replied, and NodeStopped if the node has stopped."""
        inquiry = self._inquiry
        self._end()
        if self._is_abandoned:
            return
        if inquiry.stopped:
            raise self._calls.ending("ask")
        if inquiry.quorum is not None and len(inquiry.replies) < inquiry.quorum:
            host = self._calls.host
            advice = advice_on(host, host.roster.in_group(self._group), inquiry.service, self._is_open)
            raise NoQuorum(inquiry.service, self._group, inquiry.quorum, len(inquiry.replies), advice)

    def __repr__(self) -> str:
        return (
            f"<{type(self).__name__} of {self._group!r} to {self._inquiry.service!r}: "
            f"{len(self.replies)} replies, {len(self.errors)} errors, {len(self.silent)} silent>"
        )


class Answers(BaseAnswers, Closing):
    """The replies of a group as they arrive (scatter-gather): see Node.ask.

        with node.ask("WORKERS", "load", timeout=1) as answers:
            for reply in answers:
                print(reply.name, reply.json())
        print("no answer:", answers.silent, answers.errors)

    Iteration ends when all peers have replied or failed, when ``quorum`` replies have arrived, or on timeout. As soon
    as ``quorum`` replies are no longer possible, NoQuorum is raised.

    If several threads or tasks loop over the same object, each reply goes to one of them. On a node that has just
    started, the timeout begins once the node has discovered the members that are present.
    """

    def __iter__(self) -> Iterator[Reply]:
        return self

    def __next__(self) -> Reply:
        reply = run(self._next(in_thread(self._calls.host)))
        if reply is None:
            raise StopIteration
        return reply

    def all(self) -> tuple[Reply, ...]:
        """Wait until no more replies can come, and return all replies. Raises NoQuorum."""
        return run(self._all(in_thread(self._calls.host)))
