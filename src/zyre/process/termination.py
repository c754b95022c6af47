"""Catches SIGTERM while the main thread waits in ``run``, so that the program can end in order.

At other times the signal keeps its default action. A Python handler would keep ``terminate()`` from ending a process
that is busy or blocked in C code.
"""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from zyre.process.forks import on_fork
from zyre.process.native import has_native_handler
from zyre.process.switch import hooks_are_on

__all__ = ["on_termination"]

#: The functions to call. There can be several, because each task of the main thread may wait for a node of its own.
_listeners: Final[list[Callable[[], object]]] = []


@contextmanager
def on_termination(listener: Callable[[], object]) -> Iterator[None]:
    """Call ``listener`` if SIGTERM arrives during the block. A second SIGTERM kills the process.

    Does nothing outside the main thread, or if the program or a library has a handler, or ignores the signal.
    """
    if threading.current_thread() is not threading.main_thread() or not hooks_are_on():
        yield
        return
    _listeners.append(listener)
    try:
        if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL and not has_native_handler(signal.SIGTERM):
            with suppress(ValueError):  # a subinterpreter must not set handlers
                signal.signal(signal.SIGTERM, _on_sigterm)
        yield
    finally:
        # Remove the handler first. If the signal arrived in between, the handler would find no listener.
        if _listeners == [listener]:
            _remove_handler()
        with suppress(ValueError):  # this is a forked child
            _listeners.remove(listener)


def _on_sigterm(number: int, frame: object) -> None:
    _remove_handler()
    if not _listeners:  # a library has saved this handler, and has put it back after the block
        os.kill(os.getpid(), number)
    for listener in tuple(_listeners):
        listener()


def _remove_handler() -> None:
    if signal.getsignal(signal.SIGTERM) is _on_sigterm:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _after_fork() -> None:
    _listeners.clear()
    _remove_handler()


on_fork(in_child=_after_fork)
