"""Makes the first read of shared data wait for the other members, so that data that has not arrived yet is not mistaken
for empty."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Final, Self

from zyre.core.host import DISCOVERY_PERIOD, Host
from zyre.errors import NodeStopped, Timeout, UsageError
from zyre.services.closing import Closable
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.search import MIN_DISCOVERY_TIME, STALL_TIMEOUT, Search, poll_interval
from zyre.support.haste import handling, is_in_haste
from zyre.waiting.waits import new_async_parker

__all__ = ["InitialSync", "ReadTooLate", "SharedData"]

#: The first read waits this many seconds, and then raises. The largest possible state takes that long on slow Wi-Fi.
_FETCH_TIMEOUT: Final = 30.0


class ReadTooLate(NodeStopped):
    """Shared data was first read after its node had stopped, and its content is not known."""

    def __init__(self, subject: str) -> None:
        super().__init__("read")
        self.args = (subject,)

    def __str__(self) -> str:
        return (
            f"{self.args[0]} is not known, because its node stopped before it was fetched. Read it while the node runs"
        )


class InitialSync:
    """The wait for the initial content of one shared object. Errors use ``subject``, such as "the state of 'HOME'",
    and ``opening``, the call that has opened the object.

    If a member has content, the wait ends when that has arrived, but not before 0.2 s after the node's start. A node
    that is alone waits until 0.8 s after its start, or not at all if it cannot discover peers. A member that does not
    use the object adds half a second. If no other member has content, a stalled one is awaited until it is gone.
    """

    def __init__(self, host: Host, subject: str, opening: str, answers: Callable[[], SyncProgress]) -> None:
        self.is_known = False
        """Whether the wait is over. Once it is, no later read waits again."""
        self._host, self._subject, self._opening, self._answers = host, subject, opening, answers
        self._opened_at = host.unadjusted_time()
        self._search = Search(host)
        self._deadline: float | None = None
        self._is_awaited = False
        """Whether more content was expected when a caller last asked."""

    def before_read(self) -> bool:
        """Wait before a read, even in an event loop or a handler: a short delay there is better than a wrong result.

        Raises Timeout, NodeStopped, and UsageError where no wait is possible."""
        if not self.is_known and handling.can_block:
            self._block()
        self.require_known()
        return self.is_known

    def require_known(self) -> None:
        """Raise UsageError or NodeStopped if the content of the present members may be missing. For callers that
        cannot wait."""
        if self.was_cut_short:
            raise ReadTooLate(self._subject)
        if not (self._is_over() or self._has_content()):
            raise UsageError(
                f"{self._subject} is not known yet, and this call cannot wait for the other members. Open it earlier "
                f"with 'with {self._opening}:', or with 'async with' in a task"
            )

    def wait(self) -> bool:
        """Wait until the running members have sent their content. In an event loop or a handler, return False instead,
        and leave the wait to the first read. Raises Timeout."""
        if not (self.is_known or is_in_haste()):
            self._block()
        return self.is_known

    def _block(self) -> None:
        was_active = handling.is_active
        try:
            # A signal handler that interrupts the wait must not start a nested one.
            handling.is_active, handling.can_block = True, False
            while not self._is_over():
                self._require_time()
                self._host.new_parker().park(poll_interval(self._host, self._opened_at))
        finally:
            handling.is_active, handling.can_block = was_active, True

    async def wait_async(self) -> None:
        """Like ``wait``, for a task of asyncio or trio."""
        while not self._is_over():
            self._require_time()
            await new_async_parker().park(poll_interval(self._host, self._opened_at))

    @property
    def was_cut_short(self) -> bool:
        """Whether the node has stopped before the content of the other members could arrive."""
        host = self._host
        if self.is_known or not host.lifecycle.over:
            return False
        answers = self._last_answers()
        is_early = host.stopped_at < self._opened_at + DISCOVERY_PERIOD and not host.is_hidden
        return answers.is_fetching or (not answers.has_content and (is_early or self._is_awaited))

    def _has_content(self) -> bool:
        answers = self._last_answers()
        return answers.has_content and not answers.is_fetching

    def _last_answers(self) -> SyncProgress:
        try:
            return self._answers()
        except NodeStopped:  # this includes ObjectClosed
            return SyncProgress()

    def _is_over(self) -> bool:
        if self.is_known:
            return True
        with suppress(NodeStopped):  # this includes ObjectClosed
            if not self._host.lifecycle.over:
                self._is_awaited = self._expects_more(self._host.unadjusted_time())
                if self._is_awaited:
                    return False
        self.is_known = not self.was_cut_short
        return True

    def _expects_more(self, now: float) -> bool:
        answers = self._answers()
        if answers.is_fetching:
            return True
        if answers.has_content:
            # A member has sent us content. But it may have just started too, and lack what older members have. So give
            # other members a moment to appear and reply.
            is_early = now < self._host.started_at + MIN_DISCOVERY_TIME
            return is_early or (bool(answers.silent) and now < self._opened_at + REPLY_TIMEOUT)
        if self._search.awaits(answers.silent, now):
            return True
        return now <= self._opened_at + STALL_TIMEOUT and self._search.may_discover(DISCOVERY_PERIOD, now)

    def _require_time(self) -> None:
        now = self._host.unadjusted_time()
        self._deadline = self._deadline or now + _FETCH_TIMEOUT
        if now > self._deadline:
            self._deadline = None
            raise Timeout(
                f"a member has not sent {self._subject} within {_FETCH_TIMEOUT:g} s, so its content is not known yet. "
                "Read again to wait longer. 'zyre doctor' checks the network"
            )


class SharedData(Closable):
    """Base class for objects with shared data. Entering its ``with`` or ``async with`` block waits for the other
    members' content."""

    _initial_sync: InitialSync | None = None
    """None if the object is local, and not shared through a node."""

    def __enter__(self) -> Self:
        if self._initial_sync is not None:
            self._initial_sync.wait()
        return self

    async def __aenter__(self) -> Self:
        if self._initial_sync is not None:
            await self._initial_sync.wait_async()
        return self
