"""Tells the owner of a running program which computers it has refused, because they are not paired."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from functools import partial
from typing import Final

from zyre.support.friend_advice import paired_only_for

__all__ = ["RefusalLog", "computer_of"]

#: Maximum number of computers that are named, so that a neighbour who changes addresses cannot fill the log.
_MAX_COMPUTERS: Final = 256

_log = logging.getLogger("zyre")


def computer_of(address: str) -> str:
    """The host in a peer's address."""
    return address.removeprefix("tcp://").rpartition(":")[0] or address


class RefusalLog:
    """Logs one line for each refused computer and remedy. ``call_soon`` runs the logging, which must not happen under
    a node's lock."""

    def __init__(self, call_soon: Callable[[Callable[[], object]], object] = lambda log: log()) -> None:
        self._call_soon = call_soon
        self._computers: set[tuple[str, str]] = set()

    def note(self, name: str, address: str, what: str, remedy: str, paired_for: Collection[str] = ()) -> None:
        """Record that the peer with this name and address was refused. ``what`` is, for example, "a request"."""
        standing = paired_only_for(paired_for) if paired_for else "not paired for it"
        text = f"refused {what} of {name!r} at {computer_of(address)}, which is {standing}; to allow it, {remedy}"
        self.warn_once(address, text, remedy)

    def warn_once(self, address: str, text: str, remedy: str = "") -> None:
        """Like ``note``, with a text of the caller."""
        computer = computer_of(address)
        if (computer, remedy) not in self._computers and len(self._computers) < _MAX_COMPUTERS:
            self._computers.add((computer, remedy))
            self._call_soon(partial(_log.warning, "%s", text))
