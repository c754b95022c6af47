"""Delays signal handlers while the main thread is inside a node or socket.

Python runs a signal handler in the main thread, between any two instructions. If the thread holds a node's lock, a
handler that uses the node would wait forever. If the thread has sent half of a message, a handler that raises an
exception would prevent the other half.

So ``signal.signal`` wraps each handler, as soon as the process has a node or socket. The wrapper looks at the stack of
the interrupted code; ordinary calls cost nothing. If the handler must wait, the wrapper reports the signal to Python
again, and is called again after the next instructions. ``signal.getsignal`` returns the original handler.

A signal that arrives just before a wait does not end the wait, and Python runs the handler only after the wait. So the
main thread waits in pieces: see ``first_piece``.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from _thread import interrupt_main
from collections.abc import Callable
from functools import wraps
from types import FrameType
from typing import Any, Final, TypeVar

__all__ = [
    "ShieldedLock",
    "ends_program",
    "first_piece",
    "forget_signal",
    "install",
    "interruptible",
    "last_piece",
    "next_piece",
    "was_told_to_end",
]

T = TypeVar("T")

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
    "zyre.sockets.handle",
)
#: Modules that call functions of the program. A signal handler may interrupt such a function, but not the module's own
#: code: the event that the module is about to return could be lost.
_BETWEEN: Final = (
    "zyre.calls.",
    "zyre.gossip",
    "zyre.groups.",
    "zyre.node.",
    "zyre.services.last_messages",
    "zyre.services.runtime",
    "zyre.sockets.async_io",
    "zyre.sockets.blocking_io",
    "zyre.streams.",
    "zyre.waiting.",
)
#: Event loops with their own signal handlers. These handlers are not delayed, because they only set a flag. A delayed
#: signal is reported repeatedly, and the loop would call the program's function each time.
_LOOPS: Final = ("asyncio.unix_events", "uvloop")
#: Longest delay of a signal handler in seconds. If the disk hangs inside a node, Ctrl-C still works after that time.
_PATIENCE: Final = 2.0


#: Seconds of the main thread's first wait. It is short, because a signal often arrives soon after an action of the
#: program.
_FIRST_PIECE: Final = 0.05
#: The longest piece of a wait in seconds. A signal is delayed by this time at most. A shorter piece would wake an idle
#: program more often.
_LONGEST_PIECE: Final = 2.0


_main_thread = threading.main_thread().ident


def first_piece(thread: int = 0) -> float:
    """Longest first wait of a thread in seconds. ``thread`` is its identifier, by default that of the calling thread.
    Only the main thread handles signals, so all others wait without a limit."""
    return _FIRST_PIECE if (thread or threading.get_ident()) == _main_thread else threading.TIMEOUT_MAX


def next_piece(piece: float) -> float:
    """Seconds of the next wait, after a wait of ``piece`` seconds in which nothing has happened."""
    return piece if piece >= _LONGEST_PIECE else min(2 * piece, _LONGEST_PIECE)


def last_piece(thread: int) -> float:
    """Longest wait of a thread in seconds, for callers that do not use ``next_piece``."""
    return _LONGEST_PIECE if thread == _main_thread else threading.TIMEOUT_MAX


class ShieldedLock:
    """A lock for ``with`` statements. Signal handlers are delayed while the main thread holds it, so they can take it
    without a deadlock.

    It is for locks that are held while modules outside of ``_INSIDE`` run. The modules in ``_INSIDE`` can use ordinary
    locks, because signal handlers do not interrupt them.
    """

    __slots__ = ("_lock", "locked")

    held = 0
    """Number of such locks that the main thread holds or waits for."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.locked = self._lock.locked

    def __enter__(self) -> None:
        if threading.get_ident() != _main_thread:
            self._lock.acquire()
            return
        ShieldedLock.held += 1
        try:
            self._lock.acquire()
        except BaseException:  # raised by a signal handler that was delayed for too long
            ShieldedLock.held -= 1
            raise

    def __exit__(self, *error: object) -> None:
        self._lock.release()
        if threading.get_ident() == _main_thread:
            ShieldedLock.held -= 1


