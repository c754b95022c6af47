"""Decides at which points a signal handler may interrupt the main thread, and keeps that thread responsive to signals.

A handler must not run while the thread holds one of zyre's locks or has sent half of a message. ``process.signals``
therefore wraps the program's handlers, and delays them while ``is_inside`` returns true.

If a signal arrives just before a blocking call, it does not interrupt that call, and Python runs the handler only when
the call returns. The main thread therefore splits each long wait into short pieces; see ``first_piece``.
"""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on

__all__ = [
    "ShieldedLock",
    "count_end_signals",
    "ends_program",
    "first_piece",
    "interrupted_at",
    "interruptible",
    "is_from_handler",
    "is_inside",
    "last_piece",
    "next_piece",
    "run_handler",
]


#: Modules that a signal handler must not interrupt: they may hold a lock, or have sent only a part of a message.
_INSIDE: Final = (
    "zyre.core.",
    "zyre.engine.direct.",
    "zyre.engine.context",
    "zyre.engine.background_thread",
    "zyre.engine.gossip.",
    "zyre.engine.node_host",
    "zyre.engine.receiving.",
    "zyre.engine.sending.",
    "zyre.engine.transport.",
    "zyre.process.users",
    "zyre.services.unsent",
    "zyre.sockets.handle",
)
#: Modules that call the program's functions. A signal handler may interrupt the program's function, but not the code of
#: the module itself: if the handler raised an exception there, the event that the module is about to return could be
#: lost.
_BETWEEN: Final = (
    "zyre.requests.",
    "zyre.gossip",
    "zyre.groups.",
    "zyre.node.",
    "zyre.services.ending",
    "zyre.services.last_messages",
    "zyre.services.runtime",
    "zyre.sockets.async_io",
    "zyre.sockets.blocking_io",
    "zyre.streams.",
    "zyre.waiting.",
)
#: The functions of importlib that hold Python's global import lock. A handler that needs a node's lock could wait there
#: forever, because the thread with that lock may be importing a module.
_IMPORTING: Final = ("_get_module_lock", "_find_spec", "cb")
#: The modules that handle a signal. If a second signal interrupts them, ``is_inside`` skips their stack frames and
#: examines the code that the first signal interrupted.
_DECIDING: Final = (__name__, "zyre.process.repeated_signals", "zyre.process.signals")


#: Length in seconds of the first piece of a wait in the main thread. It is short, because signals often arrive soon
#: after the program has done something.
_FIRST_PIECE: Final = 0.05
#: Maximum length in seconds of one piece of a wait, and so the longest time for which a signal can go unnoticed. A
#: lower value would wake an idle program more often.
_MAX_PIECE_SECONDS: Final = 2.0


_main_thread = threading.main_thread().ident


def first_piece(thread: int = 0) -> float:
    """Return how many seconds a thread may block in the first piece of a wait. ``thread`` is a thread identifier, and
    defaults to the calling thread. Only the main thread handles signals, so other threads may block without a limit.
    """
    return _FIRST_PIECE if (thread or threading.get_ident()) == _main_thread else threading.TIMEOUT_MAX


def next_piece(piece: float) -> float:
    """Return the length of the next piece of a wait, after a piece of ``piece`` seconds has timed out. The length
    doubles up to a limit.
    """
    return piece if piece >= _MAX_PIECE_SECONDS else min(2 * piece, _MAX_PIECE_SECONDS)


def last_piece(thread: int) -> float:
    """Return the maximum time in seconds for which a thread may block in one call. This is for callers that wait in
    pieces of a fixed length instead of using ``next_piece``.
    """
    return _MAX_PIECE_SECONDS if thread == _main_thread else threading.TIMEOUT_MAX


#: Number of ShieldedLocks that the main thread holds or is waiting for. This is a global rather than a class attribute,
#: because every assignment to a class attribute invalidates Python's lookup caches for that class.
_held_locks = 0


