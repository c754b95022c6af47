"""The values that programs get about a file transfer."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

from zyre.identity import PeerId
from zyre.support.deadline import deadline_of, wait_in_pieces
from zyre.support.plain_text import safe
from zyre.waiting.waits import SILENCE, checkpoint, new_async_parker

__all__ = ["RECEIVES_NO_FILES", "Begun", "Ended", "Offer", "Progress", "Tracked", "summary"]


#: Appears in the reason for a failed transfer if the peer's program has not asked to receive files.
RECEIVES_NO_FILES: Final = "receives no files"

#: Maximum number of transfers that an inbox queues until its program starts to iterate over it. Most programs never do,
#: so the queue must not grow without limit.
_MAX_UNREAD_TRANSFERS: Final = 1000
#: Seconds between two updates of the progress.
_PROGRESS_INTERVAL: Final = 0.1
#: Seconds over which the rate is measured.
_RATE_WINDOW_SECONDS: Final = 3.0
#: Maximum number of files that the error message of a failed transfer lists by name.
_MAX_SHOWN_FILES: Final = 3
#: Seconds between two checks whether a transfer is held up, while a thread waits for its end.
_STALL_CHECK_INTERVAL: Final = 1.0

_log = logging.getLogger("zyre")


class Ended(Exception):
    """Raised within a transfer to end it. ``status`` is its result, such as ``cancelled``."""

    def __init__(self, status: str, why: str = "") -> None:
        super().__init__(status, why)
        self.status, self.why = status, why


def summary(reasons: Iterable[str]) -> str:
    """Join the reasons why files have not arrived into one message. After the first few, the rest are only counted."""
    different = list(dict.fromkeys(reasons))
    more = f"; and {len(different) - _MAX_SHOWN_FILES:,} more files" if len(different) > _MAX_SHOWN_FILES else ""
    return "; ".join(different[:_MAX_SHOWN_FILES]) + more


@dataclass(frozen=True, slots=True)
class Offer:
    """Files that a peer wants to send. Nothing is written until the offer is accepted."""

    peer: PeerId
    name: str
    """The peer's name."""
    files: int
    size: int
    """Total size of the files in bytes."""
    names: tuple[str, ...]
    """Names of the files and folders, but only of the first eight."""
    transfer: str
    is_shared: bool = False
    """Whether the files are sent to several peers. These then get pieces of the files from each other, too."""
    group: str = ""
    """The group to which the files are sent, or an empty text if they are sent to this node alone."""


class Begun[T]:
    """Base class of inboxes, which are folders for received files. Iterating over an inbox, with ``for`` or ``async
    for``, yields each transfer when it begins. The iteration ends when the node stops, or when the program chooses
    another folder."""

    def __init__(self) -> None:
        self._guard_begun = threading.Lock()
        self._begun: deque[T] = deque()
        self._has_reader = False
        """Whether the program has begun to iterate. From then on, it gets every transfer."""
        self._wakers: list[Callable[[], object]] = []
        """Functions that wake the threads and tasks that wait for the next transfer."""
        self._is_over = False

    def add(self, transfer: T) -> None:
        """Add a transfer that has begun, so that the iteration yields it."""
        with self._guard_begun:
            if not self._is_over:
                self._begun.append(transfer)
                if not self._has_reader and len(self._begun) > _MAX_UNREAD_TRANSFERS:
                    self._begun.popleft()
        self._wake()

    def end(self) -> None:
        """End the iteration, after it has yielded the transfers that have begun."""
        with self._guard_begun:
            self._is_over = True
        self._wake()

    def _wake(self) -> None:
        with self._guard_begun:
            wakers, self._wakers = self._wakers, []
        for wake in wakers:
            wake()

    def _take(self, waker: Callable[[], object]) -> T | None:
        """Return the next transfer. If there is none yet, return None, and call ``waker`` as soon as there may be
        one."""
        with self._guard_begun:
            self._has_reader = True
            if self._begun:
                return self._begun.popleft()
            if not self._is_over:
                self._wakers.append(waker)
                return None
        waker()
        return None

    def next(self, timeout: float | None = None) -> T | None:
        """Return the next transfer. Returns None if no transfer begins within ``timeout`` seconds, or if the node
        stops."""
        deadline = deadline_of(time.monotonic, timeout) or float("inf")
        while True:
            woken = threading.Event()
            transfer = self._take(woken.set)
            if transfer is not None:
                return transfer
            left = deadline - time.monotonic()
            is_woken = wait_in_pieces(woken.wait, left)
            if not is_woken or (self._is_over and not self._begun):
                self._forget(woken.set)
                return None

    def _forget(self, waker: Callable[[], object]) -> None:
        with self._guard_begun:
            if waker in self._wakers:
                self._wakers.remove(waker)

    def __iter__(self) -> Iterator[T]:
        while (transfer := self.next()) is not None:
            yield transfer

    async def __aiter__(self) -> AsyncIterator[T]:
        while not self._is_over or self._begun:
            parker = new_async_parker()
            transfer = self._take(parker.wake)
            if transfer is not None:
                yield transfer
                continue
            try:
                await parker.park(None)
            finally:
                self._forget(parker.wake)


