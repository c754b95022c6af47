"""Two features that the module ``signal`` lacks: access to signal handlers that C code has installed, and running a
function in the main thread. They use the C library and CPython's stable C API.

A program that embeds Python may hide that API. The docstring of each function says what it does in that case.
"""

from __future__ import annotations

import ctypes
import sys
from collections.abc import Callable
from ctypes import PYFUNCTYPE, c_int, c_void_p, py_object
from functools import cache
from typing import Any, Final

__all__ = ["call_in_main_thread", "has_native_handler", "replace_exit_status", "save_native_handler"]

#: Size of the buffer for a ``struct sigaction``, which takes 152 bytes with glibc. The layout differs between systems,
#: so we never interpret the bytes, and only pass them back to ``sigaction``.
_SIGACTION_BYTES: Final = 512


class _CFunctions:
    """The C functions that this module calls. We create our own prototypes, because those in ``ctypes.pythonapi`` are
    shared by all modules, and the program may change their argument types.
    """

    def __init__(self) -> None:
        pythonapi = ctypes.pythonapi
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
    except AttributeError, OSError:  # a host that embeds Python and hides its symbols
        return None


def has_native_handler(number: int) -> bool:
    """Whether the operating system's action for a signal differs from the default. Unlike ``signal.getsignal``, this
    also sees handlers that C code has installed. Returns False if the C API is hidden.
    """
    functions = _c_functions()
    return functions is not None and functions.get_handler(number) is not None


def save_native_handler(number: int) -> Callable[[], object]:
    """Save the handler that the system calls for a signal, with its flags, and return a function that restores it.

    ``signal.signal`` always replaces that handler by Python's own, even if ``faulthandler`` or a library in C has set
    another one. If the C API is hidden, the returned function does nothing.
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


def replace_exit_status(status: int) -> bool:
    """Make the process exit with ``status`` after Python has shut down. Returns False if the C library cannot do that,
    as on Windows.
    """
    if sys.platform == "win32":
        return False
    try:
        library = ctypes.CDLL(None)
        # Unlike ``atexit``, this function passes an argument to the handler.
        register = PYFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p)(("__cxa_atexit", library))
        return not register(ctypes.cast(library["_exit"], c_void_p), status, None)
    except AttributeError, OSError:
        return False


class _PendingCall:
    """Wraps ``function`` so that it can be scheduled with ``Py_AddPendingCall``.

    That call needs a C function that returns 0, or -1 after an exception. A ``ctypes`` callback would not do, because
    it swallows exceptions such as KeyboardInterrupt. So we schedule ``PyObject_IsTrue`` with this object as its
    argument: it calls ``__bool__``, and propagates any exception.
    """

    def __init__(self, function: Callable[[], object]) -> None:
        self._function = function

    def __bool__(self) -> bool:
        self._function()
        return False


#: Python's queue holds no reference to the argument of a pending call, so these objects must never be freed.
_pending_calls: Final[dict[Callable[[], object], _PendingCall]] = {}


def call_in_main_thread(function: Callable[[], object]) -> bool:
    """Ask the main thread to call ``function`` between two bytecode instructions, as it would call a signal handler.
    The reference to ``function`` is kept permanently, so pass a module-level function. Returns False if the C API is
    hidden, or if Python's queue of pending calls is full.

    See https://docs.python.org/3/c-api/init.html#c.Py_AddPendingCall.
    """
    functions = _c_functions()
    if functions is None:
        return False
    call = _pending_calls.get(function)
    if call is None:
        call = _pending_calls.setdefault(function, _PendingCall(function))
    return bool(functions.add_pending_call(functions.is_true, call) == 0)
