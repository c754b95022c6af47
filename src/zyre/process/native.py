"""Two things that the module ``signal`` cannot do, through the C library and the stable C API of CPython.

Both need ``ctypes``, which a minimal Python may lack. Each function says what happens then.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import cache
from typing import Any, Final

__all__ = ["call_in_main_thread", "has_native_handler", "save_native_handler"]

#: Room for a ``struct sigaction``, which has 152 bytes with glibc. Its layout differs between systems, so it is only
#: stored and handed back.
_SIGACTION_BYTES: Final = 512


class _CFunctions:
    """The functions in C. They have their own prototypes, because the program may change those of ``ctypes.pythonapi``,
    which all modules share."""

    def __init__(self) -> None:
        import ctypes
        from ctypes import PYFUNCTYPE, c_int, c_void_p, py_object, pythonapi

        self.new_buffer = ctypes.create_string_buffer
        self.get_handler = PYFUNCTYPE(c_void_p, c_int)(("PyOS_getsig", pythonapi))
        self.set_handler = PYFUNCTYPE(c_void_p, c_int, c_void_p)(("PyOS_setsig", pythonapi))
        self.add_pending_call = PYFUNCTYPE(c_int, c_void_p, py_object)(("Py_AddPendingCall", pythonapi))
        self.is_true = ctypes.cast(pythonapi["PyObject_IsTrue"], c_void_p)
        self.sigaction: Any = None
        if sys.platform != "win32":
            self.sigaction = PYFUNCTYPE(c_int, c_int, c_void_p, c_void_p)(("sigaction", ctypes.CDLL(None)))


@cache
def _c_functions() -> _CFunctions | None:
    try:
        return _CFunctions()
    except (ImportError, AttributeError, OSError):  # no ctypes, or a host that embeds Python and hides its symbols
        return None


def has_native_handler(number: int) -> bool:
    """Whether the system has another action for a signal than the default one. ``signal.getsignal`` does not know the
    handlers that code in C has set. False without ``ctypes``."""
    functions = _c_functions()
    return functions is not None and functions.get_handler(number) is not None


def save_native_handler(number: int) -> Callable[[], object]:
    """Save the handler that the system calls for a signal, with its flags, and return a function that restores it.

    ``signal.signal`` always replaces that handler by Python's own, even if ``faulthandler`` or a library in C has set
    another one. Without ``ctypes``, the returned function does nothing.
    """
    functions = _c_functions()
    if functions is None:
        return lambda: None
    if functions.sigaction is None:  # on Windows, a handler has no flags
        handler = functions.get_handler(number)
        return lambda: functions.set_handler(number, handler)
    action = functions.new_buffer(_SIGACTION_BYTES)
    if functions.sigaction(number, None, action) != 0:
        return lambda: None
    return lambda: functions.sigaction(number, action, None)


class _PendingCall:
    """Lets Python call ``function`` as a pending call.

    A pending call is a function in C that returns 0, or -1 after an exception. A callback of ``ctypes`` would swallow
    an exception such as KeyboardInterrupt, but ``PyObject_IsTrue`` fits: it calls ``__bool__``, and passes it on.
    """

    def __init__(self, function: Callable[[], object]) -> None:
        self._function = function

    def __bool__(self) -> bool:
        self._function()
        return False


#: Python's queue holds no reference to the argument of a pending call, so these objects must never be freed.
_pending_calls: Final[dict[Callable[[], object], _PendingCall]] = {}


def call_in_main_thread(function: Callable[[], object]) -> bool:
    """Let the main thread call a module's ``function`` between two of its next instructions, like a signal handler.
    Returns False without ``ctypes``, or if Python's queue is full.

    See https://docs.python.org/3/c-api/init.html#c.Py_AddPendingCall.
    """
    functions = _c_functions()
    if functions is None:
        return False
    call = _pending_calls.get(function)
    if call is None:
        call = _pending_calls.setdefault(function, _PendingCall(function))
    return bool(functions.add_pending_call(functions.is_true, call) == 0)