class Progress(NamedTuple):
    """How far a transfer is."""

    bytes: int
    total: int
    rate: float
    """Bytes per second, measured over the last three seconds."""
    state: str
    """``waiting``, ``running``, ``paused``; or the end: ``done``, ``refused``, ``gone``, ``cancelled``, ``failed``."""
    why: str = ""
    """The reason why the transfer has paused or failed, for the user."""

    @property
    def percent(self) -> float:
        """Percentage of the bytes that were transferred, from 0 to 100."""
        return 100.0 * self.bytes / self.total if self.total else 100.0 if self.state == "done" else 0.0

    @property
    def seconds_left(self) -> float | None:
        """Estimated time until the end of the transfer; None while no data arrive."""
        return (self.total - self.bytes) / self.rate if self.rate else None


class Tracked:
    """A transfer with progress that can be followed in a thread or in a task.

    ``for progress in transfer`` yields at most ten updates a second, and a last one when the transfer has ended. If the
    transfer stalls for ten seconds while the program iterates over it or waits for it, a warning with the reason is
    logged.
    """

    def __init__(self, total: int) -> None:
        self._total = total
        self._changed = threading.Condition()
        self._rate_samples: list[tuple[float, int]] = [(time.monotonic(), 0)]
        self._stalled_at: float | None = None
        self._explained = ""
        """The reason in the last warning."""

    def _state(self) -> tuple[int, str, str, bool]:
        """Return the number of transferred bytes, the state (see ``Progress.state``), the reason for it, and whether
        the transfer has ended."""
        raise NotImplementedError

    @property
    def ended(self) -> bool:
        """Whether the transfer has ended."""
        return self._state()[3]

    @property
    def progress(self) -> Progress:
        """The present state of the transfer: transferred bytes, speed and so on."""
        done, state, why, _ = self._state()
        # Cap the count at the total size, because a piece is counted twice if the transfer and a video player have
        # fetched it at the same time.
        done = min(done, self._total)
        with self._changed:
            now = time.monotonic()
            self._rate_samples.append((now, done))
            while len(self._rate_samples) > 2 and self._rate_samples[1][0] < now - _RATE_WINDOW_SECONDS:
                del self._rate_samples[0]
            since, before = self._rate_samples[0]
        rate = max(0.0, (done - before) / (now - since)) if now > since else 0.0
        return Progress(done, self._total, rate, state, why)

    def __repr__(self) -> str:
        done, state, why, _ = self._state()
        return f"<{type(self).__name__} {state}, {done:,} of {self._total:,} bytes{why and f': {safe(why)}'}>"

    def wait(self, timeout: float | None = None) -> bool:
        """Wait for the end, up to ``timeout`` seconds. Returns whether the transfer has ended."""
        deadline = deadline_of(time.monotonic, timeout) or float("inf")
        while True:
            left = deadline - time.monotonic()
            with self._changed:
                if wait_in_pieces(
                    partial(self._changed.wait_for, lambda: self.ended), min(left, _STALL_CHECK_INTERVAL)
                ):
                    return True
            self._explain_stall()
            if left <= _STALL_CHECK_INTERVAL:
                return False

    def _explain_stall(self) -> None:
        """Log a warning if the transfer has been waiting or paused for some time, and again if the reason changes."""
        _, state, why, _ = self._state()
        now = time.monotonic()
        with self._changed:
            if state not in ("waiting", "paused") or not why:
                self._stalled_at = None
                return
            if self._stalled_at is None:
                self._stalled_at = now
            if now < self._stalled_at + SILENCE or why == self._explained:
                return
            self._stalled_at, self._explained = now, why
        _log.warning("a transfer of files is still %s: %s", state, why)

    async def wait_async(self, timeout: float | None = None) -> bool:
        """Like ``wait``, for a task of asyncio or trio."""
        await checkpoint()
        deadline = deadline_of(time.monotonic, timeout) or float("inf")
        while not self.ended and (left := deadline - time.monotonic()) > 0:
            await new_async_parker().park(min(left, _PROGRESS_INTERVAL))
            self._explain_stall()
        return self.ended

    def __iter__(self) -> Iterator[Progress]:
        while not self.wait(_PROGRESS_INTERVAL):
            yield self.progress
        yield self.progress

    async def __aiter__(self) -> AsyncIterator[Progress]:
        while not self.ended:
            yield self.progress
            await new_async_parker().park(_PROGRESS_INTERVAL)
            self._explain_stall()
        yield self.progress

    def _notify(self) -> None:
        with self._changed:
            self._changed.notify_all()
