"""Counts the running nodes, gossip services and open sockets, and undoes zyre's changes after the last of them."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Final

from zyre.process.forks import on_fork, watch_forks
from zyre.process.switch import check_switch

__all__ = ["DelayedUndo", "add_user", "remove_user", "undo_after_last_user"]

#: The ``id`` of each user. The objects themselves must stay collectable, because dropping a node stops it.
_users: Final[set[int]] = set()
_undo_functions: Final[list[Callable[[], object]]] = []
#: Reentrant, because a signal handler or the garbage collector may close a socket while this thread holds the lock.
_lock = threading.RLock()


def add_user(user: object) -> None:
    """Keep zyre's changes to the process until ``remove_user``. Raises InvalidConfig if the switch is misspelt."""
    check_switch()
    _add(user)


def _add(user: object) -> None:
    watch_forks()
    with _lock:
        _users.add(id(user))


def remove_user(user: object) -> None:
    """Undo all changes if this was the last user. An unknown user is ignored."""
    with _lock:
        if id(user) in _users:
            _users.discard(id(user))
            _undo_if_unused()


class DelayedUndo:
    """Keeps the changes until the end of a ``with`` block, even if the last node stops within it."""

    def __enter__(self) -> None:
        _add(self)

    def __exit__(self, *error: object) -> None:
        remove_user(self)


def undo_after_last_user(undo: Callable[[], object]) -> None:
    """Call ``undo`` once, in the thread that removes the last user."""
    with _lock:
        if undo not in _undo_functions:
            _undo_functions.append(undo)


def _undo_if_unused() -> None:
    while _undo_functions and not _users:
        _undo_functions.pop()()


def _forget_users() -> None:
    """A forked child has none of its parent's nodes and sockets, so it does not need the changes either."""
    global _lock
    _lock = threading.RLock()
    _users.clear()
    _undo_if_unused()


on_fork(in_child=_forget_users)
