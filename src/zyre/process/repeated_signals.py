"""Re-raises a delayed signal inside Python, while making sure that the program sees the signal only once.

Each time a signal is raised, Python writes a byte to the descriptor from ``signal.set_wakeup_fd``, and event loops
treat each byte as a separate signal. So while a handler is being delayed, we replace that descriptor with a pipe of our
own. Afterwards, we forward only the bytes of the real signals that arrived during the delay.
"""

from __future__ import annotations

import os
import signal
import sys
from _thread import interrupt_main
from contextlib import suppress
from typing import Any, Final

from zyre.process.forks import on_fork

__all__ = ["end_hiding", "hide_next_report", "report_again"]

_PIPE_BYTES: Final = 1 << 16


class _Reporter:
    """``report_again[number]`` marks a signal as pending again, so that Python calls its handler once more.

    The subscript syntax is deliberate. Python checks for signals right after a function call, so it would run the
    handler again before the current handler has returned. It does not check after a subscript.
    """

    __getitem__ = interrupt_main


report_again: Final[Any] = _Reporter()


class _Diversion:
    """A pipe that replaces the program's wake-up descriptor between ``begin`` and ``end``.

    Another signal can interrupt any of these methods. So they only record which bytes have arrived and which were
    caused by us, and ``end`` works out the difference.
    """

    def __init__(self) -> None:
        self._program_descriptor = -1
        self._source = self._sink = -1
        self._arrived = bytearray()
        self._hidden = bytearray()

    def begin(self) -> None:
        if sys.platform == "win32":  # on Windows, the wake-up descriptor is a socket, and event loops ignore the bytes
            return
        with suppress(OSError):  # if no pipe can be opened, the program sees the signal more than once
            self._source, self._sink = os.pipe()
            os.set_blocking(self._source, False)
            os.set_blocking(self._sink, False)
            self._program_descriptor = signal.set_wakeup_fd(self._sink, warn_on_full_buffer=False)

    def hide(self, number: int) -> None:
        if self._program_descriptor >= 0:
            self._hidden.append(number)
            self._collect()  # drain the pipe, which would otherwise fill up during a long delay

    def end(self, *, passes_on: bool) -> None:
        if self._sink < 0:
            return
        try:
            try:
                # Python cannot tell us which ``warn_on_full_buffer`` the program had set, so we use False, as trio
                # does.
                signal.set_wakeup_fd(self._program_descriptor, warn_on_full_buffer=False)
            except OSError, ValueError:  # the program has closed its descriptor
                signal.set_wakeup_fd(-1)
            else:
                if passes_on and self._program_descriptor >= 0:
                    self._pass_on_real_signals()
        finally:
            os.close(self._source)
            os.close(self._sink)

    def _collect(self) -> None:
        with suppress(BlockingIOError):
            self._arrived.extend(os.read(self._source, _PIPE_BYTES))

    def _pass_on_real_signals(self) -> None:
        self._collect()
        for number in dict.fromkeys(self._arrived):
            surplus = self._arrived.count(number) - self._hidden.count(number)
            with suppress(OSError):  # the buffer is full
                os.write(self._program_descriptor, bytes([number]) * surplus)


_diversion: _Diversion | None = None


def hide_next_report(number: int) -> None:
    """Hide the next ``report_again[number]`` from the program's wake-up descriptor. Call this in the main thread,
    immediately before that expression.
    """
    global _diversion
    diversion = _diversion
    if diversion is None:
        diversion = _diversion = _Diversion()
        diversion.begin()
    diversion.hide(number)


def end_hiding(*, passes_on: bool = True) -> None:
    """Restore the program's wake-up descriptor. Call this in the main thread, before any of the program's signal
    handlers runs.
    """
    global _diversion
    diversion, _diversion = _diversion, None
    if diversion is not None:
        diversion.end(passes_on=passes_on)


on_fork(in_child=lambda: end_hiding(passes_on=False))  # the signals were sent to the parent
