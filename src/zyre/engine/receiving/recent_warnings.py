"""Keeps the latest warnings and errors for the flight recorder.

Peers can download the recorder's history, so we capture only zyre's own loggers. The program's log may contain
passwords or personal data. Its lines are recorded only if the program adds a ``zyre.logs.Handler``, and only after
that handler's filters.
"""

from __future__ import annotations

import logging
from collections import deque
from typing import Final, NamedTuple
from weakref import WeakSet

from zyre.core.host import Host
from zyre.engine import clock
from zyre.support import log_shield

__all__ = ["LogLine", "RecentWarnings", "of_zyre", "private_hosts", "watch"]

#: Number of lines that are kept, and the number of characters after which a line is cut. All lines together take less
#: than 1 MiB.
_MAX_LINES: Final = 500
_MAX_CHARACTERS: Final = 1000


class LogLine(NamedTuple):
    """A line of a log. ``time`` comes from ``engine.clock.now``."""

    time: float
    level: str
    logger: str
    text: str


class RecentWarnings:
    """The latest lines with the level WARNING or above. Any thread may add one."""

    def __init__(self) -> None:
        self.lines: deque[LogLine] = deque(maxlen=_MAX_LINES)

    def keep(self, record: logging.LogRecord) -> None:
        """Keep the text of a record that has passed all filters. A record with a lower level is ignored."""
        if not isinstance(record.levelno, int) or record.levelno < logging.WARNING:
            return
        try:
            text = record.getMessage()  # format now, because the arguments may be mutated later
        except Exception:
            # The log call's arguments don't match its format string. ``logging`` never raises an exception for that
            # mistake, so neither do we: keep the unformatted text.
            text = str(record.msg) if isinstance(record.msg, str) else type(record.msg).__name__
        self.lines.append(LogLine(clock.now(), str(record.levelname), str(record.name), text[:_MAX_CHARACTERS]))


#: The lines of zyre's own loggers, which all nodes of the process share.
of_zyre: Final = RecentWarnings()
#: The nodes with ``private=True``.
private_hosts: Final[WeakSet[Host]] = WeakSet()


def watch() -> None:
    """Begin to keep the warnings of zyre's own loggers. Later calls do nothing."""
    if _keep_own_warning not in log_shield.watchers:
        log_shield.watchers.append(_keep_own_warning)


def _keep_own_warning(record: logging.LogRecord) -> None:
    # Record nothing while the process has a private node. A log record doesn't say which node it came from, so another
    # node's flight recorder could reveal the private node's warnings to peers.
    if record.levelno >= logging.WARNING and all(host.lifecycle.over for host in list(private_hosts)):
        of_zyre.keep(record)
