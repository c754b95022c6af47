"""Reads people's files in child processes, so that a damaged or huge file cannot stop the server or fill its memory."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from zyre.process.exits import at_exit
from zyre.support.system.processes import WITHOUT_CTRL_C

__all__ = ["IDLE_SECONDS", "Unreadable", "close_readers", "read_apart"]


#: Seconds for which an idle child process is kept for reuse. Starting one takes longer than reading most files.
IDLE_SECONDS: Final = 120.0
#: Maximum number of child processes. With two, other phones are still served while one file runs into its timeout.
_MAX_PROCESSES: Final = 2
#: The allocator of a free-threaded Python would reserve 1 GiB at the start, which is above the child's limit of memory.
_SMALL_ARENAS: Final = {"MIMALLOC_ARENA_RESERVE": "32MiB"}


class Unreadable(Exception):
    """A file cannot be read. The text is the cause, for people, such as "it has a password"."""


class _Reader:
    """A child process that runs one function at a time."""

    def __init__(self) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", "zyre.web.files.media.reading_process"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={**os.environ, **_SMALL_ARENAS},
            start_new_session=True,  # Ctrl-C must reach only the server; the child exits when stdin closes
            creationflags=WITHOUT_CTRL_C,
        )
        self._used_at = time.monotonic()

    def is_ready(self) -> bool:
        return self._process.poll() is None and time.monotonic() - self._used_at < IDLE_SECONDS

    def run[Result](self, function: Callable[..., Result], arguments: tuple[Any, ...], seconds: float) -> Result:
        requests, answers = self._process.stdin, self._process.stdout
        assert requests is not None
        assert answers is not None
        started_at = time.monotonic()
        try:
            pickle.dump((function, arguments, seconds), requests)
            requests.flush()
            answer: Result | Unreadable = pickle.load(answers)
        except OSError, EOFError, pickle.UnpicklingError:
            self.close()
            if time.monotonic() - started_at >= seconds:
                raise Unreadable(f"it takes more than {seconds:g} s, so it is too large or damaged") from None
            raise Unreadable("it is damaged, or needs too much memory") from None
        self._used_at = time.monotonic()
        if isinstance(answer, Unreadable):
            raise answer
        return answer

    def close(self) -> None:
        with suppress(OSError), self._process:  # closes the pipes, and waits
            self._process.kill()


_slots = threading.Semaphore(_MAX_PROCESSES)
_idle: list[_Reader] = []


def read_apart[Result](function: Callable[..., Result], *arguments: Any, seconds: float = 10.0) -> Result:
    """Call a module-level function in a child process, and return its result. Paths among the arguments must be
    absolute.

    Raises Unreadable if the function raises any error, runs longer than ``seconds``, or needs too much memory. On
    macOS, memory is not limited.
    """
    with _slots:
        reader = _ready_reader()
        try:
            return reader.run(function, arguments, seconds)
        finally:
            _idle.append(reader)


def _ready_reader() -> _Reader:
    with suppress(IndexError):
        while not (reader := _idle.pop()).is_ready():
            reader.close()
        return reader
    try:
        return _Reader()
    except OSError as error:
        raise Unreadable(f"the computer cannot start a further process ({error.strerror})") from error


def close_readers() -> None:
    """End the idle processes."""
    while _idle:
        _idle.pop().close()


at_exit(close_readers)
