"""Gives Python on Linux the sockets of Python on macOS, as far as direct connections depend on them.

``ZYRE_TEST_SYSTEM=macos pytest ...`` runs tests with it. ``selectors`` keeps epoll, which stands in for kqueue: both
are descriptors that become readable. Programs that tests start are not affected.
"""

import os
import select
import socket
import sys

__all__ = ["behave_like_macos"]

#: What the documentation of Python marks as available on Linux, but not on macOS.
_MISSING = {
    os: ("eventfd", "sched_getaffinity"),
    select: ("epoll",),
    socket: ("SO_PEERCRED", "SO_PRIORITY", "TCP_KEEPIDLE"),
}


def behave_like_macos():
    """Change the modules of the standard library. Call this before zyre's engine is imported."""
    import asyncio  # noqa: F401  # modules that choose a part for the system when they are imported
    import multiprocessing.connection  # noqa: F401

    import trio  # noqa: F401

    for module, names in _MISSING.items():
        for name in names:
            if hasattr(module, name):
                delattr(module, name)
    sys.platform = "darwin"
