"""Reports a delayed signal to Python again, without the program noticing more signals than it has received.

Python writes a byte to the descriptor of ``signal.set_wakeup_fd`` for each report, and event loops take each byte for a
signal. So while a handler is delayed, a pipe takes the place of that descriptor. Afterwards, the bytes of real signals
that have arrived in the meantime are passed on.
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
    """``report_again[number]`` reports a signal to Python once more.

    After a function call, Python would handle the signal at once, still inside the caller. After an expression with
    square brackets, it handles the signal only when the caller has returned.
    """

    __getitem__ = interrupt_main


report_again: Final[Any] = _Reporter()


class _Diversion:
    """Stands in for the program's wake-up descriptor, from ``begin`` to ``end``. Another signal may interrupt each
    method, so the bytes are only collected, and compared at the end."""

    def __init__(self) -> None:
        self._program_descriptor = -1
        self._source = self._sink = -1
        self._arrived = bytearray()
        self._hidden = bytearray()

    def begin(self) -> None:
        if sys.platform == "win32":  # its descriptor is a socket, and its event loops ignore the bytes
            return
        with suppress(OSError):  # without free descriptors, the program sees the reports
            self._source, self._sink = os.pipe()
            os.set_blocking(self._source, False)
            os.set_blocking(self._sink, False)
            self._program_descriptor = signal.set_wakeup_fd(self._sink, warn_on_full_buffer=False)

    def hide(self, number: int) -> None:
        if self._program_descriptor >= 0:
            self._hidden.append(number)
            self._collect()  # or the pipe would fill up during a long delay

    def end(self, *, passes_on: bool) -> None:
        if self._sink < 0:
            return
        try:
            try:
                # Python does not tell whether the program wanted a warning for a full buffer. trio does not want one.
                signal.set_wakeup_fd(self._program_descriptor, warn_on_full_buffer=False)
            except (OSError, ValueError):  # the program has closed its descriptor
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
    """Call this in the main thread, right before ``report_again[number]``."""
    global _diversion
    diversion = _diversion
    if diversion is None:
        diversion = _diversion = _Diversion()
        diversion.begin()
    diversion.hide(number)


def end_hiding(*, passes_on: bool = True) -> None:
    """Give the program its descriptor back. Call this in the main thread, before any of the program's handlers runs."""
    global _diversion
    diversion, _diversion = _diversion, None
    if diversion is not None:
        diversion.end(passes_on=passes_on)


on_fork(in_child=lambda: end_hiding(passes_on=False))  # the signals were sent to the parent
