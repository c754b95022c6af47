"""Keeps one rule: nodes that start in different processes have different identities, unless the program fixed one.

A server such as ``gunicorn --preload`` creates a node once, and starts a copy in each forked worker. The first copy
that starts keeps the identity, because the parent may wait for it. The others are built again with a new one.
"""

from __future__ import annotations

import os
import socket
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from zyre.process.forks import on_fork, watch_forks

__all__ = ["Blueprint"]


class Blueprint:
    """The way to build a node again that has not started yet."""

    def __init__(self, build: Callable[[Any], object]) -> None:
        self.build = build
        """Gives a node a new identity, and no groups or headers."""
        self.steps: list[Callable[[Any], object]] = []
        """The program's calls of the node so far."""
        self._ticket: socket.socket | None = None
        """A socket with one byte to read, which all copies share; None until the process forks."""
        self._process_id = os.getpid()
        watch_forks()
        _unstarted.add(self)

    def before_fork(self) -> None:
        if self._ticket is None:
            with suppress(OSError):  # without descriptors, the fork will fail anyway
                self._ticket, writer = socket.socketpair()
                weakref.finalize(self, self._ticket.close)
                with writer:
                    writer.send(b"1")

    def is_first(self) -> bool:
        """Whether no copy of the node has started before. Call this once."""
        _unstarted.discard(self)
        watch_forks()
        if self._ticket is None:  # without fork hooks, the copies cannot ask each other, so only the original is first
            return self._process_id == os.getpid()
        try:
            return bool(self._ticket.recv(1))
        except OSError:  # a daemon has closed all inherited descriptors
            return False


_unstarted: Final[weakref.WeakSet[Blueprint]] = weakref.WeakSet()


def _before_fork() -> None:
    for blueprint in list(_unstarted):
        blueprint.before_fork()


on_fork(before=_before_fork)
