"""Asks publishers to wait while the queue of a subscription is more than half full, and its reader makes progress."""

from __future__ import annotations

from typing import Final

from zyre.core.effects import SubscriptionsFull
from zyre.core.timers import NEVER
from zyre.services.runtime import Runtime
from zyre.services.work_thread import WorkThread
from zyre.topics.reader import Reader

__all__ = ["Brake"]

#: Seconds between two checks whether the publishers may go on.
_POLL_INTERVAL: Final = 0.02


class Brake:
    """Tells the node's protocol machine which subscriptions do not keep up."""

    def __init__(self, runtime: Runtime) -> None:
        self._host = runtime.host
        self._thread = WorkThread(self._host, self._advance, self._host.now)
        self._slow: set[Reader] = set()
        """Changed only with the node's lock held."""
        self._reported = SubscriptionsFull(())

    def check(self, reader: Reader) -> None:
        """Begin to hold the publishers back if ``reader`` needs that. The caller holds the node's lock."""
        if reader not in self._slow and reader.is_slow():
            self._slow.add(reader)
            self._thread.wake()

    def _advance(self) -> float:
        with self._host.calling("subscribe") as driver:
            self._slow = {reader for reader in self._slow if reader.is_slow()}
            patterns = tuple(sorted({reader.pattern for reader in self._slow}))
            if (report := SubscriptionsFull(patterns, any(map(Reader.is_waiting, self._slow)))) != self._reported:
                self._reported = report
                driver.on_report(report)
        return self._host.now() + _POLL_INTERVAL if patterns else NEVER
