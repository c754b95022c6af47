"""Lets batches of large frames leave before ``os._exit``, with which forked children of ``multiprocessing`` end, too.

Without a batch, a large frame has left when its call returns, and programs rely on that. ``os._exit`` calls no exit
functions, so it is wrapped, but only in a process that has such batches.
"""

from __future__ import annotations

import os
import time
from functools import cache, wraps
from typing import Final, NoReturn, Protocol
from weakref import WeakSet

__all__ = ["flush_at_hard_exit"]

#: Seconds for which all nodes together may delay the exit. Watchdogs call ``os._exit`` because something hangs.
_TIMEOUT: Final = 1.0


class _Sender(Protocol):
    def flush_until(self, deadline: float) -> None: ...


_senders: Final[WeakSet[_Sender]] = WeakSet()


def flush_at_hard_exit(sender: _Sender) -> None:
    """Let ``os._exit`` call ``sender.flush_until`` first."""
    _senders.add(sender)
    _wrap_exit()


@cache
def _wrap_exit() -> None:
    original = os._exit

    @wraps(original)
    def flush_and_exit(status: int) -> NoReturn:
        deadline = time.monotonic() + _TIMEOUT
        try:
            for sender in list(_senders):
                sender.flush_until(deadline)
        finally:
            original(status)

    os._exit = flush_and_exit
