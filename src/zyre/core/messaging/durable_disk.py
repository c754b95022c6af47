"""Tracks what is being written to disk for durable messages, and handles the results."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from enum import Enum
from typing import Final, NamedTuple

from zyre.core.effects import Discard, Keep, Mark, NotPersisted, Persisted
from zyre.core.part import Part, ReportHandler, Shared
from zyre.identity import PeerId

__all__ = ["DurableDisk", "PendingWrite"]


#: Disk operations have serial numbers, and a successful one confirms all operations with lower numbers. A failed
#: deletion must not be confirmed that way. So until it is retried, it gets this number, which is higher than any real
#: one.
_FAILED_SERIAL: Final = 1 << 62


class _Retry(Enum):
    DUE = "due"


class PendingWrite(NamedTuple):
    """A write to disk that has not completed yet. It stores either an outgoing message or, with ``is_mark``, the
    high-water mark of the messages from ``peer`` that the local program has processed."""

    serial: int
    peer: PeerId
    stream: int
    number: int
    is_mark: bool


class DurableDisk(Part):
    """Passes writes to the I/O layer, which performs them in order, and reports the results through callbacks.

    ``on_stored`` is called for each message that was written, and ``on_refused`` for each one that could not be
    written. ``on_marked`` is called for each high-water mark that was written, which records how far the program has
    processed a peer's messages. ``on_done`` is called after each successful commit, and ``before_retry`` before the
    first new attempt after a failure.
    """

    def __init__(
        self,
        shared: Shared,
        *,
        on_stored: Callable[[PendingWrite], None],
        on_marked: Callable[[PendingWrite], None],
        on_refused: Callable[[PendingWrite], None],
        on_done: Callable[[float], None],
        before_retry: Callable[[float], None],
    ) -> None:
        super().__init__(shared)
        self.last_error = ""
        """Reason why the last write to disk failed; empty if it succeeded."""
        self._on_stored = on_stored
        self._on_marked = on_marked
        self._on_refused = on_refused
        self._on_done = on_done
        self._before_retry = before_retry
        self._timing = shared.profile.config.timing
        self._serial = 0
        self._writing: deque[PendingWrite] = deque()
        self._discards: deque[Discard] = deque()
        """Requests to delete messages from disk that the I/O layer has not confirmed yet."""
        self._retry_at = 0.0

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Persisted: self._on_persisted, NotPersisted: self._on_not_persisted}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Retry: self._on_retry}

    def is_failing(self, now: float) -> bool:
        """Whether a write has failed less than ``Timing.disk_retry`` seconds ago. During this time, no further messages
        are written."""
        return now < self._retry_at

    def peers(self) -> set[PeerId]:
        """The peers with data that is being written."""
        return {writing.peer for writing in self._writing}

    def keep(self, peer: PeerId, stream: int, number: int, group: str, content: tuple[bytes, ...], left: float) -> None:
        """Write a message to disk. ``left`` is its remaining time to live in seconds."""
        serial = self._register(peer, stream, number, is_mark=False)
        self._delivery.effects.append(Keep(serial, peer, stream, number, group, content, left))

    def mark(self, peer: PeerId, stream: int, number: int) -> None:
        """Write to disk that the local program has processed a peer's messages up to ``number``."""
        self._delivery.effects.append(Mark(self._register(peer, stream, number, is_mark=True), peer, stream, number))

    def discard(self, peer: PeerId, below: int, numbers: tuple[int, ...] = ()) -> None:
        """Delete messages to a peer from disk: those with a number below ``below``, and the listed ``numbers``."""
        self._serial += 1
        self._discards.append(Discard(self._serial, peer, below, numbers))
        self._delivery.effects.append(self._discards[-1])

    def _register(self, peer: PeerId, stream: int, number: int, *, is_mark: bool) -> int:
        self._serial += 1
        self._writing.append(PendingWrite(self._serial, peer, stream, number, is_mark))
        return self._serial

    def _take(self, serial: int) -> list[PendingWrite]:
        done = []
        while self._writing and self._writing[0].serial <= serial:
            done.append(self._writing.popleft())
        return done

    def _on_persisted(self, report: Persisted, now: float) -> None:
        self.last_error, self._retry_at = "", 0.0
        while self._discards and self._discards[0].serial <= report.serial:
            self._discards.popleft()
        for writing in self._take(report.serial):
            if writing.is_mark:
                self._on_marked(writing)
            else:
                self._on_stored(writing)
        self._on_done(now)

    def _on_not_persisted(self, report: NotPersisted, now: float) -> None:
        """Handle a failed write. A message is sent only after it is on disk, so the affected messages were never sent,
        and are refused. Deletions and high-water marks are retried later."""
        self.last_error = report.reason
        self._counters.failures["store"] += 1
        for writing in self._take(report.serial):
            if not writing.is_mark:
                self._on_refused(writing)
        self._discards = deque(
            discard._replace(serial=_FAILED_SERIAL) if discard.serial <= report.serial else discard
            for discard in self._discards
        )
        if not self.is_failing(now):
            self._retry_at = now + self._timing.disk_retry
            self._timers.add(self._retry_at, _Retry.DUE)

    def _on_retry(self, timer: _Retry, now: float) -> None:
        self._retry_at = 0.0
        self._before_retry(now)
        unconfirmed, self._discards = self._discards, deque()
        for discard in unconfirmed:
            self.discard(*discard[1:])
