"""Shows viewers the exception that ends a program. Python prints it to standard error, not to ``logging``."""

from __future__ import annotations

import logging
import sys
import threading
from typing import Final

from zyre.logs.handler import cut, loggers_with, traceback_of
from zyre.logs.store import LineStore
from zyre.support.plain_text import text_of

__all__ = ["add_last_words"]

#: Separates the text from the traceback while both pass through the program's filters as one message.
_SEPARATOR: Final = "\n\f\n"


def add_last_words(store: LineStore, error: BaseException | None) -> None:
    """Store a log line for the exception ``error`` that makes the node stop, if there is one."""
    # the main thread has ended; if it died of an exception, Python has stored that in ``sys.last_value``
    if error is None and not threading.main_thread().is_alive():
        error = getattr(sys, "last_value", None)
    if isinstance(error, SystemExit):
        if not isinstance(error.code, str):
            return
        text, traceback = f"the program ends: {error.code}", ""
    elif isinstance(error, Exception):
        text = f"the node stops after an exception: {type(error).__name__}: {text_of(error)}"
        traceback = traceback_of((type(error), error, error.__traceback__))
    else:  # no error, or one such as KeyboardInterrupt
        return
    # Most filters that remove passwords change only the message of a record. Make the traceback part of the message, so
    # that it is filtered too.
    message = _after_filters(store, text + _SEPARATOR + traceback)
    if message is not None:
        text, _, traceback = message.partition(_SEPARATOR)
        text = cut(text)
        store.add(logging.CRITICAL, "CRITICAL", "zyre", text, None, traceback, len(text) + len(traceback))


def _after_filters(store: LineStore, message: str) -> str | None:
    """Pass ``message`` through the filters of the node's handlers and their loggers, and return the result.

    Returns None if a filter drops the message or fails, or if the program has stopped sharing its log.
    """
    handlers = list(store.handlers)
    loggers = [logger for handler in handlers for logger in loggers_with(handler)]
    is_withdrawn = store.had_handler_on_logger and all(logger.disabled for logger in loggers)
    if is_withdrawn or logging.root.manager.disable >= logging.CRITICAL:
        return None
    record = logging.LogRecord("zyre", logging.CRITICAL, "", 0, message, (), None)
    try:
        for filterer in (*loggers, *handlers):
            kept: object = filterer.filter(record)
            if not kept:
                return None
            if isinstance(kept, logging.LogRecord):  # a filter can return another record
                record = kept
        return record.getMessage()
    except Exception:
        return None
