"""Lends descriptors of users' files, and closes them only when that cannot release a lock of the program.

If a process closes any descriptor of a file, it loses all its POSIX locks on that file, such as those of SQLite. The
program in which zyre runs may hold such a lock, or take one at any moment. So a descriptor is closed at once only if
nobody else has the file open; see ``leases``. Otherwise it stays open for later reads, and a thread closes it when the
program has closed the file. All threads share one descriptor for each file, so they must not rely on its position.
"""

from __future__ import annotations

import os
import struct
import sys
import threading
import time
from collections.abc import Container, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on
from zyre.support.disk.leases import close_if_alone, is_open_elsewhere

__all__ = ["Descriptor", "borrow", "give_back", "give_back_if_alone", "lock_holder", "own_numbers", "without_own_locks"]

_READ: Final = os.O_RDONLY | getattr(os, "O_BINARY", 0)
#: Without this flag, opening would block if a named pipe has replaced the file.
_NONBLOCK: Final = getattr(os, "O_NONBLOCK", 0)
#: Seconds between two attempts to close the unused descriptors. Until then, their drive cannot be ejected.
_SWEEP_INTERVAL: Final = 0.25
#: Listing the descriptors of a large server is slow, so the interval is at least this many times the last attempt.
_SWEEP_PAUSE_FACTOR: Final = 100
#: After this many descriptors have had to stay open, the next attempt is made at once. On macOS, which has no leases,
#: that happens to every file, and a process may have only 256 descriptors.
_MAX_UNSWEPT: Final = 32
#: Above this number of descriptors, we stop waiting for other processes to close the files that they write.
_MAX_KEPT: Final = 128
#: A ``struct flock`` of Linux: type, whence, start, length and process id.
_FLOCK: Final = struct.Struct("hhqqi4x")
#: A Python that was built for an old C library lacks this command of fcntl(2).
_F_OFD_GETLK: Final = 36


class Descriptor:
    """A file that is open for reading. ``number`` is valid until the borrower calls ``give_back``."""

    __slots__ = ("borrowers", "forks", "number", "opening", "path", "returned_at")

    def __init__(self, path: str, forks: int) -> None:
        self.path = path
        self.number = -1
        self.borrowers = 0
        self.returned_at = 0.0
        self.opening = threading.Lock()
        self.forks = forks
        """How often the process had forked before the file was opened."""


class _Table:
    """The descriptors of users' files in this process."""

    def __init__(self) -> None:
        self.guard = threading.RLock()  # reentrant, because the garbage collector may close a file at any point
        self.forks = 0
        self.is_forking = False
        self.may_have_locks = True
        self._sees_forks = hooks_are_on()
        self._by_path: dict[str, Descriptor] = {}
        self._open: set[Descriptor] = set()
        self._unswept = 0
        self._has_sweeper = False

    def borrow(self, path: str) -> Descriptor:
        with self.guard:
            if (descriptor := self._by_path.get(path)) is None:
                descriptor = self._by_path[path] = Descriptor(path, self.forks)
                self._open.add(descriptor)
            descriptor.borrowers += 1
        try:
            with descriptor.opening:
                if descriptor.number < 0:
                    descriptor.number = _open(path)
                    return descriptor
            if os.path.samestat(os.stat(path), os.fstat(descriptor.number)):
                return descriptor
        except BaseException:
            self.give_back(descriptor)
            raise
        with self.guard:  # another file has this name now
            self._forget_path(descriptor)
        self.give_back(descriptor)
        return self.borrow(path)

    def give_back(self, descriptor: Descriptor) -> None:
        with self.guard:
            descriptor.borrowers -= 1
            if not (descriptor.borrowers or self.may_have_locks):
                self.close(descriptor)
                return
            if descriptor.borrowers or self._close_if_alone(descriptor):
                return
            self._unswept += not descriptor.returned_at
            descriptor.returned_at = time.monotonic()
            if self._unswept >= _MAX_UNSWEPT:
                self._sweep(descriptor.returned_at)
            if not self._has_sweeper:
                with suppress(RuntimeError):  # the program is ending
                    threading.Thread(target=self._sweep_until_done, name="zyre-descriptors", daemon=True).start()
                    self._has_sweeper = True

    def give_back_if_alone(self, descriptor: Descriptor) -> bool:
        with self.guard:
            return descriptor.borrowers == 1 and self._close_if_alone(descriptor)

    def unused(self) -> list[Descriptor]:
        return [descriptor for descriptor in tuple(self._open) if not descriptor.borrowers]

    def numbers(self) -> set[int]:
        return {descriptor.number for descriptor in tuple(self._open)}

    def _close_if_alone(self, descriptor: Descriptor, *, despite_readers: bool = False) -> bool:
        # Take the number out first. If Ctrl-C interrupts this method, we must not later close it a second time.
        number, descriptor.number = descriptor.number, -1
        if number < 0 or (self._may_lease(descriptor) and close_if_alone(number, despite_readers=despite_readers)):
            self._forget(descriptor)
            return True
        descriptor.number = number
        return False

    def _may_lease(self, descriptor: Descriptor) -> bool:
        return self._sees_forks and descriptor.forks == self.forks

    def close(self, descriptor: Descriptor) -> None:
        number, descriptor.number = descriptor.number, -1
        self._forget(descriptor)
        with suppress(OSError):
            os.close(number)

    def _forget(self, descriptor: Descriptor) -> None:
        self._open.discard(descriptor)
        self._forget_path(descriptor)

    def _forget_path(self, descriptor: Descriptor) -> None:
        if self._by_path.get(descriptor.path) is descriptor:
            del self._by_path[descriptor.path]

    def _sweep_until_done(self) -> None:
        took = 0.0
        while True:
            time.sleep(max(_SWEEP_INTERVAL, _SWEEP_PAUSE_FACTOR * took))
            with self.guard:
                began = time.thread_time()
                self._sweep(time.monotonic() - _SWEEP_INTERVAL)
                took = time.thread_time() - began
                if not self.unused():
                    self._has_sweeper = False
                    return

    def _sweep(self, unused_since: float) -> None:
        """Close the unused descriptors of files that the program does not have open.

        If another process has such a file open, or its drive has no leases, the check is less exact. So it is made only
        for descriptors that have not been used since the time ``unused_since``.
        """
        self._unswept = 0
        due = [one for one in self.unused() if not self._close_if_alone(one) and one.returned_at <= unused_since]
        with suppress(OSError):  # the process has no descriptor left for the listing, so try again later
            of_program = _files_of_process(self.numbers()) if due else set()
            for descriptor in due:
                if descriptor.number >= 0 and _file_of(descriptor.number) not in of_program:
                    self._close_if_unlocked(descriptor)

    def _close_if_unlocked(self, descriptor: Descriptor) -> None:
        """Close a descriptor of a file that the program did not have open a moment ago."""
        has_lease = self._may_lease(descriptor) and is_open_elsewhere(descriptor.number) is not None
        if lock_holder(descriptor.number) == os.getpid():
            return
        if has_lease and len(self._open) <= _MAX_KEPT:
            # Don't wait for other readers. They may be other processes with zyre, which would in turn wait for us.
            self._close_if_alone(descriptor, despite_readers=True)
        else:
            self.close(descriptor)


