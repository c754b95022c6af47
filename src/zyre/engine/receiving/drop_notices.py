"""Tells the log and the senders of the messages that a full event queue has dropped."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Final

from zyre.core.effects import Report
from zyre.core.messaging.drops import REPORT_DELAY, Drops
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine

__all__ = ["DropNotices"]

#: Seconds between the first two warnings. The pause doubles up to a day, because some programs never read.
_FIRST_PAUSE: Final = 60.0
_LONGEST_PAUSE: Final = 86_400.0

_log = logging.getLogger("zyre")


class DropNotices:
    """Passes the reports of ``drops`` to ``tell``. ``warns`` is false if the program has chosen to drop messages."""

    def __init__(self, drops: Drops, tell: Callable[[Report], None], *, warns: bool) -> None:
        self.alarm = EngineAlarm(self._report)
        self._drops, self._tell, self._warns = drops, tell, warns
        self._quiet_until, self._pause = float("-inf"), _FIRST_PAUSE
        drops.on_untold = self._on_untold

    def _on_untold(self, sender: str) -> None:
        now = clock.now()
        self.alarm.set(now + REPORT_DELAY)
        if self._warns and now >= self._quiet_until:
            self._quiet_until, self._pause = now + self._pause, min(2 * self._pause, _LONGEST_PAUSE)
            shared_engine().call_soon(lambda: _warn(sender))  # without the node's lock: a log handler may send

    def _report(self) -> None:
        for report in self._drops.take_reports():
            self._tell(report)


def _warn(sender: str) -> None:
    _log.warning(
        "messages of %r are dropped, because this program does not read its events fast enough. Read them sooner, "
        "join the group with newest=True if only the latest one counts, or send them with mode='reliable'",
        sender,
    )