def _after_fork() -> None:
    """In a forked child process, the thread that has forked is the main one, and holds no lock of its parent."""
    global _main_thread
    _main_thread = threading.get_ident()
    ShieldedLock.held = 0


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def interruptible(wait: Callable[..., T], *arguments: Any) -> T:
    """Call a function that waits. Signal handlers may run during the wait, so the caller must not hold a lock."""
    return wait(*arguments)


def _is_inside(frame: FrameType | None) -> bool:
    """Whether a handler must wait because it has interrupted this stack frame."""
    if ShieldedLock.held:
        return True
    interrupted = True
    while frame is not None:
        if frame.f_code is interruptible.__code__:
            return False
        module = frame.f_globals.get("__name__") or ""
        if module != __name__:  # skip this module, which a second signal may have interrupted
            if module.startswith(_INSIDE):
                return True
            if module.startswith(_BETWEEN):
                return interrupted
            interrupted = False
        frame = frame.f_back
    return False


class _Again:
    """``_again[number]`` reports a signal to Python again.

    After a function call, Python would handle the signal at once, still inside the wrapper. After an expression with
    square brackets, it handles the signal only when the wrapper has returned.
    """

    __getitem__ = interrupt_main


_again: Any = _Again()


class _Postponed:
    """A signal handler that is delayed while the main thread is inside a node or socket."""

    received: frozenset[int] = frozenset()
    """The signals for which a handler was called."""

    def __init__(self, handler: Callable[[int, FrameType | None], object]) -> None:
        self.handler = handler
        self._since = 0.0

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if _is_inside(frame):
            now = time.monotonic()
            self._since = self._since or now
            if now - self._since < _PATIENCE:
                _again[number]
                return
        self._since = 0.0
        _Postponed.received |= {number}
        self.handler(number, frame)


def was_told_to_end() -> bool:
    """Whether the program has got Ctrl-C or SIGTERM since ``install``. Handlers of event loops do not count."""
    return bool(_Postponed.received & {signal.SIGINT, signal.SIGTERM})


def forget_signal(number: int) -> None:
    """Do not count a signal that has arrived in ``was_told_to_end``."""
    _Postponed.received -= {number}


def ends_program(error: BaseException) -> bool:
    """Whether an exception that a function of the user has raised is meant for the whole program: Ctrl-C, or the
    exception of a signal handler, such as ``sys.exit`` after SIGTERM. A ``sys.exit`` of the function itself, as in many
    scripts, only ends this function. It must not end the thread that calls the function for all others."""
    if isinstance(error, Exception) or threading.get_ident() != _main_thread:
        return False
    if isinstance(error, KeyboardInterrupt):
        return True
    step = error.__traceback__
    while step is not None:
        if step.tb_frame.f_code is _Postponed.__call__.__code__:
            return True
        step = step.tb_next
    return False


def _wrapped(handler: Any) -> Any:
    is_loop = str(getattr(handler, "__module__", "")).startswith(_LOOPS)
    return handler if not callable(handler) or is_loop or isinstance(handler, _Postponed) else _Postponed(handler)


def _unwrapped(handler: Any) -> Any:
    return handler.handler if isinstance(handler, _Postponed) else handler


_set, _get = signal.signal, signal.getsignal


@wraps(_set)
def _signal(signalnum: Any, handler: Any) -> Any:
    return _unwrapped(_set(signalnum, _wrapped(handler)))


@wraps(_get)
def _getsignal(signalnum: Any) -> Any:
    return _unwrapped(_get(signalnum))


def install() -> None:
    """Delay all signal handlers of this process from now on. If another thread than the main one calls this function,
    only handlers that are set later are delayed."""
    signal.signal, signal.getsignal = _signal, _getsignal
    for number in signal.valid_signals():
        handler = _get(number)
        if handler is not (wrapped := _wrapped(handler)):
            try:
                _set(number, wrapped)
            except ValueError:  # only the main thread may set handlers
                return
