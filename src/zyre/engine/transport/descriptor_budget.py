"""Keeps nodes below the process's limit of file descriptors (``ulimit -n``). If libzmq cannot get a descriptor, it
aborts the whole process.

The program cannot prevent this abort. It happens in libzmq's own threads, and when libzmq lists the network interfaces.
So a node asks this module before it connects to a peer, and refuses the peer if too few descriptors are left.
"""

from __future__ import annotations

import errno
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

from zyre.errors import NetworkError
from zyre.process.forks import on_fork
from zyre.process.limits import raise_open_limit

try:
    import resource
except ImportError:  # on Windows, sockets are not file descriptors, and have no such limit
    resource = None  # type: ignore[assignment]

__all__ = [
    "EXHAUSTED",
    "INPROC_LINK",
    "LINK",
    "NODE",
    "DescriptorBudget",
    "budget",
    "explained",
    "open_limit",
]

#: Numbers of the errors which say that the process or the system has no file descriptor or memory left.
EXHAUSTED: Final = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)
_TOO_FEW: Final = (
    "too few descriptors are left for a node: close files and sockets, or raise the limit, for instance by "
    "'ulimit -n 65536'"
)
#: Number of file descriptors for one peer: the node's socket, its connection to the peer, and the peer's connection to
#: the node.
LINK = 3
#: Number of file descriptors for a peer in this process: only the node's socket needs one.
INPROC_LINK = 1
#: Number of file descriptors for a node without peers: libzmq's threads and signals, the engine's background thread,
#: the socket for incoming messages, and sockets for broadcasts on some interfaces.
NODE = 24
#: Number of file descriptors that always stay free: for connections that libzmq accepts without asking, and for the
#: program.
_RESERVED_DESCRIPTORS = 32
#: File descriptors count as scarce, which is reported to the nodes, if less than this fraction of the process's limit
#: is free. We report this well before the last one is gone, because nodes take about three seconds to close their
#: surplus connections, and a growing cluster keeps opening new ones during that time.
_SCARCE_SHARE = 1 / 4
#: Seconds for which a count of the open file descriptors is reused. Before Linux 6.2, counting takes 90 us for 200
#: descriptors, which is too slow to do for every reservation.
_RECOUNT_INTERVAL = 1.0
#: Seconds for which a reserved file descriptor may still be unopened, because libzmq connects in the background. After
#: that, it is open, or will never be opened.
_OPENING_TIMEOUT = 5.0
#: The default limits for open files. The 256 of macOS are enough for only about 60 peers. We raise them to the 1,024 of
#: Linux and no further, because ``select`` in the program would fail with higher descriptors.
_LIMIT_OF_MACOS, _LIMIT_OF_LINUX = 256, 1024


@contextmanager
def explained() -> Iterator[None]:
    """Raise NetworkError, which names the remedy, if the calls in this block fail because the process or the system has
    no file descriptor left.
    """
    try:
        yield
    except Exception as error:  # libzmq's errors are no OSError
        if getattr(error, "errno", None) in (errno.EMFILE, errno.ENFILE):
            raise NetworkError(_TOO_FEW) from error
        raise


class _Count(NamedTuple):
    at: float
    open: int
    taken: int
    """Number of file descriptors that were reserved when the open ones were counted."""


class DescriptorBudget:
    """Reserves file descriptors of this process, as long as enough are free. The open descriptors are counted only when
    necessary.
    """

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._counts: deque[_Count] = deque()
        self._taken = 0
        self._left = 0
        self._until = 0.0
        self.are_scarce = False
        """Whether few descriptors were free at the latest count."""

    def take(self, count: int) -> bool:
        """Reserve ``count`` file descriptors. Returns False if too few are left."""
        now = time.monotonic()
        with self._guard:
            if self._left < count or not now < self._until:
                free = self._count(now)
                if free < count:
                    self._left = 0
                    return False
                # The program opens file descriptors, too, and we don't see those until we count again. To leave some
                # for it, hand out only half of the free descriptors until then.
                self._left, self._until = max(free // 2, count), now + _RECOUNT_INTERVAL
            self._left -= count
            self._taken += count
            return True

    def take_for_node(self) -> None:
        """Reserve the file descriptors of a node. Raises NetworkError if too few are left."""
        _raise_default_limit()
        if not self.take(NODE):
            raise NetworkError(_TOO_FEW)

    def take_spare(self, count: int) -> bool:
        """Reserve ``count`` descriptors for an optional purpose. Returns False if less than half of the limit would
        stay free.
        """
        with self._guard:
            if self._count(time.monotonic()) - count < open_limit() // 2:
                return False
            self._taken += count
            return True

    def give(self, count: int) -> None:
        """Give back ``count`` reserved file descriptors, because they are closed now."""
        with self._guard:
            self._taken -= count

    def _count(self, now: float) -> int:
        """Return the number of file descriptors that can still be reserved. This leaves out descriptors that are
        reserved but not open yet, and the ``_RESERVED_DESCRIPTORS`` that always stay free.
        """
        limit, used = open_limit(), _used()
        counts = self._counts
        counts.append(_Count(now, used, self._taken))
        while not now < counts[0].at + _OPENING_TIMEOUT:
            counts.popleft()
        begin = counts[0]
        coming = self._taken - begin.taken - max(0, used - begin.open)
        free = limit - used - max(0, coming)
        self.are_scarce = free < _SCARCE_SHARE * limit
        return free - _RESERVED_DESCRIPTORS


def _raise_default_limit() -> None:
    """On macOS, raise the limit of open files from its default to that of Linux. Any other limit is left alone."""
    if sys.platform == "darwin" and resource.getrlimit(resource.RLIMIT_NOFILE)[0] == _LIMIT_OF_MACOS:
        raise_open_limit(_LIMIT_OF_LINUX)


def open_limit() -> int:
    """Return the largest number of file descriptors that this process may open, or a very large number if there is no
    limit.
    """
    if resource is None or not os.path.isdir("/dev/fd"):
        return 1 << 30
    try:
        limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    except OSError:  # a sandbox forbids this call
        return _LIMIT_OF_LINUX
    return 1 << 30 if limit == resource.RLIM_INFINITY else limit


def _used() -> int:
    try:
        if counted := os.stat("/proc/self/fd").st_size:  # Linux 6.2 and later return the number here, in 3 us
            return counted
    except OSError:
        pass
    try:
        return len(os.listdir("/dev/fd")) - 1  # without the descriptor that the listing itself uses
    except OSError:  # no file descriptor is left, or the directory does not exist
        return 0 if resource is None or not os.path.isdir("/dev/fd") else open_limit()


#: The object that reserves file descriptors for all nodes of this process.
budget = DescriptorBudget()

# A forked process needs a new count. It also needs a new lock, because a thread of the parent process may have held
# the old lock.
on_fork(in_child=budget.__init__)  # type: ignore[misc]
