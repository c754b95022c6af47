"""Gives Python on Linux the behaviour of Python on Windows, as far as zyre depends on it.

``ZYRE_TEST_SYSTEM=windows pytest ...`` runs tests with it, and ``make full`` does so for the main ones. Programs that
tests start are not affected. docs/reference/not-tried.md lists what was tried on which system.
"""

import errno
import os
import select
import selectors
import socket
import stat
import sys
import time
from types import SimpleNamespace
from typing import ClassVar

import ifaddr
import zmq

__all__ = ["MISSING", "Selector", "behave_like_windows", "stat_like_windows"]

#: What the documentation of Python marks as unavailable on Windows.
MISSING = {
    os: ("O_CLOEXEC", "eventfd", "sched_getaffinity", "sched_yield"),
    select: ("epoll", "poll"),
    socket: ("SO_REUSEPORT", "MSG_DONTWAIT", "SO_PEERCRED", "SO_PRIORITY"),
    time: ("CLOCK_BOOTTIME", "CLOCK_MONOTONIC_RAW"),
}

#: Seconds until Windows reports that a port of this computer refuses connections, because it tries again before.
_REFUSAL_TIME = 0.5


def behave_like_windows():
    """Change the modules of the standard library. Call this before zyre's engine is imported."""
    import asyncio  # noqa: F401  # modules that choose a part for the system when they are imported
    import multiprocessing.connection  # noqa: F401

    import trio  # noqa: F401

    for module, names in MISSING.items():
        for name in names:
            if hasattr(module, name):
                delattr(module, name)
    os.process_cpu_count = os.cpu_count  # as without sched_getaffinity
    sys.modules["msvcrt"] = SimpleNamespace(LK_UNLCK=0, LK_NBLCK=2, locking=_lock_region)
    socket.SO_EXCLUSIVEADDRUSE = socket.SO_KEEPALIVE  # any option without an effect
    os.dup, os.fstat = _without_sockets(os.dup), _without_sockets(os.fstat)
    stat_like_windows()
    socket.socket = _Socket
    selectors.DefaultSelector = Selector
    _rename_adapters()
    _renumber_errors()
    sys.platform = "win32"


def stat_like_windows(replace=setattr):
    """``st_ctime`` is the time of creation if a file is given by its name, and that of the last change if it is open.
    Here, a file counts as created when it is first seen, a second before its last change."""
    created = {}

    def with_creation(call):
        def by_name(path, **options):
            about = call(path, **options)
            if isinstance(path, int):
                return about
            time_ns = created.setdefault((about.st_dev, about.st_ino), about.st_ctime_ns - 10**9)
            values, more = about.__reduce__()[1]
            return os.stat_result(values, more | {"st_ctime": time_ns / 1e9, "st_ctime_ns": time_ns})

        return by_name

    for name in ("stat", "lstat"):
        replace(os, name, with_creation(getattr(os, name)))
    replace(os, "supports_follow_symlinks", {*os.supports_follow_symlinks, os.stat})


def _lock_region(descriptor, mode, size):
    import fcntl  # tests import this module on Windows, too

    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB if mode else fcntl.LOCK_UN)
    except BlockingIOError:
        raise PermissionError(errno.EACCES, "Permission denied") from None


def _without_sockets(call):
    """Sockets are no file descriptors on Windows."""
    inspect = os.fstat

    def only_files(descriptor):
        if stat.S_ISSOCK(inspect(descriptor).st_mode):
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        return call(descriptor)

    return only_files


class _Socket(socket.socket):
    """Reports a refused connection late, and only to those that wait until they can write."""

    refused: ClassVar[dict[int, float]] = {}
    """The time of the report, by descriptor."""

    sendmsg = None

    def connect_ex(self, address):
        error = super().connect_ex(address)
        if self.family not in (socket.AF_INET, socket.AF_INET6):
            return error
        if error == errno.EINPROGRESS:
            select.select([], [self], [], 0)  # loopback answers at once
            error = super().getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if error == errno.ECONNREFUSED:
            self.refused[self.fileno()] = time.monotonic() + _REFUSAL_TIME
        return error if error not in (0, errno.ECONNREFUSED) else errno.EWOULDBLOCK

    def getsockopt(self, level, option, *size):
        at = self.refused.get(self.fileno())
        if at is not None and option == socket.SO_ERROR:
            return errno.ECONNREFUSED if time.monotonic() >= at else 0
        return super().getsockopt(level, option, *size)

    def recv(self, *arguments):
        if self.fileno() in self.refused:
            raise OSError(errno.ENOTCONN, os.strerror(errno.ENOTCONN))
        return super().recv(*arguments)

    def close(self):
        self.refused.pop(self.fileno(), None)
        super().close()


class Selector(selectors.SelectSelector):
    """select(), which fails for closed sockets, and without any."""

    def _select(self, readers, writers, _, timeout=None):
        if not readers and not writers:
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        refused = {descriptor: at for descriptor, at in _Socket.refused.items() if descriptor in set(writers)}
        if refused:
            left = max(0.0, min(refused.values()) - time.monotonic())
            timeout = left if timeout is None else min(timeout, left)
        silent = _Socket.refused.keys()
        readable, writable, _ = select.select(set(readers) - silent, set(writers) - silent, [], timeout)
        return readable, writable + [one for one, at in refused.items() if time.monotonic() >= at], []


def _rename_adapters():
    """ifaddr names adapters by GUID, and addresses by the name that users know."""
    list_adapters = ifaddr.get_adapters

    def renamed():
        return [
            ifaddr.Adapter(f"{{{number:08X}}}", "An adapter", [ifaddr.IP(ip.ip, ip.network_prefix, adapter.name)])
            for number, adapter in enumerate(list_adapters())
            for ip in adapter.ips
        ]

    ifaddr.get_adapters = renamed


def _renumber_errors():
    """libzmq has its own number for a taken port."""
    set_number = zmq.ZMQError.__init__
    own, taken = 156384717, errno.EADDRINUSE
    zmq.EADDRINUSE = own

    def renumbered(self, errno=None, msg=None):  # pyzmq names them
        set_number(self, errno, msg)
        if self.errno == taken:
            self.errno = own

    zmq.ZMQError.__init__ = renumbered
