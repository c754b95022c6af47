"""The parts of "only for paired computers" that file transfers and shared folders have in common."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from zyre.services.trust import pairing_advice
from zyre.support.friend_advice import friend_remedy, paired_only_for

if TYPE_CHECKING:
    from zyre.roster import Peer

__all__ = ["FILES_KIND", "Refusals", "computer_of", "only_for_paired"]

#: The kind of item that a transfer is; see ``zyre.services.trust``. Its name is the group to which the files are sent,
#: and is empty if they are sent to one peer.
FILES_KIND: Final = "files"
#: Maximum number of computers that are named in the log, which strangers must not be able to fill.
_MAX_NAMED_COMPUTERS: Final = 256

_log = logging.getLogger("zyre")


def computer_of(peer: Peer) -> str:
    """A peer's address without its port. It tells computers apart, but proves nothing."""
    return peer.address.rpartition(":")[0]


def only_for_paired(receiver: str, other: Peer | None) -> str:
    """The reason that a sender gets if the receiver with this name does not admit it. ``other`` is the one of the two
    that is this node's peer."""
    if other is not None and other.paired_for:
        return f"{receiver} is {paired_only_for(other.paired_for)}; {friend_remedy(other.paired_for)}"
    return f"{receiver} takes files only from paired computers; run `zyre pair` on both, or `zyre receive --open` there"


class Refusals:
    """Logs one warning for each refused computer. The warning begins with ``consequence``."""

    def __init__(self, consequence: str) -> None:
        self._consequence = consequence
        self._computers: set[str] = set()

    def report(self, peer: Peer) -> None:
        if computer_of(peer) not in self._computers and len(self._computers) < _MAX_NAMED_COMPUTERS:
            self._computers.add(computer_of(peer))
            _log.warning("%s: %s", self._consequence, pairing_advice([peer]))
