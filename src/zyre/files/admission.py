"""The parts of "only for paired computers" that senders and receivers of files have in common."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from zyre.support.friend_advice import friend_remedy, paired_only_for

if TYPE_CHECKING:
    from zyre.roster import Peer

__all__ = ["FILES_KIND", "only_for_paired"]

#: The kind of item that a transfer is; see ``zyre.services.trust``. Its name is the group to which the files are sent,
#: and is empty if they are sent to one peer.
FILES_KIND: Final = "files"


def only_for_paired(receiver: str, other: Peer | None) -> str:
    """The reason that a sender gets if the receiver with this name does not admit it. ``other`` is the one of the two
    that is this node's peer."""
    if other is not None and other.paired_for:
        return f"{receiver} is {paired_only_for(other.paired_for)}; {friend_remedy(other.paired_for)}"
    return f"{receiver} takes files only from paired computers; run `zyre pair` on both, or `zyre receive --open` there"
