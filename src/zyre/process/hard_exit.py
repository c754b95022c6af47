"""Lets batches of large frames leave before ``os._exit``, with which forked children of ``multiprocessing`` end, too.

Without a batch, a large frame has left when its call returns, and programs rely on that. ``os._exit`` calls no exit
functions, so it is wrapped, but only in a process that has such batches.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from functools import wraps
from typing import Final, NoReturn, Protocol
from weakref import WeakSet

from zyre.process.switch import hooks_are_on
from zyre.process.users import undo_after_last_user

__all__ = ["flush_at_hard_exit"]

#: Seconds for which all nodes together may delay the exit. Watchdogs call ``os._exit`` because something hangs.
_TIMEOUT: Final = 1.0


class _Sender(Protocol):
    def flush_until(self, deadline: float) -> None: ...


_senders: Final[WeakSet[_Sender]] = WeakSet()


def flush_at_hard_exit(sender: _Sender) -> None:
    """Let ``os._exit`` call ``sender.flush_until`` first, unless the switch is off."""
    if sender not in _senders:
        _senders.add(sender)
        if hooks_are_on() and not isinstance(os._exit, _FlushingExit):
            os._exit = _FlushingExit(os._exit)
            undo_after_last_user(_unwrap_exit)


class _FlushingExit:
    def __init__(self, former: Callable[[int], NoReturn]) -> None:
        wraps(former)(self)
        self.former = former

    def __call__(self, status: int) -> NoReturn:
        deadline = time.monotonic() + _TIMEOUT
        try:
            for sender in list(_senders):
                sender.flush_until(deadline)
        finally:
            self.former(status)


def _unwrap_exit() -> None:
    """If another library has wrapped ``os._exit`` in turn, its wrapper stays, and zyre's has nothing left to flush."""
    _senders.clear()
    while isinstance(os._exit, _FlushingExit):
        os._exit = os._exit.former  # type: ignore[assignment]
