"""Keeps the latest warnings and errors that the program has logged, for the flight recorder.

A log handler could do this, too, but would change the output of the program: ``logging.basicConfig`` does nothing if a
handler exists already. So the lines are taken where ``logging`` creates its records.
"""

from __future__ import annotations

import logging
from collections import deque
from typing import Any, Final

from zyre.engine import clock
from zyre.support.light.tuples import NamedTuple

__all__ = ["LogLine", "lines", "watch"]

#: Number of lines that are kept, and the number of characters after which a line is cut. All lines together take less
#: than 1 MiB.
_MOST: Final = 500
_LONGEST: Final = 1000


class LogLine(NamedTuple):
    """A line of the program's log. ``time`` comes from ``engine.clock.now``."""

    time: float
    level: str
    logger: str
    text: str


lines: Final[deque[LogLine]] = deque(maxlen=_MOST)
_watched: list[object] = []
"""The function that ``watch`` has installed, or nothing before the first call."""


def watch() -> None:
    """Begin to keep warnings. Later calls do nothing."""
    if _watched:
        return
    create = logging.getLogRecordFactory()

    def create_and_keep(name: str, level: Any, *arguments: Any, **more: Any) -> logging.LogRecord:
        record = create(name, level, *arguments, **more)
        if isinstance(level, int) and level >= logging.WARNING:
            _keep(record)
        return record

    _watched.append(create_and_keep)
    logging.setLogRecordFactory(create_and_keep)


def _keep(record: logging.LogRecord) -> None:
    try:
        text = record.getMessage()  # at once, because the arguments may change later
    except Exception:  # wrong arguments, which ``logging`` itself reports without raising an exception
        text = str(record.msg) if isinstance(record.msg, str) else type(record.msg).__name__
    lines.append(LogLine(clock.now(), record.levelname, record.name, text[:_LONGEST]))
