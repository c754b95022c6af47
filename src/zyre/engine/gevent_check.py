"""Checks whether gevent or eventlet has replaced modules that real nodes need.

These libraries can replace Python's threads by greenlets. The engine's background thread would then block the whole
program. They can also replace sockets by others that work only in the thread that has created them.
"""

from __future__ import annotations

from typing import Final

from zyre.errors import UsageError
from zyre.support.event_loop import ask_if_loaded

__all__ = ["require_unpatched"]

#: For gevent and eventlet: the name of the library's module, its function that tells whether a module of Python was
#: replaced, the modules that must not be replaced, and a call that replaces only other modules.
_LIBRARIES: Final = (
    (
        "gevent.monkey",
        "is_module_patched",
        ("threading", "socket", "select"),
        "gevent.monkey.patch_all(thread=False, socket=False, select=False)",
    ),
    (
        "eventlet.patcher",
        "is_monkey_patched",
        ("thread", "socket", "select"),
        "eventlet.monkey_patch(thread=False, socket=False, select=False)",
    ),
)


def require_unpatched() -> None:
    """Raise UsageError if threads, sockets or ``select`` were replaced."""
    for module, function, names, remedy in _LIBRARIES:
        if patched := [name for name in names if ask_if_loaded(module, function, name)]:
            raise UsageError(
                f"{module.partition('.')[0]} has patched {', '.join(patched)}, and no zyre node works with that: "
                f"call {remedy}, or run the node in a process of its own"
            )
