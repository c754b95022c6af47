"""Logs a warning when messages are lost, and notifies their senders when a full event queue has dropped them."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Final

from zyre.core.effects import Report
from zyre.core.messaging.drops import REPORT_DELAY
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine
from zyre.engine.receiving.event_queue import EventQueue

__all__ = ["DropNotices"]

#: Seconds between the first two warnings. The interval then doubles, up to a day, because some programs never read
#: their events and would flood the log.
_FIRST_WARNING_INTERVAL: Final = 60.0
_MAX_WARNING_INTERVAL: Final = 86_400.0
_DROPPED: Final = (
    "messages of %r are dropped, because this program does not read its events fast enough. Read them sooner, "
    "or join the group with newest=True if only the latest one counts"
)
_LOST: Final = (
    "messages of %r were lost, because this process was cut off or held up. A zyre node keeps its lossless messages up "
    "to Limits.buffer_bytes; other senders keep none"
)

_log = logging.getLogger("zyre")


class _Warning:
    """A warning that is rate-limited with exponential backoff."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._quiet_until, self._interval = float("-inf"), _FIRST_WARNING_INTERVAL

    def log(self, sender: str) -> None:
        if (now := clock.now()) >= self._quiet_until:
            self._quiet_until, self._interval = now + self._interval, min(2 * self._interval, _MAX_WARNING_INTERVAL)
            # Log later, without the node's lock: a log handler may send a message, which needs that lock.
            shared_engine().call_soon(lambda: _log.warning(self._text, sender))


class DropNotices:
    """Reports the messages that ``queue`` has dropped to the protocol code, which notifies their senders.

    If ``warns`` is true, a warning is logged, too. Pass False if the program has chosen a policy that drops messages,
    and so expects the loss.
    """

    def __init__(self, queue: EventQueue, report: Callable[[Report], None], *, warns: bool) -> None:
        self.alarm = EngineAlarm(self._report)
        self._drops, self._report_to_protocol = queue.drops, report
        self._warning, lost = _Warning(_DROPPED) if warns else None, _Warning(_LOST)
        queue.drops.on_unreported = self._on_unreported
        queue.on_gap = lambda gap: lost.log(gap.name)

    def _on_unreported(self, sender: str) -> None:
        self.alarm.set(clock.now() + REPORT_DELAY)
        if self._warning is not None:
            self._warning.log(sender)

    def _report(self) -> None:
        for report in self._drops.take_reports():
            self._report_to_protocol(report)
