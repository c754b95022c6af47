"""The guard for the log: the program's handlers get escaped texts, and their exceptions end no thread of zyre.

Handlers of the standard library report their errors themselves. Many others do not, for example one that sends each
line to a server that is down. Its exception would end the thread that has logged a warning, and with it all nodes.
"""

from __future__ import annotations

import logging
import re
import sys
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from zyre.support.plain_text import SafeText, safe, safe_join
from zyre.support.signals import ends_program

__all__ = ["NAMES", "escape_record", "safe_traceback", "shield_loggers", "watchers"]

NAMES: Final = ("zyre", "zyre.gossip", "zyre.names")

#: Functions that get each record of these loggers, after the program's filters and handlers. A handler could do that,
#: too, but would silence the warnings that Python prints for a program without handlers.
watchers: Final[list[Callable[[logging.LogRecord], object]]] = []


def shield_loggers() -> None:
    """Guard all loggers of zyre. ``import zyre`` calls this."""
    for logger in map(logging.getLogger, NAMES):
        vars(logger)["handle"] = _shield(logger.handle)
        vars(logger)["callHandlers"] = partial(_call_handlers_and_watchers, logger)


def _call_handlers_and_watchers(logger: logging.Logger, record: logging.LogRecord) -> None:
    type(logger).callHandlers(logger, record)  # looked up each time, because Sentry and others replace this method
    for watcher in watchers:
        watcher(record)


def _shield(handle: Callable[[logging.LogRecord], None]) -> Callable[[logging.LogRecord], None]:
    def handle_safely(record: logging.LogRecord) -> None:
        try:
            escape_record(record)
            handle(record)
        except BaseException as error:  # even SystemExit
            if ends_program(error):
                raise
            if logging.raiseExceptions:  # as for the handlers of the standard library
                with suppress(Exception):  # the program may have closed standard error
                    sys.stderr.write(f"{safe_traceback(error)}\n")

    return handle_safely


def escape_record(record: logging.LogRecord) -> bool:
    """A filter that keeps all records, and escapes their message and traceback."""
    with suppress(TypeError, ValueError):  # wrong arguments, which the handler reports
        if not isinstance(record.msg, SafeText) and not (text := record.getMessage()).isprintable():
            record.msg, record.args = safe(text), ()
    if record.exc_info and (error := record.exc_info[1]) is not None:
        record.exc_text = str(safe_traceback(error))
        original = re.sub(r"[\n\t]", "", "".join(traceback.format_exception(error)))
        if safe(original) != original:
            record.exc_info = None  # some handlers ignore ``exc_text``, and would print the exception themselves
    return True


def safe_traceback(error: BaseException) -> str:
    """A traceback in which the text of each exception, also of a cause, is one escaped line."""
    lines: list[str] = []
    for part in traceback.format_exception(error):
        part = part.removesuffix("\n")
        if part.startswith(" "):  # a frame, or a member of a group
            lines += re.split(r"\n(?= )", part)
        elif part.startswith("\n"):  # Python's sentence between two exceptions
            lines += part.split("\n")
        elif lines and lines[-1][:1].strip():  # a note, which Python has divided at its line breaks
            lines[-1] += f"\n{part}"
        else:
            lines.append(part)
    return safe_join(lines)
