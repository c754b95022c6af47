"""Shows viewers the exception that ends a program. Python prints it to standard error, not to ``logging``."""

from __future__ import annotations

import logging
import sys
import threading

from zyre.logs.handler import cut, traceback_of
from zyre.logs.store import LineStore
from zyre.support.plain_text import text_of

__all__ = ["add_last_words"]


def add_last_words(store: LineStore, error: BaseException | None) -> None:
    """Add a line with the ``error`` because of which the node stops, if there is one."""
    if error is None and not threading.main_thread().is_alive():  # the interpreter has printed it, and is ending
        error = getattr(sys, "last_value", None)
    if isinstance(error, SystemExit):
        if not isinstance(error.code, str):
            return
        text, traceback = f"the program ends: {error.code}", ""
    elif isinstance(error, Exception):
        text = f"the node stops after an exception: {type(error).__name__}: {text_of(error)}"
        traceback = traceback_of((type(error), error, error.__traceback__))
    else:  # also after Ctrl-C
        return
    text = cut(text)
    store.add(logging.CRITICAL, "CRITICAL", "zyre", text, None, traceback, len(text) + len(traceback))