class ShieldedLock:
    """A lock for ``with`` statements. Signal handlers are delayed while the main thread holds it, so they can take it
    without a deadlock.

    Use it for a lock that is held while code outside the modules in ``_INSIDE`` runs. Those modules can use ordinary
    locks, because signal handlers never interrupt them.
    """

    __slots__ = ("_lock", "locked")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.locked = self._lock.locked

    def __enter__(self) -> None:
        global _held_locks
        if threading.get_ident() != _main_thread:
            self._lock.acquire()
            return
        _held_locks += 1
        try:
            self._lock.acquire()
        except BaseException:  # a signal handler that reached its maximum delay has run and raised an exception
            _held_locks -= 1
            raise

    def __exit__(self, *error: object) -> None:
        global _held_locks
        self._lock.release()
        if threading.get_ident() == _main_thread:
            _held_locks -= 1


def _after_fork() -> None:
    """Reset the state in a forked child: the thread that called ``fork`` is now the main thread, and the parent's locks
    no longer count.
    """
    global _main_thread, _held_locks
    _main_thread = threading.main_thread().ident
    _held_locks = 0


on_fork(in_child=_after_fork)


def interruptible[T](wait: Callable[..., T], *arguments: Any) -> T:
    """Call the blocking function ``wait``, and allow signal handlers to run while it blocks. ``is_inside`` looks for
    this function on the stack. The caller must not hold a lock.
    """
    return wait(*arguments)


def is_inside(frame: FrameType | None) -> bool:
    """Whether a signal handler must be delayed, because ``frame``, the code that the signal interrupted, is in a
    critical section of zyre.
    """
    if _held_locks:
        return True
    interrupted = True
    while frame is not None:
        if frame.f_code is interruptible.__code__:
            return False
        if frame.f_code.co_name in _IMPORTING and frame.f_code.co_filename == "<frozen importlib._bootstrap>":
            return True
        module = frame.f_globals.get("__name__") or ""
        if module not in _DECIDING:
            if module.startswith(_INSIDE):
                return True
            if module.startswith(_BETWEEN):
                return interrupted
            interrupted = False
        frame = frame.f_back
    return False


_end_signals = 0
_interrupted_at = float("-inf")


def run_handler(handler: Callable[[int, FrameType | None], object], number: int, frame: FrameType | None) -> None:
    """Call a signal handler of the program. ``is_from_handler`` looks for this function in tracebacks."""
    global _end_signals, _interrupted_at
    if number in (signal.SIGINT, signal.SIGTERM):
        _end_signals += 1
    if number == signal.SIGINT:
        _interrupted_at = time.monotonic()
    handler(number, frame)


def interrupted_at() -> float:
    """The ``time.monotonic`` of the last Ctrl-C that the program has received while it had a node."""
    return _interrupted_at


def count_end_signals() -> int:
    """Return how often the program has received Ctrl-C or SIGTERM while it had a node. The program may have continued
    afterwards, as a notebook does. Signals that an event loop's own handler takes are not counted.
    """
    return _end_signals


def ends_program(error: BaseException) -> bool:
    """Whether an exception that came out of a user's callback should end the whole program.

    That is the case for Ctrl-C, and for SystemExit from a signal handler, such as ``sys.exit`` after SIGTERM. If the
    callback itself calls ``sys.exit``, as many scripts do, only that callback should end, because the calling thread
    also serves other callbacks.
    """
    if isinstance(error, Exception) or threading.get_ident() != _main_thread:
        return False
    # With ZYRE_PROCESS_HOOKS=off, signal handlers are not wrapped, so we cannot tell their exceptions from those of the
    # callback. Assume that the program should end.
    return isinstance(error, KeyboardInterrupt) or not hooks_are_on() or is_from_handler(error)


def is_from_handler(error: BaseException) -> bool:
    """Whether a signal handler has raised an exception."""
    step = error.__traceback__
    while step is not None:
        if step.tb_frame.f_code is run_handler.__code__:
            return True
        step = step.tb_next
    return False
