"""Delays the program's signal handlers while the main thread is inside a node or socket.

Python runs a signal handler in the main thread, between any two instructions. If the thread holds a node's lock, a
handler that uses the node would wait forever. If the thread has sent half of a message, a handler that raises an
exception would prevent the other half.

So while the process has a node or socket, we wrap every Python signal handler, and patch ``signal.signal`` to wrap new
ones too. ``signal.getsignal`` still returns the program's own function. When a signal arrives, the wrapper inspects the
stack of the interrupted code, which means that normal calls into zyre need no extra bookkeeping. If the handler has to
be delayed, the wrapper marks the signal as pending again, and Python calls the wrapper again a few instructions later.

``signal.set_wakeup_fd`` still reports each signal only once, except on Windows. Handlers that were set in C, such as
those of ``faulthandler``, stay in place; see ``native``.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import signal
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import wraps
from types import FrameType
from typing import Any, Final

from zyre.process.native import call_in_main_thread, save_native_handler
from zyre.process.repeated_signals import end_hiding, hide_next_report, report_again
from zyre.process.switch import hooks_are_on
from zyre.process.users import add_user, undo_after_last_user
from zyre.support.signals import is_inside, run_handler

__all__ = ["delay_handlers_for"]

#: Event loops with their own signal handlers. These handlers are not wrapped, because they only set a flag.
_LOOPS: Final = ("asyncio.unix_events", "uvloop")
#: Longest delay of a signal handler in seconds. If the disk hangs inside a node, Ctrl-C still works after that time.
_MAX_DELAY: Final = 2.0

#: The C functions that read and write Python's table of signal handlers. We use them directly, because
#: ``signal.signal`` and ``signal.getsignal`` may already have been patched, for example by gevent or by a mock.
_set_handler, _get_handler = _signal.signal, _signal.getsignal

_is_delaying = False
#: The functions of the module ``signal`` that zyre has patched, by name. Each value is ``(original, replacement)``.
_replaced: Final[dict[str, tuple[Any, Any]]] = {}


class _Wrapper:
    """A signal handler that waits while the main thread is inside a node or socket."""

    def __init__(self, handler: Callable[[int, FrameType | None], object]) -> None:
        self.handler = handler
        self._waits_since = 0.0

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if is_inside(frame):
            now = time.monotonic()
            self._waits_since = self._waits_since or now
            if now - self._waits_since < _MAX_DELAY:
                hide_next_report(number)
                report_again[number]
                return
        self._waits_since = 0.0
        end_hiding()
        run_handler(self.handler, number, frame)


def _wrapped(handler: Any) -> Any:
    if not _is_delaying or not callable(handler) or isinstance(handler, _Wrapper):
        return handler
    return handler if str(getattr(handler, "__module__", "")).startswith(_LOOPS) else _Wrapper(handler)


def _unwrapped(handler: Any) -> Any:
    return handler.handler if isinstance(handler, _Wrapper) else handler


def delay_handlers_for(user: object) -> None:
    """Start protecting zyre's critical sections from the program's signal handlers, and register ``user`` with
    ``users.add_user``. The protection ends when the last user has been removed.
    """
    global _is_delaying
    add_user(user)
    if hooks_are_on():
        _is_delaying = True
        undo_after_last_user(_stop_delaying)
        _update_soon()


def _stop_delaying() -> None:
    global _is_delaying
    _is_delaying = False
    _update_soon()


def _update_soon() -> None:
    """Wrap or unwrap the signal handlers. Only the main thread may set handlers, so any other thread schedules the
    update in the main thread and returns without waiting.
    """
    if threading.current_thread() is threading.main_thread():
        _update()
    elif not call_in_main_thread(_update) and _is_delaying:
        _replace_functions()  # so that at least the handlers that the program sets later are delayed


def _update() -> None:
    """Wrap or unwrap all handlers, as ``_is_delaying`` says. Runs in the main thread."""
    if _is_delaying:
        _replace_functions()
        _exchange_handlers(_wrapped)
        return
    try:
        _exchange_handlers(_unwrapped)
    finally:
        # If a signal was pending, its handler ran as soon as it was unwrapped. If that handler raised an exception, the
        # first pass is incomplete, so unwrap the remaining handlers now.
        _exchange_handlers(_unwrapped)
        end_hiding()
        _restore_functions()


def _exchange_handlers(convert: Callable[[Any], Any], numbers: Iterable[int] = range(1, signal.NSIG)) -> None:
    for number in numbers:
        present = _get_handler(number)
        if (wanted := convert(present)) is not present:
            _exchange_handler(number, wanted)


def _exchange_handler(number: int, handler: Any) -> None:
    """Replace the Python handler of a signal, but keep the handler that the operating system calls, because C code may
    have installed its own.
    """
    restore_native_handler = save_native_handler(number)
    try:
        with suppress(ValueError):  # a subinterpreter must not set handlers, even in its main thread
            _set_handler(number, handler)
    finally:
        restore_native_handler()


def _replace_functions() -> None:
    if _replaced:
        return
    former_signal, former_getsignal = signal.signal, signal.getsignal

    @wraps(former_signal)
    def wrapping_signal(signalnum: Any, handler: Any) -> Any:
        # The previous ``signal.signal`` may be a mock or another library's wrapper, so pass it the program's own
        # handler, and wrap the handler afterwards.
        previous = former_signal(signalnum, handler)
        _exchange_handlers(_wrapped, [signalnum])
        return _unwrapped(previous)

    @wraps(former_getsignal)
    def unwrapping_getsignal(signalnum: Any) -> Any:
        return _unwrapped(former_getsignal(signalnum))

    _replaced.update(signal=(former_signal, wrapping_signal), getsignal=(former_getsignal, unwrapping_getsignal))
    signal.signal, signal.getsignal = wrapping_signal, unwrapping_getsignal


def _restore_functions() -> None:
    """Restore ``signal.signal`` and ``signal.getsignal``. If another library has patched one of them after us, its
    patch stays. That patch may still call our function, which then no longer wraps handlers.
    """
    while _replaced:
        name, (former, own) = _replaced.popitem()
        if getattr(signal, name) is own:
            setattr(signal, name, former)