def _open(path: str) -> int:
    try:
        return os.open(path, _READ | _NONBLOCK)
    except BlockingIOError:  # it is a regular file on which a program has a lease, which the kernel now takes away
        return os.open(path, _READ)


def _file_of(number: int) -> tuple[int, int] | None:
    try:
        about = os.fstat(number)
    except OSError:  # it was closed, or its drive is gone
        return None
    return about.st_dev, about.st_ino


def _files_of_process(ours: Container[int]) -> set[tuple[int, int]]:
    """Return the files that this process has open through other descriptors than ``ours``. Raises OSError."""
    try:
        numbers = map(int, os.listdir("/dev/fd" if sys.platform == "darwin" else "/proc/self/fd"))
    except FileNotFoundError, PermissionError:
        return set()
    return {file for number in numbers if number not in ours and (file := _file_of(number)) is not None}


def lock_holder(number: int) -> int | None:
    """Return the id of a process with a POSIX lock on an open file, or None if there is none. That can be this process.
    Only Linux tells.
    """
    if sys.platform == "linux":
        import fcntl

        with suppress(OSError):
            answer = fcntl.fcntl(number, _F_OFD_GETLK, _FLOCK.pack(fcntl.F_WRLCK, 0, 0, 0, 0))
            kind, *_, process = _FLOCK.unpack(answer)
            return None if kind == fcntl.F_UNLCK else int(process)
    return None


_table = _Table()


def borrow(path: str | os.PathLike[str]) -> Descriptor:
    """Open a file for reading, or share its descriptor if zyre has one. Raises OSError."""
    if sys.platform == "win32":
        # There, a lock belongs to its handle, and an open file cannot be replaced. So nothing is shared or kept.
        descriptor = Descriptor(os.fspath(path), 0)
        descriptor.number = _open(descriptor.path)
        return descriptor
    return _table.borrow(os.fspath(path))


def give_back(descriptor: Descriptor) -> None:
    """End the use of a borrowed descriptor."""
    if sys.platform == "win32":
        os.close(descriptor.number)
    else:
        _table.give_back(descriptor)


def give_back_if_alone(descriptor: Descriptor) -> bool:
    """Give a descriptor back if a lease shows that nobody else has its file open. Returns whether that was so."""
    return _table.give_back_if_alone(descriptor)


@contextmanager
def without_own_locks() -> Iterator[None]:
    """Close each descriptor at once, without a lease. This is for a command that runs no code of the user."""
    _table.may_have_locks = False
    try:
        yield
    finally:
        _table.may_have_locks = True


def own_numbers() -> set[int]:
    """Return the descriptors that are borrowed, or that wait to be closed."""
    return _table.numbers()


def _before_fork() -> None:
    _table.guard.acquire()
    _table.forks += 1
    _table.is_forking = True


def _after_fork() -> None:
    _table.is_forking = False
    _table.guard.release()


def _start_anew() -> None:
    global _table
    inherited, _table = _table, _Table()
    _table.forks = inherited.forks
    # Right after a fork, a child has no locks. If the fork was noticed late, it may have some, so close nothing then.
    for descriptor in inherited.unused() if inherited.is_forking else ():
        inherited.close(descriptor)


on_fork(before=_before_fork, in_parent=_after_fork, in_child=_start_anew)
